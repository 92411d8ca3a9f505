//! Generates the statements that change an existing table.
//!
//! SQLite cannot change a type, a constraint or a key, so the table is rebuilt. That is done only if
//! its description is complete, which it is for the tables that the sink creates.
//!
//! Source: SQLite, "ALTER TABLE", section 7.

use hermod_sdk::{Column, ConnectorError, ErrorKind, IndexDefinition, Text};

use crate::{
    sink::{
        alteration::TableAlteration,
        offset_table::{SqlTextClient, SqlTextRow},
        table::SqlTargetTable,
    },
    sqlite::{column_type::sqlite_type, statement::quote_identifier},
};

/// The keywords of the parts of a definition that a rebuild would lose.
const UNSUPPORTED_KEYWORDS: [&str; 10] = [
    "AS",
    "AUTOINCREMENT",
    "CHECK",
    "COLLATE",
    "CONFLICT",
    "DEFAULT",
    "REFERENCES",
    "UNIQUE",
    "VIRTUAL",
    "WITHOUT",
];

pub(super) fn text(row: &SqlTextRow, index: usize) -> String {
    row.get(index).cloned().flatten().unwrap_or_default()
}

fn column_list(table: &SqlTargetTable, columns: &[usize]) -> String {
    let names = columns
        .iter()
        .map(|index| quote_identifier(&table.columns[*index].spec.name));
    names.collect::<Vec<_>>().join(", ")
}

/// Returns the statements for a change, which must run in one transaction.
pub(super) async fn alter_table_sql(
    client: &mut impl SqlTextClient,
    table: &SqlTargetTable,
    alteration: &TableAlteration,
) -> Result<Vec<String>, ConnectorError> {
    let sql = &table.sql;
    let mut changed = table.clone();
    match alteration {
        TableAlteration::AddColumns(columns) => {
            let add = |column: &Column| {
                let (name, type_name) = (quote_identifier(&column.name), sqlite_type(column));
                format!("ALTER TABLE {sql} ADD COLUMN {name} {type_name}")
            };
            return Ok(columns.iter().map(add).collect());
        }
        TableAlteration::AddIndex {
            name,
            columns,
            is_unique,
        } => {
            let unique = if *is_unique { "UNIQUE " } else { "" };
            let (name, columns) = (quote_identifier(name), column_list(table, columns));
            return Ok(vec![format!(
                "CREATE {unique}INDEX {name} ON {sql} ({columns})"
            )]);
        }
        TableAlteration::DropIndex(name) => {
            return Ok(vec![format!("DROP INDEX {}", quote_identifier(name))]);
        }
        TableAlteration::SetDefault { .. } => {
            let message = "SQLite cannot set the default of an existing column";
            return Err(ConnectorError::new(ErrorKind::Rejected, message));
        }
        TableAlteration::ChangeType { index, to, .. } => {
            exact_type(client, table, to)
                .await?
                .clone_into(&mut changed.columns[*index].type_name);
        }
        TableAlteration::AllowNull(index) => changed.columns[*index].spec.nullable = true,
        TableAlteration::SetKey(key) => {
            changed.key.clone_from(key);
            for index in key {
                changed.columns[*index].spec.nullable = false;
            }
        }
    }
    if !matches!(alteration, TableAlteration::SetKey(_)) {
        if changed == *table {
            return Ok(Vec::new());
        }

        // The description has the key in table order, and the rebuilt table must keep its own.
        let name = client.literal(&table.name.table);
        let query = format!("SELECT name FROM pragma_table_info({name}) ORDER BY pk");
        let order = client.query_as_text(&query).await?;
        changed.key.sort_by_key(|index| {
            let name = &table.columns[*index].spec.name;
            order.iter().position(|row| *name == text(row, 0))
        });
    }
    rebuild_sql(client, &changed).await
}

/// Returns the new type of a column, which is text if `REAL` would round one of its integers (I12).
async fn exact_type(
    client: &mut impl SqlTextClient,
    table: &SqlTargetTable,
    to: &Column,
) -> Result<&'static str, ConnectorError> {
    let wanted = sqlite_type(to);
    let name = quote_identifier(&to.name);
    let query = format!(
        "SELECT '' FROM {} WHERE typeof({name}) = 'integer' AND {name} NOT BETWEEN -(1 << 53) AND 1 << 53 LIMIT 1",
        table.sql
    );

    if wanted == "REAL" && !client.query_as_text(&query).await?.is_empty() {
        tracing::warn!(
            "column {name} of table `{}` has fractions and very large integers, so it becomes text",
            table.name
        );
        return Ok("TEXT");
    }
    Ok(wanted)
}

