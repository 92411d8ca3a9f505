//! The load transaction, in as few round trips as possible: one to lock the offset and start the
//! COPY, and one for the rows, the offset and the commit.

use std::{
    ops::Range,
    pin::{Pin, pin},
};

use bytes::Bytes;
use futures_util::SinkExt as _;
use hermod_connectors_kit::{
    offset::LockedSqlOffset,
    outcome::{
        RejectedSqlRecord, TransactionProgress, batch_outcome, offset_to_commit, seq_group_start,
    },
};
use hermod_connectors_sql::sink::{
    bisect::bisect, error::SqlTransactionError, fault::FaultAttribution, search::RejectionSearch,
};
use hermod_sdk::{Batch, ConnectorError, Position, SinkRecord, SinkWriteResult};
use tokio::task::yield_now;
use tokio_postgres::{CopyInSink, Error, Statement};

use super::parts::PgBatchParts;
use crate::{
    error::{connector_error, transaction_error},
    sink::{
        row::{EncodedCopyRows, MissingFields},
        session::{PgSinkSession, StagingStatements},
    },
};

/// Size of the chunks passed to the connection.
const CHUNK_BYTES: usize = 256 << 10;

impl PgSinkSession {
    /// Writes all records, or writes none and returns the rejection.
    pub(crate) async fn attempt_whole(
        &self,
        batch: &Batch,
        staged: Option<&StagingStatements>,
    ) -> Result<SinkWriteResult, SqlTransactionError> {
        let copy = staged.map_or(&self.copy, |staged| &staged.copy);
        let records: Vec<&SinkRecord> = batch.records.iter().collect();
        // Usually no record has been written before, so encode them all while the server starts the
        // transaction.
        let encoded_early = async {
            yield_now().await;
            self.encode(&records, staged.is_some())
        };
        let (offset, copy, encoded_early) =
            tokio::join!(biased; self.begin(batch), self.copy_in(copy), encoded_early);
        let offset = offset?;
        let mut copy = pin!(copy?);
        let unwritten = offset.unwritten(batch);
        let (rows, rejected) = if unwritten.len() == records.len() {
            encoded_early
        } else {
            self.encode(&unwritten, staged.is_some())
        };
        if staged.is_none() && rows.missing == MissingFields::Default {
            send_copy_data(copy.as_mut(), Bytes::new())
                .await
                .map_err(transaction_error)?;
            return Err(SqlTransactionError::NeedsFallback);
        }
        let progress = TransactionProgress {
            count: rows.len(),
            rejected,
        };
        let bytes = rows.slice(0..rows.len());
        let Some((last, position)) = offset_to_commit(batch, offset.last, &unwritten, &progress)
        else {
            send_copy_data(copy.as_mut(), Bytes::new())
                .await
                .map_err(transaction_error)?;
            self.client
                .batch_execute("ROLLBACK")
                .await
                .map_err(transaction_error)?;
            return Ok(batch_outcome(batch, offset.last, &progress));
        };
        let (delete, merge) = staged.map_or((None, None), |staged| staged.statements_for(&rows));
        // Pipelined. If one statement fails, the rest fail too, and the commit becomes a rollback.
        let (copied, deleted, merged, committed) = tokio::join!(
            biased;
            send_copy_data(copy.as_mut(), bytes),
            self.run(delete),
            self.run(merge),
            self.commit(batch, last, position),
        );
        copied.map_err(transaction_error)?;
        deleted.map_err(transaction_error)?;
        merged.map_err(transaction_error)?;
        committed?;
        Ok(batch_outcome(batch, offset.last, &progress))
    }

