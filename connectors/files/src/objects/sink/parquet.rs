//! Encodes buffered lines as a Parquet file.
//!
//! Each line is a JSON object whose fields become columns. Column types come from the row schema if
//! the source provides one. Otherwise they are inferred from the values, all of which are available
//! before writing starts. A value that does not fit widens its column to string or JSON.

use std::{
    collections::HashMap,
    io::{BufRead as _, BufReader, Seek as _},
    sync::Arc,
};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use hermod_sdk::{ColumnKind, Decimal, RowSchema, exact_double, parse_json};
use jiff::{Timestamp, civil};
use parquet::{
    basic::{Compression, LogicalType, Repetition, TimeUnit, Type as Physical, ZstdLevel},
    data_type::{BoolType, ByteArray, ByteArrayType, DoubleType, Int32Type, Int64Type},
    errors::{ParquetError, Result},
    file::{
        properties::WriterProperties,
        writer::{SerializedColumnWriter, SerializedFileWriter},
    },
    schema::types::Type,
};
use serde_json::{Map, Value};
use tempfile::SpooledTempFile;

/// Maximum number of rows and bytes in a row group, which is held in memory (I9).
const MAX_GROUP_ROWS: usize = 100_000;
const MAX_GROUP_BYTES: usize = 32 << 20;

/// Integers up to this magnitude are exactly representable as doubles.
const MAX_EXACT_DOUBLE_INTEGER: u64 = 1 << 53;

/// Maximum decimal precision that fits in 64 bits.
const DECIMAL_DIGITS: u32 = 18;

/// The type of a Parquet column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ParquetValueKind {
    Boolean,
    Integer,
    Double,
    /// A decimal with the given scale.
    Decimal(u32),
    Date,
    /// A timestamp in UTC or without a time zone.
    Time {
        is_utc: bool,
    },
    Bytes,
    Text,
    Json,
}

/// A value in its physical Parquet representation.
#[derive(Clone, Debug, PartialEq)]
enum ParquetCell {
    Boolean(bool),
    Day(i32),
    Integer(i64),
    Double(f64),
    Bytes(Vec<u8>),
}

impl ParquetValueKind {
    /// Maps a row schema column to a type, or returns `None` if it is better inferred from the
    /// values.
    fn from_column(column: &hermod_sdk::Column) -> Option<Self> {
        if column.list {
            return Some(Self::Json);
        }
        Some(match column.kind {
            ColumnKind::Boolean => Self::Boolean,
            ColumnKind::Integer | ColumnKind::Unsigned => Self::Integer,
            ColumnKind::Float => Self::Double,
            ColumnKind::Decimal => match (column.size, column.scale) {
                (Some(size), Some(scale)) if size <= DECIMAL_DIGITS && scale >= 0 => {
                    Self::Decimal(scale as u32)
                }
                _ => return None,
            },
            ColumnKind::Date => Self::Date,
            ColumnKind::DateTime => Self::Time { is_utc: false },
            ColumnKind::Instant => Self::Time { is_utc: true },
            ColumnKind::Bytes => Self::Bytes,
            ColumnKind::Json => Self::Json,
            _ => Self::Text,
        })
    }

    /// Infers the type of a single value.
    fn infer(value: &Value) -> Self {
        match value {
            Value::Bool(_) => Self::Boolean,
            Value::String(_) => Self::Text,
            Value::Number(_) if Self::Integer.convert(value).is_some() => Self::Integer,
            Value::Number(_) if Self::Double.convert(value).is_some() => Self::Double,
            _ => Self::Json,
        }
    }

