//! Advances a target's sequences to those of its source, for a cutover.

use hermod_sdk::{Column, ColumnKind, ConnectorError, SequenceColumn, SourceSequence};

use super::{table::within_limit, target::read_origins};
use crate::{
    name::SqlTableName,
    sink::{
        config::{SqlMapping, SqlWriteSettings},
        naming::{TargetChoice, column_names, find_targets},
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
    let columns: Vec<_> = sequences
        .iter()
        .filter(|sequence| has_columns(sequence))
        .flat_map(|sequence| &sequence.columns)
        .map(|column| (&column.table, &origins))
        .collect();
    let targets = within_limit(find_targets(&mut store, settings, &columns)).await?;

    let mut targets = &targets[..];
    let mut count = 0;
    for sequence in sequences {
        let exists = if has_columns(sequence) {
            let (own, rest) = targets.split_at(sequence.columns.len());
            targets = rest;
            within_limit(advance_columns(&mut store, settings, sequence, own)).await?
        } else {
            within_limit(advance_by_name(&mut store, settings, sequence)).await?
        };
        count += u64::from(exists);
    }

    store.close().await;
    Ok(count)
}

fn has_columns(sequence: &SourceSequence) -> bool {
    sequence.columns.iter().any(|it| !it.column.is_empty())
}

/// Advances the counterpart of a sequence that no column uses, and returns whether there is one.
async fn advance_by_name(
    store: &mut impl SqlSinkConnection,
    settings: &SqlWriteSettings,
    sequence: &SourceSequence,
) -> Result<bool, ConnectorError> {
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
    store.advance_sequence(&name, sequence.next).await
}

/// Advances the sequences behind a sequence's columns, given the table of each. Returns whether there
/// are any.
async fn advance_columns(
    store: &mut impl SqlSinkConnection,
    settings: &SqlWriteSettings,
    sequence: &SourceSequence,
    targets: &[TargetChoice],
) -> Result<bool, ConnectorError> {
    let mut exists = false;
    for (source, target) in sequence.columns.iter().zip(targets) {
        let Some(table) = &target.table else {
            continue;
        };
        let column = Column::new(source.column.clone(), ColumnKind::Integer);
        let names = column_names(settings.dialect, &table.column_names(), &[column]);
        if let Some(index) = table.position(&names[0]) {
            exists |= store
                .advance_column_sequence(table, index, sequence.next)
                .await?;
        }
    }
    Ok(exists)
}
