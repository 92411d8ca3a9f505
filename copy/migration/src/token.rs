//! Splits the SQL of MySQL and SQLite into tokens, and quotes names and strings.

use crate::schema::DatabaseEngine;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TokenKind {
    Word,
    QuotedName,
    String,
    Number,
    Symbol,
}

#[derive(Clone, Debug)]
pub(crate) struct SqlToken {
    pub(crate) kind: TokenKind,
    /// The token without its quotes and escapes.
    pub(crate) value: String,
    /// Byte offsets in the statement.
    pub(crate) start: usize,
    pub(crate) end: usize,
}

impl SqlToken {
    /// Returns whether this is a certain keyword or symbol.
    pub(crate) fn is(&self, keyword: &str) -> bool {
        matches!(self.kind, TokenKind::Word | TokenKind::Symbol)
            && self.value.eq_ignore_ascii_case(keyword)
    }

    pub(crate) fn is_any(&self, keywords: &[&str]) -> bool {
        keywords.iter().any(|keyword| self.is(keyword))
    }

    pub(crate) fn is_name(&self) -> bool {
        matches!(self.kind, TokenKind::Word | TokenKind::QuotedName)
    }
}

/// How a statement quotes its names and strings.
#[derive(Clone, Copy)]
pub(crate) struct SqlDialect {
    engine: DatabaseEngine,
    pub(crate) has_backslash_escapes: bool,
    has_double_quoted_names: bool,
    has_bracketed_names: bool,
}

impl SqlDialect {
    /// Returns the dialect of a `sql_mode` as the server prints it, with `ANSI` and the like expanded.
    pub(crate) fn of_mysql_mode(mode: &str) -> Self {
        let flags: Vec<_> = mode.split(',').collect();
        Self {
            engine: DatabaseEngine::Mysql,
            has_backslash_escapes: !flags.contains(&"NO_BACKSLASH_ESCAPES"),
            has_double_quoted_names: flags.contains(&"ANSI_QUOTES"),
            has_bracketed_names: flags.contains(&"MSSQL"),
        }
    }
}

impl From<DatabaseEngine> for SqlDialect {
    /// Returns the dialect of the engine's catalog.
    fn from(engine: DatabaseEngine) -> Self {
        Self {
            engine,
            has_backslash_escapes: engine == DatabaseEngine::Mysql,
            has_double_quoted_names: true,
            has_bracketed_names: engine == DatabaseEngine::Sqlite,
        }
    }
}

pub(crate) fn is_word(c: char) -> bool {
    c.is_alphanumeric() || c == '_' || c == '$' || !c.is_ascii()
}

/// Returns the tokens of a statement, without comments.
pub(crate) fn tokenize(sql: &str, dialect: impl Into<SqlDialect>) -> Vec<SqlToken> {
    let dialect = dialect.into();
    let is_mysql = dialect.engine == DatabaseEngine::Mysql;

    let mut tokens = Vec::new();
    let mut start = 0;
    while let Some(first) = sql[start..].chars().next() {
        let rest = &sql[start..];
        if let Some(length) = blank_length(rest, is_mysql) {
            start += length;
            continue;
        }

        let prefix = |length: Option<usize>| {
            let length = length.unwrap_or(rest.len());
            (rest[..length].to_owned(), length)
        };
        let (kind, (value, length)) = match first {
            '\'' | '"' if first == '\'' || !dialect.has_double_quoted_names => (
                TokenKind::String,
                unquote(rest, first, dialect.has_backslash_escapes),
            ),
            '"' | '`' => (TokenKind::QuotedName, unquote(rest, first, false)),
            '[' if dialect.has_bracketed_names => {
                (TokenKind::QuotedName, unquote(rest, ']', false))
            }
            '0'..='9' if !(is_mysql && starts_with_qualifier(rest)) => {
                let end = rest.find(|c| !is_word(c) && c != '.');
                (TokenKind::Number, prefix(end))
            }
            _ if is_word(first) => (TokenKind::Word, prefix(rest.find(|c| !is_word(c)))),
            _ => {
                let symbols = ["<=>", "<=", ">=", "<>", "!=", "==", "||", "::", "<<", ">>"];
                let symbol = symbols.iter().find(|symbol| rest.starts_with(**symbol));
                (
                    TokenKind::Symbol,
                    prefix(Some(symbol.map_or(1, |it| it.len()))),
                )
            }
        };
        tokens.push(SqlToken {
            kind,
            value,
            start,
            end: start + length,
        });
        start += length;
    }
    tokens
}

