//! Gives the rows of several files the columns of their one table.

use std::{
    collections::{BTreeSet, HashSet},
    sync::Arc,
};

use hermod_sdk::{Message, MessageMetadata, Payload, RowMetadata, RowSchema, Text, parse_json};
use serde_json::Value;

use super::{InferredTable, common_type::cast, record::ColumnNames};
use crate::partitions::HivePartitions;

/// The table that a source's files make.
pub(crate) struct DataSet {
    /// Converts the records of files that declare no types.
    pub(crate) table: InferredTable,
    /// Set if rows then still differ from file to file, or lack the values of their folders.
    pub(crate) union: Option<FileUnion>,
    /// The delimiters of the files that match a pattern.
    pub(crate) delimiters: BTreeSet<u8>,
}

impl DataSet {
    /// Gives the rows of the file with this relative path all columns, and the values of its folders.
    pub(crate) fn complete(&self, path: &str, messages: &mut [Message]) {
        if let Some(union) = &self.union {
            union.unite(path, messages);
        }

        let mut new_partitions = HivePartitions::of(path).unknown_to(self.schema());
        for message in messages {
            new_partitions.add_to_payload(message);
        }
    }

    pub(crate) fn schema(&self) -> &Arc<RowSchema> {
        self.union
            .as_ref()
            .map_or(&self.table.schema, |union| &union.schema)
    }
}

pub(crate) struct FileUnion {
    pub(super) schema: Arc<RowSchema>,
    pub(super) names: ColumnNames,
    /// The layout IDs of the schemas that it unites.
    pub(super) layouts: HashSet<u64>,
    /// Converts the values of a file's folders.
    pub(super) partitions: InferredTable,
}

#[derive(Debug, thiserror::Error)]
enum UnionError {
    #[error(
        "column `{0}` is floating-point in other files, which would round this value. Copy its file separately"
    )]
    Rounded(Text),
    #[error("the name of the file's folder does not fit its column: {0}")]
    Folder(String),
    #[error("the row does not have the columns of its file")]
    Malformed,
}

/// The values of a row, by the index of their column. A JSON null is a value, unlike NULL.
type UnitedValues = Vec<Option<Value>>;

impl FileUnion {
    /// Converts rows of the file with this relative path.
    fn unite(&self, path: &str, messages: &mut [Message]) {
        let mut folders = HivePartitions::of(path)
            .without_padding(&self.partitions.schema)
            .record(|name| self.partitions.names.contains(name));
        self.partitions.convert(&mut folders);

        for message in messages {
            if message
                .row()
                .is_some_and(|row| self.layouts.contains(&row.shape().layout_id()))
            {
                let Err(error) = self.unite_row(message, &folders) else {
                    continue;
                };
                message
                    .metadata
                    .set(MessageMetadata::UNREADABLE, error.to_string());
            }

            // It becomes a dead letter, or is from a later file, which brings its own columns.
            HivePartitions::of(path).add_to_payload(message);
        }
    }

    fn unite_row(&self, message: &mut Message, folders: &Message) -> Result<(), UnionError> {
        if let Some(reason) = folders.unreadable() {
            return Err(UnionError::Folder(reason.to_string()));
        }
        let columns = self.schema.columns();
        let mut values = vec![None; columns.len()];
        // A file's own value takes precedence.
        self.place(folders, &mut values)?;
        self.place(message, &mut values)?;

        let json_nulls = values
            .iter()
            .zip(0..)
            .filter(|(value, _)| **value == Some(Value::Null))
            .map(|(_, index)| index);
        message.set_row(Some(
            RowMetadata::new(self.schema.clone()).with_json_nulls(json_nulls),
        ));

        let row: Value = columns
            .iter()
            .map(|column| &*column.name)
            .zip(values)
            .collect();
        message.payload = Payload::from(row.to_string().into_bytes());
        Ok(())
    }

    fn place(&self, message: &Message, values: &mut UnitedValues) -> Result<(), UnionError> {
        let row = message.row().ok_or(UnionError::Malformed)?;
        let mut fields = parse_json(&message.payload.bytes()).or(Err(UnionError::Malformed))?;

        for (column, own_index) in row.shape().columns().iter().zip(0..) {
            let index = self
                .names
                .index_of(&column.name)
                .ok_or(UnionError::Malformed)?;
            let mut value = fields.get_mut(&*column.name).map_or_default(Value::take);
            if !cast(&mut value, column, &self.schema.columns()[index]) {
                return Err(UnionError::Rounded(column.name.clone()));
            }
            if !value.is_null() || row.json_nulls().contains(&own_index) {
                values[index] = Some(value);
            }
        }
        Ok(())
    }
}