    /// Writes the records that precede the one that the server rejects.
    pub(crate) async fn attempt_narrow(
        &self,
        batch: &Batch,
        fault_attribution: &mut FaultAttribution,
        search: RejectionSearch,
    ) -> Result<SinkWriteResult, SqlTransactionError> {
        let offset = self.begin(batch).await?;
        let unwritten = offset.unwritten(batch);
        let staged = self.staged.is_some();
        let (rows, rejected) = self.encode(&unwritten, staged);
        // A deferred constraint would fail only at commit, without identifying the row.
        self.client
            .batch_execute("SET CONSTRAINTS ALL IMMEDIATE")
            .await
            .map_err(transaction_error)?;
        let mut parts = PgBatchParts {
            session: self,
            records: &unwritten,
            rows: &rows,
            staged,
        };
        let progress = match bisect(&mut parts, &unwritten, fault_attribution, search).await? {
            Some(progress) => progress,
            None => TransactionProgress {
                count: rows.len(),
                rejected,
            },
        };
        match offset_to_commit(batch, offset.last, &unwritten, &progress) {
            Some((last, position)) => self.commit(batch, last, position).await?,
            None => self
                .client
                .batch_execute("ROLLBACK")
                .await
                .map_err(transaction_error)?,
        }
        Ok(batch_outcome(batch, offset.last, &progress))
    }

    /// Starts a transaction and locks the offset row.
    async fn begin(&self, batch: &Batch) -> Result<LockedSqlOffset, SqlTransactionError> {
        let owner = (&*self.workflow, &*self.sink);
        Ok(self
            .offset_statements
            .begin(&self.client, owner, batch)
            .await?)
    }

    /// Updates the offset in the same transaction as the data, and commits.
    async fn commit(
        &self,
        batch: &Batch,
        last: u64,
        position: Option<&Position>,
    ) -> Result<(), SqlTransactionError> {
        let owner = (&*self.workflow, &*self.sink);
        let statements = &self.offset_statements;
        statements
            .commit(&self.client, owner, batch, last, position)
            .await
    }

    /// Starts a COPY. No row has been sent yet, so any error concerns the table. After an error the
    /// driver is out of sync with the server, so the connection cannot be reused.
    async fn copy_in(&self, statement: &Statement) -> Result<CopyInSink<Bytes>, ConnectorError> {
        let started = self.client.copy_in(statement).await;
        started.map_err(connector_error)
    }

    async fn run(&self, statement: Option<&Statement>) -> Result<(), Error> {
        if let Some(statement) = statement {
            self.client.execute(statement, &[]).await?;
        }
        Ok(())
    }

    /// Encodes the records up to the first one that cannot be encoded, excluding any that share its
    /// sequence number.
    fn encode(
        &self,
        unwritten: &[&SinkRecord],
        staged: bool,
    ) -> (EncodedCopyRows, Option<RejectedSqlRecord>) {
        let (mut rows, reason) = EncodedCopyRows::encode(&self.target, unwritten, staged);
        let index = rows.len();
        let rejected = reason.map(|reason| RejectedSqlRecord { index, reason });
        if rejected.is_some() {
            rows.truncate(seq_group_start(unwritten, index));
        }
        (rows, rejected)
    }

    /// Writes a range of rows in the open transaction.
    pub(crate) async fn write_part(
        &self,
        rows: &EncodedCopyRows,
        part: Range<usize>,
        staged: bool,
    ) -> Result<(), SqlTransactionError> {
        let staged = self.staged.as_ref().filter(|_| staged);
        let copy = staged.map_or(&self.copy, |staged| &staged.copy);
        let mut copy = pin!(self.copy_in(copy).await?);
        send_copy_data(copy.as_mut(), rows.slice(part))
            .await
            .map_err(transaction_error)?;
        if let Some(staged) = staged {
            let (delete, merge) = staged.statements_for(rows);
            self.run(delete).await.map_err(transaction_error)?;
            self.run(merge).await.map_err(transaction_error)?;
        }
        Ok(())
    }
}

/// Sends the rows of a COPY and finishes it.
pub(crate) async fn send_copy_data(
    mut copy: Pin<&mut CopyInSink<Bytes>>,
    mut bytes: Bytes,
) -> Result<(), Error> {
    while !bytes.is_empty() {
        let chunk = bytes.split_to(bytes.len().min(CHUNK_BYTES));
        copy.feed(chunk).await?;
    }
    copy.finish().await?;
    Ok(())
}
