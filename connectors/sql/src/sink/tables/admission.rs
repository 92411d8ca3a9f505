//! Checks what an existing table would do to captured rows, before the first one is written (I12).

use std::slice;

use hermod_sdk::{ConnectorError, Message, Operation, TableEvent, TableNoticeKind};

use super::target::{TableManager, follows_earlier_rows, is_permanent};
use crate::sink::{
    backend::{
        origins::origin,
        store::{ReplicaWrite, SqlSinkConnection},
    },
    model::{
        config::SqlDialect,
        replica::{SqlApplyMode, skipped_triggers_warning, unset_mode_warning},
        table::SqlTargetTable,
    },
};

impl<S: SqlSinkConnection> TableManager<'_, S> {
    /// Fails if `apply_as` cannot be honored for a table. That pauses the sink, and rejects no row.
    pub(crate) async fn admit(
        &mut self,
        table: &SqlTargetTable,
        source: &Message,
    ) -> Result<(), ConnectorError> {
        if !self.settings.copies_tables()
            || !source.is_from_database_server()
            || !table.has_triggers_or_foreign_keys()
        {
            return Ok(());
        }

        match self.settings.apply_as {
            Some(SqlApplyMode::Replica) => {
                let write = ReplicaWrite {
                    table,
                    is_truncate: matches!(source.table_event(), Some(TableEvent::Truncate { .. })),
                    route: &self.settings.route,
                    origins: self.catalog.origins.own(),
                };
                self.store.admit_replica(&write).await?;

                if let Some(warning) =
                    skipped_triggers_warning(&table.name, &table.skippable_triggers)
                {
                    self.notices.warn(source, &warning);
                }
                Ok(())
            }
            Some(SqlApplyMode::ReplicaWithTriggers | SqlApplyMode::Client) => Ok(()),
            None => {
                self.notices
                    .warn(source, &unset_mode_warning(slice::from_ref(&table.name)));
                Ok(())
            }
        }
    }

    /// Returns whether MySQL is to check a table's foreign keys while changes are streamed.
    ///
    /// Changes arrive while snapshots run, so a row may precede its parent in a copied table. Only a
    /// parent that somebody else has filled is known to be complete.
    pub(crate) async fn checks_references(
        &mut self,
        table: &SqlTargetTable,
        source: &Message,
    ) -> Result<bool, ConnectorError> {
        if self.settings.dialect != SqlDialect::Mysql {
            return Ok(false);
        }

        for sql in &table.parents {
            let parent = SqlTargetTable::new(table.name.clone(), sql.clone(), Vec::new());
            if !self.has_foreign_rows(&parent, source).await? {
                return Ok(false);
            }
        }
        Ok(!table.parents.is_empty())
    }

    /// Reports a table that has rows before its first snapshot, which does not remove them.
    pub(crate) async fn report_existing_rows(
        &mut self,
        table: &SqlTargetTable,
        source: &Message,
    ) -> Result<(), ConnectorError> {
        let starts_copy = self.settings.copies_tables()
            && !self.settings.merge_tables
            && source.is_from_database_server()
            && (source.operation == Operation::Snapshot || source.table_event().is_some())
            && !follows_earlier_rows(source);
        if !starts_copy || !self.has_foreign_rows(table, source).await? {
            return Ok(());
        }

        let is_truncated = self.batch.records.iter().any(|record| {
            matches!(
                record.message.table_event(),
                Some(TableEvent::Truncate { .. })
            ) && record.message.has_same_table(source)
        });
        if !is_truncated {
            let detail = format!("table `{}` had rows before its first snapshot", table.name);
            self.notices
                .report(source, TableNoticeKind::Unverified, detail);
        }
        Ok(())
    }

    /// Returns whether a table is known to have rows although this sink has never written to it.
    async fn has_foreign_rows(
        &mut self,
        table: &SqlTargetTable,
        source: &Message,
    ) -> Result<bool, ConnectorError> {
        let pair = origin(&table.sql, source);
        if self.catalog.origins.own().has_target(pair) {
            return Ok(false);
        }

        match self.store.is_empty(table).await {
            Ok(false) => {}
            Err(error) if !is_permanent(&error) => return Err(error),
            Ok(true) | Err(_) => return Ok(false),
        }

        // Another lane records its origin before it writes a row.
        self.sync_origins().await?;
        Ok(!self.catalog.origins.own().has_target(pair))
    }
}
