//! Stateful operators. Their state lives in the write-ahead log, and each message affects it
//! exactly once.
//!
//! The engine treats a stateful operator as a sink: it receives messages in log order and has a
//! cursor, a status and dead letters ([`runner`]). Its output is appended to the buffer and
//! continues through the graph downstream of the operator. A single atomic log write holds the
//! output, the state changes ([`store`]), the operator's progress, and its dead letters. A crash
//! therefore never causes a message to be counted twice or missed, and downstream sinks identify
//! the output by sequence number.

mod codec;
mod context;
mod decimal;
mod plan;
mod runner;
mod simulator;
mod store;
mod watermark;

use bytes::Bytes;
use hermod_sdk::{Message, Text, TransformError};

use crate::{
    envelope::{self, RowSchemaEncoding},
    wire::WireError,
};
pub(crate) use codec::{StateDecoder, StateEncoder};
pub(crate) use context::OperatorContext;
pub(crate) use decimal::ExactDecimal;
pub use plan::has_local_state;
pub(crate) use plan::{OperatorPlaceholder, StatefulStep, remove_stale_state};
pub(crate) use runner::{OperatorRunner, OperatorSetup, SuspendedOperator};
pub(crate) use simulator::OperatorSimulator;
use store::OperatorStateStore;
pub(crate) use watermark::EventTimeClock;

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

/// Converts a state snapshot from another node into a record of the operator's stream, marking all
/// messages of `buffer` before `next` as processed.
pub(crate) fn rebase_snapshot(
    snapshot: &Bytes,
    buffer: &Text,
    next: u64,
) -> Result<Vec<u8>, WireError> {
    let mut store = OperatorStateStore::default();
    store.apply(snapshot, 0)?;
    store.put(
        &[runner::PROGRESS_KEY],
        &runner::encode_progress(buffer, next),
    );
    Ok(store.snapshot())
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

    /// Advances the watermark to just before an upcoming message, which may close windows.
    fn observe(&self, message: &Message, cx: &mut OperatorContext<'_>) {
        let _ = (message, cx);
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
}
