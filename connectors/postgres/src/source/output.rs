//! Batches decoded messages and sends them to the source's reader.

use std::{mem::replace, sync::Arc};

use hermod_connectors_kit::connection::message_queue::PositionedMessages;
use hermod_sdk::{ConnectorError, Message, internal::SnapshotEnds};

use super::{
    position::{PgCdcOffset, PostgresCdcPosition, pages},
    queue::{ByteQueueClosed, ByteQueueSender},
};

/// Maximum number of messages per batch.
const MESSAGES_MAX: usize = 1024;
/// Size at which a batch is sent, so that it fits into a single read. One message alone may exceed
/// it.
const BYTES_MAX: usize = 768 << 10;

/// A batch of ordered messages. An empty batch only advances the position.
#[derive(Debug)]
pub(crate) struct PgCdcBatch {
    pub(crate) messages: PositionedMessages<PgCdcOffset>,
    /// The part of the position that all its messages share.
    pub(crate) base: Arc<PostgresCdcPosition>,
    /// The source's offset after the batch.
    pub(crate) end: PgCdcOffset,
    /// Number of snapshot requests that its position accounts for.
    pub(crate) accepted_requests: u64,
}

/// An item of the output queue. The first error ends the output.
pub(crate) type PgCdcBatchResult = Result<PgCdcBatch, ConnectorError>;

/// The receiver of the output was dropped.
#[derive(Debug)]
pub(crate) struct CdcOutputClosed;

impl From<ByteQueueClosed> for CdcOutputClosed {
    fn from(_: ByteQueueClosed) -> Self {
        Self
    }
}

/// Collects messages and sends them in batches.
pub(crate) struct PgCdcOutput {
    sender: ByteQueueSender<PgCdcBatchResult>,
    messages: PositionedMessages<PgCdcOffset>,
    base: Arc<PostgresCdcPosition>,
    generation: u64,
    /// Number of snapshot requests that the base position accounts for.
    pub(crate) accepted_requests: u64,
    pub(crate) snapshot_ends: SnapshotEnds,
}

impl PgCdcOutput {
    pub(crate) fn new(
        sender: ByteQueueSender<PgCdcBatchResult>,
        base: PostgresCdcPosition,
        generation: u64,
    ) -> Self {
        Self {
            sender,
            messages: PositionedMessages::default(),
            base: Arc::new(base),
            generation,
            accepted_requests: 0,
            snapshot_ends: SnapshotEnds::current(),
        }
    }

    pub(crate) fn base(&self) -> &PostgresCdcPosition {
        &self.base
    }

    /// Sets the shared part of the position, starting with the next batch sent.
    pub(crate) fn set_base(&mut self, base: PostgresCdcPosition) {
        self.base = Arc::new(base);
    }

    #[inline]
    pub(crate) fn push(&mut self, message: Message, offset: PgCdcOffset) {
        self.messages.push(message, offset);
    }

    pub(crate) fn is_full(&self) -> bool {
        self.messages.len() > MESSAGES_MAX || self.messages.bytes() > BYTES_MAX
    }

    /// Marks the last message as the end of a transaction, if its offset is `from`. Only such
    /// messages carry a position, so resuming from one never splits a transaction.
    pub(crate) fn try_mark_boundary(&mut self, from: PgCdcOffset, to: PgCdcOffset) -> bool {
        let is_last = self.messages.last_position() == Some(&from);
        if is_last {
            self.mark_boundary(to);
        }
        is_last
    }

    /// Sets the position of the last message, whatever its offset was.
    pub(crate) fn mark_boundary(&mut self, to: PgCdcOffset) {
        if let Some((message, offset)) = self.messages.last_mut() {
            *offset = to;
            let position = self.base.with_offset(to);
            message.position = Some(pages::encode_whole(self.generation, position));
        }
    }

    /// Sends the buffered messages. Inside a transaction the last one is held back, because it may
    /// turn out to end the transaction.
    pub(crate) async fn send(&mut self, in_transaction: bool) -> Result<(), CdcOutputClosed> {
        let held_back = if in_transaction {
            self.messages.split_last()
        } else {
            PositionedMessages::default()
        };
        let next_batch =
            PositionedMessages::with_capacity(self.messages.len().min(MESSAGES_MAX) + 1);
        let messages = replace(&mut self.messages, next_batch);
        self.messages.append(held_back);
        self.forward(messages).await
    }

    /// Sends messages that were collected elsewhere.
    pub(crate) async fn forward(
        &mut self,
        messages: PositionedMessages<PgCdcOffset>,
    ) -> Result<(), CdcOutputClosed> {
        match messages.last_position() {
            Some(&end) => self.send_batch(messages, end).await,
            None => Ok(()),
        }
    }

    /// Buffers messages that were collected elsewhere.
    pub(crate) fn append(&mut self, messages: PositionedMessages<PgCdcOffset>) {
        self.messages.append(messages);
    }

    /// Sends a position without messages.
    pub(crate) async fn send_position(&mut self, end: PgCdcOffset) -> Result<(), CdcOutputClosed> {
        self.send_batch(PositionedMessages::default(), end).await
    }

    async fn send_batch(
        &mut self,
        messages: PositionedMessages<PgCdcOffset>,
        end: PgCdcOffset,
    ) -> Result<(), CdcOutputClosed> {
        let base = Arc::clone(&self.base);
        let bytes = messages.bytes();
        let batch = PgCdcBatch {
            messages,
            base,
            end,
            accepted_requests: self.accepted_requests,
        };
        Ok(self.sender.send(Ok(batch), bytes).await?)
    }

    /// Sends the error that stops the source.
    pub(crate) async fn fail(self, error: ConnectorError) {
        // Ignore the send error if the receiver is gone.
        self.sender.send(Err(error), 0).await.ok();
    }
}

/// The reason a snapshot or the decoder stopped.
pub(crate) enum CdcStopReason {
    /// The receiver of the output was dropped.
    OutputClosed,
    Error(ConnectorError),
}

impl From<CdcOutputClosed> for CdcStopReason {
    fn from(_: CdcOutputClosed) -> Self {
        Self::OutputClosed
    }
}

impl From<ConnectorError> for CdcStopReason {
    fn from(error: ConnectorError) -> Self {
        Self::Error(error)
    }
}
