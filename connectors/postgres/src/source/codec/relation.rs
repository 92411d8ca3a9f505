//! A version of a table's schema, combining the stream's `Relation` message with catalog data.

use std::sync::Arc;

use hermod_sdk::{
    CaptureMethod, Column, Message, MessageMetadata, RowMetadata, RowOrigin, RowSchema,
    SourceSystem, Text,
};
use serde_json::Value;

use super::{
    column_type::{PgTypeMap, resolve_type},
    pgoutput::{PgoutputParseError, RelationBody},
    value_json::{self, PgJsonEncoding, PgValueFormat},
};

const ORIGIN: RowOrigin = RowOrigin::new(SourceSystem::Postgres, CaptureMethod::Cdc);

/// A column as described by the stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PgStreamColumn {
    pub(crate) name: String,
    pub(crate) type_id: u32,
    pub(crate) modifier: i32,
    /// Whether it is part of the replica identity.
    pub(crate) is_identity: bool,
}

/// A table as described by the stream.
#[derive(Clone, Debug)]
pub(crate) struct StreamedRelation {
    pub(crate) id: u32,
    pub(crate) schema: String,
    pub(crate) name: String,
    /// `pg_class.relreplident`.
    pub(crate) identity: u8,
    pub(crate) columns: Vec<PgStreamColumn>,
}

impl StreamedRelation {
    pub(crate) fn parse(body: &RelationBody<'_>) -> Result<Self, PgoutputParseError> {
        let attributes = body.attributes()?.into_iter();
        let columns = attributes.map(|attribute| PgStreamColumn {
            name: attribute.name.to_owned(),
            type_id: attribute.type_id,
            modifier: attribute.modifier,
            is_identity: attribute.is_identity,
        });
        Ok(Self {
            id: body.id,
            schema: body.schema.to_owned(),
            name: body.name.to_owned(),
            identity: body.identity,
            columns: columns.collect(),
        })
    }
}

/// A column as currently described by the catalog.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct PgCatalogColumn {
    pub(crate) name: String,
    /// The attribute number, which survives a rename.
    pub(crate) number: Option<u16>,
    pub(crate) is_required: bool,
    pub(crate) ignores_case: bool,
    /// Its position in the primary key, or in the unique index that takes its place.
    pub(crate) key_position: Option<u16>,
    /// Whether that key is deferrable.
    pub(crate) is_deferrable: bool,
}

/// Restores the names that columns had at the time of the `Relation` message, where their order
/// identifies them. Columns keep their order, and a dropped column keeps its slot.
pub(crate) fn restore_column_names(
    catalog_columns: &mut [PgCatalogColumn],
    stream_columns: &[PgStreamColumn],
) {
    let rename = |catalog_columns: &mut [PgCatalogColumn], stream_columns: &[PgStreamColumn]| {
        // If the counts differ, columns were added or dropped and the mapping is ambiguous.
        if catalog_columns.len() == stream_columns.len() {
            for (catalog_entry, stream_column) in catalog_columns.iter_mut().zip(stream_columns) {
                catalog_entry.name.clone_from(&stream_column.name);
            }
            return true;
        }
        false
    };
    if rename(catalog_columns, stream_columns) {
        return;
    }
    let (mut catalog_entry, mut stream_index) = (0, 0);
    for (index, stream_column) in stream_columns.iter().enumerate() {
        let distance = catalog_columns[catalog_entry..]
            .iter()
            .position(|catalog_entry| catalog_entry.name == stream_column.name);
        if let Some(length) = distance {
            rename(
                &mut catalog_columns[catalog_entry..catalog_entry + length],
                &stream_columns[stream_index..index],
            );
            (catalog_entry, stream_index) = (catalog_entry + length + 1, index + 1);
        }
    }
    rename(
        &mut catalog_columns[catalog_entry..],
        &stream_columns[stream_index..],
    );
}

