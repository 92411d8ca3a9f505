//! Generates the statements that change an existing table.

use hermod_connectors_sql::sink::{
    alteration::TableAlteration, naming::name_with_hash, table::SqlTargetTable, value::default_cell,
};
use hermod_sdk::{ColumnDefault, ColumnKind, ConnectorError, ErrorKind, fingerprint};
use tokio_postgres::Client;

use super::{column_type::target_type, encoding::encode};
use crate::{name::quoted, quote::literal};

/// Returns the statements for a change, which must run in one transaction.
pub(super) async fn alter_table_sql(
    client: &Client,
    table: &SqlTargetTable,
    alteration: &TableAlteration,
) -> Result<Vec<String>, ConnectorError> {
    let sql = &table.sql;
    Ok(match alteration {
        TableAlteration::AddColumns(columns) => {
            let mut statements = Vec::with_capacity(columns.len());
            for column in columns {
                let type_name = target_type(client, column).await?;
                let name = quoted(&column.name);
                statements.push(format!("ALTER TABLE {sql} ADD COLUMN {name} {type_name}"));
            }
            statements
        }
        TableAlteration::ChangeType {
            index,
            to,
            is_empty,
        } => {
            let type_name = target_type(client, to).await?;
            let (old, name) = (&table.columns[*index].spec, column_name(table, *index));
            let change = format!("ALTER TABLE {sql} ALTER COLUMN {name} TYPE {type_name}");
            if old.native == type_name {
                Vec::new()
            } else if *is_empty && old.kind != to.kind {
                let default = format!("ALTER TABLE {sql} ALTER COLUMN {name} DROP DEFAULT");
                vec![default, format!("{change} USING NULL")]
            } else if *is_empty {
                vec![format!("{change} USING NULL")]
            } else {
                // Every widening has an assignment cast, which fails rather than truncates.
                vec![change]
            }
        }
        TableAlteration::AllowNull(index) => {
            let name = column_name(table, *index);
            vec![format!(
                "ALTER TABLE {sql} ALTER COLUMN {name} DROP NOT NULL"
            )]
        }
        TableAlteration::SetKey(key) => set_key_sql(table, key),
        TableAlteration::AddIndex {
            name,
            columns,
            is_unique,
        } => {
            let unique = if *is_unique { "UNIQUE " } else { "" };
            let (name, columns) = (quoted(name), column_list(table, columns));
            vec![format!("CREATE {unique}INDEX {name} ON {sql} ({columns})")]
        }
        TableAlteration::DropIndex(name) => vec![format!("DROP INDEX {}", sibling(table, name))],
        TableAlteration::SetDefault {
            index,
            default: ColumnDefault::Sequence { next },
            ..
        } => sequence_sql(table, *index, *next),
        TableAlteration::SetDefault {
            index,
            default,
            kind,
        } => {
            let (name, value) = (
                column_name(table, *index),
                default_sql(table, *index, default, *kind)?,
            );
            vec![format!(
                "ALTER TABLE {sql} ALTER COLUMN {name} SET DEFAULT {value}"
            )]
        }
    })
}

fn column_name(table: &SqlTargetTable, index: usize) -> String {
    quoted(&table.columns[index].spec.name)
}

fn column_list(table: &SqlTargetTable, columns: &[usize]) -> String {
    let names = columns.iter().map(|index| column_name(table, *index));
    names.collect::<Vec<_>>().join(", ")
}

/// Returns the quoted name of an object in a table's schema.
fn sibling(table: &SqlTargetTable, name: &str) -> String {
    let mut sibling = table.name.clone();
    name.clone_into(&mut sibling.table);
    sibling.quoted(quoted)
}

fn set_key_sql(table: &SqlTargetTable, key: &[usize]) -> Vec<String> {
    let (sql, mut statements) = (&table.sql, Vec::new());
    // The index may or may not belong to a constraint, which then has the same name.
    if let Some(index) = &table.key_index {
        let constraint = quoted(index);
        statements.push(format!(
            "ALTER TABLE {sql} DROP CONSTRAINT IF EXISTS {constraint}"
        ));
        statements.push(format!("DROP INDEX IF EXISTS {}", sibling(table, index)));
    }
    if !key.is_empty() {
        let columns = column_list(table, key);
        statements.push(format!("ALTER TABLE {sql} ADD PRIMARY KEY ({columns})"));
    }
    statements
}

fn default_sql(
    table: &SqlTargetTable,
    index: usize,
    default: &ColumnDefault,
    kind: ColumnKind,
) -> Result<String, ConnectorError> {
    let rejected = |reason: String| ConnectorError::new(ErrorKind::Rejected, reason);
    Ok(match default {
        ColumnDefault::Constant(value) => {
            let text = value.to_string();
            let column = &table.columns[index];
            default_cell(&text, kind, column)?.value().map_or_else(
                || "NULL".to_owned(),
                |value| literal(&encode(value, column)),
            )
        }
        ColumnDefault::Now if kind == ColumnKind::Date => "CURRENT_DATE".to_owned(),
        ColumnDefault::Now => "CURRENT_TIMESTAMP".to_owned(),
        ColumnDefault::RandomUuid => "gen_random_uuid()".to_owned(),
        _ => return Err(rejected("this kind of default is not supported".to_owned())),
    })
}

/// Returns the statements that give a column a sequence, unless it has one, and advance it.
fn sequence_sql(table: &SqlTargetTable, index: usize, next: u64) -> Vec<String> {
    let (sql, column) = (&table.sql, &*table.columns[index].spec.name);
    let existing = table.columns[index].sequence.clone();
    let (name, mut statements) = (quoted(column), Vec::new());
    let sequence = existing.unwrap_or_else(|| {
        let stem = format!("{}_{column}_seq", table.name.table);
        let sequence = sibling(table, &name_with_hash(&stem, fingerprint(stem.as_bytes())));
        statements.push(format!("CREATE SEQUENCE {sequence} OWNED BY {sql}.{name}"));
        statements.push(format!(
            "ALTER TABLE {sql} ALTER COLUMN {name} SET DEFAULT nextval({})",
            literal(&sequence)
        ));
        sequence
    });
    let (sequence, last) = (literal(&sequence), next.saturating_sub(1));
    statements.push(format!(
        "SELECT setval({sequence}, highest) FROM (SELECT GREATEST({last}, max({name}))::bigint AS highest FROM {sql}) m \
         WHERE highest > COALESCE(pg_sequence_last_value({sequence}), 0)"
    ));
    statements
}
