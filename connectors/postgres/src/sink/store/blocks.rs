//! Passes the COPY data of snapshot blocks to the server unparsed.

use hermod_connectors_sql::sink::{
    block::SqlBlockLoad, error::SqlTransactionError, store::SqlSinkConnection as _,
};
use hermod_sdk::{BlockColumn, BlockEncoding};
use tokio_postgres::types::Type;

use super::{PgStoreConnection, open_copy::OpenCopy, replica::set_role_sql};
use crate::{error::transaction_error, name::quoted};

/// Returns whether the table's columns, as they were described, read the blocks' encoding.
pub(super) fn is_readable(load: &SqlBlockLoad<'_>) -> bool {
    let block = load.blocks[0];
    match block.encoding {
        BlockEncoding::PostgresText => true,
        BlockEncoding::PostgresBinary => {
            load.columns
                .iter()
                .zip(&block.columns)
                .all(|(index, source)| {
                    load.table.columns[*index]
                        .type_name
                        .strip_prefix("pg_catalog.")
                        .is_some_and(|name| reads_binary(name.trim_matches('"'), *source))
                })
        }
        _ => false,
    }
}

/// Returns whether the built-in type with this name has the same binary format as a block's column.
fn reads_binary(target: &str, source: BlockColumn) -> bool {
    const STRINGS: [&str; 2] = ["text", "varchar"];

    Type::from_oid(source.type_id).is_some_and(|source| {
        source.name() == target || (STRINGS.contains(&source.name()) && STRINGS.contains(&target))
    })
}

impl PgStoreConnection {
    /// Adds blocks to the transaction's COPY, and leaves it open. Fails with `NeedsFallback` if a
    /// column's type has changed.
    pub(super) async fn copy_blocks(
        &mut self,
        load: &SqlBlockLoad<'_>,
    ) -> Result<(), SqlTransactionError> {
        // A small table, which is a single block, is not worth another session.
        let is_bulk = self.open_copy.is_some() || load.blocks.len() > 1;
        let mut copy = match self.open_copy.take() {
            Some(copy) => copy,
            None => self.start_block_copy(load).await?,
        };

        for block in &load.blocks {
            // A pool's sessions are scarce, and the application needs them too.
            if is_bulk
                && !self.client.is_pooled()
                && let Some(wal_writer) = &self.wal_writer
            {
                wal_writer.keep_awake();
            }
            copy.send(block.data.clone())
                .await
                .map_err(transaction_error)?;
        }
        self.open_copy = Some(copy);
        Ok(())
    }

    async fn start_block_copy(
        &mut self,
        load: &SqlBlockLoad<'_>,
    ) -> Result<OpenCopy, SqlTransactionError> {
        if self.sets_role {
            self.execute(set_role_sql(load.as_replica)).await?;
        }

        let table = load.table;
        let names = load
            .columns
            .iter()
            .map(|index| quoted(&table.columns[*index].spec.name))
            .collect::<Vec<_>>()
            .join(", ");
        let sql = format!("COPY {} ({names}) FROM STDIN", table.sql);
        if load.blocks[0].encoding != BlockEncoding::PostgresBinary {
            return self.start_copy(&sql, table).await;
        }

        self.lock_types(load, &names).await?;
        let mut copy = self
            .start_copy(&format!("{sql} (FORMAT binary)"), table)
            .await?;
        copy.start_binary().await.map_err(transaction_error)?;
        Ok(copy)
    }

    /// I12: binary data names no types, so a column that has just become `double precision` would
    /// accept the bytes of a `bigint`. Parsing a query reports the current types, and locks the table
    /// against changes until the transaction ends.
    async fn lock_types(
        &mut self,
        load: &SqlBlockLoad<'_>,
        names: &str,
    ) -> Result<(), SqlTransactionError> {
        let query = format!("SELECT {names} FROM {}", load.table.sql);
        let statement = self
            .client
            .prepare(&query)
            .await
            .map_err(transaction_error)?;

        for (target, source) in statement.columns().iter().zip(&load.blocks[0].columns) {
            let target = target.type_();
            if target.schema() != "pg_catalog" || !reads_binary(target.name(), *source) {
                return Err(SqlTransactionError::NeedsFallback);
            }
        }
        Ok(())
    }
}
