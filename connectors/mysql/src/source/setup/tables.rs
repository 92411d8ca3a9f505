//! Finds the tables to read individually: newly captured ones, and those that a command names.

use std::mem::replace;

use hermod_sdk::{ConnectorError, ErrorKind, Text};
use serde_json::{Map, Value};

use super::{
    MysqlCatalogTable, MysqlCdcConfig, MysqlCharsets, MysqlSession, MysqlTableFilter,
    TableChunkReader, catalog, connect,
};
use crate::source::{
    catalog::{TableName, qualified_name},
    position::{MysqlCdcPosition, MysqlSnapshotRequest},
    snapshot::repair::MAX_REPAIR_KEYS,
};

const ALL_TABLES: &str = "SELECT TABLE_SCHEMA, TABLE_NAME FROM information_schema.TABLES \
     WHERE TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED') \
     AND TABLE_SCHEMA NOT IN ('mysql', 'performance_schema', 'sys')";

/// Queues snapshots of tables that have rows or columns which were not captured when the position
/// was stored, and records the current selection in the position.
pub(crate) async fn queue_new_tables(
    session: &mut MysqlSession,
    scope: &MysqlTableFilter,
    charsets: &MysqlCharsets,
    position: &mut MysqlCdcPosition,
    snapshots_new_tables: bool,
) -> Result<(), ConnectorError> {
    forget_uncaptured_tables(scope, position);
    let fingerprint = Text::from(scope.fingerprint());
    if position.tables == fingerprint && position.patterns == *scope.patterns() {
        return Ok(());
    }
    let previous = replace(&mut position.tables, fingerprint);
    let patterns = replace(&mut position.patterns, scope.patterns().clone());
    let patterns = patterns.matcher(scope.ignores_case()).unwrap_or_default();
    // The initial snapshot covers all of them.
    let is_initial_snapshot = position
        .copy
        .as_ref()
        .is_some_and(|snapshot| !snapshot.keyless && snapshot.only.is_none());
    let was_captured = |database: &str, name: &str| {
        !patterns.excludes(database, name)
            && (scope.fingerprint_contains(&previous, database, name)
                || patterns.includes(database, name))
    };
    for row in session.rows(ALL_TABLES).await? {
        let table = (row.text(0), row.text(1));
        if was_captured(&table.0, &table.1) && !scope.contains(&table.0, &table.1) {
            position.remember_dropped(&table.0, &table.1);
        }
    }
    if previous.is_empty() || is_initial_snapshot || !snapshots_new_tables {
        return Ok(());
    }
    for found in catalog::list_tables(session, scope, charsets).await? {
        let (database, name) = (&found.database, &found.name);
        let was_captured = was_captured(database, name);
        let mut columns = found.columns.iter().filter(|column| !column.is_key());
        if was_captured
            && columns.all(|column| patterns.includes_column(database, name, &column.name))
        {
            continue;
        }
        tracing::info!(
            table = found.quoted_name(),
            "new table or column captured; queuing a snapshot"
        );
        // I12: rows that were deleted while it was not captured must not remain in the sinks.
        let has_old_rows = position.forget_dropped(&found.table_name())
            || (!was_captured && position.may_have_dropped(database));
        position.queue_snapshot(MysqlSnapshotRequest {
            // Sinks already have its rows, which they cannot match without a key.
            automatic: was_captured || has_old_rows,
            ..MysqlSnapshotRequest::following(found.table_name(), has_old_rows)
        });
    }
    Ok(())
}

fn forget_uncaptured_tables(scope: &MysqlTableFilter, position: &mut MysqlCdcPosition) {
    let is_captured = |(database, table): &TableName| scope.contains(database, table);
    position
        .again
        .retain(|request| scope.contains(&request.database, &request.table));
    position.altered.retain(|change| is_captured(&change.table));
    position.diverged.retain(|(table, _)| is_captured(table));
    position.repairing.retain(is_captured);
}

/// Returns the named tables, or all captured tables if none are named.
async fn find_captured(
    config: &MysqlCdcConfig,
    names: &[Text],
) -> Result<Vec<MysqlCatalogTable>, ConnectorError> {
    let (mut session, scope) = connect(config).await?;
    let charsets = MysqlCharsets::load(&mut session).await?;
    let captured = catalog::list_tables(&mut session, &scope, &charsets).await?;
    if names.is_empty() {
        return Ok(captured);
    }
    let find = |name: &Text| {
        let found = captured.iter().find(|table| {
            *name == qualified_name(&table.table_name()) || *name == table.quoted_name()
        });
        found.cloned().ok_or_else(|| {
            let message = format!("`{name}` is not a captured table");
            ConnectorError::new(ErrorKind::Invalid, message)
        })
    };
    names.iter().map(find).collect()
}

/// Builds re-snapshot requests for the named tables, or for all captured tables if none are named.
pub(crate) async fn snapshot_requests(
    config: &MysqlCdcConfig,
    names: &[Text],
) -> Result<Vec<MysqlSnapshotRequest>, ConnectorError> {
    let tables = find_captured(config, names).await?;
    let names = tables.iter().map(MysqlCatalogTable::table_name);
    // Rows deleted in the source must not remain in the sinks.
    Ok(names.map(MysqlSnapshotRequest::replacing).collect())
}

/// Checks that the rows of a repair command can be read by their keys, and returns their table.
pub(crate) async fn repair_target(
    config: &MysqlCdcConfig,
    name: &Text,
    keys: &[Map<String, Value>],
) -> Result<TableName, ConnectorError> {
    let invalid = |reason: &str| {
        let message = format!("cannot repair rows of `{name}`: {reason}");
        ConnectorError::new(ErrorKind::Invalid, message)
    };
    if keys.len() > MAX_REPAIR_KEYS {
        return Err(invalid(&format!(
            "there are more than {MAX_REPAIR_KEYS} keys"
        )));
    }
    let table = find_captured(config, std::slice::from_ref(name))
        .await?
        .pop();
    let Some(reader) = table.and_then(|table| TableChunkReader::try_new(table).ok()) else {
        return Err(invalid(
            "it has no key to read rows by; re-snapshot it instead",
        ));
    };
    if keys.iter().any(|key| reader.key_texts(key).is_none()) {
        let columns = reader.definition.key.join("`, `");
        return Err(invalid(&format!(
            "each key needs a valid value for `{columns}`"
        )));
    }
    Ok(reader.definition.table_name())
}
