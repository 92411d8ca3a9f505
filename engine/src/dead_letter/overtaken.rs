//! Records which dead letters are overtaken: a sink has since received a newer message for their row.
//!
//! A stored dead letter cannot change, so this is one bit per sink, in a register. Whenever its
//! message leaves the queue, the bit becomes a mark in the metadata. The mark therefore survives a
//! replay that fails again, and a move to another queue.

use std::collections::BTreeMap;

use hermod_sdk::{Message, Text};

use super::{DeadLetter, DeadLetterQueue, marks::MARKS_PER_CHUNK};
use crate::storage::{keys, log::LogError, sink_renames::NEWER_ROW_MARK};

/// Kind for a message that was not written, and whose row has a newer message.
pub(crate) const OVERTAKEN: &str = "overtaken";

/// What a replay does if its row has been written again since the message failed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum NewerRowPolicy {
    /// Keeps the row. The message becomes a dead letter of the kind `overtaken`.
    #[default]
    Keep,
    /// Overwrites the row with the older message.
    Overwrite,
}

impl NewerRowPolicy {
    /// Returns the policy for a message that is marked as overtaken in a sink.
    pub(crate) fn of(message: &Message, sink: &str) -> Option<Self> {
        let (_, value) = message
            .metadata
            .iter()
            .find(|(key, _)| key.strip_prefix(NEWER_ROW_MARK) == Some(sink))?;
        Some(match &**value {
            "overwrite" => Self::Overwrite,
            _ => Self::Keep,
        })
    }

    pub(crate) fn mark(self, message: &mut Message, sink: &str) {
        let value = match self {
            Self::Keep => "keep",
            Self::Overwrite => "overwrite",
        };
        message
            .metadata
            .set(format!("{NEWER_ROW_MARK}{sink}"), value);
    }

    /// Returns the metadata keys of a message's marks, for all sinks.
    pub(crate) fn mark_keys(message: &Message) -> impl Iterator<Item = &Text> {
        message
            .metadata
            .iter()
            .map(|(key, _)| key)
            .filter(|key| key.starts_with(NEWER_ROW_MARK))
    }
}

impl DeadLetterQueue {
    /// Marks the message of a dead letter that is about to leave the queue, if it is overtaken.
    pub(super) fn mark_if_overtaken(&self, dead_letter: &mut DeadLetter, policy: NewerRowPolicy) {
        for sink in &dead_letter.sinks {
            if NewerRowPolicy::of(&dead_letter.message, sink).is_some()
                || self.is_overtaken(sink, dead_letter.seq)
            {
                policy.mark(&mut dead_letter.message, sink);
            }
        }
    }

    pub(crate) fn is_overtaken(&self, sink: &str, seq: u64) -> bool {
        let name = keys::overtaken(&self.workflow, sink, seq / MARKS_PER_CHUNK);
        let bits = self.log.log().register(&name).unwrap_or_default();
        let (index, mask) = bit_position(seq);
        bits.get(index).is_some_and(|byte| byte & mask != 0)
    }

    /// Sets or clears the bits of dead letters durably. Calls for one sink must not overlap.
    pub(crate) async fn set_overtaken(
        &self,
        sink: &str,
        seqs: &[u64],
        is_overtaken: bool,
    ) -> Result<(), LogError> {
        let mut registers = BTreeMap::new();
        for seq in seqs {
            let bits = registers
                .entry(keys::overtaken(&self.workflow, sink, seq / MARKS_PER_CHUNK))
                .or_insert_with_key(|name| {
                    self.log.log().register(name).unwrap_or_default().to_vec()
                });
            let (index, mask) = bit_position(*seq);
            bits.resize(bits.len().max(index + 1), 0);
            if is_overtaken {
                bits[index] |= mask;
            } else {
                bits[index] &= !mask;
            }
        }
        if registers.is_empty() {
            return Ok(());
        }

        self.log
            .write_reserved(|batch| {
                for (name, bits) in &registers {
                    batch.set(name, bits);
                }
            })
            .await
    }

    /// Removes a sink's registers, once it has neither dead letters nor undelivered replays.
    pub(crate) async fn clear_overtaken(&self, sink: &str) -> Result<(), LogError> {
        let prefix = keys::overtaken(&self.workflow, sink, "");
        let registers = self.log.log().registers(&prefix);
        if registers.is_empty() {
            return Ok(());
        }

        self.log
            .write_reserved(|batch| {
                for (name, _) in &registers {
                    batch.unset(name);
                }
            })
            .await
    }
}

/// Returns the index of a dead letter's byte in its register, and the mask of its bit.
fn bit_position(seq: u64) -> (usize, u8) {
    ((seq % MARKS_PER_CHUNK / 8) as usize, 1 << (seq % 8))
}
