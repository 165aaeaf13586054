//! Tests messages of later releases. This release must use the parts that it supports, forward the
//! others, and not suspect any node because of them.

use std::sync::Arc;
use std::time::Duration;

use crate::support::{
    Mock, answer, at, core, deliver, entry, refusals, run, with_frame, with_members, with_roster,
};
use canary_core::{
    Config, Core, Exchange, Failure, FailureDetail, Frame, JoinAnswer, Output, Patch, Record,
    Refusal, Release, Request, Response, Roster, RowNews, State, Status, Wall,
};

/// Numbers of sections in frames and patches. The last one is not used by any release yet.
const SECURED: u32 = 2;
const RELEASE: u32 = 3;
const PENDING: u32 = 4;
const COLUMNS: u32 = 5;
const FUTURE: u32 = 77;

/// The encoded cells of a patch with one failure of this kind, in the third cell, that just
/// happened. It ends with data of a later release.
fn third_failed(kind: u8) -> Vec<u8> {
    // The number of skipped cells has two bits and no table. The other six values have neither.
    [&[1, 2 + kind, 1, 2, 0][..], &[0; 12], &[2, 99]].concat()
}

/// The encoded cells of a frame with failures of these kinds that just happened. It ends with data
/// of a later release.
fn all_failed(kinds: &[u8]) -> Vec<u8> {
    let runs = kinds.iter().flat_map(|kind| [2 + kind, 1]);
    // Seven values without bits and without tables.
    std::iter::once(kinds.len() as u8).chain(runs).chain([0; 14]).chain([99]).collect()
}

fn roster() -> Arc<Roster> {
    Roster::new(["me", "owl", "wren"].map(|name| name.parse().unwrap()))
}

fn frame(version: u64, sections: &[(u32, &[u8])]) -> Arc<Frame> {
    let sections = sections.iter().copied();
    Arc::new(
        Frame::from_sections(version, roster().id(), Wall::from_unix_millis(1 << 40), sections)
            .unwrap(),
    )
}

fn gossip(source: &Record, frame: Arc<Frame>, patches: Vec<Arc<Patch>>) -> Exchange {
    let mut exchange = with_frame(source, frame);
    exchange.rows[0].patches = patches;
    exchange
}

/// Returns a core that admitted `owl` and `wren`, and has this row of `owl`.
fn with_row(frame: Arc<Frame>, patches: Vec<Arc<Patch>>) -> (Core, Arc<Record>, Arc<Record>) {
    let (mut core, [owl, wren]) = with_members(["owl", "wren"]);
    deliver(&mut core, &owl, gossip(&owl, frame, patches), at(1));
    deliver(&mut core, &owl, with_roster(&roster()), at(1));
    (core, owl, wren)
}

fn states(core: &Core, of: &Record) -> Vec<State> {
    let snapshot = core.snapshot(at(2));
    let member = snapshot.member(&of.name).unwrap();
    member.row.as_ref().unwrap().cells().iter().map(|view| view.cell.state).collect()
}

/// Returns what the core sends about the row of `of` to `asker`, which has no part of this row yet.
fn passed_on(core: &mut Core, asker: &Record, of: &Record) -> RowNews {
    let wants = Exchange { wants_rows: vec![(of.instance, 0)], ..Exchange::default() };
    let rows = answer(core, asker, wants, at(2)).rows;
    rows.into_iter().find(|news| news.source == of.instance).unwrap()
}

#[test]
fn a_failure_of_a_later_release_reads_as_other() {
    let cells = all_failed(&[0, 1, 12]);
    let (core, owl, _) = with_row(frame(1, &[(COLUMNS, &cells)]), Vec::new());
    let expected = [Failure::Dns, Failure::Refused, Failure::Other].map(State::Failed);
    assert_eq!(states(&core, &owl), expected);
    assert_eq!(refusals(&core, Refusal::Unreadable), 0);
}

