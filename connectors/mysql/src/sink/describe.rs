//! Reads table definitions from `information_schema`.

use std::collections::BTreeMap;

use hermod_connectors_sql::{
    name::SqlTableName,
    sink::{
        self,
        table::{ColumnWritability, SqlTargetTable},
    },
};
use hermod_sdk::{
    Column, ColumnKind, ConnectorError, ErrorKind, IndexDefinition, Text, fingerprint,
};

use super::{column_type, side_effects::side_effects};
use crate::{
    client::{MysqlSession, quote_identifier, quote_literal},
    error::MysqlSessionError,
};

/// Describes a table, or returns `None` if it does not exist.
pub(crate) async fn describe(
    session: &mut MysqlSession,
    name: &SqlTableName,
) -> Result<Option<SqlTargetTable>, ConnectorError> {
    let schema = match &name.schema {
        Some(schema) => quote_literal(schema),
        None => "DATABASE()".to_owned(),
    };
    let condition = format!(
        "TABLE_SCHEMA = {schema} AND TABLE_NAME = {}",
        quote_literal(&name.table)
    );
    let tables = session
        .rows(&format!(
            "SELECT TABLE_SCHEMA, TABLE_NAME, TABLE_TYPE, ENGINE, @@lower_case_table_names \
             FROM information_schema.TABLES WHERE {condition}"
        ))
        .await?;
    // The catalog compares names case-insensitively, but the server may not.
    let is_named = |entry: &String, ignore_case: bool| *entry == name.table || ignore_case;
    let entry = tables
        .iter()
        .find(|row| is_named(&row.text(1), row.text(4) != "0"));
    let Some(entry) = entry else { return Ok(None) };
    let (schema, table) = (entry.text(0), entry.text(1));
    let sql = format!("{}.{}", quote_identifier(&schema), quote_identifier(&table));
    let engine = entry.text(3);
    if entry.text(2) != "BASE TABLE" {
        let message = format!("`{name}` is not a table");
        return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message));
    }
    // I3: without transactions, the rows and the committed offset could diverge.
    if matches!(&*engine, "MyISAM" | "MEMORY" | "Aria" | "CSV" | "ARCHIVE") {
        let message =
            format!("table `{name}` uses the {engine} engine, which does not support transactions");
        let hint = format!("ALTER TABLE {sql} ENGINE = InnoDB");
        return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_remedy(hint));
    }
    let condition = format!(
        "TABLE_SCHEMA = {} AND BINARY TABLE_NAME = {}",
        quote_literal(&schema),
        quote_literal(&table)
    );
    let name = SqlTableName {
        schema: Some(schema.clone()),
        table,
    };
    let hash = definition_hashes(session, &[&name]).await?.pop();
    let columns = load_columns(session, &condition).await?;
    let mut table = SqlTargetTable::new(name, sql, columns);
    table.definition_hash = hash.unwrap_or_default();
    table.effects = side_effects(session, &table).await?;
    Ok(Some(with_keys(session, table, &condition).await?))
}

/// Hashes the name and the columns of each table. The names must be those in the catalog.
pub(super) async fn definition_hashes(
    session: &mut MysqlSession,
    names: &[&SqlTableName],
) -> Result<Vec<u64>, MysqlSessionError> {
    let mut by_schema: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for name in names {
        by_schema
            .entry(name.schema.as_deref().unwrap_or_default())
            .or_default()
            .push(quote_literal(&name.table));
    }

    // MariaDB reads every database unless the schema is a single constant. `GROUP_CONCAT` would cut
    // off a wide table, and `HEX` avoids a conflict of collations.
    let queries: Vec<_> = by_schema
        .iter()
        .map(|(schema, tables)| {
            format!(
                "SELECT MIN(TABLE_SCHEMA), MIN(TABLE_NAME), SUM(CRC32(CONCAT_WS(',', HEX(COLUMN_NAME), HEX(COLUMN_TYPE), \
                 HEX(IS_NULLABLE), HEX(COLUMN_DEFAULT), HEX(EXTRA), HEX(COLLATION_NAME), HEX(COLUMN_KEY)))) \
                 FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = {} AND TABLE_NAME IN ({}) GROUP BY HEX(TABLE_NAME)",
                quote_literal(schema),
                tables.join(", ")
            )
        })
        .collect();
    let rows = session.rows(&queries.join(" UNION ALL ")).await?;
    Ok(rows
        .iter()
        .map(|row| {
            fingerprint(
                [row.text(0), row.text(1), row.text(2)]
                    .join("\0")
                    .as_bytes(),
            )
        })
        .collect())
}

async fn load_columns(
    session: &mut MysqlSession,
    condition: &str,
) -> Result<Vec<sink::table::SqlTableColumn>, MysqlSessionError> {
    let json_checks = json_constraints(session, condition).await?;
    let rows = session
        .rows(&format!(
            "SELECT COLUMN_NAME, COLUMN_TYPE, IS_NULLABLE, COALESCE(COLUMN_DEFAULT, 'NULL') <> 'NULL', EXTRA, CHARACTER_MAXIMUM_LENGTH, \
             CHARACTER_SET_NAME, COLLATION_NAME \
             FROM information_schema.COLUMNS WHERE {condition} ORDER BY ORDINAL_POSITION"
        ))
        .await?;
    let column = |row: &crate::client::MysqlTextRow| {
        let (name, native, extra) = (row.text(0), row.text(1), row.text(4).to_lowercase());
        let is_json = json_checks.contains(&format!("json_valid(`{name}`)"));
        let kind = if is_json {
            ColumnKind::Json
        } else {
            column_type::column_kind(&native)
        };
        let mut definition = Column::new(name, kind);
        definition.nullable = row.text(2) == "YES";
        (definition.size, definition.scale) =
            column_type::size_and_scale(kind, &native, row.number(5));
        let charset = match (row.text(6), row.text(7)) {
            (charset, _) if charset.is_empty() => String::new(),
            (charset, collation) => format!(" CHARACTER SET {charset} COLLATE {collation}"),
        };
        definition.native = native.clone().into();
        let domain = super::domain::domain(&definition, &row.text(6), session.is_mariadb());
        let mut column = sink::table::SqlTableColumn::new(definition, domain, native + &charset);
        column.ignores_case = charset.ends_with("_ci");
        column.has_default = row.text(3) == "1" || extra.contains("auto_increment");
        if extra.contains("generated") && !extra.contains("default_generated") {
            column.writability = ColumnWritability::Never;
        }
        column
    };
    Ok(rows.iter().map(column).collect())
}

