//! The data of a bot as a table for people, as lines for scripts, or as JSON.

use std::collections::BTreeSet;
use std::io::{self, Write};

use comfy_table::{CellAlignment, ColumnConstraint, ContentArrangement, Table, presets};
use serde_json::{Value, json};
use unicode_width::UnicodeWidthStr;

use crate::render::short_names::{Names, folded};
use crate::text::{escaped, printable};

/// How to write a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Form {
    /// Columns under a header.
    Table,
    /// Columns separated by tabs, without a header.
    Plain,
    /// The entries as the API returns them.
    Json,
}

/// Entries as rows of text, and as the API returned them.
#[derive(Debug, Default)]
pub(crate) struct List {
    columns: &'static [&'static str],
    rows: Vec<Vec<String>>,
    entries: Vec<Value>,
    /// The nodes that the texts name, in addition to those in columns of names.
    mentioned: Vec<String>,
}

/// Columns with names of nodes. The names are shortened if the table is wider than the terminal.
const NAMES: [&str; 3] = ["NAME", "SOURCE", "TARGET"];
/// The smallest width of a name, and of a text that continues in the next line.
const NAME_MIN: usize = 12;
const TEXT_MIN: usize = 16;
/// A longer word of a text may be split.
const WORD_MAX: usize = 32;
/// The spaces between two columns.
const GAP: usize = 2;
/// The column with the direction of delay and of lost packets. Only a table has it, and only if a
/// pair has an entry: scripts rely on the number of columns.
pub(crate) const DIRECTION: &str = "BY DIRECTION";
/// Columns with numbers, which are aligned to the right.
const NUMBERS: [&str; 5] = ["TOTAL", "REQUEST", "JITTER", "FAILURES", "AGE"];

impl List {
    /// A list with a row for each entry.
    pub(crate) fn of(
        columns: &'static [&'static str],
        rows: impl Iterator<Item = Vec<String>>,
        entries: Vec<Value>,
    ) -> Self {
        let rows = rows.map(|row| row.iter().map(|cell| printable(cell)).collect()).collect();
        Self { columns, rows, entries, ..Self::default() }
    }

    /// Notes the nodes that its texts name, so that a narrow table shortens those too.
    pub(crate) fn mentioning(self, mentioned: Vec<String>) -> Self {
        Self { mentioned, ..self }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Writes the whole list. On a terminal, a table has at most `room` columns.
    pub(crate) fn write(
        &self,
        form: Form,
        room: Option<usize>,
        out: &mut impl Write,
    ) -> io::Result<()> {
        match form {
            Form::Json => writeln!(out, "{}", escaped(&format!("{:#}", json!(self.entries)))),
            Form::Plain => {
                let columns = self.columns.strip_suffix(&[DIRECTION]).unwrap_or(self.columns).len();
                self.rows.iter().try_for_each(|row| writeln!(out, "{}", row[..columns].join("\t")))
            }
            Form::Table => self.table(room, out),
        }
    }

    /// Writes one line for each new entry. There is no header, and each JSON object takes one line.
    pub(crate) fn follow(
        &self,
        form: Form,
        room: Option<usize>,
        out: &mut impl Write,
    ) -> io::Result<()> {
        match form {
            Form::Json => self
                .entries
                .iter()
                .try_for_each(|entry| writeln!(out, "{}", escaped(&entry.to_string())))?,
            Form::Plain => self.write(form, None, out)?,
            Form::Table => {
                let lines = self.rows.iter().map(|row| format!("{}\n", row.join("  ")));
                out.write_all(folded(&lines.collect::<String>(), room).as_bytes())?;
            }
        }
        out.flush()
    }

    fn table(&self, room: Option<usize>, out: &mut impl Write) -> io::Result<()> {
        let is_wide = |columns: &[usize]| room.is_some_and(|room| self.width(columns, None) > room);
        let mut columns: Vec<usize> = (0..self.columns.len()).collect();
        let is_empty = |column: usize| self.rows.iter().all(|row| row[column].is_empty());
        columns.retain(|column| self.columns[*column] != DIRECTION || !is_empty(*column));
        if is_wide(&columns) {
            columns.retain(|column| !self.is_the_same_for_all(*column));
        }
        let names = match room.filter(|_| is_wide(&columns)) {
            Some(room) => self.names_in(&columns, room),
            None => Names::default(),
        };
        let mut table = Table::new();
        table
            .load_style(presets::NOTHING)
            .set_content_arrangement(ContentArrangement::Disabled)
            .set_header(columns.iter().map(|column| self.columns[*column]));
        for row in &self.rows {
            table.add_row(columns.iter().map(|column| self.shown(row, *column, &names)));
        }
        // Only text in the last column can continue in the next line.
        let kept = room
            .zip(columns.split_last())
            .map(|(room, (_, others))| room.saturating_sub(self.width(others, Some(&names)) + GAP));
        let wraps = room.is_some_and(|room| self.width(&columns, Some(&names)) > room)
            && kept.is_some_and(|kept| kept >= TEXT_MIN);
        if wraps {
            table
                .set_content_arrangement(ContentArrangement::Dynamic)
                .set_width(u16::try_from(room.unwrap_or(0)).unwrap_or(u16::MAX));
        }
        let last = columns.len().saturating_sub(1);
        for (number, (column, index)) in table.column_iter_mut().zip(&columns).enumerate() {
            column.set_padding((0, if number == last { 0 } else { GAP as u16 }));
            if wraps && number != last {
                column.set_constraint(ColumnConstraint::ContentWidth);
            }
            if self.columns[*index] == "LABELS" {
                column.set_delimiter(',');
            }
            if NUMBERS.contains(&self.columns[*index]) {
                column.set_cell_alignment(CellAlignment::Right);
            }
        }
        table.lines().try_for_each(|line| writeln!(out, "{}", line.trim_end()))
    }

    /// Whether a column can be left out, because all nodes run the same release.
    fn is_the_same_for_all(&self, column: usize) -> bool {
        let mut cells = self.rows.iter().map(|row| &row[column]);
        let first = cells.next();
        self.columns[column] == "RELEASE" && cells.all(|cell| Some(cell) == first)
    }

    /// A cell as a terminal shows it.
    fn shown(&self, row: &[String], column: usize, names: &Names) -> String {
        let cell = &row[column];
        match self.columns[column] {
            name if NAMES.contains(&name) => names.of_node(cell).to_owned(),
            "WHAT" => names.in_text(cell),
            _ => cell.clone(),
        }
    }

    /// The longest names of nodes with which these columns fit the terminal, or else names of
    /// [`NAME_MIN`] columns.
    fn names_in(&self, columns: &[usize], room: usize) -> Names {
        let (named, others): (Vec<usize>, Vec<usize>) =
            columns.iter().partition(|column| NAMES.contains(&self.columns[**column]));
        let in_column =
            |column: &usize| self.rows.iter().map(|row| row[*column].as_str()).collect();
        let in_columns: Vec<BTreeSet<&str>> = named.iter().map(in_column).collect();
        let in_events = self.mentioned.iter().map(String::as_str);
        let all: BTreeSet<&str> = in_columns.iter().flatten().copied().chain(in_events).collect();
        let longest = all.iter().map(|name| name.width()).max().unwrap_or(0);
        // If names need the room, the text in the last column continues in the next line.
        let kept = columns
            .last()
            .map_or(0, |last| self.width(&[*last], None).saturating_sub(self.word_width(*last)));
        let room = (room + kept).saturating_sub(self.width(&others, None) + named.len() * GAP);
        let fits = |names: &Names| {
            let widths = in_columns.iter().map(|column| {
                column.iter().map(|name| names.of_node(name).width()).max().unwrap_or(0)
            });
            widths.sum::<usize>() <= room
        };
        let fitted = |width| Names::fitted(all.iter().copied(), width);
        let widths = (NAME_MIN..longest).rev();
        widths.map(fitted).find(fits).unwrap_or_else(|| fitted(NAME_MIN))
    }

    /// The width of the longest word in a column with texts, up to a limit.
    fn word_width(&self, column: usize) -> usize {
        let name = self.columns[column];
        if !["WHAT", "LABELS", DIRECTION].contains(&name) {
            return self.width(&[column], None);
        }
        let words = self.rows.iter().flat_map(|row| row[column].split([' ', ',']));
        words.map(UnicodeWidthStr::width).max().unwrap_or(0).clamp(TEXT_MIN, WORD_MAX)
    }

    /// The width of these columns on a terminal.
    fn width(&self, columns: &[usize], names: Option<&Names>) -> usize {
        let whole = Names::default();
        let names = names.unwrap_or(&whole);
        let width = |column: &usize| {
            let cells = self.rows.iter().map(|row| self.shown(row, *column, names).width());
            cells.chain([self.columns[*column].width()]).max().unwrap_or(0)
        };
        columns.iter().map(width).sum::<usize>() + columns.len().saturating_sub(1) * GAP
    }
}

