//! Generates DDL from row schemas.

use hermod_sdk::{Column, ColumnKind, ConnectorError};

use crate::{
    name::SqlTableName,
    sink::{
        backend::store::SqlSinkConnection,
        model::config::{SOFT_DELETE_COLUMN, SqlDelete, SqlWriteSettings},
    },
};

/// Returns the columns that a table needs, including the soft-delete and history columns.
pub(crate) fn required_columns(columns: &[Column], settings: &SqlWriteSettings) -> Vec<Column> {
    let mut columns = columns.to_vec();
    let has_soft_delete_column = columns
        .iter()
        .any(|column| column.name == SOFT_DELETE_COLUMN);
    if settings.on_delete == SqlDelete::Mark && !has_soft_delete_column {
        columns.push(Column::new(SOFT_DELETE_COLUMN, ColumnKind::Boolean));
    }
    if let Some(history) = &settings.history {
        let history_columns = history.columns();
        columns.retain(|column| {
            history_columns
                .iter()
                .all(|history_columns| history_columns.name != column.name)
        });
        columns.extend(history_columns);
    }
    columns
}

/// Returns the statement that creates a table's schema, unless that exists.
pub(crate) async fn create_schema_sql(
    store: &mut impl SqlSinkConnection,
    name: &SqlTableName,
) -> Result<Option<String>, ConnectorError> {
    match &name.schema {
        Some(schema) if !store.has_schema(schema).await? => {
            let schema = store.quoted(schema);
            Ok(Some(format!("CREATE SCHEMA IF NOT EXISTS {schema}")))
        }
        _ => Ok(None),
    }
}

/// Returns the statement that creates a table.
pub(crate) async fn create_table_sql(
    store: &mut impl SqlSinkConnection,
    name: &SqlTableName,
    columns: &[Column],
) -> Result<String, ConnectorError> {
    let types = store.types(columns).await?;
    let column = |(column, type_name): (&Column, String)| {
        // Only key columns are NOT NULL, because a source may stop sending any other column.
        let constraint = if column.key { " NOT NULL" } else { "" };
        format!("{} {type_name}{constraint}", store.quoted(&column.name))
    };
    let mut definitions: Vec<_> = columns.iter().zip(types).map(column).collect();
    let keys = Column::ordered_key(columns).into_iter();
    let keys: Vec<_> = keys.map(|column| store.quoted(&column.name)).collect();
    if keys.is_empty() {
        definitions.extend(store.surrogate_key());
    } else {
        definitions.push(format!("PRIMARY KEY ({})", keys.join(", ")));
    }
    Ok(format!(
        "CREATE TABLE IF NOT EXISTS {} ({}){}",
        name.quoted(|name| store.quoted(name)),
        definitions.join(", "),
        store.create_table_suffix()
    ))
}

/// Returns whether a column is one of the soft-delete and history columns.
pub(crate) fn is_bookkeeping(name: &str, settings: &SqlWriteSettings) -> bool {
    let history = settings.history.as_ref();
    history.is_some_and(|history| history.from == name || history.to == name)
        || (settings.on_delete == SqlDelete::Mark && name == SOFT_DELETE_COLUMN)
}
