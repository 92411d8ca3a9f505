//! What a workflow has left in its remote buffer. This is kept outside that buffer, so that a start
//! with another buffer notices it (I3).

use hermod_wal::Log;
use serde::{Deserialize, Serialize};

use crate::storage::{
    keys,
    log::{DataLog, LogError},
};

/// Identifies the remote buffer that a workflow last ran with, and says what it holds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct RemoteBufferRecord {
    /// Name of the buffer stream. It is unique, and does not depend on the broker's address.
    pub stream: String,
    /// ID of the sink that supplied the connection settings.
    pub sink: String,
    /// Undelivered messages. `None` while the workflow is running, and after a crash.
    pub messages: Option<u64>,
    /// Open dead letters, if `messages` is known.
    pub dead_letters: u64,
}

impl RemoteBufferRecord {
    pub(crate) fn in_use(stream: &str, sink: &str) -> Self {
        Self {
            stream: stream.to_owned(),
            sink: sink.to_owned(),
            messages: None,
            dead_letters: 0,
        }
    }

    /// Returns whether the buffer is known to hold no message and no dead letter.
    pub fn is_empty(&self) -> bool {
        self.messages == Some(0) && self.dead_letters == 0
    }

    /// Describes what the buffer holds, as the predicate of a sentence.
    pub(crate) fn contents(&self) -> String {
        match self.messages {
            Some(messages) => format!(
                "still holds {messages} undelivered messages and {} open dead letters",
                self.dead_letters
            ),
            None => "was not closed cleanly and may hold undelivered messages".to_owned(),
        }
    }

    /// Reads the record of a workflow that runs without a metadata store.
    pub(crate) fn read(node_log: &Log, workflow: &str) -> Option<Self> {
        serde_json::from_slice(&node_log.register(&keys::remote_buffer(workflow))?).ok()
    }

    /// Replaces the record of a workflow that runs without a metadata store.
    pub(crate) async fn write(
        record: Option<Self>,
        node_log: &DataLog,
        workflow: &str,
    ) -> Result<(), LogError> {
        let record = record.filter(|record| !record.is_empty());
        if Self::read(node_log.log(), workflow) == record {
            return Ok(());
        }
        let key = keys::remote_buffer(workflow);
        let write = node_log.write_reserved(|batch| match &record {
            Some(record) => batch.set(&key, &serde_json::to_vec(record).unwrap_or_default()),
            None => batch.unset(&key),
        });
        write.await
    }
}
