//! Partition state shared by the source and its polling task.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use hermod_sdk::{ConnectorError, ErrorKind, Position};
use krafka::admin::TopicDescription;
use tokio::{sync::Notify, time::timeout};

use super::{
    config::KafkaLossPolicy,
    position::{KafkaOffset, KafkaPartitionKey, decode, part_name},
};

/// How long a revocation waits for the records already read to be acknowledged. The rest are
/// redelivered to the next owner.
const REVOKE_DRAIN_TIMEOUT: Duration = Duration::from_secs(10);

/// A partition that is assigned to this consumer.
pub(crate) struct AssignedPartition {
    /// The offset after the last emitted record.
    pub(crate) next: i64,
    /// The offset after the last acknowledged record.
    acknowledged: i64,
    committed: i64,
    /// The partition is being revoked, so no more records are emitted.
    is_revoking: bool,
    /// The topic ID.
    topic_id: String,
}

impl AssignedPartition {
    pub(crate) fn position(
        &self,
        generation: u64,
        key: &KafkaPartitionKey,
    ) -> Result<Position, ConnectorError> {
        let offset = KafkaOffset::new(self.next, &*self.topic_id);
        Position::for_part(generation, part_name(key), &offset).map_err(|error| {
            let message = "cannot encode the source position";
            ConnectorError::new(ErrorKind::Internal, message).with_source(error)
        })
    }
}

#[derive(Default)]
pub(crate) struct PartitionTrackerState {
    assigned: BTreeMap<KafkaPartitionKey, AssignedPartition>,
    /// The offsets stored in the log when the source was opened.
    stored: BTreeMap<KafkaPartitionKey, KafkaOffset>,
    /// The last state of partitions that are no longer assigned.
    revoked: BTreeMap<KafkaPartitionKey, AssignedPartition>,
    /// Partitions whose position changed without a message.
    changed: BTreeSet<KafkaPartitionKey>,
    /// Topic IDs by name.
    topics: BTreeMap<String, String>,
    /// Topics that were recreated since they were last read.
    recreated: BTreeSet<String>,
    /// Topics that appeared while the source was running.
    discovered: BTreeSet<String>,
    /// Whether any topic without offsets is assumed to be newer than the source.
    starts_new_topics_at_oldest: bool,
    /// Description of the most recent data loss.
    last_loss: Option<String>,
    is_closing: bool,
    /// Whether a user has accepted a loss, and no partition has been assigned since.
    pub(crate) accepts_gap: bool,
}

impl PartitionTrackerState {
    /// Removes the placeholder offset from the position, so that watermarks do not wait for it.
    fn remove_placeholder(&mut self) {
        let key = placeholder_key();
        let was_stored = self.stored.remove(&key).is_some();
        if self.revoked.remove(&key).is_some() || was_stored {
            self.changed.insert(key);
        }
    }

    /// Returns a partition if its records may be emitted.
    pub(crate) fn readable(&mut self, key: &KafkaPartitionKey) -> Option<&mut AssignedPartition> {
        self.assigned
            .get_mut(key)
            .filter(|partition| !partition.is_revoking)
    }
}

pub(crate) struct KafkaPartitionTracker {
    on_loss: KafkaLossPolicy,
    state: Mutex<PartitionTrackerState>,
    changed: Notify,
    acknowledged: Notify,
}

