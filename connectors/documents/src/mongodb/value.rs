//! Converts JSON to BSON, choosing for each value a type that represents it exactly.

use std::{fmt, sync::Arc};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use bson::{
    Binary, Bson, DateTime, Decimal128,
    oid::ObjectId,
    raw::{CStr, RawArrayBuf, RawBson, RawDocumentBuf},
    spec::BinarySubtype,
};
use hermod_connectors_kit::value::{
    Conversion, Domain, ExactValue, Misfit, SourceType, SourceValue, TimestampDomain,
    UnsupportedValuePolicy,
};
use hermod_sdk::{
    Column, ColumnKind, Decimal, RowSchema, exact_double, scan::ValueReplacement, temporal,
};
use serde_json::{Map, Value};

/// The native type name of an ObjectId in a row schema.
pub(crate) const OBJECT_ID: &str = "objectId";

/// The native type name of a 32-bit integer in the schema of a document.
pub(crate) const INT32: &str = "int";

/// The native type name of a document ID whose text is its Extended JSON.
pub(crate) const EXTENDED_JSON: &str = "bson";

const NANOS_PER_MILLI: i128 = 1_000_000;

/// Maximum nesting depth of arrays and objects that the server accepts.
///
/// Source: "MongoDB Limits and Thresholds" in the MongoDB manual.
const NESTING_MAX: usize = 100;

/// The most significant digits of a `decimal`.
const DECIMAL_DIGITS_MAX: i128 = 34;

/// Why a value has no BSON form.
#[derive(Debug)]
enum ConversionError {
    LongNumber,
    FineTimestamp,
    TooDeep,
    FieldName,
}

impl fmt::Display for ConversionError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::LongNumber => write!(
                f,
                "is a number that no BSON type can represent exactly; decimals have at most 34 digits"
            ),
            Self::FineTimestamp => write!(
                f,
                "is a timestamp that is finer than the milliseconds of a BSON date"
            ),
            Self::TooDeep => write!(
                f,
                "is nested more than {NESTING_MAX} levels deep, which MongoDB does not allow"
            ),
            Self::FieldName => write!(
                f,
                "has a field name with the character U+0000, which MongoDB does not allow"
            ),
        }
    }
}

impl From<ConversionError> for String {
    fn from(error: ConversionError) -> Self {
        format!("a value {error}")
    }
}

/// Appends fields to a document, and describes each value that `policy` has replaced. If
/// `is_extended` is set, Extended JSON type annotations are interpreted.
pub(crate) fn append_fields(
    document: &mut RawDocumentBuf,
    fields: &Map<String, Value>,
    schema: Option<&RowSchema>,
    is_extended: bool,
    policy: Option<UnsupportedValuePolicy>,
) -> Result<Vec<String>, String> {
    let mut replaced = Vec::new();
    let converter = JsonToBsonConverter::new(is_extended);
    let columns = schema.map_or(&[][..], RowSchema::columns);
    for (index, (name, value)) in fields.iter().enumerate() {
        // Fields usually arrive in column order.
        let column = columns.get(index).filter(|column| column.name == *name);
        let column = column.or_else(|| columns.iter().find(|column| column.name == *name));
        let bson = converter.convert_field(value, column).or_else(|error| {
            let Some(other) = converter.replacement(value, column, &error, policy) else {
                return Err(error);
            };
            let outcome = if other.is_null() {
                "replaced with null"
            } else {
                "rounded"
            };
            replaced.push(format!("field `{name}` {error}, so it was {outcome}"));
            converter.convert_field(&other, column)
        });
        document.append(
            field_name(name)?,
            bson.map_err(|error| format!("`{name}` {error}"))?,
        );
    }
    Ok(replaced)
}

/// Returns the function that tells a verification which replacements to expect in a column.
pub(crate) fn replacements(column: Column, policy: UnsupportedValuePolicy) -> ValueReplacement {
    Arc::new(move |json| {
        let converter = JsonToBsonConverter::new(false);
        let value = hermod_sdk::parse_json(json.as_bytes()).ok()?;
        let error = converter.convert_typed(&value, &column).err()?;
        let other = converter.replacement(&value, Some(&column), &error, Some(policy))?;
        Some(if other.is_null() {
            String::new()
        } else {
            other.to_string()
        })
    })
}

