//! Encodes messages as CSV records.

use std::borrow::Cow;

use hermod_formats::records::{
    csv::{cell, fields, fields_equal, push_row, strip_bom},
    formula,
};
use hermod_sdk::{Batch, Operation, Payload, get_path};
use serde_json::{Map, Value};

use super::lines::{EncodedLines, OutcomeCollector};

/// CSV encoding settings.
#[derive(Clone, Debug)]
pub struct CsvEncoderSettings {
    /// Dotted paths of the payload fields to write. If empty, the fields of the first message are
    /// used.
    pub columns: Vec<String>,
    /// Whether to write a header line.
    pub header: bool,
    /// The byte that separates fields.
    pub delimiter: u8,
    /// Whether to prefix text that a spreadsheet would evaluate as a formula with an apostrophe.
    pub guard_formulas: bool,
}

/// A CSV encoder for one file. Its columns are either configured or taken from the first message.
pub struct CsvRecordEncoder {
    settings: CsvEncoderSettings,
    // The columns were configured, so other fields are omitted on purpose.
    has_explicit_columns: bool,
}

/// Returns the names in a header record.
fn names(record: &[u8], delimiter: u8) -> impl Iterator<Item = String> {
    let fields = fields(strip_bom(record), delimiter).into_iter();
    fields.map(|field| String::from_utf8_lossy(&field.text).into_owned())
}

/// Returns whether two header records name the same columns, ignoring formula guards.
pub fn same_columns(a: &[u8], b: &[u8], delimiter: u8) -> bool {
    let unguarded = |record| names(record, delimiter).map(|name| formula::strip(&name).to_owned());
    fields_equal(a, b, delimiter) || unguarded(a).eq(unguarded(b))
}

/// Rejection reason for a payload that is not an object.
const NOT_AN_OBJECT: &str = "payload is not a JSON object, so it cannot be a CSV record";

/// Rejection reason for a delete without a payload.
const DELETE_HAS_NO_ROW: &str =
    "a delete has no row to write as CSV. Set `format: json`, or filter on `@operation`";

/// Returns the payload as a JSON object to encode as a row.
pub fn row(payload: &mut Payload) -> Result<&Value, String> {
    let value = payload.value().map_err(|error| error.to_string())?;
    if value.is_object() {
        Ok(value)
    } else {
        Err(NOT_AN_OBJECT.to_owned())
    }
}

impl CsvRecordEncoder {
    /// Creates an encoder for a file whose first record, if it has one, is `first`.
    pub fn new(mut settings: CsvEncoderSettings, first: Option<&[u8]>) -> Self {
        let has_explicit_columns = !settings.columns.is_empty();
        if !has_explicit_columns && let Some(first) = first {
            settings.columns = names(first, settings.delimiter).collect();
            if settings.guard_formulas {
                for name in &mut settings.columns {
                    *name = formula::strip(name).to_owned();
                }
            }
        }
        Self {
            settings,
            has_explicit_columns,
        }
    }

    /// Returns the header line. Empty if headers are disabled or the columns are not known yet.
    pub fn header_line(&self) -> Vec<u8> {
        if !self.settings.header || self.settings.columns.is_empty() {
            return Vec::new();
        }
        let names = self
            .settings
            .columns
            .iter()
            .map(|name| Some(self.guarded(name)));
        let mut line = Vec::new();
        self.push_record(&mut line, names);
        line
    }

    /// Encodes a batch. A message that does not fit the columns is rejected individually.
    pub fn lines(&mut self, batch: &Batch) -> EncodedLines {
        let mut text = Vec::new();
        let mut ends = Vec::with_capacity(batch.records.len());
        let mut outcomes = OutcomeCollector::new(batch.records.len());
        for record in &batch.records {
            let mut payload = record.message.payload.clone();
            if payload.is_empty() && record.message.operation == Operation::Delete {
                outcomes.rejected(DELETE_HAS_NO_ROW.to_owned());
                continue;
            }
            match row(&mut payload).and_then(|object| self.push(&mut text, object)) {
                Ok(()) => {
                    ends.push(text.len());
                    outcomes.written();
                }
                Err(reason) => outcomes.rejected(reason),
            }
        }
        EncodedLines {
            text,
            ends,
            written: outcomes.finish(),
        }
    }

    /// Returns whether a row can be written without unintentionally dropping a field.
    pub fn accepts(&self, object: &Map<String, Value>) -> bool {
        let columns = &self.settings.columns;
        self.has_explicit_columns
            || columns.is_empty()
            || object.keys().all(|name| columns.contains(name))
    }

    /// Appends a row. If the columns are not known yet, its fields become the columns.
    pub fn push(&mut self, text: &mut Vec<u8>, row: &Value) -> Result<(), String> {
        let object = row.as_object().ok_or(NOT_AN_OBJECT)?;
        if self.settings.columns.is_empty() {
            if object.is_empty() {
                return Err("payload has no fields to derive CSV columns from".to_owned());
            }
            self.settings.columns = object.keys().cloned().collect();
        }
        if !self.has_explicit_columns {
            self.reject_unknown_fields(object)?;
        }
        let columns = self.settings.columns.iter();
        let cells = columns.map(|path| cell(get_path(row, path), self.settings.guard_formulas));
        self.push_record(text, cells);
        Ok(())
    }

    /// I6: never silently drop a field that the user did not exclude.
    fn reject_unknown_fields(&self, object: &Map<String, Value>) -> Result<(), String> {
        let Some(name) = object
            .keys()
            .find(|name| !self.settings.columns.contains(name))
        else {
            return Ok(());
        };
        let mistaken_delimiter = match &self.settings.columns[..] {
            [only] => only
                .find([',', ';', '\t', '|'])
                .map(|index| (only, &only[index..=index])),
            _ => None,
        };
        Err(match mistaken_delimiter {
            Some((only, delimiter)) => format!(
                "field `{name}` has no CSV column, because the file's only column is `{only}`. \
                 Set `delimiter` to `{delimiter}`"
            ),
            None => format!("field `{name}` has no CSV column. List the columns in `columns`"),
        })
    }

    fn push_record<'a>(
        &self,
        text: &mut Vec<u8>,
        cells: impl ExactSizeIterator<Item = Option<Cow<'a, str>>>,
    ) {
        push_row(text, cells, self.settings.delimiter);
        text.push(b'\n');
    }

    fn guarded<'a>(&self, text: &'a str) -> Cow<'a, str> {
        if self.settings.guard_formulas {
            formula::guard(text)
        } else {
            Cow::Borrowed(text)
        }
    }
}
