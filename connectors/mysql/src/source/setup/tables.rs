//! Queues snapshots of individual tables: newly captured ones, and those requested by a user.

use hermod_sdk::{ConnectorError, ErrorKind, Text};

use super::{MysqlCdcConfig, MysqlCharsets, MysqlSession, MysqlTableFilter, catalog, connect};
use crate::source::position::{MysqlCdcPosition, MysqlSnapshotRequest};

/// Queues snapshots of tables that were not captured when the position was stored, and records the
/// current table set in the position.
pub(crate) async fn queue_new_tables(
    session: &mut MysqlSession,
    scope: &MysqlTableFilter,
    charsets: &MysqlCharsets,
    position: &mut MysqlCdcPosition,
    snapshots_new_tables: bool,
) -> Result<(), ConnectorError> {
    position
        .again
        .retain(|request| scope.contains(&request.database, &request.table));
    let fingerprint = Text::from(scope.fingerprint());
    if position.tables == fingerprint {
        return Ok(());
    }
    let previous = std::mem::replace(&mut position.tables, fingerprint);
    // The initial snapshot covers all of them.
    let is_initial_snapshot = position
        .copy
        .as_ref()
        .is_some_and(|snapshot| !snapshot.keyless && snapshot.only.is_none());
    if previous.is_empty() || is_initial_snapshot || !snapshots_new_tables {
        return Ok(());
    }
    for found in catalog::list_tables(session, scope, charsets).await? {
        if !scope.fingerprint_contains(&previous, &found.database, &found.name) {
            tracing::info!(
                table = found.quoted_name(),
                "new table captured; queuing a snapshot"
            );
            position.queue_snapshot(MysqlSnapshotRequest {
                database: found.database,
                table: found.name,
                replaces: false,
            });
        }
    }
    Ok(())
}

/// Builds re-snapshot requests for the named tables, or for all captured tables if none are named.
pub(crate) async fn snapshot_requests(
    config: &MysqlCdcConfig,
    names: &[Text],
) -> Result<Vec<MysqlSnapshotRequest>, ConnectorError> {
    let (mut session, scope) = connect(config).await?;
    let charsets = MysqlCharsets::load(&mut session).await?;
    let captured = catalog::list_tables(&mut session, &scope, &charsets).await?;
    let mut selected: Vec<_> = captured.iter().collect();
    if !names.is_empty() {
        selected.clear();
        for name in names {
            let matches_name = |captured: &&catalog::MysqlCatalogTable| {
                *name == format!("{}.{}", captured.database, captured.name)
                    || *name == captured.quoted_name()
            };
            let captured = captured.iter().find(matches_name).ok_or_else(|| {
                let message = format!("`{name}` is not a captured table");
                ConnectorError::new(ErrorKind::Invalid, message)
            })?;
            selected.push(captured);
        }
    }
    let requests = selected.into_iter().map(|captured| MysqlSnapshotRequest {
        database: captured.database.clone(),
        table: captured.name.clone(),
        // Rows deleted in the source must not remain in the sinks.
        replaces: true,
    });
    Ok(requests.collect())
}
