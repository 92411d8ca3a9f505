//! The foreign keys through which a change of one table changes the rows of another.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    TableName, quote_identifier,
    scope::{MysqlTableFilter, parse_identifier},
};
use crate::{
    client::{MysqlSession, quote_literal},
    error::MysqlSessionError,
};

/// What a foreign key does to the child's rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReferentialAction {
    Cascade,
    SetNull,
}

/// A foreign key that has at least one action. Column names are in lowercase.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CascadingKey {
    pub(crate) name: String,
    pub(crate) child: TableName,
    pub(crate) columns: Vec<String>,
    pub(crate) parent: TableName,
    pub(crate) parent_columns: Vec<String>,
    pub(crate) on_delete: Option<ReferentialAction>,
    pub(crate) on_update: Option<ReferentialAction>,
}

/// Returns the keys whose actions the binlog omits, for the captured tables and their ancestors.
pub(crate) async fn unlogged_cascades(
    session: &mut MysqlSession,
    scope: &MysqlTableFilter,
) -> Result<Vec<CascadingKey>, MysqlSessionError> {
    // Since MySQL 9.6, the server runs and logs the actions, unless it leaves them to InnoDB.
    let native = session
        .row("SHOW GLOBAL VARIABLES LIKE 'innodb_native_foreign_keys'")
        .await?;
    if native.is_some_and(|row| row.text(1) == "OFF") {
        return Ok(Vec::new());
    }

    let mut keys = read_keys(session, &scope.catalog_condition(), |table| {
        scope.contains(&table.0, &table.1)
    })
    .await?;
    let mut visited = BTreeSet::new();
    while let Some(parent) = keys
        .iter()
        .map(|key| &key.parent)
        .find(|parent| !scope.contains(&parent.0, &parent.1) && !visited.contains(*parent))
        .cloned()
    {
        let condition = format!(
            "TABLE_SCHEMA = {} AND TABLE_NAME = {}",
            quote_literal(&parent.0),
            quote_literal(&parent.1)
        );
        keys.extend(read_keys(session, &condition, |_| true).await?);
        visited.insert(parent);
    }
    Ok(keys)
}

async fn read_keys(
    session: &mut MysqlSession,
    condition: &str,
    is_wanted: impl Fn(&TableName) -> bool,
) -> Result<Vec<CascadingKey>, MysqlSessionError> {
    let sql = format!(
        "SELECT TABLE_SCHEMA, TABLE_NAME, CONSTRAINT_NAME, COLUMN_NAME, REFERENCED_TABLE_SCHEMA, \
         REFERENCED_TABLE_NAME, REFERENCED_COLUMN_NAME FROM information_schema.KEY_COLUMN_USAGE \
         WHERE {condition} AND REFERENCED_TABLE_NAME IS NOT NULL"
    );
    let mut tables = BTreeMap::<TableName, BTreeMap<String, CascadingKey>>::new();
    for row in session.rows(&sql).await? {
        let child = (row.text(0), row.text(1));
        if !is_wanted(&child) {
            continue;
        }
        let key = tables
            .entry(child.clone())
            .or_default()
            .entry(row.text(2))
            .or_insert_with(|| CascadingKey {
                name: row.text(2),
                child,
                columns: Vec::new(),
                parent: (row.text(4), row.text(5)),
                parent_columns: Vec::new(),
                // Assumed if the account may not see the table's definition.
                on_delete: Some(ReferentialAction::Cascade),
                on_update: Some(ReferentialAction::Cascade),
            });
        key.columns.push(row.text(3).to_lowercase());
        key.parent_columns.push(row.text(6).to_lowercase());
    }

    let queries: Vec<_> = tables
        .keys()
        .map(|(database, table)| {
            format!(
                "SHOW CREATE TABLE {}.{}",
                quote_identifier(database),
                quote_identifier(table)
            )
        })
        .collect();
    for (keys, result) in tables
        .values_mut()
        .zip(session.rows_of_each(&queries).await?)
    {
        if let Some(row) = result.unwrap_or_default().first() {
            set_actions(&row.text(1), keys);
        }
    }
    Ok(tables
        .into_values()
        .flat_map(BTreeMap::into_values)
        .filter(|key| key.on_delete.is_some() || key.on_update.is_some())
        .collect())
}

/// Parses the actions from the table's definition, because MariaDB's catalog hides them from accounts
/// that have only SELECT.
fn set_actions(definition: &str, keys: &mut BTreeMap<String, CascadingKey>) {
    for line in definition.lines() {
        if let Some((name, rest)) = line
            .trim_start()
            .strip_prefix("CONSTRAINT ")
            .and_then(parse_identifier)
            && rest.starts_with(" FOREIGN KEY ")
            && let Some((_, clauses)) = rest.rsplit_once(')')
            && let Some(key) = keys.get_mut(&name)
        {
            key.on_delete = parse_action(clauses, "ON DELETE ");
            key.on_update = parse_action(clauses, "ON UPDATE ");
        }
    }
}

fn parse_action(clauses: &str, event: &str) -> Option<ReferentialAction> {
    let (_, action) = clauses.split_once(event)?;
    if action.starts_with("CASCADE") {
        return Some(ReferentialAction::Cascade);
    }
    action
        .starts_with("SET NULL")
        .then_some(ReferentialAction::SetNull)
}