impl KafkaPartitionTracker {
    pub(crate) fn new(
        stored: BTreeMap<KafkaPartitionKey, KafkaOffset>,
        on_loss: KafkaLossPolicy,
    ) -> Self {
        Self {
            on_loss,
            state: Mutex::new(PartitionTrackerState {
                stored,
                ..PartitionTrackerState::default()
            }),
            changed: Notify::new(),
            acknowledged: Notify::new(),
        }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, PartitionTrackerState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Registers a topic, after checking that it was not recreated since it was last read.
    pub(crate) fn register_topic(
        &self,
        name: &str,
        topic: &TopicDescription,
    ) -> Result<(), ConnectorError> {
        self.check_topic_id(name, topic.topic_id)?;
        let id = format_topic_id(topic.topic_id);
        let mismatch = {
            let state = self.lock();
            let mut stored = state.stored.iter();
            let mismatch = stored.find(|(key, offset)| *key.0 == *name && offset.topic != id);
            mismatch.map(|(key, offset)| (part_name(key), offset.next))
        };
        if let Some((partition, next)) = &mismatch {
            self.report_loss(format!(
                "the topic `{name}` was deleted and recreated after `{partition}` was read up to offset {next}"
            ))?;
        }
        let mut state = self.lock();
        if mismatch.is_some() {
            state.stored.retain(|key, _| *key.0 != *name);
            state.recreated.insert(name.to_owned());
        }
        state.topics.insert(name.to_owned(), id);
        Ok(())
    }

    /// Fails if a topic was recreated since it was registered.
    pub(crate) fn check_topic_id(&self, name: &str, id: [u8; 16]) -> Result<(), ConnectorError> {
        let state = self.lock();
        if state
            .topics
            .get(name)
            .is_some_and(|known| *known != format_topic_id(id))
        {
            // Reopening the source discards the old topic's offsets, or reports the loss.
            let message = format!("the topic `{name}` was deleted and recreated");
            return Err(ConnectorError::new(ErrorKind::Unavailable, message));
        }
        Ok(())
    }

    pub(crate) fn is_registered(&self, topic: &str) -> bool {
        self.lock().topics.contains_key(topic)
    }

    /// Reports data loss, either as an error that stops the workflow or as a warning.
    pub(crate) fn report_loss(&self, description: String) -> Result<(), ConnectorError> {
        if self.on_loss == KafkaLossPolicy::Stop && !self.lock().accepts_gap {
            let hint = "accept the gap, or set `on_loss` to `continue`, to resume from the oldest available record";
            return Err(ConnectorError::gap(description).with_remedy(hint));
        }
        tracing::warn!("{description}");
        self.lock().last_loss = Some(description);
        Ok(())
    }

    /// Returns the description of the most recent data loss.
    pub(crate) fn last_loss(&self) -> Option<String> {
        self.lock().last_loss.clone()
    }

    /// Returns whether a topic was recreated since it was last read, which invalidates all its
    /// offsets.
    pub(crate) fn is_recreated(&self, topic: &str) -> bool {
        self.lock().recreated.contains(topic)
    }

    /// Returns the offset stored in our log, and the offset that this process has read up to.
    pub(crate) fn local_offsets(&self, key: &KafkaPartitionKey) -> (Option<i64>, Option<i64>) {
        let state = self.lock();
        let stored = state.stored.get(key).map(|offset| offset.next);
        (
            stored,
            state.revoked.get(key).map(|partition| partition.next),
        )
    }

    /// Returns whether any part of a topic has been read before, or the topic is newer than the source.
    pub(crate) fn has_read_topic(&self, topic: &str) -> bool {
        let state = self.lock();
        let mut keys = state.stored.keys().chain(state.revoked.keys());
        keys.any(|key| &*key.0 == topic)
            || state.recreated.contains(topic)
            || state.discovered.contains(topic)
            || state.starts_new_topics_at_oldest
    }

    pub(crate) fn has_stored_offsets(&self) -> bool {
        !self.lock().stored.is_empty()
    }

    /// Makes all topics without offsets start at their oldest record, regardless of `start`.
    pub(crate) fn start_new_topics_at_oldest(&self) {
        self.lock().starts_new_topics_at_oldest = true;
    }

    /// Stores a placeholder offset until the first assignment. Otherwise the next start would seem
    /// to be the first, and skip what has been written in between (I2).
    pub(crate) fn record_start_without_topics(&self) {
        let uncommitted = AssignedPartition {
            next: 0,
            acknowledged: 0,
            committed: -1,
            is_revoking: false,
            topic_id: String::new(),
        };
        let mut state = self.lock();
        state.revoked.insert(placeholder_key(), uncommitted);
        state.changed.insert(placeholder_key());
    }

    /// Makes a topic without offsets start at its oldest record, regardless of `start`.
    pub(crate) fn start_at_oldest(&self, topic: &str) {
        self.lock().discovered.insert(topic.to_owned());
    }

    /// Registers newly assigned partitions with their start offsets.
    pub(crate) fn assign(&self, partitions: Vec<(KafkaPartitionKey, i64)>) {
        let mut state = self.lock();
        if !partitions.is_empty() {
            state.remove_placeholder();
            state.accepts_gap = false;
        }

        for (key, next) in partitions {
            let topic_id = state.topics.get(&*key.0).cloned().unwrap_or_default();
            let partition = AssignedPartition {
                next,
                acknowledged: next,
                // Force a commit, so that the group knows the start offset even if no record ever
                // arrives.
                committed: -1,
                is_revoking: false,
                topic_id,
            };
            state.changed.insert(key.clone());
            state.assigned.insert(key, partition);
        }
        drop(state);
        self.changed.notify_one();
    }

    /// Waits until a position changes without a message.
    pub(crate) async fn position_changed(&self) {
        self.changed.notified().await;
    }

    /// Takes the positions that changed without a message.
    pub(crate) fn take_position_changes(
        &self,
        generation: u64,
    ) -> Result<Option<Position>, ConnectorError> {
        let mut state = self.lock();
        let changed = std::mem::take(&mut state.changed);
        let mut merged: Option<Position> = None;
        for key in changed {
            // A partition stays in the position unless the group has its offset. Otherwise a source
            // that loses its membership and reopens would read records again.
            let uncommitted = state
                .revoked
                .get(&key)
                .filter(|partition| partition.committed < partition.next);
            let position = match state.assigned.get(&key).or(uncommitted) {
                Some(partition) => partition.position(generation, &key)?,
                None => Position::part_tombstone(generation, part_name(&key)),
            };
            match &mut merged {
                Some(merged) => merged.merge(&position),
                None => merged = Some(position),
            }
        }
        Ok(merged)
    }

    pub(crate) fn acknowledge(&self, position: &Position) -> Result<(), ConnectorError> {
        let partitions = decode(position)?;
        let mut state = self.lock();
        for (key, offset) in partitions {
            if let Some(partition) = state.assigned.get_mut(&key) {
                partition.acknowledged = partition.acknowledged.max(offset.next);
            }
        }
        drop(state);
        self.acknowledged.notify_waiters();
        Ok(())
    }

    /// Stops emitting records from these partitions and waits until those already emitted are
    /// acknowledged.
    pub(crate) async fn drain(&self, keys: &[KafkaPartitionKey]) {
        let is_drained = || {
            let state = self.lock();
            let mut partitions = keys.iter().filter_map(|key| state.assigned.get(key));
            state.is_closing || partitions.all(|partition| partition.acknowledged >= partition.next)
        };
        {
            let mut state = self.lock();
            for key in keys {
                if let Some(partition) = state.assigned.get_mut(key) {
                    partition.is_revoking = true;
                }
            }
        }
        let drained = async {
            loop {
                let notified = self.acknowledged.notified();
                tokio::pin!(notified);
                notified.as_mut().enable();
                if is_drained() {
                    return;
                }
                notified.await;
            }
        };
        if timeout(REVOKE_DRAIN_TIMEOUT, drained).await.is_err() {
            tracing::warn!(
                "records from revoked partitions were not acknowledged in time and will be redelivered"
            );
        }
    }

    /// Removes partitions that were reassigned to another member.
    pub(crate) fn unassign(&self, keys: &[KafkaPartitionKey]) {
        let mut state = self.lock();
        if state.is_closing {
            return;
        }
        for key in keys {
            if let Some(partition) = state.assigned.remove(key) {
                state.revoked.insert(key.clone(), partition);
                state.changed.insert(key.clone());
            }
        }
        drop(state);
        self.changed.notify_one();
    }

    /// Returns the acknowledged offsets that are not yet committed, and marks them as committed.
    pub(crate) fn take_uncommitted(&self) -> Vec<(KafkaPartitionKey, i64)> {
        let mut state = self.lock();
        let partitions = state.assigned.iter_mut();
        partitions
            .filter(|(_, partition)| partition.acknowledged > partition.committed)
            .map(|(key, partition)| {
                partition.committed = partition.acknowledged;
                (key.clone(), partition.acknowledged)
            })
            .collect()
    }

    /// Marks all offsets as uncommitted after a failed commit.
    pub(crate) fn mark_commit_failed(&self) {
        for partition in self.lock().assigned.values_mut() {
            partition.committed = -1;
        }
    }

    /// Returns the next offset of an assigned partition.
    pub(crate) fn next_offset(&self, key: &KafkaPartitionKey) -> Option<i64> {
        self.lock()
            .assigned
            .get(key)
            .map(|partition| partition.next)
    }

    /// Marks the source as closing. The partitions stay in its position, so that it resumes where
    /// it stopped.
    pub(crate) fn close(&self) {
        self.lock().is_closing = true;
        self.acknowledged.notify_waiters();
    }
}

/// Returns a partition that cannot exist, because `*` is not a valid topic name.
fn placeholder_key() -> KafkaPartitionKey {
    ("*".into(), 0)
}

fn format_topic_id(id: [u8; 16]) -> String {
    format!("{:032x}", u128::from_be_bytes(id))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lost_partition_stays_in_the_position_unless_the_group_has_its_offset() {
        let committed: KafkaPartitionKey = ("t".into(), 0);
        let ahead: KafkaPartitionKey = ("t".into(), 1);
        let tracker = KafkaPartitionTracker::new(BTreeMap::new(), KafkaLossPolicy::Stop);
        tracker.assign(vec![(committed.clone(), 10), (ahead.clone(), 10)]);
        let mut position = tracker.take_position_changes(1).unwrap().unwrap();
        tracker.take_uncommitted();
        tracker.lock().readable(&ahead).unwrap().next = 45;

        tracker.unassign(&[committed, ahead.clone()]);
        position.merge(&tracker.take_position_changes(1).unwrap().unwrap());

        let expected = BTreeMap::from([(ahead, KafkaOffset::new(45, ""))]);
        assert_eq!(decode(&position).unwrap(), expected);
    }
}
