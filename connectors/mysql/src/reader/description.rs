//! Describes the rows of a table or a query.

use std::collections::HashMap;

use hermod_connectors_sql::{name::SqlTableName, query::reader::SqlResultDescription};
use hermod_sdk::{Column, ConnectorError, ErrorKind, SourceSystem};
use mysql_common::packets::Column as ResultColumn;

use super::{MysqlReader, native, with_hint};
use crate::{
    client::{MysqlTextRow, quote_identifier, quote_literal},
    error::MysqlSessionError,
    source::text_result::column,
};

/// What the server says about a table.
pub(super) struct TableFacts {
    database: String,
    /// The rows of [`columns_sql`].
    catalog_columns: Vec<MysqlTextRow>,
    /// The rows of [`unique_indexes_sql`].
    unique_indexes: Vec<MysqlTextRow>,
    result_columns: Vec<ResultColumn>,
}

impl MysqlReader {
    /// Inspects a table in one round trip, or in two if it has invisible columns.
    pub(super) async fn inspect_table(
        &mut self,
        name: &SqlTableName,
    ) -> Result<TableFacts, MysqlSessionError> {
        let schema = name
            .schema
            .as_deref()
            .map_or_else(|| "DATABASE()".to_owned(), quote_literal);
        let condition = table_condition(&schema, &name.table);
        let select = |list: &str| {
            format!(
                "SELECT {list} FROM {} LIMIT 0",
                name.quoted(quote_identifier)
            )
        };
        let statements = [
            format!("SELECT {schema}"),
            columns_sql(&condition),
            unique_indexes_sql(&condition),
            select("*"),
        ];
        let mut outcome = self.session.run_script(&statements).await;

        // I12: `*` omits invisible columns.
        if let [_, columns, _, ..] = &outcome.responses[..]
            && columns.rows.iter().any(|row| row.text(4) == "1")
            && outcome.error.as_ref().is_none_or(|it| it.code().is_some())
        {
            let names: Vec<_> = (columns.rows.iter())
                .map(|row| quote_identifier(&row.text(0)))
                .collect();
            let retried = self.session.run_script(&[select(&names.join(", "))]).await;
            outcome.responses.truncate(3);
            outcome.responses.extend(retried.responses);
            outcome.error = retried.error;
        }

        let [database, columns, indexes, result] = outcome.into_array()?;
        Ok(TableFacts {
            database: database.rows.first().map_or_default(|row| row.text(0)),
            catalog_columns: columns.rows,
            unique_indexes: indexes.rows,
            result_columns: self.session.result_columns(&result)?,
        })
    }

    pub(super) fn describe_table(
        &mut self,
        name: &SqlTableName,
        facts: &TableFacts,
    ) -> Result<SqlResultDescription, ConnectorError> {
        let mut description = SqlResultDescription {
            system: SourceSystem::Mysql,
            database: facts.database.clone().into(),
            table: name.table.clone().into(),
            key: unique_key(&facts.unique_indexes),
            ..SqlResultDescription::default()
        };

        self.columns.clear();
        for metadata in &facts.result_columns {
            let entry = find_column(&facts.catalog_columns, &metadata.name_str());
            let is_nullable = entry.is_none_or(|row| row.text(2) == "1");
            let column = self.add_column(metadata, entry, is_nullable)?;
            description.columns.push(column);
        }
        Ok(description)
    }

    pub(super) async fn describe_query(
        &mut self,
        sql: &str,
    ) -> Result<SqlResultDescription, ConnectorError> {
        let statement = self.session.prepare(sql).await.map_err(with_hint)?;
        self.session
            .close_statement(&statement)
            .await
            .map_err(with_hint)?;
        if statement.parameter_count > 0 {
            let message = "`query` contains parameter placeholders, which are not supported";
            return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
                .with_remedy("remove the `?`: Hermod wraps the query in its own filter to skip rows it has already read"));
        }