/// A version of a table's schema.
#[derive(Clone, Debug)]
pub(crate) struct PgTableSchema {
    pub(crate) id: u32,
    pub(crate) database: Text,
    pub(crate) schema: Text,
    pub(crate) name: Text,
    pub(crate) columns: Vec<PgColumnEncoding>,
    /// Indexes of the key columns, in ascending order.
    pub(crate) key: Vec<usize>,
    /// Whether two rows may temporarily share a key within a transaction.
    pub(crate) has_deferrable_key: bool,
    /// Whether the table is published, but its changes are not captured.
    pub(crate) is_ignored: bool,
    pub(crate) row_schema: Arc<RowSchema>,
    /// The metadata shared by all messages that carry a complete row.
    pub(crate) metadata: MessageMetadata,
}

/// How a column is encoded.
#[derive(Clone, Debug)]
pub(crate) struct PgColumnEncoding {
    pub(crate) name: String,
    /// The attribute number, if the name was found in the catalog.
    pub(crate) number: Option<u16>,
    pub(crate) type_id: u32,
    pub(crate) modifier: i32,
    /// Its index in the row schema; `None` if the column is excluded.
    pub(crate) field: Option<u16>,
    /// The JSON-encoded name, followed by a colon.
    pub(crate) json_prefix: Box<[u8]>,
    pub(crate) format: PgValueFormat,
    pub(crate) is_identity: bool,
}

impl PgColumnEncoding {
    /// Returns the least that a value takes in a payload, given the length of its text.
    pub(crate) fn json_bytes_min(&self, text_bytes: usize) -> usize {
        match self.format.encoding {
            // Hex digits become base64.
            PgJsonEncoding::Bytes => text_bytes / 3 * 2,
            _ => text_bytes,
        }
    }

    /// Returns the most that a value takes in COPY's text format, given its length in a payload.
    pub(crate) fn copy_text_bytes_max(&self, json_bytes: usize) -> usize {
        match (self.format.encoding, self.format.delimiter) {
            // COPY doubles the backslashes with which these have escaped their strings.
            (PgJsonEncoding::Json, _) | (_, Some(_)) => 2 * json_bytes,
            (PgJsonEncoding::Bytes, None) => json_bytes / 2 * 3,
            _ => json_bytes,
        }
    }

    /// Converts a value to the form it has in a payload. Returns `None` for a JSON `null`, which
    /// could not be told from NULL.
    pub(crate) fn json_value(&self, text: &str) -> Option<Value> {
        let mut json = bytes::BytesMut::new();
        value_json::write(&mut json, self.format, text.as_bytes());
        let value: Value = serde_json::from_slice(&json).ok()?;
        (!value.is_null()).then_some(value)
    }
}

/// A table's OID and qualified name.
pub(crate) struct PgTableIdent<'a> {
    pub(crate) id: u32,
    pub(crate) database: &'a Text,
    pub(crate) schema: &'a str,
    pub(crate) name: &'a str,
}