/// The entries of a list in a response, for `--json`.
pub(crate) fn entries(mut json: Value, list: &str) -> Vec<Value> {
    json.get_mut(list).and_then(Value::as_array_mut).map(std::mem::take).unwrap_or_default()
}

pub(crate) fn or_dash(cell: Option<String>) -> String {
    cell.unwrap_or_else(|| "-".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(list: &List, form: Form, room: Option<usize>) -> String {
        let mut out = Vec::new();
        list.write(form, room, &mut out).unwrap();
        String::from_utf8_lossy(&out).into_owned()
    }

    #[test]
    fn a_list_is_written_in_three_forms() {
        let entries = vec![json!({ "name": "o\u{202e}wl" })];
        let rows = vec![vec!["owl".to_owned(), "5%".to_owned()]];
        let list = List { columns: &["NAME", "JITTER"], rows, entries, ..List::default() };
        assert_eq!(written(&list, Form::Table, None), "NAME  JITTER\nowl       5%\n");
        assert_eq!(written(&list, Form::Plain, None), "owl\t5%\n");
        assert!(written(&list, Form::Json, None).contains("o\\u202ewl"));
    }

    #[test]
    fn a_narrow_table_shortens_names_and_wraps_texts() {
        let node = |number: u8| format!("ip-10-0-{number}-34.eu-central-1.compute.internal");
        let list = List {
            columns: &["NAME", "KIND", "WHAT"],
            rows: vec![
                vec![node(1), "mark".to_owned(), "kernel 6.12 on all hosts of rack 7".to_owned()],
                vec![node(2), "mark".to_owned(), "short".to_owned()],
            ],
            ..List::default()
        };
        let narrow = "\
NAME          KIND  WHAT
ip-10-0-1-34  mark  kernel 6.12 on all hosts
                    of rack 7
ip-10-0-2-34  mark  short
";
        assert_eq!(written(&list, Form::Table, Some(46)), narrow);
        assert!(written(&list, Form::Table, None).contains(&node(1)));
    }
}
