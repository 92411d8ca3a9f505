//! The records of a lookup file, by key.

use std::collections::HashMap;

use bytes::Bytes;
use hermod_sdk::{
    ConnectorError, Decimal, ErrorKind, LookupResult, Message, MessageMetadata, get_path,
    parse_json,
};
use serde_json::Value;

/// Maximum total size of the indexed records and keys (I9).
const BYTES_MAX: usize = 256 << 20;

/// The last record for each key.
#[derive(Default)]
pub(super) struct KeyedRecords {
    entries: HashMap<String, KeyedRecord>,
    bytes: usize,
    has_records: bool,
    has_key_fields: bool,
    uneven_rows: u64,
    pub(super) decimal_comma: Option<bool>,
}

enum KeyedRecord {
    Json(Bytes),
    /// A row with the wrong number of fields, and the reason to give for its key.
    Uneven(String),
}

impl KeyedRecords {
    pub(super) fn find(&self, key: &[Value]) -> LookupResult {
        let key: Option<String> = key.iter().map(key_component).collect();
        match key.and_then(|key| self.entries.get(&key)) {
            Some(KeyedRecord::Json(record)) => {
                parse_json(record).map_or(LookupResult::Nothing, LookupResult::Found)
            }
            Some(KeyedRecord::Uneven(reason)) => LookupResult::Refused(reason.clone()),
            None => LookupResult::Nothing,
        }
    }

    /// Indexes the next record of the file at `path`.
    pub(super) fn add(
        &mut self,
        message: Message,
        key_fields: &[String],
        path: &str,
    ) -> Result<(), ConnectorError> {
        if let Some(mark) = message.metadata.get(MessageMetadata::DECIMAL_COMMA) {
            self.decimal_comma = mark.parse().ok();
        }

        if let Some(reason) = message.unreadable() {
            let reason = format!("`{path}`: {reason}");
            let Some(extra_fields) = extra_fields(&message) else {
                return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, reason));
            };
            self.add_uneven(message, key_fields, extra_fields, &reason);
        } else {
            self.add_intact(message, key_fields);
        }

        if self.bytes > BYTES_MAX {
            let reason = format!(
                "`{path}` has more than {} MiB of records, which is the limit for an in-memory lookup",
                BYTES_MAX >> 20
            );
            return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, reason)
                .with_remedy("load the records into a database such as SQLite"));
        }
        Ok(())
    }

    /// Checks the file after its last record.
    pub(super) fn check(&self, key_fields: &[String], path: &str) -> Result<(), ConnectorError> {
        if self.uneven_rows > 0 {
            tracing::warn!(
                file = path,
                rows = self.uneven_rows,
                "some rows have the wrong number of fields; lookups of their keys fail"
            );
        }
        if self.has_records && !self.has_key_fields {
            let reason = format!(
                "no record in `{path}` has the fields `{}`",
                key_fields.join("`, `")
            );
            return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, reason)
                .with_remedy("correct `by` in the `lookup` step, or add the fields to the file"));
        }
        Ok(())
    }

    fn add_intact(&mut self, mut message: Message, key_fields: &[String]) {
        let is_empty_null = message
            .metadata
            .get(MessageMetadata::CSV_EMPTY_FIELDS)
            .is_some();
        let Ok(record) = message.payload.value() else {
            return;
        };
        let fields = key_fields.iter().map(|name| get_path(record, name));
        self.has_records = true;
        self.has_key_fields |= fields.clone().all(|field| field.is_some());

        let key: Option<String> = fields
            .map(|field| match field? {
                Value::String(text) if is_empty_null && text.is_empty() => None,
                value => key_component(value),
            })
            .collect();
        if let Some(key) = key {
            let record = message.payload.bytes();
            self.bytes += key.len() + record.len();
            self.entries.insert(key, KeyedRecord::Json(record));
        }
    }

    /// Makes the row's key fail, so that it blocks no other (I13) and does not pass for a miss (I12).
    /// Each extra field may have moved the key one column to the right.
    fn add_uneven(
        &mut self,
        mut message: Message,
        key_fields: &[String],
        extra_fields: usize,
        reason: &str,
    ) {
        self.uneven_rows += 1;
        let Ok(Value::Object(row)) = message.payload.value() else {
            return;
        };
        let cells: Vec<_> = row.values().collect();
        let columns: Vec<_> = key_fields
            .iter()
            .map(|name| row.keys().position(|column| column == name))
            .collect();

        for shift in 0..=extra_fields {
            let key: Option<String> = columns
                .iter()
                .map(|column| match (*column)? {
                    0 => key_component(cells[0]),
                    index => key_component(cells.get(index + shift)?),
                })
                .collect();
            if let Some(key) = key.filter(|key| shift == 0 || !self.entries.contains_key(key)) {
                self.bytes += key.len() + reason.len();
                self.entries
                    .insert(key, KeyedRecord::Uneven(reason.to_owned()));
            }
        }
    }
}

/// Returns by how many fields a row exceeds its header, or `None` if it has another defect.
fn extra_fields(message: &Message) -> Option<usize> {
    let count = |name: &str| message.metadata.get(name)?.parse::<usize>().ok();
    count("csv_fields_found")?.checked_sub(count("csv_fields_expected")?)
}

/// Encodes one component of a key. A number equals its string form because CSV has only strings.
/// Returns `None` for null, arrays and objects, which match nothing.
fn key_component(value: &Value) -> Option<String> {
    let text = match value {
        Value::String(text) => text.clone(),
        Value::Number(number) => Decimal::parse(number.as_str())
            .and_then(|decimal| decimal.canonical())
            .unwrap_or_else(|| number.to_string()),
        Value::Bool(flag) => flag.to_string(),
        _ => return None,
    };
    Some(format!("{}:{text}", text.len()))
}
