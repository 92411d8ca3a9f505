//! I12: finds the selected tables that must not be captured, and exclusions that exclude nothing.

use hermod_connectors_sql::filter::TableColumns;
use hermod_sdk::{ConnectorError, ErrorKind, TableReport};

use super::{
    catalog::{MysqlCatalogTable, qualified_name, scope::MysqlTableFilter},
    position::MysqlCdcPosition,
    snapshot::chunk::binlog_status,
};
use crate::{
    client::{MysqlQueryResult, MysqlSession},
    error::MysqlSessionError,
};

/// I9: maximum number of omitted tables that a warning names.
const LISTED_TABLES_MAX: usize = 10;

/// How the settings and the server fit the selected tables.
#[derive(Debug, Default)]
pub(crate) struct Coverage {
    /// The names of the tables that are left out, each with the reason.
    omitted: Vec<(String, String)>,
    pub(crate) warnings: Vec<String>,
}

impl Coverage {
    /// Removes from `scope` the tables whose changes the binlog omits, and those with a misspelled
    /// exclusion. The latter stay if they were captured at the `stored` position, since the column
    /// may simply have been dropped.
    pub(crate) async fn apply(
        session: &mut MysqlSession,
        scope: &mut MysqlTableFilter,
        tables: &[MysqlCatalogTable],
        stored: Option<&MysqlCdcPosition>,
    ) -> Result<Self, ConnectorError> {
        let filter = BinlogFilter::read(session).await?;
        let mut coverage = Self {
            omitted: Vec::new(),
            warnings: unmatched_exclusions(scope, tables),
        };
        coverage.warnings.extend(filter.warning());

        for table in tables {
            let name = qualified_name(&table.table_name());
            if let Some(reason) = filter.omission(scope, &table.database) {
                scope.exclude(&table.database, None)?;
                coverage.omitted.push((name, reason));
            } else if let Some(reason) = misspelled_exclusion(session, scope, table).await? {
                if stored.is_some_and(|position| was_captured(position, scope, table)) {
                    coverage.warnings.push(reason);
                } else {
                    scope.exclude(&table.database, Some(&table.name))?;
                    coverage.omitted.push((name, reason));
                }
            }
        }
        Ok(coverage)
    }

    /// Fails if all of the selected tables are left out.
    pub(crate) fn require_any_of(
        &self,
        tables: &[MysqlCatalogTable],
    ) -> Result<(), ConnectorError> {
        match self.omissions().next() {
            Some(message) if self.omitted.len() == tables.len() => {
                Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message))
            }
            _ => Ok(()),
        }
    }

    /// Describes the first tables that are left out.
    pub(crate) fn omissions(&self) -> impl Iterator<Item = String> {
        self.omitted
            .iter()
            .take(LISTED_TABLES_MAX)
            .map(|(table, reason)| format!("table `{table}` is not captured: {reason}"))
    }

    /// Returns everything that the user should know.
    pub(crate) fn describe(&self) -> Vec<String> {
        self.warnings
            .iter()
            .cloned()
            .chain(self.omissions())
            .collect()
    }

    pub(crate) fn reports(&self) -> impl Iterator<Item = TableReport> {
        self.omitted
            .iter()
            .map(|(table, reason)| TableReport::not_captured(table.as_str(), reason))
    }
}

/// Describes an entry of `exclude_columns` that names the table but none of its columns.
pub(crate) async fn misspelled_exclusion(
    session: &mut MysqlSession,
    scope: &MysqlTableFilter,
    table: &MysqlCatalogTable,
) -> Result<Option<String>, MysqlSessionError> {
    let Some(reason) = scope
        .column_filter()
        .misspelled_exclusion(&lowercase_columns(table))
    else {
        return Ok(None);
    };
    // The entry may name a hidden column.
    let probe = session.rows(&hidden_columns_probe(table)).await;
    Ok((!has_hidden_columns(probe)?).then_some(reason))
}

