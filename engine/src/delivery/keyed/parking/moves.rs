//! Keeps parked messages ahead of the later ones to which an edit has given the same key (I4).
//!
//! A parked message stays in the queue of its old key. The later edits are rehearsed on its input to find
//! the keys that they would give it. The queues that share such a key are then served in log order.
//!
//! If it has no input, its own steps are rehearsed on the later messages instead.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    time::Duration,
};

use hermod_sdk::Message;
use tokio::time::timeout;

use crate::{
    buffer::BufferEntry,
    delivery::{
        SinkDelivery,
        dispatcher::GraphVersion,
        keyed::{edits::KeyEdits, record::BARRIERS},
        reload::{ParkedEvaluator, rehearse_buffered},
    },
    plan::LaneKey,
    primitives::stop::StopReason,
    storage::{parked::ParkedRecord, settled::RecordId},
};

/// I9: an edit that moves more keys holds all.
const MOVES_MAX: usize = 16_384;

/// How long the steps may take for one read of parked records. Lookups can hang (I14).
pub(super) const REHEARSAL_TIMEOUT: Duration = Duration::from_mins(1);

#[derive(Default)]
pub(super) struct KeyMoves {
    /// For each new key, the parked keys with messages that now have it, and the last such message.
    moved: HashMap<u64, HashMap<u64, u64>>,
    /// For each version, the parked keys with messages of it that have no input, and the last such message.
    opaque: BTreeMap<OpaqueSteps, HashMap<u64, u64>>,
}

/// The steps that have given a parked message without its input its key.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum OpaqueSteps {
    /// Those of the version that begins at this sequence number.
    Version(u64),
    /// Some that a fix has replaced.
    Replaced,
}

impl KeyMoves {
    pub(super) fn is_empty(&self) -> bool {
        self.moved.is_empty() && self.are_known()
    }

    pub(super) fn are_known(&self) -> bool {
        self.opaque.is_empty()
    }

    /// Returns the part that [`Self::disputed`] needs.
    pub(super) fn unknown(&self) -> Self {
        Self {
            moved: HashMap::new(),
            opaque: self.opaque.clone(),
        }
    }

    /// Returns the messages that earlier steps would have given an opaque key, and their own have not.
    /// The records are given by sequence number and key.
    pub(super) async fn disputed(
        &self,
        delivery: &SinkDelivery,
        records: &BTreeSet<(u64, u64)>,
    ) -> BTreeSet<u64> {
        let mut disputed = BTreeSet::new();
        for (&steps, opaque) in &self.opaque {
            // In doubt, all wait. A read also fails if they have stopped waiting, and are delivered.
            let Some(found) = taken_from(delivery, steps, opaque, records).await else {
                return records.iter().map(|(seq, _)| *seq).collect();
            };
            disputed.extend(found);
        }
        disputed
    }

    pub(super) fn new_keys(&self) -> impl Iterator<Item = u64> {
        self.moved.keys().copied()
    }

    /// Returns the parked keys with messages that now have a key.
    pub(super) fn old_keys(&self, key: u64) -> impl Iterator<Item = u64> {
        self.moved
            .get(&key)
            .into_iter()
            .flat_map(HashMap::keys)
            .copied()
    }

    /// Adds the moves of other records. Returns whether they are few enough to be followed.
    pub(super) fn merge(&mut self, other: Self) -> bool {
        for (key, old_keys) in other.moved {
            merge_last(self.moved.entry(key).or_default(), old_keys);
        }
        for (version, keys) in other.opaque {
            merge_last(self.opaque.entry(version).or_default(), keys);
        }
        self.moved.len() <= MOVES_MAX
    }

    /// Notes the moves of some records. Returns whether all are known.
    pub(super) async fn add(
        &mut self,
        evaluator: ParkedEvaluator<'_>,
        edits: &KeyEdits,
        records: &[ParkedRecord],
    ) -> Result<bool, StopReason> {
        let delivery = evaluator.delivery;
        let mut is_known = true;

        let redefined: Vec<&ParkedRecord> = records
            .iter()
            .filter(|record| is_redefined(evaluator, edits, record))
            .collect();
        let evaluated = evaluator.rehearse(&redefined).await?;
        for record in redefined {
            if record.input.is_none() && record.backlog_update < evaluator.backlog_update {
                let keys = self.opaque.entry(OpaqueSteps::Replaced).or_default();
                keys.insert(record.key, record.seq);
            }
            for output in evaluator.outputs_of(record, &evaluated) {
                is_known &= self.insert(evaluator, record, &output.message);
            }
        }

        // I13: the keys of a version that has since been replaced must not tie parked keys together for good.
        let cursor = delivery.progress.cursors()[delivery.index];
        for edit in edits.since(cursor) {
            let earlier = &records[..records.partition_point(|record| record.seq < edit)];
            let inputs: Vec<BufferEntry> =
                earlier.iter().filter_map(BufferEntry::of_parked).collect();
            for record in earlier.iter().filter(|record| record.input.is_none()) {
                let from = delivery
                    .steps
                    .versions
                    .for_seq(record.seq)
                    .map_or(0, |version| version.from);
                self.opaque
                    .entry(OpaqueSteps::Version(from))
                    .or_default()
                    .insert(record.key, record.seq);
                is_known &= !is_redefined(evaluator, edits, record)
                    && edits.definition_at(record.seq, false) == edits.definition_at(edit, false);
            }
            if inputs.is_empty() {
                continue;
            }

            let rehearsal = edits.rehearse(edit, inputs).await?;
            is_known &= rehearsal.unknown.is_empty();
            for record in earlier.iter().filter(|record| record.input.is_some()) {
                for outputs in rehearsal.outputs_of(record.seq) {
                    let share = if outputs.len() == record.split.len() && !outputs.is_empty() {
                        record.parts.clone()
                    } else {
                        evaluator.share(record, outputs)
                    };
                    for index in share {
                        is_known &= self.insert(evaluator, record, &outputs[index]);
                    }
                }
            }
        }
        Ok(is_known && self.moved.len() <= MOVES_MAX)
    }

