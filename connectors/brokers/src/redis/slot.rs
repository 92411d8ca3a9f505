//! Maps keys to the slots of a Redis Cluster.
//!
//! Source: the Redis Cluster specification, "Key distribution model".

pub(crate) const SLOT_COUNT: usize = 16_384;

pub(crate) fn slot_of(key: &str) -> usize {
    usize::from(crc16(hash_tag(key).as_bytes())) % SLOT_COUNT
}

/// Returns the part of a key that Redis Cluster hashes to choose a slot.
///
/// Source: <https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/#hash-tags>
pub(crate) fn hash_tag(key: &str) -> &str {
    let inner = key
        .split_once('{')
        .and_then(|(_, rest)| rest.split_once('}'));
    inner.map_or(key, |(tag, _)| if tag.is_empty() { key } else { tag })
}

/// CRC-16/XMODEM.
fn crc16(bytes: &[u8]) -> u16 {
    let mut crc = 0_u16;
    for byte in bytes {
        crc ^= u16::from(*byte) << 8;
        for _ in 0..8 {
            crc = if crc & 0x8000 == 0 {
                crc << 1
            } else {
                (crc << 1) ^ 0x1021
            };
        }
    }
    crc
}
