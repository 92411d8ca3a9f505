//! The primitive Parquet types that the sink writes, and their values.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use hermod_sdk::{Column, ColumnKind, Decimal, temporal};
use parquet::{
    basic::{LogicalType, Repetition, TimeUnit, Type as Physical},
    errors::Result,
    schema::types::Type,
};
use serde_json::Value;

/// The decimal precision that fits in 64 bits.
const SHORT_DECIMAL_DIGITS: u32 = 18;
/// The decimal precision that fits in 128 bits, the most that query engines read exactly.
const LONG_DECIMAL_DIGITS: u32 = 38;

/// The type of a primitive column. It depends on the source column alone, never on values, so all
/// files of a table have the same one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ParquetValueKind {
    Boolean,
    Integer,
    Unsigned,
    Double,
    Decimal { precision: u32, scale: u32 },
    Date,
    Timestamp { is_utc: bool, has_nanos: bool },
    Bytes,
    Text,
    Json,
}

/// A value in its physical Parquet representation.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum ParquetCell {
    Boolean(bool),
    Day(i32),
    Integer(i64),
    Double(f64),
    Bytes(Vec<u8>),
}

impl ParquetValueKind {
    /// Returns the type for a column's values, or for the elements of its lists.
    pub(super) fn of(column: &Column) -> Self {
        match column.kind {
            ColumnKind::Boolean => Self::Boolean,
            ColumnKind::Unsigned if column.size.is_none_or(|bits| bits >= 64) => Self::Unsigned,
            ColumnKind::Integer | ColumnKind::Unsigned => Self::Integer,
            ColumnKind::Float => Self::Double,
            // I12: no Parquet decimal holds every value of an unbounded one, but a string does.
            ColumnKind::Decimal => Self::decimal(column).unwrap_or(Self::Text),
            ColumnKind::Date => Self::Date,
            ColumnKind::DateTime | ColumnKind::Instant => Self::Timestamp {
                is_utc: column.kind == ColumnKind::Instant,
                has_nanos: column.size.is_some_and(|digits| digits > 6),
            },
            ColumnKind::Bytes => Self::Bytes,
            ColumnKind::Json => Self::Json,
            // Spark reads neither Parquet's TIME nor its UUID.
            _ => Self::Text,
        }
    }

    fn decimal(column: &Column) -> Option<Self> {
        let (size, scale) = (column.size?, column.scale?);
        // PostgreSQL allows a scale that is negative or exceeds the precision.
        let (digits, scale) = match u32::try_from(scale) {
            Ok(scale) => (size.max(scale), scale),
            Err(_) => (size.saturating_add(scale.unsigned_abs()), 0),
        };
        let mut precisions = [SHORT_DECIMAL_DIGITS, LONG_DECIMAL_DIGITS].into_iter();
        let precision = precisions.find(|precision| digits <= *precision)?;
        Some(Self::Decimal { precision, scale })
    }

    /// Converts a value to this type, or returns `None` if the type cannot hold it. Infinite dates
    /// and timestamps become the largest values, as in DuckDB.
    pub(super) fn convert(self, value: &Value) -> Option<ParquetCell> {
        Some(match (self, value) {
            (Self::Text, Value::String(text)) => ParquetCell::Bytes(text.clone().into_bytes()),
            (Self::Json | Self::Text, value) => ParquetCell::Bytes(value.to_string().into_bytes()),
            (Self::Boolean, Value::Bool(flag)) => ParquetCell::Boolean(*flag),
            (Self::Integer, Value::Number(number)) => ParquetCell::Integer(number.as_i64()?),
            (Self::Unsigned, Value::Number(number)) => {
                ParquetCell::Integer(number.as_u64()?.cast_signed())
            }
            (Self::Double, Value::Number(number)) => ParquetCell::Double(number.as_f64()?),
            (Self::Double, Value::String(text)) => ParquetCell::Double(match text.as_str() {
                "NaN" => f64::NAN,
                "Infinity" => f64::INFINITY,
                "-Infinity" => f64::NEG_INFINITY,
                _ => return None,
            }),
            (Self::Decimal { precision, scale }, Value::Number(number)) => {
                let digits = Decimal::parse(number.as_str())?.unscaled(scale)?;
                let unscaled: i128 = digits.parse().ok()?;
                if unscaled.unsigned_abs() >= 10_u128.pow(precision) {
                    return None;
                }
                match precision {
                    SHORT_DECIMAL_DIGITS => ParquetCell::Integer(unscaled as i64),
                    _ => ParquetCell::Bytes(unscaled.to_be_bytes().to_vec()),
                }
            }
            (Self::Bytes, Value::String(text)) => {
                ParquetCell::Bytes(BASE64_STANDARD.decode(text).ok()?)
            }
            (Self::Date, Value::String(text)) => ParquetCell::Day(match text.as_str() {
                "infinity" => i32::MAX,
                "-infinity" => -i32::MAX,
                date => temporal::parse_date(date)?,
            }),
            (Self::Timestamp { is_utc, has_nanos }, Value::String(text)) => {
                ParquetCell::Integer(timestamp(text, is_utc, has_nanos)?)
            }
            _ => return None,
        })
    }

