//! Makes a MySQL statement name the target database wherever it names the source.
//!
//! I11: if both are on one server, a migrated object would otherwise act on the source.

use crate::token::{SqlDialect, SqlToken, TokenKind, backquote, is_word, tokenize};

/// The keywords that an expression follows, and never a table or a routine.
const BEFORE_EXPRESSION: &[&str] = &[
    "ALL",
    "AND",
    "BETWEEN",
    "BINARY",
    "BOTH",
    "BY",
    "CASE",
    "DEFAULT",
    "DISTINCT",
    "DIV",
    "DO",
    "ELSE",
    "ELSEIF",
    "ELSIF",
    "HAVING",
    "IF",
    "INTERVAL",
    "LEADING",
    "MOD",
    "NOT",
    "OR",
    "REGEXP",
    "RETURN",
    "RETURNING",
    "RLIKE",
    "SELECT",
    "SET",
    "SQL_CALC_FOUND_ROWS",
    "SQL_NO_CACHE",
    "THEN",
    "TRAILING",
    "UNTIL",
    "VALUES",
    "WHEN",
    "WHERE",
    "WHILE",
    "XOR",
];

/// The keywords that start a list of tables or sequences.
const BEFORE_TABLE_LIST: &[&str] = &[
    "DELETE",
    "FROM",
    "JOIN",
    "LASTVAL",
    "NEXTVAL",
    "SETVAL",
    "STRAIGHT_JOIN",
    "TABLE",
    "TABLES",
    "UPDATE",
    "USING",
    "VIEW",
];

/// The keywords that start a list of expressions.
const BEFORE_EXPRESSION_LIST: &[&str] = &["BY", "DO", "RETURNING", "SELECT", "SET", "VALUES"];

/// The names of the source and the target database.
pub(super) struct DatabaseRename<'a> {
    pub(super) source: &'a str,
    pub(super) target: &'a str,
    /// Whether the source's server has `lower_case_table_names` set.
    pub(super) ignores_case: bool,
}

impl DatabaseRename<'_> {
    /// Returns the statement for the target. Its strings and comments are unchanged.
    pub(super) fn apply(&self, sql: &str, dialect: SqlDialect) -> String {
        let tokens = tokenize(sql, dialect);
        let uses: Vec<usize> = (0..tokens.len())
            .filter(|at| tokens[*at].is_name() && self.must_change(&tokens[*at].value))
            .collect();

        // A table, an alias or a trigger's row may have the database's name, and qualify a column.
        let has_namesake = matches!(&*self.source.to_lowercase(), "new" | "old")
            || uses
                .iter()
                .any(|at| !tokens.get(at + 1).is_some_and(|next| next.is(".")));

        let mut renamed = sql.to_owned();
        for at in uses.into_iter().rev() {
            let statement = tokens[..at]
                .rsplit(|token| token.is(";"))
                .next()
                .unwrap_or_default();
            if is_database(statement, &tokens[at + 1..], has_namesake) {
                quote_numeric_parts(&mut renamed, tokens[at].end);
                renamed.replace_range(tokens[at].start..tokens[at].end, &backquote(self.target));
            }
        }
        renamed
    }

    /// Returns whether SQL that is assembled from the strings among `tokens` may name the source.
    pub(super) fn is_named_in_strings(&self, tokens: &[SqlToken]) -> bool {
        let strings: Vec<String> = tokens
            .iter()
            .filter(|token| token.kind == TokenKind::String)
            .map(|token| token.value.replace(['`', '"'], ""))
            .collect();
        let has_separate_dot = strings.iter().any(|text| text.starts_with('.'));

        strings.iter().any(|text| {
            let mut dots = text.match_indices('.');
            dots.any(|(at, _)| self.ends_with_source(&text[..at]))
                || (has_separate_dot && self.ends_with_source(text))
        })
    }

    fn ends_with_source(&self, text: &str) -> bool {
        let text = text.trim_end();
        let start = text.len().saturating_sub(self.source.len());
        text.split_at_checked(start).is_some_and(|(before, name)| {
            self.must_change(name) && !before.ends_with(|c| is_word(c) || c == '.' || c == '@')
        })
    }

    fn must_change(&self, name: &str) -> bool {
        let is_source = name == self.source
            || (self.ignores_case && name.to_lowercase() == self.source.to_lowercase());
        is_source && name != self.target
    }
}

/// Quotes the parts of a name from `offset` on while they start with a digit. After a quoted part,
/// the server would read `.2027_orders` as a number.
fn quote_numeric_parts(sql: &mut String, mut offset: usize) {
    while let Some(rest) = sql[offset..].strip_prefix('.')
        && rest.starts_with(|c: char| c.is_ascii_digit())
    {
        let length = rest.find(|c| !is_word(c)).unwrap_or(rest.len());
        let quoted = backquote(&rest[..length]);

        let start = offset + 1;
        sql.replace_range(start..start + length, &quoted);
        offset = start + quoted.len();
    }
}

/// Returns whether the name between these tokens is that of a database.
fn is_database(before: &[SqlToken], after: &[SqlToken], has_namesake: bool) -> bool {
    if before
        .last()
        .is_some_and(|last| last.is_any(&[".", "@", ":"]))
    {
        return false;
    }

    match after {
        [dot, _, next, ..] if dot.is(".") && next.is_any(&[".", "("]) => true,
        // The tables that a `DELETE` lists before `FROM` may be written as `table.*`.
        [dot, star, ..] if dot.is(".") && star.is("*") => has_any(before, &["GRANT", "REVOKE"]),
        [dot, ..] if dot.is(".") => !has_namesake || !expects_expression(before),
        _ => expects_database(before),
    }
}

