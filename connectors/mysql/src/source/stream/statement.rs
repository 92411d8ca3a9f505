//! Classifies the SQL statements in the binlog by their effect on rows.
//!
//! Column definitions come from table map events, so DDL does not need to be parsed in full. It is
//! enough to detect that a table was dropped or renamed.

mod lexer;

use crate::source::catalog::scope::parse_identifier;
use lexer::{next_keyword, skip_trivia, words};

/// A table reference in a statement: an optional database and the table name.
pub(crate) type StatementTableRef = (Option<String>, String);

/// The effect of a statement.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum BinlogStatement {
    Begin,
    Commit,
    Rollback,
    /// Commits the prepared transaction with this XID, whose rows are already in the binlog.
    XaCommit(String),
    /// Rolls back the prepared transaction with this XID.
    XaRollback(String),
    /// Removes all rows from a table.
    Truncate(StatementTableRef),
    /// `CREATE OR REPLACE TABLE`, which drops the existing table and its rows.
    Replace(StatementTableRef),
    /// DML, which never appears as a statement in a row-based binlog.
    Dml,
    /// Changes a table definition.
    Ddl,
    /// Drops tables.
    Drop(Vec<StatementTableRef>),
    DropDatabase(String),
    /// Renames tables.
    Rename(Vec<(StatementTableRef, StatementTableRef)>),
    /// Adds or removes whole partitions or tablespaces, without row events.
    Bulk,
    /// Irrelevant to CDC.
    Other,
}

impl BinlogStatement {
    pub(crate) fn parse(text: &[u8]) -> Self {
        // Only the leading keywords and the names matter.
        let text = String::from_utf8_lossy(text);
        let text = skip_trivia(&text);
        let (first, rest) = next_keyword(text);
        match &*first {
            "BEGIN" => Self::Begin,
            "START" if next_keyword(rest).0 == "TRANSACTION" => Self::Begin,
            "COMMIT" => Self::Commit,
            // A rollback to a savepoint does not end the transaction.
            "ROLLBACK" if next_keyword(rest).0 != "TO" => Self::Rollback,
            "XA" => {
                let (keyword, id) = next_keyword(rest);
                match &*keyword {
                    "START" | "BEGIN" => Self::Begin,
                    "COMMIT" => Self::XaCommit(normalize_xid(id)),
                    "ROLLBACK" => Self::XaRollback(normalize_xid(id)),
                    _ => Self::Other,
                }
            }
            "TRUNCATE" => {
                let (second, tail) = next_keyword(rest);
                let rest = if second == "TABLE" { tail } else { rest };
                parse_table(rest).map_or(Self::Other, |(table, _)| Self::Truncate(table))
            }
            "INSERT" | "UPDATE" | "DELETE" | "REPLACE" | "LOAD" | "WITH" => Self::Dml,
            "ALTER" if is_bulk(rest) => Self::Bulk,
            "ALTER" => parse_alter_rename(rest).map_or(Self::Ddl, Self::Rename),
            "RENAME" => parse_rename(rest).map_or(Self::Ddl, Self::Rename),
            "DROP" => parse_drop(rest).unwrap_or(Self::Ddl),
            "CREATE" => parse_create_or_replace(rest).map_or(Self::Ddl, Self::Replace),
            _ => Self::Other,
        }
    }
}

/// Normalizes an XID to the format that `xa::format_xid` produces.
fn normalize_xid(text: &str) -> String {
    let text = text.trim().trim_end_matches(';').to_lowercase();
    let id = text.trim_end_matches("one phase");
    id.split_whitespace().collect()
}

/// Returns whether an `ALTER TABLE` moves rows without logging them: `DROP PARTITION`,
/// `CONVERT TABLE`, `DISCARD TABLESPACE`.
fn is_bulk(text: &str) -> bool {
    let text = text.to_ascii_uppercase();
    let words: Vec<&str> = text.split_whitespace().collect();
    words.windows(2).any(|pair| {
        matches!(
            pair,
            [
                "DROP" | "TRUNCATE" | "EXCHANGE" | "CONVERT" | "DISCARD" | "IMPORT",
                "PARTITION"
            ] | ["CONVERT", "TABLE"]
                | ["DISCARD" | "IMPORT", "TABLESPACE" | "TABLESPACE;"]
        )
    })
}

/// Parses `table` or `database.table`, and returns it with the remainder.
fn parse_table(text: &str) -> Option<(StatementTableRef, &str)> {
    let (first, rest) = parse_identifier(skip_trivia(text))?;
    match rest.strip_prefix('.') {
        Some(rest) => {
            let (second, rest) = parse_identifier(rest)?;
            Some(((Some(first), second), rest))
        }
        None => Some(((None, first), rest)),
    }
}

