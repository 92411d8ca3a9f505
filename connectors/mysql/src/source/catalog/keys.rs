//! Determines each table's key as the server does.
//!
//! Without a declared primary key, the server promotes the first unique index that consists of
//! whole `NOT NULL` columns. It then marks those columns as `PRI` in the catalog, and lists them as
//! the primary key in table map events.
//!
//! Source: MySQL manual, "SHOW COLUMNS Statement".

use std::collections::{BTreeMap, HashMap};

use super::{MysqlCatalogTable, TableName};
use crate::client::MysqlTextRow;

/// Returns the query for the columns of all unique indexes.
pub(super) fn unique_indexes_sql(condition: &str) -> String {
    format!(
        "SELECT TABLE_SCHEMA, TABLE_NAME, INDEX_NAME, COLUMN_NAME FROM information_schema.STATISTICS \
         WHERE {condition} AND NON_UNIQUE = 0 ORDER BY TABLE_SCHEMA, TABLE_NAME, INDEX_NAME, SEQ_IN_INDEX"
    )
}

/// Sets the tables' keys, from the result of [`unique_indexes_sql`] and the `PRI` columns.
pub(super) fn assign(
    tables: &mut HashMap<TableName, MysqlCatalogTable>,
    index_rows: &[MysqlTextRow],
    marked_columns: impl Iterator<Item = (TableName, String)>,
) {
    for (name, column) in marked_columns {
        if let Some(table) = tables.get_mut(&name) {
            table.key.push(column);
        }
    }
    let mut indexes: BTreeMap<(TableName, String), Vec<String>> = BTreeMap::new();
    for row in index_rows {
        let index = ((row.text(0), row.text(1)), row.text(2));
        indexes.entry(index).or_default().push(row.text(3));
    }
    for ((name, index), columns) in indexes {
        let Some(table) = tables.get_mut(&name).filter(|table| !table.has_primary_key) else {
            continue;
        };
        table.has_primary_key = index == "PRIMARY";
        let is_promoted = columns.len() == table.key.len()
            && columns.iter().all(|column| table.key.contains(column));
        // Chunks must be read in the order of the index.
        if table.has_primary_key || is_promoted {
            table.key = columns;
        }
    }
}
