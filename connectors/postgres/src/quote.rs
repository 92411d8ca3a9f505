//! Quoting of identifiers and literals. The replication protocol supports only simple queries,
//! without parameters.

pub(crate) use crate::name::{PgTableName, quoted as name};

/// Quotes a schema-qualified table name.
pub(crate) fn table(schema: &str, table: &str) -> String {
    format!("{}.{}", name(schema), name(table))
}

/// Quotes a string literal, safely for either setting of `standard_conforming_strings`.
pub(crate) fn literal(text: &str) -> String {
    let doubled = text.replace('\'', "''");
    if doubled.contains('\\') {
        return format!("E'{}'", doubled.replace('\\', "\\\\"));
    }
    format!("'{doubled}'")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_quotes_and_backslashes() {
        assert_eq!(table("a\"b", "c.d"), r#""a""b"."c.d""#);
        assert_eq!(literal("it's"), "'it''s'");
        assert_eq!(literal(r"\'; DROP"), r"E'\\''; DROP'");
    }
}
