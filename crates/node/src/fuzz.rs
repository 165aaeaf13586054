//! Handles arbitrary input from peers, for fuzzers and for tests that replay their findings.

/// Decodes a message of the mesh as if it came from a socket, and passes it to a core that has a
/// member. The first byte selects the type of the message.
pub fn mesh_message(bytes: &[u8]) {
    crate::transport::fuzz::mesh_message(bytes, &crate::old_bots::fuzz::MESSAGES);
}

/// Decodes bytes as a fast probe. If that succeeds, encoding it must return the same
/// bytes.
pub fn fast_probe(bytes: &[u8]) {
    crate::transport::probe_codec::foreign(bytes);
}

/// Reads bytes as the response of a checked service, in each protocol that has a parser here.
pub fn check_response(bytes: &[u8]) {
    crate::service_check::fuzz::response(bytes);
}
