//! The types of a schema, each under a number, so that names need no lookup and types may hold themselves.

use std::collections::HashMap;

use apache_avro::schema::{
    Alias, EnumSchema, InnerDecimalSchema, Name, RecordSchema, Schema, UuidSchema,
};
use serde_json::Value;

use super::moment::Unit;
use crate::Flaw;

/// The number of a type.
pub(super) type Id = usize;

/// All types of a schema.
#[derive(Debug, Default)]
pub(super) struct Types {
    types: Vec<Type>,
    named: HashMap<String, Id>,
}

#[derive(Debug)]
pub(super) enum Type {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    Text,
    List(Id),
    Map(Id),
    Union(Vec<Id>),
    Record(Record),
    Enumeration(Enumeration),
    Fixed(Naming, usize),
    /// Of so many bytes, where it is fixed.
    Decimal {
        precision: usize,
        scale: u32,
        size: Option<usize>,
    },
    /// A decimal that says its own scale.
    BigDecimal,
    Uuid(UuidPlace),
    Date,
    Time(Unit),
    Instant(Unit),
    /// A day and time without a zone.
    DateTime(Unit),
    Duration,
}

/// What a UUID is written as.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum UuidPlace {
    Text,
    Bytes,
    Fixed,
}

/// What a type may be called.
#[derive(Debug)]
pub(super) struct Naming {
    name: Name,
    aliases: Vec<Alias>,
}

#[derive(Debug)]
pub(super) struct Record {
    pub(super) naming: Naming,
    pub(super) fields: Vec<Field>,
}

#[derive(Debug)]
pub(super) struct Field {
    pub(super) name: String,
    pub(super) aliases: Vec<String>,
    /// As the schema spells it.
    pub(super) default: Option<Value>,
    pub(super) of: Id,
}

#[derive(Debug)]
pub(super) struct Enumeration {
    pub(super) naming: Naming,
    pub(super) symbols: Vec<String>,
    pub(super) has_default: bool,
}

impl Naming {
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

    /// Returns the whole name.
    pub(super) fn full(&self) -> String {
        self.name.fullname(None)
    }

    /// Whether data of another type may be read as this one.
    pub(super) fn reads(&self, written: &Self) -> bool {
        let written = &written.name;
        let mut aliases = self.aliases.iter();
        self.short() == written.name() || aliases.any(|alias| alias.name() == written.name())
    }
}

impl std::ops::Index<Id> for Types {
    type Output = Type;

    fn index(&self, id: Id) -> &Type {
        &self.types[id]
    }
}

impl Types {
    /// Returns whether a value can take no input at all, or a long name is repeated for a single byte of it.
    pub(super) fn can_expand(&self) -> bool {
        const NAME_BYTES_MAX: usize = 128;
        let is_free = |id: Id| match &self[id] {
            Type::Null | Type::Fixed(_, 0) | Type::Decimal { size: Some(0), .. } => true,
            Type::Record(record) => record.fields.is_empty(),
            _ => false,
        };
        self.types.iter().any(|of| match of {
            Type::List(item) => is_free(*item),
            Type::Record(record) => {
                let mut fields = record.fields.iter();
                fields.any(|field| is_free(field.of) || field.name.len() > NAME_BYTES_MAX)
            }
            Type::Enumeration(of) => of.symbols.iter().any(|name| name.len() > NAME_BYTES_MAX),
            _ => false,
        })
    }

    /// Reads a schema, and those that it names.
    pub(super) fn read(schema: &Schema, others: &[Schema]) -> Result<(Self, Id), Flaw> {
        let mut types = Self::default();
        let mut known = HashMap::new();
        for other in others {
            if let Some(name) = other.name() {
                known.insert(name.fullname(None), other);
            }
        }
        let root = types.add(schema, &known)?;
        Ok((types, root))
    }

    fn push(&mut self, of: Type) -> Id {
        self.types.push(of);
        self.types.len() - 1
    }

