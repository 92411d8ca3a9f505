//! Handles messages that are too large for the log: each becomes a dead letter without its payload,
//! and the source continues past it.

use std::sync::Arc;

use hermod_sdk::{
    Message, Text,
    internal::{MessageSizeLimit, oversized_bytes},
};

use crate::{
    dead_letter::{DeadLetterEntry, DeadLetterOrigin, DeadLetterQueue, store_dead_letters},
    observe::{metrics::EngineMetrics, status::WorkflowStatusReporter},
    primitives::{clock, stop::StopReason},
};

/// Maximum size of a key to include in a dead letter.
const KEY_BYTES_MAX: usize = 256;

/// What a dead letter may add to its message: the reason, and the IDs of the step and the sinks.
pub(crate) const DEAD_LETTER_ROOM: usize = 64 << 10;

/// The size of a write that the log rejected, and the limit that it exceeds.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ExcessSize {
    pub(crate) bytes: usize,
    pub(crate) max: usize,
}

impl ExcessSize {
    /// Returns the size of a message that cannot fit into a batch of `max` bytes.
    pub(crate) fn of(message: &Message, max: usize) -> Option<Self> {
        let bytes = oversized_bytes(message).or_else(|| {
            Some(message.size()).filter(|bytes| size_limit(max).is_exceeded_by(*bytes))
        })?;
        Some(Self { bytes, max })
    }
}

/// Returns the size above which no message fits into a batch of `batch_bytes_max`. The size of a
/// message is an estimate, so the log decides near its limit.
pub(crate) fn size_limit(batch_bytes_max: usize) -> MessageSizeLimit {
    MessageSizeLimit::new(batch_bytes_max + batch_bytes_max / 8)
}

/// Dead-letters the oversized messages of a source.
pub(crate) struct OversizedMessageHandler {
    pub(crate) dead_letters: Option<DeadLetterQueue>,
    /// The workflow's sinks, none of which receives the message.
    pub(crate) sinks: Arc<[Text]>,
    pub(crate) status: WorkflowStatusReporter,
    pub(crate) metrics: EngineMetrics,
    pub(crate) workflow: Text,
    pub(crate) source: Text,
    /// The limit of a file buffer on this node, if the workflow has the cluster buffer.
    pub(crate) file_buffer_max: Option<usize>,
    /// How far a message must stay below the log's limit, so that its dead letter fits too.
    pub(crate) headroom: usize,
    /// Warning about the most recent oversized message, shown in the source's status.
    pub(crate) latest_warning: Option<String>,
}

impl OversizedMessageHandler {
    /// Returns the size of a message that is too large for a log whose batches have `max` bytes.
    pub(crate) fn excess(&self, message: &Message, max: usize) -> Option<ExcessSize> {
        let max = max.saturating_sub(self.headroom);
        ExcessSize::of(message, max).or_else(|| {
            let bytes = message.size();
            (self.headroom > 0 && bytes > max).then_some(ExcessSize { bytes, max })
        })
    }

    /// Writes a dead letter for the message and waits until it is on disk. Only then can the source
    /// position advance past it (I3).
    pub(crate) async fn dead_letter(
        &mut self,
        message: &Message,
        ExcessSize { bytes, max }: ExcessSize,
    ) -> Result<(), StopReason> {
        let description = describe(message);
        let remedy = match self.file_buffer_max {
            Some(file_max) if max < file_max => format!(
                ". The cluster buffer's limit grows with `data_quota` and the disk. Raise those, or \
                 discard this dead letter and move to a file buffer, which takes {file_max}, with \
                 `hermod workflow migrate ID --buffer file`. Then have the source send it again, \
                 as by a new snapshot"
            ),
            _ => String::new(),
        };
        let reason = format!(
            "{description} is {bytes} bytes, which exceeds the log's limit of {max}{remedy}"
        );
        let Some(dead_letters) = &self.dead_letters else {
            return Err(StopReason::failed(format!(
                "{reason}. To continue without it, set `on_oversized: dead_letter` next to the \
                 source's `config`"
            )));
        };
        tracing::error!(
            name: "a message is too large",
            workflow = %self.workflow, source = %self.source, message_id = %message.id, reason,
            "a message is too large to deliver and will be missing from the targets"
        );
        let mut stub =
            Message::new(message.id.clone(), Vec::new()).with_operation(message.operation);
        stub.database.clone_from(&message.database);
        stub.schema.clone_from(&message.schema);
        stub.table.clone_from(&message.table);
        stub.key = message.key.clone().filter(|key| key.len() <= KEY_BYTES_MAX);
        stub.event_time_ms = message.event_time_ms;
        let entry = DeadLetterEntry {
            message: stub,
            origin: DeadLetterOrigin::Log(format!("source {}", self.source).into()),
            sinks: self.sinks.to_vec(),
            kind: Text::from_static("oversized"),
            reason: reason.clone(),
            attempts: 1,
            time_ms: clock::now_ms(),
            replay_of: None,
            buffer_seq: None,
        };
        for sink in &*self.sinks {
            let labels = [&*self.workflow, &**sink];
            self.metrics.dead_letters.with_label_values(&labels).inc();
        }
        let (status, metrics, workflow) = (&self.status, &self.metrics, &self.workflow);
        store_dead_letters(
            dead_letters,
            &[entry],
            status,
            metrics,
            workflow,
            None,
            |_, _| {},
        )
        .await?;
        self.latest_warning = Some(format!("the targets are incomplete: {reason}"));
        Ok(())
    }
}

/// Describes a message by its table or ID, and its key.
fn describe(message: &Message) -> String {
    let key = message
        .key
        .as_ref()
        .filter(|key| key.len() <= KEY_BYTES_MAX);
    let key = key.map(|key| format!(" with key `{}`", String::from_utf8_lossy(key)));
    let key = key.unwrap_or_default();
    match (&*message.schema, &*message.table) {
        (_, "") => format!("message `{}`{key}", message.id),
        ("", table) => format!("a row of `{table}`{key}"),
        (schema, table) => format!("a row of `{schema}.{table}`{key}"),
    }
}
