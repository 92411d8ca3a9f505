//! Runs a stateful operator entirely in memory, for tests and dry runs.

use hermod_sdk::{Message, Text, TransformError};

use super::{OperatorContext, OperatorStateStore, StatefulStep, context::OperatorTiming};

/// An operator with in-memory state and output.
pub(crate) struct OperatorSimulator<'a> {
    operator: &'a StatefulStep,
    name: Text,
    store: OperatorStateStore,
    out: Vec<Message>,
    /// The simulated time.
    pub(crate) timing: OperatorTiming,
}

impl<'a> OperatorSimulator<'a> {
    pub(crate) fn new(operator: &'a StatefulStep, now_ms: i64) -> Self {
        Self {
            operator,
            name: operator.step_id.clone(),
            store: OperatorStateStore::new(0),
            out: Vec::new(),
            timing: OperatorTiming {
                now_ms,
                opened_at: now_ms,
                idle_ms: None,
                ingested_at: now_ms,
            },
        }
    }

    fn with_context<T>(&mut self, action: impl FnOnce(&mut OperatorContext<'_>) -> T) -> T {
        action(&mut OperatorContext {
            may_pack_keys: true,
            store: &mut self.store,
            out: &mut self.out,
            step_id: &self.operator.step_id,
            id_prefix: &self.name,
            output_labels: &self.operator.output_labels,
            write_bytes_max: usize::MAX,
            timing: self.timing,
            inputs: &self.operator.inputs,
            late_events: &mut 0,
        })
    }

    /// Returns the number of state entries.
    #[cfg(test)]
    pub(crate) fn entries(&self) -> usize {
        self.store.len()
    }

    /// Stores a state entry, as an earlier version would have.
    #[cfg(test)]
    pub(crate) fn put(&mut self, key: super::StateEncoder, value: super::StateEncoder) {
        self.store.put(&key.into_bytes(), &value.into_bytes());
    }

    /// Swaps in a differently configured operator, keeping the state.
    #[cfg(test)]
    pub(crate) fn reconfigure(&mut self, operator: &'a StatefulStep) {
        self.operator = operator;
    }

    /// Processes a message, advances time, and returns the output.
    #[cfg(test)]
    pub(crate) fn process(&mut self, message: Message) -> Result<Vec<Message>, TransformError> {
        self.process_part(message)?;
        Ok(self.end_input_message())
    }

    #[cfg(test)]
    pub(crate) fn process_run(&mut self, records: &[hermod_sdk::SinkRecord]) -> usize {
        let logic = self.operator.logic.clone();
        self.with_context(|cx| logic.process_run(records, cx))
    }

    #[cfg(test)]
    pub(crate) fn snapshot(&self) -> Vec<u8> {
        self.store.snapshot()
    }

    /// Processes one of several messages derived from the same input message.
    pub(crate) fn process_part(&mut self, message: Message) -> Result<(), TransformError> {
        let (logic, output_len) = (self.operator.logic.clone(), self.out.len());
        self.store.begin_transaction();
        let result = self.with_context(|cx| logic.process(message, cx));
        if result.is_ok() {
            self.store.commit();
        } else {
            self.store.rollback();
            self.out.truncate(output_len);
        }
        result
    }

    /// Completes the current input message, advances time, and returns the output.
    pub(crate) fn end_input_message(&mut self) -> Vec<Message> {
        let logic = self.operator.logic.clone();
        self.with_context(|cx| logic.end_input_message(cx));
        self.advance_time()
    }

    /// Advances time and returns the output.
    pub(crate) fn advance_time(&mut self) -> Vec<Message> {
        let logic = self.operator.logic.clone();
        while self.with_context(|cx| logic.advance_time(cx)) {}
        std::mem::take(&mut self.out)
    }

    #[cfg(test)]
    pub(crate) fn expire_overdue(&mut self) -> bool {
        let logic = self.operator.logic.clone();
        self.with_context(|cx| logic.expire_overdue(cx))
    }

    /// Signals the end of input, advances time to the far future, and returns the output.
    pub(crate) fn finish(&mut self) -> Vec<Message> {
        let logic = self.operator.logic.clone();
        while self.with_context(|cx| logic.finish(cx)) {}
        self.timing.now_ms = i64::MAX / 4;
        self.advance_time()
    }
}
