//! Parsing and quoting of table and column names.

use std::{fmt, str::FromStr};

use hermod_connectors_sql::name::split_identifier;

/// A configured table name, optionally schema-qualified. Case is preserved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PgTableName {
    pub(crate) schema: Option<String>,
    pub(crate) table: String,
}

/// Maximum length of an identifier, in bytes. The server truncates longer names, which may then
/// refer to a different table or column.
///
/// Source: PostgreSQL manual, "Identifiers and Key Words" (`NAMEDATALEN` minus one).
const BYTES_MAX: usize = 63;

/// An invalid table or column name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum PgNameError {
    #[error(
        "`{0}` is not a valid table name. Use `table` or `schema.table`, and put double quotes \
         around any part that contains a dot"
    )]
    Table(String),
    #[error(
        "`{name}` is {} bytes long, but PostgreSQL truncates names to {BYTES_MAX} bytes. Use a shorter name",
        name.len()
    )]
    TooLong { name: String },
}

/// Rejects a name that the server would truncate.
pub(crate) fn check_length(name: &str) -> Result<(), PgNameError> {
    if name.len() > BYTES_MAX {
        return Err(PgNameError::TooLong {
            name: name.to_owned(),
        });
    }
    Ok(())
}

impl FromStr for PgTableName {
    type Err = PgNameError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let invalid = || PgNameError::Table(text.to_owned());
        let (first, rest) = split_identifier(text).ok_or_else(invalid)?;
        check_length(&first)?;
        if rest.is_empty() {
            return Ok(Self {
                schema: None,
                table: first,
            });
        }
        let (second, rest) = rest
            .strip_prefix('.')
            .and_then(split_identifier)
            .ok_or_else(invalid)?;
        if !rest.is_empty() {
            return Err(invalid());
        }
        check_length(&second)?;
        Ok(Self {
            schema: Some(first),
            table: second,
        })
    }
}

impl fmt::Display for PgTableName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(schema) = &self.schema {
            write!(f, "{}.", quoted(schema))?;
        }
        f.write_str(&quoted(&self.table))
    }
}

/// Returns a name as a quoted identifier.
pub(crate) fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_names_verbatim() {
        let cases = [
            ("orders", "\"orders\""),
            ("Shop.Orders", "\"Shop\".\"Orders\""),
            ("\"a.b\".\"c\"\"d\"", "\"a.b\".\"c\"\"d\""),
            ("x; DROP TABLE y", "\"x; DROP TABLE y\""),
        ];
        for (text, sql) in cases {
            assert_eq!(text.parse::<PgTableName>().unwrap().to_string(), sql);
        }
    }

    #[test]
    fn rejects_invalid_names() {
        for text in [
            "", ".", "a.", ".a", "a.b.c", "\"a", "a\"b", "\"\"", " a", "a\0",
        ] {
            assert!(text.parse::<PgTableName>().is_err(), "{text:?}");
        }
    }

    #[test]
    fn rejects_name_that_server_would_truncate() {
        // 21 characters of three bytes each.
        let longest = "漢".repeat(21);
        for text in [longest.clone(), format!("{longest}.{longest}")] {
            assert!(text.parse::<PgTableName>().is_ok());
        }
        for text in [
            format!("{longest}a"),
            format!("s.{longest}a"),
            format!("{longest}a.t"),
        ] {
            let error = text.parse::<PgTableName>().unwrap_err();
            assert!(error.to_string().contains("64 bytes"), "{error}");
        }
    }
}