    /// Converts a value to this type, or returns `None` if that would lose information.
    fn convert(self, value: &Value) -> Option<ParquetCell> {
        Some(match (self, value) {
            (Self::Json, value) => ParquetCell::Bytes(value.to_string().into_bytes()),
            (Self::Boolean, Value::Bool(flag)) => ParquetCell::Boolean(*flag),
            (Self::Text, Value::String(text)) => ParquetCell::Bytes(text.clone().into_bytes()),
            (Self::Integer, Value::Number(number)) => {
                ParquetCell::Integer(number.as_str().parse().ok()?)
            }
            (Self::Double, Value::Number(number)) => {
                ParquetCell::Double(exact_double(number.as_str())?)
            }
            (Self::Decimal(scale), Value::Number(number)) => {
                ParquetCell::Integer(unscaled(number.as_str(), scale)?)
            }
            (Self::Bytes, Value::String(text)) => {
                ParquetCell::Bytes(BASE64_STANDARD.decode(text).ok()?)
            }
            (Self::Date, Value::String(text)) => {
                let day: civil::Date = text.parse().ok()?;
                ParquetCell::Day(day.duration_since(civil::date(1970, 1, 1)).as_hours() as i32 / 24)
            }
            (Self::Time { is_utc }, Value::String(text)) => {
                let time: Timestamp = if is_utc {
                    text.parse().ok()?
                } else {
                    let time: civil::DateTime = text.parse().ok()?;
                    jiff::tz::TimeZone::UTC.to_timestamp(time).ok()?
                };
                // Timestamps with sub-microsecond precision remain strings.
                let fits_micros = time.subsec_nanosecond() % 1000 == 0;
                ParquetCell::Integer(fits_micros.then(|| time.as_microsecond())?)
            }
            _ => return None,
        })
    }

    fn schema(self, name: &str) -> Result<Type> {
        let (physical, logical) = match self {
            Self::Boolean => (Physical::BOOLEAN, None),
            Self::Integer => (Physical::INT64, None),
            Self::Double => (Physical::DOUBLE, None),
            Self::Decimal(scale) => {
                let logical = LogicalType::decimal(scale as i32, DECIMAL_DIGITS as i32);
                (Physical::INT64, Some(logical))
            }
            Self::Date => (Physical::INT32, Some(LogicalType::Date)),
            Self::Time { is_utc } => {
                let logical = LogicalType::timestamp(is_utc, TimeUnit::MICROS);
                (Physical::INT64, Some(logical))
            }
            Self::Bytes => (Physical::BYTE_ARRAY, None),
            Self::Text => (Physical::BYTE_ARRAY, Some(LogicalType::String)),
            Self::Json => (Physical::BYTE_ARRAY, Some(LogicalType::Json)),
        };
        let mut column = Type::primitive_type_builder(name, physical)
            .with_repetition(Repetition::OPTIONAL)
            .with_logical_type(logical);
        if let Self::Decimal(scale) = self {
            column = column
                .with_precision(DECIMAL_DIGITS as i32)
                .with_scale(scale as i32);
        }
        column.build()
    }
}

/// Returns a decimal as an unscaled integer, if it fits the scale and precision.
fn unscaled(text: &str, scale: u32) -> Option<i64> {
    let digits = Decimal::parse(text)?.unscaled(scale)?;
    let number: i64 = digits.parse().ok()?;
    (number.unsigned_abs() < 10_u64.pow(DECIMAL_DIGITS)).then_some(number)
}

/// A column and the type inferred for it so far.
struct InferredParquetField {
    name: String,
    kind: Option<ParquetValueKind>,
    /// Whether all of its integers are exactly representable as doubles.
    fits_double: bool,
}

impl InferredParquetField {
    /// Widens the column's type as needed to hold a value.
    fn widen(&mut self, value: &Value) {
        if value.is_null() {
            return;
        }
        let fits_double = match ParquetValueKind::Integer.convert(value) {
            Some(ParquetCell::Integer(number)) => number.unsigned_abs() <= MAX_EXACT_DOUBLE_INTEGER,
            _ => true,
        };
        let kind = *self
            .kind
            .get_or_insert_with(|| ParquetValueKind::infer(value));
        if kind.convert(value).is_none() {
            let is_number = matches!(kind, ParquetValueKind::Integer | ParquetValueKind::Double);
            self.kind = Some(match value {
                Value::Number(_)
                    if is_number
                        && self.fits_double
                        && ParquetValueKind::Double.convert(value).is_some() =>
                {
                    ParquetValueKind::Double
                }
                Value::String(_)
                    if matches!(
                        kind,
                        ParquetValueKind::Date
                            | ParquetValueKind::Time { .. }
                            | ParquetValueKind::Bytes
                    ) =>
                {
                    ParquetValueKind::Text
                }
                _ => ParquetValueKind::Json,
            });
        }
        self.fits_double &= fits_double;
    }
}

