//! Maps column types to and from MySQL.

use hermod_sdk::{Column, ColumnKind};

/// Maximum key length in four-byte characters.
///
/// Source: MySQL manual, "InnoDB Limits": 3,072 bytes.
const MAX_KEY_CHARS: u32 = 768;
const MAX_KEY_BYTES: u32 = 3072;

/// Maps a MySQL type name to a column kind.
pub(crate) fn column_kind(native: &str) -> ColumnKind {
    let word = native.split(['(', ' ']).next().unwrap_or_default();
    match word {
        "tinyint" | "smallint" | "mediumint" | "int" | "bigint" if native.contains("unsigned") => {
            ColumnKind::Unsigned
        }
        "tinyint" | "smallint" | "mediumint" | "int" | "bigint" => ColumnKind::Integer,
        "bit" | "year" => ColumnKind::Unsigned,
        "decimal" => ColumnKind::Decimal,
        "float" | "double" => ColumnKind::Float,
        "char" | "varchar" | "tinytext" | "text" | "mediumtext" | "longtext" | "enum" | "set" => {
            ColumnKind::Text
        }
        "date" => ColumnKind::Date,
        "time" => ColumnKind::Time,
        "datetime" => ColumnKind::DateTime,
        "timestamp" => ColumnKind::Instant,
        "json" => ColumnKind::Json,
        "uuid" => ColumnKind::Uuid,
        "inet4" | "inet6" => ColumnKind::Other,
        _ => ColumnKind::Bytes,
    }
}

/// Returns the MySQL type for a source column, or the reason there is none.
pub(crate) fn mysql_type(column: &Column, binary_collation: &str) -> Result<String, String> {
    if column.list {
        return Ok("json".to_owned());
    }
    let size = column.size;
    let fraction = match size {
        Some(digits @ 1..=6) => format!("({digits})"),
        Some(0) => String::new(),
        _ => "(6)".to_owned(),
    };
    Ok(match column.kind {
        ColumnKind::Boolean => "tinyint(1)".to_owned(),
        ColumnKind::Integer | ColumnKind::Unsigned => {
            let name = match size.unwrap_or(64) {
                0..=8 => "tinyint",
                9..=16 => "smallint",
                17..=24 => "mediumint",
                25..=32 => "int",
                33..=64 => "bigint",
                _ => "decimal(65,0)",
            };
            let is_unsigned = column.kind == ColumnKind::Unsigned;
            format!("{name}{}", if is_unsigned { " unsigned" } else { "" })
        }
        ColumnKind::Decimal => match (size, column.scale) {
            (Some(size @ 1..=65), Some(scale @ 0..=30)) if scale <= size as i32 => {
                format!("decimal({size},{scale})")
            }
            _ => "decimal(65,30)".to_owned(),
        },
        ColumnKind::Float if size.is_some_and(|size| size <= 32) => "float".to_owned(),
        ColumnKind::Float => "double".to_owned(),
        ColumnKind::Date => "date".to_owned(),
        ColumnKind::Time => format!("time{fraction}"),
        // Other instants are stored as UTC `datetime`, because the range of `timestamp` ends
        // in 2038.
        ColumnKind::Instant if column.native.starts_with("timestamp") && is_mysql_type(column) => {
            format!("timestamp{fraction} NULL")
        }
        ColumnKind::DateTime | ColumnKind::Instant => format!("datetime{fraction}"),
        ColumnKind::Json => "json".to_owned(),
        ColumnKind::Uuid => "char(36)".to_owned(),
        ColumnKind::Bytes => match size {
            Some(size @ 1..=MAX_KEY_BYTES) => format!("varbinary({size})"),
            _ if column.key => return Err(unbounded_key_error(column, MAX_KEY_BYTES, "bytes")),
            _ => "longblob".to_owned(),
        },
        _ => match size.filter(|_| column.kind == ColumnKind::Text) {
            // The source is case-sensitive, so the key must be too.
            Some(size @ 1..=MAX_KEY_CHARS) if column.key => {
                format!("varchar({size}) CHARACTER SET utf8mb4 COLLATE {binary_collation}")
            }
            Some(size @ 1..=MAX_KEY_CHARS) => format!("varchar({size})"),
            _ if column.key => {
                return Err(unbounded_key_error(column, MAX_KEY_CHARS, "characters"));
            }
            _ => "longtext".to_owned(),
        },
    })
}

/// Returns whether the source type name is MySQL's, as opposed to `timestamp with time zone`.
fn is_mysql_type(column: &Column) -> bool {
    !column.native.contains("zone")
}

fn unbounded_key_error(column: &Column, max: u32, unit: &str) -> String {
    format!(
        "key column `{}` has no length limit in the source, but MySQL allows at most {max} \
         {unit}; create the table manually with a length that fits all values",
        column.name
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mapped_type(
        kind: ColumnKind,
        size: Option<u32>,
        is_key: bool,
        native: &str,
    ) -> Result<String, String> {
        let mut column = Column::new("c", kind);
        (column.size, column.key, column.native) = (size, is_key, native.to_owned().into());
        mysql_type(&column, "utf8mb4_bin")
    }

    #[test]
    fn rejects_unbounded_key_with_reason() {
        let error = mapped_type(ColumnKind::Text, None, true, "text").unwrap_err();
        assert!(error.contains("`c`") && error.contains("768"), "{error}");
        assert_eq!(
            mapped_type(ColumnKind::Text, None, false, "text").unwrap(),
            "longtext"
        );
    }

    #[test]
    fn maps_columns_to_sufficient_types() {
        for (kind, size, native, expected) in [
            (
                ColumnKind::Unsigned,
                Some(64),
                "bigint unsigned",
                "bigint unsigned",
            ),
            (ColumnKind::Integer, None, "", "bigint"),
            (ColumnKind::Instant, Some(0), "timestamp", "timestamp NULL"),
            (
                ColumnKind::Instant,
                Some(6),
                "timestamp with time zone",
                "datetime(6)",
            ),
            (ColumnKind::DateTime, Some(3), "datetime(3)", "datetime(3)"),
            (ColumnKind::Text, Some(50), "varchar(50)", "varchar(50)"),
            (ColumnKind::Text, Some(60_000), "varchar(60000)", "longtext"),
            (ColumnKind::Decimal, None, "numeric", "decimal(65,30)"),
        ] {
            assert_eq!(mapped_type(kind, size, false, native).unwrap(), expected);
        }
    }
}