/// Skips `IF EXISTS`.
fn skip_if_exists(text: &str) -> &str {
    let (first, rest) = next_keyword(text);
    if first == "IF" {
        next_keyword(rest).1
    } else {
        text
    }
}

/// Parses `OR REPLACE TABLE a …` after `CREATE`.
fn parse_create_or_replace(text: &str) -> Option<StatementTableRef> {
    let (mut keyword, mut rest) = next_keyword(text);
    if keyword == "OR" {
        (keyword, rest) = next_keyword(next_keyword(rest).1);
    }
    // Server-specific keywords may be wrapped in a versioned comment.
    let head = text[..text.len() - rest.len()].to_ascii_uppercase();
    let replaces = head.contains("REPLACE") && !head.contains("TEMPORARY");
    (keyword == "TABLE" && replaces)
        .then(|| parse_table(rest))?
        .map(|(table, _)| table)
}

/// Parses the text after `DROP`.
fn parse_drop(text: &str) -> Option<BinlogStatement> {
    let (keyword, rest) = next_keyword(text);
    // Temporary tables never appear in a row-based binlog. Servers log the keyword inside a
    // versioned comment.
    let is_temporary = || text[..text.len() - rest.len()].contains("TEMPORARY");
    match &*keyword {
        "DATABASE" | "SCHEMA" => Some(BinlogStatement::DropDatabase(
            parse_identifier(skip_trivia(skip_if_exists(rest)))?.0,
        )),
        "TABLE" | "TABLES" if !is_temporary() => {
            let mut tables = Vec::new();
            let mut rest = skip_if_exists(rest);
            while let Some((dropped, tail)) = parse_table(rest) {
                tables.push(dropped);
                match skip_trivia(tail).strip_prefix(',') {
                    Some(remainder) => rest = remainder,
                    None => break,
                }
            }
            (!tables.is_empty()).then_some(BinlogStatement::Drop(tables))
        }
        _ => None,
    }
}

/// Parses `TABLE a TO b, c TO d` after `RENAME`.
fn parse_rename(text: &str) -> Option<Vec<(StatementTableRef, StatementTableRef)>> {
    let (keyword, rest) = next_keyword(text);
    if !matches!(&*keyword, "TABLE" | "TABLES") {
        return None;
    }
    let (mut rest, mut tables) = (skip_if_exists(rest), Vec::new());
    loop {
        let (from, tail) = parse_table(rest)?;
        let (_, tail) = words(tail).find(|(word, _)| word.eq_ignore_ascii_case("TO"))?;
        let (to, tail) = parse_table(tail)?;
        tables.push((from, to));
        match skip_trivia(tail).strip_prefix(',') {
            Some(remainder) => rest = remainder,
            None => return Some(tables),
        }
    }
}

