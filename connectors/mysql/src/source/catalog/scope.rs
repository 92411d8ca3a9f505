//! The set of captured tables and columns.

pub(crate) mod patterns;

use hermod_connectors_sql::filter::{ColumnFilter, NamePattern, TableFilter, TablePattern};
use hermod_sdk::{ConnectorError, ErrorKind};
use sha2::{Digest as _, Sha256};

use super::{MysqlCatalogTable, quote_identifier};
use crate::{
    client::quote_literal,
    source::codec::{table_map::MappedColumn, value::hex},
};
use patterns::{CapturePatterns, PatternMatcher, requote, requote_all};

/// The server's system databases.
const SYSTEM_DATABASES: [&str; 4] = ["mysql", "sys", "information_schema", "performance_schema"];

/// Number of hex digits in a name hash (48 bits).
const HASH_DIGITS: usize = 12;

/// A filter that selects the captured tables and columns.
#[derive(Clone, Debug, Default)]
pub(crate) struct MysqlTableFilter {
    /// Pairs of database and table, where `None` selects all tables in the database.
    names: Vec<(String, Option<String>)>,
    patterns: CapturePatterns,
    matcher: PatternMatcher,
    /// Whether the server compares names case-insensitively.
    ignore_case: bool,
}

/// An invalid table name.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "invalid table name `{0}`: use `database.table`, or `table` with `dbname` set; `*` matches \
     any characters"
)]
pub(crate) struct InvalidTablePattern(String);

impl MysqlTableFilter {
    /// Parses table names. An empty list selects all tables in `database`, or in all databases.
    pub(crate) fn parse(
        tables: &[String],
        database: Option<&str>,
    ) -> Result<Self, InvalidTablePattern> {
        let mut filter = Self::default();
        for text in tables {
            let added = filter.add(text, database);
            added.ok_or_else(|| InvalidTablePattern(text.clone()))?;
        }
        if tables.is_empty() {
            let names = database.map(|database| (database.to_owned(), None));
            filter.names.extend(names);
        }
        Ok(filter)
    }

    /// Adds an entry of `tables`. Returns `None` if it is invalid.
    fn add(&mut self, text: &str, default_database: Option<&str>) -> Option<()> {
        let (first, second) = split_qualified_name(text)?;
        let is_qualified = second.is_some();
        let (database, table) = match second {
            Some(table) => (first, table),
            None => (default_database?.to_owned(), first),
        };
        let mut pattern = requote(text);
        if !is_qualified {
            pattern = format!("{}.{pattern}", requote(&quote_identifier(&database)));
        }
        let is_plain = !database.contains('*') && (table == "*" || !table.contains('*'));
        if is_plain || !TablePattern::parse(&pattern).ok()?.has_wildcard() {
            self.names.push((database, (table != "*").then_some(table)));
        } else {
            self.patterns.tables.push(pattern);
            self.matcher = self.patterns.matcher(self.ignore_case).ok()?;
        }
        Some(())
    }

    /// Applies `exclude_tables`, `columns` and `exclude_columns`, and sets whether table names are
    /// compared case-insensitively.
    pub(crate) fn restricted(
        mut self,
        [exclude_tables, columns, exclude_columns]: [&[String]; 3],
        ignore_case: bool,
    ) -> Result<Self, String> {
        self.patterns.exclude_tables = requote_all(exclude_tables);
        self.patterns.columns = requote_all(columns);
        self.patterns.exclude_columns = requote_all(exclude_columns);
        self.matcher = self.patterns.matcher(ignore_case)?;
        self.ignore_case = ignore_case;
        Ok(self)
    }

    /// Returns whether the server stores database and table names in lowercase.
    ///
    /// Source: MySQL manual, "Identifier Case Sensitivity".
    pub(crate) fn ignores_case(&self) -> bool {
        self.ignore_case
    }

    pub(crate) fn patterns(&self) -> &CapturePatterns {
        &self.patterns
    }

    /// Returns the column patterns, which match names in lowercase.
    pub(crate) fn column_filter(&self) -> &ColumnFilter {
        &self.matcher.columns
    }

    /// Leaves out a table, or a whole database, as if `exclude_tables` listed it. Positions keep the
    /// patterns, so it is snapshotted once it is no longer left out.
    pub(crate) fn exclude(
        &mut self,
        database: &str,
        table: Option<&str>,
    ) -> Result<(), ConnectorError> {
        let table = table.map_or_else(|| "*".to_owned(), quote_identifier);
        let pattern = requote(&format!("{}.{table}", quote_identifier(database)));
        if !self.patterns.exclude_tables.contains(&pattern) {
            self.patterns.exclude_tables.push(pattern);
            self.matcher = self
                .patterns
                .matcher(self.ignore_case)
                .map_err(|message| ConnectorError::new(ErrorKind::Internal, message))?;
        }
        Ok(())
    }