        // Computed columns have no table.
        let mut queries = vec!["SELECT DATABASE()".to_owned()];
        let mut query_by_table = HashMap::new();
        for (schema, table) in statement.columns.iter().map(source_table) {
            if !table.is_empty() {
                let query = columns_sql(&table_condition(&quote_literal(&schema), &table));
                query_by_table.entry((schema, table)).or_insert_with(|| {
                    queries.push(query);
                    queries.len() - 1
                });
            }
        }
        let outcome = self.session.run_script(&queries).await;
        let responses = outcome.into_result().map_err(with_hint)?;

        let database = responses[0].rows.first().map(|row| row.text(0));
        let mut description = SqlResultDescription {
            system: SourceSystem::Mysql,
            database: database.unwrap_or_default().into(),
            ..SqlResultDescription::default()
        };
        self.columns.clear();
        for metadata in &statement.columns {
            let entry = query_by_table
                .get(&source_table(metadata))
                .and_then(|index| find_column(&responses[*index].rows, &metadata.org_name_str()));
            // An outer join can yield NULL for a NOT NULL column.
            let column = self.add_column(metadata, entry, true)?;
            description.columns.push(column);
        }
        Ok(description)
    }

    /// Describes the next column of the result, and notes how to read its values. `entry` is its row
    /// in the catalog, unless it is computed.
    fn add_column(
        &mut self,
        metadata: &ResultColumn,
        entry: Option<&MysqlTextRow>,
        is_nullable: bool,
    ) -> Result<Column, ConnectorError> {
        let name = metadata.name_str().into_owned();
        let (mut column, writer) = entry
            .and_then(|row| column(name.clone(), &row.text(1), is_nullable))
            .or_else(|| column(name.clone(), &native::type_name(metadata), is_nullable))
            .ok_or_else(|| unsupported_type(&name))?;

        // A computed string has the server's default collation.
        column.ignores_case = entry.is_none_or(|row| row.text(3).ends_with("_ci"));
        self.columns.push((column.kind, writer));
        Ok(column)
    }
}

/// Returns the catalog's filter for a table in `schema`, which is SQL. The catalog may ignore case,
/// but finds a table quickly only by the plain comparison.
fn table_condition(schema: &str, table: &str) -> String {
    let table = quote_literal(table);
    format!(
        "TABLE_SCHEMA = {schema} AND TABLE_NAME = {table} \
         AND BINARY TABLE_SCHEMA = {schema} AND BINARY TABLE_NAME = {table}"
    )
}

fn columns_sql(condition: &str) -> String {
    format!(
        "SELECT COLUMN_NAME, COLUMN_TYPE, IS_NULLABLE = 'YES', COLLATION_NAME, EXTRA LIKE '%INVISIBLE%' \
         FROM information_schema.COLUMNS WHERE {condition} ORDER BY ORDINAL_POSITION"
    )
}

fn unique_indexes_sql(condition: &str) -> String {
    format!(
        "SELECT INDEX_NAME, COLUMN_NAME, NULLABLE = 'YES' OR SUB_PART IS NOT NULL FROM information_schema.STATISTICS \
         WHERE {condition} AND NON_UNIQUE = 0 ORDER BY INDEX_NAME <> 'PRIMARY', INDEX_NAME, SEQ_IN_INDEX"
    )
}

/// Returns the columns of the first index that uniquely identifies every row.
fn unique_key(rows: &[MysqlTextRow]) -> Vec<String> {
    rows.chunk_by(|one, next| one.text(0) == next.text(0))
        .find(|parts| parts.iter().all(|row| row.text(2) == "0"))
        .map_or_default(|parts| parts.iter().map(|row| row.text(1)).collect())
}

fn find_column<'a>(rows: &'a [MysqlTextRow], name: &str) -> Option<&'a MysqlTextRow> {
    rows.iter()
        .find(|row| row.fields().next().flatten() == Some(name.as_bytes()))
}

fn source_table(metadata: &ResultColumn) -> (String, String) {
    (
        metadata.schema_str().into_owned(),
        metadata.org_table_str().into_owned(),
    )
}

fn unsupported_type(column: &str) -> ConnectorError {
    let message = format!("column `{column}` has an unsupported type");
    ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
        .with_remedy("use a `query` that omits the column or casts it to another type")
}
