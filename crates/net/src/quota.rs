//! Limits for what clients hold at once, in total and per address: connections, calls, and bytes of
//! messages under way in either direction.

use std::collections::HashMap;
use std::error::Error;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::{Arc, Mutex, OnceLock};
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use canary_core::Client;
use hyper::body::{Body, Frame, SizeHint};
use ipnet::IpNet;

/// Counts what clients hold, with a limit for the total and a limit per address.
#[derive(Debug)]
pub struct Quota {
    all: usize,
    per_address: usize,
    proxies: Arc<[IpNet]>,
    held: Mutex<Sums>,
}

#[derive(Debug, Default)]
struct Sums {
    all: usize,
    by_client: HashMap<Client, usize>,
}

/// An amount that is held together, such as the bytes of one message. Dropping the permit releases
/// it.
#[derive(Debug)]
pub struct QuotaPermit {
    quota: Arc<Quota>,
    client: Client,
    is_proxy: bool,
    amount: usize,
}

/// The limit that is reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Full {
    /// The total limit.
    All,
    /// The limit per address.
    Address,
}

impl Quota {
    /// Limits the total to `all`, and each address that is not one of `proxies` to `per_address`.
    pub fn new(all: usize, per_address: usize, proxies: Arc<[IpNet]>) -> Arc<Self> {
        Arc::new(Self { all, per_address, proxies, held: Mutex::default() })
    }

    /// Returns a permit for `address` that holds nothing yet.
    pub fn open(self: &Arc<Self>, address: IpAddr) -> QuotaPermit {
        let is_proxy = self.proxies.iter().any(|proxy| proxy.contains(&address.to_canonical()));
        QuotaPermit { quota: Arc::clone(self), client: Client::of(address), is_proxy, amount: 0 }
    }

    /// Returns a permit for `address` that holds one.
    pub fn take(self: &Arc<Self>, address: IpAddr) -> Result<QuotaPermit, Full> {
        let mut permit = self.open(address);
        permit.add(1)?;
        Ok(permit)
    }
}

impl QuotaPermit {
    /// Adds an amount. If there is no room, returns the limit that is reached.
    pub fn add(&mut self, amount: usize) -> Result<(), Full> {
        let quota = &self.quota;
        let mut held = crate::lock(&quota.held);
        let of_client = held.by_client.get(&self.client).copied().unwrap_or_default();
        if held.all + amount > quota.all {
            return Err(Full::All);
        }
        if of_client + amount > quota.per_address && !self.is_proxy {
            return Err(Full::Address);
        }
        held.all += amount;
        *held.by_client.entry(self.client).or_default() += amount;
        self.amount += amount;
        Ok(())
    }
}

impl Drop for QuotaPermit {
    fn drop(&mut self) {
        let mut held = crate::lock(&self.quota.held);
        held.all -= self.amount;
        if let Some(of_client) = held.by_client.get_mut(&self.client) {
            *of_client -= self.amount;
            if *of_client == 0 {
                held.by_client.remove(&self.client);
            }
        }
    }
}

/// Why the body of a request was not read completely.
#[derive(Debug, thiserror::Error)]
pub enum MeterError {
    /// It is longer than its method allows.
    #[error("the message is longer than {0} bytes")]
    Long(usize),
    /// Too many bytes are under way.
    #[error("too much data is in flight; try again later")]
    NoRoom,
    /// The connection failed.
    #[error("the message was cut short")]
    Cut(#[source] Box<dyn Error + Send + Sync>),
}

/// Why a body was refused. The code that answers the request reads it here, because the reader of
/// the body cannot pass it on.
#[derive(Clone, Debug, Default)]
pub struct Refused(Arc<OnceLock<Refusal>>);

/// Why a body was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// It is longer than its method allows.
    Long,
    /// Too many bytes are under way.
    NoRoom,
}

impl Refused {
    /// The reason. `None` if the body was not refused.
    pub fn get(&self) -> Option<Refusal> {
        self.0.get().copied()
    }
}

/// The body of a request. Its bytes count towards a quota as they arrive.
#[derive(Debug)]
pub struct Metered<B> {
    body: B,
    most: usize,
    permit: Option<Arc<Mutex<QuotaPermit>>>,
    refused: Refused,
    come: usize,
}

impl<B> Metered<B> {
    /// Counts the bytes of `body`, of which there may be at most `most`. They are held until
    /// `permit` is dropped.
    pub fn new(
        body: B,
        most: usize,
        permit: Option<Arc<Mutex<QuotaPermit>>>,
        refused: Refused,
    ) -> Self {
        Self { body, most, permit, refused, come: 0 }
    }
}

impl<B> Body for Metered<B>
where
    B: Body<Data = Bytes> + Unpin,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    type Data = Bytes;
    type Error = MeterError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, MeterError>>> {
        let frame = match ready!(Pin::new(&mut self.body).poll_frame(cx)) {
            Some(Ok(frame)) => frame,
            Some(Err(error)) => return Poll::Ready(Some(Err(MeterError::Cut(error.into())))),
            None => return Poll::Ready(None),
        };
        let bytes = frame.data_ref().map_or(0, Bytes::len);
        self.come += bytes;
        if self.come > self.most {
            let _ = self.refused.0.set(Refusal::Long);
            return Poll::Ready(Some(Err(MeterError::Long(self.most))));
        }
        let permit = self.permit.as_ref().map(|permit| crate::lock(permit));
        let counted = permit.map_or(Ok(()), |mut permit| permit.add(bytes));
        Poll::Ready(Some(match counted {
            Ok(()) => Ok(frame),
            Err(_) => {
                let _ = self.refused.0.set(Refusal::NoRoom);
                Err(MeterError::NoRoom)
            }
        }))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// The body of a response. Its permit is held until the body is dropped.
#[derive(Debug)]
pub struct Held<B> {
    body: B,
    _permit: Option<QuotaPermit>,
}

impl<B> Held<B> {
    /// Holds `permit` until `body` is dropped.
    pub fn new(body: B, permit: Option<QuotaPermit>) -> Self {
        Self { body, _permit: permit }
    }
}

impl<B: Body + Unpin> Body for Held<B> {
    type Data = B::Data;
    type Error = B::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<B::Data>, B::Error>>> {
        Pin::new(&mut self.body).poll_frame(cx)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn bytes_are_bounded_in_all_and_of_one_address_and_are_given_back() {
        let quota = Quota::new(100, 60, Arc::from([IpNet::from(IpAddr::from([192, 0, 2, 9]))]));
        let address = |last: u8| IpAddr::from([192, 0, 2, last]);
        let (mut one, mut same, mut other) =
            (quota.open(address(1)), quota.open(address(1)), quota.open(address(2)));
        assert_eq!((one.add(50), same.add(11), same.add(10)), (Ok(()), Err(Full::Address), Ok(())));
        assert_eq!((other.add(41), other.add(40)), (Err(Full::All), Ok(())));
        drop((one, same));
        let mut proxy = quota.open(address(9));
        assert_eq!(
            (proxy.add(60), other.add(1)),
            (Ok(()), Err(Full::All)),
            "many share a proxy's address"
        );
        drop((proxy, other));
        assert_eq!(quota.open(address(3)).add(60), Ok(()));
    }
}
