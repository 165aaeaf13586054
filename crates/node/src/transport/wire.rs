//! Converts between the types of the core and the generated protobuf types.
//!
//! Decoding produces types that cannot hold invalid values. Each record, row, roster and list of a
//! gossip message is decoded separately. Invalid parts are skipped and counted, and the rest is
//! used. So a later release can extend the protocol, and its bots can share a mesh with bots of
//! this release.

use std::borrow::Cow;
use std::cell::Cell;
use std::os::fd::BorrowedFd;
use std::sync::Arc;
use std::time::Duration;

use buffa::Message as _;
use canary_core::limits::{
    EXCHANGE_CELLS_MAX, LABELS_MAX, MISSING_MAX, PATCHES_MAX, RECORDS_PER_EXCHANGE_MAX,
    ROSTER_NAMES_MAX, SUSPICIONS_MAX, WANTS_MAX,
};
use canary_core::{
    Answer, Exchange, Failure, Frame, Heard, Incarnation, Instance, InstanceRange, JoinAnswer,
    Labels, Lines, NodeName, PackedRoster, Patch, Record, Response, RosterId, RowNews, Suspicion,
    Wall, pack_entries, unpack_entries,
};
use canary_net::arrival::Arrival;
use canary_rpc::client::message_of;

use super::pb;
use super::pb::__buffa::oneof::exchange_response::Result as ExchangeResult;
use crate::clock;
use crate::connect::tcp_info;

/// Why a peer's message was rejected. This text follows "the message is malformed: ".
pub(crate) type Malformed = String;

fn malformed(error: impl std::fmt::Display) -> Malformed {
    error.to_string()
}

/// The name, the incarnation and the instance of the node that answered a probe.
type Answerer = (NodeName, Incarnation, Instance);

/// The facts about the connection of a probe, as the answering host knows them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PeerView {
    /// When the request arrived, by the clock of that host, as [`clock::micros_ago`] returns it.
    pub(crate) arrived_micros: u32,
    /// Segments that its kernel had retransmitted.
    pub(crate) retransmissions: u32,
}

/// Decodes the answer to a fast probe from its gRPC body. Some releases and systems do not report
/// their view of the connection.
pub(crate) fn decode_probe_response(
    body: &[u8],
) -> Result<(Answerer, Option<PeerView>), Malformed> {
    let message = message_of(body)?;
    let answer = pb::ProbeResponse::decode_from_slice(message).map_err(malformed)?;
    let view = (answer.arrived_us != 0).then_some(PeerView {
        arrived_micros: answer.arrived_us,
        retransmissions: answer.retransmissions,
    });
    Ok((identity_of(answer)?, view))
}

/// Decodes the answer to a probe from its protobuf message.
pub(crate) fn read_probe_response(message: &[u8]) -> Result<Answerer, Malformed> {
    identity_of(pb::ProbeResponse::decode_from_slice(message).map_err(malformed)?)
}

fn identity_of(answer: pb::ProbeResponse) -> Result<Answerer, Malformed> {
    Ok((
        answer.name.parse().map_err(malformed)?,
        Incarnation(answer.incarnation),
        Instance(answer.instance),
    ))
}

/// The answer to a fast probe on this connection.
pub(super) fn fast_probe_response(
    record: &Record,
    arrival: Arrival,
    socket: BorrowedFd<'_>,
) -> pb::ProbeResponse {
    let answer = probe_response(record);
    match (tcp_info::timing(&socket), arrival.known_elapsed()) {
        (Some(kernel), Some(waited)) => pb::ProbeResponse {
            // 0 means that the time is not known.
            arrived_us: clock::micros_ago(waited).max(1),
            retransmissions: kernel.retransmissions,
            ..answer
        },
        _ => answer,
    }
}

pub(super) fn probe_response(record: &Record) -> pb::ProbeResponse {
    pb::ProbeResponse {
        name: record.name.as_str().to_owned(),
        incarnation: record.incarnation.0,
        instance: record.instance.0,
        ..Default::default()
    }
}

