//! Inserts a snapshot's rows in parts, and builds each statement while the server runs the previous one.
//!
//! Only one statement is outstanding. A deadlock ends the transaction, so a statement that was sent
//! behind it would commit on its own, without the offset.

use std::mem;

use hermod_connectors_sql::sink::{
    error::SqlTransactionError, step::SqlWriteStep, table::SqlTargetTable,
};

use super::MysqlSinkConnection;
use crate::sink::{error::classify_error, statement::MysqlStatementBuilder};

/// An insert whose transaction has not ended yet.
pub(super) struct StreamedInsert {
    table: SqlTargetTable,
    skips_foreign_keys: bool,
    /// Whether the response to its latest statement is yet to be read.
    is_outstanding: bool,
}

impl MysqlSinkConnection {
    pub(super) async fn stream_part(
        &mut self,
        part: &SqlWriteStep<'_>,
    ) -> Result<(), SqlTransactionError> {
        if self.stream.is_none() {
            if part.as_replica {
                self.write("SET SESSION foreign_key_checks = 0", None)
                    .await?;
            }
            self.stream = Some(StreamedInsert {
                table: part.table.clone(),
                skips_foreign_keys: part.as_replica,
                is_outstanding: false,
            });
        }
        if self.is_trace_due(part) {
            self.await_part().await?;
            return self.apply_traced(part).await;
        }

        let statements = MysqlStatementBuilder::new(part, self.max_packet, "")
            .statements()
            .map_err(SqlTransactionError::rejected)?;
        for statement in statements {
            self.await_part().await?;
            self.session
                .send_query(&statement.sql)
                .await
                .map_err(|error| classify_error(error, Some(part.table)))?;
            if let Some(stream) = &mut self.stream {
                stream.is_outstanding = true;
            }
        }
        Ok(())
    }

    async fn await_part(&mut self) -> Result<(), SqlTransactionError> {
        if let Some(stream) = &mut self.stream
            && mem::take(&mut stream.is_outstanding)
        {
            self.session
                .read_response()
                .await
                .map_err(|error| classify_error(error, Some(&stream.table)))?;
        }
        Ok(())
    }

    /// Returns the result of the last part, if any, and makes the connection usable for other
    /// statements.
    pub(super) async fn end_stream(&mut self) -> Result<(), SqlTransactionError> {
        let result = self.await_part().await;

        // A rollback does not restore the setting. After any other error, the connection is closed.
        if self
            .stream
            .take()
            .is_some_and(|stream| stream.skips_foreign_keys)
            && !matches!(result, Err(SqlTransactionError::Other(_)))
        {
            self.write("SET SESSION foreign_key_checks = 1", None)
                .await?;
        }
        result
    }
}
