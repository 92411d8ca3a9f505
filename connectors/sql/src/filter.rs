//! The tables, columns and parts of table definitions that a CDC source captures.
//!
//! In a pattern, `*` matches any number of characters within one part of a dotted name. A
//! double-quoted part is matched literally.

mod exclusions;

use hermod_sdk::{
    ConfigProblems,
    internal::{Release, StringSyntax},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::name::split_identifier;

pub use exclusions::TableColumns;

/// A part of a table's definition that is copied in addition to its columns and key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum CopiedDefinition {
    /// Secondary indexes on plain columns.
    Indexes,
    /// Column defaults that are a constant, the current time or a random UUID.
    Defaults,
    /// Sequences, identity columns and auto-increment counters, with their next value.
    Sequences,
}

/// A pattern for one part of a dotted name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamePattern {
    text: String,
    has_wildcard: bool,
}

impl NamePattern {
    /// Returns the name, unless the pattern has a wildcard.
    pub fn literal(&self) -> Option<&str> {
        (!self.has_wildcard).then_some(self.text.as_str())
    }

    /// Returns whether `name` matches. Case matters.
    pub fn matches(&self, name: &str) -> bool {
        let split = self.text.split_once('*').filter(|_| self.has_wildcard);
        let Some((prefix, rest)) = split else {
            return self.text == name;
        };
        let (middle, suffix) = rest.rsplit_once('*').unwrap_or(("", rest));
        let inner = name
            .strip_prefix(prefix)
            .and_then(|name| name.strip_suffix(suffix));
        inner.is_some_and(|inner| {
            let mut pieces = middle.split('*');
            let rest = pieces.try_fold(inner, |rest, piece| Some(rest.split_once(piece)?.1));
            rest.is_some()
        })
    }
}

/// Splits a dotted pattern into its parts.
fn parse_parts(mut text: &str) -> Option<Vec<NamePattern>> {
    let mut parts = Vec::new();
    loop {
        let (name, rest) = split_identifier(text)?;
        // `"schema"."*"` has always selected the whole schema.
        let has_wildcard = name == "*" || (name.contains('*') && !text.starts_with('"'));
        parts.push(NamePattern {
            text: name,
            has_wildcard,
        });
        if rest.is_empty() {
            return Some(parts);
        }
        text = rest.strip_prefix('.')?;
    }
}

/// A pattern of the form `[schema.]table`. MySQL calls the schema a database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TablePattern {
    /// The schema. If absent, every schema matches.
    pub schema: Option<NamePattern>,
    /// The table.
    pub table: NamePattern,
}

impl TablePattern {
    /// A `*` outside quotes that does not stand for a table's whole name.
    pub const SYNTAX: &[StringSyntax] = &[StringSyntax::matching(
        "*",
        r#"^([^"`]|"[^"]*"|`[^`]*`)*([^."`]\*|\*.)"#,
        Release::V0_2Second,
    )];

    /// Parses `table` or `schema.table`.
    pub fn parse(text: &str) -> Result<Self, String> {
        parse_parts(text).and_then(Self::from_parts).ok_or_else(|| {
            format!(
                "`{text}` is not a valid table name or pattern. Use `table` or `schema.table`, \
                 with `*` for any characters, and double-quote parts that contain dots"
            )
        })
    }

    fn from_parts(mut parts: Vec<NamePattern>) -> Option<Self> {
        let table = parts.pop()?;
        let schema = parts.pop();
        parts.is_empty().then_some(Self { schema, table })
    }

    /// Restricts an unqualified pattern to `schema`.
    #[must_use]
    pub fn or_in_schema(mut self, schema: &str) -> Self {
        self.schema.get_or_insert_with(|| NamePattern {
            text: schema.to_owned(),
            has_wildcard: false,
        });
        self
    }

    /// Returns whether any part has a wildcard.
    pub fn has_wildcard(&self) -> bool {
        let mut parts = self.schema.iter().chain([&self.table]);
        parts.any(|part| part.has_wildcard)
    }

    /// Returns whether the table matches.
    pub fn matches(&self, schema: &str, table: &str) -> bool {
        self.table.matches(table) && self.schema.as_ref().is_none_or(|own| own.matches(schema))
    }
}