pub(super) fn node(record: &Record) -> pb::Node {
    let labels = record.labels.iter().map(|(key, value)| (key.to_owned(), value.to_owned()));
    pb::Node {
        name: record.name.as_str().to_owned(),
        target: record.target.to_string(),
        labels: labels.collect(),
        incarnation: record.incarnation.0,
        instance: record.instance.0,
        mesh: record.mesh.as_str().to_owned(),
    }
}

pub(super) fn record(node: pb::Node) -> Result<Arc<Record>, Malformed> {
    if node.labels.len() > LABELS_MAX {
        return Err("a node has too many labels".to_owned());
    }
    Ok(Arc::new(Record::new(
        node.mesh.parse().map_err(malformed)?,
        node.name.parse().map_err(malformed)?,
        node.target.parse().map_err(malformed)?,
        Labels::new(node.labels).map_err(malformed)?,
        Incarnation(node.incarnation),
        Instance(node.instance),
    )))
}

pub(super) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

pub(super) fn gossip(exchange: &Exchange) -> pb::Gossip {
    let range = |range: InstanceRange| pb::Range { low: range.low().0, high: range.high().0 };
    let record = |heard: &Heard| pb::Heard {
        node: Some(node(&heard.record)).into(),
        changed: heard.changed,
        heartbeat: heard.heartbeat,
        age_ms: millis(heard.age),
        left: heard.left,
    };
    let suspicion = |suspicion: &Suspicion| pb::Suspicion {
        instance: suspicion.instance.0,
        age_ms: millis(suspicion.age),
        refused: suspicion.refused,
    };
    let wanted = |&(Instance(source), version): &_| pb::WantedRow { source, version };
    let roster = |id: &RosterId| id.0.to_le_bytes().to_vec();
    pb::Gossip {
        from: exchange.from.map_or(0, |instance| instance.0),
        to: exchange.to.map_or(0, |instance| instance.0),
        range: exchange.range.map(range).into(),
        entries: pack_entries(&exchange.entries),
        lines: exchange.lines.as_ref().map(Lines::pack).unwrap_or_default(),
        records: exchange.records.iter().map(record).collect(),
        rows: exchange.rows.iter().map(row_news).collect(),
        rosters: exchange.rosters.iter().map(|roster| roster.as_bytes().to_vec()).collect(),
        suspicions: exchange.suspicions.iter().map(suspicion).collect(),
        missing_digest: exchange.missing_digest,
        missing: exchange.missing.iter().map(|instance| instance.0).collect(),
        wants_records: exchange.wants_records.iter().map(|instance| instance.0).collect(),
        wants_rows: exchange.wants_rows.iter().map(wanted).collect(),
        wants_rosters: exchange.wants_rosters.iter().map(roster).collect(),
    }
}

fn sections<'a>(sections: impl Iterator<Item = (u32, Cow<'a, [u8]>)>) -> Vec<pb::Section> {
    sections.map(|(kind, packed)| pb::Section { kind, packed: packed.into_owned() }).collect()
}

fn raw_sections(sections: &[pb::Section]) -> impl Iterator<Item = (u32, &[u8])> {
    sections.iter().map(|section| (section.kind, &*section.packed))
}

fn row_news(news: &RowNews) -> pb::RowNews {
    let frame = news.frame.as_ref().map(|(frame, age)| pb::Frame {
        version: frame.version(),
        roster: frame.roster().0.to_le_bytes().to_vec(),
        unix_ms: frame.wall().unix_millis(),
        age_ms: millis(*age),
        sections: sections(frame.sections()),
    });
    let patches = news.patches.iter().map(|patch| pb::Patch {
        version: patch.version(),
        unix_ms: patch.wall().unix_millis(),
        sections: sections(patch.sections()),
    });
    pb::RowNews {
        source: news.source.0,
        frame: frame.into(),
        patches: patches.collect(),
        age_ms: millis(news.age),
    }
}

/// Decodes an instance. Zero is not a valid instance: it means that the message names no node.
fn instance(raw: u64) -> Option<Instance> {
    (raw != 0).then_some(Instance(raw))
}

fn roster_id(bytes: &[u8]) -> Result<RosterId, Malformed> {
    let bytes: [u8; 16] = bytes.try_into().map_err(|_| "a roster ID is not 16 bytes long")?;
    Ok(RosterId(u128::from_le_bytes(bytes)))
}

