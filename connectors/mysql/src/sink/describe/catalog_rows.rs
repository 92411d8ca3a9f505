//! Fetches what the catalog says about any number of tables, in one round trip.

use std::collections::{BTreeMap, HashMap};

use hermod_connectors_sql::name::SqlTableName;

use crate::{
    client::{MysqlQueryResult, MysqlSession, MysqlTextRow, quote_literal},
    error::MysqlSessionError,
    sink::side_effects::side_effect_queries,
};

/// The catalog's rows about one table. Each row starts with the table's name.
#[derive(Default)]
pub(super) struct TableRows {
    /// Its database, type and engine.
    pub(super) entries: Vec<MysqlTextRow>,
    pub(super) hashes: Vec<MysqlTextRow>,
    pub(super) columns: Vec<MysqlTextRow>,
    /// The columns of its unique indexes, starting with the primary key.
    pub(super) unique_indexes: Vec<MysqlTextRow>,
    /// The tables that it references.
    pub(super) parents: Vec<MysqlTextRow>,
    pub(super) side_effects: [Vec<MysqlTextRow>; 3],
    /// Its check constraints, on MariaDB.
    pub(super) checks: Vec<MysqlTextRow>,
}

/// Selects the part of [`TableRows`] that a query fills.
type Part = fn(&mut TableRows) -> &mut Vec<MysqlTextRow>;

/// The rows about several tables.
pub(super) struct CatalogRows {
    /// The keys are the database as it was asked for, and the table.
    tables: HashMap<(Option<String>, String), TableRows>,
    /// Whether the server ignores the case of table names. The catalog may do so regardless.
    ignores_case: bool,
}

impl CatalogRows {
    pub(super) async fn read(
        session: &mut MysqlSession,
        names: &[SqlTableName],
    ) -> Result<Self, MysqlSessionError> {
        let mut catalog = Self {
            tables: HashMap::new(),
            ignores_case: false,
        };
        if names.is_empty() {
            return Ok(catalog);
        }

        // MariaDB reads every database unless the schema is a single constant.
        let mut by_schema: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for name in names {
            let tables = by_schema.entry(&name.schema).or_default();
            tables.push(quote_literal(&name.table));
        }
        let mut statements = vec!["SELECT @@lower_case_table_names".to_owned()];
        let mut parts = Vec::new();
        for (schema, tables) in by_schema {
            let literal = schema
                .as_deref()
                .map_or_else(|| "DATABASE()".to_owned(), quote_literal);
            for (sql, part) in queries(&literal, &tables.join(", "), session.is_mariadb()) {
                statements.push(sql);
                parts.push((schema, part));
            }
        }

        let mut results = session.rows_of_each(&statements).await?;
        catalog.ignores_case = results.remove(0)?.iter().any(|row| row.text(0) != "0");
        for ((result, sql), (schema, part)) in results.into_iter().zip(&statements[1..]).zip(parts)
        {
            for row in tolerate_missing_checks(sql, result)? {
                let key = (schema.clone(), catalog.fold(&row.text(0)));
                part(catalog.tables.entry(key).or_default()).push(row);
            }
        }
        Ok(catalog)
    }

    /// Returns the rows about a table, or `None` if it does not exist.
    pub(super) fn of(&self, name: &SqlTableName) -> Option<&TableRows> {
        self.tables
            .get(&(name.schema.clone(), self.fold(&name.table)))
            .filter(|rows| !rows.entries.is_empty())
    }

    fn fold(&self, table: &str) -> String {
        if self.ignores_case {
            table.to_lowercase()
        } else {
            table.to_owned()
        }
    }
}

/// Returns the query for a checksum of the columns of each of some tables in one database.
pub(super) fn hash_query(schema: &str, tables: &str) -> String {
    // `GROUP_CONCAT` would cut off a wide table, and `HEX` avoids a conflict of collations.
    format!(
        "SELECT MIN(TABLE_NAME), MIN(TABLE_SCHEMA), SUM(CRC32(CONCAT_WS(',', HEX(COLUMN_NAME), HEX(COLUMN_TYPE), \
         HEX(IS_NULLABLE), HEX(COLUMN_DEFAULT), HEX(EXTRA), HEX(COLLATION_NAME), HEX(COLUMN_KEY)))) \
         FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = {schema} AND TABLE_NAME IN ({tables}) \
         GROUP BY HEX(TABLE_NAME)"
    )
}