/// Returns the check constraints that identify JSON columns in MariaDB, which stores them as text.
async fn json_constraints(
    session: &mut MysqlSession,
    condition: &str,
) -> Result<String, MysqlSessionError> {
    if !session.is_mariadb() {
        return Ok(String::new());
    }
    let condition = condition.replace("TABLE_SCHEMA", "CONSTRAINT_SCHEMA");
    let sql =
        format!("SELECT CHECK_CLAUSE FROM information_schema.CHECK_CONSTRAINTS WHERE {condition}");
    let rows = match session.rows(&sql).await {
        // Servers before 10.2 have neither this table nor JSON columns. Ignoring any other error
        // would treat JSON as text.
        Err(error) if matches!(error.code(), Some(1109 | 1054)) => Vec::new(),
        rows => rows?,
    };
    let clauses: Vec<_> = rows.iter().map(|row| row.text(0)).collect();
    Ok(clauses.join(" "))
}

async fn with_keys(
    session: &mut MysqlSession,
    mut table: SqlTargetTable,
    condition: &str,
) -> Result<SqlTargetTable, ConnectorError> {
    let rows = session
        .rows(&format!(
            "SELECT INDEX_NAME, COLUMN_NAME, NULLABLE = 'YES' OR SUB_PART IS NOT NULL FROM information_schema.STATISTICS \
             WHERE {condition} AND NON_UNIQUE = 0 ORDER BY INDEX_NAME <> 'PRIMARY', INDEX_NAME, SEQ_IN_INDEX"
        ))
        .await?;
    let mut indexes: Vec<(String, Vec<String>, bool)> = Vec::new();
    for row in &rows {
        let name = row.text(0);
        if indexes.last().is_none_or(|(last, ..)| *last != name) {
            indexes.push((name, Vec::new(), true));
        }
        if let Some((_, columns, is_usable_key)) = indexes.last_mut() {
            columns.push(row.text(1));
            *is_usable_key &= row.text(2) == "0";
        }
    }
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
    let parents = session
        .rows(&format!(
            "SELECT DISTINCT REFERENCED_TABLE_SCHEMA, REFERENCED_TABLE_NAME FROM information_schema.KEY_COLUMN_USAGE \
             WHERE {condition} AND REFERENCED_TABLE_NAME IS NOT NULL"
        ))
        .await?;
    let parent = |row: &crate::client::MysqlTextRow| {
        format!(
            "{}.{}",
            quote_identifier(&row.text(0)),
            quote_identifier(&row.text(1))
        )
    };
    table.parents = parents.iter().map(parent).collect();
    Ok(table)
}

/// Lists a table's indexes.
pub(crate) async fn indexes(
    session: &mut MysqlSession,
    table: &SqlTargetTable,
) -> Result<Vec<IndexDefinition>, MysqlSessionError> {
    let query = format!(
        "SELECT INDEX_NAME, NON_UNIQUE, COLUMN_NAME FROM information_schema.STATISTICS \
         WHERE TABLE_SCHEMA = {} AND BINARY TABLE_NAME = {} ORDER BY INDEX_NAME, SEQ_IN_INDEX",
        quote_literal(table.name.schema.as_deref().unwrap_or_default()),
        quote_literal(&table.name.table)
    );
    let rows = session.rows(&query).await?;
    let index = |rows: &[crate::client::MysqlTextRow]| {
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
    let entry = |row: &crate::client::MysqlTextRow| {
        ((row.text(0), row.text(1)), (row.number(2), row.number(3)))
    };
    Ok(rows.iter().map(entry).collect())
}

#[cfg(test)]
mod tests {
    use hermod_testkit::MariaDbTestServer;
    use serde_json::json;

    use super::*;
    use crate::sink::{MysqlOptions, store::connect};

    #[tokio::test]
    async fn missing_check_constraints_are_tolerated_only_on_old_servers() {
        let database = MariaDbTestServer::shared().database();
        database.sql("CREATE TABLE t (id int PRIMARY KEY, doc json)");
        let options = json!({"connection_string": database.url()});
        let options: MysqlOptions = serde_json::from_value(options).unwrap();
        let (mut session, _) = connect(&options.connect_options().unwrap()).await.unwrap();
        let condition = "TABLE_SCHEMA = DATABASE() AND TABLE_NAME = 't'";
        let clauses = json_constraints(&mut session, condition).await.unwrap();
        assert_eq!(clauses, "json_valid(`doc`)");
        // Simulate the error of an old server, then an unrelated error.
        let unknown_column = format!("{condition} AND CONSTRAINT_KIND = 1");
        assert_eq!(
            json_constraints(&mut session, &unknown_column)
                .await
                .unwrap(),
            ""
        );
        let error = json_constraints(&mut session, "(").await.unwrap_err();
        assert_eq!(error.code(), Some(1064));
    }
}
