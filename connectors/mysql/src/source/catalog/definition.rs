//! Reads the indexes, defaults and auto-increment counter that the `copy` setting selects.

use std::collections::BTreeMap;

use hermod_connectors_sql::filter::CopiedDefinition;
use hermod_sdk::{ColumnDefault, IndexDefinition, TableDefinition, Text};
use serde_json::Value;

use super::MysqlCatalogTable;
use crate::{
    client::{MysqlQueryResult, MysqlSession, MysqlTextRow, quote_literal},
    error::MysqlSessionError,
    source::codec::{
        column_type::{MysqlCdcType, parse_labels},
        table_map::MappedColumn,
    },
};

/// Returns `None` if nothing is to be copied.
pub(crate) async fn read(
    session: &mut MysqlSession,
    table: &MysqlCatalogTable,
    parts: &[CopiedDefinition],
) -> Result<Option<TableDefinition>, MysqlSessionError> {
    if parts.is_empty() {
        return Ok(None);
    }
    let (database, name) = (quote_literal(&table.database), quote_literal(&table.name));
    let condition = format!("TABLE_SCHEMA = {database} AND TABLE_NAME = {name}");
    let mut queries = vec![
        format!(
            "SELECT INDEX_NAME, NON_UNIQUE, COLUMN_NAME, SUB_PART IS NULL AND INDEX_TYPE IN ('BTREE', 'HASH') \
             FROM information_schema.STATISTICS WHERE {condition} ORDER BY INDEX_NAME, SEQ_IN_INDEX"
        ),
        format!(
            "SELECT COLUMN_NAME, EXTRA, COLUMN_DEFAULT FROM information_schema.COLUMNS \
             WHERE {condition} ORDER BY ORDINAL_POSITION"
        ),
    ];
    if parts.contains(&CopiedDefinition::Sequences) {
        queries.push(counter_sql(table));
    }
    let mut results = session.rows_of_each(&queries).await?.into_iter();
    let index_rows = results.next().transpose()?.unwrap_or_default();
    let column_rows = results.next().transpose()?.unwrap_or_default();
    let mut counter = results.next();

    let mut definition = TableDefinition::default();
    if parts.contains(&CopiedDefinition::Indexes) {
        definition.indexes = secondary_indexes(table, &index_rows);
    }
    for row in column_rows {
        let (name, extra) = (row.text(0), row.text(1));
        let Some(column) = table.columns.iter().find(|column| column.name == name) else {
            continue;
        };
        let has_default = row.fields().nth(2).flatten().is_some();
        let is_counter = extra.contains("auto_increment");
        let default = if let Some(result) = counter.take_if(|_| is_counter) {
            // If the counter is hidden from the account, a target still moves past the values in its rows.
            let next = parse_counter(result)?.unwrap_or(1);
            Some(ColumnDefault::Sequence { next })
        } else if has_default && parts.contains(&CopiedDefinition::Defaults) {
            parse_default(column, &row.text(2), &extra, session.is_mariadb())
        } else {
            None
        };
        let default = default.map(|default| (Text::from(name), default));
        definition.defaults.extend(default);
    }
    Ok(Some(definition))
}

/// Returns the secondary indexes that consist of whole, captured columns.
fn secondary_indexes(table: &MysqlCatalogTable, rows: &[MysqlTextRow]) -> Vec<IndexDefinition> {
    let mut parts: BTreeMap<(String, bool), Vec<Option<String>>> = BTreeMap::new();
    for row in rows {
        let name = row.text(2);
        let is_plain =
            row.number(3) == Some(1) && table.columns.iter().any(|column| column.name == name);
        let index = parts.entry((row.text(0), row.number(1) == Some(0)));
        index.or_default().push(is_plain.then_some(name));
    }
    let indexes = parts.into_iter().filter_map(|((name, is_unique), parts)| {
        let columns: Vec<String> = parts.into_iter().collect::<Option<_>>()?;
        let is_key = name == "PRIMARY" || is_unique && columns == table.key;
        let columns = columns.into_iter().map(Text::from).collect();
        (!is_key).then(|| IndexDefinition::new(name, columns, is_unique))
    });
    indexes.collect()
}