    /// Returns the type's name, for error messages.
    pub(super) fn name(self) -> String {
        match self {
            Self::Boolean => "BOOLEAN",
            Self::Integer => "INT64",
            Self::Unsigned => "UINT64",
            Self::Double => "DOUBLE",
            Self::Decimal { precision, scale } => return format!("DECIMAL({precision},{scale})"),
            Self::Date => "DATE",
            Self::Timestamp {
                has_nanos: true, ..
            } => "TIMESTAMP(NANOS)",
            Self::Timestamp { .. } => "TIMESTAMP(MICROS)",
            Self::Bytes => "BINARY",
            Self::Text => "STRING",
            Self::Json => "JSON",
        }
        .to_owned()
    }

    /// Returns the schema of an optional field of this type.
    pub(super) fn schema(self, name: &str) -> Result<Type> {
        let (physical, logical) = match self {
            Self::Boolean => (Physical::BOOLEAN, None),
            Self::Integer => (Physical::INT64, None),
            Self::Unsigned => (Physical::INT64, Some(LogicalType::integer(64, false))),
            Self::Double => (Physical::DOUBLE, None),
            Self::Decimal { precision, scale } => {
                let physical = match precision {
                    SHORT_DECIMAL_DIGITS => Physical::INT64,
                    _ => Physical::FIXED_LEN_BYTE_ARRAY,
                };
                let logical = LogicalType::decimal(scale as i32, precision as i32);
                (physical, Some(logical))
            }
            Self::Date => (Physical::INT32, Some(LogicalType::Date)),
            Self::Timestamp { is_utc, has_nanos } => {
                let unit = if has_nanos {
                    TimeUnit::NANOS
                } else {
                    TimeUnit::MICROS
                };
                (Physical::INT64, Some(LogicalType::timestamp(is_utc, unit)))
            }
            Self::Bytes => (Physical::BYTE_ARRAY, None),
            Self::Text => (Physical::BYTE_ARRAY, Some(LogicalType::String)),
            Self::Json => (Physical::BYTE_ARRAY, Some(LogicalType::Json)),
        };
        let mut column = Type::primitive_type_builder(name, physical)
            .with_repetition(Repetition::OPTIONAL)
            .with_logical_type(logical);
        if let Self::Decimal { precision, scale } = self {
            column = column
                .with_precision(precision as i32)
                .with_scale(scale as i32);
        }
        if physical == Physical::FIXED_LEN_BYTE_ARRAY {
            column = column.with_length(size_of::<i128>() as i32);
        }
        column.build()
    }
}

fn timestamp(text: &str, is_utc: bool, has_nanos: bool) -> Option<i64> {
    let nanos = match text {
        "infinity" => return Some(i64::MAX),
        "-infinity" => return Some(-i64::MAX),
        _ if is_utc => temporal::parse_instant(text)?,
        _ => temporal::parse_date_time(text)?,
    };
    let unit = if has_nanos { 1 } else { 1000 };
    i64::try_from(nanos / unit)
        .ok()
        .filter(|_| nanos % unit == 0)
}
