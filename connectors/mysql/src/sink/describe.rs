//! Reads table definitions from `information_schema`.

mod catalog_rows;

use std::{
    collections::{BTreeMap, BTreeSet},
    slice,
};

use hermod_connectors_sql::{
    name::SqlTableName,
    sink::table::{ColumnWritability, SqlTableColumn, SqlTargetTable},
};
use hermod_sdk::{
    Column, ColumnKind, ConnectorError, ErrorKind, IndexDefinition, Text, fingerprint,
};

use self::catalog_rows::{CatalogRows, TableRows, hash_query};
use super::{column_type, domain::domain, side_effects::side_effects};
use crate::{
    client::{MysqlSession, MysqlTextRow, quote_identifier, quote_literal},
    error::MysqlSessionError,
};

/// A table, `None` if it does not exist, or the reason the sink cannot write to it.
pub(crate) type DescribedTable = Result<Option<SqlTargetTable>, ConnectorError>;

/// Describes a table.
pub(crate) async fn describe(session: &mut MysqlSession, name: &SqlTableName) -> DescribedTable {
    let mut tables = describe_each(session, slice::from_ref(name)).await?;
    tables.pop().unwrap_or(Ok(None))
}

/// Describes any number of tables in one round trip.
pub(crate) async fn describe_each(
    session: &mut MysqlSession,
    names: &[SqlTableName],
) -> Result<Vec<DescribedTable>, MysqlSessionError> {
    let catalog = CatalogRows::read(session, names).await?;
    Ok(names
        .iter()
        .map(|name| {
            catalog
                .of(name)
                .map(|rows| table(name, rows, session.is_mariadb()))
                .transpose()
        })
        .collect())
}

/// Returns the query that has a row for the [`definition_hash`] of each of some tables.
pub(super) fn definition_hashes_sql(tables: &[&SqlTargetTable]) -> String {
    let mut by_schema: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for table in tables {
        by_schema
            .entry(table.name.schema.as_deref().unwrap_or_default())
            .or_default()
            .push(quote_literal(&table.name.table));
    }

    by_schema
        .iter()
        .map(|(schema, tables)| hash_query(&quote_literal(schema), &tables.join(", ")))
        .collect::<Vec<_>>()
        .join(" UNION ALL ")
}

/// Hashes the name and the columns of a table.
pub(super) fn definition_hash(row: &MysqlTextRow) -> u64 {
    let parts = [row.text(1), row.text(0), row.text(2)];
    fingerprint(parts.join("\0").as_bytes())
}

fn table(
    name: &SqlTableName,
    rows: &TableRows,
    is_mariadb: bool,
) -> Result<SqlTargetTable, ConnectorError> {
    let entry = &rows.entries[0];
    let sql = qualified_name(&entry.text(1), &entry.text(0));
    if entry.text(2) != "BASE TABLE" {
        let message = format!("`{name}` is not a table");
        return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message));
    }
    // I3: without transactions, the rows and the committed offset could diverge.
    let engine = entry.text(3);
    if matches!(&*engine, "MyISAM" | "MEMORY" | "Aria" | "CSV" | "ARCHIVE") {
        let message =
            format!("table `{name}` uses the {engine} engine, which does not support transactions");
        let hint = format!("ALTER TABLE {sql} ENGINE = InnoDB");
        return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_remedy(hint));
    }

    let checks: Vec<_> = rows.checks.iter().map(|row| row.text(1)).collect();
    let columns = rows
        .columns
        .iter()
        .map(|row| column(row, &checks, is_mariadb))
        .collect();
    let name = SqlTableName {
        schema: Some(entry.text(1)),
        table: entry.text(0),
    };
    let parents: BTreeSet<_> = rows
        .parents
        .iter()
        .map(|row| qualified_name(&row.text(1), &row.text(2)))
        .collect();

    let mut table = SqlTargetTable::new(name, sql, columns);
    table.definition_hash = rows.hashes.first().map_or_default(definition_hash);
    table.effects = side_effects(&table, &rows.side_effects);
    table.parents = parents.into_iter().collect();
    Ok(with_keys(table, &rows.unique_indexes))
}

fn qualified_name(schema: &str, table: &str) -> String {
    format!("{}.{}", quote_identifier(schema), quote_identifier(table))
}

/// `checks` identify the JSON columns in MariaDB, which stores them as text.
fn column(row: &MysqlTextRow, checks: &[String], is_mariadb: bool) -> SqlTableColumn {
    let name = row.text(1);
    let native = row.text(2);
    let json_check = format!("json_valid(`{name}`)");
    let kind = if checks.iter().any(|check| check.contains(&json_check)) {
        ColumnKind::Json
    } else {
        column_type::column_kind(&native)
    };

    let mut definition = Column::new(name, kind);
    definition.nullable = row.text(3) == "YES";
    (definition.size, definition.scale) = column_type::size_and_scale(kind, &native, row.number(6));
    definition.native = native.clone().into();

    let charset = match row.text(7) {
        charset if charset.is_empty() => String::new(),
        charset => format!(" CHARACTER SET {charset} COLLATE {}", row.text(8)),
    };
    let domain = domain(&definition, &row.text(7), is_mariadb);
    let extra = row.text(5).to_lowercase();
    let mut column = SqlTableColumn::new(definition, domain, native + &charset);
    column.ignores_case = charset.ends_with("_ci");
    column.has_default = row.text(4) == "1" || extra.contains("auto_increment");
    if extra.contains("generated") && !extra.contains("default_generated") {
        column.writability = ColumnWritability::Never;
    }
    column
}