#[test]
fn sections_of_a_later_release_are_passed_on_unchanged() {
    let cells = all_failed(&[0, 1, 12]);
    let sections: [(u32, &[u8]); 2] = [(COLUMNS, &cells), (FUTURE, b"data of owl")];
    let change = third_failed(11);
    // In patches, this release reads only cells. It forwards all other sections unchanged,
    // including those that it reads in frames.
    let patched: [(u32, &[u8]); 3] = [(SECURED, b"?"), (COLUMNS, &change), (FUTURE, b"and more")];
    let patch =
        Arc::new(Patch::from_sections(2, Wall::from_unix_millis(1 << 40), patched).unwrap());
    let (mut core, owl, wren) = with_row(frame(1, &sections), vec![patch]);
    let news = passed_on(&mut core, &wren, &owl);
    let (frame, _) = news.frame.unwrap();
    assert_eq!(
        frame.sections().map(|(kind, packed)| (kind, packed.into_owned())).collect::<Vec<_>>(),
        [(COLUMNS, cells.clone()), (FUTURE, b"data of owl".to_vec())]
    );
    assert_eq!(
        news.patches[0]
            .sections()
            .map(|(kind, packed)| (kind, packed.into_owned()))
            .collect::<Vec<_>>(),
        [(SECURED, b"?".to_vec()), (COLUMNS, change.clone()), (FUTURE, b"and more".to_vec())]
    );
}

#[test]
fn the_known_part_of_a_longer_section_is_read_and_all_of_it_passed_on() {
    let cells = all_failed(&[0, 1, 12]);
    let today = [0x04, 0x03, 0x1d, 0x00, 99];
    for (packed, expires) in [
        (today.to_vec(), Some(99)),
        ([&today[..], b"and more"].concat(), Some(99)),
        (vec![1], None),
    ] {
        let sections: [(u32, &[u8]); 2] = [(SECURED, &packed), (COLUMNS, &cells)];
        let (mut core, owl, wren) = with_row(frame(1, &sections), Vec::new());
        assert_eq!(states(&core, &owl).len(), 3, "the row is not taken");
        let (frame, _) = passed_on(&mut core, &wren, &owl).frame.unwrap();
        assert_eq!(frame.secured().map(|secured| secured.expires), expires);
        let mut passed_on = frame.sections();
        assert_eq!(passed_on.next(), Some((SECURED, packed.into())));
    }
}

#[test]
fn notes_on_failures_are_read_and_passed_on_unchanged() {
    const FAILURE_DETAILS: u32 = 7;
    let cells = all_failed(&[3, 3, 6]);
    // First cell: the connection was accepted. Second cell: a note of a later release. Third cell:
    // packets larger than 1,400 bytes are lost.
    let notes = [0, 1, 0, 50, 0, 0xf8, 0x0a];
    let patch_notes = [2, 2];
    let change = third_failed(6);
    let patched: [(u32, &[u8]); 2] = [(COLUMNS, &change), (FAILURE_DETAILS, &patch_notes)];
    let patch =
        Arc::new(Patch::from_sections(2, Wall::from_unix_millis(1 << 40), patched).unwrap());
    let seen = |patches: Vec<Arc<Patch>>| {
        let (mut core, owl, wren) =
            with_row(frame(1, &[(COLUMNS, &cells), (FAILURE_DETAILS, &notes)]), patches);
        let news = passed_on(&mut core, &wren, &owl);
        let travelled = news.frame.unwrap().0;
        assert!(
            travelled.sections().any(|(kind, packed)| kind == FAILURE_DETAILS && *packed == notes)
        );
        let snapshot = core.snapshot(at(2));
        let row = snapshot.member(&owl.name).unwrap().row.clone().unwrap();
        row.cells().iter().map(|view| view.note).collect::<Vec<_>>()
    };
    let large_lost = Some(FailureDetail::LargeLost(Some(1400)));
    assert_eq!(seen(Vec::new()), [Some(FailureDetail::Accepted), None, large_lost]);
    assert_eq!(
        seen(vec![patch]),
        [Some(FailureDetail::Accepted), None, Some(FailureDetail::Gateway)]
    );
}

#[test]
fn only_a_valid_release_is_shown_and_any_is_passed_on() {
    let long = [b'9'; 33];
    for (spelled, shown) in [
        (&b"1.4.0-rc.2+x"[..], Some("1.4.0-rc.2+x")),
        (b"", None),
        (b"1.0\x1b[31m", None),
        (&long, None),
    ] {
        let cells = all_failed(&[0]);
        let frame = frame(1, &[(RELEASE, spelled), (COLUMNS, &cells), (FUTURE, b"data of owl")]);
        assert_eq!(frame.release().map(Release::as_str), shown);
        let (kinds, packed): (Vec<_>, Vec<_>) =
            frame.sections().map(|(kind, packed)| (kind, packed.into_owned())).unzip();
        assert_eq!((kinds, &packed[0][..]), (vec![RELEASE, COLUMNS, FUTURE], spelled));
    }
}

