//! Converts the values of a primitive Parquet column to JSON.
//!
//! Source: "Logical Type Definitions" in the Parquet format specification.

use std::fmt::{Display, LowerExp};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use hermod_sdk::{
    Column, ColumnKind, decimal_from_unscaled, parse_json, parse_number,
    temporal::{self, NANOS_PER_DAY},
};
use parquet::{
    basic::{ConvertedType, LogicalType, TimeUnit, Type as Physical},
    data_type::{ByteArray, Int96},
    schema::types::Type,
};
use serde_json::Value;

/// The Julian day number of 1970-01-01.
const JULIAN_DAY_OF_EPOCH: i128 = 2_440_588;
/// A float that would be longer than this gets an exponent.
const PLAIN_FLOAT_LENGTH_MAX: usize = 24;

/// A value as it is stored.
pub(super) enum StoredValue {
    Boolean(bool),
    Int32(i32),
    Int64(i64),
    Int96(Int96),
    Float(f32),
    Double(f64),
    Bytes(ByteArray),
}

/// The meaning of a column's stored values.
#[derive(Clone, Copy)]
pub(super) struct LeafType {
    kind: ColumnKind,
    /// As in [`Column::size`].
    size: Option<u32>,
    scale: i32,
}

impl LeafType {
    /// Reads the annotations of a primitive type.
    pub(super) fn of(field: &Type) -> Self {
        use ColumnKind as Kind;

        let info = field.get_basic_info();
        let digits = |unit: &TimeUnit| match unit {
            TimeUnit::MILLIS => Some(3),
            TimeUnit::MICROS => Some(6),
            TimeUnit::NANOS => Some(9),
        };
        // The library derives the converted type from the logical type, where one exists.
        let (kind, size) = match (info.logical_type_ref(), info.converted_type()) {
            (Some(LogicalType::Timestamp(time)), _) if time.is_adjusted_to_u_t_c => {
                (Kind::Instant, digits(&time.unit))
            }
            (Some(LogicalType::Timestamp(time)), _) => (Kind::DateTime, digits(&time.unit)),
            (Some(LogicalType::Time(time)), _) => (Kind::Time, digits(&time.unit)),
            (Some(LogicalType::Uuid), _) => (Kind::Uuid, None),
            (Some(LogicalType::Float16), _) => (Kind::Float, Some(32)),
            // A column of the type `Unknown` holds only nulls.
            (Some(LogicalType::Unknown), _) | (_, ConvertedType::UTF8 | ConvertedType::ENUM) => {
                (Kind::Text, None)
            }
            (_, ConvertedType::JSON) => (Kind::Json, None),
            (_, ConvertedType::DECIMAL) => {
                (Kind::Decimal, u32::try_from(field.get_precision()).ok())
            }
            (_, ConvertedType::DATE) => (Kind::Date, None),
            (_, ConvertedType::TIME_MILLIS) => (Kind::Time, Some(3)),
            (_, ConvertedType::TIME_MICROS) => (Kind::Time, Some(6)),
            (_, ConvertedType::TIMESTAMP_MILLIS) => (Kind::Instant, Some(3)),
            (_, ConvertedType::TIMESTAMP_MICROS) => (Kind::Instant, Some(6)),
            (_, ConvertedType::INTERVAL) => (Kind::Interval, None),
            (_, ConvertedType::INT_8 | ConvertedType::INT_16) => (Kind::Integer, Some(16)),
            (_, ConvertedType::UINT_8) => (Kind::Unsigned, Some(8)),
            (_, ConvertedType::UINT_16) => (Kind::Unsigned, Some(16)),
            (_, ConvertedType::UINT_32) => (Kind::Unsigned, Some(32)),
            (_, ConvertedType::UINT_64) => (Kind::Unsigned, Some(64)),
            _ => match field.get_physical_type() {
                Physical::BOOLEAN => (Kind::Boolean, None),
                Physical::INT32 => (Kind::Integer, Some(32)),
                Physical::INT64 => (Kind::Integer, Some(64)),
                Physical::INT96 => (Kind::Instant, None),
                Physical::FLOAT => (Kind::Float, Some(32)),
                Physical::DOUBLE => (Kind::Float, None),
                Physical::BYTE_ARRAY | Physical::FIXED_LEN_BYTE_ARRAY => (Kind::Bytes, None),
            },
        };
        let scale = field.get_scale();
        Self { kind, size, scale }
    }

    /// Describes a required column of this type.
    pub(super) fn column(self, name: &str) -> Column {
        let mut column = Column::new(name, self.kind);
        (column.size, column.nullable) = (self.size, false);
        column.scale = (self.kind == ColumnKind::Decimal).then_some(self.scale);
        column
    }