/// Returns the words of a statement in upper case, without quoted names.
fn keywords(sql: &str) -> Vec<String> {
    let unquoted = sql.split('"').step_by(2);
    let words = unquoted.flat_map(|part| part.split(|ch: char| !ch.is_alphanumeric() && ch != '_'));
    words.map(str::to_uppercase).collect()
}

/// Returns the statements that replace a table with one that has the given description.
async fn rebuild_sql(
    client: &mut impl SqlTextClient,
    table: &SqlTargetTable,
) -> Result<Vec<String>, ConnectorError> {
    let (sql, name) = (&table.sql, client.literal(&table.name.table));
    let objects = format!(
        "SELECT type, sql FROM sqlite_schema WHERE tbl_name = {name} COLLATE NOCASE AND sql IS NOT NULL \
         UNION ALL SELECT 'reference', '' FROM sqlite_schema s, pragma_foreign_key_list(s.name) f \
         WHERE s.type = 'table' AND f.\"table\" = {name} COLLATE NOCASE"
    );
    let (mut words, mut dependents, mut is_referenced) = (Vec::new(), Vec::new(), false);
    for row in client.query_as_text(&objects).await? {
        match &*text(&row, 0) {
            "table" => words = keywords(&text(&row, 1)),
            "reference" => is_referenced = true,
            _ => dependents.push(text(&row, 1)),
        }
    }
    let has_word = |word: &str| words.iter().any(|other| other == word);
    if is_referenced || table.versions.is_some() || UNSUPPORTED_KEYWORDS.into_iter().any(has_word) {
        let message = format!(
            "table `{}` would have to be rebuilt, but it has constraints, defaults or history that \
             could be lost",
            table.name
        );
        return Err(
            ConnectorError::new(ErrorKind::Rejected, message).with_remedy("rebuild it manually")
        );
    }
    let (mut definitions, values) = rebuilt_columns(table);
    let mut statements = Vec::new();
    if !table.key.is_empty() {
        definitions.push(format!("PRIMARY KEY ({})", column_list(table, &table.key)));
    }
    if let [index] = table.key[..] {
        // An INTEGER primary key would replace NULL with a new number instead of rejecting it.
        let key = column_list(table, &[index]);
        statements.push(format!(
            "CREATE TABLE hermod_key_check ({key} NOT NULL); \
             INSERT INTO hermod_key_check SELECT {key} FROM {sql} WHERE {key} IS NULL; \
             DROP TABLE hermod_key_check"
        ));
    }
    let strict = if has_word("STRICT") { " STRICT" } else { "" };
    statements.extend([
        format!(
            "CREATE TABLE hermod_rebuilt ({}){strict}",
            definitions.join(", ")
        ),
        format!(
            "INSERT INTO hermod_rebuilt SELECT {} FROM {sql}",
            values.join(", ")
        ),
        format!("DROP TABLE {sql}"),
        // Otherwise the rename fails if a view refers to the dropped table.
        "PRAGMA legacy_alter_table = ON".to_owned(),
        format!("ALTER TABLE hermod_rebuilt RENAME TO {sql}"),
        "PRAGMA legacy_alter_table = OFF".to_owned(),
    ]);
    statements.extend(dependents);
    Ok(statements)
}

/// Returns the definitions of a rebuilt table's columns, and the expressions that fill them.
fn rebuilt_columns(table: &SqlTargetTable) -> (Vec<String>, Vec<String>) {
    let (mut definitions, mut values) = (Vec::new(), Vec::new());
    for column in &table.columns {
        let null = if column.spec.nullable {
            ""
        } else {
            " NOT NULL"
        };
        let name = quote_identifier(&column.spec.name);
        definitions.push(format!("{name} {}{null}", column.type_name));
        // The implicit conversion to text keeps only 15 digits.
        values.push(if column.type_name == "TEXT" {
            format!("iif(typeof({name}) = 'real', quote({name}), {name})")
        } else {
            name
        });
    }
    (definitions, values)
}

/// Lists a table's indexes on plain columns.
pub(super) async fn indexes(
    client: &mut impl SqlTextClient,
    table: &SqlTargetTable,
) -> Result<Vec<IndexDefinition>, ConnectorError> {
    let query = format!(
        "SELECT l.name, CAST(l.\"unique\" AS TEXT), i.name FROM pragma_index_list({}) l, pragma_index_info(l.name) i \
         WHERE NOT l.partial ORDER BY l.name, i.seqno",
        client.literal(&table.name.table)
    );
    let rows = client.query_as_text(&query).await?;
    let index = |rows: &[SqlTextRow]| {
        let columns = rows.iter().map(|row| Text::from(text(row, 2))).collect();
        IndexDefinition::new(text(&rows[0], 0), columns, text(&rows[0], 1) == "1")
    };
    Ok(rows
        .chunk_by(|one, other| one.first() == other.first())
        .map(index)
        .collect())
}
