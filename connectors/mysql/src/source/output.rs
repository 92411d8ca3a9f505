//! Batches messages and sends them to the source's reader.

use std::{mem::replace, sync::Arc};

use hermod_connectors_kit::connection::message_queue::PositionedMessages;
use hermod_sdk::{ConnectorError, Message, Position};
use tokio::sync::mpsc::Sender;

use super::position::MysqlCdcPosition;

/// Maximum number of messages per batch.
const MAX_BATCH_MESSAGES: usize = 1024;
/// Size in bytes at which a batch is sent, so that one read can consume it. A single message may
/// exceed it.
const MAX_BATCH_BYTES: usize = 768 << 10;

/// Where the source resumes after a message.
#[derive(Clone, Debug)]
pub(crate) enum BinlogResumePoint {
    /// At a complete position.
    Position(Arc<MysqlCdcPosition>),
    /// Inside a transaction that starts at the last position.
    InTransaction {
        /// The transaction's start position, unless it was already reported.
        from: Option<Arc<MysqlCdcPosition>>,
        /// Number of completed row events.
        events: u64,
        /// Number of messages emitted from the next event.
        rows: u64,
    },
}

/// An item in the ordered output stream.
#[derive(Debug)]
pub(crate) enum BinlogOutputItem {
    Messages(PositionedMessages<BinlogResumePoint>),
    /// The position advanced past events that produced no messages.
    Position(Arc<MysqlCdcPosition>),
}

/// An output item, or the error that ends the stream.
pub(crate) type BinlogOutputResult = Result<BinlogOutputItem, ConnectorError>;

/// The receiver was dropped.
#[derive(Debug)]
pub(crate) struct BinlogOutputClosed;

/// Collects messages and sends them in batches.
pub(crate) struct BinlogOutput {
    sender: Sender<BinlogOutputResult>,
    steps: PositionedMessages<BinlogResumePoint>,
    generation: u64,
    /// The last reported position.
    last: Option<Arc<MysqlCdcPosition>>,
}

impl BinlogOutput {
    pub(crate) fn new(sender: Sender<BinlogOutputResult>, generation: u64) -> Self {
        Self {
            sender,
            steps: PositionedMessages::default(),
            generation,
            last: None,
        }
    }

    /// Returns whether this is the last reported position.
    #[inline]
    pub(crate) fn is_at(&self, position: &MysqlCdcPosition) -> bool {
        let mut last = self.last.iter();
        last.any(|last| last.at == position.at && last.file == position.file)
    }

    /// Adds a message from inside a transaction, with the number of completed events and of
    /// messages from the next event. `from` is the transaction's start position, unless it was
    /// already reported.
    #[inline]
    pub(crate) fn push(
        &mut self,
        message: Message,
        (events, rows): (u64, u64),
        from: Option<MysqlCdcPosition>,
    ) {
        let from = from.map(Arc::new);
        if from.is_some() {
            self.last.clone_from(&from);
        }
        let resume_point = BinlogResumePoint::InTransaction { from, events, rows };
        self.steps.push(message, resume_point);
    }

    /// Adds a row after which the source can resume. The position is encoded into the message if
    /// `is_marked` is set.
    pub(crate) fn push_at(
        &mut self,
        mut message: Message,
        position: MysqlCdcPosition,
        is_marked: bool,
    ) {
        if is_marked {
            message.position = Some(Position::encode(self.generation, &position));
        }
        let resume_point = BinlogResumePoint::Position(self.set_last_position(position));
        self.steps.push(message, resume_point);
    }

    /// Marks the last message as the end of its transaction. Only that message carries a position,
    /// so batches cut at a position contain whole transactions.
    pub(crate) fn end_transaction(&mut self, position: MysqlCdcPosition) {
        let position = self.set_last_position(position);
        if let Some((message, resume_point)) = self.steps.last_mut() {
            message.position = Some(Position::encode(self.generation, &*position));
            *resume_point = BinlogResumePoint::Position(position);
        }
    }

    fn set_last_position(&mut self, position: MysqlCdcPosition) -> Arc<MysqlCdcPosition> {
        let position = Arc::new(position);
        self.last = Some(Arc::clone(&position));
        position
    }

    pub(crate) fn is_full(&self) -> bool {
        self.steps.len() > MAX_BATCH_MESSAGES || self.steps.bytes() > MAX_BATCH_BYTES
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.steps.is_empty()
    }

    #[cfg(test)]
    pub(crate) fn len(&self) -> usize {
        self.steps.len()
    }

    /// Sends the buffered messages. While a transaction is open, its latest message is held back
    /// because it may turn out to be the last.
    pub(crate) async fn send(&mut self, is_open: bool) -> Result<(), BinlogOutputClosed> {
        let withheld = if is_open {
            self.steps.split_last()
        } else {
            PositionedMessages::default()
        };
        let empty = PositionedMessages::with_capacity(self.steps.len().min(MAX_BATCH_MESSAGES) + 1);
        let steps = replace(&mut self.steps, empty);
        self.steps.append(withheld);
        if steps.is_empty() {
            return Ok(());
        }
        self.send_item(Ok(BinlogOutputItem::Messages(steps))).await
    }

    /// Sends a position without messages.
    pub(crate) async fn send_position(
        &mut self,
        position: MysqlCdcPosition,
    ) -> Result<(), BinlogOutputClosed> {
        let position = self.set_last_position(position);
        self.send_item(Ok(BinlogOutputItem::Position(position)))
            .await
    }

    /// Sends all complete transactions, followed by the error that ends the source.
    pub(crate) async fn fail(mut self, error: ConnectorError) {
        let is_boundary = |resume_point: &BinlogResumePoint| {
            matches!(resume_point, BinlogResumePoint::Position(_))
        };
        self.steps.truncate_after(is_boundary);
        if self.send(false).await.is_ok() {
            // If the receiver is gone, there is nobody to report the error to.
            self.send_item(Err(error)).await.ok();
        }
    }

    async fn send_item(&mut self, batch: BinlogOutputResult) -> Result<(), BinlogOutputClosed> {
        self.sender
            .send(batch)
            .await
            .map_err(|_| BinlogOutputClosed)
    }
}
