//! Carries over the expressions that mean the same in PostgreSQL: comparisons and simple arithmetic
//! of columns and constants.

use crate::{
    schema::{DatabaseEngine, SchemaTable},
    token::{SqlToken, TokenKind, quote_name, quote_string, split_group, split_list, tokenize},
};

const KEYWORDS: [&str; 14] = [
    "CASE", "WHEN", "THEN", "ELSE", "END", "AND", "OR", "NOT", "IS", "NULL", "IN", "BETWEEN",
    "TRUE", "FALSE",
];
const SYMBOLS: [&str; 13] = [
    "(", ")", ",", "=", "<>", "!=", "<", "<=", ">", ">=", "+", "-", "*",
];

/// Common defaults, in lower case and without spaces, with their equivalents.
const DEFAULTS: [(&str, &str); 13] = [
    ("unix_timestamp()", UNIX_TIME),
    ("unixepoch()", UNIX_TIME),
    ("unixepoch('now')", UNIX_TIME),
    ("strftime('%s','now')", UNIX_TIME),
    ("cast(strftime('%s','now')asinteger)", UNIX_TIME),
    ("cast(strftime('%s','now')asint)", UNIX_TIME),
    ("json_array()", "'[]'"),
    ("json_object()", "'{}'"),
    ("lower(hex(randomblob(16)))", "md5(gen_random_uuid()::text)"),
    ("hex(randomblob(16))", "upper(md5(gen_random_uuid()::text))"),
    (
        "datetime('now','localtime')",
        "to_char(CURRENT_TIMESTAMP, 'YYYY-MM-DD HH24:MI:SS')",
    ),
    (
        "strftime('%Y-%m-%dT%H:%M:%SZ','now')",
        r#"to_char(CURRENT_TIMESTAMP AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"')"#,
    ),
    (
        "strftime('%Y-%m-%dT%H:%M:%fZ','now')",
        r#"to_char(CURRENT_TIMESTAMP AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"')"#,
    ),
];
const UNIX_TIME: &str = "floor(extract(epoch FROM CURRENT_TIMESTAMP))";
const INTERVAL_UNITS: [&str; 7] = ["second", "minute", "hour", "day", "week", "month", "year"];

/// Returns a condition or an index expression as PostgreSQL's SQL, for the columns of the translated `table`.
pub(super) fn translate(sql: &str, engine: DatabaseEngine, table: &SchemaTable) -> Option<String> {
    ExpressionWriter {
        engine,
        table,
        widens_integers: false,
        follows_boolean: false,
    }
    .write(&tokenize(sql, engine))
}

/// Like [`translate`], but computes with 64 bits, as both source engines do.
pub(super) fn translate_value(
    sql: &str,
    engine: DatabaseEngine,
    table: &SchemaTable,
) -> Option<String> {
    ExpressionWriter {
        engine,
        table,
        widens_integers: true,
        follows_boolean: false,
    }
    .write(&tokenize(sql, engine))
}

/// A default of PostgreSQL cannot name a column.
pub(super) fn translate_default(sql: &str, engine: DatabaseEngine) -> Option<String> {
    let all = tokenize(sql, engine);
    let mut tokens = &all[..];
    while let Some((inner, [])) = split_group(tokens) {
        tokens = inner;
    }

    let compact: String = tokens
        .iter()
        .map(|token| match token.kind {
            TokenKind::String => format!("'{}'", token.value),
            _ => token.value.to_lowercase(),
        })
        .collect();
    match DEFAULTS.iter().find(|(known, _)| *known == compact) {
        Some((_, equivalent)) => Some((*equivalent).to_owned()),
        None => translate(sql, engine, &SchemaTable::default()),
    }
}

struct ExpressionWriter<'a> {
    engine: DatabaseEngine,
    table: &'a SchemaTable,
    widens_integers: bool,
    /// Both engines compare a boolean with 0 or 1.
    follows_boolean: bool,
}

