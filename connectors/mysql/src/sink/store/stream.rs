//! Inserts a snapshot's rows in parts, and builds each statement while the server runs the previous one.
//!
//! Only one statement is outstanding. A deadlock ends the transaction, so a statement that was sent
//! behind it would commit on its own, without the offset.
//!
//! On MariaDB, full parts use one prepared statement. If that fails, the batch is written again with
//! literals.

use std::{slice, sync::atomic::Ordering};

use hermod_connectors_sql::sink::{
    error::SqlTransactionError, step::SqlWriteStep, store::SqlSinkConnection as _,
    table::SqlTargetTable,
};

use super::{MysqlSinkConnection, script::set_checks};
use crate::{
    client::MysqlPreparedStatement,
    error::MysqlSessionError,
    sink::{
        bound_insert::{BoundInsert, InsertShape},
        error::{classify_error, is_duplicate_key},
        statement::MysqlStatementBuilder,
    },
};

/// An insert whose transaction has not ended yet.
pub(super) struct StreamedInsert {
    table: SqlTargetTable,
    skips_foreign_keys: bool,
    /// The latest statement, if its response is yet to be read.
    outstanding: Option<PartEncoding>,
}

#[derive(Clone, Copy)]
enum PartEncoding {
    Literals,
    Parameters,
}

/// The connection's prepared insert.
pub(super) struct PreparedInsert {
    shape: InsertShape,
    statement: MysqlPreparedStatement,
}

impl MysqlSinkConnection {
    pub(super) async fn stream_part(
        &mut self,
        part: &SqlWriteStep<'_>,
    ) -> Result<(), SqlTransactionError> {
        if self.stream.is_none() {
            if part.as_replica {
                self.write(&[set_checks(true)]).await?;
            }
            self.stream = Some(StreamedInsert {
                table: part.table.clone(),
                skips_foreign_keys: part.as_replica,
                outstanding: None,
            });
        }
        if self.is_trace_due(part) {
            self.await_part().await?;
            let script = self.build_script(slice::from_ref(part), |_, _| true)?;
            return self.run_script(script, &[]).await.map(drop);
        }

        if self.session.is_mariadb()
            && self.can_prepare.load(Ordering::Relaxed)
            && part.rows.len() == Self::STREAM_PART_ROWS
            && let Some(insert) = BoundInsert::new(part, self.max_packet)
        {
            return self.send_parameters(insert).await;
        }
        self.send_literals(part).await
    }

    /// Returns whether an open stream has turned `foreign_key_checks` off.
    pub(super) fn stream_skips_foreign_keys(&self) -> bool {
        self.stream
            .as_ref()
            .is_some_and(|stream| stream.skips_foreign_keys)
    }

    async fn send_literals(&mut self, part: &SqlWriteStep<'_>) -> Result<(), SqlTransactionError> {
        let statements = MysqlStatementBuilder::new(part, self.max_packet, "")
            .statements()
            .map_err(SqlTransactionError::rejected)?;
        for statement in statements {
            self.await_part().await?;
            self.session
                .send_query(&statement.sql)
                .await
                .map_err(|error| classify_error(error, Some(part.table)))?;
            self.set_outstanding(PartEncoding::Literals);
        }
        Ok(())
    }

    async fn send_parameters(&mut self, insert: BoundInsert) -> Result<(), SqlTransactionError> {
        self.await_part().await?;

        let reusable = self
            .prepared_insert
            .take_if(|prepared| prepared.shape == insert.shape);
        let prepared = match reusable {
            Some(prepared) => prepared,
            None => self.prepare_insert(insert.shape).await?,
        };
        let statement = &self.prepared_insert.insert(prepared).statement;
        let sent = self
            .session
            .send_execute(statement, &insert.parameters)
            .await;
        sent.map_err(|error| self.stop_preparing(error))?;
        self.set_outstanding(PartEncoding::Parameters);
        Ok(())
    }

    async fn prepare_insert(
        &mut self,
        shape: InsertShape,
    ) -> Result<PreparedInsert, SqlTransactionError> {
        self.close_prepared_insert().await?;
        match self.session.prepare(&shape.sql()).await {
            Ok(statement) => Ok(PreparedInsert { shape, statement }),
            Err(error) => Err(self.stop_preparing(error)),
        }
    }

    /// Frees the server's memory for the prepared insert. No statement may be outstanding.
    pub(super) async fn close_prepared_insert(&mut self) -> Result<(), SqlTransactionError> {
        let Some(prepared) = self.prepared_insert.take() else {
            return Ok(());
        };
        self.session
            .close_statement(&prepared.statement)
            .await
            .map_err(|error| classify_error(error, None))
    }

    /// Handles an error that may be specific to prepared statements, such as the limit on their
    /// number or a stricter conversion. It may have ended the transaction, so the batch starts
    /// over. Any other cause recurs with literals.
    fn stop_preparing(&self, error: MysqlSessionError) -> SqlTransactionError {
        // I10: the server's message may quote a row, so only its code is logged.
        tracing::info!(
            error_code = error.code(),
            "a prepared insert failed; the sink continues with plain statements"
        );
        self.can_prepare.store(false, Ordering::Relaxed);
        match error {
            MysqlSessionError::Server { .. } => SqlTransactionError::NeedsFallback,
            _ => SqlTransactionError::Other(error.into()),
        }
    }

    fn set_outstanding(&mut self, encoding: PartEncoding) {
        if let Some(stream) = &mut self.stream {
            stream.outstanding = Some(encoding);
        }
    }

    async fn await_part(&mut self) -> Result<(), SqlTransactionError> {
        let Some(stream) = &mut self.stream else {
            return Ok(());
        };
        let Some(encoding) = stream.outstanding.take() else {
            return Ok(());
        };
        let Err(error) = self.session.read_response().await else {
            return Ok(());
        };

        // Rows that exist already are routine in a snapshot that has resumed.
        if matches!(encoding, PartEncoding::Literals) || is_duplicate_key(&error) {
            return Err(classify_error(error, Some(&stream.table)));
        }
        Err(self.stop_preparing(error))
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
            self.write(&[set_checks(false)]).await?;
        }
        result
    }
}
