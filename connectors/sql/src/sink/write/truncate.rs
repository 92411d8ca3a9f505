//! Empties tables on request, for `hermod copy --replace`.

use std::time::UNIX_EPOCH;

use hermod_sdk::{ConnectorError, ErrorKind};

use crate::sink::{
    backend::store::SqlSinkConnection,
    model::{
        error::SqlTransactionError, history::valid_from_cell, table::SqlTargetTable,
        value::SqlRowCell,
    },
    rows::coalesce::{sort_by_foreign_keys, truncate_step},
};

/// Empties tables in one transaction, children first. A history table closes its current versions.
pub(crate) async fn truncate_tables(
    store: &mut impl SqlSinkConnection,
    tables: &[SqlTargetTable],
    as_replica: bool,
) -> Result<(), ConnectorError> {
    let now = UNIX_EPOCH.elapsed().unwrap_or_default();
    let mut steps = Vec::new();
    for table in tables {
        let mut cells = vec![SqlRowCell::Absent; table.columns.len()];
        if let Some(versions) = &table.versions {
            cells[versions.from] =
                valid_from_cell(now.as_millis() as i64, &table.columns[versions.from].domain);
        }
        let mut step = truncate_step(table, cells.into(), false);
        step.as_replica = as_replica;
        steps.push(step);
    }
    sort_by_foreign_keys(&mut steps, |step| step.table);
    steps.reverse();

    let transaction = async {
        store.begin_truncate().await?;
        store.apply(&steps).await?;
        store.execute("COMMIT").await
    };
    transaction.await.map_err(|error| match error {
        SqlTransactionError::Rejected(it) => ConnectorError::new(ErrorKind::Rejected, it.reason),
        SqlTransactionError::NeedsFallback => {
            ConnectorError::new(ErrorKind::Unavailable, "another client uses the tables")
        }
        SqlTransactionError::Other(error) => error,
    })
}
