//! Reads a collection as a table, for `hermod verify`.
//!
//! Its columns are the top-level fields of all its documents. A missing field counts as NULL.

use std::{
    collections::{BTreeMap, HashMap},
    time::Duration,
};

use async_trait::async_trait;
use bson::{
    RawArrayBuf, RawDocument, RawDocumentBuf,
    raw::{RawBson, RawBsonRef},
    rawdoc,
    spec::BinarySubtype,
};
use hermod_sdk::{
    Column, ColumnKind, ConnectorError, ErrorKind, RowSchema, parse_json,
    scan::{
        ChecksumColumn, KeyRange, RangeChecksum, RowKey, RowVisitor, ScannedRow, TableDescription,
        TableScan, unquote,
    },
};
use serde_json::Value;

use super::{
    client::MongodbClient,
    invalid_text::repair,
    key::{canonical_id, id_candidates, order_by_id},
    to_json::{BsonJsonMode, column, write_value},
    value::{binary_type_name, id_from_key},
};

/// I9: maximum number of distinct top-level fields.
const FIELDS_MAX: usize = 2000;

/// Maximum number of keys per lookup.
const KEYS_MAX: usize = 2000;

/// Time limit for a query, which may have to read the whole collection.
const QUERY_TIMEOUT: Duration = Duration::from_mins(30);

/// How to read a collection.
pub(crate) struct CollectionView {
    pub(crate) collection: String,
    pub(crate) filter: RawDocumentBuf,
    pub(crate) json_mode: BsonJsonMode,
    /// The columns that a sink has built each `_id` from. If empty, `_id` itself is the key.
    pub(crate) key: Vec<Column>,
}

/// A collection that is open for reading.
pub(crate) struct CollectionTable {
    client: MongodbClient,
    view: CollectionView,
    description: TableDescription,
    id_subtypes: Vec<BinarySubtype>,
    /// The key and the ID of the last document of the previous range.
    last: Option<(RowKey, RawBson)>,
}

impl CollectionTable {
    pub(crate) async fn open(
        client: &MongodbClient,
        view: CollectionView,
    ) -> Result<Self, ConnectorError> {
        let client = client.with_timeout(QUERY_TIMEOUT);
        let mut fields = list_fields(&client, &view).await?;
        let mut columns = view.key.clone();
        let id = fields.iter().position(|field| field.name == "_id");
        let id = id.map(|index| fields.remove(index));
        if columns.is_empty() {
            columns.push(id.unwrap_or_else(|| Column::new("_id", ColumnKind::Text)));
            (columns[0].key, columns[0].nullable) = (true, false);
        }
        let mut description = TableDescription::default();
        description.key = (0..columns.len()).collect();
        fields.retain(|field| columns.iter().all(|key| key.name != field.name));
        columns.append(&mut fields);
        description.database = client.database.as_str().into();
        description.table = view.collection.as_str().into();
        description.orders = vec!["".into(); columns.len()];
        description.columns = columns;
        Ok(Self {
            id_subtypes: client.binary_id_subtypes(&view.collection).await?,
            client,
            view,
            description,
            last: None,
        })
    }

    /// Returns the IDs that a key can stand for.
    fn ids_of(&self, key: &RowKey) -> Vec<RawBson> {
        let mut ids = Vec::new();
        let mut text = format!("[{}]", key.join(","));
        if let [json] = &key[..] {
            ids = id_candidates(
                &parse_json(json.as_bytes()).unwrap_or(Value::Null),
                &self.id_subtypes,
            );
            text = unquote(json).into_owned();
        }
        if !self.view.key.is_empty() {
            ids.extend(id_from_key(&text, &RowSchema::new(self.view.key.clone())).ok());
            // With `id_type: text`.
            ids.push(text.into());
        }
        ids
    }

    /// Returns the ID after which a range starts.
    async fn resolve(&self, key: &RowKey) -> Result<Option<RawBson>, ConnectorError> {
        if let Some((_, id)) = self.last.as_ref().filter(|(last, _)| last == key) {
            return Ok(Some(id.clone()));
        }
        let ids: RawArrayBuf = self.ids_of(key).into_iter().collect();
        let command = rawdoc! {
            "find": &*self.view.collection,
            "filter": {"_id": {"$in": ids}},
            "projection": {"_id": 1},
        };
        let found = self.client.fetch_all(command, "finding a document").await?;
        // If the document is gone, its type is unknown, and the collection is read from the start.
        Ok(found
            .first()
            .and_then(|found| Some(found.get("_id").ok()??.into())))
    }

