//! The interface of stateful operators, and what they are built from: an ordered key-value
//! [`store`], a codec for its entries, an event-time watermark and exact decimals.
//!
//! Nothing here performs I/O. [`state`](crate::state) runs operators and persists their state.

mod codec;
mod context;
mod decimal;
mod input;
mod simulator;
mod store;
mod watermark;

use std::sync::Arc;

use bytes::Bytes;
use hermod_sdk::{Message, SinkRecord, Text, TransformError};

use crate::storage::envelope::{self, RowSchemaEncoding};

pub(crate) use codec::{StateDecoder, StateEncoder};
pub(crate) use context::{LATE, OperatorContext, OperatorTiming};
pub(crate) use decimal::ExactDecimal;
pub(crate) use input::{OperatorInput, OutputProgress, branch_name, label_side};
pub(crate) use simulator::OperatorSimulator;
pub(crate) use store::{OperatorStateStore, StateDelta};
pub(crate) use watermark::{ChannelClock, EventTimeClock, HELD_STATE_BYTES_MAX};

/// Serializes a message for storage in operator state.
pub(crate) fn encode_message(message: &Message) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(message.size() + 64);
    envelope::encode(message, None, RowSchemaEncoding::Inline, &mut bytes);
    bytes
}

/// Deserializes a message from operator state.
pub(crate) fn decode_message(bytes: &Bytes) -> Option<Message> {
    let envelope = envelope::decode(bytes, &|_| None).ok()?;
    Some(envelope.message)
}

/// Processing logic of a stateful operator.
pub(crate) trait StatefulOperator: Send + Sync {
    /// Processes a message.
    ///
    /// # Errors
    /// On failure, the message becomes a dead letter and its state changes are rolled back.
    fn process(
        &self,
        message: Message,
        desk: &mut OperatorContext<'_>,
    ) -> Result<(), TransformError>;

    /// Processes as many leading records as can be combined, and returns their number. This emits
    /// nothing, and changes the state as [`process`](Self::process) would.
    fn process_run(&self, records: &[SinkRecord], cx: &mut OperatorContext<'_>) -> usize {
        let _ = (records, cx);
        0
    }

    /// Returns the operator's clock, if it works in event time.
    fn clock(&self) -> Option<&EventTimeClock> {
        None
    }

    /// Returns whether the operator is a *relay*: each message that it emits stems from one input
    /// message, so that later watermarks can keep its inputs apart.
    fn is_relay(&self) -> bool {
        false
    }

    /// Returns by how long a relay delays every message.
    fn delay_ms(&self) -> i64 {
        0
    }

    /// Advances the watermark to just before an upcoming message, which may close windows.
    fn observe(&self, message: &Message, cx: &mut OperatorContext<'_>) {
        let _ = (message, cx);
    }

    /// Expires one entry that is overdue by the wall clock, although the backlog has not reached
    /// its time. Returns whether there was one. Called only at the limit of the state (I9).
    fn expire_overdue(&self, _: &mut OperatorContext<'_>) -> bool {
        false
    }

    /// Called after all messages derived from one input message have been processed.
    fn end_input_message(&self, cx: &mut OperatorContext<'_>) {
        let _ = cx;
    }

    /// Returns whether the output consists of rows of the input table, so that table events must be
    /// forwarded downstream.
    fn emits_table_rows(&self) -> bool {
        true
    }

    /// Performs a bounded amount of work that has become due. Returns whether more remains.
    fn advance_time(&self, cx: &mut OperatorContext<'_>) -> bool {
        let _ = cx;
        false
    }

    /// Emits a bounded amount of pending state at the end of input. Returns whether more remains.
    fn finish(&self, cx: &mut OperatorContext<'_>) -> bool {
        let _ = cx;
        false
    }

    /// Returns whether any messages are held until a fixed time, regardless of further input.
    fn has_delayed_messages(&self, cx: &OperatorContext<'_>) -> bool {
        let _ = cx;
        false
    }

    /// Returns the number of messages or open windows that are stored to be emitted later.
    fn held_messages(&self, store: &OperatorStateStore) -> u64 {
        let _ = store;
        0
    }
}

/// A stateful step of a compiled graph.
#[derive(Clone)]
pub(crate) struct StatefulStep {
    pub(crate) step_id: Text,
    pub(crate) kind: &'static str,
    pub(crate) logic: Arc<dyn StatefulOperator>,
    /// Labels of the outgoing edges.
    pub(crate) output_labels: Vec<Text>,
    pub(crate) inputs: Vec<OperatorInput>,
}
