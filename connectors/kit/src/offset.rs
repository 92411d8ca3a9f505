//! Committed offsets, stored as one row per workflow, sink and stream in the `hermod_tokens` table.
//!
//! A row holds the epoch of the lease under which the stream is written, the last sequence number
//! written, and the source position after it. The row is locked and updated in the same transaction
//! as the data, so it reflects exactly what the tables contain. The epoch is used only for fencing
//! and the sequence only for skipping duplicates; they are never compared as a pair. The row with
//! an empty stream name is the fence for the whole sink (I5), and stores table
//! origins in place of a position. Rows whose sink is `table:…` store the state of a target table.

use hermod_sdk::{Batch, ConnectorError, ErrorKind, SinkRecord};

/// Name of the offset table.
pub const OFFSET_TABLE: &str = "hermod_tokens";

/// The contents of a stream's locked offset row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LockedSqlOffset {
    /// The last sequence number written.
    pub last: Option<u64>,
}

impl LockedSqlOffset {
    /// Reads the epoch and sequence number of a locked row, and fails if this writer is fenced.
    pub fn from_row(
        row: Option<(i64, Option<i64>)>,
        stream: &str,
        epoch: u64,
    ) -> Result<Self, ConnectorError> {
        // I5: a writer is stale if its row is missing or has a higher epoch.
        let Some((row_epoch, last)) = row else {
            let message = format!(
                "the offset table has no row for stream `{stream}`: a newer owner has taken \
                 over, or the table was truncated or dropped; the row is recreated on the next \
                 start"
            );
            return Err(ConnectorError::new(ErrorKind::Fenced, message));
        };
        let row_epoch = from_db_integer(row_epoch)?;
        if row_epoch > epoch {
            return Err(fenced(stream, row_epoch, epoch));
        }
        Ok(Self {
            last: last.map(from_db_integer).transpose()?,
        })
    }

    /// Returns the records of a batch that have not been written yet.
    pub fn unwritten<'a>(&self, batch: &'a Batch) -> Vec<&'a SinkRecord> {
        let is_new = |record: &&SinkRecord| self.last.is_none_or(|last| record.seq > last);
        batch.records.iter().filter(is_new).collect()
    }
}

/// Returns the error for a writer whose epoch is older than the stored one.
pub fn fenced(stream: &str, row_epoch: u64, own_epoch: u64) -> ConnectorError {
    let subject = if stream.is_empty() {
        "the sink".to_owned()
    } else {
        format!("stream `{stream}`")
    };
    let message = format!(
        "{subject} is owned at epoch {row_epoch}, but this writer has epoch {own_epoch}: a \
         newer owner has taken over"
    );
    ConnectorError::new(ErrorKind::Fenced, message)
}

/// Converts a number to the signed integer that the database stores.
pub fn to_db_integer(number: u64) -> Result<i64, ConnectorError> {
    i64::try_from(number).map_err(|_| {
        let message = format!("{number} is too large for the offset table");
        ConnectorError::new(ErrorKind::Internal, message)
    })
}

/// Converts a stored integer back, and fails if it is negative.
pub fn from_db_integer(stored: i64) -> Result<u64, ConnectorError> {
    u64::try_from(stored).map_err(|_| {
        let message = format!("the offset table contains the invalid value {stored}");
        ConnectorError::new(ErrorKind::Corrupt, message)
    })
}
