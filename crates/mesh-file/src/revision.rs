//! One signed version of the mesh file, and its bytes on the wire and on disk.
//!
//! `README.md` describes the format.

use std::fmt;
use std::io::{Read as _, Write as _};

use canary_core::{MeshName, Reader, Wall, put_varint};
use canary_insight::packed;
use canary_insight::rollout::{KeyId, Stamp};
use flate2::Compression;
use flate2::read::DeflateDecoder;
use flate2::write::DeflateEncoder;

use crate::document::Document;
use crate::key::{AdminKey, KEY_BYTES, PublicKey, SIGNATURE_BYTES};

/// A revision has to fit in one message between bots, which has at most 512 KiB.
pub const SIGNED_BYTES_MAX: usize = 500_000;
/// Every bot keeps the whole file in memory.
pub const UNPACKED_BYTES_MAX: usize = 4_000_000;
/// Starts the signed bytes, so that the signature means nothing anywhere else.
const MAGIC: &[u8] = b"canary mesh file 1\n";

/// What a signature covers besides the contents.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Header {
    /// Only bots with this mesh name accept it.
    pub mesh: MeshName,
    /// See [`Stamp::number`].
    pub number: u32,
    /// By the administrator's clock.
    pub signed_at: Wall,
    /// Who applied it.
    pub author: String,
}

/// A version of the mesh file whose signature is valid. That says nothing about who signed it.
pub struct Revision {
    header: Header,
    signer: PublicKey,
    document: Document,
    has_later_settings: bool,
    /// Whether the bot that has it is no longer in the mesh that it was signed for.
    is_foreign: bool,
    digest: u32,
    bytes: Vec<u8>,
}

/// A file is over one of the limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "it's too large: with its secret files, the limit is {} MB, and {} kB after compression",
    UNPACKED_BYTES_MAX / 1_000_000,
    SIGNED_BYTES_MAX / 1000
)]
pub struct TooLarge;

/// Why some bytes aren't a revision.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    /// They're over a limit.
    #[error(transparent)]
    TooLarge(#[from] TooLarge),
    /// They were changed or cut off after they were signed, or never were.
    #[error("its signature is invalid, so it's damaged, incomplete or forged")]
    Signature,
    /// Somebody else signed them.
    #[error("it was signed with a different key from the one in admin-public-key")]
    OtherKey,
    /// They were signed, but in a format that this release doesn't know.
    #[error("its format is unknown; upgrade this bot")]
    Format,
}

impl Revision {
    /// Signs a document.
    ///
    /// # Errors
    ///
    /// If it's over one of the limits.
    pub fn sign(header: Header, document: Document, key: &AdminKey) -> Result<Self, TooLarge> {
        let mut body = Vec::new();
        packed::put_text(&mut body, header.mesh.as_str());
        put_varint(&mut body, header.number.into());
        put_varint(&mut body, header.signed_at.unix_millis());
        packed::put_text(&mut body, &header.author);
        document.pack(&mut body);
        if body.len() > UNPACKED_BYTES_MAX {
            return Err(TooLarge);
        }
        let signer = key.public();
        let mut packer = DeflateEncoder::new([MAGIC, &signer.0].concat(), Compression::best());
        let packed = packer.write_all(&body).and_then(|()| packer.finish());
        let mut bytes = packed.expect("writing to memory doesn't fail");
        let signature = key.sign(&bytes);
        bytes.extend(signature);
        if bytes.len() > SIGNED_BYTES_MAX {
            return Err(TooLarge);
        }
        let digest = digest_of(&signature);
        Ok(Self {
            header,
            signer,
            document,
            has_later_settings: false,
            is_foreign: false,
            digest,
            bytes,
        })
    }

