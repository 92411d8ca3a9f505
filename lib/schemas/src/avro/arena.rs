//! An arena of a schema's types. Referring to types by index avoids name lookups and allows
//! recursive types.

use std::collections::HashMap;

use apache_avro::schema::{
    Alias, EnumSchema, InnerDecimalSchema, Name, RecordSchema, Schema, UuidSchema,
};
use serde_json::Value;

use super::{lenient::DEFAULT_ATTRIBUTE, temporal::AvroTimeUnit};
use crate::InvalidSchemaError;

/// The index of a type in the arena.
pub(super) type AvroTypeId = usize;

/// All types of a schema.
#[derive(Debug, Default)]
pub(super) struct AvroTypeArena {
    types: Vec<AvroType>,
    named: HashMap<String, AvroTypeId>,
}

#[derive(Debug)]
pub(super) enum AvroType {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
    Array(AvroTypeId),
    Map(AvroTypeId),
    Union(Vec<AvroTypeId>),
    Record(AvroRecordType),
    Enum(AvroEnumType),
    Fixed(AvroTypeName, usize),
    /// A decimal. `size` is its length in bytes if it is backed by `fixed`.
    Decimal {
        precision: usize,
        scale: u32,
        size: Option<usize>,
    },
    /// A decimal whose scale is stored with each value.
    BigDecimal,
    Uuid(UuidEncoding),
    Date,
    Time(AvroTimeUnit),
    Timestamp(AvroTimeUnit),
    /// A timestamp without a time zone.
    LocalTimestamp(AvroTimeUnit),
    Duration,
}

/// The underlying type of a UUID.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum UuidEncoding {
    String,
    Bytes,
    Fixed,
}

/// The name and aliases of a named type.
#[derive(Debug)]
pub(super) struct AvroTypeName {
    name: Name,
    aliases: Vec<Alias>,
}

#[derive(Debug)]
pub(super) struct AvroRecordType {
    pub(super) name: AvroTypeName,
    pub(super) fields: Vec<AvroRecordField>,
}

#[derive(Debug)]
pub(super) struct AvroRecordField {
    pub(super) name: String,
    pub(super) aliases: Vec<String>,
    /// The default value, as written in the schema.
    pub(super) default: Option<Value>,
    pub(super) type_id: AvroTypeId,
}

#[derive(Debug)]
pub(super) struct AvroEnumType {
    pub(super) name: AvroTypeName,
    pub(super) symbols: Vec<String>,
    pub(super) has_default: bool,
}

impl AvroRecordType {
    /// Finds the field that a reader's field refers to, by its name or an alias.
    pub(super) fn field_read_as(&self, reader: &AvroRecordField) -> Option<&AvroRecordField> {
        std::iter::once(&reader.name)
            .chain(&reader.aliases)
            .find_map(|name| self.fields.iter().find(|field| field.name == *name))
    }
}

impl AvroTypeName {
    fn new(name: &Name, aliases: Option<&Vec<Alias>>) -> Self {
        Self {
            name: name.clone(),
            aliases: aliases.cloned().unwrap_or_default(),
        }
    }

    /// Returns the name without its namespace.
    pub(super) fn short(&self) -> &str {
        self.name.name()
    }

    /// Returns the fully qualified name.
    pub(super) fn full(&self) -> String {
        self.name.fullname(None)
    }

    /// Returns whether data written with the other name can be read as this type.
    pub(super) fn matches_writer(&self, writer: &Self) -> bool {
        let writer = &writer.name;
        let mut aliases = self.aliases.iter();
        self.short() == writer.name() || aliases.any(|alias| alias.name() == writer.name())
    }
}

impl std::ops::Index<AvroTypeId> for AvroTypeArena {
    type Output = AvroType;

    fn index(&self, id: AvroTypeId) -> &AvroType {
        &self.types[id]
    }
}

