//! Batches messages and sends them to the source's reader.

use std::{mem::replace, sync::Arc};

use hermod_connectors_kit::connection::message_queue::PositionedMessages;
use hermod_sdk::{ConnectorError, Message, Position, internal::SnapshotEnds};
use tokio::sync::mpsc::Sender;

use super::position::{MysqlCdcPosition, MysqlSnapshotProgress, pages};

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
    /// At the previous message's position, but further into the same table's snapshot.
    InSnapshot {
        /// Number of rows that the snapshot has read.
        rows: u64,
        /// The row's key, as SQL literals.
        after: Vec<String>,
    },
    /// Inside a transaction that starts at the last position.
    InTransaction {
        /// The transaction's start position, unless it was already reported.
        transaction_start: Option<Arc<MysqlCdcPosition>>,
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
    messages: PositionedMessages<BinlogResumePoint>,
    generation: u64,
    /// The last reported position.
    last_position: Option<Arc<MysqlCdcPosition>>,
    pub(crate) snapshot_ends: SnapshotEnds,
}

impl BinlogOutput {
    pub(crate) fn new(sender: Sender<BinlogOutputResult>, generation: u64) -> Self {
        Self {
            sender,
            messages: PositionedMessages::default(),
            generation,
            last_position: None,
            snapshot_ends: SnapshotEnds::current(),
        }
    }

    /// Returns whether this is the last reported position.
    #[inline]
    pub(crate) fn is_at(&self, position: &MysqlCdcPosition) -> bool {
        let mut last = self.last_position.iter();
        last.any(|last| last.at == position.at && last.file == position.file)
    }

    /// Adds a message from inside a transaction, with the number of completed events and of
    /// messages from the next event. `transaction_start` is `None` if that position was already
    /// reported.
    #[inline]
    pub(crate) fn push(
        &mut self,
        message: Message,
        events: u64,
        rows: u64,
        transaction_start: Option<MysqlCdcPosition>,
    ) {
        let transaction_start = transaction_start.map(Arc::new);
        if transaction_start.is_some() {
            self.last_position.clone_from(&transaction_start);
        }
        let resume_point = BinlogResumePoint::InTransaction {
            transaction_start,
            events,
            rows,
        };
        self.messages.push(message, resume_point);
    }

    /// Adds a row after which the source can resume. The position is encoded into the message if
    /// `attach_position` is set.
    pub(crate) fn push_at(
        &mut self,
        mut message: Message,
        mut position: MysqlCdcPosition,
        attach_position: bool,
    ) {
        if attach_position {
            position = attach(&mut message, self.generation, position);
        }
        let resume_point = BinlogResumePoint::Position(self.set_last_position(position));
        self.messages.push(message, resume_point);
    }

    /// Adds a snapshot row that directly follows another of its chunk, without copying the position.
    pub(crate) fn push_next_row(&mut self, message: Message, progress: &MysqlSnapshotProgress) {
        let resume_point = BinlogResumePoint::InSnapshot {
            rows: progress.rows,
            after: progress.after.clone(),
        };
        self.messages.push(message, resume_point);
    }

    /// Marks the last message as the end of its transaction. Only that message carries a position,
    /// so batches cut at a position contain whole transactions.
    pub(crate) fn end_transaction(&mut self, mut position: MysqlCdcPosition) {
        if let Some((message, _)) = self.messages.last_mut() {
            position = attach(message, self.generation, position);
        }
        let position = self.set_last_position(position);
        if let Some((_, resume_point)) = self.messages.last_mut() {
            *resume_point = BinlogResumePoint::Position(position);
        }
    }

    fn set_last_position(&mut self, position: MysqlCdcPosition) -> Arc<MysqlCdcPosition> {
        let position = Arc::new(position);
        self.last_position = Some(Arc::clone(&position));
        position
    }

    pub(crate) fn is_full(&self) -> bool {
        self.messages.len() > MAX_BATCH_MESSAGES || self.messages.bytes() > MAX_BATCH_BYTES
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.messages.is_empty()
    }

    #[cfg(test)]
    pub(crate) fn len(&self) -> usize {
        self.messages.len()
    }

    /// Sends the buffered messages. While a transaction is open, its latest message is held back
    /// because it may turn out to be the last.
    pub(crate) async fn send(&mut self, in_transaction: bool) -> Result<(), BinlogOutputClosed> {
        let withheld = if in_transaction {
            self.messages.split_last()
        } else {
            PositionedMessages::default()
        };
        let empty =
            PositionedMessages::with_capacity(self.messages.len().min(MAX_BATCH_MESSAGES) + 1);
        let batch = replace(&mut self.messages, empty);
        self.messages.append(withheld);
        if batch.is_empty() {
            return Ok(());
        }
        self.send_item(Ok(BinlogOutputItem::Messages(batch))).await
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

    /// Discards the buffered messages of an incomplete transaction.
    pub(crate) fn discard_incomplete(&mut self) {
        let is_boundary = |resume_point: &BinlogResumePoint| {
            !matches!(resume_point, BinlogResumePoint::InTransaction { .. })
        };
        self.messages.truncate_after(is_boundary);
        self.last_position = None;
    }

    /// Sends all complete transactions, followed by the error that ends the source.
    pub(crate) async fn fail(mut self, error: ConnectorError) {
        self.discard_incomplete();
        if self.send(false).await.is_ok() {
            // If the receiver is gone, there is nobody to report the error to.
            self.send_item(Err(error)).await.ok();
        }
    }

    async fn send_item(&mut self, item: BinlogOutputResult) -> Result<(), BinlogOutputClosed> {
        self.sender.send(item).await.map_err(|_| BinlogOutputClosed)
    }
}

/// Encodes a position into a message, and hands it back. If it needs pages, the message gets a position
/// without a body, which the reader replaces: only that knows which pages it has handed out.
fn attach(message: &mut Message, generation: u64, position: MysqlCdcPosition) -> MysqlCdcPosition {
    let (encoded, position) = pages::encode_whole(generation, position);
    message.position = encoded.or_else(|| {
        Some(Position::part_tombstone(
            generation,
            Position::detail_name(0),
        ))
    });
    position
}