/// Cuts the timestamps within a value to milliseconds and, on request, rounds its numbers.
fn round(value: &mut Value, column: Option<&Column>, rounds_numbers: bool) -> Option<()> {
    match value {
        Value::Array(items) => {
            for item in items {
                round(item, column, rounds_numbers);
            }
        }
        Value::Object(members) => {
            for (name, member) in members {
                let field = column
                    .and_then(|column| column.fields.iter().find(|field| field.name == *name));
                round(member, field, rounds_numbers);
            }
        }
        Value::String(text) if column?.kind == ColumnKind::Instant => {
            *text = admit_date(text, column?, Conversion::Rounding)
                .ok()?
                .text()
                .into_owned();
        }
        Value::Number(number) if rounds_numbers && exact_number(number.as_str()).is_err() => {
            let decimal = Decimal::parse(number.as_str())?;
            let scale = i32::try_from(DECIMAL_DIGITS_MAX - decimal.magnitude()?).ok()?;
            *number = hermod_sdk::parse_number(&decimal.rounded(scale)?)?;
        }
        _ => {}
    }
    Some(())
}

fn admit_date<'a>(
    text: &'a str,
    column: &Column,
    conversion: Conversion,
) -> Result<ExactValue<'a>, Misfit> {
    let domain = Domain::Timestamp(TimestampDomain {
        truncates: true,
        ..TimestampDomain::new(Some(3))
    });
    domain.admit(
        SourceValue::Text(text),
        SourceType::of(column).with_conversion(conversion),
    )
}

/// Converts a single value in the same way as [`append_fields`].
pub(crate) fn to_bson(value: &Value, is_extended: bool) -> Result<RawBson, String> {
    Ok(JsonToBsonConverter::new(is_extended).convert(value, 1)?)
}

/// Validates a BSON field name.
pub(crate) fn field_name(name: &str) -> Result<&CStr, String> {
    <&CStr>::try_from(name).map_err(|_| {
        "a field name contains the character U+0000, which MongoDB does not allow".to_owned()
    })
}

/// Returns the native type name of binary data: `binData`, or `binData(3)` for subtype 3.
pub(crate) fn binary_type_name(subtype: BinarySubtype) -> String {
    match u8::from(subtype) {
        0 => "binData".to_owned(),
        number => format!("binData({number})"),
    }
}

/// Returns the subtype of a binary column, unless it is the generic one.
fn binary_subtype(column: &Column) -> Option<BinarySubtype> {
    let number = column.native.strip_prefix("binData(")?.strip_suffix(')')?;
    number.parse::<u8>().ok().map(BinarySubtype::from)
}

/// Converts the text of a key to a document ID, using the types of the key columns. Different keys
/// get different IDs (I12).
pub(crate) fn id_from_key(text: &str, schema: &RowSchema) -> Result<RawBson, String> {
    convert_key(text, schema, ValueRole::Id)
}

/// Returns the ID that versions before 0.3.0 gave a key, if its types allow that to be another.
pub(crate) fn legacy_id_from_key(text: &str, schema: &RowSchema) -> Option<RawBson> {
    let may_differ = schema.key().any(|column| {
        column.kind == ColumnKind::Instant
            || column.native == EXTENDED_JSON
            || binary_subtype(column).is_some()
    });
    if !may_differ {
        return None;
    }
    convert_key(text, schema, ValueRole::LegacyId).ok()
}

fn convert_key(text: &str, schema: &RowSchema, role: ValueRole) -> Result<RawBson, String> {
    let converter = JsonToBsonConverter {
        is_extended: false,
        role,
    };
    let columns: Vec<&Column> = schema.key().collect();
    if let [column] = columns[..] {
        let is_extended = role == ValueRole::Id && column.native == EXTENDED_JSON;
        if (column.kind == ColumnKind::Json || is_extended)
            && let Ok(value) = hermod_sdk::parse_json(text.as_bytes())
        {
            return to_bson(&value, true);
        }
        // A single-column key is the value's text, without JSON quotes.
        let is_number = matches!(
            column.kind,
            ColumnKind::Integer | ColumnKind::Unsigned | ColumnKind::Decimal | ColumnKind::Float
        );
        let value = match hermod_sdk::parse_number(text).filter(|_| is_number) {
            Some(number) => Value::Number(number),
            None => Value::String(text.to_owned()),
        };
        return Ok(converter.convert_typed(&value, column)?);
    }
    let values: Option<Vec<Value>> =
        hermod_sdk::parse_json(text.as_bytes())
            .ok()
            .and_then(|value| match value {
                Value::Array(values) if values.len() == columns.len() => Some(values),
                _ => None,
            });
    let Some(values) = values.filter(|values| !values.is_empty()) else {
        return Ok(text.into());
    };
    let mut id = RawDocumentBuf::new();
    for (column, value) in columns.iter().zip(values) {
        id.append(
            field_name(&column.name)?,
            converter.convert_typed(&value, column)?,
        );
    }
    Ok(id.into())
}

