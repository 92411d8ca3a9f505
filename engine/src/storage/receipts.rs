//! The register of a queue. In format 1, it lists the messages that are received and not yet settled.
//! In format 2, it names the [journal](super::attempts) that has them. See `docs/formats/contents.md`.

use std::collections::BTreeMap;

use super::settled::{RecordId, put_numbers, take_number};

const LIST_FORMAT: u64 = 1;
const JOURNAL_FORMAT: u64 = 2;

/// How many fit in a register of 64 KiB, at up to 32 bytes each (I9).
pub(crate) const RECEIVED_MAX: usize = 2_000;

/// The latest attempt at a record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ReceiveState {
    pub(crate) receives: u32,
    /// How many of the receives were no failure of this record, because an earlier one of its key failed.
    pub(crate) excused: u32,
    pub(crate) first_received_ms: i64,
    pub(crate) visible_ms: i64,
    /// Whether it is deleted, but has yet to be read again or follows an unsettled record of its key.
    pub(crate) is_deleted: bool,
    /// Identifies the records of a split message, which may differ when it is evaluated again.
    pub(crate) digest: u32,
    /// The hash of its key.
    pub(crate) key: u64,
    /// Identifies the receive if that can be repeated, and is otherwise 0.
    pub(crate) request: u64,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum ReceiptRegister {
    List(BTreeMap<RecordId, ReceiveState>),
    Journal {
        /// Tells it from the buffer's other journals.
        id: u64,
        /// About how many it has.
        attempts: u64,
    },
}

impl ReceiptRegister {
    pub(crate) fn decode(mut bytes: &[u8]) -> Option<Self> {
        match take_number(&mut bytes)? {
            LIST_FORMAT => decode_list(bytes).map(Self::List),
            JOURNAL_FORMAT => Some(Self::Journal {
                id: take_number(&mut bytes)?,
                attempts: take_number(&mut bytes)?,
            }),
            _ => None,
        }
    }

    pub(crate) fn attempts(&self) -> u64 {
        match self {
            Self::List(states) => states.len() as u64,
            Self::Journal { attempts, .. } => *attempts,
        }
    }
}

/// Stands for the key of a record that has yet to be read again. No other record shares it.
pub(crate) fn unknown_key(id: RecordId) -> u64 {
    !id.seq ^ (id.part as u64).reverse_bits()
}

pub(crate) fn encode_journal(id: u64, attempts: usize) -> Vec<u8> {
    let mut bytes = Vec::new();
    put_numbers(&mut bytes, &[JOURNAL_FORMAT, id, attempts as u64]);
    bytes
}

/// Returns `None` if there is nothing to store.
pub(crate) fn encode_list(
    states: impl ExactSizeIterator<Item = (RecordId, ReceiveState)>,
) -> Option<Vec<u8>> {
    if states.len() == 0 {
        return None;
    }

    let mut bytes = Vec::new();
    put_numbers(&mut bytes, &[LIST_FORMAT]);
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

fn decode_list(mut bytes: &[u8]) -> Option<BTreeMap<RecordId, ReceiveState>> {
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
                key: unknown_key(id),
                ..ReceiveState::default()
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
            key: unknown_key(id),
            ..ReceiveState::default()
        };
        let bytes = [1, 0xac, 0x02, 2, 3, 4, 5, 1, 6];

        assert_eq!(encode_list([(id, state)].into_iter()).unwrap(), bytes);
        assert_eq!(
            ReceiptRegister::decode(&bytes),
            Some(ReceiptRegister::List([(id, state)].into()))
        );
        assert_eq!(ReceiptRegister::decode(&bytes[..7]), None);
    }

    #[test]
    fn format_2_names_a_journal() {
        let journal = ReceiptRegister::Journal { id: 7, attempts: 3 };
        assert_eq!(encode_journal(7, 3), [2, 7, 3]);
        assert_eq!(ReceiptRegister::decode(&[2, 7, 3]), Some(journal));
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
            ..ReceiveState::default()
        };

        assert!(
            encode_list(std::iter::repeat_n((id, state), RECEIVED_MAX))
                .unwrap()
                .len()
                <= 64 << 10
        );
    }
}
