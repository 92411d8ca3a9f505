//! Converts records to the rows of a table whose types have been inferred.

use std::sync::Arc;

use hermod_formats::internal::notation::mark_typed_fields;
use hermod_sdk::{
    Column, ColumnKind, Message, MessageMetadata, Payload, RowMetadata, RowSchema, parse_json,
};
use serde_json::Value;

use super::{
    number::{DecimalMark, ParsedNumber},
    record::{ColumnNames, FieldValue},
    timestamp::{DateOrder, ParsedTimestamp},
    warning::InferenceWarning,
};

/// Maximum length of a value in a preview.
const EXCERPT_CHARS_MAX: usize = 200;

/// How the values of one column are written in the file.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Notation {
    /// Whether values are untyped cells. In JSON, a string is never a number or a boolean.
    pub(super) is_cell: bool,
    /// Whether the user has set the column's type.
    pub(super) is_assigned: bool,
    pub(super) mark: Option<DecimalMark>,
    pub(super) order: Option<DateOrder>,
}

/// The table that a set of records makes.
pub(crate) struct InferredTable {
    pub(crate) schema: Arc<RowSchema>,
    /// Number of records, including unreadable ones.
    pub(crate) rows: u64,
    /// Why columns that look typed are text.
    pub(crate) warnings: Vec<InferenceWarning>,
    pub(super) names: ColumnNames,
    /// The [`field_prefix`] of each column.
    pub(super) prefixes: Vec<String>,
    /// One for each column.
    pub(super) notations: Vec<Notation>,
    pub(super) null_values: Vec<String>,
}

/// Why a record is not a row of the table.
#[derive(Debug, thiserror::Error)]
enum RowError {
    #[error("the record is not a JSON object")]
    NotAnObject,
    #[error("field `{0}` was not in the file when its columns were inferred")]
    NewField(String),
    #[error(
        "the value of `{0}` does not have the type of the earlier rows; add it to `text_columns`"
    )]
    OtherType(String),
    #[error("the value of `{0}` does not have the type that `column_types` sets")]
    NotAssignedType(String),
}

impl InferredTable {
    /// Gives a message the table's types. One that does not fit them becomes a dead letter (I12).
    pub(crate) fn convert(&self, message: &mut Message) {
        if message.row().is_some() {
            return;
        }
        if message.unreadable().is_some() {
            mark_typed_fields(message, &self.schema);
            return;
        }

        match self.row(&message.payload.bytes()) {
            Ok(row) => {
                message.payload = Payload::from(row.into_bytes());
                message.set_row(Some(RowMetadata::new(self.schema.clone())));
            }
            Err(error) => {
                self.convert_fitting_values(message);
                mark_typed_fields(message, &self.schema);
                message
                    .metadata
                    .set(MessageMetadata::UNREADABLE, error.to_string());
            }
        }
    }

    /// I12: a replay does not pass through the source again, and a sink would read `01.02.2026` or
    /// `1.500` by its own conventions.
    fn convert_fitting_values(&self, message: &mut Message) {
        let Ok(Value::Object(mut fields)) = parse_json(&message.payload.bytes()) else {
            return;
        };

        for (column, notation) in self.schema.columns().iter().zip(&self.notations) {
            let mut json = String::new();
            if let Some(value) = fields.get_mut(&*column.name)
                && let Some(()) = self.push_typed(&mut json, &value.to_string(), column, *notation)
                && let Ok(typed) = parse_json(json.as_bytes())
            {
                *value = typed;
            }
        }
        message.payload = Payload::from(Value::Object(fields).to_string().into_bytes());
    }

    /// Returns the column whose value keeps a record from being a row.
    pub(crate) fn rejecting_column(&self, record: &[u8]) -> Option<String> {
        match self.row(record).err()? {
            RowError::OtherType(column) | RowError::NotAssignedType(column) => Some(column),
            RowError::NotAnObject | RowError::NewField(_) => None,
        }
    }

    /// Returns whether the numbers are read with a decimal comma, if all columns agree.
    pub(crate) fn decimal_comma(&self) -> Option<bool> {
        self.common(|notation| Some(notation.mark? == DecimalMark::Comma))
    }

    /// Returns how dates such as `01/02/2026` are read, if all columns agree.
    pub(crate) fn date_order(&self) -> Option<DateOrder> {
        self.common(|notation| notation.order)
    }

    fn common<T: PartialEq>(&self, convention: fn(&Notation) -> Option<T>) -> Option<T> {
        let mut conventions = self.notations.iter().filter_map(convention);
        let first = conventions.next()?;
        conventions.all(|other| other == first).then_some(first)
    }