/// Reads the value that each table's auto-increment counter assigns next.
pub(crate) async fn next_auto_increments(
    session: &mut MysqlSession,
    tables: &[&MysqlCatalogTable],
) -> Result<Vec<Option<u64>>, MysqlSessionError> {
    let queries: Vec<_> = tables.iter().map(|table| counter_sql(table)).collect();
    let results = session.rows_of_each(&queries).await?;
    results.into_iter().map(parse_counter).collect()
}

/// The counter is read from the table's definition, because MySQL caches the catalog's for a day.
fn counter_sql(table: &MysqlCatalogTable) -> String {
    format!("SHOW CREATE TABLE {}", table.quoted_name())
}

fn parse_counter(result: MysqlQueryResult) -> Result<Option<u64>, MysqlSessionError> {
    let text = match result {
        // The table was just dropped, or the account may read only some of its columns.
        Err(error) if matches!(error.code(), Some(1049 | 1142 | 1146)) => return Ok(None),
        rows => rows?.first().map_or_default(|row| row.text(1)),
    };
    let options = text.lines().find(|line| line.starts_with(") "));
    let mut options = options.unwrap_or_default().split(' ');
    let next = options.find_map(|option| option.strip_prefix("AUTO_INCREMENT=")?.parse().ok());
    // The option is omitted until the first value has been assigned.
    Ok(Some(next.unwrap_or(1)))
}

/// Interprets `COLUMN_DEFAULT`. MariaDB shows it as SQL. MySQL shows a constant without quotes, and
/// marks an expression in `EXTRA`.
fn parse_default(
    column: &MappedColumn,
    text: &str,
    extra: &str,
    is_mariadb: bool,
) -> Option<ColumnDefault> {
    if is_mariadb && text.starts_with('\'') {
        let [constant] = <[String; 1]>::try_from(parse_labels(text)).ok()?;
        return parse_constant(column, &constant).map(ColumnDefault::Constant);
    }
    let is_number = text.starts_with(|c: char| c.is_ascii_digit() || c == '-');
    let is_expression = if is_mariadb {
        !is_number && !text.starts_with("b'")
    } else {
        extra.contains("DEFAULT_GENERATED")
    };
    if !is_expression {
        return parse_constant(column, text).map(ColumnDefault::Constant);
    }
    let (function, rest) = text.split_once('(').unwrap_or((text, ""));
    if !rest.chars().all(|c| c.is_ascii_digit() || c == ')') {
        return None;
    }
    let is_temporal = matches!(
        column.kind,
        MysqlCdcType::Date | MysqlCdcType::DateTime(_) | MysqlCdcType::Timestamp(_)
    );
    match &*function.to_ascii_lowercase() {
        "current_timestamp" | "now" if is_temporal => Some(ColumnDefault::Now),
        "curdate" if column.kind == MysqlCdcType::Date => Some(ColumnDefault::Now),
        "uuid" => Some(ColumnDefault::RandomUuid),
        _ => None,
    }
}

/// Converts a constant to its payload value, unless the catalog may show it inexactly.
fn parse_constant(column: &MappedColumn, text: &str) -> Option<Value> {
    match column.kind {
        MysqlCdcType::Bit(_) => {
            let bits = text.strip_prefix("b'")?.strip_suffix('\'')?;
            return u64::from_str_radix(bits, 2).ok().map(Value::from);
        }
        MysqlCdcType::Binary(_)
        | MysqlCdcType::Varbinary(_)
        | MysqlCdcType::Blob(_)
        | MysqlCdcType::Geometry
        | MysqlCdcType::Vector => return None,
        // The catalog replaces characters outside the Basic Multilingual Plane with `?`.
        _ if text.contains('?') => return None,
        _ => {}
    }
    let mut json = Vec::new();
    column.encoding.write_text_value(&mut json, text.as_bytes());
    serde_json::from_slice(&json).ok()
}