    fn add(&mut self, schema: &Schema, others: &HashMap<String, &Schema>) -> Result<Id, Flaw> {
        if let Some(name) = schema.name()
            && let Some(id) = self.named.get(&name.fullname(None))
        {
            return Ok(*id);
        }
        let of = match schema {
            Schema::Null => Type::Null,
            Schema::Boolean => Type::Boolean,
            Schema::Int => Type::Int,
            Schema::Long => Type::Long,
            Schema::Float => Type::Float,
            Schema::Double => Type::Double,
            Schema::Bytes => Type::Bytes,
            Schema::String => Type::Text,
            Schema::Array(list) => Type::List(self.add(&list.items, others)?),
            Schema::Map(map) => Type::Map(self.add(&map.types, others)?),
            Schema::Union(union) => {
                let branches = union.variants().iter();
                Type::Union(
                    branches
                        .map(|one| self.add(one, others))
                        .collect::<Result<_, _>>()?,
                )
            }
            Schema::Record(record) => return self.add_record(record, others),
            Schema::Enum(words) => Type::Enumeration(enumeration(words)),
            Schema::Fixed(fixed) => {
                Type::Fixed(Naming::new(&fixed.name, fixed.aliases.as_ref()), fixed.size)
            }
            Schema::Decimal(decimal) => Type::Decimal {
                precision: decimal.precision.get(),
                scale: u32::try_from(decimal.scale).unwrap_or(u32::MAX),
                size: match &decimal.inner {
                    InnerDecimalSchema::Bytes => None,
                    InnerDecimalSchema::Fixed(fixed) => Some(fixed.size),
                },
            },
            Schema::BigDecimal => Type::BigDecimal,
            Schema::Uuid(UuidSchema::String) => Type::Uuid(UuidPlace::Text),
            Schema::Uuid(UuidSchema::Bytes) => Type::Uuid(UuidPlace::Bytes),
            Schema::Uuid(UuidSchema::Fixed(_)) => Type::Uuid(UuidPlace::Fixed),
            Schema::Date => Type::Date,
            Schema::TimeMillis => Type::Time(Unit::Millis),
            Schema::TimeMicros => Type::Time(Unit::Micros),
            Schema::TimestampMillis => Type::Instant(Unit::Millis),
            Schema::TimestampMicros => Type::Instant(Unit::Micros),
            Schema::TimestampNanos => Type::Instant(Unit::Nanos),
            Schema::LocalTimestampMillis => Type::DateTime(Unit::Millis),
            Schema::LocalTimestampMicros => Type::DateTime(Unit::Micros),
            Schema::LocalTimestampNanos => Type::DateTime(Unit::Nanos),
            Schema::Duration(_) => Type::Duration,
            Schema::Ref { name } => {
                let name = name.fullname(None);
                let other = others.get(&name).copied();
                let missing = || Flaw::new(format!("names a type `{name}` that is not there"));
                return self.add(other.ok_or_else(missing)?, others);
            }
        };
        let id = self.push(of);
        if let Some(name) = schema.name() {
            self.named.insert(name.fullname(None), id);
        }
        Ok(id)
    }

    /// Adds a record; it has its number before its fields do, for they may hold it.
    fn add_record(
        &mut self,
        record: &RecordSchema,
        others: &HashMap<String, &Schema>,
    ) -> Result<Id, Flaw> {
        let id = self.push(Type::Null);
        self.named.insert(record.name.fullname(None), id);
        let fields = record.fields.iter().map(|field| {
            Ok(Field {
                name: field.name.clone(),
                aliases: field.aliases.clone(),
                default: field.default.clone(),
                of: self.add(&field.schema, others)?,
            })
        });
        let fields = fields.collect::<Result<_, Flaw>>()?;
        self.types[id] = Type::Record(Record {
            naming: Naming::new(&record.name, record.aliases.as_ref()),
            fields,
        });
        Ok(id)
    }
}

fn enumeration(words: &EnumSchema) -> Enumeration {
    Enumeration {
        naming: Naming::new(&words.name, words.aliases.as_ref()),
        symbols: words.symbols.clone(),
        has_default: words.default.is_some(),
    }
}

impl Type {
    /// Returns what a branch of a union is called.
    pub(super) fn name(&self) -> String {
        match self {
            Self::Null => "null",
            Self::Boolean => "boolean",
            Self::Int | Self::Date | Self::Time(Unit::Millis) => "int",
            Self::Long | Self::Time(_) | Self::Instant(_) | Self::DateTime(_) => "long",
            Self::Float => "float",
            Self::Double => "double",
            Self::Text | Self::Uuid(UuidPlace::Text) => "string",
            Self::Bytes | Self::Decimal { .. } | Self::BigDecimal | Self::Uuid(_) => "bytes",
            Self::Duration => "duration",
            Self::List(_) => "array",
            Self::Map(_) => "map",
            Self::Union(_) => "union",
            Self::Record(record) => return record.naming.full(),
            Self::Enumeration(words) => return words.naming.full(),
            Self::Fixed(naming, _) => return naming.full(),
        }
        .to_owned()
    }
}