/// Writes all lines as a Parquet file and returns it.
pub(super) fn write(
    text: SpooledTempFile,
    row_schema: Option<&RowSchema>,
    output: SpooledTempFile,
) -> Result<SpooledTempFile> {
    let mut text = BufReader::new(text);
    let columns = infer_columns(&mut text, row_schema)?;
    text.rewind()?;
    let fields = columns.iter().map(|column| {
        let kind = column.kind.unwrap_or(ParquetValueKind::Text);
        kind.schema(&column.name).map(Arc::new)
    });
    let schema = Type::group_type_builder("schema")
        .with_fields(fields.collect::<Result<_>>()?)
        .build()?;
    let properties = WriterProperties::builder()
        .set_compression(Compression::ZSTD(ZstdLevel::default()))
        .set_created_by(concat!("hermod ", env!("CARGO_PKG_VERSION")).to_owned())
        .build();
    let mut writer = SerializedFileWriter::new(output, Arc::new(schema), Arc::new(properties))?;
    let mut group = RowGroupBuffer::new(&columns);
    while let Some(row) = read_row(&mut text)? {
        group.push(&columns, &row);
        if group.rows >= MAX_GROUP_ROWS || group.bytes >= MAX_GROUP_BYTES {
            std::mem::replace(&mut group, RowGroupBuffer::new(&columns)).write(&mut writer)?;
        }
    }
    if group.rows > 0 {
        group.write(&mut writer)?;
    }
    writer.into_inner()
}

/// Reads the next row.
fn read_row(text: &mut BufReader<SpooledTempFile>) -> Result<Option<Map<String, Value>>> {
    let mut line = Vec::new();
    if text.read_until(b'\n', &mut line)? == 0 {
        return Ok(None);
    }
    match parse_json(&line) {
        Ok(Value::Object(row)) => Ok(Some(row)),
        _ => Err(ParquetError::General(
            "a row is not a JSON object".to_owned(),
        )),
    }
}

/// Infers the columns from all rows, in order of first appearance.
fn infer_columns(
    text: &mut BufReader<SpooledTempFile>,
    row_schema: Option<&RowSchema>,
) -> Result<Vec<InferredParquetField>> {
    let mut columns: Vec<InferredParquetField> = Vec::new();
    let mut indexes: HashMap<String, usize> = HashMap::new();
    let new_field = |name: &str, kind| InferredParquetField {
        name: name.to_owned(),
        kind,
        fits_double: true,
    };
    for column in row_schema.map_or(&[][..], RowSchema::columns) {
        indexes.insert(column.name.to_string(), columns.len());
        columns.push(new_field(
            &column.name,
            ParquetValueKind::from_column(column),
        ));
    }
    while let Some(row) = read_row(text)? {
        for (name, value) in &row {
            let index = if let Some(index) = indexes.get(name) {
                *index
            } else {
                indexes.insert(name.clone(), columns.len());
                columns.push(new_field(name, None));
                columns.len() - 1
            };
            columns[index].widen(value);
        }
    }
    Ok(columns)
}

/// The buffered rows of one row group.
struct RowGroupBuffer {
    rows: usize,
    bytes: usize,
    /// The definition levels and values of each column.
    columns: Vec<(Vec<i16>, Vec<ParquetCell>)>,
}

impl RowGroupBuffer {
    fn new(columns: &[InferredParquetField]) -> Self {
        Self {
            rows: 0,
            bytes: 0,
            columns: columns.iter().map(|_| (Vec::new(), Vec::new())).collect(),
        }
    }

    fn push(&mut self, columns: &[InferredParquetField], row: &Map<String, Value>) {
        self.rows += 1;
        for (column, (def_levels, cells)) in columns.iter().zip(&mut self.columns) {
            let value = row.get(&column.name).filter(|value| !value.is_null());
            let cell = value
                .and_then(|value| column.kind.unwrap_or(ParquetValueKind::Text).convert(value));
            def_levels.push(i16::from(cell.is_some()));
            if let Some(cell) = cell {
                self.bytes += match &cell {
                    ParquetCell::Bytes(bytes) => 32 + bytes.len(),
                    _ => 32,
                };
                cells.push(cell);
            }
        }
    }