    /// Returns whether neither `tables` nor `dbname` restricts the tables.
    fn is_whole_server(&self) -> bool {
        self.names.is_empty() && self.patterns.tables.is_empty()
    }

    pub(crate) fn is_same_name(&self, a: &str, b: &str) -> bool {
        a == b || self.ignore_case && a.to_lowercase() == b.to_lowercase()
    }

    pub(crate) fn contains(&self, database: &str, table: &str) -> bool {
        let is_listed = self.names.iter().any(|(selected, name)| {
            self.is_same_name(selected, database)
                && name
                    .as_ref()
                    .is_none_or(|name| self.is_same_name(name, table))
        });
        let is_matched = || {
            !is_system_database(database)
                && (self.is_whole_server() || self.matcher.includes(database, table))
        };
        (is_listed || is_matched()) && !self.matcher.excludes(database, table)
    }

    /// Returns whether the table is listed by name, rather than matched by a wildcard.
    pub(crate) fn lists(&self, database: &str, table: &str) -> bool {
        self.names.iter().any(|(selected, name)| {
            self.is_same_name(selected, database)
                && name
                    .as_ref()
                    .is_some_and(|name| self.is_same_name(name, table))
        })
    }

    /// Returns whether a column that is not part of the key is captured.
    pub(crate) fn contains_column(&self, database: &str, table: &str, column: &str) -> bool {
        self.matcher.includes_column(database, table, column)
    }

    /// Rejects a table whose key includes an excluded column, since its messages need that column.
    pub(crate) fn check_key(
        &self,
        database: &str,
        table: &str,
        columns: &[MappedColumn],
    ) -> Result<(), ConnectorError> {
        let key = columns.iter().filter(|column| column.is_key());
        let key: Vec<&str> = key.map(|column| column.name.as_str()).collect();
        let checked = self.matcher.check_key(database, table, &key);
        checked.map_err(|message| ConnectorError::new(ErrorKind::ACTION_REQUIRED, message))
    }

    /// Returns a filter that selects a single table, with the same columns.
    pub(crate) fn only(&self, database: &str, table: &str) -> Self {
        let mut only = self.clone();
        only.names = vec![(database.to_owned(), Some(table.to_owned()))];
        only.patterns.tables.clear();
        only.matcher.tables = TableFilter::default();
        only
    }

    /// Returns a compact fingerprint of the filter, which a later filter can use to detect newly
    /// added tables. It does not cover the [`patterns`](Self::patterns).
    pub(crate) fn fingerprint(&self) -> String {
        let name = |(database, table): &(String, Option<String>)| {
            self.hash_name(Some(database), table.as_deref())
        };
        let mut names: Vec<String> = self.names.iter().map(name).collect();
        if names.is_empty() {
            // An empty fingerprint means that the tables are unknown, and no database is named so.
            let database = (!self.is_whole_server()).then_some("\0");
            names.push(self.hash_name(database, None));
        }
        names.sort_unstable();
        names.dedup();
        names.concat()
    }