/// The settings `tables` and `exclude_tables`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TableFilter {
    /// The tables to capture. If empty, all tables are included.
    pub included: Vec<TablePattern>,
    /// The tables to leave out, even if they are included.
    pub excluded: Vec<TablePattern>,
}

impl TableFilter {
    /// Parses the settings. An unqualified entry of `tables` refers to `default_schema`, if there
    /// is one. An unqualified entry of `exclude_tables` applies to every schema.
    pub fn parse(
        tables: &[String],
        exclude_tables: &[String],
        default_schema: Option<&str>,
    ) -> Result<Self, String> {
        let mut included = parse_all(tables, TablePattern::parse)?;
        if let Some(schema) = default_schema {
            let patterns = included.into_iter();
            included = patterns.map(|table| table.or_in_schema(schema)).collect();
        }
        let excluded = parse_all(exclude_tables, TablePattern::parse)?;
        Ok(Self { included, excluded })
    }

    /// Reports the invalid entries of the settings.
    pub fn check(tables: &[String], exclude_tables: &[String], problems: &mut ConfigProblems) {
        check_all("tables", tables, TablePattern::parse, problems);
        let parse = TablePattern::parse;
        check_all("exclude_tables", exclude_tables, parse, problems);
    }

    /// Returns whether the table is captured.
    pub fn matches(&self, schema: &str, table: &str) -> bool {
        let mut included = self.included.iter();
        (self.included.is_empty() || included.any(|pattern| pattern.matches(schema, table)))
            && !self.excludes(schema, table)
    }

    /// Returns whether the table matches `exclude_tables`.
    pub fn excludes(&self, schema: &str, table: &str) -> bool {
        let mut excluded = self.excluded.iter();
        excluded.any(|pattern| pattern.matches(schema, table))
    }
}

/// A pattern of the form `[schema.]table.column`.
#[derive(Clone, Debug, PartialEq, Eq)]
struct ColumnPattern {
    /// The entry as it was configured.
    text: String,
    table: TablePattern,
    column: NamePattern,
}

impl ColumnPattern {
    fn parse(text: &str) -> Result<Self, String> {
        let parsed = parse_parts(text).and_then(|mut parts| {
            let column = parts.pop()?;
            let table = TablePattern::from_parts(parts)?;
            Some(Self {
                text: text.to_owned(),
                table,
                column,
            })
        });
        parsed.ok_or_else(|| {
            format!(
                "`{text}` is not a valid column name or pattern. Use `table.column` or \
                 `schema.table.column`, with `*` for any characters, and double-quote parts that \
                 contain dots"
            )
        })
    }
}

/// The settings `columns` and `exclude_columns`.
///
/// `columns` restricts only the tables that one of its entries matches; other tables keep all their
/// columns.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ColumnFilter {
    included: Vec<ColumnPattern>,
    excluded: Vec<ColumnPattern>,
}

impl ColumnFilter {
    /// Parses the settings.
    pub fn parse(columns: &[String], exclude_columns: &[String]) -> Result<Self, String> {
        Ok(Self {
            included: parse_all(columns, ColumnPattern::parse)?,
            excluded: parse_all(exclude_columns, ColumnPattern::parse)?,
        })
    }

    /// Reports the invalid entries of the settings.
    pub fn check(columns: &[String], exclude_columns: &[String], problems: &mut ConfigProblems) {
        check_all("columns", columns, ColumnPattern::parse, problems);
        let parse = ColumnPattern::parse;
        check_all("exclude_columns", exclude_columns, parse, problems);
    }

    /// Returns whether every column of every table is captured.
    pub fn is_empty(&self) -> bool {
        self.included.is_empty() && self.excluded.is_empty()
    }

    /// Returns whether a column that is not part of the key is captured. Key columns always are.
    pub fn matches(&self, schema: &str, table: &str, column: &str) -> bool {
        let mut included = column_patterns(&self.included, schema, table).peekable();
        (included.peek().is_none() || included.any(|pattern| pattern.matches(column)))
            && !self.excludes(schema, table, column)
    }

    /// Returns whether the column matches `exclude_columns`.
    pub fn excludes(&self, schema: &str, table: &str, column: &str) -> bool {
        column_patterns(&self.excluded, schema, table).any(|pattern| pattern.matches(column))
    }