fn with_keys(mut table: SqlTargetTable, rows: &[MysqlTextRow]) -> SqlTargetTable {
    let mut indexes: Vec<(String, Vec<String>, bool)> = rows
        .chunk_by(|one, next| one.text(1) == next.text(1))
        .map(|parts| {
            let columns = parts.iter().map(|row| row.text(2)).collect();
            let is_usable_key = parts.iter().all(|row| row.text(3) == "0");
            (parts[0].text(1), columns, is_usable_key)
        })
        .collect();

    let key = indexes
        .iter()
        .position(|(_, _, is_usable_key)| *is_usable_key);
    if let Some(index) = key {
        let (name, columns, _) = indexes.remove(index);
        table = table.with_key(&columns);
        table.key_index = Some(name);
    } else if let Some((name, columns, _)) = indexes.first().filter(|(name, ..)| name == "PRIMARY")
    {
        // A key on prefixes also counts as another unique index, so rows are matched by their whole
        // values and never overwrite one that only starts alike.
        table = table.with_key(columns);
        table.key_index = Some(name.clone());
    }
    table.unique_indexes = indexes.into_iter().map(|(name, ..)| name).collect();
    table
}

/// Lists a table's indexes.
pub(crate) async fn indexes(
    session: &mut MysqlSession,
    table: &SqlTargetTable,
) -> Result<Vec<IndexDefinition>, MysqlSessionError> {
    let query = format!(
        "SELECT INDEX_NAME, NON_UNIQUE, COLUMN_NAME FROM information_schema.STATISTICS \
         WHERE TABLE_SCHEMA = {} AND TABLE_NAME = {name} AND BINARY TABLE_NAME = {name} \
         ORDER BY INDEX_NAME, SEQ_IN_INDEX",
        quote_literal(table.name.schema.as_deref().unwrap_or_default()),
        name = quote_literal(&table.name.table)
    );
    let rows = session.rows(&query).await?;
    let index = |rows: &[MysqlTextRow]| {
        let columns = rows.iter().map(|row| Text::from(row.text(2))).collect();
        IndexDefinition::new(rows[0].text(0), columns, rows[0].text(1) == "0")
    };
    Ok(rows
        .chunk_by(|one, other| one.text(0) == other.text(0))
        .map(index)
        .collect())
}

/// Lists table names with their estimated row counts and sizes in bytes.
pub(crate) async fn list_tables(
    session: &mut MysqlSession,
) -> Result<BTreeMap<(String, String), (Option<u64>, Option<u64>)>, MysqlSessionError> {
    let rows = session
        .rows(
            "SELECT TABLE_SCHEMA, TABLE_NAME, TABLE_ROWS, DATA_LENGTH FROM information_schema.TABLES \
             WHERE TABLE_TYPE = 'BASE TABLE' AND TABLE_SCHEMA = COALESCE(DATABASE(), TABLE_SCHEMA) \
             AND TABLE_SCHEMA NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema') \
             AND TABLE_NAME <> 'hermod_tokens' LIMIT 1000",
        )
        .await?;
    let entry = |row: &MysqlTextRow| ((row.text(0), row.text(1)), (row.number(2), row.number(3)));
    Ok(rows.iter().map(entry).collect())
}

#[cfg(test)]
mod tests {
    use hermod_testkit::MariaDbTestServer;
    use serde_json::json;

    use super::*;
    use crate::sink::{MysqlOptions, store::connect};

    #[tokio::test]
    async fn tables_that_are_described_together_stay_apart() {
        let database = MariaDbTestServer::shared().database();
        database.sql(
            "CREATE TABLE t (id int PRIMARY KEY, doc json, n int UNIQUE); \
             CREATE TABLE T (a int, b int, doc text, PRIMARY KEY (a, b), \
                 FOREIGN KEY (a) REFERENCES t (id) ON DELETE CASCADE); \
             CREATE TRIGGER stamp BEFORE INSERT ON T FOR EACH ROW SET NEW.doc = ''; \
             CREATE VIEW v AS SELECT 1",
        );
        let options = json!({"connection_string": database.url()});
        let options: MysqlOptions = serde_json::from_value(options).unwrap();
        let (mut session, schema) = connect(&options.connect_options().unwrap()).await.unwrap();
        let own = Some(schema);
        let names = [
            (None, "t"),
            (None, "T"),
            (None, "missing"),
            (None, "v"),
            (own, "t"),
            (Some("nowhere".to_owned()), "t"),
        ]
        .map(|(schema, table)| SqlTableName {
            schema,
            table: table.to_owned(),
        });

        let described = describe_each(&mut session, &names).await.unwrap();

        let [
            Ok(Some(parent)),
            Ok(Some(child)),
            Ok(None),
            Err(_),
            Ok(Some(again)),
            Ok(None),
        ] = &described[..]
        else {
            panic!("{described:?}");
        };
        assert_eq!(parent, again);
        assert_eq!(parent.column_names(), ["id", "doc", "n"]);
        assert_eq!(parent.columns[1].spec.kind, ColumnKind::Json);
        assert_eq!(parent.unique_indexes, ["n"]);
        assert_eq!(parent.effects.cascading_columns, [0]);
        assert!(parent.parents.is_empty() && !parent.effects.has_triggers);
        assert_eq!(child.key, [0, 1]);
        assert_eq!(child.columns[2].spec.kind, ColumnKind::Text);
        assert_eq!(child.parents, slice::from_ref(&parent.sql));
        assert!(child.effects.has_triggers && !child.effects.is_referenced);

        for (name, table) in names.iter().zip([parent, child]) {
            let alone = describe(&mut session, name).await.unwrap();
            assert_eq!(alone.as_ref(), Some(table));
            let rows = session
                .rows(&definition_hashes_sql(&[table]))
                .await
                .unwrap();
            assert!(
                rows.iter()
                    .any(|row| definition_hash(row) == table.definition_hash)
            );
        }
    }
}