    /// Visits the documents that a query returns, and returns the key and ID of the last one.
    async fn read(
        &self,
        command: RawDocumentBuf,
        (skipped, limit): (Option<&RawBson>, usize),
        columns: &[usize],
        visitor: &mut dyn RowVisitor,
    ) -> Result<Option<(RowKey, RawBson)>, ConnectorError> {
        let skipped = skipped.map(|id| canonical_id(id.as_raw_bson_ref()));
        let names = self.description.columns.iter().enumerate();
        let indexes: HashMap<&str, usize> = names.map(|(at, column)| (&*column.name, at)).collect();
        let (mut row, mut rows, mut last) = (ScannedRow::default(), 0, None);
        let visit = |document: &RawDocument| {
            let id = document.get("_id").ok().flatten();
            if rows == limit || (rows == 0 && skipped.is_some() && skipped == id.map(canonical_id))
            {
                return;
            }
            if self.convert(document, &indexes, columns, &mut row).is_err()
                && let Some(repaired) = repair(document)
            {
                self.convert(&repaired.document, &indexes, columns, &mut row)
                    .ok();
            }
            visitor.visit(&row);
            rows += 1;
            let key = &self.description.key;
            if rows == limit && self.convert(document, &indexes, key, &mut row).is_ok() {
                last = id.map(|id| (row.key(0..key.len()), id.into()));
            }
        };
        let action = format!("reading `{}`", self.view.collection);
        self.client.for_each(command, &action, visit).await?;
        Ok(last)
    }

    fn convert(
        &self,
        document: &RawDocument,
        indexes: &HashMap<&str, usize>,
        columns: &[usize],
        row: &mut ScannedRow,
    ) -> Result<(), bson::error::Error> {
        let key = &self.description.columns[..self.description.key.len()];
        let mut values = vec![None; indexes.len()];
        row.clear();
        for element in document {
            let (name, value) = element?;
            if let Some(index) = indexes.get(name.as_str()) {
                values[*index] = Some(value);
            }
        }
        // The key is what the ID was built from, even if the document lacks those fields.
        match (document.get("_id")?, key) {
            (id, [column]) => values[0] = key_value(column, values[0], id),
            (Some(RawBsonRef::Document(id)), _) => {
                for (value, column) in values.iter_mut().zip(key) {
                    *value = key_value(column, *value, id.get(&*column.name)?);
                }
            }
            _ => {}
        }
        let mut result = Ok(());
        for index in columns {
            let is_key = *index < key.len();
            let mode = if is_key {
                BsonJsonMode::Plain
            } else {
                self.view.json_mode
            };
            row.push_with(|out| match values[*index] {
                None | Some(RawBsonRef::Null | RawBsonRef::Undefined) => {}
                Some(value) => {
                    if let Err(error) = write_value(value, mode, out) {
                        result = Err(error);
                    }
                }
            });
        }
        result
    }
}

/// Chooses between a key column's field and its part of the ID. Only the ID has all the digits of a
/// timestamp.
fn key_value<'a>(
    column: &Column,
    field: Option<RawBsonRef<'a>>,
    id: Option<RawBsonRef<'a>>,
) -> Option<RawBsonRef<'a>> {
    match id {
        Some(RawBsonRef::String(_)) if column.kind == ColumnKind::Instant => id,
        _ => field.or(id),
    }
}

