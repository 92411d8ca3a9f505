//! The text form of node IDs.

/// Formats a node ID as it appears in documents.
pub(crate) fn hex(node: u64) -> String {
    format!("{node:016x}")
}

/// Parses a node ID as it appears in documents.
pub(crate) fn parse_hex(text: &str) -> Option<u64> {
    u64::from_str_radix(text, 16).ok()
}
