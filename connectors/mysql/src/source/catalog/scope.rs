//! The set of captured tables.

use sha2::{Digest as _, Sha256};

use super::{MysqlCatalogTable, quote_identifier};
use crate::source::codec::value::hex;

/// The server's system databases.
const SYSTEM_DATABASES: [&str; 4] = ["mysql", "sys", "information_schema", "performance_schema"];

/// Number of hex digits in a name hash (48 bits).
const HASH_DIGITS: usize = 12;

/// A filter that selects the captured tables.
#[derive(Clone, Debug, Default)]
pub(crate) struct MysqlTableFilter {
    /// Pairs of database and table, where `None` selects all tables in the database.
    names: Vec<(String, Option<String>)>,
    /// Whether the server compares names case-insensitively.
    ignore_case: bool,
}

/// An invalid table name.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "invalid table name `{0}`: use `database.table`, `database.*`, or `table` with `dbname` set"
)]
pub(crate) struct InvalidTablePattern(String);

impl MysqlTableFilter {
    /// Parses table names. An empty list selects all tables in `database`, or in all databases.
    pub(crate) fn parse(
        tables: &[String],
        database: Option<&str>,
    ) -> Result<Self, InvalidTablePattern> {
        let parse_pattern = |text: &String| {
            let invalid = || InvalidTablePattern(text.clone());
            let (first, second) = split_qualified_name(text).ok_or_else(invalid)?;
            let (database, table) = match (second, database) {
                (Some(table), _) => (first, table),
                (None, Some(database)) => (database.to_owned(), first),
                (None, None) => return Err(invalid()),
            };
            Ok((database, (table != "*").then_some(table)))
        };
        let mut names = tables
            .iter()
            .map(parse_pattern)
            .collect::<Result<Vec<_>, _>>()?;
        if names.is_empty() {
            names.extend(database.map(|database| (database.to_owned(), None)));
        }
        Ok(Self {
            names,
            ignore_case: false,
        })
    }

    /// Sets whether names are compared case-insensitively.
    pub(crate) fn with_ignore_case(mut self, ignore_case: bool) -> Self {
        self.ignore_case = ignore_case;
        self
    }

    pub(crate) fn contains(&self, database: &str, table: &str) -> bool {
        if self.names.is_empty() {
            return !SYSTEM_DATABASES.contains(&&*database.to_ascii_lowercase());
        }
        let names_equal =
            |a: &str, b: &str| a == b || self.ignore_case && a.to_lowercase() == b.to_lowercase();
        self.names.iter().any(|(selected, name)| {
            names_equal(selected, database)
                && name.as_ref().is_none_or(|name| names_equal(name, table))
        })
    }

    /// Returns a filter that selects a single table.
    pub(crate) fn only(&self, database: &str, table: &str) -> Self {
        Self {
            names: vec![(database.to_owned(), Some(table.to_owned()))],
            ignore_case: self.ignore_case,
        }
    }

    /// Normalizes a name from a statement to the form that the server stores and uses in row
    /// events.
    ///
    /// Source: MySQL manual, "Identifier Case Sensitivity". A case-insensitive server stores names
    /// in lowercase.
    pub(crate) fn normalize(&self, name: String) -> String {
        if self.ignore_case {
            name.to_lowercase()
        } else {
            name
        }
    }

    /// Returns a compact fingerprint of the filter, which a later filter can use to detect newly
    /// added tables.
    pub(crate) fn fingerprint(&self) -> String {
        let name = |(database, table): &(String, Option<String>)| {
            self.hash_name(Some(database), table.as_deref())
        };
        let mut names: Vec<String> = self.names.iter().map(name).collect();
        if names.is_empty() {
            names.push(self.hash_name(None, None));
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
        let is_same = |selected: &str| {
            selected == database
                || self.ignore_case && selected.to_lowercase() == database.to_lowercase()
        };
        match &*self.names {
            [] => !SYSTEM_DATABASES.contains(&&*database.to_ascii_lowercase()),
            names => names.iter().any(|(selected, _)| is_same(selected)),
        }
    }

    /// Returns the selected databases and tables in the form used by GRANT statements.
    fn grant_targets(&self) -> Vec<String> {
        let target = |(database, table): &(String, Option<String>)| {
            let table = table
                .as_ref()
                .map_or("*".to_owned(), |table| quote_identifier(table));
            format!("{}.{table}", quote_identifier(database))
        };
        match &*self.names {
            [] => vec!["*.*".to_owned()],
            names => names.iter().map(target).collect(),
        }
    }

    /// Returns a message and a GRANT target for each pattern that matches no table. The server
    /// lists only tables that the account has privileges on.
    pub(crate) fn unmatched(&self, tables: &[MysqlCatalogTable]) -> Vec<(String, String)> {
        let single = |name: &(String, Option<String>)| Self {
            names: vec![name.clone()],
            ignore_case: self.ignore_case,
        };
        let mut filters: Vec<Self> = self.names.iter().map(single).collect();
        if filters.is_empty() {
            filters.push(self.clone());
        }
        let has_match = |filter: &Self| {
            let mut tables = tables.iter();
            tables.any(|table| filter.contains(&table.database, &table.name))
        };
        let targets = filters
            .iter()
            .filter(|filter| !has_match(filter))
            .flat_map(Self::grant_targets);
        let text = |target: &String| {
            format!(
                "no table matches {target}: it does not exist, or the account has no privileges on it"
            )
        };
        targets.map(|target| (text(&target), target)).collect()
    }

    /// Returns the databases of the selected tables, or an empty list if all are selected.
    pub(crate) fn databases(&self) -> Vec<&str> {
        let mut names: Vec<&str> = self.names.iter().map(|(database, _)| &**database).collect();
        names.sort_unstable();
        names.dedup();
        names
    }

    /// Returns whether a statement may affect a selected table. `database` is the default for
    /// unqualified names.
    pub(crate) fn may_be_affected_by(&self, database: &str, text: &str) -> bool {
        if self.names.is_empty() {
            return true;
        }
        let text = text.to_lowercase();
        let is_named = |name: &str| contains_identifier(&text, &name.to_lowercase());
        self.names.iter().any(|(selected, table)| {
            (selected.eq_ignore_ascii_case(database) || is_named(selected))
                && table.as_ref().is_none_or(|table| is_named(table))
        })
    }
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
pub(crate) fn parse_identifier(text: &str) -> Option<(String, &str)> {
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
        assert!(filter.with_ignore_case(true).contains("SHOP", "Orders"));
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
    fn statement_affects_tables_it_mentions() {
        let filter = scope(&["shop.t", "crm.*"], None).unwrap();
        for (database, text, is_affected) in [
            ("shop", "INSERT INTO t VALUES (1)", true),
            ("shop", "INSERT INTO u VALUES (1)", false),
            ("other", "INSERT INTO t VALUES (1)", false),
            ("other", "INSERT INTO `shop`.`t` VALUES (1)", true),
            ("crm", "INSERT INTO u VALUES (1)", true),
            ("other", "INSERT INTO crm2.u VALUES (1)", false),
        ] {
            assert_eq!(
                filter.may_be_affected_by(database, text),
                is_affected,
                "{database} {text}"
            );
        }
    }

    #[test]
    fn rejects_invalid_names() {
        for text in ["", "orders", "a.b.c", "a.", "`a", "a b.c"] {
            assert!(scope(&[text], None).is_err(), "{text}");
        }
    }
}
