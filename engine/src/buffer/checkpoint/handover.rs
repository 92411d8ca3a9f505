//! Lets a next owner deliver the keys that former owners no longer have (I4, I13).
//!
//! A former owner knows its keys once a checkpoint has parked all that is left of its backlog. A crash
//! then repeats no message of another key.

use std::time::Duration;

use super::Checkpointer;
use crate::buffer::ownership::{BacklogKeys, PositionReplica};

const POLL_INTERVAL: Duration = Duration::from_millis(250);

pub(crate) struct HandoverTerms {
    /// Identifies the keys of the newest messages. Without it, a handover holds all keys.
    pub(crate) definition: Option<u64>,
    /// Whether all messages in the buffer have such keys.
    pub(crate) has_one_version: bool,
}

impl Checkpointer {
    /// Returns the keys that are left of the backlog. The workflow must not accept messages.
    pub(crate) async fn backlog_keys(&self) -> Option<BacklogKeys> {
        let definition = self.handover.definition?;
        let (_, end) = self.buffer.bounds();
        let last = self.last_checkpoint.lock().await;

        let sinks = self
            .sinks
            .iter()
            .zip(last.cursors.iter().zip(&last.parked_keys))
            .filter(|(_, (cursor, _))| **cursor >= end)
            .filter_map(|(sink, (_, keys))| Some((sink.to_string(), keys.clone()?)));
        Some(BacklogKeys {
            definition,
            sinks: sinks.collect(),
        })
    }

    pub(super) async fn wait_for_previous_owners(&self, replica: &dyn PositionReplica) {
        let is_by_key = self.handover.definition.is_some() && self.handover.has_one_version;
        tokio::select! {
            biased;
            () = replica.wait_for_previous_owners(self.buffer.stream()) => {}
            () = self.follow_earlier_keys(replica), if is_by_key => {}
        }
        self.progress.set_blocked(false);
    }

    /// Runs until it is canceled.
    async fn follow_earlier_keys(&self, replica: &dyn PositionReplica) {
        loop {
            if let Some(mut earlier) = replica.keys_of_previous_owners(self.buffer.stream()).await
                && Some(earlier.definition) == self.handover.definition
            {
                for (index, sink) in self.sinks.iter().enumerate() {
                    if let Some(keys) = earlier.sinks.remove(&**sink) {
                        self.progress.set_earlier_keys(index, keys);
                    }
                }
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}
