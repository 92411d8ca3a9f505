//! Chooses the names of target tables and columns.
//!
//! Anything that needs to know where a source table's rows are must use these functions. Their
//! results must never change for a name that already works, because tables exist under them.

use std::borrow::Cow;

use hermod_sdk::{Column, ConnectorError, ErrorKind, Message, fingerprint};

use crate::{
    name::SqlTableName,
    sink::{
        backend::{
            origins::{TableOriginSet, origin, source_hash},
            store::SqlSinkConnection,
        },
        model::{
            config::{SqlDialect, SqlWriteSettings},
            table::SqlTargetTable,
        },
    },
};

/// Source: PostgreSQL manual, "Identifiers and Key Words".
const POSTGRES_BYTES_MAX: usize = 63;
/// Source: MySQL manual, "Identifier Length Limits".
const MYSQL_CHARS_MAX: usize = 64;
/// Maximum size of the part of a name that precedes a hash.
const STEM_BYTES_MAX: usize = POSTGRES_BYTES_MAX - "_00000000".len();

/// Source: PostgreSQL manual, "System Columns".
const POSTGRES_SYSTEM_COLUMNS: [&str; 6] = ["tableoid", "xmin", "cmin", "xmax", "cmax", "ctid"];
/// Source: MySQL manual, "InnoDB Restrictions and Limitations".
const INNODB_SYSTEM_COLUMNS: [&str; 3] = ["DB_ROW_ID", "DB_TRX_ID", "DB_ROLL_PTR"];

fn is_portable(ch: char) -> bool {
    ch != '\0' && ch <= '\u{ffff}'
}

fn is_valid(dialect: SqlDialect, name: &str) -> bool {
    let fits = match dialect {
        SqlDialect::Postgres => name.len() <= POSTGRES_BYTES_MAX,
        SqlDialect::Mysql => {
            name.chars().count() <= MYSQL_CHARS_MAX
                && !name.ends_with(' ')
                && name.chars().all(is_portable)
        }
        SqlDialect::Sqlite => true,
    };
    fits && !name.is_empty() && !name.contains('\0')
}

/// Returns the start of a name followed by a hash, which is valid in every database.
pub fn name_with_hash(name: &str, hash: u64) -> String {
    let portable = |ch| if is_portable(ch) { ch } else { '_' };
    let stem: String = name.chars().map(portable).collect();
    let stem = &stem[..stem.floor_char_boundary(STEM_BYTES_MAX)];
    format!("{stem}_{:08x}", hash as u32)
}

fn with_own_hash(name: &str) -> String {
    name_with_hash(name, fingerprint(name.as_bytes()))
}

/// Returns a column's name or, if the database does not allow it, a unique replacement.
pub(crate) fn valid_column_name(dialect: SqlDialect, name: &str) -> Cow<'_, str> {
    let is_reserved = match dialect {
        SqlDialect::Postgres => POSTGRES_SYSTEM_COLUMNS.contains(&name),
        SqlDialect::Mysql => INNODB_SYSTEM_COLUMNS
            .iter()
            .any(|reserved| reserved.eq_ignore_ascii_case(name)),
        SqlDialect::Sqlite => false,
    };
    if is_valid(dialect, name) && !is_reserved {
        Cow::Borrowed(name)
    } else {
        Cow::Owned(with_own_hash(name))
    }
}

/// Returns a name for a table, schema or index that the database allows.
pub(crate) fn valid_object_name(dialect: SqlDialect, name: &str) -> String {
    if dialect == SqlDialect::Sqlite && name.to_ascii_lowercase().starts_with("sqlite_") {
        return with_own_hash(&format!("_{name}"));
    }
    if is_valid(dialect, name) {
        name.to_owned()
    } else {
        with_own_hash(name)
    }
}

/// Returns whether the database treats two column names as the same.
pub(crate) fn is_same_column(dialect: SqlDialect, one: &str, other: &str) -> bool {
    match dialect {
        SqlDialect::Postgres => one == other,
        SqlDialect::Mysql if !one.is_ascii() || !other.is_ascii() => {
            one.to_lowercase() == other.to_lowercase()
        }
        SqlDialect::Mysql | SqlDialect::Sqlite => one.eq_ignore_ascii_case(other),
    }
}

