//! The rows of a Parquet file.

mod bounded;

use std::{
    io::Write as _,
    panic::{AssertUnwindSafe, catch_unwind},
};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use bytes::Bytes;
use hermod_sdk::{ConnectorError, ErrorKind, Payload, parse_json, parse_number};
use jiff::{Span, Timestamp, civil};
use parquet::{
    basic::{ConvertedType, LogicalType},
    errors::{ParquetError, Result},
    record::{Field, reader::RowIter},
};
use serde_json::{Map, Value};
use tempfile::{SpooledData, SpooledTempFile, spooled_tempfile};

/// How much of a file is held in memory; what is longer goes to disk (I9).
const MEMORY_BYTES: usize = 64 << 20;

/// A file that comes piece by piece, and its rows once all of it is there: its end says where they are.
pub(super) struct Rows {
    come: Option<SpooledTempFile>,
    open: Option<Open>,
}

struct Open {
    rows: RowIter<'static>,
    /// Columns whose text is JSON.
    json: Vec<String>,
}

impl Default for Rows {
    fn default() -> Self {
        Self {
            come: Some(spooled_tempfile(MEMORY_BYTES)),
            open: None,
        }
    }
}

impl Rows {
    pub(super) fn push(&mut self, bytes: &[u8]) -> std::result::Result<(), ConnectorError> {
        let Some(come) = &mut self.come else {
            return Ok(());
        };
        come.write_all(bytes).map_err(|error| {
            let message = "there is no room on disk for an object that is read";
            ConnectorError::new(ErrorKind::Unavailable, message).with_source(error)
        })
    }

    /// Returns the next row of a file that has come whole.
    pub(super) fn next(
        &mut self,
        name: &str,
    ) -> std::result::Result<Option<Payload>, ConnectorError> {
        // I13: the library panics on types that it does not implement, and on some damaged files.
        let cause = match catch_unwind(AssertUnwindSafe(|| self.find())) {
            Ok(Ok(row)) => return Ok(row),
            Ok(Err(ParquetError::General(text))) if text.contains("BYTE_ARRAY as String") => {
                // The library's message holds the value.
                "a string is not valid UTF-8".to_owned()
            }
            Ok(Err(error)) => error.to_string(),
            Err(_) => "it is damaged, or uses a type or layout that is not supported".to_owned(),
        };
        self.open = None;
        let message = format!("object `{name}` cannot be read as Parquet: {cause}");
        Err(ConnectorError::new(ErrorKind::Corrupt, message))
    }

    fn find(&mut self) -> Result<Option<Payload>> {
        if let Some(come) = self.come.take() {
            self.open = Some(Open::of(come)?);
        }
        let Some(open) = &mut self.open else {
            return Ok(None);
        };
        let Some(row) = open.rows.next().transpose()? else {
            return Ok(None);
        };
        let mut object = object(row.into_columns());
        for name in &open.json {
            if let Some(value) = object.get_mut(name)
                && let Some(parsed) = value
                    .as_str()
                    .and_then(|text| parse_json(text.as_bytes()).ok())
            {
                *value = parsed;
            }
        }
        Ok(Some(Value::Object(object).into()))
    }
}

impl Open {
    fn of(come: SpooledTempFile) -> Result<Self> {
        let reader = match come.into_inner() {
            SpooledData::InMemory(bytes) => bounded::open(Bytes::from(bytes.into_inner()))?,
            SpooledData::OnDisk(file) => bounded::open(file)?,
        };
        let mut columns = reader
            .metadata()
            .file_metadata()
            .schema_descr()
            .columns()
            .iter();
        if let Some(column) =
            columns.find(|column| column.converted_type() == ConvertedType::INTERVAL)
        {
            let name = column.path().string();
            return Err(ParquetError::General(format!(
                "the column `{name}` has the type INTERVAL, which is not supported; cast it to text or a number when writing the file"
            )));
        }
        let schema = reader.metadata().file_metadata().schema();
        let is_json = |field: &&parquet::schema::types::TypePtr| {
            field.get_basic_info().logical_type_ref() == Some(&LogicalType::Json)
        };
        let json = schema.get_fields().iter().filter(is_json);
        Ok(Self {
            json: json.map(|field| field.name().to_owned()).collect(),
            rows: RowIter::from_file_into(reader),
        })
    }
}

fn object(fields: Vec<(String, Field)>) -> Map<String, Value> {
    fields
        .into_iter()
        .map(|(name, field)| (name, value(field)))
        .collect()
}

fn value(field: Field) -> Value {
    // A number that JSON does not have stands as text.
    let number = |text: String| parse_number(&text).map_or(Value::String(text), Value::Number);
    match field {
        Field::Null => Value::Null,
        Field::Bool(is) => is.into(),
        Field::Byte(number) => number.into(),
        Field::Short(number) => number.into(),
        Field::Int(number) => number.into(),
        Field::Long(number) => number.into(),
        Field::UByte(number) => number.into(),
        Field::UShort(number) => number.into(),
        Field::UInt(number) => number.into(),
        Field::ULong(number) => number.into(),
        Field::Float16(value) => number(value.to_f32().to_string()),
        Field::Float(value) => number(value.to_string()),
        Field::Double(value) => number(value.to_string()),
        Field::Decimal(_) => number(field.to_string()),
        Field::Str(text) => text.into(),
        Field::Bytes(bytes) => BASE64_STANDARD.encode(bytes.data()).into(),
        Field::Date(days) => Span::new()
            .try_days(days)
            .and_then(|span| civil::date(1970, 1, 1).checked_add(span))
            .map_or_else(|_| days.into(), |day| day.to_string().into()),
        Field::TimestampMillis(time) => instant(Timestamp::from_millisecond(time), time),
        Field::TimestampMicros(time) => instant(Timestamp::from_microsecond(time), time),
        Field::TimeMillis(_) | Field::TimeMicros(_) => field.to_string().into(),
        Field::Group(row) => Value::Object(object(row.into_columns())),
        Field::ListInternal(list) => list.elements().iter().cloned().map(value).collect(),
        Field::MapInternal(map) => {
            let entries = map.entries().iter().cloned();
            let entry = |(name, field)| {
                let name = match value(name) {
                    Value::String(name) => name,
                    name => name.to_string(),
                };
                (name, value(field))
            };
            Value::Object(entries.map(entry).collect())
        }
    }
}

fn instant(time: std::result::Result<Timestamp, jiff::Error>, number: i64) -> Value {
    time.map_or_else(|_| number.into(), |time| time.to_string().into())
}
