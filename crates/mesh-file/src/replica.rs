//! One bot's copy of the mesh file: which revisions it accepts, and which peers it calls.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use canary_core::{Instance, MemberView, MeshName, Record, Snapshot, Time};
use canary_insight::rollout::{RevisionEntry, Stamp};
use fastrand::Rng;

use crate::key::PublicKey;
use crate::message::Message;
use crate::revision::{OpenError, Revision};

/// A peer that has just been cut off holds a call until its timeout, and mustn't stop the others.
const CALLS_MAX: usize = 3;
/// The pause after a peer turned out to be up to date. The rows of a large mesh take minutes to
/// show that, so the pause doubles once a bot has used up its quick offers.
const OFFER_PAUSE_MIN: Duration = Duration::from_millis(500);
const OFFER_PAUSE_MAX: Duration = Duration::from_secs(16);
/// Each offer from every bot reaches 63% of those that are left, so this many reach the last of
/// 5,000.
const QUICK_OFFERS: u32 = 12;
/// When to call a peer again although its row hasn't changed: after a failure, and after a
/// response.
const RETRY_AFTER: Duration = Duration::from_secs(3);
const REPEAT_AFTER: Duration = Duration::from_secs(60);
/// Somebody with a leaked key can use up the numbers. Above this, the next key starts again from 1.
const NUMBER_KEPT_MAX: u32 = u32::MAX / 2;

/// In a larger mesh, a bot's new [`RevisionEntry`] waits for its next regular frame. An urgent one
/// from every bot at once would crowd out the news of real faults.
pub const URGENT_NODES_MAX: usize = 200;

/// Why a bot doesn't accept a revision.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The bot trusts nobody.
    #[error("this bot has no admin-public-key")]
    NoKey,
    /// The trusted key didn't sign it, or it can't be read.
    #[error(transparent)]
    Unopened(#[from] OpenError),
    /// It was signed for a mesh with a different name.
    #[error("it was signed for a different mesh")]
    OtherMesh,
    /// The bot already has this number, or a higher one.
    #[error("the mesh already has revision {number}, from {author}")]
    #[allow(missing_docs, reason = "the message says what the fields are")]
    Outdated { number: u32, author: String },
}

/// A request to send. Pass its outcome to [`Replica::handle_response`].
pub struct Call {
    /// Where to send it.
    pub peer: Arc<Record>,
    /// Pass it to the peer's [`Replica::answer`]. It may contain secrets.
    pub request: Vec<u8>,
    has_file: bool,
}

impl fmt::Debug for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Call({})", self.peer.name)
    }
}

/// The latest call to a peer.
#[derive(Debug)]
struct Contact {
    /// What its row said at the time.
    stamp: Option<Stamp>,
    again_at: Time,
}

/// One bot's copy of the mesh file.
///
/// A driver calls [`Self::next_call`] once a second and after each request or response, and puts
/// [`Self::revision`] into force whenever it has changed.
#[derive(Debug)]
pub struct Replica {
    mesh: MeshName,
    key: Option<PublicKey>,
    revision: Option<Arc<Revision>>,
    contacts: BTreeMap<Instance, Contact>,
    calls: usize,
    offer_at: Time,
    /// How many peers turned out to have this revision already.
    needless_offers: u32,
    rng: Rng,
}

impl Replica {
    /// A copy without a revision. All its random choices follow from `seed`.
    pub fn new(mesh: MeshName, key: Option<PublicKey>, seed: u64) -> Self {
        Self {
            mesh,
            key,
            revision: None,
            contacts: BTreeMap::new(),
            calls: 0,
            offer_at: Time::ZERO,
            needless_offers: 0,
            rng: Rng::with_seed(seed),
        }
    }

    /// Continues with the revision of the previous run. If the key or the name of the mesh has
    /// changed since, it stays in force until any new revision arrives.
    ///
    /// # Errors
    ///
    /// If it's damaged, or if the bot has moved to a mesh with both a different name and key.
    pub fn restore(&mut self, bytes: &[u8]) -> Result<(), Refusal> {
        let revision = Revision::open_stored(bytes)?.held_in(&self.mesh);
        let was_named = revision.header().mesh != MeshName::default();
        if was_named && Some(revision.signer()) != self.key {
            self.check_mesh(&revision)?;
        }
        self.adopt(revision);
        Ok(())
    }

    /// Replaces the trusted key. The revision stays in force until one with the new signature
    /// arrives.
    pub fn set_key(&mut self, key: Option<PublicKey>) {
        if std::mem::replace(&mut self.key, key) != key {
            self.contacts.clear();
        }
    }

    /// The trusted key.
    pub fn key(&self) -> Option<PublicKey> {
        self.key
    }

    /// The revision in force.
    pub fn revision(&self) -> Option<&Arc<Revision>> {
        self.revision.as_ref()
    }

    /// The number that the administrator should give the next revision.
    pub fn next_number(&self) -> u32 {
        let number = self.revision.as_ref().map_or(0, |revision| revision.header().number);
        let starts_again = self.trusted().is_none() && number > NUMBER_KEPT_MAX;
        if starts_again { 1 } else { number.saturating_add(1) }
    }

    /// Its part of the entry for the bot's row.
    pub fn entry(&self) -> RevisionEntry {
        RevisionEntry {
            key: self.key.map(PublicKey::id),
            stamp: self.revision.as_deref().map(Revision::stamp),
            ..RevisionEntry::default()
        }
    }

