//! Lists the tables of a file, each after those that it references.

use std::collections::{BTreeMap, BTreeSet};

use hermod_sdk::{ConnectorError, ErrorKind, TableReport};
use sqlx::{AssertSqlSafe, SqliteConnection};

use super::SqliteSourceConfig;
use crate::{
    filter::TableFilter,
    snapshot_only::{SnapshotListing, SnapshotTable},
    sqlite::{error::connector_error, statement::quote_identifier},
};

/// The only schema of a file.
const SCHEMA: &str = "main";

/// Returns the names of the user's tables, and whether each is virtual. The shadow tables in which a
/// virtual table keeps its index are not among them.
pub(super) async fn all_tables(
    connection: &mut SqliteConnection,
) -> Result<Vec<(String, bool)>, ConnectorError> {
    sqlx::query_as(
        "SELECT name, type = 'virtual' FROM pragma_table_list WHERE schema = 'main' \
         AND type IN ('table', 'virtual') AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY name",
    )
    .fetch_all(connection)
    .await
    .map_err(connector_error)
}

/// Resolves `tables` and `exclude_tables`. Fails if an entry of the first matches no table.
pub(super) async fn select(
    connection: &mut SqliteConnection,
    config: &SqliteSourceConfig,
) -> Result<SnapshotListing, ConnectorError> {
    let invalid = |message: String| ConnectorError::new(ErrorKind::ACTION_REQUIRED, message);
    let filter =
        TableFilter::parse(&config.tables, &config.exclude_tables, None).map_err(invalid)?;
    let mut tables = all_tables(connection).await?;
    for (pattern, text) in filter.included.iter().zip(&config.tables) {
        if !tables.iter().any(|(name, _)| pattern.matches(SCHEMA, name)) {
            return Err(invalid(format!("no table matches `{text}`")));
        }
    }
    tables.retain(|(name, _)| filter.matches(SCHEMA, name));

    let ranks = ranks(references(connection).await?);
    let mut listing = SnapshotListing::default();
    for (name, is_virtual) in tables {
        if is_virtual && let Some(reason) = why_unreadable(connection, &name).await? {
            listing
                .warnings
                .push(format!("`{name}` is not copied: {reason}"));
            listing
                .omitted
                .push(TableReport::not_captured(name, reason));
            continue;
        }

        let rank = ranks.get(&name.to_ascii_lowercase()).unwrap_or(&0);
        listing.tables.push(SnapshotTable {
            name: (format!("{rank:05}"), name.clone()),
            qualified_name: name,
            rows_estimated: None,
        });
    }
    listing
        .tables
        .sort_by(|one, other| one.name.cmp(&other.name));
    Ok(listing)
}

/// I13: a virtual table needs its module, which may be an extension that only the application loads.
async fn why_unreadable(
    connection: &mut SqliteConnection,
    name: &str,
) -> Result<Option<String>, ConnectorError> {
    let probe = format!("SELECT * FROM {} LIMIT 1", quote_identifier(name));
    let result = sqlx::query(AssertSqlSafe(probe)).execute(connection).await;
    match result.map_err(connector_error) {
        Ok(_) => Ok(None),
        Err(error) if error.kind() == ErrorKind::ACTION_REQUIRED => Ok(Some(format!(
            "it is a virtual table that cannot be read ({error}). Add it to `exclude_tables`"
        ))),
        Err(error) => Err(error),
    }
}

/// Returns each table with another that it references, both in lower case.
async fn references(
    connection: &mut SqliteConnection,
) -> Result<Vec<(String, String)>, ConnectorError> {
    sqlx::query_as(
        "SELECT DISTINCT lower(t.name), lower(f.\"table\") \
         FROM pragma_table_list t, pragma_foreign_key_list(t.name) f \
         WHERE t.schema = 'main' AND t.type = 'table' AND lower(t.name) <> lower(f.\"table\")",
    )
    .fetch_all(connection)
    .await
    .map_err(connector_error)
}

/// Ranks each table that references others above them, so that a target that checks its foreign keys
/// gets parents first. The tables of a cycle, and those that depend on one, share the last rank.
fn ranks(mut references: Vec<(String, String)>) -> BTreeMap<String, usize> {
    let mut ranks = BTreeMap::new();
    for rank in 1.. {
        let children: BTreeSet<_> = references.iter().map(|(child, _)| child.clone()).collect();
        ranks.extend(children.iter().map(|child| (child.clone(), rank)));

        let count = references.len();
        references.retain(|(_, parent)| children.contains(parent));
        if references.len() == count {
            break;
        }
    }
    ranks
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parents_rank_below_their_children_and_a_cycle_ends() {
        let references = [("a", "b"), ("b", "c"), ("a", "c"), ("x", "y"), ("y", "x")]
            .map(|(child, parent)| (child.to_owned(), parent.to_owned()));

        let ranks = ranks(references.to_vec());

        assert!(!ranks.contains_key("c"));
        assert!(ranks["b"] < ranks["a"]);
        assert_eq!(ranks["x"], ranks["y"]);
    }
}
