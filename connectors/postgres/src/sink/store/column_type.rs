//! Maps column types to and from PostgreSQL.

use hermod_connectors_kit::value::{Domain, NonFinite};
use hermod_sdk::{Column, ColumnKind, ConnectorError};
use tokio_postgres::{Client, error::SqlState, types::Type};

use crate::error::connector_error;

/// Returns the column kind for a type name and category.
pub(crate) fn column_kind(name: &str, category: &str) -> ColumnKind {
    match name {
        "int2" | "int4" | "int8" => ColumnKind::Integer,
        "numeric" => ColumnKind::Decimal,
        "float4" | "float8" => ColumnKind::Float,
        "bool" => ColumnKind::Boolean,
        "bytea" => ColumnKind::Bytes,
        "date" => ColumnKind::Date,
        "time" => ColumnKind::Time,
        "timetz" => ColumnKind::TimeOffset,
        "timestamp" => ColumnKind::DateTime,
        "timestamptz" => ColumnKind::Instant,
        "interval" => ColumnKind::Interval,
        "json" | "jsonb" => ColumnKind::Json,
        "uuid" => ColumnKind::Uuid,
        // String and enum types.
        _ if matches!(category, "S" | "E") => ColumnKind::Text,
        _ => ColumnKind::Other,
    }
}

/// Returns a type's size and scale as [`Column`] defines them, given its internal and its full name.
pub(crate) fn size_and_scale(
    kind: ColumnKind,
    name: &str,
    native: &str,
) -> (Option<u32>, Option<i32>) {
    let modifier = native.split(['(', ')']).nth(1).unwrap_or_default();
    let (size, scale) = modifier.split_once(',').unwrap_or((modifier, ""));
    match (name, kind) {
        ("int2", _) => (Some(16), None),
        ("int4" | "float4", _) => (Some(32), None),
        ("int8" | "float8", _) => (Some(64), None),
        (_, ColumnKind::Other | ColumnKind::Interval) => (None, None),
        _ => (size.parse().ok(), scale.parse().ok()),
    }
}

/// Returns the values that a column stores unchanged.
pub(crate) fn domain(column: &Column) -> Domain {
    let native = column.native.trim_end_matches("[]");
    let mut domain = match column.kind {
        ColumnKind::Interval => interval_domain(native),
        _ if native == "money" => Domain::Money {
            scale: column.scale,
        },
        _ => Domain::of(column),
    };

    match &mut domain {
        Domain::Decimal { digits, non_finite } => {
            *non_finite = digits.map_or(NonFinite::All, |_| NonFinite::Nan);
        }
        Domain::Json { has_nul, .. } => *has_nul = native == "json",
        Domain::Text(text) => {
            text.lacks_nul = true;
            // These two types cut longer text silently.
            if matches!(native, "name" | "\"char\"") {
                text.length = Some(if native == "name" { 63 } else { 1 });
                text.counts_bytes = true;
            }
        }
        Domain::Timestamp(timestamp) => {
            timestamp.has_infinity = true;
            timestamp.parses_text = true;
            timestamp.parses_zones = column.kind == ColumnKind::Instant;
        }
        _ => {}
    }
    if column.list {
        domain.into_list(true)
    } else {
        domain
    }
}

/// Parses a type such as `interval day to second(3)`.
fn interval_domain(native: &str) -> Domain {
    const FIELDS: [&str; 6] = ["year", "month", "day", "hour", "minute", "second"];

    let (name, digits) = native.split_once('(').unwrap_or((native, ""));
    Domain::Interval {
        fields: FIELDS
            .iter()
            .position(|field| name.ends_with(field))
            .map_or(FIELDS.len(), |last| last + 1),
        digits: digits.trim_end_matches(')').parse().unwrap_or(6),
    }
}

/// Returns the target type for a source column: the same type, if this server has it.
pub(crate) async fn target_type(
    client: &Client,
    column: &Column,
) -> Result<String, ConnectorError> {
    if matches!(column.kind, ColumnKind::Text | ColumnKind::Other)
        && let Some(existing) = matching_native_type(client, column).await?
    {
        return Ok(existing);
    }
    let array_suffix = if column.list { "[]" } else { "" };
    Ok(format!("{}{array_suffix}", generic_type(column)))
}

/// Generic string types, which map to plain text regardless of the source database.
const GENERIC_TEXT_TYPES: [&str; 6] = [
    "char",
    "varchar",
    "text",
    "tinytext",
    "mediumtext",
    "longtext",
];

