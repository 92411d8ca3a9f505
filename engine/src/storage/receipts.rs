//! The messages of a queue that are received and not yet settled, format 1. See `docs/formats/contents.md`.

use std::collections::BTreeMap;

use super::settled::{RecordId, put_numbers, take_number};

const FORMAT: u64 = 1;

/// How many fit in a register of 64 KiB, at up to 32 bytes each (I9).
pub(crate) const RECEIVED_MAX: usize = 2_000;

/// The latest attempt at a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ReceiveState {
    pub(crate) receives: u32,
    pub(crate) first_received_ms: i64,
    pub(crate) visible_ms: i64,
    /// Whether it was deleted before this run had read it.
    pub(crate) is_deleted: bool,
    /// Identifies the records of a split message, which may differ when it is evaluated again.
    pub(crate) digest: u32,
}

pub(crate) fn encode(
    states: impl ExactSizeIterator<Item = (RecordId, ReceiveState)>,
) -> Option<Vec<u8>> {
    if states.len() == 0 {
        return None;
    }

    let mut bytes = Vec::new();
    put_numbers(&mut bytes, &[FORMAT]);
    for (id, state) in states {
        put_numbers(
            &mut bytes,
            &[
                id.seq,
                id.part as u64,
                state.receives.into(),
                state.first_received_ms as u64,
                state.visible_ms as u64,
                state.is_deleted.into(),
                state.digest.into(),
            ],
        );
    }
    Some(bytes)
}

pub(crate) fn decode(mut bytes: &[u8]) -> Option<BTreeMap<RecordId, ReceiveState>> {
    take_number(&mut bytes).filter(|format| *format == FORMAT)?;

    let mut states = BTreeMap::new();
    while !bytes.is_empty() {
        let mut next = || take_number(&mut bytes);
        let id = RecordId {
            seq: next()?,
            part: next()? as usize,
        };
        states.insert(
            id,
            ReceiveState {
                receives: next()? as u32,
                first_received_ms: next()? as i64,
                visible_ms: next()? as i64,
                is_deleted: next()? != 0,
                digest: next()? as u32,
            },
        );
    }
    Some(states)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn format_1_is_a_list_of_numbers() {
        let id = RecordId { seq: 300, part: 2 };
        let state = ReceiveState {
            receives: 3,
            first_received_ms: 4,
            visible_ms: 5,
            is_deleted: true,
            digest: 6,
        };
        let bytes = [1, 0xac, 0x02, 2, 3, 4, 5, 1, 6];

        assert_eq!(encode([(id, state)].into_iter()).unwrap(), bytes);
        assert_eq!(decode(&bytes), Some([(id, state)].into()));
        assert_eq!(decode(&bytes[..7]), None);
    }

    #[test]
    fn i9_the_most_receipts_fit_in_a_register() {
        let id = RecordId {
            seq: 1 << 48,
            part: 1 << 20,
        };
        let state = ReceiveState {
            receives: 1 << 27,
            first_received_ms: 1 << 41,
            visible_ms: 1 << 41,
            is_deleted: false,
            digest: u32::MAX,
        };

        assert!(
            encode(std::iter::repeat_n((id, state), RECEIVED_MAX))
                .unwrap()
                .len()
                <= 64 << 10
        );
    }
}