impl PgTableSchema {
    /// Builds a table schema. The type names are those that the server prints.
    pub(crate) fn new(
        ident: &PgTableIdent<'_>,
        identity: u8,
        stream_columns: &[PgStreamColumn],
        type_names: &[String],
        catalog_columns: &[PgCatalogColumn],
        types: &PgTypeMap,
    ) -> Self {
        // The flags are as old as the rows, unlike the catalog. With REPLICA IDENTITY FULL, however,
        // the server flags every column.
        let has_flags = identity != b'f' && stream_columns.iter().any(|it| it.is_identity);
        let catalog_key = key_names(catalog_columns);
        // I12: a part of a key would merge rows.
        let has_catalog_key = !has_flags
            && catalog_key
                .iter()
                .all(|key| stream_columns.iter().any(|it| it.name == *key));
        let is_key = |stream_column: &PgStreamColumn| {
            if has_catalog_key {
                catalog_key.contains(&&*stream_column.name)
            } else {
                has_flags && stream_column.is_identity
            }
        };
        let mut columns = Vec::with_capacity(stream_columns.len());
        let mut encodings = Vec::with_capacity(stream_columns.len());
        for (index, stream_column) in stream_columns.iter().enumerate() {
            let value_type = resolve_type(stream_column.type_id, stream_column.modifier, types);
            let mut column = Column::new(&*stream_column.name, value_type.kind);
            column.list = value_type.format.delimiter.is_some();
            column.key = is_key(stream_column);
            let in_catalog = catalog_columns.iter().find(|it| column.name == it.name);
            column.ignores_case = column.key && in_catalog.is_some_and(|it| it.ignores_case);
            column.nullable = !column.key && !in_catalog.is_some_and(|it| it.is_required);
            column.size = value_type.size;
            column.scale = value_type.scale;
            column.native = type_names
                .get(index)
                .map_or_default(|name| Text::from(&**name));
            let mut json_prefix = bytes::BytesMut::new();
            value_json::write_text(&mut json_prefix, stream_column.name.as_bytes());
            json_prefix.extend_from_slice(b":");
            encodings.push(PgColumnEncoding {
                name: stream_column.name.clone(),
                number: in_catalog.and_then(|it| it.number),
                type_id: stream_column.type_id,
                modifier: stream_column.modifier,
                field: Some(index as u16),
                json_prefix: json_prefix.to_vec().into(),
                format: value_type.format,
                is_identity: stream_column.is_identity || column.key,
            });
            columns.push(column);
        }
        let key = columns.iter().enumerate().filter(|(_, column)| column.key);
        let key = key.map(|(index, _)| index).collect();
        Column::set_key_order(&mut columns, &catalog_key);
        let row_schema = RowSchema::with_origin(columns, ORIGIN.with_old_rows(identity == b'f'));
        Self {
            id: ident.id,
            database: ident.database.clone(),
            schema: ident.schema.into(),
            name: ident.name.into(),
            columns: encodings,
            key,
            has_deferrable_key: has_catalog_key
                && catalog_columns.iter().any(|it| it.is_deferrable),
            is_ignored: false,
            metadata: row_metadata(&row_schema),
            row_schema,
        }
    }

    /// States that no change follows the rows, so that none lacks its old values.
    pub(crate) fn end_with_snapshot(&mut self) {
        self.row_schema = RowSchema::with_origin(
            self.row_schema.columns().to_vec(),
            ORIGIN.with_old_rows(true),
        );
        self.metadata = row_metadata(&self.row_schema);
    }

    /// Leaves the columns that are not selected out of the messages. Key columns always stay.
    pub(crate) fn select_columns(&mut self, is_selected: impl Fn(&str) -> bool) {
        let mut selected = Vec::new();
        for (encoding, column) in self.columns.iter_mut().zip(self.row_schema.columns()) {
            encoding.field = None;
            if column.key || is_selected(&encoding.name) {
                encoding.field = Some(selected.len() as u16);
                selected.push(column.clone());
            }
        }
        self.row_schema = RowSchema::with_origin(selected, self.row_schema.origin());
        self.metadata = row_metadata(&self.row_schema);
    }

    /// Returns the schema of tuples that hold only the selected columns.
    pub(crate) fn without_excluded(mut self) -> Self {
        let key = self.key.iter().filter_map(|it| self.columns[*it].field);
        self.key = key.map(usize::from).collect();
        self.columns.retain(|encoding| encoding.field.is_some());
        self
    }

    /// Marks the table as not captured, so that none of its values is ever looked up.
    pub(crate) fn ignore(&mut self) {
        (self.is_ignored, self.has_deferrable_key) = (true, false);
        for encoding in &mut self.columns {
            encoding.field = None;
        }
    }

    /// Returns the columns that appear in messages.
    pub(crate) fn captured(&self) -> impl Iterator<Item = &PgColumnEncoding> {
        self.columns.iter().filter(|it| it.field.is_some())
    }

