//! The sizes of packets, as text.

use canary_node::PacketSizes;

/// Describes for a person how large packets may be.
pub(crate) fn of_packets(sizes: Option<PacketSizes>) -> String {
    match sizes {
        None => "not reached".to_owned(),
        Some(PacketSizes { arrives, sent }) if arrives < sent => format!(
            "packets above {arrives} bytes are lost, and this host sends up to {sent} bytes"
        ),
        Some(PacketSizes { sent, .. }) => {
            format!("packets of {sent} bytes arrive, the largest that this host sends there")
        }
    }
}
