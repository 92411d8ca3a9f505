//! Row schemas, which describe the columns behind a JSON payload.

use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::{RowOrigin, Text};

/// The columns of a table's rows, in table order.
///
/// It carries type information that JSON lacks, such as that a string is base64-encoded bytes or
/// that a number is a decimal with scale 2. All rows of a table share one schema, and stored rows
/// refer to it by ID.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RowSchema {
    id: u64,
    layout_id: u64,
    columns: Vec<Column>,
    origin: Option<RowOrigin>,
}

impl RowSchema {
    /// Creates a row schema that states no origin. Sources use [`with_origin`](Self::with_origin).
    pub fn new(columns: Vec<Column>) -> Arc<Self> {
        Self::with_origin(columns, None)
    }

    /// Creates a row schema that states where its rows come from.
    pub fn with_origin(columns: Vec<Column>, origin: impl Into<Option<RowOrigin>>) -> Arc<Self> {
        let origin = origin.into();
        let columns_id = json_fingerprint(&columns);
        let has_key_details = columns
            .iter()
            .any(|column| column.ignores_case || column.key_position.is_some());
        let layout_id = if has_key_details {
            json_fingerprint(&columns.iter().map(Column::layout).collect::<Vec<_>>())
        } else {
            columns_id
        };

        Arc::new(Self {
            id: columns_id ^ origin.as_ref().map_or(0, json_fingerprint),
            layout_id,
            columns,
            origin,
        })
    }

    /// Returns the schema's ID. Equal schemas have the same ID in every process.
    pub fn id(&self) -> u64 {
        self.id
    }

    /// Returns an ID of the [layouts](Column::layout) of the columns alone. Every version computes
    /// the same one for a table, so it is the one to store in a position.
    pub fn layout_id(&self) -> u64 {
        self.layout_id
    }

    /// Returns the origin that the source stated. Sinks use [`crate::Message::origin`].
    pub fn origin(&self) -> Option<RowOrigin> {
        self.origin
    }

    /// Returns the columns in table order.
    pub fn columns(&self) -> &[Column] {
        &self.columns
    }

    /// Looks up a column by name.
    pub fn column(&self, name: &str) -> Option<&Column> {
        self.columns.iter().find(|column| column.name == name)
    }

    /// Returns the key columns in table order. Empty if the table has no key.
    pub fn key(&self) -> impl Iterator<Item = &Column> {
        self.columns.iter().filter(|column| column.key)
    }
}

/// A schema is stored as an array of columns, of which the first carries the origin. Earlier
/// versions ignore it there.
#[derive(Serialize, Deserialize)]
struct StoredColumn<C> {
    #[serde(flatten)]
    column: C,
    #[serde(skip_serializing_if = "Option::is_none")]
    origin: Option<RowOrigin>,
}

impl Serialize for RowSchema {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut origin = self.origin;
        serializer.collect_seq(self.columns.iter().map(|column| StoredColumn {
            column,
            origin: origin.take(),
        }))
    }
}

/// Deserializes the columns and recomputes the ID.
impl<'de> Deserialize<'de> for RowSchema {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let stored = Vec::<StoredColumn<Column>>::deserialize(deserializer)?;
        let origin = stored.first().and_then(|first| first.origin);
        let columns = stored.into_iter().map(|stored| stored.column).collect();
        Ok(Arc::unwrap_or_clone(Self::with_origin(columns, origin)))
    }
}

/// One column of a [`RowSchema`].
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct Column {
    /// The column name, as in the database.
    pub name: Text,
    /// The column's type, which determines its JSON representation.
    pub kind: ColumnKind,
    /// Whether the column holds arrays of that type, possibly nested.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub list: bool,
    /// Whether the column is part of the key.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub key: bool,
    /// Whether the column is nullable.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub nullable: bool,
    /// Maximum size: characters for text, bytes for [`Bytes`](ColumnKind::Bytes), bits for
    /// integers, digits for decimals, and fractional-second digits for times. Absent if unlimited
    /// or unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size: Option<u32>,
    /// Number of digits after the decimal point.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scale: Option<i32>,
    /// The database's own type name, such as `numeric(12,2)`.
    #[serde(default, skip_serializing_if = "str::is_empty")]
    pub native: Text,
    /// The fields of a [`Json`](ColumnKind::Json) column whose values are structs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<Column>,
    /// Whether the type is that of this row's value, in a store without a schema. Another row may
    /// need a wider type. A row with such a column is a whole document: it has no other fields.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dynamic: bool,
    /// The column's position in the key, from 0. Absent if the key is in table order.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key_position: Option<u16>,
    /// Whether the source treats values of this key column as equal if they differ only in case.
    /// Sinks use [`crate::Message::key_ignores_case`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ignores_case: bool,
}

impl Column {
    /// Creates a nullable column that is not part of the key.
    pub fn new(name: impl Into<Text>, kind: ColumnKind) -> Self {
        Self {
            name: name.into(),
            kind,
            list: false,
            key: false,
            nullable: true,
            size: None,
            scale: None,
            native: Text::new(),
            fields: Vec::new(),
            dynamic: false,
            key_position: None,
            ignores_case: false,
        }
    }

