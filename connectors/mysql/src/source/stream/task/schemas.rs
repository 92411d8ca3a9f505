//! Reads the catalog for schema changes that no row follows.

use std::time::Duration;

use hermod_sdk::ConnectorError;
use tokio::time::Instant;

use super::{BinlogTask, BinlogTaskState};
use crate::{
    client::MysqlSession,
    error::MysqlSessionError,
    source::{
        catalog::{self, MysqlCatalogTable, definition, foreign_keys::unlogged_cascades},
        coverage,
        schema::tracker::CatalogReading,
        snapshot::{chunk::binlog_end, keyless::BinlogTaskExit, visibility},
        stream::decoder::BinlogDecoder,
    },
};

/// Interval between warnings that the stream is waiting for a DDL statement to commit.
const WARN_INTERVAL: Duration = Duration::from_secs(10);

impl BinlogTask {
    /// Returns the session for catalog queries. The server may have closed it while it was idle.
    pub(super) async fn catalog_session<'a>(
        &self,
        state: &'a mut BinlogTaskState,
    ) -> Result<&'a mut MysqlSession, ConnectorError> {
        if let Some(mut session) = state.catalog_session.take()
            && session.run("DO 1").await.is_ok()
        {
            return Ok(state.catalog_session.insert(session));
        }
        let session = self.connect().await?;
        Ok(state.catalog_session.insert(session))
    }

    /// Reads the schemas of all captured tables, so that later changes can be compared with them.
    pub(super) async fn read_schemas(
        &self,
        decoder: &mut BinlogDecoder,
    ) -> Result<(), ConnectorError> {
        let mut session = self.connect().await?;
        let tables = catalog::list_tables(&mut session, &self.scope, &self.charsets).await?;
        let until = binlog_end(&mut session).await?;
        decoder.set_cascading_keys(unlogged_cascades(&mut session, &self.scope).await?);
        // These need their definitions too.
        let pending = decoder.undescribed_tables();
        for table in tables {
            self.scope
                .check_key(&table.database, &table.name, &table.columns)?;
            let name = table.table_name();
            if !pending.contains(&name) {
                decoder.schemas.add_reading(CatalogReading {
                    name,
                    table: Some(table),
                    definition: None,
                    until: until.clone(),
                });
            }
        }
        Ok(())
    }

    /// Reads the foreign keys again after DDL.
    pub(super) async fn reload_cascading_keys(
        &self,
        state: &mut BinlogTaskState,
        decoder: &mut BinlogDecoder,
    ) -> Result<(), ConnectorError> {
        // The statement may have concerned a parent that is not captured.
        decoder.has_seen_ddl = true;
        self.wait_for_ddl(state, decoder).await?;

        let session = self.catalog_session(state).await?;
        decoder.set_cascading_keys(unlogged_cascades(session, &self.scope).await?);
        Ok(())
    }

    /// Warns if `exclude_columns` names a column that a table lacks. A new table is left out before
    /// any of its rows are emitted, for which the source is reopened.
    async fn check_exclusions(
        &self,
        session: &mut MysqlSession,
        table: &MysqlCatalogTable,
        decoder: &mut BinlogDecoder,
    ) -> Result<(), BinlogTaskExit> {
        let Some(reason) = coverage::misspelled_exclusion(session, &self.scope, table).await?
        else {
            return Ok(());
        };
        if !decoder.is_new_table(&table.table_name()) {
            tracing::warn!("{reason}");
            decoder.warning = Some(reason);
            return Ok(());
        }

        let mut scope = self.scope.clone();
        scope.exclude(&table.database, Some(&table.name))?;
        let mut position = decoder.position();
        position.patterns.clone_from(scope.patterns());
        // Sinks may have the rows of an earlier table of this name.
        position.remember_dropped(&table.database, &table.name);
        decoder.output.send(false).await?;
        decoder.output.send_position(position).await?;
        Err(ConnectorError::reopen(reason).into())
    }

    /// Waits until the catalog reflects the DDL that the stream has seen. MySQL logs a statement
    /// before it commits it.
    pub(super) async fn wait_for_ddl(
        &self,
        state: &mut BinlogTaskState,
        decoder: &mut BinlogDecoder,
    ) -> Result<(), ConnectorError> {
        if !std::mem::take(&mut decoder.has_seen_ddl) || self.is_mariadb {
            return Ok(());
        }
        let session = self.catalog_session(state).await?;
        loop {
            match visibility::wait_for_commits(session, Instant::now() + WARN_INTERVAL).await {
                // A server that does not report its commits supports no snapshots, and table maps
                // correct an outdated schema.
                Ok(Some(_)) | Err(MysqlSessionError::Login(_)) => return Ok(()),
                Ok(None) => tracing::warn!(
                    "a schema change is waiting for transactions that are in the binlog but not \
                     yet committed; check semi-synchronous replicas"
                ),
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// Reads the tables that have a pending change, and announces those whose schema is certain.
    pub(super) async fn announce_schemas(
        &self,
        state: &mut BinlogTaskState,
        decoder: &mut BinlogDecoder,
    ) -> Result<(), BinlogTaskExit> {
        self.wait_for_ddl(state, decoder).await?;
        for name in decoder.undescribed_tables() {
            let session = self.catalog_session(state).await?;
            let table = catalog::find_table(session, &self.scope, &self.charsets, &name).await?;
            let definition = match &table {
                Some(table) => {
                    self.check_exclusions(session, table, decoder).await?;
                    definition::read(session, table, &self.config.copy).await?
                }
                None => None,
            };
            let until = binlog_end(session).await?;
            decoder.schemas.add_reading(CatalogReading {
                name,
                table,
                definition,
                until,
            });
        }
        Ok(decoder.apply_readings()?)
    }
}
