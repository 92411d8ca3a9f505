//! Carries over the expressions that mean the same in PostgreSQL: comparisons and simple arithmetic
//! of columns and constants.

use crate::{
    schema::{DatabaseEngine, SchemaTable},
    token::{TokenKind, quote_name, quote_string, tokenize},
};

const KEYWORDS: [&str; 9] = [
    "AND", "OR", "NOT", "IS", "NULL", "IN", "BETWEEN", "TRUE", "FALSE",
];
const SYMBOLS: [&str; 13] = [
    "(", ")", ",", "=", "<>", "!=", "<", "<=", ">", ">=", "+", "-", "*",
];

/// Returns the expression as PostgreSQL's SQL, for the columns of the translated `table`.
pub(super) fn translate(sql: &str, engine: DatabaseEngine, table: &SchemaTable) -> Option<String> {
    let tokens = tokenize(sql, engine);
    let mut parts = Vec::new();
    // Both engines compare a boolean with 0 or 1.
    let mut follows_boolean = false;

    for (at, token) in tokens.iter().enumerate() {
        let next = tokens.get(at + 1);
        let value = &token.value;
        parts.push(match token.kind {
            _ if token.is_any(&KEYWORDS) || token.is_any(&SYMBOLS) => value.to_uppercase(),
            TokenKind::Symbol if value == "==" => "=".to_owned(),
            TokenKind::String if !value.contains('\0') => quote_string(value),
            TokenKind::Number if follows_boolean => quote_string(value),
            TokenKind::Number if value.parse::<f64>().is_ok() => value.clone(),
            TokenKind::Word if next.is_some_and(|it| it.is("(")) => {
                function(value, engine)?.to_owned()
            }
            // MySQL prints the character set of a string.
            TokenKind::Word
                if value.starts_with('_')
                    && next.is_some_and(|it| it.kind == TokenKind::String) =>
            {
                continue;
            }
            TokenKind::Word | TokenKind::QuotedName => {
                let column = table.column(value)?;
                follows_boolean = column.data_type == "boolean";
                quote_name(&column.name)
            }
            _ => return None,
        });
    }
    Some(parts.join(" "))
}

fn function(name: &str, engine: DatabaseEngine) -> Option<&'static str> {
    Some(match &*name.to_lowercase() {
        "lower" | "lcase" => "lower",
        "upper" | "ucase" => "upper",
        "abs" => "abs",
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
            ("n / 2 = 1", None),
            ("n like 'a%'", None),
            ("md5(n) <> ''", None),
            ("other > 0", None),
        ] {
            let translated = translate(sql, DatabaseEngine::Mysql, &table);
            assert_eq!(translated.as_deref(), expected, "{sql}");
        }
    }
}