    /// Returns a fingerprint of the given tables for
    /// [`fingerprint_contains`](Self::fingerprint_contains), or `None` if there are so many that
    /// positions would grow too large.
    pub(crate) fn fingerprint_tables<'a>(
        &self,
        tables: impl Iterator<Item = (&'a str, &'a str)>,
    ) -> Option<String> {
        const MAX_TABLES: usize = 1000;
        let name = |(database, table)| self.hash_name(Some(database), Some(table));
        let names: Vec<String> = tables.take(MAX_TABLES + 1).map(name).collect();
        (names.len() <= MAX_TABLES).then(|| names.concat())
    }

    /// Returns whether a table was selected by the filter for which
    /// [`fingerprint`](Self::fingerprint) produced the fingerprint.
    pub(crate) fn fingerprint_contains(
        &self,
        fingerprint: &str,
        database: &str,
        table: &str,
    ) -> bool {
        let candidates = [
            self.hash_name(None, None),
            self.hash_name(Some(database), None),
            self.hash_name(Some(database), Some(table)),
        ];
        let mut names = fingerprint.as_bytes().chunks(HASH_DIGITS);
        names.any(|name| {
            candidates
                .iter()
                .any(|candidate| candidate.as_bytes() == name)
        })
    }

    /// Hashes a name, since names can be long and every stored position includes them.
    fn hash_name(&self, database: Option<&str>, table: Option<&str>) -> String {
        let mut text = format!(
            "{}\0{}",
            database.unwrap_or_default(),
            table.unwrap_or_default()
        );
        if self.ignore_case {
            text = text.to_lowercase();
        }
        let mut name = hex(&Sha256::digest(text));
        name.truncate(HASH_DIGITS);
        name
    }

    /// Returns whether the filter selects any table in a database.
    pub(crate) fn includes_database(&self, database: &str) -> bool {
        let mut names = self.names.iter();
        names.any(|(selected, _)| self.is_same_name(selected, database))
            || !is_system_database(database)
                && (self.is_whole_server() || self.matcher.includes_database(database))
    }

    /// Returns the database of each wildcard pattern, or `None` if that has a wildcard too.
    fn pattern_databases(&self) -> impl Iterator<Item = Option<&str>> {
        let patterns = self.matcher.tables.included.iter();
        patterns.map(|pattern| pattern.schema.as_ref().and_then(NamePattern::literal))
    }

    /// Returns a message and a GRANT target for each entry that matches no table. The server lists
    /// only tables that the account has privileges on.
    pub(crate) fn unmatched(&self, tables: &[MysqlCatalogTable]) -> Vec<(String, String)> {
        let quote = |name: Option<&str>| name.map_or_else(|| "*".to_owned(), quote_identifier);
        let mut entries: Vec<(String, String)> = Vec::new();
        for (database, table) in &self.names {
            let has_match = tables.iter().any(|found| {
                self.is_same_name(database, &found.database)
                    && table
                        .as_ref()
                        .is_none_or(|name| self.is_same_name(name, &found.name))
            });
            let target = format!("{}.{}", quote_identifier(database), quote(table.as_deref()));
            let is_excluded = self
                .matcher
                .excludes(database, table.as_deref().unwrap_or("*"));
            entries.extend((!has_match && !is_excluded).then(|| (target.clone(), target)));
        }
        for (text, database) in self.patterns.tables.iter().zip(self.pattern_databases()) {
            let single = CapturePatterns {
                tables: vec![text.clone()],
                ..CapturePatterns::default()
            };
            let matcher = single.matcher(self.ignore_case).unwrap_or_default();
            let mut tables = tables.iter();
            if !tables.any(|found| matcher.includes(&found.database, &found.name)) {
                entries.push((format!("`{text}`"), format!("{}.*", quote(database))));
            }
        }
        if self.is_whole_server() && tables.is_empty() {
            entries.push(("*.*".to_owned(), "*.*".to_owned()));
        }
        let reason = "it does not exist, or the account has no privileges on it";
        let entries = entries.into_iter();
        let entries =
            entries.map(|(entry, target)| (format!("no table matches {entry}: {reason}"), target));
        entries.collect()
    }

    /// Returns a condition on `TABLE_SCHEMA` and `TABLE_NAME` that every selected table meets.
    pub(crate) fn catalog_condition(&self) -> String {
        if let [(database, Some(table))] = &self.names[..]
            && self.patterns.tables.is_empty()
        {
            let (database, table) = (quote_literal(database), quote_literal(table));
            return format!("TABLE_SCHEMA = {database} AND TABLE_NAME = {table}");
        }
        let listed = self.names.iter().map(|(database, _)| database.as_str());
        let databases = listed.chain(self.pattern_databases().flatten());
        let mut databases: Vec<String> = databases.map(quote_literal).collect();
        databases.sort_unstable();
        databases.dedup();
        let mut conditions = Vec::new();
        if !databases.is_empty() {
            conditions.push(format!("TABLE_SCHEMA IN ({})", databases.join(", ")));
        }
        if self.is_whole_server() || self.pattern_databases().any(|name| name.is_none()) {
            let system = SYSTEM_DATABASES.map(quote_literal).join(", ");
            conditions.push(format!("TABLE_SCHEMA NOT IN ({system})"));
        }
        format!("({})", conditions.join(" OR "))
    }
}

fn is_system_database(name: &str) -> bool {
    let mut system = SYSTEM_DATABASES.iter();
    system.any(|system| system.eq_ignore_ascii_case(name))
}

/// Returns whether `text` contains `name` as a whole identifier.
pub(crate) fn contains_identifier(text: &str, name: &str) -> bool {
    let is_identifier_char = |c: char| c.is_alphanumeric() || matches!(c, '_' | '$');
    text.match_indices(name).any(|(index, _)| {
        let (before, after) = (&text[..index], &text[index + name.len()..]);
        !before.ends_with(is_identifier_char) && !after.starts_with(is_identifier_char)
    })
}

