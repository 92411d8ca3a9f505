//! An open transaction in which changes are written one range at a time.

use std::{ops::Range, sync::Arc};

use async_trait::async_trait;
use hermod_connectors_kit::offset::LockedSqlOffset;
use hermod_sdk::{Batch, SinkRecord};

use super::bisect::BisectTransaction;
use crate::sink::{
    backend::store::SqlSinkConnection,
    backend::stream_offset::WatchedContext,
    model::{
        error::{SqlTransactionError, TableWriteFault},
        step::SqlStatementKind,
        value::SqlRowCell,
    },
    rows::{
        apply::apply_changes,
        change::{RowOperation, SqlRowChange},
        coalesce::coalesce,
    },
    tables::isolation::TableIsolation,
};

/// A batch's open transaction.
pub(crate) struct OpenBatchTransaction<'a, S> {
    pub(crate) store: &'a mut S,
    pub(crate) cx: &'a WatchedContext,
    pub(crate) batch: &'a Batch,
    pub(crate) offset: LockedSqlOffset,
    /// The records that are not committed yet, and the change that each makes.
    pub(crate) records: &'a [&'a SinkRecord],
    pub(crate) changes: &'a [Option<SqlRowChange<'a>>],
    pub(crate) isolation: TableIsolation<'a>,
    /// The operations performed so far that have not been rolled back.
    pub(crate) performed: Vec<TransactionOperation>,
}

/// An operation performed in the transaction.
#[derive(Clone, Debug)]
pub(crate) enum TransactionOperation {
    Savepoint(&'static str),
    Write(Range<usize>),
}

impl<S: SqlSinkConnection> OpenBatchTransaction<'_, S> {
    /// Replays the transaction after a trigger rolled back all of it when rejecting a row.
    async fn redo(&mut self) -> Result<(), SqlTransactionError> {
        if self.cx.begin(&mut *self.store, self.batch).await? != self.offset {
            // Another writer committed in the meantime.
            return Err(SqlTransactionError::NeedsFallback);
        }
        self.store.check_constraints_immediately().await?;
        for operation in self.performed.clone() {
            match operation {
                TransactionOperation::Savepoint(name) => {
                    self.store.execute(&format!("SAVEPOINT {name}")).await?;
                }
                TransactionOperation::Write(range) => {
                    apply_changes(&mut *self.store, &self.changes[range], false).await?;
                }
            }
        }
        Ok(())
    }

    fn savepoint_index(&self, name: &str) -> usize {
        let is_match = |operation: &TransactionOperation| matches!(operation, TransactionOperation::Savepoint(savepoint) if *savepoint == name);
        self.performed
            .iter()
            .rposition(is_match)
            .unwrap_or_default()
    }
}

#[async_trait]
impl<S: SqlSinkConnection> BisectTransaction for OpenBatchTransaction<'_, S> {
    fn row_count(&self) -> usize {
        self.changes.len()
    }

    async fn execute(&mut self, sql: &str) -> Result<(), SqlTransactionError> {
        self.store.execute(sql).await
    }

    async fn savepoint(&mut self, name: &'static str) -> Result<(), SqlTransactionError> {
        self.execute(&format!("SAVEPOINT {name}")).await?;
        self.performed.push(TransactionOperation::Savepoint(name));
        Ok(())
    }

    async fn release_savepoint(&mut self, name: &'static str) -> Result<(), SqlTransactionError> {
        self.execute(&format!("RELEASE SAVEPOINT {name}")).await?;
        let index = self.savepoint_index(name);
        self.performed.remove(index);
        Ok(())
    }

    async fn rollback_to_savepoint(
        &mut self,
        name: &'static str,
    ) -> Result<(), SqlTransactionError> {
        self.performed.truncate(self.savepoint_index(name));
        let rollback = format!("ROLLBACK TO SAVEPOINT {name}");
        match self.execute(&rollback).await {
            Ok(()) => self.execute(&format!("RELEASE SAVEPOINT {name}")).await,
            // The savepoint no longer exists.
            Err(SqlTransactionError::Rejected(_)) => self.redo().await,
            Err(failure) => Err(failure),
        }
    }

    async fn write_range(&mut self, mut range: Range<usize>) -> Result<(), SqlTransactionError> {
        // Tables that are truncated together may reference each other, and none can be truncated
        // before the tables that reference it.
        let is_truncate = |change: &Option<SqlRowChange<'_>>| {
            let operation = change.as_ref().map(|change| change.operation);
            matches!(operation, Some(RowOperation::Truncate { .. }))
        };
        if self.changes[range.clone()].last().is_some_and(is_truncate) {
            let following = self.changes[range.end..].iter();
            range.end += following.take_while(|change| is_truncate(change)).count();
        }
        apply_changes(&mut *self.store, &self.changes[range.clone()], false).await?;
        self.performed.push(TransactionOperation::Write(range));
        Ok(())
    }

    async fn write_empty(&mut self, template_row: usize) -> Result<(), SqlTransactionError> {
        let mut steps = coalesce(&self.changes[template_row..=template_row], false);
        steps.retain(|step| !matches!(step.action, SqlStatementKind::Truncate { .. }));
        for step in &mut steps {
            step.rows.clear();
            step.as_replica = self.changes[template_row]
                .as_ref()
                .is_some_and(|change| change.mapping.is_replica);
        }
        self.store.apply(&steps).await
    }

    fn is_same_operation(&self, a: usize, b: usize) -> bool {
        let operation = |index: usize| {
            let change = self.changes[index].as_ref()?;
            let is_write = matches!(change.operation, RowOperation::Write { .. });
            Some((is_write, Arc::as_ptr(&change.mapping.table)))
        };
        operation(a) == operation(b)
    }

    fn supplies_column(&self, row: usize, table: &str, column: &str) -> bool {
        let Some(change) = &self.changes[row] else {
            return true;
        };
        let target = &change.mapping.table;
        let column_index = target.column_index(column);
        // If the source has the column, the change should have supplied it.
        let is_supplied = |index: usize| {
            change.cells[index] != SqlRowCell::Absent || change.mapping.maps_column(index)
        };
        target.sql != table || column_index.is_some_and(is_supplied)
    }

    fn blame_table(
        &mut self,
        row: usize,
        fault: TableWriteFault,
    ) -> Result<(), SqlTransactionError> {
        let source = &self.records[row].message;
        match &self.changes[row] {
            Some(change) => self.isolation.isolate(source, change, fault),
            None => Err(fault.error.into()),
        }
    }
}