/// Returns whether a text starts like `2024_shop.`, which in MySQL is a name and not a number.
fn starts_with_qualifier(text: &str) -> bool {
    let after_digits = text.trim_start_matches(|c: char| c.is_ascii_digit());
    after_digits.starts_with(is_word)
        && after_digits
            .trim_start_matches(is_word)
            .trim_start()
            .starts_with('.')
}

/// Returns the length of the space or comment that a text starts with.
fn blank_length(text: &str, is_mysql: bool) -> Option<usize> {
    // In MySQL, `1--1` is a subtraction.
    let is_line_comment = match text.strip_prefix("--") {
        Some(rest) => {
            !is_mysql
                || rest
                    .chars()
                    .next()
                    .is_none_or(|c| c == ' ' || c.is_ascii_control())
        }
        None => is_mysql && text.starts_with('#'),
    };

    if text.starts_with(|c: char| c.is_ascii_whitespace()) {
        Some(1)
    } else if is_line_comment {
        Some(text.find('\n').unwrap_or(text.len()))
    } else {
        let comment = text.strip_prefix("/*")?;
        Some(comment.find("*/").map_or(text.len(), |at| at + 4))
    }
}

/// Returns the content of the quoted part that a text starts with, and the part's length.
fn unquote(text: &str, quote: char, has_escapes: bool) -> (String, usize) {
    let mut value = String::new();
    let mut chars = text.char_indices().skip(1).peekable();
    while let Some((at, c)) = chars.next() {
        if c == quote && chars.next_if(|(_, next)| *next == quote).is_none() {
            return (value, at + 1);
        }
        match chars.next_if(|_| c == '\\' && has_escapes) {
            Some((_, '0')) => value.push('\0'),
            Some((_, 'n')) => value.push('\n'),
            Some((_, 'r')) => value.push('\r'),
            Some((_, 't')) => value.push('\t'),
            Some((_, 'Z')) => value.push('\x1a'),
            Some((_, escaped)) => value.push(escaped),
            None => value.push(c),
        }
    }
    (value, text.len())
}

/// Splits tokens that start with `(` into those inside it and those after its `)`.
pub(crate) fn split_group(tokens: &[SqlToken]) -> Option<(&[SqlToken], &[SqlToken])> {
    tokens.first().filter(|token| token.is("("))?;
    let mut depth = 0;
    for (at, token) in tokens.iter().enumerate() {
        depth += i32::from(token.is("(")) - i32::from(token.is(")"));
        if depth == 0 {
            return Some((&tokens[1..at], &tokens[at + 1..]));
        }
    }
    None
}

/// Splits tokens at the commas that are outside parentheses.
pub(crate) fn split_list(tokens: &[SqlToken]) -> Vec<&[SqlToken]> {
    let mut depth = 0;
    tokens
        .split(|token| {
            depth += i32::from(token.is("(")) - i32::from(token.is(")"));
            depth == 0 && token.is(",")
        })
        .collect()
}

/// Returns the text that some of a statement's tokens cover.
pub(crate) fn text_of<'a>(sql: &'a str, tokens: &[SqlToken]) -> &'a str {
    match (tokens.first(), tokens.last()) {
        (Some(first), Some(last)) => &sql[first.start..last.end],
        _ => "",
    }
}

/// Quotes a name for PostgreSQL.
pub(crate) fn quote_name(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// Quotes a name for MySQL or SQLite.
pub(crate) fn backquote(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

/// Quotes a string for PostgreSQL, safely for either setting of `standard_conforming_strings`.
pub(crate) fn quote_string(text: &str) -> String {
    let doubled = text.replace('\'', "''");
    if doubled.contains('\\') {
        return format!("E'{}'", doubled.replace('\\', "\\\\"));
    }
    format!("'{doubled}'")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn values(sql: &str, engine: DatabaseEngine) -> Vec<String> {
        tokenize(sql, engine)
            .into_iter()
            .map(|it| it.value)
            .collect()
    }

    #[test]
    fn quotes_and_comments_follow_the_engine() {
        assert_eq!(
            values("[a b] /* x */ 'c\\' -- d\n>= 1.5", DatabaseEngine::Sqlite),
            ["a b", "c\\", ">=", "1.5"]
        );
        assert_eq!(
            values("`a``b` 'c\\'d''é' # e", DatabaseEngine::Mysql),
            ["a`b", "c'd'é"]
        );
    }
}
