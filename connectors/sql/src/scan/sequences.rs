//! Advances a target's sequences to those of its source, for a cutover.

use hermod_sdk::{Column, ColumnKind, ConnectorError, SequenceColumn, SourceSequence};

use super::{table::within_limit, target::read_origins};
use crate::{
    name::SqlTableName,
    sink::{
        config::{SqlMapping, SqlWriteSettings},
        naming::{column_names, find_target},
        origins::TableOriginSet,
        store::{SqlSinkConnection, SqlSinkDatabase},
    },
};

/// Implements [`hermod_sdk::scan::TableTarget::advance_sequences`].
pub async fn advance_sequences(
    database: &impl SqlSinkDatabase,
    settings: &SqlWriteSettings,
    workflow: &str,
    sink: &str,
    sequences: &[SourceSequence],
) -> Result<u64, ConnectorError> {
    if settings.mapping == SqlMapping::Document || sequences.is_empty() {
        return Ok(0);
    }

    let mut store = database.connect().await?;
    let origins = within_limit(read_origins(&mut store, workflow, sink)).await?;
    let mut count = 0;
    for sequence in sequences {
        let exists = within_limit(advance(&mut store, settings, &origins, sequence)).await?;
        count += u64::from(exists);
    }

    store.close().await;
    Ok(count)
}

/// Advances the counterparts of one sequence, and returns whether there are any.
async fn advance(
    store: &mut impl SqlSinkConnection,
    settings: &SqlWriteSettings,
    origins: &TableOriginSet,
    sequence: &SourceSequence,
) -> Result<bool, ConnectorError> {
    if sequence.columns.iter().all(|it| it.column.is_empty()) {
        // It belongs in the schema that a table of its own schema is written to.
        let neighbor = SequenceColumn::new("", &sequence.schema, &sequence.name, "");
        // MariaDB has databases instead, and names it in an entry without a column.
        let location = sequence.columns.first().unwrap_or(&neighbor);
        let Ok(target) = settings.route.render(&location.table) else {
            return Ok(false);
        };
        let name = SqlTableName {
            schema: target.schema,
            table: sequence.name.to_string(),
        };
        return store.advance_sequence(&name, sequence.next).await;
    }

    let mut exists = false;
    for source in &sequence.columns {
        let Some(table) = find_target(store, settings, origins, &source.table)
            .await?
            .table
        else {
            continue;
        };
        let column = Column::new(source.column.clone(), ColumnKind::Integer);
        let names = column_names(settings.dialect, &table.column_names(), &[column]);
        if let Some(index) = table.position(&names[0]) {
            exists |= store
                .advance_column_sequence(&table, index, sequence.next)
                .await?;
        }
    }
    Ok(exists)
}
