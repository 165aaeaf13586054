//! The report of a pulse in the row of its bot.
//!
//! It is packed as varints, in the order of the fields. Times are milliseconds before `made`, on
//! the clock of the source. A later release may append data.

use std::time::Duration;

use crate::identity::Instance;
use crate::row::cell::{PackError, Reader, put_varint};
use crate::util::time::{Now, Time, Wall};

/// The limits of the lists. With more, the entry covers a shorter time.
pub(super) const CONNECTIONS_MAX: usize = 12;
pub(super) const PAUSES_MAX: usize = 32;
const STALLS_MAX: usize = 32;
const RISES_MAX: usize = 64;
/// No time in milliseconds and no count is larger, so that sums cannot overflow.
const NUMBER_MAX: u64 = 1 << 48;

/// The recent results of one pulse.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// When it was made.
    pub made: Now,
    /// It has all stalls and pauses that began from this time on…
    pub since: Time,
    /// …and before this time. Later ones may be missing, or change.
    pub until: Time,
    /// Why the bot may hold no connections.
    pub hindrance: Option<Hindrance>,
    /// Whether the bot runs in a pod, which does not see the counters of its host.
    pub are_counters_hidden: bool,
    /// The open connections, and those that ended recently.
    pub connections: Vec<Connection>,
    /// The times in which the bot did not run.
    pub pauses: Vec<Pause>,
    /// The counters of the host that rose.
    pub rises: Vec<Rise>,
}

/// Why a bot opens no connections for its pulse.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hindrance {
    /// It reaches no other bot that has a pulse.
    NoPeers = 1,
    /// It reaches them only through HTTP/2 proxies, which would acknowledge the beats themselves.
    Proxies,
    /// Its host lacks CPU time.
    Overload,
}

/// The record of a held connection, including those that replaced it after a cut.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Connection {
    /// The bot at its other end.
    pub peer: Instance,
    /// Whether it leads through the Kubernetes Service of the bots.
    pub is_service: bool,
    /// Whether a TCP proxy may hide a part of its path.
    pub is_relayed: bool,
    /// When it was opened.
    pub since: Time,
    /// The fate of all earlier beats is known.
    pub until: Time,
    /// All its beats outside of stalls.
    pub beats: u64,
    /// How many of them were lost on the way to the peer.
    pub lost: u64,
    /// The result of the bursts on its path.
    pub bursts: Bursts,
    /// The idle timeout of its path.
    pub idle: IdleLimit,
    /// Its recent stalls, oldest first.
    pub stalls: Vec<Stall>,
}

/// A time in which no beat of a connection was answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stall {
    /// When the first of these beats was sent.
    pub at: Time,
    /// How long the connection stood still. TCP's back-off makes this longer than the fault.
    pub length: Duration,
    /// How it ended.
    pub kind: StallKind,
}

/// How a stall ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StallKind {
    /// The beats arrived after all.
    Delayed,
    /// The beats were lost, and later ones arrived.
    Dropped,
    /// The connection stayed broken while a new one worked.
    Cut,
}

/// A time in which a bot did not run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pause {
    /// When it began.
    pub at: Time,
    /// How long it lasted.
    pub length: Duration,
}

/// The result of the latest bursts on a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bursts {
    /// There were too few.
    Unknown,
    /// All lost packets.
    Fail,
    /// The best one had this excess time.
    Take(Duration),
}

impl Bursts {
    /// So many bursts make a result.
    pub const COUNT: usize = 3;
    /// The packets of a burst. They fit the first window of TCP (RFC 6928).
    pub const PACKETS: usize = 10;
}

/// The bounds of an idle timeout.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct IdleLimit {
    /// A connection still worked after this silence.
    pub survived: Duration,
    /// Two did not work after this one.
    pub dropped: Option<Duration>,
}

/// A counter of a host has risen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rise {
    /// The counter.
    pub counter: Counter,
    /// The last reading before the rise.
    pub since: Time,
    /// The latest reading that was higher than the one before.
    pub until: Time,
    /// The amount.
    pub by: u64,
    /// The entries of the table that the counter is about, and its size. Zeroes if there is none.
    pub table: [u64; 2],
}

/// A reason for which a host drops packets. The position in this list is its code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Counter {
    /// The table of connections is full.
    ConntrackFull,
    /// Two connections got the same translated address.
    ConntrackRace,
    /// The table of neighbours is full.
    NeighboursFull,
    /// The kernel's queue of received packets is full.
    Backlog,
    /// The receive queue of an interface is full.
    ReceiveQueue,
    /// The send queue of an interface is full.
    SendQueue,
    /// A frame is damaged.
    Damaged,
    /// A link went down.
    LinkDown,
    /// An allowance of the cloud is used up.
    Allowance,
    /// A program does not accept its connections.
    ListenQueue,
    /// A packet came in on another interface than its answer would take.
    ReversePath,
    /// A TCP segment has a wrong checksum.
    Checksum,
}

impl Counter {
    /// All counters, in the order of their codes.
    pub const ALL: [Self; 12] = {
        use Counter::*;
        [
            ConntrackFull,
            ConntrackRace,
            NeighboursFull,
            Backlog,
            ReceiveQueue,
            SendQueue,
            Damaged,
            LinkDown,
            Allowance,
            ListenQueue,
            ReversePath,
            Checksum,
        ]
    };
}

impl Connection {
    /// A direct connection that was just opened.
    pub fn new(peer: Instance, now: Time) -> Self {
        Self {
            peer,
            is_service: false,
            is_relayed: false,
            since: now,
            until: now,
            beats: 0,
            lost: 0,
            bursts: Bursts::Unknown,
            idle: IdleLimit::default(),
            stalls: Vec::new(),
        }
    }

