//! Reads the Kafka Connect schema of a row, and converts its values to Hermod's representation.
//!
//! Source: "Data type mappings" in the manuals of Debezium's PostgreSQL and MySQL connectors.

use std::sync::{Arc, OnceLock};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use hermod_sdk::{
    Column, ColumnKind, RowMetadata, RowOrigin, RowSchema, SourceSystem, TransformError,
    decimal_from_unscaled, parse_json, parse_number, temporal,
};
use serde_json::{Map, Value};

hermod_sdk::view! {
    /// A schema of Kafka Connect.
    struct ConnectSchema<'a> {
        literal_type: &'a str = "type",
        name: &'a str,
        field: Option<&'a str>,
        fields: &'a Value,
        items: ConnectSchema<'a>,
        optional: &'a Value,
        parameters: &'a Value,
    }
}

/// Debezium's placeholder for an unchanged value that is not available to it.
pub(super) const UNAVAILABLE_VALUE: &str = "__debezium_unavailable_value";

/// The counts that stand for PostgreSQL's infinite timestamps, whatever their unit.
pub(super) const INFINITY: i64 = 9_223_372_036_825_200_000;
pub(super) const NEGATIVE_INFINITY: i64 = -9_223_372_036_832_400_000;

pub(super) const DECIMAL: &str = "org.apache.kafka.connect.data.Decimal";
pub(super) const VARIABLE_SCALE_DECIMAL: &str = "io.debezium.data.VariableScaleDecimal";

/// Nanoseconds per unit.
const MILLIS: i128 = 1_000_000;
const MICROS: i128 = 1_000;
const NANOS: i128 = 1;

/// The fields of a row or a key.
pub(crate) struct ConnectRow {
    fields: Vec<ConnectField>,
    /// The first key that was asked for, and the row schema with that key.
    described: OnceLock<(Vec<String>, Arc<RowSchema>)>,
}

struct ConnectField {
    column: Column,
    encoding: ConnectEncoding,
}

/// How Debezium writes the values of a field.
enum ConnectEncoding {
    /// As Hermod does.
    Plain,
    /// An unscaled integer in base64, with this scale.
    Decimal(i32),
    /// An object with `scale` and `value`.
    VariableScaleDecimal,
    /// A decimal in a string.
    DecimalText,
    Days,
    /// A count of units with this many nanoseconds each.
    Time(i128),
    DateTime(i128),
    Duration(i128),
    /// A timestamp with any UTC offset.
    ZonedTimestamp,
    /// A time whose offset may be `Z`.
    ZonedTime,
    /// A local date or time with the suffix `Z`.
    IsoText,
    JsonText,
    Array(Box<ConnectEncoding>),
    Struct(Vec<ConnectField>),
}

impl ConnectRow {
    /// Reads the schema of a struct. Returns `None` for any other schema.
    pub(crate) fn from_struct(schema: &Value) -> Option<Self> {
        Some(Self {
            fields: read_fields(schema.into()).filter(|fields| !fields.is_empty())?,
            described: OnceLock::new(),
        })
    }

    /// Reads the schema of the rows in an envelope.
    pub(crate) fn from_envelope(schema: &Value) -> Option<Self> {
        let images = ConnectSchema::from(schema).fields().as_array()?.iter();
        images
            .filter(|field| {
                matches!(
                    ConnectSchema::from(*field).field(),
                    Some("after" | "before")
                )
            })
            .find_map(Self::from_struct)
    }

    /// Converts the values of a row, and returns the indexes of the columns with a JSON null.
    pub(super) fn convert(&self, row: &mut Map<String, Value>) -> Result<Vec<u16>, TransformError> {
        let mut json_nulls = Vec::new();
        for (index, field) in (0..=u16::MAX).zip(&self.fields) {
            let name = &*field.column.name;
            let Some(value) = row.get_mut(name).filter(|value| !value.is_null()) else {
                continue;
            };
            field.encoding.convert(value).ok_or_else(|| {
                TransformError::new(format!(
                    "field `{name}` does not have the type that the Debezium schema declares"
                ))
            })?;
            if value.is_null() {
                json_nulls.push(index);
            }
        }
        Ok(json_nulls)
    }

    /// Describes a row that has these key columns and lacks these unchanged ones.
    pub(super) fn describe(
        &self,
        key: &[String],
        unchanged: &[String],
        origin: Option<RowOrigin>,
    ) -> RowMetadata {
        let first_use = || (key.to_vec(), self.row_schema(key, origin));
        let row_schema = match self.described.get_or_init(first_use) {
            (first_key, first) if first_key == key && first.origin() == origin => Arc::clone(first),
            _ => self.row_schema(key, origin),
        };
        let row = RowMetadata::new(row_schema);
        let indexes = unchanged
            .iter()
            .filter_map(|name| Some(row.column(name)?.0));
        let indexes: Vec<u16> = indexes.collect();
        row.with_unchanged(indexes)
    }