/// Parses an ObjectId, if the text is one.
pub(crate) fn object_id(text: &str) -> Option<ObjectId> {
    ObjectId::parse_str(text).ok()
}

/// What a value is converted for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ValueRole {
    Field,
    Id,
    LegacyId,
}

struct JsonToBsonConverter {
    is_extended: bool,
    role: ValueRole,
}

impl JsonToBsonConverter {
    fn new(is_extended: bool) -> Self {
        Self {
            is_extended,
            role: ValueRole::Field,
        }
    }

    fn convert_field(
        &self,
        value: &Value,
        column: Option<&Column>,
    ) -> Result<RawBson, ConversionError> {
        column.map_or_else(
            || self.convert(value, 1),
            |column| self.convert_typed(value, column),
        )
    }

    /// Returns what is written in place of a value that has no BSON form. Without a policy, only
    /// timestamps are replaced.
    fn replacement(
        &self,
        value: &Value,
        column: Option<&Column>,
        error: &ConversionError,
        policy: Option<UnsupportedValuePolicy>,
    ) -> Option<Value> {
        let null = column
            .is_none_or(|column| !column.key)
            .then_some(Value::Null);
        match (policy, error) {
            (Some(UnsupportedValuePolicy::SetNull), _) => null,
            (Some(UnsupportedValuePolicy::Coerce | UnsupportedValuePolicy::DropNul), _)
            | (None, ConversionError::FineTimestamp) => {
                let mut rounded = value.clone();
                round(&mut rounded, column, policy.is_some());
                if policy.is_none() || self.convert_field(&rounded, column).is_ok() {
                    Some(rounded)
                } else {
                    null
                }
            }
            _ => None,
        }
    }

    /// Converts a timestamp, unless it is one like `infinity` that stays a string.
    fn date(&self, text: &str, column: &Column) -> Result<Option<RawBson>, ConversionError> {
        let conversion = if self.role == ValueRole::LegacyId {
            Conversion::Rounding
        } else {
            Conversion::None
        };
        match admit_date(text, column, conversion) {
            Ok(ExactValue::Timestamp(nanos)) => Ok(i64::try_from(nanos / NANOS_PER_MILLI)
                .ok()
                .map(|millis| DateTime::from_millis(millis).into())),
            Err(Misfit::Precision) if self.role == ValueRole::Field => {
                Err(ConversionError::FineTimestamp)
            }
            _ => {
                Ok(temporal::parse_instant(text)
                    .map(|nanos| temporal::format_instant(nanos).into()))
            }
        }
    }

    /// Converts a value using its column's type.
    fn convert_typed(&self, value: &Value, column: &Column) -> Result<RawBson, ConversionError> {
        if let (Value::Array(items), true) = (value, column.list) {
            let mut array = RawArrayBuf::new();
            for item in items {
                array.push(self.convert_typed(item, column)?);
            }
            return Ok(array.into());
        }
        if let (Value::Object(members), false) = (value, column.fields.is_empty()) {
            let mut document = RawDocumentBuf::new();
            for (name, member) in members {
                let member = match column.fields.iter().find(|field| field.name == *name) {
                    Some(field) => self.convert_typed(member, field)?,
                    None => self.convert(member, 2)?,
                };
                document.append(
                    field_name(name).or(Err(ConversionError::FieldName))?,
                    member,
                );
            }
            return Ok(document.into());
        }
        let typed = match value {
            Value::Number(number) => number_for_column(number.as_str(), column),
            Value::String(text) if column.kind == ColumnKind::Instant => self.date(text, column)?,
            Value::String(text) => string_for_column(text, column, self.role),
            _ => None,
        };
        // A workflow step may have replaced the value with one of another type.
        typed.map_or_else(|| self.convert(value, 1), Ok)
    }