    /// The time before which its stalls do not fit an entry.
    pub(super) fn crowded_out(&self) -> Option<Time> {
        self.stalls.iter().nth_back(STALLS_MAX).map(|stall| stall.at + stall.length)
    }
}

impl Entry {
    /// The bytes for the row.
    pub fn pack(&self) -> Vec<u8> {
        let made = self.made.time.micros() / 1000;
        let ago = |at: Time| made.saturating_sub(at.micros() / 1000);
        let millis = |length: Duration| length.as_millis() as u64;
        let mut numbers =
            vec![made, self.made.wall.unix_millis(), ago(self.since), ago(self.until)];
        numbers
            .extend([self.hindrance.map_or(0, |why| why as u64), self.are_counters_hidden.into()]);
        numbers.push(self.connections.len() as u64);
        for of in &self.connections {
            let flags = u64::from(of.is_service) | u64::from(of.is_relayed) << 1;
            numbers.extend([of.peer.0, flags, ago(of.since), ago(of.until), of.beats, of.lost]);
            numbers.push(match of.bursts {
                Bursts::Unknown => 0,
                Bursts::Fail => 1,
                Bursts::Take(excess) => 2 + excess.as_micros() as u64,
            });
            numbers.extend([of.idle.survived, of.idle.dropped.unwrap_or_default()].map(millis));
            numbers.push(of.stalls.len() as u64);
            numbers.extend(
                of.stalls.iter().flat_map(|of| [ago(of.at), millis(of.length), of.kind as u64]),
            );
        }
        numbers.push(self.pauses.len() as u64);
        numbers.extend(self.pauses.iter().flat_map(|of| [ago(of.at), millis(of.length)]));
        numbers.push(self.rises.len() as u64);
        for Rise { counter, since, until, by, table } in &self.rises {
            numbers.extend([*counter as u64, ago(*since), ago(*until), *by, table[0], table[1]]);
        }
        let mut packed = Vec::new();
        numbers.into_iter().for_each(|number| put_varint(&mut packed, number));
        packed
    }

    /// Reads the bytes of a row. Counters of a later release are left out.
    pub fn unpack(packed: &[u8]) -> Result<Self, PackError> {
        let mut from = Unpacker { reader: Reader(packed), made: Time::ZERO };
        from.made = Time::ZERO + from.length()?;
        let hindrances = [Hindrance::NoPeers, Hindrance::Proxies, Hindrance::Overload];
        Ok(Self {
            made: Now { time: from.made, wall: Wall::from_unix_millis(from.number()?) },
            since: from.time()?,
            until: from.time()?,
            hindrance: from
                .number()
                .map(|code| hindrances.into_iter().find(|of| *of as u64 == code))?,
            are_counters_hidden: from.number()? & 1 != 0,
            connections: from.list(CONNECTIONS_MAX, Unpacker::connection)?,
            pauses: from
                .list(PAUSES_MAX, |from| from.span().map(|(at, length)| Pause { at, length }))?,
            rises: from.list(RISES_MAX, Unpacker::rise)?.into_iter().flatten().collect(),
        })
    }
}

struct Unpacker<'a> {
    reader: Reader<'a>,
    made: Time,
}

impl Unpacker<'_> {
    fn number(&mut self) -> Result<u64, PackError> {
        Ok(self.reader.varint()?.min(NUMBER_MAX))
    }

    fn length(&mut self) -> Result<Duration, PackError> {
        self.number().map(Duration::from_millis)
    }

    fn time(&mut self) -> Result<Time, PackError> {
        Ok(self.made.back(self.length()?))
    }

    /// The begin and the length of something that has ended.
    fn span(&mut self) -> Result<(Time, Duration), PackError> {
        let at = self.time()?;
        Ok((at, self.length()?.min(self.made.since(at))))
    }

    fn list<T>(
        &mut self,
        count_max: usize,
        item: impl Fn(&mut Self) -> Result<T, PackError>,
    ) -> Result<Vec<T>, PackError> {
        match self.number()? {
            count if count > count_max as u64 => Err(PackError::Range),
            count => (0..count).map(|_| item(self)).collect(),
        }
    }

    fn connection(&mut self) -> Result<Connection, PackError> {
        let (peer, flags) = (Instance(self.reader.varint()?), self.number()?);
        Ok(Connection {
            peer,
            is_service: flags & 1 != 0,
            is_relayed: flags & 2 != 0,
            since: self.time()?,
            until: self.time()?,
            beats: self.number()?,
            lost: self.number()?,
            bursts: match self.number()? {
                0 => Bursts::Unknown,
                1 => Bursts::Fail,
                micros => Bursts::Take(Duration::from_micros(micros - 2)),
            },
            idle: IdleLimit {
                survived: self.length()?,
                dropped: Some(self.length()?).filter(|silence| !silence.is_zero()),
            },
            stalls: self.list(STALLS_MAX, Self::stall)?,
        })
    }

    fn stall(&mut self) -> Result<Stall, PackError> {
        let (at, length) = self.span()?;
        let kind = match self.number()? {
            1 => StallKind::Dropped,
            2 => StallKind::Cut,
            _ => StallKind::Delayed,
        };
        Ok(Stall { at, length, kind })
    }

    fn rise(&mut self) -> Result<Option<Rise>, PackError> {
        let counter = Counter::ALL.get(self.number()? as usize).copied();
        let (since, until, by) = (self.time()?, self.time()?, self.number()?);
        let table = [self.number()?, self.number()?];
        Ok(counter.map(|counter| Rise { counter, since, until, by, table }))
    }
}