/// Returns the query whose result [`has_hidden_columns`] interprets.
pub(crate) fn hidden_columns_probe(table: &MysqlCatalogTable) -> String {
    format!("SELECT * FROM {} LIMIT 0", table.quoted_name())
}

/// Returns whether a table has columns that the account may not read, which the catalog hides.
pub(crate) fn has_hidden_columns(probe: MysqlQueryResult) -> Result<bool, MysqlSessionError> {
    match probe {
        Err(error) if matches!(error.code(), Some(1142 | 1143)) => Ok(true),
        result => result.map(|_| false),
    }
}

/// Fails for a table with hidden columns, unless the settings show that they are not wanted.
pub(crate) fn require_omission(
    scope: &MysqlTableFilter,
    table: &MysqlCatalogTable,
) -> Result<(), ConnectorError> {
    if scope
        .column_filter()
        .omits_unknown_columns(&lowercase_columns(table))
    {
        return Ok(());
    }

    let name = table.quoted_name();
    let message = format!("the account may read only some columns of {name}");
    let remedy =
        format!("grant it SELECT on {name}, or list the other columns in `exclude_columns`");
    Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_remedy(remedy))
}

/// Describes the other entries of `exclude_columns` that match no column.
pub(crate) fn unmatched_exclusions(
    scope: &MysqlTableFilter,
    tables: &[MysqlCatalogTable],
) -> Vec<String> {
    let tables: Vec<_> = tables.iter().map(lowercase_columns).collect();
    scope.column_filter().unmatched_exclusions(&tables)
}

fn lowercase_columns(table: &MysqlCatalogTable) -> TableColumns {
    TableColumns {
        schema: table.database.to_lowercase(),
        table: table.name.to_lowercase(),
        columns: table
            .column_names
            .iter()
            .map(|name| name.to_lowercase())
            .collect(),
    }
}

fn was_captured(
    position: &MysqlCdcPosition,
    scope: &MysqlTableFilter,
    table: &MysqlCatalogTable,
) -> bool {
    let MysqlCatalogTable { database, name, .. } = table;
    let patterns = position
        .patterns
        .matcher(scope.ignores_case())
        .unwrap_or_default();
    !patterns.excludes(database, name)
        && (position.tables.is_empty()
            || scope.fingerprint_contains(&position.tables, database, name)
            || patterns.includes(database, name))
}

/// The server options `binlog-do-db` and `binlog-ignore-db`, as comma-separated lists.
///
/// Source: MySQL manual, "Evaluation of Database-Level Replication and Binary Logging Options".
#[derive(Default)]
struct BinlogFilter {
    logged: String,
    ignored: String,
}

impl BinlogFilter {
    async fn read(session: &mut MysqlSession) -> Result<Self, MysqlSessionError> {
        match binlog_status(session).await {
            Ok(Some(row)) => Ok(Self {
                logged: row.text(2),
                ignored: row.text(3),
            }),
            // A missing privilege and a disabled binlog are reported separately.
            Ok(None) | Err(MysqlSessionError::Server { .. }) => Ok(Self::default()),
            Err(error) => Err(error),
        }
    }

    /// Returns why the binlog omits the changes in a database, if it does.
    fn omission(&self, scope: &MysqlTableFilter, database: &str) -> Option<String> {
        let is_in = |list: &str| {
            list.split(',')
                .any(|name| scope.is_same_name(name, database))
        };
        let option = if self.logged.is_empty() {
            is_in(&self.ignored).then_some("binlog-ignore-db")?
        } else {
            (!is_in(&self.logged)).then_some("binlog-do-db")?
        };
        Some(format!(
            "the server option `{option}` keeps the changes in `{database}` out of the binlog. Remove the \
             option and restart the server, or list the table in `exclude_tables`"
        ))
    }

    fn warning(&self) -> Option<String> {
        (!self.logged.is_empty()).then(|| {
            "the server option `binlog-do-db` keeps TRUNCATE and other DDL out of the binlog unless it lists \
             the session's default database"
                .to_owned()
        })
    }
}
