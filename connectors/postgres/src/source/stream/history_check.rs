//! Notices a server that has gone back in time, even if its WAL has since passed the position (I17).
//!
//! A restored slot is as old as the backup, so it can be read again up to the position. In the same
//! history, that part ends with the transaction that the position names. Nothing is confirmed meanwhile.

use std::sync::Arc;

use hermod_sdk::ConnectorError;

use super::receiver::{self, BackendFrameIter, FrameChunkResult, stream_ended};
use crate::source::{
    client::{
        connection::{PgWireConnection, StreamChunk},
        error::PgErrorResponse,
    },
    codec::pgoutput::{PgoutputEvent, ReplicationMessage, parse_event, parse_replication_message},
    error::{parse_error, rollback_gap, stream_error},
    position::{PostgresCdcPosition, history::HistoryMark, lsn::Lsn},
    progress::ReplicationProgress,
    queue::{ByteQueueReceiver, queue},
};

/// The size of the header of `XLogData`, which precedes a change.
const HEADER_BYTES: usize = 25;

/// Returns whether a `pgoutput` message changes rows. Whether other transactions are sent depends on the version.
#[inline]
pub(super) fn is_row_change(change: &[u8]) -> bool {
    matches!(change.first(), Some(b'I' | b'U' | b'D' | b'T'))
}

/// Compares the stream from a position's last transaction on with that position.
pub(super) struct HistoryCheck {
    last: HistoryMark,
    /// The first LSN that the position says nothing about.
    end: Lsn,
    /// Whether the last transaction is yet to come.
    is_awaited: bool,
    /// The transaction being read, until it has shown a row change.
    current: Option<HistoryMark>,
}

impl HistoryCheck {
    /// Returns `None` if the slot's confirmed LSN already shows that the server has the position's history.
    pub(super) fn new(position: &PostgresCdcPosition, confirmed: Lsn) -> Option<Self> {
        let last = position.history()?;
        let end = position
            .lsn
            .max(Lsn(last.commit.0 + u64::from(last.has_transaction())));
        (confirmed.max(last.commit) < end).then_some(Self {
            last,
            end,
            is_awaited: last.has_transaction(),
            current: None,
        })
    }

    pub(super) fn start(&self) -> Lsn {
        self.last.commit
    }

    /// Reads a stream that was requested from [`start`](Self::start) while its slot was at `confirmed`, and closes it.
    pub(super) async fn run(
        mut self,
        connection: PgWireConnection,
        confirmed: Lsn,
    ) -> Result<(), ConnectorError> {
        self.is_awaited &= confirmed <= self.last.commit;
        let (sender, frames) = queue(2, 1 << 20);
        let unconfirmed = Arc::new(ReplicationProgress::default());
        let reading = async {
            let result = self.read(frames).await;
            unconfirmed.stop();
            result
        };
        tokio::join!(
            reading,
            receiver::run(connection, Arc::clone(&unconfirmed), sender)
        )
        .0
    }

    async fn read(
        &mut self,
        mut frames: ByteQueueReceiver<FrameChunkResult>,
    ) -> Result<(), ConnectorError> {
        // The start of a long frame, until it shows the kind of its change.
        let mut header: Option<Vec<u8>> = None;
        loop {
            match frames.recv().await.ok_or_else(stream_ended)?? {
                StreamChunk::Frames(chunk) => {
                    for (tag, body) in BackendFrameIter(&chunk) {
                        if self.handle_frame(tag, body)? {
                            return Ok(());
                        }
                    }
                }
                StreamChunk::LongFrame { .. } => header = Some(Vec::new()),
                StreamChunk::LongFramePart(part) => {
                    if let Some(header) = &mut header {
                        header.extend(part.iter().take(HEADER_BYTES + 1));
                    }
                    if let Some(header) = header.take_if(|header| header.len() > HEADER_BYTES)
                        && self.handle_change(&header[HEADER_BYTES..])?
                    {
                        return Ok(());
                    }
                }
            }
        }
    }

    /// Returns whether the history is proven, as do the following functions.
    fn handle_frame(&mut self, tag: u8, body: &[u8]) -> Result<bool, ConnectorError> {
        match tag {
            b'd' => match parse_replication_message(body).map_err(parse_error)? {
                ReplicationMessage::Keepalive { end, .. } => self.reach(end),
                ReplicationMessage::XLogData(change) => self.handle_change(change),
            },
            b'E' => Err(stream_error(&PgErrorResponse::parse(body))),
            b'N' | b'S' => Ok(false),
            _ => Err(stream_ended()),
        }
    }

    fn handle_change(&mut self, change: &[u8]) -> Result<bool, ConnectorError> {
        if change.first() == Some(&b'B')
            && let PgoutputEvent::Begin(begin) = parse_event(change).map_err(parse_error)?
        {
            self.current = Some(self.last.of_transaction(
                begin.commit,
                begin.transaction,
                begin.time,
            ));
            return self.reach(begin.commit);
        }

        match self.current.take_if(|_| is_row_change(change)) {
            Some(current) if current == self.last => {
                self.is_awaited = false;
                self.reach(Lsn(current.commit.0 + 1))
            }
            Some(current) => {
                Err(self.gap(format!("has another transaction at `{}`", current.commit)))
            }
            None => Ok(false),
        }
    }

    fn reach(&self, lsn: Lsn) -> Result<bool, ConnectorError> {
        if lsn >= self.end && self.is_awaited {
            return Err(self.gap(format!("lacks the transaction at `{}`", self.last.commit)));
        }
        Ok(lsn >= self.end)
    }

    fn gap(&self, finding: impl std::fmt::Display) -> ConnectorError {
        rollback_gap(format!(
            "changes were captured up to `{}`, but the server now {finding}: it was restored from a backup",
            self.end
        ))
    }
}