/// Decodes the parts of a gossip message one by one. Counts parts that are invalid or exceed a
/// limit.
#[derive(Default)]
struct Reading {
    unread: u32,
}

impl Reading {
    fn each<T, U>(
        &mut self,
        parts: Vec<T>,
        max: usize,
        read: impl Fn(T) -> Result<U, Malformed>,
    ) -> Vec<U> {
        self.unread += u32::try_from(parts.len().saturating_sub(max)).unwrap_or(u32::MAX);
        let read = parts
            .into_iter()
            .take(max)
            .map(read)
            .inspect(|part| self.unread += u32::from(part.is_err()));
        read.filter_map(Result::ok).collect()
    }
}

pub(super) fn exchange(gossip: pb::Gossip) -> Exchange {
    let mut reading = Reading::default();
    let mut range = gossip
        .range
        .into_option()
        .and_then(|range| InstanceRange::new(Instance(range.low), Instance(range.high)));
    let entries = unpack_entries(&gossip.entries);
    let lines = (!gossip.lines.is_empty()).then(|| Lines::unpack(&gossip.lines)).transpose();
    if entries.is_err() || lines.is_err() {
        reading.unread += 1;
        // Keep the digest, but do not claim that it is complete.
        range = range.map(|_| InstanceRange::NOBODY);
    }
    let (entries, lines) = (entries.unwrap_or_default(), lines.unwrap_or_default());
    let suspicion = |reported: pb::Suspicion| {
        Ok(Suspicion {
            instance: Instance(reported.instance),
            age: Duration::from_millis(reported.age_ms),
            refused: reported.refused,
        })
    };
    let cells_left = Cell::new(EXCHANGE_CELLS_MAX);
    Exchange {
        from: instance(gossip.from),
        to: instance(gossip.to),
        range,
        entries,
        lines,
        records: reading.each(gossip.records, RECORDS_PER_EXCHANGE_MAX, heard),
        rows: reading.each(gossip.rows, WANTS_MAX, |row| news(row, &cells_left)),
        rosters: reading
            .each(gossip.rosters, WANTS_MAX, |bytes| PackedRoster::read(bytes).map_err(malformed)),
        suspicions: reading.each(gossip.suspicions, SUSPICIONS_MAX, suspicion),
        missing_digest: gossip.missing_digest,
        missing: reading.each(gossip.missing, MISSING_MAX, |instance| Ok(Instance(instance))),
        wants_records: reading
            .each(gossip.wants_records, WANTS_MAX, |instance| Ok(Instance(instance))),
        wants_rows: reading
            .each(gossip.wants_rows, WANTS_MAX, |want| Ok((Instance(want.source), want.version))),
        wants_rosters: reading.each(gossip.wants_rosters, WANTS_MAX, |id| roster_id(&id)),
        unread: reading.unread,
    }
}

fn heard(heard: pb::Heard) -> Result<Heard, Malformed> {
    Ok(Heard {
        record: record(heard.node.into_option().ok_or("a node is missing")?)?,
        changed: heard.changed,
        heartbeat: heard.heartbeat,
        age: Duration::from_millis(heard.age_ms),
        left: heard.left,
    })
}

fn news(news: pb::RowNews, cells_left: &Cell<usize>) -> Result<RowNews, Malformed> {
    if news.patches.len() > PATCHES_MAX {
        return Err("a row has too many patches".to_owned());
    }
    // Decoding may have created cells before it failed, so count an invalid part as the largest
    // possible one.
    let spend = |cells: Option<usize>| {
        cells_left.set(cells_left.get().saturating_sub(cells.unwrap_or(ROSTER_NAMES_MAX)));
    };
    let has_room = || match cells_left.get() {
        0 => Err("the rows have too many cells".to_owned()),
        _ => Ok(()),
    };
    has_room()?;
    let frame = match news.frame.into_option() {
        Some(frame) => {
            let wall = Wall::from_unix_millis(frame.unix_ms);
            let (roster, sections) = (roster_id(&frame.roster)?, raw_sections(&frame.sections));
            let read = Frame::from_sections(frame.version, roster, wall, sections);
            spend(read.as_ref().ok().map(Frame::cells_len));
            let read = read.map_err(malformed)?;
            Some((Arc::new(read), Duration::from_millis(frame.age_ms)))
        }
        None => None,
    };
    let patch = |patch: pb::Patch| {
        has_room()?;
        let wall = Wall::from_unix_millis(patch.unix_ms);
        let read = Patch::from_sections(patch.version, wall, raw_sections(&patch.sections));
        spend(read.as_ref().ok().map(Patch::cells_len));
        Ok::<_, Malformed>(Arc::new(read.map_err(malformed)?))
    };
    Ok(RowNews {
        source: Instance(news.source),
        frame,
        patches: news.patches.into_iter().map(patch).collect::<Result<_, _>>()?,
        age: Duration::from_millis(news.age_ms),
    })
}