impl ExpressionWriter<'_> {
    fn write(&mut self, tokens: &[SqlToken]) -> Option<String> {
        // SQLite's `||` binds more tightly than arithmetic, and PostgreSQL's less.
        if tokens.iter().any(|token| token.is("||"))
            && tokens
                .iter()
                .any(|token| token.is_any(&["+", "-", "*", "/"]))
        {
            return None;
        }

        let is_mysql = self.engine == DatabaseEngine::Mysql;
        let mut parts = Vec::new();
        let mut rest = tokens;
        while let [token, after @ ..] = rest {
            let (part, following) = match after {
                [count, unit, following @ ..]
                    if token.is("INTERVAL") && unit.is_any(&INTERVAL_UNITS) =>
                {
                    (
                        format!(
                            "INTERVAL '{} {}'",
                            count.value.parse::<u32>().ok()?,
                            unit.value
                        ),
                        following,
                    )
                }
                // Only a constant is known not to be zero, which gives NULL at the source.
                [divisor, following @ ..]
                    if token.is("/")
                        && divisor.kind == TokenKind::Number
                        && divisor.value.parse::<f64>().is_ok_and(f64::is_normal) =>
                {
                    (
                        format!(
                            "/ {}{}",
                            divisor.value,
                            if is_mysql { "::numeric" } else { "" }
                        ),
                        following,
                    )
                }
                // MySQL prints the character set of a string.
                [string, following @ ..]
                    if token.kind == TokenKind::Word
                        && token.value.starts_with('_')
                        && string.kind == TokenKind::String =>
                {
                    (self.token(string)?, following)
                }
                [open, ..]
                    if token.kind == TokenKind::Word
                        && !token.is_any(&KEYWORDS)
                        && open.is("(") =>
                {
                    let (arguments, following) = split_group(after)?;
                    (self.call(&token.value, arguments)?, following)
                }
                _ => (self.token(token)?, after),
            };
            parts.push(part);
            rest = following;
        }
        Some(parts.join(" "))
    }

    fn call(&mut self, name: &str, arguments: &[SqlToken]) -> Option<String> {
        let arguments: Vec<_> = split_list(arguments)
            .into_iter()
            .map(|argument| self.write(argument))
            .collect::<Option<_>>()?;

        Some(match (&*name.to_lowercase(), &arguments[..]) {
            // Unlike PostgreSQL's `concat`, MySQL's is NULL if any argument is.
            ("concat", _) if self.engine == DatabaseEngine::Mysql => {
                format!("(({})::text)", arguments.join(")::text || ("))
            }
            ("if" | "iif", [condition, yes, no]) => {
                format!("CASE WHEN {condition} THEN {yes} ELSE {no} END")
            }
            ("now" | "current_timestamp", _) => "LOCALTIMESTAMP".to_owned(),
            ("curdate", _) => "CURRENT_DATE".to_owned(),
            _ => format!(
                "{} ( {} )",
                function(name, self.engine)?,
                arguments.join(" , ")
            ),
        })
    }

    fn token(&mut self, token: &SqlToken) -> Option<String> {
        let value = &token.value;
        Some(match token.kind {
            _ if token.is_any(&KEYWORDS) || token.is_any(&SYMBOLS) => value.to_uppercase(),
            TokenKind::Symbol if value == "==" => "=".to_owned(),
            TokenKind::Symbol if value == "||" && self.engine == DatabaseEngine::Sqlite => {
                value.clone()
            }
            TokenKind::String if !value.contains('\0') => quote_string(value),
            TokenKind::Number if self.follows_boolean => quote_string(value),
            TokenKind::Number if value.parse::<f64>().is_ok() => value.clone(),
            TokenKind::Word | TokenKind::QuotedName => {
                let column = self.table.column(value)?;
                self.follows_boolean = column.data_type == "boolean";
                let is_narrow =
                    self.widens_integers && matches!(&*column.data_type, "smallint" | "integer");
                quote_name(&column.name) + if is_narrow { "::bigint" } else { "" }
            }
            _ => return None,
        })
    }
}

fn function(name: &str, engine: DatabaseEngine) -> Option<&'static str> {
    Some(match &*name.to_lowercase() {
        "lower" | "lcase" => "lower",
        "upper" | "ucase" => "upper",
        "abs" => "abs",
        "nullif" => "nullif",
        "replace" => "replace",
        "concat_ws" => "concat_ws",
        "trim" => "btrim",
        "coalesce" | "ifnull" => "coalesce",
        "length" if engine == DatabaseEngine::Sqlite => "length",
        "length" | "octet_length" => "octet_length",
        "char_length" => "char_length",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::SchemaColumn;

    #[test]
    fn only_what_means_the_same_is_carried_over() {
        let mut table = SchemaTable::default();
        for (name, data_type) in [("Gone", "boolean"), ("n", "bigint")] {
            table.columns.push(SchemaColumn {
                name: name.to_owned(),
                data_type: data_type.to_owned(),
                ..SchemaColumn::default()
            });
        }

        for (sql, expected) in [
            (
                "gone = 0 and n in (1)",
                Some("\"Gone\" = '0' AND \"n\" IN ( 1 )"),
            ),
            ("n <> _utf8mb4'a\\'; b'", Some("\"n\" <> 'a''; b'")),
            ("n / 2 = 1", Some("\"n\" / 2::numeric = 1")),
            ("2 / n = 1", None),
            ("n like 'a%'", None),
            ("md5(n) <> ''", None),
            ("other > 0", None),
        ] {
            let translated = translate(sql, DatabaseEngine::Mysql, &table);
            assert_eq!(translated.as_deref(), expected, "{sql}");
        }
    }
}
