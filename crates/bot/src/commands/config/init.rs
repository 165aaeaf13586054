//! `canary-bot config init`: a sample configuration file.

use std::fmt::Write as _;
use std::io::Write as _;
use std::process::ExitCode;

use canary_config::flags::{Key, with_headings};
use clap::{ArgMatches, Command};

use crate::error::RunError;
use crate::invocation::print;

pub(super) fn command() -> Command {
    Command::new("init").about("Print a configuration file with every setting commented out")
}

pub(super) fn run(_: &ArgMatches) -> Result<ExitCode, RunError> {
    print(|out| out.write_all(sample().as_bytes()))?;
    Ok(ExitCode::SUCCESS)
}

/// A configuration file that contains every setting as a comment.
fn sample() -> String {
    let mut text = "# Settings for canary-bot. Pass this file with --config, and uncomment what \
        you want to change.\n\
        # Flags override environment variables, which override this file.\n"
        .to_owned();
    let mut last = "";
    for (heading, flag) in
        with_headings().filter(|(_, flag)| !matches!(flag.key, Key::Config | Key::DryRun))
    {
        if heading != last {
            let _ = write!(text, "\n# {heading}\n");
            last = heading;
        }
        let example = flag.example();
        let range =
            flag.range.map(|(min, max)| format!(". Range: {min} to {max}")).unwrap_or_default();
        let default = if flag.has_default_value() {
            String::new()
        } else {
            format!(" Default: {}.", flag.default)
        };
        let _ = write!(
            text,
            "\n# {}{range}.{default}\n#{} = {example}\n",
            flag.help.trim_end_matches('.'),
            flag.name
        );
    }
    text
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use canary_config::flags::{FLAGS, FlagValues};

    use super::*;

    #[test]
    fn every_default_of_the_sample_is_a_value_that_the_file_may_have() {
        let values = |line: &str| {
            line.strip_prefix('#').filter(|line| !line.starts_with(' ')).map(str::to_owned)
        };
        let text: String = sample().lines().filter_map(values).map(|line| line + "\n").collect();
        let table: toml::Table = text.parse().unwrap();
        assert_eq!(table.len() + 2, FLAGS.len());
        for (name, value) in table {
            let flag = FLAGS.iter().find(|flag| flag.name == name).unwrap();
            let is_list = flag.takes == FlagValues::Many && flag.key != Key::AlertUrl;
            assert_eq!(value.is_array(), is_list, "{name}");
        }
    }

    const REFERENCE_INTRODUCTION: &str = "\
# Settings

You can set each of these as a flag, an environment variable or a key in the TOML file:
`--pulse off`, `MESH_PULSE=off` and `pulse = \"off\"` all do the same thing. Flags override
environment variables, which override the file.

The [configuration guide](../guides/configure.md) has examples, and
[How Canary Bot works](../start/concepts.md) explains terms such as gossip. This page is generated
from the code.
";

    /// The page that lists all settings.
    fn reference() -> String {
        let mut text = REFERENCE_INTRODUCTION.to_owned();
        let mut last = "";
        for (heading, flag) in with_headings() {
            if heading != last {
                let _ = write!(
                    text,
                    "\n## {heading}\n\n| Setting | Default | Description |\n|---|---|---|\n"
                );
                last = heading;
            }
            let short = flag.short.map(|short| format!(", `-{short}`")).unwrap_or_default();
            let range = flag.range.map(|(min, max)| format!(". Range: {min} to {max}"));
            let value = match flag.takes {
                FlagValues::Switch => String::new(),
                FlagValues::One | FlagValues::Many => {
                    format!(" {}", flag.kind.placeholder().replace('|', "\\|"))
                }
            };
            let default = if flag.has_default_value() {
                format!("`{}`", flag.default)
            } else {
                flag.default.to_owned()
            };
            let _ = writeln!(
                text,
                "| `--{}{value}`{short}<br>`{}` | {default} | {}{} |",
                flag.name,
                flag.variable(),
                flag.help.trim_end_matches('.').replace('|', "\\|"),
                range.unwrap_or_default()
            );
        }
        text
    }

    #[test]
    fn the_manual_lists_every_setting() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/settings.md");
        if std::env::var_os("UPDATE_GOLDEN").is_some() {
            std::fs::write(path, reference()).unwrap();
        }
        let written = std::fs::read_to_string(path).unwrap_or_default();
        assert!(
            written == reference(),
            "docs/reference/settings.md; UPDATE_GOLDEN=1 writes it again"
        );
    }
}