async fn matching_native_type(
    client: &Client,
    column: &Column,
) -> Result<Option<String>, ConnectorError> {
    let native = &*column.native;
    let base_name = native.split(['(', '[', ' ']).next().unwrap_or_default();
    if GENERIC_TEXT_TYPES.contains(&base_name) || !super::super::options::is_type_name(native) {
        return Ok(None);
    }
    let query =
        "SELECT to_regtype($1) IS NOT NULL AND to_regtype($1)::oid <> 'pg_catalog.bit'::regtype";
    let exists = match client
        .query_typed_one(query, &[(&native, Type::TEXT)])
        .await
    {
        Ok(row) => row.try_get(0).map_err(connector_error)?,
        // A type name that the server cannot parse raises an error, but only means that the type is
        // unknown.
        Err(error) if error.code().is_some_and(is_invalid_type_name) => false,
        Err(error) => return Err(connector_error(error)),
    };
    Ok(exists.then(|| native.to_owned()))
}

/// Returns whether a SQLSTATE is in the class for unsupported features, data exceptions, or syntax
/// and name errors.
///
/// Source: PostgreSQL manual, appendix A.
fn is_invalid_type_name(state: &SqlState) -> bool {
    ["0A", "22", "42"]
        .iter()
        .any(|class| state.code().starts_with(class))
}

fn generic_type(column: &Column) -> String {
    let sized = |name: &str| match column.size {
        Some(size @ 0..=5) => format!("{name}({size})"),
        _ => name.to_owned(),
    };
    match column.kind {
        ColumnKind::Boolean => "boolean".to_owned(),
        ColumnKind::Integer | ColumnKind::Unsigned => {
            let sign = u32::from(column.kind == ColumnKind::Unsigned);
            match column.size.unwrap_or(64 - sign) + sign {
                0..=16 => "smallint",
                17..=32 => "integer",
                33..=64 => "bigint",
                65 => "numeric(20,0)",
                _ => "numeric",
            }
            .to_owned()
        }
        ColumnKind::Decimal => match (column.size, column.scale) {
            (Some(size @ 1..=1000), Some(scale @ 0..)) if scale <= size as i32 => {
                format!("numeric({size},{scale})")
            }
            _ => "numeric".to_owned(),
        },
        ColumnKind::Float if column.size.is_some_and(|size| size <= 32) => "real".to_owned(),
        ColumnKind::Float => "double precision".to_owned(),
        ColumnKind::Bytes => "bytea".to_owned(),
        ColumnKind::Date => "date".to_owned(),
        ColumnKind::Time => sized("time"),
        ColumnKind::TimeOffset => sized("time") + " with time zone",
        ColumnKind::DateTime => sized("timestamp"),
        ColumnKind::Instant => sized("timestamp") + " with time zone",
        ColumnKind::Interval => "interval".to_owned(),
        ColumnKind::Json if column.native == "json" => "json".to_owned(),
        ColumnKind::Json => "jsonb".to_owned(),
        ColumnKind::Uuid => "uuid".to_owned(),
        ColumnKind::Text => match column.size {
            Some(size @ 1..=10_485_760) => format!("varchar({size})"),
            _ => "text".to_owned(),
        },
        _ => "text".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn maps_columns_to_sufficiently_wide_types() {
        let column = |kind, size, scale| {
            let mut column = Column::new("c", kind);
            (column.size, column.scale) = (size, scale);
            generic_type(&column)
        };
        for (kind, size, scale, expected) in [
            (ColumnKind::Integer, Some(16), None, "smallint"),
            (ColumnKind::Integer, None, None, "bigint"),
            (ColumnKind::Unsigned, Some(8), None, "smallint"),
            (ColumnKind::Unsigned, Some(32), None, "bigint"),
            (ColumnKind::Unsigned, Some(64), None, "numeric(20,0)"),
            (ColumnKind::Decimal, Some(12), Some(2), "numeric(12,2)"),
            (ColumnKind::Decimal, Some(3), Some(-2), "numeric"),
            (
                ColumnKind::Instant,
                Some(3),
                None,
                "timestamp(3) with time zone",
            ),
            (
                ColumnKind::Instant,
                Some(6),
                None,
                "timestamp with time zone",
            ),
            (ColumnKind::Text, Some(50), None, "varchar(50)"),
            (ColumnKind::Other, Some(50), None, "text"),
        ] {
            assert_eq!(column(kind, size, scale), expected, "{kind:?}");
        }
    }
}