    /// Converts a value, or returns `None` if it is not valid for the type.
    pub(super) fn to_json(self, value: StoredValue) -> Option<Value> {
        Some(match value {
            StoredValue::Boolean(flag) => flag.into(),
            StoredValue::Int32(number) if self.kind == ColumnKind::Unsigned => {
                number.cast_unsigned().into()
            }
            StoredValue::Int32(number) => self.integer(i64::from(number))?,
            StoredValue::Int64(number) => self.integer(number)?,
            StoredValue::Int96(parts) => {
                let [low, high, day] = <[u32; 3]>::try_from(parts.data()).ok()?;
                let time = (i128::from(high.cast_signed()) << 32) + i128::from(low);
                let days = i128::from(day.cast_signed()) - JULIAN_DAY_OF_EPOCH;
                temporal::format_instant(days * NANOS_PER_DAY + time).into()
            }
            StoredValue::Float(number) => float(number),
            StoredValue::Double(number) => float(number),
            StoredValue::Bytes(bytes) => self.bytes(bytes.data())?,
        })
    }

    /// The largest dates and timestamps mean infinity, as they do in DuckDB.
    fn integer(self, number: i64) -> Option<Value> {
        let nanos = || i128::from(number) * 10_i128.pow(9 - self.size.unwrap_or(9));
        let infinity = if number < 0 { "-infinity" } else { "infinity" };
        Some(match self.kind {
            ColumnKind::Unsigned => number.cast_unsigned().into(),
            ColumnKind::Decimal => decimal_from_unscaled(&number.to_be_bytes(), self.scale)?.into(),
            ColumnKind::Date if number.abs() == i64::from(i32::MAX) => infinity.into(),
            ColumnKind::Date => temporal::format_date(i32::try_from(number).ok()?).into(),
            ColumnKind::Time => temporal::format_time(nanos()).into(),
            ColumnKind::DateTime | ColumnKind::Instant
                if number.checked_abs() == Some(i64::MAX) =>
            {
                infinity.into()
            }
            ColumnKind::DateTime => temporal::format_date_time(nanos()).into(),
            ColumnKind::Instant => temporal::format_instant(nanos()).into(),
            _ => number.into(),
        })
    }

    pub(super) fn is_json(self) -> bool {
        self.kind == ColumnKind::Json
    }

    fn bytes(self, bytes: &[u8]) -> Option<Value> {
        Some(match self.kind {
            ColumnKind::Text => str::from_utf8(bytes).ok()?.into(),
            ColumnKind::Json => match parse_json(bytes) {
                Ok(document) => document,
                Err(_) => str::from_utf8(bytes).ok()?.into(),
            },
            ColumnKind::Decimal => decimal_from_unscaled(bytes, self.scale)?.into(),
            ColumnKind::Float => {
                let bits = u16::from_le_bytes(bytes.try_into().ok()?);
                float(half_to_float(bits))
            }
            ColumnKind::Uuid => uuid::Uuid::from_slice(bytes).ok()?.to_string().into(),
            ColumnKind::Interval => {
                let part = |at: usize| Some(u32::from_le_bytes(*bytes.get(at..)?.first_chunk()?));
                let (months, days, millis) = (part(0)?, part(4)?, part(8)?);
                format!("P{months}M{days}DT{}.{:03}S", millis / 1000, millis % 1000).into()
            }
            _ => BASE64_STANDARD.encode(bytes).into(),
        })
    }
}

/// Converts a float to its shortest form that identifies it.
fn float(number: impl Display + LowerExp) -> Value {
    let mut text = number.to_string();
    if text.len() > PLAIN_FLOAT_LENGTH_MAX {
        text = format!("{number:e}");
    }
    match &*text {
        "inf" => "Infinity".into(),
        "-inf" => "-Infinity".into(),
        text => parse_number(text).map_or_else(|| "NaN".into(), Value::Number),
    }
}

/// Widens an IEEE 754 half-precision number.
fn half_to_float(bits: u16) -> f32 {
    let (exponent, fraction) = (i32::from((bits >> 10) & 0x1f), bits & 0x3ff);
    let magnitude = match (exponent, fraction) {
        (0, _) => f32::from(fraction) * 2_f32.powi(-24),
        (31, 0) => f32::INFINITY,
        (31, _) => f32::NAN,
        _ => f32::from(1024 + fraction) * 2_f32.powi(exponent - 25),
    };
    if bits >> 15 == 1 {
        -magnitude
    } else {
        magnitude
    }
}
