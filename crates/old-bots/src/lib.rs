//! Support for old bots: those of the Go program.
//!
//! # The model
//!
//! To the mesh, an old bot is a member like any other. It does not speak `mesh.v2`, so two
//! new bots, its *hosts*, act for it. They admit it, publish its row, and send it the members and
//! samples that it is missing. Every bot chooses the same two hosts ([`hosts_of`]) and makes the
//! same record of an old bot ([`record_for`]), so the bots do not have to coordinate. The core
//! knows only the facts of [`outside_gossip`].
//!
//! A [`Hosting`] decides what one bot does for old bots. It is a plain struct that opens no socket
//! and reads no clock. Its driver
//!
//! 1. passes it the messages of old bots ([`Hosting::handle_event`]), the results of its orders
//!    ([`Hosting::handle_done`]), and twice a second the time ([`Hosting::handle_timeout`]), each
//!    with a snapshot of the bot;
//! 2. drains [`Hosting::poll_order`], and lets a [`Host`] carry out the orders.
//!
//! A [`Host`] makes the calls for an order, and the calls of the core to an old bot, one after the
//! other. A [`Network`] sends these calls: over sockets in a bot, and as events in the simulator.
//! [`JoinAttempts`] remembers at which addresses a new bot asked an old bot to admit it.

mod answers;
mod host;
mod hosting;
mod joins;
mod old_bot;
mod pace;
mod samples;

pub use host::{Admission, CALL_TIMEOUT, Host, Network, PAGE_SAMPLES_MAX, Unanswered};
pub use hosting::{
    DiscoveredBy, Done, Hosting, Identified, Informed, OldBotEvent, Order, UPDATE_INTERVAL,
    gossip_of,
};
pub use joins::{JOIN_TIMEOUT, JoinAttempts};
pub use old_bot::{hosts_of, is_old_bot, may_reach_old_bot, old_bot_at, rank, record, record_for};
pub use pace::outside_gossip;
pub use samples::{Measured, Progress, Sample, news_of, roster};
