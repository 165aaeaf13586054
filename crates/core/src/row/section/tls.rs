//! How the connections of a node are secured. The node publishes this with its row.

use std::borrow::Cow;

use crate::identity::NodeName;
use crate::limits::PEER_CERTIFICATES_MAX;
use crate::row::cell::{PackError, Reader, put_varint};
use crate::row::section::kind;
use crate::row::{Frame, Row};

/// The parameters of the latest TLS handshake of a node as a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Secured {
    /// The number of the protocol version on the wire (RFC 8446 section 4.2.1). 0x0304 is TLS 1.3.
    pub version: u16,
    /// The number of the key exchange group in the IANA registry of TLS supported groups. 0 if
    /// there was none.
    pub group: u16,
    /// When the certificate of the node expires, in Unix seconds. If the node has none, this is the
    /// earliest expiry of the certificates that its peers presented recently.
    pub expires: u64,
}

impl Secured {
    /// The packed form: two little-endian numbers of 16 bits and a varint. A later release may
    /// append data.
    pub(crate) fn pack(self) -> Vec<u8> {
        let mut out = Vec::with_capacity(9);
        out.extend(self.version.to_le_bytes());
        out.extend(self.group.to_le_bytes());
        put_varint(&mut out, self.expires);
        out
    }

    pub(crate) fn unpack(bytes: &[u8]) -> Result<Self, PackError> {
        let mut reader = Reader(bytes);
        Ok(Self { version: reader.u16()?, group: reader.u16()?, expires: reader.varint()? })
    }

    /// The name of the version, such as `TLSv1.3`, or its number in hexadecimal if the name is not
    /// known.
    pub fn version_name(&self) -> Cow<'static, str> {
        match self.version {
            0x0303 => "TLSv1.2".into(),
            0x0304 => "TLSv1.3".into(),
            other => format!("0x{other:04x}").into(),
        }
    }

    /// The name of the group in the IANA registry, or its number in hexadecimal if the name is not
    /// known.
    pub fn group_name(&self) -> Cow<'static, str> {
        match self.group {
            0 => "none".into(),
            0x0017 => "secp256r1".into(),
            0x0018 => "secp384r1".into(),
            0x0019 => "secp521r1".into(),
            0x001d => "x25519".into(),
            0x001e => "x448".into(),
            0x0201 => "MLKEM768".into(),
            0x0202 => "MLKEM1024".into(),
            0x11eb => "SecP256r1MLKEM768".into(),
            0x11ec => "X25519MLKEM768".into(),
            other => format!("0x{other:04x}").into(),
        }
    }
}

impl Frame {
    /// Adds the certificates that peers presented, each as the index of the peer and the Unix second
    /// at which it expires. Only for a source that has no certificate of its own.
    #[doc(hidden)]
    #[must_use]
    pub fn with_peer_certificates(self, mut presented: Vec<(u32, u64)>) -> Self {
        presented.sort_unstable_by_key(|(index, expires)| (*expires, *index));
        let mut packed = Vec::new();
        for (index, expires) in presented.into_iter().take(PEER_CERTIFICATES_MAX) {
            put_varint(&mut packed, index.into());
            put_varint(&mut packed, expires);
        }
        self.and((!packed.is_empty()).then(|| (kind::PEER_CERTIFICATES, packed.into())))
    }
}

impl Row {
    /// The peers whose certificates expire first, each with that Unix second. `None` if the source
    /// has a certificate of its own, or does not tell.
    #[doc(hidden)]
    pub fn peer_certificates(&self) -> Option<Vec<(NodeName, u64)>> {
        let mut reader = Reader(self.frame.carried.get(kind::PEER_CERTIFICATES)?);
        let names = self.roster.as_ref().map_or(&[][..], |roster| roster.names());
        let presented = std::iter::from_fn(|| {
            let name = names.get(usize::try_from(reader.varint().ok()?).ok()?)?;
            Some((name.clone(), reader.varint().ok()?))
        });
        Some(presented.take(PEER_CERTIFICATES_MAX).collect())
    }
}