pub(super) fn join_response(answer: &JoinAnswer) -> pb::JoinResponse {
    use pb::join_response::Result as Code;
    let response = |result: Code| pb::JoinResponse { result: result.into(), ..Default::default() };
    match answer {
        JoinAnswer::Admitted(record) => {
            pb::JoinResponse { node: Some(node(record)).into(), ..response(Code::RESULT_ADMITTED) }
        }
        JoinAnswer::Yourself => response(Code::RESULT_YOURSELF),
        JoinAnswer::NameTaken(record) => pb::JoinResponse {
            node: Some(node(record)).into(),
            ..response(Code::RESULT_NAME_TAKEN)
        },
        JoinAnswer::Outdated(incarnation) => {
            pb::JoinResponse { incarnation: incarnation.0, ..response(Code::RESULT_OUTDATED) }
        }
        JoinAnswer::Unreachable(detail) => {
            pb::JoinResponse { detail: detail.clone(), ..response(Code::RESULT_UNREACHABLE) }
        }
        JoinAnswer::Busy | JoinAnswer::Deferred { .. } | JoinAnswer::Unknown(_) => {
            response(Code::RESULT_BUSY)
        }
        JoinAnswer::OtherMesh(name) => pb::JoinResponse {
            detail: name.as_str().to_owned(),
            ..response(Code::RESULT_OTHER_MESH)
        },
    }
}

/// Longest text of a peer that is shown to a user, in bytes.
const DETAIL_BYTES_MAX: usize = 256;

/// Makes a peer's text safe to show. Limits its length, and replaces control characters, which
/// could corrupt a terminal or a log.
pub(super) fn detail(text: &str) -> String {
    let shown: String = text.chars().map(|c| if c.is_control() { ' ' } else { c }).collect();
    let end = (0..=DETAIL_BYTES_MAX).rfind(|end| shown.is_char_boundary(*end));
    shown[..end.unwrap_or(0)].to_owned()
}

pub(super) fn join_answer(response: pb::JoinResponse) -> Result<JoinAnswer, Malformed> {
    use pb::join_response::Result as Code;
    let holder = |node: Option<pb::Node>| record(node.ok_or("a node is missing")?);
    Ok(match response.result.as_known() {
        Some(Code::RESULT_ADMITTED) => JoinAnswer::Admitted(holder(response.node.into_option())?),
        Some(Code::RESULT_YOURSELF) => JoinAnswer::Yourself,
        Some(Code::RESULT_NAME_TAKEN) => {
            JoinAnswer::NameTaken(holder(response.node.into_option())?)
        }
        Some(Code::RESULT_OUTDATED) => JoinAnswer::Outdated(Incarnation(response.incarnation)),
        Some(Code::RESULT_UNREACHABLE) => JoinAnswer::Unreachable(detail(&response.detail)),
        Some(Code::RESULT_BUSY) => JoinAnswer::Busy,
        Some(Code::RESULT_OTHER_MESH) => {
            JoinAnswer::OtherMesh(response.detail.parse().map_err(malformed)?)
        }
        Some(Code::RESULT_UNSPECIFIED) | None => JoinAnswer::Unknown(response.result.to_i32()),
    })
}