    /// Returns the column without the order and the case rule of its key, which affect no value.
    #[must_use]
    pub fn layout(&self) -> Self {
        Self {
            key_position: None,
            ignores_case: false,
            ..self.clone()
        }
    }

    /// Records the order of the key columns. Does nothing unless `names` has all of them.
    pub fn set_key_order(columns: &mut [Self], names: &[impl AsRef<str>]) {
        let positions: Option<Vec<usize>> = columns
            .iter()
            .filter(|column| column.key)
            .map(|column| names.iter().position(|name| name.as_ref() == &*column.name))
            .collect();
        let positions = positions.filter(|positions| !positions.is_sorted());

        let key = columns.iter_mut().filter(|column| column.key);
        for (column, position) in key.zip(positions.unwrap_or_default()) {
            column.key_position = u16::try_from(position).ok();
        }
    }

    /// Returns the key columns in the order of the source's key. Any that were added come last.
    pub fn ordered_key(columns: &[Self]) -> Vec<&Self> {
        let mut key: Vec<_> = columns.iter().filter(|column| column.key).collect();
        key.sort_by_key(|column| column.key_position.unwrap_or(u16::MAX));
        key
    }
}

/// The type of a column. Each type has one JSON representation; NULL is `null`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ColumnKind {
    /// `true`, `false`.
    Boolean,
    /// A signed integer: `-12`.
    Integer,
    /// An unsigned integer: `18446744073709551615`.
    Unsigned,
    /// An exact decimal with the scale that the database reports: `12.50`. NaN and infinities are
    /// strings: `"NaN"`.
    Decimal,
    /// A binary floating-point number in its shortest round-trip form: `0.1`; `"NaN"`,
    /// `"Infinity"`, `"-Infinity"`.
    Float,
    /// Text.
    Text,
    /// Bytes, as a base64 string.
    Bytes,
    /// A calendar date: `"2026-12-20"`. Nonstandard dates use the database's notation:
    /// `"infinity"`, `"0044-03-15 BC"`, `"0000-00-00"`.
    Date,
    /// A time of day without a time zone: `"23:59:59.5"`, also `"24:00:00"` and `"-838:59:59"`.
    Time,
    /// A time of day with a UTC offset: `"10:00:00+05:30"`.
    TimeOffset,
    /// A timestamp without a time zone: `"2026-12-20T10:00:00.25"`. Nonstandard values are written
    /// as for [`Date`](Self::Date).
    DateTime,
    /// A timestamp in UTC: `"2026-12-20T10:00:00.25Z"`. Nonstandard values are written as for
    /// [`Date`](Self::Date).
    Instant,
    /// An interval, in the database's notation.
    Interval,
    /// A JSON value, as stored.
    Json,
    /// A UUID, in lowercase with hyphens.
    Uuid,
    /// Any other type, in the database's text representation.
    Other,
}

fn json_fingerprint<T: Serialize>(value: &T) -> u64 {
    // Schemas consist of strings, numbers and enum names, so serialization cannot fail.
    fingerprint(&serde_json::to_vec(value).unwrap_or_default())
}

/// Returns a hash of the bytes that is stable across processes and versions. It is not
/// collision-resistant.
pub fn fingerprint(bytes: &[u8]) -> u64 {
    // 64-bit FNV-1a. The standard library's hashers do not guarantee stable output.
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stated_facts_round_trip_and_leave_the_layout_id_unchanged() {
        let mut columns = ["id", "tenant"].map(|name| Column::new(name, ColumnKind::Decimal));
        for column in &mut columns {
            column.key = true;
            column.size = Some(9);
            column.scale = Some(-2);
        }
        let plain = RowSchema::new(columns.to_vec());
        Column::set_key_order(&mut columns, &["tenant", "id"]);
        columns[0].ignores_case = true;
        let stated = RowSchema::with_origin(columns.to_vec(), RowOrigin::RECORD);

        assert_eq!(Column::ordered_key(&columns)[0].name, "tenant");
        assert_ne!(stated.id(), plain.id());
        assert_eq!(stated.layout_id(), plain.id());

        let text = serde_json::to_string(&*stated).unwrap();
        assert_eq!(serde_json::from_str::<RowSchema>(&text).unwrap(), *stated);
        // This is how earlier versions read it.
        assert_eq!(serde_json::from_str::<Vec<Column>>(&text).unwrap(), columns);

        let event = crate::TableEvent::schema_change(&stated);
        let text = serde_json::to_string(&event).unwrap();
        assert_eq!(event, serde_json::from_str(&text).unwrap());
    }

    #[test]
    fn row_schema_round_trips_with_stable_id() {
        let mut id = Column::new("id", ColumnKind::Integer);
        id.key = true;
        id.nullable = false;
        id.size = Some(64);
        id.native = "bigint".into();
        let row_schema = RowSchema::new(vec![id, Column::new("note", ColumnKind::Text)]);
        let text = serde_json::to_string(&*row_schema).unwrap();
        assert_eq!(
            text,
            r#"[{"name":"id","kind":"integer","key":true,"size":64,"native":"bigint"},{"name":"note","kind":"text","nullable":true}]"#
        );
        let decoded: RowSchema = serde_json::from_str(&text).unwrap();
        assert_eq!(decoded, *row_schema);
        // Stored rows refer to their schema by this ID.
        assert_eq!(decoded.id(), 12_857_527_311_922_926_926);
    }
}
