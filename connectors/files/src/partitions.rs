//! Hive-style partition values, which are `NAME=VALUE` folders in a file's path or an object's key.

use std::sync::Arc;

use hermod_sdk::{Column, ColumnKind, Message, RowMetadata, RowOrigin, RowSchema};
use percent_encoding::percent_decode_str;
use serde_json::Value;

/// The folder name that Hive and Spark use for NULL.
const NULL_VALUE: &str = "__HIVE_DEFAULT_PARTITION__";

/// The partition values of one object.
pub(crate) struct HivePartitions {
    values: Vec<(String, Option<String>)>,
    /// The object's columns followed by those of the partitions, once known.
    row_schema: Option<Arc<RowSchema>>,
}

impl HivePartitions {
    pub(crate) fn of(key: &str) -> Self {
        let decode = |text| {
            percent_decode_str(text)
                .decode_utf8()
                .map_or_else(|_| text.to_owned(), Into::into)
        };
        let folders = key
            .rsplit_once('/')
            .map_or("", |(folders, _)| folders)
            .split('/');
        let mut values: Vec<(String, Option<String>)> = Vec::new();
        for (name, value) in folders
            .filter_map(|folder| folder.split_once('='))
            .filter(|(name, _)| !name.is_empty())
        {
            let name = decode(name);
            // The innermost folder wins.
            values.retain(|(other, _)| *other != name);
            values.push((name, (value != NULL_VALUE).then(|| decode(value))));
        }
        Self {
            values,
            row_schema: None,
        }
    }

    /// Drops the values for which a table has a column.
    pub(crate) fn unknown_to(mut self, table: &RowSchema) -> Self {
        self.values.retain(|(name, _)| {
            !table
                .columns()
                .iter()
                .any(|column| column.name.eq_ignore_ascii_case(name))
        });
        self
    }

    /// Reads `month=01` as 1, if earlier folders have made that column an integer.
    pub(crate) fn without_padding(mut self, table: &RowSchema) -> Self {
        for (name, value) in &mut self.values {
            if table
                .columns()
                .iter()
                .any(|column| *column.name == **name && column.kind == ColumnKind::Integer)
                && let Some(number) = value.as_ref().and_then(|text| text.parse::<i64>().ok())
            {
                *value = Some(number.to_string());
            }
        }
        self
    }

    /// Returns the values whose names are wanted, as a record of text.
    pub(crate) fn record(&self, is_wanted: impl Fn(&str) -> bool) -> Message {
        let fields: Value = self
            .values
            .iter()
            .filter(|(name, _)| is_wanted(name))
            .cloned()
            .collect();
        Message::new("", fields)
    }

    #[cfg(feature = "objects")]
    pub(crate) fn add_to_metadata(&self, message: &mut Message) {
        for (name, value) in &self.values {
            if let Some(value) = value {
                message
                    .metadata
                    .set(format!("partition_{name}"), value.clone());
            }
        }
    }

    /// Adds the values, as text, to a payload that is a JSON object. Its own fields take precedence.
    pub(crate) fn add_to_payload(&mut self, message: &mut Message) {
        if self.values.is_empty() || !message.payload.value().is_ok_and(Value::is_object) {
            return;
        }
        if let Some(row) = message.row() {
            let schema = self.row_schema.get_or_insert_with(|| {
                let mut columns = row.shape().columns().to_vec();
                for (name, _) in &self.values {
                    if columns.iter().all(|column| *column.name != **name) {
                        columns.push(Column::new(name.clone(), ColumnKind::Text));
                    }
                }
                RowSchema::with_origin(columns, RowOrigin::RECORD)
            });
            let row =
                RowMetadata::new(Arc::clone(schema)).with_json_nulls(row.json_nulls().to_vec());
            message.set_row(Some(row));
        }
        if let Ok(Value::Object(fields)) = message.payload.value_mut() {
            for (name, value) in &self.values {
                fields.entry(name).or_insert_with(|| value.clone().into());
            }
        }
    }
}