pub(super) fn exchange_response(response: &Response) -> Option<pb::ExchangeResponse> {
    let result = match response {
        Response::Exchange(exchange) => ExchangeResult::Gossip(Box::new(gossip(exchange))),
        Response::NotAdmitted => ExchangeResult::NotAdmitted(Box::default()),
        Response::NotMe(record) => ExchangeResult::NotMe(Box::new(node(record))),
        Response::Join(_)
        | Response::Identify(_)
        | Response::IndirectProbe(_)
        | Response::Route(_)
        | Response::Busy
        | Response::Unknown => return None,
    };
    Some(pb::ExchangeResponse { result: Some(result), caller: String::new() })
}

pub(super) fn exchange_answer(response: pb::ExchangeResponse) -> Result<Response, Malformed> {
    Ok(match response.result {
        Some(ExchangeResult::Gossip(gossip)) => Response::Exchange(Box::new(exchange(*gossip))),
        Some(ExchangeResult::NotAdmitted(_)) => Response::NotAdmitted,
        Some(ExchangeResult::NotMe(node)) => Response::NotMe(record(*node)?),
        None => Response::Unknown,
    })
}

pub(super) fn indirect_probe_response(answer: Answer) -> pb::IndirectProbeResponse {
    use pb::indirect_probe_response::Answer as Code;
    let (code, failure) = match answer {
        Answer::Reached => (Code::ANSWER_REACHED, 0),
        Answer::Failed(failure) => (Code::ANSWER_FAILED, u32::from(failure.code()) + 1),
        Answer::Unknown => (Code::ANSWER_UNKNOWN, 0),
    };
    pb::IndirectProbeResponse { answer: code.into(), failure }
}