    /// Reads bytes that `key` must have signed. Nothing is unpacked before that is proven.
    ///
    /// # Errors
    ///
    /// If they're anything else.
    pub fn open(bytes: &[u8], key: PublicKey) -> Result<Self, OpenError> {
        if bytes.len() > SIGNED_BYTES_MAX {
            return Err(TooLarge.into());
        }
        let (signed, signature) = bytes.split_last_chunk().ok_or(OpenError::Signature)?;
        let (signer, packed) = split_signer(signed)?;
        if signer != key {
            return Err(OpenError::OtherKey);
        }
        if !key.has_signed(signed, signature) {
            return Err(OpenError::Signature);
        }
        let mut body = Vec::new();
        let mut unpacker = DeflateDecoder::new(packed).take(UNPACKED_BYTES_MAX as u64 + 1);
        unpacker.read_to_end(&mut body).map_err(|_| OpenError::Format)?;
        if body.len() > UNPACKED_BYTES_MAX {
            return Err(TooLarge.into());
        }
        let mut reader = Reader(&body);
        let (header, document) = read_body(&mut reader).ok_or(OpenError::Format)?;
        let (has_later_settings, digest) = (!reader.0.is_empty(), digest_of(signature));
        let bytes = bytes.to_vec();
        Ok(Self { header, signer, document, has_later_settings, is_foreign: false, digest, bytes })
    }

    /// Reads what this bot has stored itself. Its key may have been replaced since.
    ///
    /// # Errors
    ///
    /// If the bytes are damaged.
    pub fn open_stored(bytes: &[u8]) -> Result<Self, OpenError> {
        Self::open(bytes, split_signer(bytes)?.0)
    }

    /// Its mesh, number and author.
    pub fn header(&self) -> &Header {
        &self.header
    }

    /// Its contents.
    pub fn document(&self) -> &Document {
        &self.document
    }

    /// Whether the document is followed by settings that only a later release can read.
    pub fn has_later_settings(&self) -> bool {
        self.has_later_settings
    }

    /// The key that signed it.
    pub fn signer(&self) -> PublicKey {
        self.signer
    }

    /// Marks it as foreign unless it was signed for this mesh.
    pub(crate) fn held_in(self, mesh: &MeshName) -> Self {
        Self { is_foreign: self.header.mesh != *mesh, ..self }
    }

    /// Whether it was signed before this bot's mesh got its name.
    pub fn is_foreign(&self) -> bool {
        self.is_foreign
    }

    /// The short form for rows. A foreign revision has no signer there, so that no peer asks for it.
    pub fn stamp(&self) -> Stamp {
        let Header { number, signed_at, .. } = self.header;
        let signer = if self.is_foreign { KeyId(0) } else { self.signer.id() };
        Stamp { number, signed_at, digest: self.digest, signer }
    }

    /// Tells it apart from another revision with the same number.
    pub fn id(&self) -> String {
        format!("{:08x}", self.digest)
    }

    /// The signed bytes, which contain its secrets.
    pub fn reveal(&self) -> &[u8] {
        &self.bytes
    }
}

impl fmt::Debug for Revision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.header.fmt(f)
    }
}

fn split_signer(bytes: &[u8]) -> Result<(PublicKey, &[u8]), OpenError> {
    let rest = bytes.strip_prefix(MAGIC).ok_or(OpenError::Signature)?;
    let (signer, rest) = rest.split_first_chunk::<KEY_BYTES>().ok_or(OpenError::Signature)?;
    Ok((PublicKey(*signer), rest))
}

fn read_body(reader: &mut Reader<'_>) -> Option<(Header, Document)> {
    let mesh = match packed::read_text(reader)? {
        "" => MeshName::default(),
        name => name.parse().ok()?,
    };
    let header = Header {
        mesh,
        number: reader.varint().ok()?.try_into().ok()?,
        signed_at: Wall::from_unix_millis(reader.varint().ok()?),
        author: packed::read_text(reader)?.to_owned(),
    };
    Some((header, Document::read(reader)?))
}

fn digest_of(&[a, b, c, d, ..]: &[u8; SIGNATURE_BYTES]) -> u32 {
    u32::from_le_bytes([a, b, c, d])
}
