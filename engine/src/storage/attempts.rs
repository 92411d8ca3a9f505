//! The journal of a queue: what its consumers hold, and what they have deleted. See
//! `docs/formats/contents.md`.
//!
//! A record is a list of entries, and an entry is a list of LEB128 numbers that starts with its kind.
//! Applying an entry twice changes nothing. So the journal is compacted by appending the whole state,
//! and then trimming what precedes it.

use super::{
    receipts::ReceiveState,
    settled::{RecordId, SettledChange, put_numbers, take_number},
};

const ATTEMPT: u64 = 1;
const END: u64 = 2;
const RANGE: u64 = 3;
const PART: u64 = 4;
const FORGET: u64 = 5;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum JournalEntry {
    /// The latest attempt at a record.
    Attempt(RecordId, ReceiveState),
    /// A record has no attempt any more.
    End(RecordId),
    Settled(SettledChange),
}

impl JournalEntry {
    pub(crate) fn encode(&self, bytes: &mut Vec<u8>) {
        match self {
            Self::Attempt(id, state) => put_numbers(
                bytes,
                &[
                    ATTEMPT,
                    id.seq,
                    id.part as u64,
                    state.receives.into(),
                    state.excused.into(),
                    state.first_received_ms as u64,
                    state.visible_ms as u64,
                    state.is_deleted.into(),
                    state.digest.into(),
                    state.key,
                    state.request,
                ],
            ),
            Self::End(id) => put_numbers(bytes, &[END, id.seq, id.part as u64]),
            Self::Settled(SettledChange::Range(seqs)) => {
                put_numbers(bytes, &[RANGE, seqs.start, seqs.end - seqs.start]);
            }
            Self::Settled(SettledChange::Part { id, digest }) => {
                put_numbers(bytes, &[PART, id.seq, id.part as u64, *digest]);
            }
            Self::Settled(SettledChange::Forget(seq)) => put_numbers(bytes, &[FORGET, *seq]),
        }
    }

    /// Takes the first entry from the rest of a record. Returns `None` if it has an unknown format.
    pub(crate) fn take(bytes: &mut &[u8]) -> Option<Self> {
        let mut next = || take_number(bytes);
        let kind = next()?;
        let seq = next()?;
        let id = |part: u64| RecordId {
            seq,
            part: part as usize,
        };

        Some(match kind {
            ATTEMPT => Self::Attempt(
                id(next()?),
                ReceiveState {
                    receives: next()? as u32,
                    excused: next()? as u32,
                    first_received_ms: next()? as i64,
                    visible_ms: next()? as i64,
                    is_deleted: next()? != 0,
                    digest: next()? as u32,
                    key: next()?,
                    request: next()?,
                },
            ),
            END => Self::End(id(next()?)),
            RANGE => Self::Settled(SettledChange::Range(seq..seq.checked_add(next()?)?)),
            PART => Self::Settled(SettledChange::Part {
                id: id(next()?),
                digest: next()?,
            }),
            FORGET => Self::Settled(SettledChange::Forget(seq)),
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_are_lists_of_numbers() {
        let id = RecordId { seq: 300, part: 2 };
        let state = ReceiveState {
            receives: 3,
            excused: 2,
            first_received_ms: 4,
            visible_ms: 5,
            is_deleted: true,
            digest: 6,
            key: 7,
            request: 8,
        };
        let part = SettledChange::Part { id, digest: 9 };
        let cases: [(JournalEntry, &[u8]); 5] = [
            (
                JournalEntry::Attempt(id, state),
                &[1, 0xac, 2, 2, 3, 2, 4, 5, 1, 6, 7, 8],
            ),
            (JournalEntry::End(id), &[2, 0xac, 2, 2]),
            (
                JournalEntry::Settled(SettledChange::Range(5..9)),
                &[3, 5, 4],
            ),
            (JournalEntry::Settled(part), &[4, 0xac, 2, 2, 9]),
            (JournalEntry::Settled(SettledChange::Forget(7)), &[5, 7]),
        ];

        for (entry, mut bytes) in cases {
            let mut encoded = Vec::new();
            entry.encode(&mut encoded);
            assert_eq!(encoded, bytes);
            assert_eq!(JournalEntry::take(&mut &bytes[..bytes.len() - 1]), None);
            assert_eq!(JournalEntry::take(&mut bytes), Some(entry));
        }
        assert_eq!(JournalEntry::take(&mut &[6, 1, 1][..]), None);
    }
}