    /// Returns a record as a JSON object with a typed value for each column.
    fn row(&self, record: &[u8]) -> Result<String, RowError> {
        let fields = self.names.split(record).ok_or(RowError::NotAnObject)?;

        // Typed cells lose their quotes, so most rows are no longer than their records.
        let mut row = String::with_capacity(record.len());
        row.push('{');
        for (index, json) in fields.values.iter().enumerate() {
            let column = &self.schema.columns()[index];
            let notation = self.notations[index];
            if index > 0 {
                row.push(',');
            }
            row.push_str(&self.prefixes[index]);
            if self.push_typed(&mut row, json, column, notation).is_none() {
                let name = column.name.to_string();
                return Err(if notation.is_assigned {
                    RowError::NotAssignedType(name)
                } else {
                    RowError::OtherType(name)
                });
            }
        }
        row.push('}');

        match fields.unknown.first() {
            Some(name) => Err(RowError::NewField(name.to_string())),
            None => Ok(row),
        }
    }

    /// Appends a value, given as normalized JSON, in its column's type. Fails if it has another.
    fn push_typed(
        &self,
        row: &mut String,
        json: &str,
        column: &Column,
        notation: Notation,
    ) -> Option<()> {
        // Most text need not be unescaped.
        if column.kind == ColumnKind::Text && self.null_values.is_empty() && json.starts_with('"') {
            row.push_str(json);
            return Some(());
        }

        match (column.kind, FieldValue::read(json, &self.null_values)) {
            (_, FieldValue::Null) => row.push_str("null"),
            (ColumnKind::Json, _)
            | (ColumnKind::Text, FieldValue::Text(_))
            | (ColumnKind::Boolean, FieldValue::Boolean) => row.push_str(json),
            (ColumnKind::Text, _) => row.push_str(&Value::from(json).to_string()),
            (_, FieldValue::Number(json)) => {
                push_number(row, &ParsedNumber::from_json(json)?, column)?;
            }
            (_, FieldValue::Text(text)) if notation.is_cell => {
                push_cell(row, text.trim(), column, notation)?;
            }
            (_, FieldValue::Text(text)) => push_timestamp(row, &text, column, notation)?,
            (_, FieldValue::Boolean | FieldValue::Nested) => return None,
        }
        Some(())
    }
}

/// Returns what precedes a column's value in a row: its name as a JSON string, and a colon.
pub(super) fn field_prefix(name: &str) -> String {
    format!("{}:", Value::from(name))
}

/// Returns a value as text, shortened for a preview.
pub(crate) fn excerpt(value: &Value) -> String {
    let text = value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned);
    match text.char_indices().nth(EXCERPT_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

pub(super) fn parse_boolean(text: &str) -> Option<bool> {
    let is_true = text.eq_ignore_ascii_case("true");
    (is_true || text.eq_ignore_ascii_case("false")).then_some(is_true)
}

/// Also accepts the spellings that do not by themselves show that a column is boolean.
fn parse_assigned_boolean(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "t" | "yes" | "y" | "1" => Some(true),
        "false" | "f" | "no" | "n" | "0" => Some(false),
        _ => None,
    }
}

fn push_cell(row: &mut String, text: &str, column: &Column, notation: Notation) -> Option<()> {
    match column.kind {
        _ if text.is_empty() => row.push_str("null"),
        ColumnKind::Boolean => {
            let is_true = if notation.is_assigned {
                parse_assigned_boolean(text)?
            } else {
                parse_boolean(text)?
            };
            row.push_str(if is_true { "true" } else { "false" });
        }
        ColumnKind::Integer | ColumnKind::Decimal | ColumnKind::Float => {
            // If the column has shown no decimal mark, a later `1,000` is ambiguous.
            if notation.mark.is_none() && text.contains(['.', ',']) {
                return None;
            }
            let mark = notation.mark.unwrap_or(DecimalMark::Point);
            push_number(row, &ParsedNumber::from_cell(text, mark)?, column)?;
        }
        _ => push_timestamp(row, text, column, notation)?,
    }
    Some(())
}

fn push_number(row: &mut String, number: &ParsedNumber<'_>, column: &Column) -> Option<()> {
    let range = number.range;
    let fits = match column.kind {
        ColumnKind::Integer => !range.exceeds_integer,
        ColumnKind::Float => !range.exceeds_float,
        ColumnKind::Decimal => {
            let scale = column.scale? as u32;
            range.scale <= scale && range.integer_digits + scale <= column.size?
        }
        _ => false,
    };
    fits.then(|| number.push_json(row))
}

fn push_timestamp(row: &mut String, text: &str, column: &Column, notation: Notation) -> Option<()> {
    let timestamp = ParsedTimestamp::parse(text, notation.order)?.into_kind(column.kind)?;
    row.push('"');
    timestamp.push_iso(row);
    row.push('"');
    Some(())
}
