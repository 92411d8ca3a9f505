//! Reads the rows of a Parquet file.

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

/// Maximum size of a file kept in memory. Larger files spill to disk (I9).
const MEMORY_BYTES: usize = 64 << 20;

/// Buffers a Parquet file and reads its rows once it is complete, since the metadata is in the
/// footer.
pub(super) struct ParquetRowReader {
    spool: Option<SpooledTempFile>,
    file: Option<OpenParquetFile>,
}

struct OpenParquetFile {
    rows: RowIter<'static>,
    /// Columns whose strings contain JSON.
    json_columns: Vec<String>,
}

impl Default for ParquetRowReader {
    fn default() -> Self {
        Self {
            spool: Some(spooled_tempfile(MEMORY_BYTES)),
            file: None,
        }
    }
}

impl ParquetRowReader {
    pub(super) fn push(&mut self, bytes: &[u8]) -> std::result::Result<(), ConnectorError> {
        let Some(spool) = &mut self.spool else {
            return Ok(());
        };
        spool.write_all(bytes).map_err(|error| {
            let message = "cannot spool the object to disk";
            ConnectorError::new(ErrorKind::Unavailable, message).with_source(error)
        })
    }

    /// Returns the next row of a fully received file.
    pub(super) fn next_row(
        &mut self,
        name: &str,
    ) -> std::result::Result<Option<Payload>, ConnectorError> {
        // I13: the library panics on unsupported types and on some corrupt files.
        let cause = match catch_unwind(AssertUnwindSafe(|| self.read_row())) {
            Ok(Ok(row)) => return Ok(row),
            Ok(Err(ParquetError::General(text))) if text.contains("BYTE_ARRAY as String") => {
                // The library's message contains the value.
                "a string is not valid UTF-8".to_owned()
            }
            Ok(Err(error)) => error.to_string(),
            Err(_) => "the file is corrupt, or uses an unsupported type or layout".to_owned(),
        };
        self.file = None;
        let message = format!("cannot read object `{name}` as Parquet: {cause}");
        Err(ConnectorError::new(ErrorKind::Corrupt, message))
    }

    fn read_row(&mut self) -> Result<Option<Payload>> {
        if let Some(spool) = self.spool.take() {
            self.file = Some(OpenParquetFile::new(spool)?);
        }
        let Some(file) = &mut self.file else {
            return Ok(None);
        };
        let Some(row) = file.rows.next().transpose()? else {
            return Ok(None);
        };
        let mut object = json_object(row.into_columns());
        for name in &file.json_columns {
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

impl OpenParquetFile {
    fn new(spool: SpooledTempFile) -> Result<Self> {
        let reader = match spool.into_inner() {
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
                "column `{name}` has unsupported type INTERVAL; cast it to a string or number \
                 when writing the file"
            )));
        }
        let schema = reader.metadata().file_metadata().schema();
        let is_json = |field: &&parquet::schema::types::TypePtr| {
            field.get_basic_info().logical_type_ref() == Some(&LogicalType::Json)
        };
        let json = schema.get_fields().iter().filter(is_json);
        Ok(Self {
            json_columns: json.map(|field| field.name().to_owned()).collect(),
            rows: RowIter::from_file_into(reader),
        })
    }
}

fn json_object(fields: Vec<(String, Field)>) -> Map<String, Value> {
    fields
        .into_iter()
        .map(|(name, field)| (name, json_value(field)))
        .collect()
}

fn json_value(field: Field) -> Value {
    // Numbers that JSON cannot represent become strings.
    let from_text = |text: String| parse_number(&text).map_or(Value::String(text), Value::Number);
    match field {
        Field::Null => Value::Null,
        Field::Bool(flag) => flag.into(),
        Field::Byte(from_text) => from_text.into(),
        Field::Short(from_text) => from_text.into(),
        Field::Int(from_text) => from_text.into(),
        Field::Long(from_text) => from_text.into(),
        Field::UByte(from_text) => from_text.into(),
        Field::UShort(from_text) => from_text.into(),
        Field::UInt(from_text) => from_text.into(),
        Field::ULong(from_text) => from_text.into(),
        Field::Float16(value) => from_text(value.to_f32().to_string()),
        Field::Float(value) => from_text(value.to_string()),
        Field::Double(value) => from_text(value.to_string()),
        Field::Decimal(_) => from_text(field.to_string()),
        Field::Str(text) => text.into(),
        Field::Bytes(bytes) => BASE64_STANDARD.encode(bytes.data()).into(),
        Field::Date(days) => Span::new()
            .try_days(days)
            .and_then(|span| civil::date(1970, 1, 1).checked_add(span))
            .map_or_else(|_| days.into(), |day| day.to_string().into()),
        Field::TimestampMillis(time) => json_timestamp(Timestamp::from_millisecond(time), time),
        Field::TimestampMicros(time) => json_timestamp(Timestamp::from_microsecond(time), time),
        Field::TimeMillis(_) | Field::TimeMicros(_) => field.to_string().into(),
        Field::Group(row) => Value::Object(json_object(row.into_columns())),
        Field::ListInternal(list) => list.elements().iter().cloned().map(json_value).collect(),
        Field::MapInternal(map) => {
            let entries = map.entries().iter().cloned();
            let to_pair = |(name, field)| {
                let name = match json_value(name) {
                    Value::String(name) => name,
                    name => name.to_string(),
                };
                (name, json_value(field))
            };
            Value::Object(entries.map(to_pair).collect())
        }
    }
}

fn json_timestamp(time: std::result::Result<Timestamp, jiff::Error>, number: i64) -> Value {
    time.map_or_else(|_| number.into(), |time| time.to_string().into())
}
