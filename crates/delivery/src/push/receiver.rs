//! The settings of one receiver of metrics.

use std::time::Duration;

use canary_net::origin::Origin;
use canary_net::tls::Set;
use canary_net::{Live, Tokens};

use super::counts::PushProtocol;

/// A receiver of metrics.
#[derive(Clone, Debug)]
pub struct Push {
    /// The protocol of the receiver.
    pub protocol: PushProtocol,
    /// Its URL.
    pub receiver: Origin,
    /// How often all metrics are sent.
    pub interval: Duration,
    /// The first token is sent to the receiver. If there is none, requests have no credentials.
    pub credentials: Live<Tokens>,
    /// The TLS settings for `https`.
    pub tls: Live<Set>,
}
