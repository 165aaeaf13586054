//! A whole open incident as bytes, for a bot that lists it and cannot see it.

use canary_core::{NodeName, Reader, Wall, is_invisible, put_varint};

use super::{
    put_culprit, put_kind, put_names, put_severity, put_text, read_culprit, read_flag, read_kind,
    read_names, read_optional_text, read_severity, read_text,
};
use crate::types::incident::{
    Confidence, Course, Id, IncidentState, IncidentText, Pairs, SummaryParts, Way,
};

// A value is written as its position in one of these lists.
const COURSES: [Course; 3] = [Course::Setup, Course::Outage, Course::Impairment];
const CONFIDENCES: [Confidence; 3] = [Confidence::Low, Confidence::Medium, Confidence::High];
const WAYS: [Option<Way>; 3] = [None, Some(Way::From), Some(Way::To)];

/// Leaves out the id, the network and the checks. Writes at most `names_max` names of each list.
pub(crate) fn put_state(out: &mut Vec<u8>, incident: &IncidentState, names_max: usize) {
    put_kind(out, incident.kind);
    put_culprit(out, &incident.culprit, names_max);
    put_severity(out, incident.severity);
    put_choice(out, &CONFIDENCES, &incident.confidence);
    put_choice(out, &COURSES, &incident.course);
    put_choice(out, &WAYS, &incident.way);
    put_varint(out, incident.reopened.into());
    put_pairs(out, &incident.pairs, names_max);
    put_sentence(out, incident.silence.as_deref().unwrap_or_default());
    put_words(out, &incident.text);
    for time in [incident.since, incident.opened, incident.last_sign] {
        put_varint(out, time.unix_millis());
    }
    put_varint(out, incident.outages.len() as u64);
    for outage in &incident.outages {
        put_varint(out, outage.start.unix_millis());
        put_varint(out, outage.end.unix_millis());
    }
}

/// The clock of the reader is `ahead_millis` ahead of that of the writer.
pub(crate) fn read_state(
    reader: &mut Reader<'_>,
    id: Id,
    ahead_millis: i64,
) -> Option<IncidentState> {
    let mut incident = IncidentState {
        id,
        kind: read_kind(reader)?,
        culprit: read_culprit(reader)?,
        severity: read_severity(reader)?,
        confidence: read_choice(reader, &CONFIDENCES)?,
        course: read_choice(reader, &COURSES)?,
        way: read_choice(reader, &WAYS)?,
        reopened: read_count::<u16>(reader)?.into(),
        pairs: read_pairs(reader)?,
        silence: read_optional_text(reader)?,
        text: read_words(reader)?,
        since: read_time(reader, ahead_millis)?,
        opened: read_time(reader, ahead_millis)?,
        last_sign: read_time(reader, ahead_millis)?,
        outages: Vec::new(),
        closed: None,
        seems_over: false,
        is_replaced: false,
        lossy_part: None,
        routes: Vec::new(),
        check_hosts: Vec::new(),
        impairment: None,
        checks: Vec::new(),
        network: None,
    };
    for _ in 0..reader.varint().ok()? {
        incident.outages.push(read_time(reader, ahead_millis)?..read_time(reader, ahead_millis)?);
    }
    Some(incident)
}

fn put_choice<T: PartialEq>(out: &mut Vec<u8>, all: &[T], value: &T) {
    out.push(all.iter().position(|one| one == value).unwrap_or_default() as u8);
}

fn read_choice<T: Copy>(reader: &mut Reader<'_>, all: &[T]) -> Option<T> {
    all.get(usize::from(reader.byte().ok()?)).copied()
}

fn read_count<T: TryFrom<u64>>(reader: &mut Reader<'_>) -> Option<T> {
    reader.varint().ok()?.try_into().ok()
}

fn read_time(reader: &mut Reader<'_>, ahead_millis: i64) -> Option<Wall> {
    shifted(Wall::from_unix_millis(reader.varint().ok()?), ahead_millis)
}

/// `None` if the result is no valid time of a state.
pub(crate) fn shifted(time: Wall, by_millis: i64) -> Option<Wall> {
    /// The begin of the year 9999. Later times cannot be printed.
    const MILLIS_MAX: u64 = 253_370_764_800_000;
    let millis = time.unix_millis().checked_add_signed(by_millis)?;
    (millis < MILLIS_MAX).then(|| Wall::from_unix_millis(millis))
}

fn put_pairs(out: &mut Vec<u8>, pairs: &Pairs, names_max: usize) {
    put_names(out, first(&pairs.sources, names_max));
    put_names(out, first(&pairs.targets, names_max));
    out.push(pairs.both_ways.into());
    put_varint(out, pairs.explained as u64);
    put_varint(out, pairs.contradicting as u64);
}

fn first(names: &[NodeName], count: usize) -> &[NodeName] {
    &names[..names.len().min(count)]
}

fn read_pairs(reader: &mut Reader<'_>) -> Option<Pairs> {
    Some(Pairs {
        sources: read_names(reader)?,
        targets: read_names(reader)?,
        both_ways: read_flag(reader)?,
        explained: read_count::<u32>(reader)? as usize,
        contradicting: read_count::<u32>(reader)? as usize,
    })
}

/// The reason of a silence may have invisible characters, which a reader refuses.
fn put_sentence(out: &mut Vec<u8>, sentence: &str) {
    put_text(out, &sentence.replace(is_invisible, ""));
}

fn put_words(out: &mut Vec<u8>, IncidentText { summary, advice, evidence, parts }: &IncidentText) {
    put_sentence(out, summary);
    put_sentence(out, advice);
    let SummaryParts { loss, latency, sides, found, summary_without_silence, .. } = parts;
    for part in [loss, latency, sides, found, summary_without_silence] {
        put_sentence(out, part.as_deref().unwrap_or_default());
    }
    out.push(parts.side_may_be_down.into());
    put_varint(out, evidence.len() as u64);
    for line in evidence {
        put_sentence(out, line);
    }
}

fn read_words(reader: &mut Reader<'_>) -> Option<IncidentText> {
    let mut text = IncidentText {
        summary: read_text(reader)?.to_owned(),
        advice: read_text(reader)?.to_owned(),
        parts: SummaryParts {
            loss: read_optional_text(reader)?,
            latency: read_optional_text(reader)?,
            sides: read_optional_text(reader)?,
            found: read_optional_text(reader)?,
            summary_without_silence: read_optional_text(reader)?,
            side_may_be_down: read_flag(reader)?,
            ..SummaryParts::default()
        },
        evidence: Vec::new(),
    };
    for _ in 0..reader.varint().ok()? {
        text.evidence.push(read_text(reader)?.to_owned());
    }
    Some(text)
}