    fn convert(&self, value: &Value, depth: usize) -> Result<RawBson, ConversionError> {
        if depth > NESTING_MAX {
            return Err(ConversionError::TooDeep);
        }
        Ok(match value {
            Value::Null => RawBson::Null,
            Value::Bool(flag) => (*flag).into(),
            Value::Number(number) => exact_number(number.as_str())?,
            Value::String(text) => text.as_str().into(),
            Value::Array(items) => {
                let mut array = RawArrayBuf::new();
                for item in items {
                    array.push(self.convert(item, depth + 1)?);
                }
                array.into()
            }
            Value::Object(fields) => {
                if self.is_extended
                    && let Some(value) = extended(fields)
                {
                    return Ok(value);
                }
                let mut document = RawDocumentBuf::new();
                for (name, item) in fields {
                    document.append(
                        field_name(name).or(Err(ConversionError::FieldName))?,
                        self.convert(item, depth + 1)?,
                    );
                }
                document.into()
            }
        })
    }
}

/// Converts an Extended JSON object that represents a BSON-only type, such as `{"$oid": "…"}`.
fn extended(fields: &Map<String, Value>) -> Option<RawBson> {
    if !fields.keys().next()?.starts_with('$') {
        return None;
    }
    match Bson::try_from(fields.clone()).ok()? {
        Bson::Document(_) => None,
        value => value.try_into().ok(),
    }
}

/// Converts a number using its column's type.
fn number_for_column(text: &str, column: &Column) -> Option<RawBson> {
    match column.kind {
        ColumnKind::Float => text.parse::<f64>().ok().map(RawBson::Double),
        ColumnKind::Decimal => text.parse::<Decimal128>().ok().map(RawBson::Decimal128),
        // Use the same type for all rows of a table.
        ColumnKind::Integer | ColumnKind::Unsigned => {
            let sign = u32::from(column.kind == ColumnKind::Integer);
            let is_small = column.size.is_some_and(|bits| bits < 32 + sign)
                || (column.dynamic && column.native == INT32);
            let number = text.parse::<i64>().ok().filter(|_| !is_small);
            number.map(RawBson::Int64)
        }
        _ => None,
    }
}

/// Converts a string using its column's type.
fn string_for_column(text: &str, column: &Column, role: ValueRole) -> Option<RawBson> {
    let binary = |subtype, bytes| RawBson::Binary(Binary { subtype, bytes });
    match column.kind {
        ColumnKind::Bytes => {
            let bytes = BASE64_STANDARD.decode(text).ok()?;
            let subtype = binary_subtype(column).filter(|_| role != ValueRole::LegacyId);
            Some(binary(subtype.unwrap_or(BinarySubtype::Generic), bytes))
        }
        ColumnKind::Uuid => {
            let bytes = bson::Uuid::parse_str(text).ok()?.bytes().to_vec();
            Some(binary(BinarySubtype::Uuid, bytes))
        }
        // NaN and the infinities.
        ColumnKind::Float => text.parse::<f64>().ok().map(RawBson::Double),
        ColumnKind::Decimal => text.parse::<Decimal128>().ok().map(RawBson::Decimal128),
        ColumnKind::Other if column.native == OBJECT_ID => object_id(text).map(RawBson::ObjectId),
        _ => None,
    }
}

/// Converts a number to the smallest type that represents it exactly.
fn exact_number(text: &str) -> Result<RawBson, ConversionError> {
    let is_integer = !text.contains(['.', 'e', 'E']);
    if is_integer && text != "-0" {
        if let Ok(number) = text.parse::<i32>() {
            return Ok(number.into());
        }
        if let Ok(number) = text.parse::<i64>() {
            return Ok(number.into());
        }
    } else if let Some(number) = exact_double(text) {
        return Ok(number.into());
    }
    text.parse()
        .map(RawBson::Decimal128)
        .or(Err(ConversionError::LongNumber))
}

#[cfg(test)]
mod tests;