impl AvroTypeArena {
    /// Returns whether a value can be encoded in zero bytes, or a single byte of input can produce
    /// a long name.
    pub(super) fn can_expand(&self) -> bool {
        const NAME_BYTES_MAX: usize = 128;
        let is_zero_width = |id: AvroTypeId| match &self[id] {
            AvroType::Null | AvroType::Fixed(_, 0) | AvroType::Decimal { size: Some(0), .. } => {
                true
            }
            AvroType::Record(record) => record.fields.is_empty(),
            _ => false,
        };
        self.types.iter().any(|avro_type| match avro_type {
            AvroType::Array(item) => is_zero_width(*item),
            AvroType::Record(record) => {
                let mut fields = record.fields.iter();
                fields
                    .any(|field| is_zero_width(field.type_id) || field.name.len() > NAME_BYTES_MAX)
            }
            AvroType::Enum(avro_type) => avro_type
                .symbols
                .iter()
                .any(|name| name.len() > NAME_BYTES_MAX),
            _ => false,
        })
    }

    /// Builds the arena from a schema and the schemas it references.
    pub(super) fn build(
        schema: &Schema,
        referenced: &[Schema],
    ) -> Result<(Self, AvroTypeId), InvalidSchemaError> {
        let mut types = Self::default();
        let mut by_name = HashMap::new();
        for named_schema in referenced {
            if let Some(name) = named_schema.name() {
                by_name.insert(name.fullname(None), named_schema);
            }
        }
        let root = types.add(schema, &by_name)?;
        Ok((types, root))
    }

    /// Removes the field defaults that `is_usable` rejects for their type.
    pub(super) fn retain_defaults(&mut self, is_usable: fn(&Self, AvroTypeId, &Value) -> bool) {
        for id in 0..self.types.len() {
            let AvroType::Record(record) = &self[id] else {
                continue;
            };
            let defaults: Vec<_> = record
                .fields
                .iter()
                .map(|field| {
                    field
                        .default
                        .clone()
                        .filter(|value| is_usable(self, field.type_id, value))
                })
                .collect();

            if let AvroType::Record(record) = &mut self.types[id] {
                for (field, default) in record.fields.iter_mut().zip(defaults) {
                    field.default = default;
                }
            }
        }
    }

    fn push(&mut self, avro_type: AvroType) -> AvroTypeId {
        self.types.push(avro_type);
        self.types.len() - 1
    }

    fn add(
        &mut self,
        schema: &Schema,
        referenced: &HashMap<String, &Schema>,
    ) -> Result<AvroTypeId, InvalidSchemaError> {
        if let Some(name) = schema.name()
            && let Some(id) = self.named.get(&name.fullname(None))
        {
            return Ok(*id);
        }
        let avro_type = match schema {
            Schema::Null => AvroType::Null,
            Schema::Boolean => AvroType::Boolean,
            Schema::Int => AvroType::Int,
            Schema::Long => AvroType::Long,
            Schema::Float => AvroType::Float,
            Schema::Double => AvroType::Double,
            Schema::Bytes => AvroType::Bytes,
            Schema::String => AvroType::String,
            Schema::Array(array) => AvroType::Array(self.add(&array.items, referenced)?),
            Schema::Map(map) => AvroType::Map(self.add(&map.types, referenced)?),
            Schema::Union(union) => {
                let branches = union.variants().iter();
                AvroType::Union(
                    branches
                        .map(|branch| self.add(branch, referenced))
                        .collect::<Result<_, _>>()?,
                )
            }
            Schema::Record(record) => return self.add_record(record, referenced),
            Schema::Enum(enum_schema) => AvroType::Enum(enum_type(enum_schema)),
            Schema::Fixed(fixed) => AvroType::Fixed(
                AvroTypeName::new(&fixed.name, fixed.aliases.as_ref()),
                fixed.size,
            ),
            Schema::Decimal(decimal) => AvroType::Decimal {
                precision: decimal.precision.get(),
                scale: u32::try_from(decimal.scale).unwrap_or(u32::MAX),
                size: match &decimal.inner {
                    InnerDecimalSchema::Bytes => None,
                    InnerDecimalSchema::Fixed(fixed) => Some(fixed.size),
                },
            },
            Schema::BigDecimal => AvroType::BigDecimal,
            Schema::Uuid(UuidSchema::String) => AvroType::Uuid(UuidEncoding::String),
            Schema::Uuid(UuidSchema::Bytes) => AvroType::Uuid(UuidEncoding::Bytes),
            Schema::Uuid(UuidSchema::Fixed(_)) => AvroType::Uuid(UuidEncoding::Fixed),
            Schema::Date => AvroType::Date,
            Schema::TimeMillis => AvroType::Time(AvroTimeUnit::Millis),
            Schema::TimeMicros => AvroType::Time(AvroTimeUnit::Micros),
            Schema::TimestampMillis => AvroType::Timestamp(AvroTimeUnit::Millis),
            Schema::TimestampMicros => AvroType::Timestamp(AvroTimeUnit::Micros),
            Schema::TimestampNanos => AvroType::Timestamp(AvroTimeUnit::Nanos),
            Schema::LocalTimestampMillis => AvroType::LocalTimestamp(AvroTimeUnit::Millis),
            Schema::LocalTimestampMicros => AvroType::LocalTimestamp(AvroTimeUnit::Micros),
            Schema::LocalTimestampNanos => AvroType::LocalTimestamp(AvroTimeUnit::Nanos),
            Schema::Duration(_) => AvroType::Duration,
            Schema::Ref { name } => {
                let name = name.fullname(None);
                let target = referenced.get(&name).copied();
                let missing =
                    || InvalidSchemaError::new(format!("references the undefined type `{name}`"));
                return self.add(target.ok_or_else(missing)?, referenced);
            }
        };
        let id = self.push(avro_type);
        if let Some(name) = schema.name() {
            self.named.insert(name.fullname(None), id);
        }
        Ok(id)
    }