    /// Rejects a key of which `exclude_columns` matches a column. A key column that `columns` does
    /// not list is no error; it is captured anyway.
    pub fn check_key<'a>(
        &self,
        schema: &str,
        table: &str,
        key: impl IntoIterator<Item = &'a str>,
    ) -> Result<(), String> {
        let mut key = key.into_iter();
        match key.find(|column| self.excludes(schema, table, column)) {
            None => Ok(()),
            Some(column) => Err(format!(
                "`exclude_columns` matches column `{column}`, which is part of the key of table \
                 `{schema}.{table}` and identifies its rows. Change the pattern, or exclude the table"
            )),
        }
    }
}

/// Returns the column parts of the patterns that apply to a table.
fn column_patterns<'a>(
    patterns: &'a [ColumnPattern],
    schema: &'a str,
    table: &'a str,
) -> impl Iterator<Item = &'a NamePattern> {
    patterns
        .iter()
        .filter(move |pattern| pattern.table.matches(schema, table))
        .map(|pattern| &pattern.column)
}

fn parse_all<T>(texts: &[String], parse: fn(&str) -> Result<T, String>) -> Result<Vec<T>, String> {
    texts.iter().map(|text| parse(text)).collect()
}

fn check_all<T>(
    key: &str,
    texts: &[String],
    parse: fn(&str) -> Result<T, String>,
    problems: &mut ConfigProblems,
) {
    for (index, text) in texts.iter().enumerate() {
        if let Err(error) = parse(text) {
            problems.add(format!("/{key}/{index}"), error);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(texts: &[&str]) -> Vec<String> {
        texts.iter().map(|text| (*text).to_owned()).collect()
    }

    #[test]
    fn wildcard_matches_any_characters_within_one_part() {
        for (pattern, table, expected) in [
            ("orders", "orders", true),
            ("orders", "Orders", false),
            ("*", "a.b", true),
            ("order*", "order", true),
            ("*_log", "audit_log", true),
            ("*_log", "audit_logs", false),
            ("a*a", "a", false),
            ("a*b*c*d", "a_c_b_d", false),
            ("a*b*c*d", "a_b_c_d", true),
            ("\"a*\"", "ab", false),
            ("\"a*\"", "a*", true),
            ("\"shop\".\"*\"", "ab", true),
            ("s*.ab", "ab", true),
            ("other.*", "ab", false),
        ] {
            let matches = TablePattern::parse(pattern).unwrap().matches("shop", table);
            assert_eq!(matches, expected, "{pattern} against {table}");
        }
    }

    #[test]
    fn exclusion_wins_and_applies_to_every_schema() {
        let (tables, excluded) = (texts(&["order*", "crm.*"]), texts(&["*_old"]));
        let filter = TableFilter::parse(&tables, &excluded, Some("shop")).unwrap();
        assert!(filter.matches("shop", "orders") && filter.matches("crm", "leads"));
        assert!(!filter.matches("other", "orders"));
        assert!(!filter.matches("shop", "orders_old") && !filter.matches("crm", "leads_old"));
        assert!(TableFilter::default().matches("any", "table"));
    }

    #[test]
    fn columns_restrict_only_the_tables_they_name() {
        let (columns, excluded) = (texts(&["shop.users.name*"]), texts(&["*.*_hash"]));
        let filter = ColumnFilter::parse(&columns, &excluded).unwrap();
        assert!(filter.matches("shop", "users", "name"));
        assert!(!filter.matches("shop", "users", "email"));
        assert!(!filter.matches("shop", "users", "name_hash"));
        assert!(filter.matches("shop", "orders", "email"));
        assert!(filter.check_key("shop", "users", ["id"]).is_ok());
        let error = filter.check_key("shop", "files", ["md5_hash"]).unwrap_err();
        assert!(error.contains("`md5_hash`"), "{error}");
    }

    #[test]
    fn rejects_patterns_with_the_wrong_number_of_parts() {
        for text in ["", "a.", "a.b.c", "\"a"] {
            assert!(TablePattern::parse(text).is_err(), "{text}");
        }
        for text in ["a", "a.b.c.d"] {
            assert!(ColumnPattern::parse(text).is_err(), "{text}");
        }
    }
}
