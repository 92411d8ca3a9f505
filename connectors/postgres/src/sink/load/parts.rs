//! Writes a batch's rows in parts, to isolate a rejected row.

use std::ops::Range;

use async_trait::async_trait;
use hermod_connectors_sql::sink::{bisect::BisectTransaction, error::SqlTransactionError};
use hermod_sdk::{Operation, SinkRecord};

use crate::{
    error::transaction_error,
    sink::{row::EncodedCopyRows, session::PgSinkSession},
};

/// Encoded rows and the session whose transaction receives them.
pub(crate) struct PgBatchParts<'a> {
    pub(crate) session: &'a PgSinkSession,
    pub(crate) records: &'a [&'a SinkRecord],
    pub(crate) rows: &'a EncodedCopyRows,
    pub(crate) staged: bool,
}

#[async_trait]
impl BisectTransaction for PgBatchParts<'_> {
    fn row_count(&self) -> usize {
        self.rows.len()
    }

    async fn execute(&mut self, sql: &str) -> Result<(), SqlTransactionError> {
        self.session
            .client
            .batch_execute(sql)
            .await
            .map_err(transaction_error)
    }

    async fn write_range(&mut self, part: Range<usize>) -> Result<(), SqlTransactionError> {
        self.session
            .write_part(self.rows, part, self.staged)
            .await?;
        if let Some(staged) = &self.session.staged {
            self.session
                .client
                .execute(&staged.clear, &[])
                .await
                .map_err(transaction_error)?;
        }
        Ok(())
    }

    async fn write_empty(&mut self, _like_row: usize) -> Result<(), SqlTransactionError> {
        self.write_range(0..0).await
    }

    fn is_same_operation(&self, a: usize, b: usize) -> bool {
        let is_delete = |index: usize| self.records[index].message.operation == Operation::Delete;
        is_delete(a) == is_delete(b)
    }

    fn supplies_column(&self, _row: usize, table: &str, column: &str) -> bool {
        let target = &self.session.target;
        table != target.table
            || target
                .columns
                .iter()
                .any(|target_column| target_column.name == column)
    }
}