/// Returns the target column for each source column, given the names of the table's columns. It is
/// one of `existing`, or the name under which the column is created. No two are the same (I12).
pub fn column_names(dialect: SqlDialect, existing: &[&str], columns: &[Column]) -> Vec<String> {
    let exact_match = |column: &Column| {
        let name = &*column.name;
        if existing.contains(&name) {
            return Some(name.to_owned());
        }
        Some(with_own_hash(name)).filter(|hashed| existing.contains(&hashed.as_str()))
    };
    let exact: Vec<Option<String>> = columns.iter().map(exact_match).collect();
    let mut taken: Vec<String> = exact.iter().flatten().cloned().collect();
    let mut names = Vec::with_capacity(columns.len());
    for (column, exact) in columns.iter().zip(exact) {
        let name = exact.unwrap_or_else(|| {
            let name = inexact_name(dialect, existing, &taken, &column.name);
            taken.push(name.clone());
            name
        });
        names.push(name);
    }
    names
}

/// Returns the only free column that matches a name apart from case, or else a new name.
fn inexact_name(dialect: SqlDialect, existing: &[&str], taken: &[String], name: &str) -> String {
    // PostgreSQL has truncated a long name in a table that a user created.
    let stored = match dialect {
        SqlDialect::Postgres => &name[..name.floor_char_boundary(POSTGRES_BYTES_MAX)],
        SqlDialect::Mysql | SqlDialect::Sqlite => name,
    };
    let lower_case = stored.to_lowercase();
    let mut similar = existing
        .iter()
        .copied()
        .filter(|other| other.to_lowercase() == lower_case);
    if let (Some(only), None) = (similar.next(), similar.next())
        && !taken.iter().any(|other| other == only)
    {
        return only.to_owned();
    }
    let valid = valid_column_name(dialect, name);
    let is_used = |other: &str| is_same_column(dialect, other, &valid);
    if existing.iter().any(|other| is_used(other)) || taken.iter().any(|other| is_used(other)) {
        with_own_hash(name)
    } else {
        valid.to_string()
    }
}

/// Returns the names that a source table's target may have, in order of preference. All but the
/// first are used only if another source table has taken it.
pub fn table_candidates(
    settings: &SqlWriteSettings,
    source: &Message,
) -> Result<Vec<SqlTableName>, String> {
    let rendered = settings.route.render(source)?;
    if settings.route.is_fixed() {
        return Ok(vec![rendered]);
    }
    let mut tables = vec![rendered.table.clone()];
    if settings.route.has_table() {
        let has_schema = !source.schema.is_empty() && !settings.route.has_source_schema();
        let qualifier = if has_schema {
            &source.schema
        } else {
            &source.database
        };
        if !qualifier.is_empty() {
            tables.push(format!("{qualifier}_{}", rendered.table));
        }
        tables.push(name_with_hash(&rendered.table, source_hash(source)));
    }
    let valid = |name: &str| valid_object_name(settings.dialect, name);
    let candidate = |table: &String| SqlTableName {
        schema: rendered.schema.as_deref().map(valid),
        table: valid(table),
    };
    Ok(tables.iter().map(candidate).collect())
}

/// Returns the index of the candidate that a source table is written to, given the quoted name
/// ([`SqlTargetTable::sql`]) of each one that exists.
pub fn choose_candidate(
    settings: &SqlWriteSettings,
    origins: &TableOriginSet,
    source: &Message,
    existing: &[Option<&str>],
) -> usize {
    let is_own = |sql: Option<&str>| sql.is_some_and(|sql| origins.contains(origin(sql, source)));
    // I12: rows of two source tables must not overwrite each other. A table that several of them
    // already feed is assumed to be shared on purpose.
    let is_free = |sql: Option<&str>| {
        settings.merge_tables
            || sql.is_none_or(|sql| origins.other_sources(origin(sql, source)) != 1)
    };
    let own = existing.iter().copied().position(is_own);
    own.or_else(|| existing.iter().copied().position(is_free))
        .unwrap_or(existing.len().saturating_sub(1))
}

/// The target table of a source table.
#[derive(Clone, Debug)]
pub struct TargetChoice {
    /// The name under which the table is looked up and created.
    pub name: SqlTableName,
    /// The table, if it exists.
    pub table: Option<SqlTargetTable>,
    /// The name that it would have if another source table had not taken it.
    pub instead_of: Option<SqlTableName>,
}

/// Looks up the target table for a message's source table, without changing anything.
///
/// # Errors
/// Fails with [`ErrorKind::Invalid`] if the message lacks the name of its table.
pub async fn find_target(
    store: &mut impl SqlSinkConnection,
    settings: &SqlWriteSettings,
    origins: &TableOriginSet,
    source: &Message,
) -> Result<TargetChoice, ConnectorError> {
    let mut choices = find_targets(store, settings, &[(source, origins)]).await?;
    Ok(choices.swap_remove(0))
}

