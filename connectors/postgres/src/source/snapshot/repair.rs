//! Rereads individual rows, as one more chunk between two watermarks.

use std::sync::Arc;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use hermod_sdk::{Column, ColumnKind, ConnectorError, ErrorKind};
use serde_json::{Map, Value};

use crate::{
    quote::literal,
    source::{
        catalog::{PgCatalog, current_schema::CurrentTableNames},
        codec::{copy_row::PgCopyRow, encoder::FetchedValues, relation::PgTableSchema},
    },
};

/// I9: maximum number of keys in one request.
const KEYS_MAX: usize = 1_000;

/// The rows to read again.
#[derive(Clone, Debug)]
pub(crate) struct RowRepair {
    pub(crate) table: Arc<PgTableSchema>,
    /// The key values, as the server prints them.
    keys: Vec<Vec<String>>,
    /// Whether the keys that no row has are deleted.
    pub(crate) has_deletes: bool,
}

impl RowRepair {
    /// Validates the keys, so that none can make the read fail later.
    pub(crate) async fn new(
        catalog: &mut PgCatalog,
        table: Arc<PgTableSchema>,
        keys: &[Map<String, Value>],
    ) -> Result<Self, ConnectorError> {
        let name = format!("{}.{}", table.schema, table.name);
        let invalid = |reason: String| {
            let message = format!("cannot repair rows of `{name}`: {reason}");
            ConnectorError::new(ErrorKind::Invalid, message)
        };
        if table.key.is_empty() {
            return Err(invalid("it has no key. Request a snapshot".to_owned()));
        }
        if !(1..=KEYS_MAX).contains(&keys.len()) {
            return Err(invalid(format!("a request needs 1 to {KEYS_MAX} keys")));
        }
        let mut rows = Vec::new();
        for key in keys {
            let mut values = Vec::new();
            for column in table.row_schema.key() {
                let text = key.get(&*column.name).and_then(|it| input_text(column, it));
                let text = text.ok_or_else(|| {
                    invalid(format!("a key has no valid value for `{}`", column.name))
                })?;
                // The cast would shorten the key of a row that only the target can hold.
                let is_varchar = !column.list && column.native.starts_with("character varying");
                let native = if is_varchar { "text" } else { &column.native };
                values.push(format!("CAST({} AS {native})", literal(&text)));
            }
            rows.push(format!("({})", values.join(", ")));
        }
        let rows = catalog.query(&format!("VALUES {}", rows.join(", "))).await;
        let rows = rows.map_err(|error| invalid(error.report()))?.into_iter();
        let keys = rows.map(|row| row.into_iter().flatten().collect());
        let keys = keys.collect();
        Ok(Self {
            table,
            keys,
            has_deletes: true,
        })
    }

    /// Returns the repair that only emits the existing rows.
    pub(crate) fn without_deletes(&self) -> Self {
        Self {
            has_deletes: false,
            ..self.clone()
        }
    }

    /// Returns whether the keys still fit the table.
    pub(crate) fn fits(&self, table: &PgTableSchema) -> bool {
        self.table.row_schema.key().eq(table.row_schema.key())
    }

    /// Returns the condition for each key, or `None` if a key column was dropped. An exact one
    /// rejects equal values that are spelled differently, which a target may hold as separate rows.
    pub(crate) fn conditions(
        &self,
        current: &CurrentTableNames,
        is_exact: bool,
    ) -> Option<Vec<String>> {
        let condition = |values: &Vec<String>| {
            let columns = self.table.key.iter().map(|it| &self.table.columns[*it]);
            let parts = columns.zip(values).map(|(encoding, value)| {
                let column = current.column(encoding)?;
                let (equal, name, text) =
                    (column.compare("=", value), &column.name, literal(value));
                Some(if is_exact {
                    format!("{equal} AND format('%s', {name}) COLLATE \"C\" = {text}")
                } else {
                    equal
                })
            });
            let parts: Vec<_> = parts.collect::<Option<_>>()?;
            Some(format!("({})", parts.join(" AND ")))
        };
        self.keys.iter().map(condition).collect()
    }

    /// Returns the key with this index as a tuple of `table`.
    pub(crate) fn key_row(&self, index: usize, table: &PgTableSchema) -> Option<PgCopyRow> {
        let values = self.keys.get(index)?.iter().cloned().map(Some);
        let values = FetchedValues::of(table.key.iter().copied().zip(values).collect(), None);
        Some(PgCopyRow::from_values(table.columns.len(), &values))
    }
}

/// Converts a payload value to PostgreSQL's input format.
fn input_text(column: &Column, value: &Value) -> Option<String> {
    match value {
        Value::Null => None,
        Value::Array(items) if column.list => {
            let element = |item: &Value| match item {
                Value::Null => Some("NULL".to_owned()),
                Value::Array(_) => input_text(column, item),
                _ => {
                    let text = input_text(column, item)?.replace('\\', "\\\\");
                    Some(format!("\"{}\"", text.replace('"', "\\\"")))
                }
            };
            let items: Vec<_> = items.iter().map(element).collect::<Option<_>>()?;
            Some(format!("{{{}}}", items.join(",")))
        }
        Value::String(text) if column.kind == ColumnKind::Bytes => {
            let bytes = STANDARD.decode(text).ok()?.into_iter();
            Some(bytes.fold("\\x".to_owned(), |hex, byte| hex + &format!("{byte:02x}")))
        }
        Value::String(text) if column.kind != ColumnKind::Json => Some(text.clone()),
        _ => Some(value.to_string()),
    }
}