    fn write(self, writer: &mut SerializedFileWriter<SpooledTempFile>) -> Result<()> {
        let mut group = writer.next_row_group()?;
        for (def_levels, cells) in self.columns {
            let Some(mut column) = group.next_column()? else {
                break;
            };
            write_column(&mut column, &def_levels, cells)?;
            column.close()?;
        }
        group.close().map(drop)
    }
}

/// Writes the values of a column, which all have the same type.
fn write_column(
    column: &mut SerializedColumnWriter<'_>,
    is_there: &[i16],
    cells: Vec<ParquetCell>,
) -> Result<()> {
    macro_rules! write {
        ($type:ty, $($cell:pat => $value:expr),+) => {{
            let values = cells.into_iter().filter_map(|cell| match cell {
                $($cell => Some($value),)+
                _ => None,
            });
            let values: Vec<_> = values.collect();
            column.typed::<$type>().write_batch(&values, Some(is_there), None)
        }};
    }
    let written = match column.untyped() {
        parquet::column::writer::ColumnWriter::BoolColumnWriter(_) => {
            write!(BoolType, ParquetCell::Boolean(flag) => flag)
        }
        parquet::column::writer::ColumnWriter::Int32ColumnWriter(_) => {
            write!(Int32Type, ParquetCell::Day(day) => day)
        }
        parquet::column::writer::ColumnWriter::Int64ColumnWriter(_) => {
            write!(Int64Type, ParquetCell::Integer(number) => number)
        }
        parquet::column::writer::ColumnWriter::DoubleColumnWriter(_) => {
            write!(DoubleType, ParquetCell::Double(number) => number)
        }
        _ => write!(ByteArrayType, ParquetCell::Bytes(bytes) => ByteArray::from(bytes)),
    };
    written.map(drop)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn inferred_type(values: &[Value]) -> ParquetValueKind {
        let mut column = InferredParquetField {
            name: String::new(),
            kind: None,
            fits_double: true,
        };
        for value in values {
            column.widen(value);
        }
        let kind = column.kind.unwrap();
        assert!(
            values
                .iter()
                .all(|value| value.is_null() || kind.convert(value).is_some())
        );
        kind
    }

    fn number(text: &str) -> Value {
        parse_json(text.as_bytes()).unwrap()
    }

    #[test]
    fn inferred_type_holds_all_values_exactly() {
        for (values, expected) in [
            (
                vec![json!(null), json!(1), json!(-9_223_372_036_854_775_808_i64)],
                ParquetValueKind::Integer,
            ),
            (
                vec![json!(1), number("0.5"), number("1e3")],
                ParquetValueKind::Double,
            ),
            (
                vec![number("0.10"), number("3.25")],
                ParquetValueKind::Double,
            ),
            (
                vec![number("9007199254740993"), number("0.5")],
                ParquetValueKind::Json,
            ),
            (
                vec![number("123456789012345678901234567890")],
                ParquetValueKind::Json,
            ),
            (
                vec![number("3.141592653589793238462643383279")],
                ParquetValueKind::Json,
            ),
            (vec![json!("a"), json!("b")], ParquetValueKind::Text),
            (vec![json!("a"), json!(1)], ParquetValueKind::Json),
            (vec![json!({"a": 1}), json!(null)], ParquetValueKind::Json),
            (vec![json!(true)], ParquetValueKind::Boolean),
        ] {
            assert_eq!(inferred_type(&values), expected, "{values:?}");
        }
    }

    #[test]
    fn decimals_convert_exactly_or_not_at_all() {
        for (text, expected) in [
            ("12.5", Some(1250)),
            ("-0.01", Some(-1)),
            ("1e3", Some(100_000)),
            ("0.00", Some(0)),
            ("0.001", None),
            ("12345678901234567.00", None),
        ] {
            assert_eq!(unscaled(text, 2), expected, "{text}");
        }
    }
}