/// Returns the queries about some tables in one database. Both arguments are SQL.
fn queries(schema: &str, tables: &str, is_mariadb: bool) -> Vec<(String, Part)> {
    let condition = format!("TABLE_SCHEMA = {schema} AND TABLE_NAME IN ({tables})");
    let entries = format!(
        "SELECT TABLE_NAME, TABLE_SCHEMA, TABLE_TYPE, ENGINE FROM information_schema.TABLES WHERE {condition}"
    );
    let columns = format!(
        "SELECT TABLE_NAME, COLUMN_NAME, COLUMN_TYPE, IS_NULLABLE, COALESCE(COLUMN_DEFAULT, 'NULL') <> 'NULL', EXTRA, \
         CHARACTER_MAXIMUM_LENGTH, CHARACTER_SET_NAME, COLLATION_NAME \
         FROM information_schema.COLUMNS WHERE {condition} ORDER BY ORDINAL_POSITION"
    );
    let unique_indexes = format!(
        "SELECT TABLE_NAME, INDEX_NAME, COLUMN_NAME, NULLABLE = 'YES' OR SUB_PART IS NOT NULL \
         FROM information_schema.STATISTICS WHERE {condition} AND NON_UNIQUE = 0 \
         ORDER BY INDEX_NAME <> 'PRIMARY', INDEX_NAME, SEQ_IN_INDEX"
    );
    let parents = format!(
        "SELECT TABLE_NAME, REFERENCED_TABLE_SCHEMA, REFERENCED_TABLE_NAME \
         FROM information_schema.KEY_COLUMN_USAGE WHERE {condition} AND REFERENCED_TABLE_NAME IS NOT NULL"
    );
    let [triggers, referenced, actions] = side_effect_queries(schema, tables);

    // I12: the hash comes first, so that it is outdated if a table is altered in between.
    let mut queries: Vec<(String, Part)> = vec![
        (hash_query(schema, tables), |rows| &mut rows.hashes),
        (entries, |rows| &mut rows.entries),
        (columns, |rows| &mut rows.columns),
        (unique_indexes, |rows| &mut rows.unique_indexes),
        (parents, |rows| &mut rows.parents),
        (triggers, |rows| &mut rows.side_effects[0]),
        (referenced, |rows| &mut rows.side_effects[1]),
        (actions, |rows| &mut rows.side_effects[2]),
    ];
    if is_mariadb {
        let checks =
            format!("{CHECKS} WHERE CONSTRAINT_SCHEMA = {schema} AND TABLE_NAME IN ({tables})");
        queries.push((checks, |rows| &mut rows.checks));
    }
    queries
}

const CHECKS: &str = "SELECT TABLE_NAME, CHECK_CLAUSE FROM information_schema.CHECK_CONSTRAINTS";

/// MariaDB before 10.2 has neither check constraints nor JSON columns. Ignoring any other error
/// would treat JSON as text.
fn tolerate_missing_checks(sql: &str, result: MysqlQueryResult) -> MysqlQueryResult {
    match result {
        Err(error) if sql.starts_with(CHECKS) && matches!(error.code(), Some(1109 | 1054)) => {
            Ok(Vec::new())
        }
        result => result,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_check_constraints_are_tolerated_only_on_old_servers() {
        let is_tolerated = |sql, code| {
            let error = MysqlSessionError::Server {
                server: String::new(),
                code,
                state: *b"42000",
                text: String::new(),
            };
            tolerate_missing_checks(sql, Err(error)).is_ok()
        };

        assert!(is_tolerated(CHECKS, 1109) && is_tolerated(CHECKS, 1054));
        assert!(!is_tolerated(CHECKS, 1064));
        assert!(!is_tolerated("SELECT 1", 1054));
    }
}
