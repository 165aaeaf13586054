//! The TLS settings: which certificates a bot presents, and which it trusts. They are read together
//! and replaced together.
//!
//! Every problem with a file is an error that names the file. There is no fallback to plain text.

pub use canary_net::tls::{
    CertificateDer, ClientAuth, Facts, Material, Materials, Mode, PeerNames, PemObject, PlainText,
    SHARED_TOKEN_LENGTH_MIN, Set, SharedError, TlsError, Validity, check_resumed,
};