pub(super) fn answer(response: &pb::IndirectProbeResponse) -> Answer {
    use pb::indirect_probe_response::Answer as Code;
    match response.answer.as_known() {
        Some(Code::ANSWER_REACHED) => Answer::Reached,
        Some(Code::ANSWER_FAILED) => response
            .failure
            .checked_sub(1)
            .map_or(Answer::Unknown, |code| Answer::Failed(Failure::from_code(code))),
        Some(Code::ANSWER_UNKNOWN | Code::ANSWER_UNSPECIFIED) | None => Answer::Unknown,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn node_called(name: &str) -> pb::Node {
        pb::Node {
            name: name.to_owned(),
            target: format!("{name}:8081"),
            instance: 7,
            ..Default::default()
        }
    }

    fn row_of(source: u64, cells: &[u8]) -> pb::RowNews {
        let section = pb::Section { kind: 5, packed: cells.to_vec() };
        let frame = pb::Frame {
            version: 1,
            roster: vec![0; 16],
            sections: vec![section],
            ..Default::default()
        };
        pb::RowNews { source, frame: Some(frame).into(), ..Default::default() }
    }

    /// This number of packed cells with this tag, and no further data.
    fn cells_of(tag: u8, cells: u16) -> Vec<u8> {
        [vec![1, tag, cells as u8 | 0x80, (cells >> 7) as u8], vec![0; 14]].concat()
    }

    /// Encodes a message as a later release might: with a field that this release does not have.
    fn with_unknown_field(message: &impl buffa::Message) -> Vec<u8> {
        // Field 99, four bytes.
        [message.encode_to_vec(), vec![0x9a, 0x06, 4, 1, 2, 3, 4]].concat()
    }

    #[test]
    fn malformed_parts_of_gossip_do_not_affect_the_rest() {
        let long_label = [("zone".to_owned(), "z".repeat(1000))].into_iter().collect();
        let reported =
            |node| pb::Heard { node: Some(node).into(), heartbeat: 3, ..Default::default() };
        let gossip = pb::Gossip {
            from: 1,
            range: Some(pb::Range { low: 0, high: u64::MAX }).into(),
            // Cut off inside a number.
            entries: vec![1, 0, 0, 0, 0, 0, 0, 0, 0x80],
            records: vec![
                reported(pb::Node { labels: long_label, ..node_called("owl") }),
                reported(node_called("duck")),
                reported(node_called("")),
            ],
            // A tag that no release may use.
            rows: vec![row_of(7, &cells_of(16, 1)), row_of(8, &cells_of(0, 1))],
            rosters: vec![vec![9], b"\x01\x04duck".to_vec()],
            wants_rosters: vec![vec![1; 5], vec![1; 16]],
            ..Default::default()
        };
        let request = pb::ExchangeRequest { gossip: Some(gossip).into() };
        let read = pb::ExchangeRequest::decode_from_slice(&with_unknown_field(&request)).unwrap();
        let exchange = exchange(read.gossip.into_option().unwrap());
        let names: Vec<_> =
            exchange.records.iter().map(|heard| heard.record.name.as_str()).collect();
        assert_eq!(names, ["duck"]);
        assert_eq!(exchange.rows.iter().map(|news| news.source.0).collect::<Vec<_>>(), [8]);
        assert_eq!((exchange.rosters.len(), exchange.wants_rosters.len()), (1, 1));
        assert_eq!(exchange.range, Some(InstanceRange::NOBODY), "its entries cannot be read");
        assert_eq!(exchange.unread, 6);
    }

    #[test]
    fn a_digest_with_malformed_lines_covers_no_member() {
        let of_two = [1, 2, 3, 4, 5, 6, 7, 8, 2 << 1 | 1, 1, 1, 0, 1, 1, 0];
        let read = |lines: &[u8]| {
            let range = Some(pb::Range { low: 0, high: u64::MAX });
            let lines = lines.to_vec();
            let gossip = pb::Gossip { range: range.into(), lines, ..Default::default() };
            let exchange = exchange(gossip);
            (exchange.range, exchange.lines.map(|lines| lines.count()), exchange.unread)
        };
        assert_eq!(read(&of_two), (Some(InstanceRange::ALL), Some(2), 0));
        for cut in 1..of_two.len() {
            assert_eq!(read(&of_two[..cut]), (Some(InstanceRange::NOBODY), None, 1), "{cut}");
        }
    }

    #[test]
    fn items_beyond_the_limits_are_left_out_and_counted() {
        let gossip = pb::Gossip { wants_records: vec![5; WANTS_MAX + 3], ..Default::default() };
        let exchange = exchange(gossip);
        assert_eq!((exchange.wants_records.len(), exchange.unread), (WANTS_MAX, 3));
    }

    #[test]
    fn rows_of_a_few_bytes_that_stand_for_very_many_cells_are_bounded() {
        let row = row_of(7, &cells_of(0, ROSTER_NAMES_MAX as u16));
        let rows_max = EXCHANGE_CELLS_MAX / ROSTER_NAMES_MAX;
        let gossip = pb::Gossip { rows: vec![row; rows_max + 5], ..Default::default() };
        let exchange = exchange(gossip);
        assert_eq!((exchange.rows.len(), exchange.unread), (rows_max, 5));
    }

    #[test]
    fn patches_of_a_few_bytes_that_stand_for_very_many_cells_are_bounded() {
        let section = pb::Section { kind: 5, packed: cells_of(3, ROSTER_NAMES_MAX as u16) };
        let patch =
            |version| pb::Patch { version, sections: vec![section.clone()], ..Default::default() };
        let patches = (1..=PATCHES_MAX as u64).map(patch).collect();
        let row = pb::RowNews { source: 7, patches, ..Default::default() };
        let gossip = pb::Gossip { rows: vec![row; 3], ..Default::default() };
        let exchange = exchange(gossip);
        let rows_max = EXCHANGE_CELLS_MAX / ROSTER_NAMES_MAX / PATCHES_MAX;
        assert_eq!((exchange.rows.len(), exchange.unread), (rows_max, 3 - rows_max as u32));
    }

    #[test]
    fn unknown_answers_of_a_later_release_are_still_answers() {
        let answered = exchange_answer(pb::ExchangeResponse::default()).unwrap();
        assert!(matches!(answered, Response::Unknown));
        let joined = pb::JoinResponse { result: buffa::EnumValue::from(99), ..Default::default() };
        assert!(matches!(join_answer(joined).unwrap(), JoinAnswer::Unknown(99)));
        let failed = pb::IndirectProbeResponse {
            answer: pb::indirect_probe_response::Answer::ANSWER_FAILED.into(),
            failure: 13,
        };
        assert_eq!(answer(&failed), Answer::Failed(Failure::Other));
    }
}