/// Parses `TABLE a …, RENAME TO b` after `ALTER`.
fn parse_alter_rename(text: &str) -> Option<Vec<(StatementTableRef, StatementTableRef)>> {
    let (_, rest) = words(text).find(|(word, _)| word.eq_ignore_ascii_case("TABLE"))?;
    let (from, rest) = parse_table(skip_if_exists(rest))?;
    let mut target = None;
    for (_, tail) in words(rest).filter(|(word, _)| word.eq_ignore_ascii_case("RENAME")) {
        let (next, after) = next_keyword(tail);
        target = match &*next {
            "COLUMN" | "INDEX" | "KEY" | "CONSTRAINT" => continue,
            "TO" | "AS" => parse_table(after),
            _ => parse_table(skip_trivia(tail).trim_start_matches('=')),
        };
    }
    let ((database, to), _) = target?;
    // An unqualified name stays in the table's database.
    let database = database.or_else(|| from.0.clone());
    Some(vec![(from, (database, to))])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn classifies_statements_after_comments_and_settings() {
        let orders = |database: Option<&str>| {
            BinlogStatement::Truncate((database.map(str::to_owned), "orders".to_owned()))
        };
        for (text, expected) in [
            ("truncate orders", orders(None)),
            ("TRUNCATE TABLE `shop`.`orders`", orders(Some("shop"))),
            ("/* a */ -- b\n TRUNCATE/**/TABLE orders;", orders(None)),
            (
                "SET STATEMENT sql_mode=' for ', max_statement_time=1 FOR TRUNCATE orders",
                orders(None),
            ),
            ("ALTER TABLE t DROP PARTITION p0", BinlogStatement::Bulk),
            (
                "alter table t convert partition p0 to table u",
                BinlogStatement::Bulk,
            ),
            ("ALTER TABLE t DISCARD TABLESPACE", BinlogStatement::Bulk),
            (
                "ALTER TABLE t CONVERT TO CHARACTER SET utf8mb4",
                BinlogStatement::Ddl,
            ),
            ("BEGIN", BinlogStatement::Begin),
            ("ROLLBACK TO `a`", BinlogStatement::Other),
            ("XA START X'31',X'',1", BinlogStatement::Begin),
            (
                "XA ROLLBACK X'31',X'',1",
                BinlogStatement::XaRollback("x'31',x'',1".to_owned()),
            ),
            (
                "XA COMMIT X'31',X'',1 ONE PHASE",
                BinlogStatement::XaCommit("x'31',x'',1".to_owned()),
            ),
        ] {
            assert_eq!(BinlogStatement::parse(text.as_bytes()), expected, "{text}");
        }
    }

    #[test]
    fn detects_create_or_replace_table() {
        for text in [
            "create or replace table orders (id int primary key)",
            "CREATE /*M!100103 OR REPLACE */ TABLE orders SELECT 1",
            "CREATE OR REPLACE TABLE `orders` (\n  `id` int(11) DEFAULT NULL\n)",
        ] {
            let orders = BinlogStatement::Replace((None, "orders".to_owned()));
            assert_eq!(BinlogStatement::parse(text.as_bytes()), orders, "{text}");
        }
        for text in [
            "CREATE TABLE replace_me (id int)",
            "CREATE OR REPLACE TEMPORARY TABLE t (id int)",
            "CREATE OR REPLACE VIEW t AS SELECT 1",
            "CREATE OR REPLACE SEQUENCE t",
        ] {
            assert_eq!(
                BinlogStatement::parse(text.as_bytes()),
                BinlogStatement::Ddl,
                "{text}"
            );
        }
    }

    #[test]
    fn detects_drops_and_renames() {
        let unqualified = |name: &str| (None, name.to_owned());
        let qualified = |database: &str, name: &str| (Some(database.to_owned()), name.to_owned());
        for (text, expected) in [
            (
                "DROP TABLE IF EXISTS `t`,`shop`.`u` /* generated by server */",
                BinlogStatement::Drop(vec![unqualified("t"), qualified("shop", "u")]),
            ),
            (
                "DROP /*!40005 TEMPORARY */ TABLE IF EXISTS `t`",
                BinlogStatement::Ddl,
            ),
            ("DROP TEMPORARY TABLE t", BinlogStatement::Ddl),
            ("DROP VIEW t", BinlogStatement::Ddl),
            (
                "DROP DATABASE IF EXISTS `shop`",
                BinlogStatement::DropDatabase("shop".to_owned()),
            ),
            (
                "RENAME TABLE t TO old.t, `a TO b` WAIT 5 TO t",
                BinlogStatement::Rename(vec![
                    (unqualified("t"), qualified("old", "t")),
                    (unqualified("a TO b"), unqualified("t")),
                ]),
            ),
            ("RENAME USER a TO b", BinlogStatement::Ddl),
            (
                "ALTER ONLINE TABLE shop.t ADD c text DEFAULT 'x\\' RENAME z', RENAME COLUMN a TO b, RENAME AS u",
                BinlogStatement::Rename(vec![(qualified("shop", "t"), qualified("shop", "u"))]),
            ),
            (
                "ALTER TABLE t RENAME `u`",
                BinlogStatement::Rename(vec![(unqualified("t"), unqualified("u"))]),
            ),
            (
                "ALTER TABLE t RENAME INDEX a TO b /* RENAME x */",
                BinlogStatement::Ddl,
            ),
        ] {
            assert_eq!(BinlogStatement::parse(text.as_bytes()), expected, "{text}");
        }
    }

    #[test]
    fn column_changes_are_not_parsed() {
        let text = "ALTER TABLE t CHANGE item_id taskable_id int, ADD kind int AFTER taskable_id";
        assert_eq!(
            BinlogStatement::parse(text.as_bytes()),
            BinlogStatement::Ddl
        );
    }

    #[test]
    fn accepts_charset_introducers() {
        let text = "ALTER TABLE t MODIFY a int COMMENT _UTF8MB4'it''s'";
        assert_eq!(
            BinlogStatement::parse(text.as_bytes()),
            BinlogStatement::Ddl
        );
    }

    #[test]
    fn ignores_set_statement_before_flush() {
        let text = "SET STATEMENT max_statement_time=60 FOR FLUSH TABLE";
        assert_eq!(
            BinlogStatement::parse(text.as_bytes()),
            BinlogStatement::Other
        );
    }

    #[test]
    fn accepts_alter_database_without_name() {
        let text = "ALTER DATABASE CHARACTER SET utf8mb4";
        assert_eq!(
            BinlogStatement::parse(text.as_bytes()),
            BinlogStatement::Ddl
        );
    }
}