/// Like [`find_target`] for several source tables, each with the origins that decide its name. Their
/// candidates are described together.
pub async fn find_targets(
    store: &mut impl SqlSinkConnection,
    settings: &SqlWriteSettings,
    sources: &[(&Message, &TableOriginSet)],
) -> Result<Vec<TargetChoice>, ConnectorError> {
    let mut searches = Vec::with_capacity(sources.len());
    for (source, origins) in sources {
        searches.push(TargetSearch {
            source,
            origins,
            candidates: table_candidates(settings, source)
                .map_err(|reason| ConnectorError::new(ErrorKind::Invalid, reason))?,
            tables: Vec::new(),
        });
    }

    loop {
        let mut open: Vec<_> = searches.iter_mut().filter(|it| !it.is_done()).collect();
        if open.is_empty() {
            break;
        }

        let names: Vec<_> = open
            .iter()
            .map(|search| search.candidates[search.tables.len()].clone())
            .collect();
        for (search, table) in open.iter_mut().zip(store.describe_all(&names).await?) {
            search.tables.push(table);
        }
    }
    Ok(searches
        .into_iter()
        .map(|search| search.choose(settings))
        .collect())
}

/// The candidates of one source table, and those that have been described so far.
struct TargetSearch<'a> {
    source: &'a Message,
    origins: &'a TableOriginSet,
    candidates: Vec<SqlTableName>,
    tables: Vec<Option<SqlTargetTable>>,
}

impl TargetSearch<'_> {
    fn is_done(&self) -> bool {
        let Some(last) = self.tables.last() else {
            return false;
        };

        let pair = last.as_ref().map(|table| origin(&table.sql, self.source));
        let is_own = pair.is_some_and(|pair| self.origins.contains(pair));
        let is_unused = pair.is_none_or(|pair| self.origins.other_sources(pair) == 0);
        is_own
            || (is_unused && !self.origins.has_source(self.source))
            || self.tables.len() == self.candidates.len()
    }

    fn choose(mut self, settings: &SqlWriteSettings) -> TargetChoice {
        let existing: Vec<Option<&str>> = self
            .tables
            .iter()
            .map(|table| Some(&*table.as_ref()?.sql))
            .collect();
        let index = choose_candidate(settings, self.origins, self.source, &existing);
        TargetChoice {
            name: self.candidates[index].clone(),
            table: self.tables.swap_remove(index),
            instead_of: (index > 0).then(|| self.candidates[0].clone()),
        }
    }
}

#[cfg(test)]
mod tests {
    use hermod_sdk::ColumnKind;

    use super::*;

    fn names(dialect: SqlDialect, existing: &[&str], source: &[&str]) -> Vec<String> {
        let column = |name: &&str| Column::new(*name, ColumnKind::Text);
        let columns: Vec<_> = source.iter().map(column).collect();
        column_names(dialect, existing, &columns)
    }

    #[test]
    fn i12_columns_that_differ_in_case_stay_apart() {
        let created = names(SqlDialect::Mysql, &[], &["Name", "name"]);
        assert_eq!(created[0], "Name");
        assert!(created[1].starts_with("name_"), "{created:?}");
        // The assignment survives the removal of the other column, and a change of order.
        let existing = [&*created[0], &*created[1]];
        assert_eq!(
            names(SqlDialect::Mysql, &existing, &["name"]),
            [existing[1]]
        );
        assert_eq!(
            names(SqlDialect::Postgres, &["Name"], &["name", "Name"]),
            ["name", "Name"]
        );
        assert_eq!(names(SqlDialect::Postgres, &["id"], &["ID"]), ["id"]);
    }

    #[test]
    fn i12_long_and_reserved_names_get_distinct_valid_replacements() {
        let stem = "é".repeat(40);
        let (one, other) = (format!("{stem}1"), format!("{stem}2"));
        let created = names(SqlDialect::Postgres, &[], &[&one, &other, "xmin"]);
        assert_ne!(created[0], created[1]);
        assert!(created.iter().all(|name| name.len() <= 63), "{created:?}");
        assert!(created[2].starts_with("xmin_"), "{created:?}");
        assert_eq!(names(SqlDialect::Mysql, &[], &[&one]), [one.as_str()]);
        assert!(valid_object_name(SqlDialect::Sqlite, "sqlite_x").starts_with("_sqlite_x_"));
    }

    #[test]
    fn hashed_names_are_stable() {
        assert_eq!(with_own_hash("a"), "a_8601ec8c");
    }
}