    /// Checks a revision from the administrator, and changes nothing.
    ///
    /// # Errors
    ///
    /// If the bot wouldn't accept it. It needs a higher number, so that nobody overwrites a change
    /// that they haven't seen.
    pub fn review(&self, bytes: &[u8]) -> Result<Revision, Refusal> {
        let revision = Revision::open(bytes, self.key.ok_or(Refusal::NoKey)?)?;
        self.check_mesh(&revision)?;
        if revision.has_later_settings() {
            return Err(OpenError::Format.into());
        }
        match self.trusted().map(Revision::header) {
            Some(own) if own.number >= revision.header().number => {
                Err(Refusal::Outdated { number: own.number, author: own.author.clone() })
            }
            _ => Ok(revision),
        }
    }

    /// Puts a revision from [`Self::review`] into force.
    pub fn adopt(&mut self, revision: Revision) {
        self.revision = Some(Arc::new(revision));
        self.contacts.clear();
        (self.offer_at, self.needless_offers) = (Time::ZERO, 0);
    }

    fn trusted(&self) -> Option<&Revision> {
        let revision = self.revision.as_deref()?;
        (Some(revision.signer()) == self.key && !revision.is_foreign()).then_some(revision)
    }

    fn stamp(&self) -> Option<Stamp> {
        self.trusted().map(Revision::stamp)
    }

    fn check_mesh(&self, revision: &Revision) -> Result<(), Refusal> {
        if revision.header().mesh == self.mesh { Ok(()) } else { Err(Refusal::OtherMesh) }
    }
}

/// The exchange with peers.
impl Replica {
    /// The next request to send, if any row shows a different revision. A bot fetches a newer one,
    /// and offers its own, because the reachability rules may only allow one direction.
    pub fn next_call(&mut self, snapshot: &Snapshot) -> Option<Call> {
        let request = self.message(false).filter(|_| self.calls < CALLS_MAX)?;
        let now = snapshot.now.time;
        self.contacts.retain(|_, contact| now < contact.again_at);
        let own = self.stamp();
        let (mut ahead, mut behind) = (Vec::new(), Vec::new());
        for member in snapshot.present() {
            let Some(theirs) = self.stamp_of(member).filter(|theirs| *theirs != own) else {
                continue;
            };
            let contact = self.contacts.get(&member.record.instance);
            if contact.is_some_and(|of| of.stamp == theirs) || !snapshot.dials(&member.record) {
                continue;
            }
            if theirs < own {
                behind.push((member, theirs));
            } else {
                ahead.push((member, theirs));
            }
        }
        let peers = if ahead.is_empty() && now >= self.offer_at { behind } else { ahead };
        let (member, stamp) = self.rng.choice(peers)?;
        self.contacts
            .insert(member.record.instance, Contact { stamp, again_at: now + REPEAT_AFTER });
        self.calls += 1;
        Some(Call { peer: Arc::clone(&member.record), request, has_file: false })
    }

    /// Handles the outcome of a call. `response` is `None` if it failed. Returns the request that
    /// gives the peer this bot's revision, if it turned out to need it.
    pub fn handle_response(
        &mut self,
        call: &Call,
        response: Option<&[u8]>,
        now: Time,
    ) -> Option<Call> {
        self.calls -= 1;
        let Some(response) = response.and_then(Message::read) else {
            let contact = self.contacts.entry(call.peer.instance);
            contact.and_modify(|contact| contact.again_at = now + RETRY_AFTER);
            return None;
        };
        if call.has_file || self.receive(response.file) {
            return None;
        }
        if !self.is_ahead_of(&response) {
            self.needless_offers = self.needless_offers.saturating_add(1);
            let factor = 2_u32.saturating_pow(self.needless_offers.saturating_sub(QUICK_OFFERS));
            self.offer_at = now + OFFER_PAUSE_MAX.min(OFFER_PAUSE_MIN * factor);
            return None;
        }
        let request = self.message(true)?;
        self.calls += 1;
        Some(Call { peer: Arc::clone(&call.peer), request, has_file: true })
    }

    /// The response to a peer's request, which may contain secrets. `None` if the request is
    /// malformed, or this bot has no key.
    pub fn answer(&mut self, request: &[u8]) -> Option<Vec<u8>> {
        let request = Message::read(request)?;
        self.receive(request.file);
        self.message(self.is_ahead_of(&request))
    }

    /// The revision that a member's row shows. `None` if the two bots can't exchange any.
    fn stamp_of(&self, member: &MemberView) -> Option<Option<Stamp>> {
        let entry = RevisionEntry::of(member.row.as_ref()?)?;
        let can_exchange = entry.key == self.key.map(PublicKey::id) && !entry.lacks_tls;
        can_exchange.then(|| entry.trusted_stamp())
    }

    fn is_ahead_of(&self, peer: &Message<'_>) -> bool {
        Some(peer.key) == self.key.map(PublicKey::id) && self.stamp() > peer.stamp
    }

    fn message(&self, with_file: bool) -> Option<Vec<u8>> {
        let file = self.trusted().filter(|_| with_file).map_or(&[][..], Revision::reveal);
        Some(Message { key: self.key?.id(), stamp: self.stamp(), file }.pack())
    }

    /// Adopts a peer's revision if it's genuine and newer, and returns whether it was.
    fn receive(&mut self, file: &[u8]) -> bool {
        let Some(revision) = self.key.and_then(|key| Revision::open(file, key).ok()) else {
            return false;
        };
        // Any member can replay another mesh's file, so that's no reason to report a problem.
        let is_newer = Some(revision.stamp()) > self.stamp() && self.check_mesh(&revision).is_ok();
        if is_newer {
            self.adopt(revision);
        }
        is_newer
    }
}
