//! Decides which foreign keys may act on a replica whose user is not allowed to skip them.
//!
//! A key between two copied tables would reject rows that precede their parents, and a key's action
//! would change rows that the source has not changed (I12). Other keys can be checked as usual.

use std::collections::HashMap;

use hermod_connectors_sql::{
    name::SqlTableName,
    sink::{
        error::SqlTransactionError,
        store::{ReplicaWrite, SqlSinkConnection as _},
        table::SqlTargetTable,
    },
};
use hermod_sdk::{Batch, ConnectorError, ErrorKind, Operation};

use super::{PgStoreConnection, replica::privilege_remedy};
use crate::{error::connector_error, quote};

/// Queries the foreign keys from and to a table or its partitions, each with its other table.
const FOREIGN_KEYS: &str = "\
    WITH RECURSIVE family (id) AS ( \
        SELECT to_regclass($1)::oid UNION SELECT inhrelid FROM pg_inherits JOIN family ON inhparent = id \
    ) SELECT conname::text AS name, n.nspname::text AS schema, c.relname::text AS other, \
    confrelid = id AS is_incoming, c.oid IN (SELECT id FROM family) AS is_recursive, \
    confupdtype NOT IN ('a', 'r') OR confdeltype NOT IN ('a', 'r') AS has_action \
    FROM pg_constraint JOIN family ON id IN (conrelid, confrelid) \
    JOIN pg_class c ON c.oid = CASE WHEN confrelid = id THEN conrelid ELSE confrelid END \
    JOIN pg_namespace n ON n.oid = c.relnamespace WHERE contype = 'f'";

impl PgStoreConnection {
    /// Returns whether a table can be copied while its foreign keys act.
    pub(super) async fn admit_foreign_keys(
        &mut self,
        write: &ReplicaWrite<'_>,
    ) -> Result<bool, ConnectorError> {
        let table = write.table;
        let keys = self
            .client
            .query(FOREIGN_KEYS, &[&table.sql])
            .await
            .map_err(connector_error)?;

        for key in keys {
            let other = quote::table(key.get("schema"), key.get("other"));
            if key.get("is_recursive") || write.is_copied(&other) {
                return Ok(false);
            }
            if key.get("is_incoming") {
                if key.get("has_action") || write.is_truncate {
                    return Ok(false);
                }
                continue;
            }

            let name = SqlTableName {
                schema: Some(key.get("schema")),
                table: key.get("other"),
            };
            if !write.route.may_name(&name) {
                continue;
            }

            let parent = SqlTargetTable::new(name, other, Vec::new());
            let may_be_empty = match self.is_empty(&parent).await {
                Err(error) if error.is_denied() => true,
                is_empty => is_empty?,
            };
            let checked = CheckedForeignKey {
                table: table.name.clone(),
                parent_may_be_empty: may_be_empty,
            };
            self.checked_keys.by_name.insert(key.get("name"), checked);
        }
        Ok(true)
    }
}

/// The keys that a replica cannot skip, to tables whose turn to be copied may be yet to come.
#[derive(Default)]
pub(super) struct CheckedForeignKeys {
    by_name: HashMap<String, CheckedForeignKey>,
    /// Whether the open transaction has snapshot rows.
    is_snapshot: bool,
}

struct CheckedForeignKey {
    table: SqlTableName,
    parent_may_be_empty: bool,
}

impl CheckedForeignKeys {
    pub(super) fn begin(&mut self, batch: &Batch) {
        self.is_snapshot = !self.by_name.is_empty()
            && batch
                .records
                .iter()
                .any(|record| record.message.operation == Operation::Snapshot);
    }

    /// Pauses the sink instead of rejecting a row whose parent may still arrive. `user` is quoted.
    pub(super) fn pause_for_parent(
        &self,
        error: SqlTransactionError,
        user: &str,
    ) -> SqlTransactionError {
        if let SqlTransactionError::Rejected(rejection) = &error
            && let Some(key) = &rejection.foreign_key
            && let Some(CheckedForeignKey {
                table,
                parent_may_be_empty,
            }) = self.by_name.get(key)
            && (self.is_snapshot || *parent_may_be_empty)
        {
            let message = format!(
                "the foreign key `{key}` of `{table}` references rows that the target does not have \
                 yet, and the user may not skip it with `session_replication_role`"
            );
            let remedy = format!("fill the referenced table; or {}", privilege_remedy(user));
            return ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
                .with_remedy(remedy)
                .into();
        }
        error
    }
}