    fn row_schema(&self, key: &[String], origin: Option<RowOrigin>) -> Arc<RowSchema> {
        // Events do not name collations, so each database's default applies.
        let ignores_case = origin.is_some_and(|origin| origin.system == SourceSystem::Mysql);
        let mut columns: Vec<Column> = self.fields.iter().map(|f| f.column.clone()).collect();
        let is_key = |column: &Column| key.iter().any(|name| *name == *column.name);
        // I12: a part of a key would merge different rows.
        if columns.iter().filter(|column| is_key(column)).count() == key.len() {
            for column in &mut columns {
                column.key = is_key(column);
                column.nullable &= !column.key;
                column.ignores_case = column.key && column.kind == ColumnKind::Text && ignores_case;
            }
        }
        Column::set_key_order(&mut columns, key);
        RowSchema::with_origin(columns, origin)
    }
}

/// Returns whether a value is the placeholder, in the form for a string, bytes or an array.
pub(super) fn is_unavailable(value: &Value) -> bool {
    const IN_BASE64: &str = "X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ==";
    match value {
        Value::String(text) => text == UNAVAILABLE_VALUE || text == IN_BASE64,
        Value::Array(items) if items.len() == 1 => {
            items[0].is_string() && is_unavailable(&items[0])
        }
        Value::Array(items) => {
            let bytes = UNAVAILABLE_VALUE.bytes().map(|byte| Some(u64::from(byte)));
            items.iter().map(Value::as_u64).eq(bytes)
        }
        _ => false,
    }
}

fn read_fields(schema: ConnectSchema<'_>) -> Option<Vec<ConnectField>> {
    let fields = schema.fields().as_array()?.iter().map(ConnectSchema::from);
    fields
        .map(|field| Some(read_field(field.field()?, field)))
        .collect()
}

fn read_field(name: &str, schema: ConnectSchema<'_>) -> ConnectField {
    let literal_type = schema.literal_type();
    let mut column = Column::new(name, ColumnKind::Json);
    let encoding = if let Some((kind, size, encoding)) = semantic_type(schema) {
        (column.kind, column.size) = (kind, size);
        if let ConnectEncoding::Decimal(scale) = encoding {
            column.scale = Some(scale);
        }
        encoding
    } else if literal_type == "array" {
        let item = read_field(name, schema.items());
        // A database's arrays must be rectangular, so arrays of arrays stay JSON.
        if !item.column.list {
            column = item.column;
            column.list = true;
        }
        ConnectEncoding::Array(Box::new(item.encoding))
    } else if let Some(fields) = read_fields(schema) {
        column.fields = fields.iter().map(|field| field.column.clone()).collect();
        ConnectEncoding::Struct(fields)
    } else {
        (column.kind, column.size) = match literal_type {
            "boolean" => (ColumnKind::Boolean, None),
            "int8" | "int16" => (ColumnKind::Integer, Some(16)),
            "int32" => (ColumnKind::Integer, Some(32)),
            "int64" => (ColumnKind::Integer, Some(64)),
            "float" | "float32" => (ColumnKind::Float, Some(32)),
            "double" | "float64" => (ColumnKind::Float, None),
            "string" => (ColumnKind::Text, None),
            "bytes" => (ColumnKind::Bytes, None),
            _ => (ColumnKind::Json, None),
        };
        ConnectEncoding::Plain
    };
    column.nullable = *schema.optional() != false;
    ConnectField { column, encoding }
}

/// Returns the kind, size and encoding that a schema's name or parameters stand for.
fn semantic_type(schema: ConnectSchema<'_>) -> Option<(ColumnKind, Option<u32>, ConnectEncoding)> {
    use ColumnKind as Kind;
    use ConnectEncoding as Encoding;

    let parameter = |name: &str| schema.parameters()[name].as_str();
    let name = schema.name();
    let short_name = ["io.debezium.time.", "org.apache.kafka.connect.data."]
        .into_iter()
        .find_map(|package| name.strip_prefix(package));
    Some(match (name, short_name.unwrap_or_default()) {
        (DECIMAL, _) => {
            let precision = parameter("connect.decimal.precision");
            let scale = parameter("scale")?.parse().ok()?;
            let precision = precision.and_then(|text| text.parse().ok());
            (Kind::Decimal, precision, Encoding::Decimal(scale))
        }
        (VARIABLE_SCALE_DECIMAL, _) => (Kind::Decimal, None, Encoding::VariableScaleDecimal),
        ("io.debezium.data.Json", _) => (Kind::Json, None, Encoding::JsonText),
        ("io.debezium.data.Uuid", _) => (Kind::Uuid, None, Encoding::Plain),
        (_, "Date") => (Kind::Date, None, Encoding::Days),
        (_, "Time") => (Kind::Time, Some(3), Encoding::Time(MILLIS)),
        (_, "MicroTime") => (Kind::Time, Some(6), Encoding::Time(MICROS)),
        (_, "NanoTime") => (Kind::Time, Some(9), Encoding::Time(NANOS)),
        (_, "Timestamp") => (Kind::DateTime, Some(3), Encoding::DateTime(MILLIS)),
        (_, "MicroTimestamp") => (Kind::DateTime, Some(6), Encoding::DateTime(MICROS)),
        (_, "NanoTimestamp") => (Kind::DateTime, Some(9), Encoding::DateTime(NANOS)),
        (_, "ZonedTimestamp") => (Kind::Instant, None, Encoding::ZonedTimestamp),
        (_, "ZonedTime") => (Kind::TimeOffset, None, Encoding::ZonedTime),
        (_, "IsoDate") => (Kind::Date, None, Encoding::IsoText),
        (_, "IsoTime") => (Kind::Time, None, Encoding::IsoText),
        (_, "IsoTimestamp") => (Kind::DateTime, None, Encoding::IsoText),
        (_, "MicroDuration") => (Kind::Interval, None, Encoding::Duration(MICROS)),
        (_, "NanoDuration") => (Kind::Interval, None, Encoding::Duration(NANOS)),
        (_, "Interval") => (Kind::Interval, None, Encoding::Plain),
        // With `decimal.handling.mode=string`, only the propagated source type reveals a decimal.
        _ if schema.literal_type() == "string" => {
            let source_type = parameter("__debezium.source.column.type")?.to_ascii_uppercase();
            let is_decimal = ["DECIMAL", "NUMERIC"].contains(&source_type.split(' ').next()?);
            is_decimal.then_some((Kind::Decimal, None, Encoding::DecimalText))?
        }
        _ => return None,
    })
}

