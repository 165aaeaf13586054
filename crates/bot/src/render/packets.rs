//! The sizes of packets, as text.

use canary_node::PacketSizes;

/// Describes for a person how large packets may be.
pub(crate) fn of_packets(sizes: Option<PacketSizes>) -> String {
    match sizes {
        None => "not reached".to_owned(),
        Some(PacketSizes { arrives, sent }) if arrives < sent => format!(
            "packets larger than {arrives} bytes are dropped, but this host sends up to {sent} bytes"
        ),
        Some(PacketSizes { sent, .. }) => {
            format!(
                "packets of {sent} bytes arrive, which is the largest size this host sends there"
            )
        }
    }
}