/// Splits `database.table`. A name that contains a dot must be quoted with backticks.
fn split_qualified_name(text: &str) -> Option<(String, Option<String>)> {
    let (first, rest) = parse_identifier(text.trim())?;
    match rest.strip_prefix('.') {
        None => rest.is_empty().then_some((first, None)),
        Some(rest) => {
            let (second, rest) = parse_identifier(rest)?;
            rest.is_empty().then_some((first, Some(second)))
        }
    }
}

/// Parses a quoted or unquoted identifier from the start of `text`, and returns it with the
/// remainder.
pub(super) fn parse_identifier(text: &str) -> Option<(String, &str)> {
    let Some(quoted) = text.strip_prefix('`') else {
        let is_terminator = |c: char| c.is_whitespace() || matches!(c, '.' | ';' | '`' | ',' | '(');
        let end = text.find(is_terminator).unwrap_or(text.len());
        return (end > 0).then(|| (text[..end].to_owned(), &text[end..]));
    };
    let mut name = String::new();
    let mut chars = quoted.char_indices().peekable();
    while let Some((index, ch)) = chars.next() {
        if ch != '`' {
            name.push(ch);
        } else if chars.next_if(|(_, next)| *next == '`').is_some() {
            name.push('`');
        } else {
            return (!name.is_empty()).then(|| (name, &quoted[index + 1..]));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scope(
        tables: &[&str],
        database: Option<&str>,
    ) -> Result<MysqlTableFilter, InvalidTablePattern> {
        let tables: Vec<_> = tables.iter().map(ToString::to_string).collect();
        MysqlTableFilter::parse(&tables, database)
    }

    #[test]
    fn selects_tables_by_name_or_database() {
        let filter = scope(
            &["shop.orders", "crm.*", "`a.b`.`c``d`", "items"],
            Some("shop"),
        )
        .unwrap();
        for (database, table, is_included) in [
            ("shop", "orders", true),
            ("shop", "items", true),
            ("shop", "Orders", false),
            ("crm", "any", true),
            ("a.b", "c`d", true),
            ("mysql", "user", false),
        ] {
            assert_eq!(
                filter.contains(database, table),
                is_included,
                "{database}.{table}"
            );
        }
        let filter = filter.restricted([&[], &[], &[]], true).unwrap();
        assert!(filter.contains("SHOP", "Orders"));
        let unfiltered = scope(&[], None).unwrap();
        assert!(unfiltered.contains("shop", "orders") && !unfiltered.contains("MySQL", "user"));
        assert!(!scope(&[], Some("shop")).unwrap().contains("crm", "any"));
    }

    #[test]
    fn fingerprint_detects_new_tables() {
        let before = scope(&["shop.orders", "crm.*"], None)
            .unwrap()
            .fingerprint();
        assert_eq!(before.len(), 2 * HASH_DIGITS);
        let after = scope(&["shop.*", "crm.*"], None).unwrap();
        for (database, table, was_included) in [
            ("shop", "orders", true),
            ("shop", "items", false),
            ("crm", "any", true),
            ("crmshop", "orders", false),
        ] {
            assert_eq!(
                after.fingerprint_contains(&before, database, table),
                was_included
            );
        }
        let all = MysqlTableFilter::default().fingerprint();
        assert!(after.fingerprint_contains(&all, "shop", "items"));
    }

    #[test]
    fn patterns_select_tables_and_columns() {
        let (excluded, columns) = (["*_old".to_owned()], ["`orders`.Secret*".to_owned()]);
        let filter = scope(&["order*", "*.user", "`a*`"], Some("shop")).unwrap();
        let filter = filter
            .restricted([&excluded, &[], &columns], false)
            .unwrap();
        for (database, table, is_included) in [
            ("shop", "order_items", true),
            ("shop", "orders_old", false),
            ("crm", "orders", false),
            ("crm", "user", true),
            ("mysql", "user", false),
            ("shop", "a*", true),
            ("shop", "ab", false),
        ] {
            let name = format!("{database}.{table}");
            assert_eq!(filter.contains(database, table), is_included, "{name}");
        }
        let only = filter.only("shop", "orders");
        assert!(!only.contains("shop", "order_items"));
        assert!(!only.contains_column("shop", "orders", "secret_key"));
        assert!(only.contains_column("shop", "orders", "total"));
        let patterns_only = scope(&["shop.a*"], None).unwrap();
        assert!(!filter.fingerprint_contains(&patterns_only.fingerprint(), "crm", "user"));
    }

    #[test]
    fn rejects_invalid_names() {
        for text in ["", "orders", "a.b.c", "a.", "`a", "a b.c"] {
            assert!(scope(&[text], None).is_err(), "{text}");
        }
    }
}