#[test]
fn only_valid_pending_joins_are_read_and_sections_keep_their_order() {
    let cells = all_failed(&[0]);
    // A target can have no port, and a release can have a space. The core ignores such values, but
    // forwards them in their original order.
    for (release, pending) in [
        (&b"1.2"[..], &b"\x03old\x01"[..]),
        (b"1 2", b"\x08old:8081\x01"),
        (b"1 2", b"\x03old\x01"),
    ] {
        let sections: [(u32, &[u8]); 4] =
            [(RELEASE, release), (PENDING, pending), (COLUMNS, &cells), (FUTURE, b"?")];
        let frame = frame(1, &sections);
        assert_eq!(frame.pending().len(), usize::from(pending.contains(&b':')));
        let travelling: Vec<_> =
            frame.sections().map(|(kind, packed)| (kind, packed.into_owned())).collect();
        assert_eq!(travelling, sections.map(|(kind, packed)| (kind, packed.to_vec())));
    }
}

#[test]
fn a_row_in_the_format_of_a_later_release_is_passed_on_and_shows_nothing() {
    let (mut core, owl, wren) =
        with_row(frame(5, &[(FUTURE, b"cells in another form")]), Vec::new());
    assert_eq!(states(&core, &owl), [], "unknown is not shown as anything else");
    assert_eq!(refusals(&core, Refusal::RowMismatch), 0);
    assert_eq!(passed_on(&mut core, &wren, &owl).frame.unwrap().0.version(), 5);
    // The core has this row, so it does not request it again.
    let mut latest = entry(&owl, 3);
    latest.line.version = 5;
    let (range, entries) = (Some(canary_core::InstanceRange::ALL), vec![latest]);
    let digest = Exchange { range, entries, ..Exchange::default() };
    let wanted = answer(&mut core, &wren, digest, at(3)).wants_rows;
    assert!(wanted.iter().all(|(source, _)| *source != owl.instance), "{wanted:?}");
}

#[test]
fn unreadable_parts_of_a_message_are_counted_and_the_rest_is_used() {
    let (mut core, owl, _) = with_row(frame(1, &[(COLUMNS, &all_failed(&[9, 9, 9]))]), Vec::new());
    let cells = all_failed(&[1, 1, 1]);
    let row = with_frame(&owl, frame(2, &[(COLUMNS, &cells)]));
    deliver(&mut core, &owl, Exchange { unread: 3, ..row }, at(2));
    assert_eq!(states(&core, &owl), [State::Failed(Failure::Refused); 3]);
    assert_eq!(refusals(&core, Refusal::Unreadable), 3);
}

#[test]
fn an_unknown_answer_of_a_later_release_causes_no_suspicion() {
    let (mut core, [owl]) = with_members(["owl"]);
    let mut answered = 0;
    run(&mut core, 1000, 20_000, |output, _| match output {
        Output::Call { request: Request::Exchange(_), .. } => {
            answered += 1;
            Mock::Call(Ok(Response::Unknown)).after(1)
        }
        _ => Mock::Nothing,
    });
    assert!(answered > 10, "{answered} exchanges");
    let snapshot = core.snapshot(at(20_000));
    assert_eq!(
        snapshot.member(&owl.name).unwrap().status,
        Status::Alive,
        "its probes are still open, and it answers"
    );
}

#[test]
fn an_unknown_answer_to_a_join_is_reported_and_the_join_repeated() {
    let mut core = core(Config::default());
    core.handle_seeds(vec!["owl:8081".parse().unwrap()], at(0));
    let mut asked = 0;
    run(&mut core, 0, 10_000, |output, _| match output {
        Output::Call { request: Request::Join(_), .. } => {
            asked += 1;
            Mock::Call(Ok(Response::Join(JoinAnswer::Unknown(9))))
        }
        _ => Mock::Nothing,
    });
    assert!(asked > 1, "asked {asked} times");
    let problems = core.snapshot(at(10_000)).join_problems;
    assert!(problems[0].1.contains("code 9"), "{problems:?}");
}

#[test]
fn a_frame_says_for_how_long_names_have_not_been_resolved() {
    let cells = [Default::default(); 3];
    let label = Wall::from_unix_millis(1 << 40);
    for lasting in [None, Some(Duration::from_secs(90))] {
        let sent = Frame::new(1, roster().id(), label, &cells).with_unresolved(lasting);
        let sections: Vec<_> = sent.sections().collect();
        let sections = sections.iter().map(|(kind, packed)| (*kind, &**packed));
        let read = Frame::from_sections(1, roster().id(), label, sections).unwrap();
        assert_eq!(read.unresolved(), lasting);
    }
}