/// Returns a column for each top-level field, by name.
async fn list_fields(
    client: &MongodbClient,
    view: &CollectionView,
) -> Result<Vec<Column>, ConnectorError> {
    // One small example for each type of each field.
    let example = rawdoc! {"$switch": {
        "branches": [
            {"case": {"$in": [{"$type": "$field.v"}, ["object", "array"]]}, "then": []},
            {"case": {"$eq": [{"$type": "$field.v"}, "string"]}, "then": ""},
        ],
        "default": "$field.v",
    }};
    let command = rawdoc! {
        "aggregate": &*view.collection,
        "pipeline": [
            {"$match": view.filter.clone()},
            {"$project": {"field": {"$objectToArray": "$$ROOT"}}},
            {"$unwind": "$field"},
            {"$group": {
                // Unlike a string, it is not subject to the collection's collation.
                "_id": {"name": {"$toHashedIndexKey": "$field.k"}, "type": {"$type": "$field.v"}},
                "name": {"$first": "$field.k"},
                "example": {"$first": example},
            }},
            {"$limit": 10 * FIELDS_MAX as i64},
        ],
        "cursor": {},
        "maxTimeMS": client.timeout_ms(),
    };
    let mut fields = BTreeMap::<String, Column>::new();
    let visit = |found: &RawDocument| {
        let (Ok(name), Ok(Some(example))) = (found.get_str("name"), found.get("example")) else {
            return;
        };
        let mode = if name == "_id" {
            BsonJsonMode::Plain
        } else {
            view.json_mode
        };
        if let Some(mut column) = column(name, example, mode) {
            // The example's subtype need not be that of the other documents.
            if column.kind == ColumnKind::Bytes {
                column.native = binary_type_name(BinarySubtype::Generic).into();
            }
            let known = fields.entry(name.to_owned()).or_insert(column.clone());
            *known = common_column(known, &column);
        }
    };
    let action = format!("listing the fields of `{}`", view.collection);
    client.for_each(command, &action, visit).await?;
    if fields.len() > FIELDS_MAX {
        let message = format!("its documents have more than {FIELDS_MAX} different fields");
        return Err(ConnectorError::new(ErrorKind::Invalid, message));
    }
    Ok(fields.into_values().collect())
}

/// Returns the column for a field that has the types of both.
fn common_column(one: &Column, other: &Column) -> Column {
    use ColumnKind::{Decimal, Float, Integer, Text};
    let kind = match (one.kind, other.kind) {
        _ if one == other => return one.clone(),
        (Integer, Integer) => Integer,
        (Integer | Float, Integer | Float) => Float,
        (Integer | Float | Decimal, Integer | Float | Decimal) => Decimal,
        _ => Text,
    };
    let mut column = Column::new(one.name.clone(), kind);
    column.dynamic = true;
    column
}

/// Only tables without a key, or with keys that sort alike, are read in the other ways.
fn unsupported<T>() -> Result<T, ConnectorError> {
    let message = "a collection can only be read by its IDs";
    Err(ConnectorError::new(ErrorKind::Internal, message))
}

#[async_trait]
impl TableScan for CollectionTable {
    fn description(&self) -> &TableDescription {
        &self.description
    }

    async fn read_range(
        &mut self,
        range: KeyRange<'_>,
        columns: &[usize],
        visitor: &mut dyn RowVisitor,
    ) -> Result<(), ConnectorError> {
        if range.until.is_some() {
            return unsupported();
        }
        let after = match range.after {
            Some(key) => self.resolve(key).await?,
            None => None,
        };
        let mut command = rawdoc! {
            "find": &*self.view.collection,
            "filter": self.view.filter.clone(),
            "limit": range.limit as i64 + 1,
        };
        order_by_id(&mut command, after.as_ref());
        let bounds = (after.as_ref(), range.limit);
        self.last = self.read(command, bounds, columns, visitor).await?;
        Ok(())
    }

    async fn read_keys(
        &mut self,
        keys: &[&RowKey],
        columns: &[usize],
        visitor: &mut dyn RowVisitor,
    ) -> Result<(), ConnectorError> {
        for keys in keys.chunks(KEYS_MAX) {
            let ids: RawArrayBuf = keys.iter().flat_map(|key| self.ids_of(key)).collect();
            let command = rawdoc! {
                "find": &*self.view.collection,
                "filter": {"$and": [{"_id": {"$in": ids}}, self.view.filter.clone()]},
            };
            self.read(command, (None, usize::MAX), columns, visitor)
                .await?;
        }
        Ok(())
    }

    async fn read_segment(
        &mut self,
        _: Option<i64>,
        _: &[usize],
        _: &mut dyn RowVisitor,
    ) -> Result<Option<i64>, ConnectorError> {
        unsupported()
    }

    async fn key_after(
        &mut self,
        _: Option<&RowKey>,
        _: usize,
    ) -> Result<Option<RowKey>, ConnectorError> {
        unsupported()
    }

    async fn checksum(
        &mut self,
        _: KeyRange<'_>,
        _: &[ChecksumColumn],
    ) -> Result<RangeChecksum, ConnectorError> {
        unsupported()
    }
}