fn expects_database(before: &[SqlToken]) -> bool {
    match before {
        [.., last] if last.is_any(&["DATABASE", "SCHEMA"]) => true,
        [rest @ .., last] if last.is_any(&["IF", "NOT", "EXISTS"]) => expects_database(rest),
        [.., subject, last] if last.is_any(&["FROM", "IN"]) => {
            has_any(before, &["SHOW"])
                && !has_any(before, &["SELECT"])
                && !subject.is_any(&["COLUMNS", "FIELDS", "INDEX", "INDEXES", "KEYS"])
        }
        _ => false,
    }
}

/// Returns whether a statement continues with an expression. If in doubt, it does not: a column
/// that is taken for a table fails in the target, but the opposite mistake reaches the source.
fn expects_expression(mut before: &[SqlToken]) -> bool {
    // An item of a list is of the same kind as the first, and parentheses may only group tables.
    while let [rest @ .., last] = before {
        if last.is(",") {
            before = up_to_list(rest);
        } else if !last.is("(") {
            return introduces_expression(rest, last);
        } else if rest
            .last()
            .is_some_and(|token| token.is_any(BEFORE_TABLE_LIST) || token.is_any(&["(", ","]))
        {
            before = rest;
        } else {
            return true;
        }
    }
    false
}

fn introduces_expression(before: &[SqlToken], token: &SqlToken) -> bool {
    match &*token.value.to_ascii_uppercase() {
        "ON" => has_any(before, &["JOIN", "STRAIGHT_JOIN"]),
        "LIKE" => !has_any(before, &["TABLE"]) || has_any(before, &["SELECT"]),
        "UPDATE" => before.last().is_some_and(|last| last.is("KEY")),
        "FROM" => matches!(up_to_list(before), [.., function, open]
            if open.is("(") && function.is_any(&["EXTRACT", "SUBSTR", "SUBSTRING", "TRIM"])),
        _ => token.kind == TokenKind::Symbol || token.is_any(BEFORE_EXPRESSION),
    }
}

/// Cuts tokens off after the keyword or parenthesis that starts the list in which they end.
fn up_to_list(tokens: &[SqlToken]) -> &[SqlToken] {
    let mut depth = 0;
    let start = tokens.iter().rposition(|token| {
        depth += i32::from(token.is(")")) - i32::from(token.is("("));
        let is_keyword = token.is_any(BEFORE_TABLE_LIST) || token.is_any(BEFORE_EXPRESSION_LIST);
        depth < 0 || (depth == 0 && is_keyword)
    });
    &tokens[..start.map_or(0, |at| at + 1)]
}

fn has_any(tokens: &[SqlToken], keywords: &[&str]) -> bool {
    tokens.iter().any(|token| token.is_any(keywords))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `§` stands for the database.
    fn assert_renames(source: &str, mode: &str, template: &str) {
        let rename = DatabaseRename {
            source: &source.to_lowercase(),
            target: "copy",
            ignores_case: true,
        };
        let renamed = rename.apply(
            &template.replace('§', source),
            SqlDialect::of_mysql_mode(mode),
        );
        assert_eq!(renamed, template.replace('§', "`copy`"));
    }

    #[test]
    fn i11_strings_and_comments_follow_the_sql_mode() {
        assert_renames("shop", "", r#"select "a\" shop.t", 'b\' shop.t' from §.t"#);
        assert_renames(
            "shop",
            "NO_BACKSLASH_ESCAPES",
            r#"select 'D:\', "\", 'shop.t' from §.t"#,
        );
        assert_renames(
            "shop",
            "ANSI_QUOTES,MSSQL",
            r#"select "a\", [it's] from §.t"#,
        );
        assert_renames("shop", "", "select 1--1 /*/ ' */ from § . t -- shop.t");
    }

    #[test]
    fn i11_finds_the_database_wherever_it_is_named() {
        for source in ["shop", "SHOP", "2024_shop"] {
            assert_renames(
                source,
                "",
                "select §.format(§.t.a), @shop.a from §.t, §.order",
            );
        }
        assert_renames(
            "shop",
            "",
            "drop database if exists §; show tables from §; grant all on §.* to u",
        );
    }

    #[test]
    fn columns_of_a_namesake_keep_their_qualifier() {
        for statement in [
            "select shop.a, f(1, shop.b), shop.*, §.shop.c from §.shop, (§.t, §.u) where shop.a = 1",
            "update §.t shop join §.u on shop.a = value, §.v set shop.a = 1, shop.b = (shop.c)",
            "select extract(day from shop.a), nextval(§.s) from shop order by 1, shop.a",
            "insert §.shop values (1) on duplicate key update shop.a = 1, shop.b = 2",
            "create table §.t like §.shop; truncate §.t; call §.p; drop table §.t, §.u",
        ] {
            assert_renames("shop", "", statement);
        }
        assert_renames(
            "old",
            "",
            "create trigger §.g after delete on §.t for each row insert into §.u values (old.a, OLD.b)",
        );
    }

    #[test]
    fn finds_the_database_in_fragments_of_sql() {
        let rename = DatabaseRename {
            source: "shop",
            target: "copy",
            ignores_case: false,
        };
        for (sql, expected) in [
            ("'delete from `shop`.t'", true),
            ("concat('truncate ', 'shop', '.', name)", true),
            ("'select * from workshop.t, Shop.t, shop'", false),
            ("'ann@shop.example'", false),
        ] {
            let tokens = tokenize(sql, SqlDialect::of_mysql_mode(""));
            assert_eq!(rename.is_named_in_strings(&tokens), expected, "{sql}");
        }
    }
}
