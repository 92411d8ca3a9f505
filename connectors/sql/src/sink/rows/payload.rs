//! Parses the fields of a payload into the cells of their columns.

use std::{borrow::Cow, fmt};

use hermod_sdk::{ColumnKind, Text};
use serde::de::{DeserializeSeed, Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;

use crate::sink::model::value::SqlRowCell;

/// The payload fields that are not mapped fields, each with its value as JSON text.
pub(crate) type ExtraFields<'a> = Vec<(Cow<'a, str>, &'a str)>;

/// A payload field that is known in advance.
#[derive(Clone, Debug)]
pub(crate) struct MappedField {
    pub(crate) name: Text,
    /// The index of its column, unless it is not written.
    pub(crate) column: Option<usize>,
    pub(crate) kind: ColumnKind,
    /// Whether its strings are documents for a JSON column.
    pub(crate) quotes_documents: bool,
}

impl MappedField {
    fn cell<'a>(&self, text: &'a str) -> SqlRowCell<'a> {
        if self.quotes_documents && text.starts_with('"') {
            SqlRowCell::QuotedDocument(text)
        } else {
            SqlRowCell::from_json(text, self.kind)
        }
    }
}

/// Parses a JSON object into `cells`, and returns its other fields.
pub(crate) fn parse_fields<'a>(
    fields: &[MappedField],
    body: &'a [u8],
    cells: &mut [SqlRowCell<'a>],
) -> Result<ExtraFields<'a>, String> {
    let mut extra_fields = ExtraFields::new();
    let visitor = RowCellsVisitor {
        fields,
        cells,
        extra_fields: &mut extra_fields,
    };
    // Checking the encoding once is faster than checking it for each name and value.
    let result = match std::str::from_utf8(body) {
        Ok(text) => visitor.read(serde_json::Deserializer::from_str(text)),
        Err(_) => visitor.read(serde_json::Deserializer::from_slice(body)),
    };
    result.map_err(|error| {
        let problem = if error.is_data() {
            "must be a JSON object for its fields to be mapped to columns"
        } else {
            "is not valid JSON"
        };
        format!(
            "payload {problem} (line {}, column {})",
            error.line(),
            error.column()
        )
    })?;
    Ok(extra_fields)
}

struct RowCellsVisitor<'m, 'a> {
    fields: &'m [MappedField],
    cells: &'m mut [SqlRowCell<'a>],
    extra_fields: &'m mut ExtraFields<'a>,
}

impl<'a> RowCellsVisitor<'_, 'a> {
    fn read(
        self,
        mut reader: serde_json::Deserializer<impl serde_json::de::Read<'a>>,
    ) -> serde_json::Result<()> {
        reader.deserialize_map(self)?;
        reader.end()
    }
}

impl<'a> Visitor<'a> for RowCellsVisitor<'_, 'a> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON object")
    }

    fn visit_map<A: MapAccess<'a>>(self, mut map: A) -> Result<(), A::Error> {
        // Fields usually arrive in row schema order.
        let mut next = 0;
        let fields = self.fields;
        while let Some(lookup) = map.next_key_seed(FieldNameSeed { fields, next })? {
            let value: &'a RawValue = map.next_value()?;
            match lookup {
                FieldLookupResult::Field(index) => {
                    next = index + 1;
                    if let Some(column) = fields[index].column {
                        self.cells[column] = fields[index].cell(value.get());
                    }
                }
                FieldLookupResult::Extra(name) => self.extra_fields.push((name, value.get())),
            }
        }
        Ok(())
    }
}

/// The result of looking up a payload key.
enum FieldLookupResult<'a> {
    /// The mapped field at this index.
    Field(usize),
    /// A key that is not a mapped field.
    Extra(Cow<'a, str>),
}

/// Looks up a field's index by name.
struct FieldNameSeed<'m> {
    fields: &'m [MappedField],
    next: usize,
}

impl<'a> DeserializeSeed<'a> for FieldNameSeed<'_> {
    type Value = FieldLookupResult<'a>;

    fn deserialize<D: Deserializer<'a>>(self, deserializer: D) -> Result<Self::Value, D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl<'a> Visitor<'a> for FieldNameSeed<'_> {
    type Value = FieldLookupResult<'a>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a field name")
    }

    fn visit_borrowed_str<E>(self, name: &'a str) -> Result<Self::Value, E> {
        let field = self.index_of(name).map(FieldLookupResult::Field);
        Ok(field.unwrap_or(FieldLookupResult::Extra(Cow::Borrowed(name))))
    }

    fn visit_str<E>(self, name: &str) -> Result<Self::Value, E> {
        let field = self.index_of(name).map(FieldLookupResult::Field);
        Ok(field.unwrap_or_else(|| FieldLookupResult::Extra(Cow::Owned(name.to_owned()))))
    }
}

impl FieldNameSeed<'_> {
    fn index_of(&self, name: &str) -> Option<usize> {
        let expected = self.fields.get(self.next);
        if expected.is_some_and(|field| *field.name == *name) {
            return Some(self.next);
        }
        self.fields.iter().position(|field| *field.name == *name)
    }
}