    pub(crate) fn column(&self, name: &str) -> Option<&PgColumnEncoding> {
        self.captured().find(|encoding| encoding.name == name)
    }
}

/// Returns the names of the key columns, in key order.
fn key_names(columns: &[PgCatalogColumn]) -> Vec<&str> {
    let mut key: Vec<_> = columns.iter().collect();
    key.retain(|column| column.key_position.is_some());
    key.sort_by_key(|column| column.key_position);
    key.into_iter().map(|column| &*column.name).collect()
}

fn row_metadata(row_schema: &Arc<RowSchema>) -> MessageMetadata {
    let row = RowMetadata::new(Arc::clone(row_schema));
    Message::new("", "").with_row(row).metadata
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table(
        identity: u8,
        is_identity: [bool; 2],
        catalog_columns: &[PgCatalogColumn],
    ) -> PgTableSchema {
        let stream_column = |name: &str, is_identity| PgStreamColumn {
            name: name.to_owned(),
            type_id: 23,
            modifier: -1,
            is_identity,
        };
        let ident = PgTableIdent {
            id: 1,
            database: &"d".into(),
            schema: "public",
            name: "t",
        };
        let stream_columns = [
            stream_column("id", is_identity[0]),
            stream_column("b", is_identity[1]),
        ];
        PgTableSchema::new(
            &ident,
            identity,
            &stream_columns,
            &[],
            catalog_columns,
            &PgTypeMap::new(),
        )
    }

    fn catalog_columns() -> Vec<PgCatalogColumn> {
        let column = |name: &str, is_key: bool| PgCatalogColumn {
            name: name.to_owned(),
            number: None,
            is_required: is_key,
            ignores_case: false,
            key_position: is_key.then_some(1),
            is_deferrable: false,
        };
        vec![column("id", true), column("b", false)]
    }

    #[test]
    fn full_identity_takes_key_from_catalog() {
        assert_eq!(table(b'f', [true, true], &catalog_columns()).key, [0]);
        // Without a primary key the table has no key, even though every column is flagged.
        assert!(table(b'f', [true, true], &[]).key.is_empty());
    }

    #[test]
    fn renamed_column_is_matched_by_position() {
        let renamed = |current: &[&str], streamed: &[&str]| {
            let catalog_column = |name: &&str| PgCatalogColumn {
                name: (*name).to_owned(),
                ..PgCatalogColumn::default()
            };
            let stream_column = |name: &&str| PgStreamColumn {
                name: (*name).to_owned(),
                type_id: 23,
                modifier: -1,
                is_identity: false,
            };
            let mut catalog_columns: Vec<_> = current.iter().map(catalog_column).collect();
            restore_column_names(
                &mut catalog_columns,
                &streamed.iter().map(stream_column).collect::<Vec<_>>(),
            );
            catalog_columns
                .into_iter()
                .map(|catalog_column| catalog_column.name)
                .collect::<Vec<_>>()
                .join(" ")
        };
        assert_eq!(renamed(&["id", "b", "a"], &["id", "a", "b"]), "id a b");
        assert_eq!(
            renamed(&["id", "x", "b", "new"], &["id", "a", "b"]),
            "id a b new"
        );
        // Ambiguous: one of the two candidates was dropped, either before or after the `Relation`
        // message.
        assert_eq!(
            renamed(&["id", "-", "x", "b"], &["id", "a", "b"]),
            "id - x b"
        );
        assert_eq!(
            renamed(&["id", "b", "x", "new"], &["id", "b", "a"]),
            "id b x new"
        );
    }

    #[test]
    fn identity_index_columns_are_the_key() {
        assert_eq!(table(b'i', [false, true], &catalog_columns()).key, [1]);
    }

    #[test]
    fn dropped_table_keeps_key_from_stream() {
        assert_eq!(table(b'd', [true, false], &[]).key, [0]);
    }
}
