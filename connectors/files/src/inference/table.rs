//! Converts records to the rows of a table whose types have been inferred.

use std::sync::Arc;

use hermod_formats::internal::{
    block::{self, MalformedBlock, NULL_FIELD},
    notation::mark_typed_fields,
};
use hermod_sdk::{
    Column, ColumnKind, Message, MessageMetadata, Payload, RowMetadata, RowSchema,
    internal::EmptyStringFields, parse_json,
};
use serde_json::Value;

use super::{
    cells,
    number::{DecimalMark, ParsedNumber},
    record::{ColumnNames, FieldValue, has_non_finite},
    timestamp::DateOrder,
    typed_cell::{Notation, TypedCell},
    warning::InferenceWarning,
};

/// Maximum length of a value in a preview.
const EXCERPT_CHARS_MAX: usize = 200;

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
    #[error("the record has `NaN` or `Infinity`, which JSON does not allow. Write `null` instead")]
    NonFinite,
    #[error("field `{0}` was not in the file when its columns were inferred")]
    NewField(String),
    #[error(
        "the value of `{0}` does not have the type of the earlier rows. Add it to `text_columns`"
    )]
    OtherType(String),
    #[error("the value of `{0}` does not have the type that `column_types` sets")]
    NotAssignedType(String),
}

/// What has become null in one column of a block.
#[derive(Clone, Default)]
struct NullCells {
    has_empty: bool,
    has_missing: bool,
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
            Ok((row, emptied)) => {
                self.mark_empty_strings(message, emptied);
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

    /// Converts a block of cells. It becomes rows if `allows_blocks` is unset, if it is small, or if any
    /// of them needs more than a conversion.
    pub(crate) fn convert_cells(
        &self,
        cells: &Message,
        allows_blocks: bool,
    ) -> Result<Vec<Message>, MalformedBlock> {
        let Some(typed) = self.typed_block(cells) else {
            let mut records = cells::records(cells)?;
            for record in &mut records {
                self.convert(record);
            }
            return Ok(records);
        };

        if allows_blocks && typed.block().is_some_and(block::is_worthwhile) {
            Ok(vec![typed])
        } else {
            block::expand(&typed)
        }
    }

    fn typed_block(&self, message: &Message) -> Option<Message> {
        let untyped = message.block()?;
        let header = message
            .row()?
            .shape()
            .columns()
            .iter()
            .map(|column| &*column.name);
        if !header.eq(self.names.iter()) {
            return None;
        }

        let mut data = String::with_capacity(untyped.data.len());
        let mut fields = cells::fields(untyped);
        let mut nulls = vec![NullCells::default(); self.notations.len()];
        for _ in 0..untyped.rows {
            for (index, column) in self.schema.columns().iter().enumerate() {
                let field = match fields.next()? {
                    NULL_FIELD if self.notations[index].is_never_blank => "",
                    field => field,
                };
                let start = data.len();
                self.push_field(&mut data, field, column, self.notations[index])?;
                if &data[start..] == NULL_FIELD {
                    nulls[index].has_empty |= field.is_empty();
                    nulls[index].has_missing |= !field.is_empty();
                }
                data.push('\t');
            }
            data.pop();
            data.push('\n');
        }

        // One mark stands for all rows of a block.
        if nulls
            .iter()
            .any(|cells| cells.has_empty && cells.has_missing)
        {
            return None;
        }
        let mut typed = message.clone();
        let emptied = (0..nulls.len()).filter(|index| nulls[*index].has_empty);
        self.mark_empty_strings(&mut typed, emptied.collect());
        cells::set_block(
            &mut typed,
            &self.schema,
            untyped.rows,
            data.into_bytes(),
            block::row_layout(untyped),
        );
        Some(typed)
    }

    /// Records the columns in which an empty string has become null, unless the user has asked for that.
    fn mark_empty_strings(&self, message: &mut Message, indexes: Vec<usize>) {
        if indexes.is_empty() || self.null_values.iter().any(String::is_empty) {
            return;
        }

        let fields = EmptyStringFields {
            are_cells: self.notations[indexes[0]].is_cell,
            names: indexes
                .into_iter()
                .map(|index| self.schema.columns()[index].name.to_string())
                .collect(),
        };
        fields.mark(message);
    }

    /// Appends a field of COPY text in its column's type. Fails if it has another.
    fn push_field(
        &self,
        data: &mut String,
        field: &str,
        column: &Column,
        notation: Notation,
    ) -> Option<()> {
        match (column.kind, cells::value(field, &self.null_values)) {
            (_, None) => data.push_str(NULL_FIELD),
            (ColumnKind::Text, Some(_)) => data.push_str(field),
            (ColumnKind::Json, Some(_)) => return None,
            (_, Some(text)) if notation.is_cell => {
                TypedCell::parse(text.trim(), column, notation)?.push_copy_text(data);
            }
            (_, Some(_)) => return None,
        }
        Some(())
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
            RowError::NotAnObject | RowError::NonFinite | RowError::NewField(_) => None,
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

    /// Returns whether any column is read with an order of day and month.
    pub(crate) fn has_date_order(&self) -> bool {
        self.notations
            .iter()
            .any(|notation| notation.order.is_some())
    }

    fn common<T: PartialEq>(&self, convention: fn(&Notation) -> Option<T>) -> Option<T> {
        let mut conventions = self.notations.iter().filter_map(convention);
        let first = conventions.next()?;
        conventions.all(|other| other == first).then_some(first)
    }

    /// Returns a record as a JSON object with a typed value for each column, and the indexes of the
    /// columns in which an empty string has become null.
    fn row(&self, record: &[u8]) -> Result<(String, Vec<usize>), RowError> {
        let fields = self.names.split(record).ok_or_else(|| {
            if has_non_finite(record) {
                RowError::NonFinite
            } else {
                RowError::NotAnObject
            }
        })?;

        // Typed cells lose their quotes, so most rows are no longer than their records.
        let mut row = String::with_capacity(record.len());
        let mut emptied = Vec::new();
        row.push('{');
        for (index, json) in fields.values.iter().enumerate() {
            let column = &self.schema.columns()[index];
            let notation = self.notations[index];
            let json = match &**json {
                "null" if notation.is_never_blank => r#""""#,
                json => json,
            };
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
            if json == r#""""# && row.ends_with("null") {
                emptied.push(index);
            }
        }
        row.push('}');

        match fields.unknown.first() {
            Some(name) => Err(RowError::NewField(name.to_string())),
            None => Ok((row, emptied)),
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
                TypedCell::number(ParsedNumber::from_json(json)?, column)?.push_json(row);
            }
            (_, FieldValue::Text(text))
                if notation.is_cell
                    || (text.is_empty()
                        && column.kind != ColumnKind::Boolean
                        && !notation.is_assigned) =>
            {
                TypedCell::parse(text.trim(), column, notation)?.push_json(row);
            }
            (_, FieldValue::Text(text)) => {
                TypedCell::timestamp(&text, column, notation)?.push_json(row);
            }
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