    /// Returns `false` if the message must now precede those of all keys.
    fn insert(
        &mut self,
        evaluator: ParkedEvaluator<'_>,
        record: &ParkedRecord,
        message: &Message,
    ) -> bool {
        let key = evaluator.delivery.queue_of(record.id(), message);
        if key == record.key {
            return true;
        }

        let last = self
            .moved
            .entry(key)
            .or_default()
            .entry(record.key)
            .or_default();
        *last = record.seq.max(*last);
        key != BARRIERS && !evaluator.delivery.ordering.is_missing(message)
    }

    /// Forgets the moves of delivered messages, given each parked key's oldest. Returns from which
    /// sequence number on the records of a key must wait.
    pub(super) fn holds(&mut self, oldest: impl Fn(u64) -> Option<u64>) -> HashMap<u64, u64> {
        let is_parked = |key: &u64, last: &mut u64| oldest(*key).is_some_and(|seq| seq <= *last);
        self.opaque.retain(|_, keys| {
            keys.retain(is_parked);
            !keys.is_empty()
        });

        let mut holds: HashMap<u64, u64> = HashMap::new();
        self.moved.retain(|&new_key, old_keys| {
            old_keys.retain(is_parked);
            let keys = || old_keys.keys().copied().chain([new_key]);
            let heads: BTreeSet<(u64, u64)> =
                keys().filter_map(|key| Some((oldest(key)?, key))).collect();

            for key in keys().filter(|_| !old_keys.is_empty()) {
                if let Some((seq, _)) = heads.iter().find(|(_, other)| *other != key) {
                    let held_from = holds.entry(key).or_insert(u64::MAX);
                    *held_from = (seq + 1).min(*held_from);
                }
            }
            !old_keys.is_empty()
        });
        holds
    }
}

/// Returns the messages that earlier steps would have given one of these keys, and their own have not.
/// Returns `None` if those steps cannot be tried on them.
async fn taken_from(
    delivery: &SinkDelivery,
    steps: OpaqueSteps,
    keys: &HashMap<u64, u64>,
    records: &BTreeSet<(u64, u64)>,
) -> Option<Vec<u64>> {
    let (versions, first_seq): (Vec<&GraphVersion>, u64) = match steps {
        OpaqueSteps::Version(from) => match delivery.steps.versions.since(from) {
            [version, next, ..] => (vec![version], next.from),
            _ => return Some(Vec::new()),
        },
        OpaqueSteps::Replaced => (delivery.steps.rerouting.replaced_versions()?, 0),
    };
    let later = records.range((first_seq, 0)..);
    let seqs: Vec<u64> = later.map(|(seq, _)| *seq).collect();

    let mut taken: Vec<u64> = Vec::new();
    for version in versions {
        let rehearsal = rehearse_buffered(delivery.steps.as_if(version), delivery, &seqs);
        let mut outputs = timeout(REHEARSAL_TIMEOUT, rehearsal).await.ok()?.ok()?;
        outputs.retain(|&seq, outputs| {
            outputs.iter().any(|output| {
                let key = delivery.queue_of(RecordId { seq, part: 0 }, output);
                keys.contains_key(&key) && !records.contains(&(seq, key))
            })
        });
        taken.extend(outputs.into_keys());
    }
    Some(taken)
}

fn merge_last(last_seqs: &mut HashMap<u64, u64>, others: HashMap<u64, u64>) {
    for (key, seq) in others {
        let last = last_seqs.entry(key).or_default();
        *last = seq.max(*last);
    }
}

/// Returns from which sequence number on a message may have another key than a record would have
/// had in its place.
pub(super) fn moved_from(
    evaluator: ParkedEvaluator<'_>,
    edits: &KeyEdits,
    record: &ParkedRecord,
) -> Option<u64> {
    if evaluator.delivery.ordering.lanes == LaneKey::Unordered {
        return None;
    }
    if is_redefined(evaluator, edits, record) {
        return Some(0);
    }

    edits.since(record.seq).nth(1)
}

/// Returns whether a record has got other steps or another `shard_key` since it was parked.
fn is_redefined(evaluator: ParkedEvaluator<'_>, edits: &KeyEdits, record: &ParkedRecord) -> bool {
    let definition = edits.definition_at(record.seq, false);
    record.backlog_update < evaluator.backlog_update
        || ![definition, !definition].contains(&record.definition)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i4_keys_that_an_edit_has_merged_take_turns_until_their_messages_are_delivered() {
        let mut moves = KeyMoves {
            moved: [(9, [(5, 30), (6, 20)].into())].into(),
            ..KeyMoves::default()
        };
        let mut holds = |oldest: &[(u64, u64)]| {
            let oldest: HashMap<u64, u64> = oldest.iter().copied().collect();
            moves.holds(|key| oldest.get(&key).copied())
        };

        assert_eq!(
            holds(&[(5, 10), (6, 20)]),
            [(5, 21), (6, 11), (9, 11)].into()
        );
        assert_eq!(holds(&[(5, 30), (6, 40)]), [(9, 31)].into());
        assert_eq!(holds(&[(5, 31)]), [].into());
        assert!(moves.is_empty());
    }
}
