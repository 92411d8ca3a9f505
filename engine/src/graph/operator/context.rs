//! Execution context of a stateful operator: its state, the current time, and its outputs.

use hermod_sdk::{Message, StepOutput, Text, TransformError};
use jiff::Timestamp;

use super::{OperatorInput, OperatorStateStore, StateEncoder};

/// The optional branch for late events, whose windows have already closed.
pub(crate) const LATE: &str = "late";

/// Timing information for one invocation of an operator.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OperatorTiming {
    /// Wall-clock time in milliseconds since the Unix epoch.
    pub(crate) now_ms: i64,
    /// When the operator was opened, in milliseconds since the Unix epoch.
    pub(crate) opened_at: i64,
    /// Milliseconds without input, provided that there is no backlog and the source is healthy.
    pub(crate) idle_ms: Option<i64>,
    /// The latest ingest time of the messages processed since the operator was opened.
    pub(crate) ingested_at: i64,
}

impl OperatorTiming {
    /// Returns the wall-clock time up to which the operator has seen its input. An input whose
    /// messages wait in a backlog does not become idle by this clock.
    pub(crate) fn input_time_ms(&self) -> i64 {
        match self.idle_ms {
            Some(_) => self.now_ms,
            None => self.ingested_at,
        }
    }
}

/// State, time and outputs available to a running operator.
pub(crate) struct OperatorContext<'a> {
    pub(crate) store: &'a mut OperatorStateStore,
    pub(crate) out: &'a mut Vec<Message>,
    pub(crate) step_id: &'a Text,
    /// Prefix of generated message IDs: the workflow and the step.
    pub(crate) id_prefix: &'a Text,
    /// Labels of the outgoing edges.
    pub(crate) output_labels: &'a [Text],
    /// Maximum number of bytes that processing one message can write.
    pub(crate) write_bytes_max: usize,
    /// Whether every node that may load the state reads the buckets of `deduplicate`.
    pub(crate) may_pack_keys: bool,
    pub(crate) timing: OperatorTiming,
    pub(crate) inputs: &'a [OperatorInput],
    pub(crate) late_events: &'a mut u64,
}

impl OperatorContext<'_> {
    pub(crate) fn get(&self, key: &[u8]) -> Option<&[u8]> {
        self.store.get(key)
    }

    /// Returns the first entry whose key starts with `kind`.
    pub(crate) fn first_of(&self, kind: u8) -> Option<(&[u8], &[u8])> {
        let first = self.store.first_from(&[kind]);
        first.filter(|(key, _)| key.first() == Some(&kind))
    }

    /// Returns the entries whose keys start with `prefix`, in key order.
    pub(crate) fn with_prefix<'a>(
        &'a self,
        prefix: &'a [u8],
    ) -> impl Iterator<Item = (&'a [u8], &'a [u8])> {
        self.store.with_prefix(prefix)
    }

    pub(crate) fn put(&mut self, key: &[u8], value: &[u8]) {
        self.store.put(key, value);
    }

    /// Raises the time that is stored under the key `kind` to `time_ms`.
    pub(crate) fn raise_time(&mut self, kind: u8, time_ms: i64) {
        if time_ms > self.store.time_of(kind) {
            self.put(&[kind], &StateEncoder::default().time(time_ms).into_bytes());
        }
    }

    pub(crate) fn remove(&mut self, key: &[u8]) {
        self.store.remove(key);
    }

    pub(crate) fn now_ms(&self) -> i64 {
        self.timing.now_ms
    }

    pub(crate) fn idle_ms(&self) -> Option<i64> {
        self.timing.idle_ms
    }

    /// Returns the maximum size of a message that the operator builds from several inputs.
    pub(crate) fn size_max(&self) -> usize {
        self.write_bytes_max / 4 * 3
    }

    /// Returns the prefix for the IDs of generated messages.
    pub(crate) fn id_prefix(&self) -> &Text {
        self.id_prefix
    }

    /// Returns whether `branch` has an outgoing edge.
    pub(crate) fn has_output(&self, branch: &str) -> bool {
        self.output_labels.iter().any(|label| **label == *branch)
    }

    /// Counts a late message, and emits it on the `late` branch.
    ///
    /// # Errors
    /// Fails if that branch is not connected, so that the message becomes a dead letter (I3).
    pub(crate) fn reject_late(
        &mut self,
        message: Message,
        time_ms: i64,
    ) -> Result<(), TransformError> {
        *self.late_events += 1;
        if self.has_output(LATE) {
            self.emit(LATE, message);
            return Ok(());
        }

        let time = Timestamp::from_millisecond(time_ms)
            .map_or_else(|_| time_ms.to_string(), |time| time.to_string());
        Err(TransformError::new(format!(
            "the event time {time} is in a window that has already closed. Increase `wait` or \
             connect the `late` branch"
        )))
    }

    /// Prepares a message for being stored. Its position matters only to a later watermark, because
    /// it names the partition.
    pub(crate) fn drop_unneeded_position(&self, message: &mut Message) {
        if !self
            .inputs
            .iter()
            .any(|input| input.is_relayed_onward && input.partitions.is_some())
        {
            message.position = None;
        }
    }

    /// Identifies the source and partition that a message came from.
    pub(crate) fn channel_name(&self, message: &Message) -> Vec<u8> {
        let Some(input) = self.inputs.iter().find(|input| input.carries(message)) else {
            return Vec::new();
        };
        let partition = input.partition_of(message).unwrap_or_default();
        [input.origin.as_bytes(), partition.as_bytes()].join(&0_u8)
    }

    /// Emits a message on a branch.
    pub(crate) fn emit(&mut self, branch: &str, mut message: Message) {
        let branch = self
            .inputs
            .iter()
            .find(|input| input.is_relayed_onward && input.carries(&message))
            .map_or_else(
                || Text::from(branch),
                |input| input.relayed_branch(branch, &message),
            );

        // Clear the position: it was already accounted for when the operator consumed the input.
        message.position = None;
        message.set_resume_point(Some(StepOutput::new(self.step_id.clone(), branch)));
        self.out.push(message);
    }
}