impl ConnectEncoding {
    /// Converts a value in place. Returns `None` if it is not of this type. Avro's logical types
    /// and `decimal.format=NUMERIC` arrive converted already.
    fn convert(&self, value: &mut Value) -> Option<()> {
        match (self, &mut *value) {
            (Self::Plain, _) | (_, Value::Null) | (Self::Decimal(_), Value::Number(_)) => {}
            (Self::Array(item), Value::Array(items)) => {
                items.iter_mut().try_for_each(|value| item.convert(value))?;
            }
            (Self::Struct(fields), Value::Object(values)) => {
                for field in fields {
                    if let Some(value) = values.get_mut(&*field.column.name) {
                        field.encoding.convert(value)?;
                    }
                }
            }
            (Self::VariableScaleDecimal, Value::Object(parts)) => {
                let scale = i32::try_from(parts.get("scale")?.as_i64()?).ok()?;
                *value = decimal(parts.get("value")?.as_str()?, scale)?;
            }
            (_, Value::Number(count)) => {
                *value = self.convert_count(parse_count(count.as_str())?)?.into();
            }
            (_, Value::String(text)) => *value = self.convert_text(text)?,
            _ => return None,
        }
        Some(())
    }

    fn convert_count(&self, count: i64) -> Option<String> {
        Some(match *self {
            Self::Days => temporal::format_date(i32::try_from(count).ok()?),
            Self::Time(unit) => temporal::format_time(i128::from(count) * unit),
            Self::DateTime(_) if count == INFINITY => "infinity".to_owned(),
            Self::DateTime(_) if count == NEGATIVE_INFINITY => "-infinity".to_owned(),
            Self::DateTime(unit) => temporal::format_date_time(i128::from(count) * unit),
            Self::Duration(unit) => temporal::format_duration(i128::from(count) * unit),
            _ => return None,
        })
    }

    fn convert_text(&self, text: &str) -> Option<Value> {
        Some(match *self {
            Self::Decimal(scale) => decimal(text, scale)?,
            Self::DecimalText => match text {
                "NAN" | "NaN" => "NaN".into(),
                "POSITIVE_INFINITY" => "Infinity".into(),
                "NEGATIVE_INFINITY" => "-Infinity".into(),
                _ => Value::Number(parse_number(text)?),
            },
            Self::Days | Self::Time(_) | Self::DateTime(_) | Self::IsoText => {
                match parse_count(text) {
                    Some(count) => self.convert_count(count)?.into(),
                    None => text.trim_end_matches('Z').into(),
                }
            }
            Self::Duration(_) => self.convert_count(parse_count(text)?)?.into(),
            Self::ZonedTimestamp => temporal::parse_instant(text)
                .map_or_else(|| text.to_owned(), temporal::format_instant)
                .into(),
            Self::ZonedTime => text.replace('Z', "+00:00").into(),
            // The old row of a delete may hold an empty string in place of a value.
            Self::JsonText if text.is_empty() => Value::Null,
            Self::JsonText => parse_json(text.as_bytes()).ok()?,
            _ => return None,
        })
    }
}

fn decimal(base64: &str, scale: i32) -> Option<Value> {
    let bytes = BASE64_STANDARD.decode(base64).ok()?;
    decimal_from_unscaled(&bytes, scale).map(Value::Number)
}

/// Parses a whole number. A tool between Debezium and Hermod may have quoted it or added `.0`.
fn parse_count(text: &str) -> Option<i64> {
    text.strip_suffix(".0").unwrap_or(text).parse().ok()
}
