//! Removes a slot from its publications, and drops those that no other slot uses.
//!
//! I11: a write that has just found its table in a publication fails if the publication is gone a
//! moment later. A publication therefore loses its tables in an earlier transaction.

use std::time::Duration;

use hermod_sdk::ConnectorError;
use tokio::time::{Instant, sleep};

use super::{
    GROUP_TABLES, MANAGED_PREFIX, PgCatalog, PublicationMetadata, comment_statement,
    compare_and_alter, ids, members, oid_array, table_list, wait_for_vacuum,
};
use crate::quote::name;

/// A transaction that is still open after this time has long finished its catalog lookup.
const WRITER_WAIT_MAX: Duration = Duration::from_secs(1);

const WRITER_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Drops every publication that Hermod created for a slot and that no other slot uses, regardless
/// of its name: a source may have used several over time.
pub(crate) async fn remove(catalog: &mut PgCatalog, slot: &str) -> Result<(), ConnectorError> {
    while !try_remove(catalog, slot).await? {}
    Ok(())
}

/// Returns false if a publication has to be looked at again.
async fn try_remove(catalog: &mut PgCatalog, slot: &str) -> Result<bool, ConnectorError> {
    let rows = catalog
        .query(&format!(
            "SELECT oid, pubname, obj_description(oid, 'pg_publication') FROM pg_publication \
             WHERE starts_with(obj_description(oid, 'pg_publication'), '{MANAGED_PREFIX}')"
        ))
        .await?;

    let mut is_done = true;
    for row in rows {
        let Ok([Some(oid), Some(publication), Some(comment)]) = <[_; 3]>::try_from(row) else {
            continue;
        };
        let Some(mut metadata) = PublicationMetadata::parse(&comment)
            .filter(|metadata| metadata.slots.iter().any(|other| other == slot))
        else {
            continue;
        };

        metadata.slots.retain(|other| other != slot);
        is_done &= if metadata.slots.is_empty() {
            try_drop(catalog, &oid, &publication, &comment).await?
        } else {
            let statement = comment_statement(&publication, &metadata);
            let comments = (Some(&*comment), Some(metadata.to_comment()));
            compare_and_alter(catalog, &publication, comments, &[statement]).await?
        };
    }
    Ok(is_done)
}

/// Removes a group of tables from a publication, or drops it if it is empty. Returns whether it was dropped.
async fn try_drop(
    catalog: &mut PgCatalog,
    oid: &str,
    publication: &str,
    comment: &str,
) -> Result<bool, ConnectorError> {
    let quoted = name(publication);
    let mut tables = members(catalog, publication, true).await?;
    tables.truncate(GROUP_TABLES);
    if !tables.is_empty() {
        // Under its new name no source joins it, and its comment lets an interrupted removal resume.
        let new_name = format!("hermod_dropping_{oid}");
        let mut statements = vec![format!(
            "ALTER PUBLICATION {quoted} DROP TABLE {}",
            table_list(&tables)
        )];
        if publication != new_name {
            statements.push(format!("ALTER PUBLICATION {quoted} RENAME TO {new_name}"));
        }
        wait_for_vacuum(catalog, ids(&tables)).await?;
        match compare_and_alter(catalog, publication, (Some(comment), None), &statements).await {
            Ok(_) => {
                wait_for_writers(catalog, &oid_array(&tables)).await?;
                return Ok(false);
            }
            // Left behind without its guard, the publication could block writes for good.
            Err(error) => tracing::warn!(
                publication,
                error = error.report(),
                "cannot empty the publication; dropping it with its tables"
            ),
        }
    }

    let statement = format!("DROP PUBLICATION {quoted}");
    let is_dropped =
        compare_and_alter(catalog, publication, (Some(comment), None), &[statement]).await?;
    if is_dropped {
        tracing::info!(publication, "dropped publication");
    }
    Ok(is_dropped)
}

/// Waits for the transactions that are writing to the tables or their partitions, without a lock.
async fn wait_for_writers(catalog: &mut PgCatalog, oids: &str) -> Result<(), ConnectorError> {
    let query = format!(
        "SELECT virtualtransaction FROM pg_locks WHERE mode = 'RowExclusiveLock' \
         AND database = (SELECT oid FROM pg_database WHERE datname = current_database()) \
         AND (relation = ANY ({oids}) OR relation IN (SELECT inhrelid FROM pg_inherits))"
    );
    let deadline = Instant::now() + WRITER_WAIT_MAX;

    let mut writers = catalog.query(&query).await?;
    while !writers.is_empty() && Instant::now() < deadline {
        sleep(WRITER_POLL_INTERVAL).await;
        let current = catalog.query(&query).await?;
        writers.retain(|writer| current.contains(writer));
    }
    Ok(())
}
