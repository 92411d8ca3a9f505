//! Builds a new table's primary key after its first bulk load, which is faster than row by row.
//!
//! The key is dropped and added in the load's transaction, so nobody ever sees the table without it,
//! not even after a crash. The table's lock keeps it from being altered meanwhile (I12).

use hermod_connectors_sql::sink::{
    error::SqlTransactionError, store::SqlSinkConnection as _, table::SqlTargetTable,
};
use tokio_postgres::types::Type;

use super::PgStoreConnection;
use crate::{error::transaction_error, name::quoted};

/// Returns the definition of the key if it is as the sink creates it, and covers too few rows to be worth keeping.
///
/// The size is taken by name. As a filter on `pg_index`, it would wait for the lock of every other table.
const REPLACEABLE_KEY: &str = "\
    SELECT pg_get_constraintdef(k.oid) FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid \
    JOIN pg_constraint k ON k.conrelid = i.indrelid AND k.conindid = c.oid AND k.contype = 'p' \
    WHERE i.indrelid = to_regclass($1) AND c.relname::text = $2 AND c.relkind = 'i' AND c.reloptions IS NULL \
    AND NOT i.indisreplident AND NOT i.indisclustered AND pg_relation_size(to_regclass($1)) < 4 << 20";

impl PgStoreConnection {
    /// Returns `false` if the table is in use or was altered, or if the server refuses.
    pub(super) async fn drop_key(
        &mut self,
        table: &SqlTargetTable,
    ) -> Result<bool, SqlTransactionError> {
        let Some(key) = &table.key_index else {
            return Ok(false);
        };

        let client = &self.client;
        let lock = format!("SAVEPOINT keyed; LOCK TABLE {} NOWAIT", table.sql);
        let names = [(&table.sql as _, Type::TEXT), (key as _, Type::TEXT)];
        let removal = format!("ALTER TABLE {} DROP CONSTRAINT {}", table.sql, quoted(key));
        let tables = [table];
        let results = tokio::join!(
            biased;
            client.batch_execute(&lock),
            self.definitions.hashes(client, &tables, false),
            client.query_typed_opt(REPLACEABLE_KEY, &names),
            client.batch_execute(&removal),
        );

        if let (Ok(()), Ok(hashes), Ok(Some(row)), Ok(())) = results
            && hashes == [table.definition_hash]
        {
            self.dropped_key = Some(format!("{} {}", quoted(key), row.get::<_, &str>(0)));
            return Ok(true);
        }
        self.execute("ROLLBACK TO SAVEPOINT keyed").await?;
        Ok(false)
    }

    pub(super) async fn add_key(
        &mut self,
        table: &SqlTargetTable,
    ) -> Result<(), SqlTransactionError> {
        if let Some(copy) = self.open_copy.take() {
            copy.finish().await.map_err(transaction_error)?;
        }

        let key = self
            .dropped_key
            .take()
            .ok_or(SqlTransactionError::NeedsFallback)?;
        self.execute(&format!("ALTER TABLE {} ADD CONSTRAINT {key}", table.sql))
            .await
    }
}
