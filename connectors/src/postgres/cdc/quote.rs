//! Quoting of identifiers and literals. The replication protocol supports only simple queries,
//! without parameters.

pub(super) use crate::postgres::name::{PgNameError, PgTableName, quoted as name};

/// Quotes a schema-qualified table name.
pub(super) fn table(schema: &str, table: &str) -> String {
    format!("{}.{}", name(schema), name(table))
}

/// Quotes a string literal, safely for either setting of `standard_conforming_strings`.
pub(in crate::postgres) fn literal(text: &str) -> String {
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
