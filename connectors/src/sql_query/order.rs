//! Determines the columns that rows are ordered by.

use hermod_connectors_sql::query::reader::SqlResultDescription;
use hermod_sdk::{Column, ColumnKind, ConnectorError, ErrorKind};

use super::SqlQueryConfig;

/// The sort order, as column indexes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SqlSortOrder {
    /// The incremental column, if any, followed by the key columns.
    pub(super) columns: Vec<usize>,
    pub(super) key: Vec<usize>,
    pub(super) is_incremental: bool,
}

impl SqlSortOrder {
    /// Resolves the configured columns, and rejects those that cannot be sorted by.
    pub(super) fn resolve(
        config: &SqlQueryConfig,
        description: &SqlResultDescription,
    ) -> Result<Self, ConnectorError> {
        let names = if config.key.is_empty() {
            &description.key
        } else {
            &config.key
        };
        if names.is_empty() {
            let message = format!(
                "table `{}` has no key that uniquely identifies its rows",
                description.table
            );
            return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_remedy(
                "set `key` to columns that are unique together, or add a primary key to the table",
            ));
        }
        let indexes = names
            .iter()
            .map(|name| sortable_column_index(description, name));
        let key = indexes.collect::<Result<Vec<_>, _>>()?;
        let mut columns = Vec::new();
        if let Some(name) = &config.incremental_column {
            let index = sortable_column_index(description, name)?;
            let kind = description.columns[index].kind;
            if matches!(
                kind,
                ColumnKind::Date | ColumnKind::Boolean | ColumnKind::Time
            ) {
                let message = format!(
                    "`{name}` cannot be an incremental column: its type, {}, does not increase with each row",
                    type_name(&description.columns[index])
                );
                return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
                    .with_remedy("use an incrementing number or a timestamp"));
            }
            columns.push(index);
        }
        for index in &key {
            if !columns.contains(index) {
                columns.push(*index);
            }
        }
        // If the incremental column is the key, no tiebreaker is needed.
        if key.len() == 1 && columns.first() == key.first() {
            columns.truncate(1);
        }
        Ok(Self {
            columns,
            key,
            is_incremental: config.incremental_column.is_some(),
        })
    }

    /// Returns the names of the sort columns.
    pub(super) fn names(&self, description: &SqlResultDescription) -> Vec<String> {
        let name = |index: &usize| description.columns[*index].name.to_string();
        self.columns.iter().map(name).collect()
    }
}

fn type_name(column: &Column) -> String {
    if column.native.is_empty() {
        return format!("{:?}", column.kind).to_lowercase();
    }
    column.native.to_string()
}

fn sortable_column_index(
    description: &SqlResultDescription,
    name: &str,
) -> Result<usize, ConnectorError> {
    let mut columns = description.columns.iter();
    let Some(index) = columns.position(|column| column.name == name) else {
        let available: Vec<_> = description
            .columns
            .iter()
            .map(|column| &*column.name)
            .collect();
        let message = format!("column `{name}` does not exist");
        return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
            .with_remedy(format!("use one of `{}`", available.join("`, `"))));
    };
    let column = &description.columns[index];
    // A float is compared with more digits than it displays, and an enum is compared in a different
    // order than it is sorted.
    let is_enum = column.native.starts_with("enum(") || column.native.starts_with("set(");
    let is_ordered = !matches!(
        column.kind,
        ColumnKind::Float | ColumnKind::Json | ColumnKind::Interval
    );
    if !is_ordered || column.list || is_enum {
        let message = format!(
            "cannot order rows by `{name}`, which has type {}",
            type_name(column)
        );
        return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
            .with_remedy("use a different column, or CAST it in a `query`"));
    }
    Ok(index)
}