    /// Adds a record. Its ID is assigned before its fields are added, because they may refer to it.
    fn add_record(
        &mut self,
        record: &RecordSchema,
        referenced: &HashMap<String, &Schema>,
    ) -> Result<AvroTypeId, InvalidSchemaError> {
        let id = self.push(AvroType::Null);
        self.named.insert(record.name.fullname(None), id);
        let fields = record.fields.iter().map(|field| {
            Ok(AvroRecordField {
                name: field.name.clone(),
                aliases: field.aliases.clone(),
                default: field.custom_attributes.get(DEFAULT_ATTRIBUTE).cloned(),
                type_id: self.add(&field.schema, referenced)?,
            })
        });
        let fields = fields.collect::<Result<_, InvalidSchemaError>>()?;
        self.types[id] = AvroType::Record(AvroRecordType {
            name: AvroTypeName::new(&record.name, record.aliases.as_ref()),
            fields,
        });
        Ok(id)
    }
}

fn enum_type(schema: &EnumSchema) -> AvroEnumType {
    AvroEnumType {
        name: AvroTypeName::new(&schema.name, schema.aliases.as_ref()),
        symbols: schema.symbols.clone(),
        has_default: schema.default.is_some(),
    }
}

impl AvroType {
    /// Returns the type's name as a union branch.
    pub(super) fn name(&self) -> String {
        match self {
            Self::Null => "null",
            Self::Boolean => "boolean",
            Self::Int | Self::Date | Self::Time(AvroTimeUnit::Millis) => "int",
            Self::Long | Self::Time(_) | Self::Timestamp(_) | Self::LocalTimestamp(_) => "long",
            Self::Float => "float",
            Self::Double => "double",
            Self::String | Self::Uuid(UuidEncoding::String) => "string",
            Self::Bytes | Self::Decimal { .. } | Self::BigDecimal | Self::Uuid(_) => "bytes",
            Self::Duration => "duration",
            Self::Array(_) => "array",
            Self::Map(_) => "map",
            Self::Union(_) => "union",
            Self::Record(record) => return record.name.full(),
            Self::Enum(enum_type) => return enum_type.name.full(),
            Self::Fixed(name, _) => return name.full(),
        }
        .to_owned()
    }
}
