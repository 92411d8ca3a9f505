//! Converts JSON to BSON, choosing for each value a type that represents it exactly.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use bson::{
    Binary, Bson, DateTime, Decimal128,
    oid::ObjectId,
    raw::{CStr, RawArrayBuf, RawBson, RawDocumentBuf},
    spec::BinarySubtype,
};
use hermod_sdk::{Column, ColumnKind, RowSchema, temporal};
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

/// Appends fields to a document. If `is_extended` is set, Extended JSON type annotations are
/// interpreted.
pub(crate) fn append_fields(
    document: &mut RawDocumentBuf,
    fields: &Map<String, Value>,
    schema: Option<&RowSchema>,
    is_extended: bool,
) -> Result<(), String> {
    let converter = JsonToBsonConverter::new(is_extended);
    let columns = schema.map_or(&[][..], RowSchema::columns);
    for (index, (name, value)) in fields.iter().enumerate() {
        // Fields usually arrive in column order.
        let column = columns.get(index).filter(|column| column.name == *name);
        let column = column.or_else(|| columns.iter().find(|column| column.name == *name));
        let value = match column {
            Some(column) => converter.convert_typed(value, column),
            None => converter.convert(value, 1),
        };
        document.append(
            field_name(name)?,
            value.map_err(|reason| format!("`{name}` {reason}"))?,
        );
    }
    Ok(())
}

/// Converts a single value in the same way as [`append_fields`].
pub(crate) fn to_bson(value: &Value, is_extended: bool) -> Result<RawBson, String> {
    JsonToBsonConverter::new(is_extended).convert(value, 1)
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
        return converter.convert_typed(&value, column);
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

    /// Converts a value using its column's type.
    fn convert_typed(&self, value: &Value, column: &Column) -> Result<RawBson, String> {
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
                document.append(field_name(name)?, member);
            }
            return Ok(document.into());
        }
        let typed = match value {
            Value::Number(number) => number_for_column(number.as_str(), column),
            Value::String(text) => string_for_column(text, column, self.role),
            _ => None,
        };
        // A workflow step may have replaced the value with one of another type.
        typed.map_or_else(|| self.convert(value, 1), Ok)
    }

    fn convert(&self, value: &Value, depth: usize) -> Result<RawBson, String> {
        if depth > NESTING_MAX {
            return Err(format!(
                "is nested more than {NESTING_MAX} levels deep, which MongoDB does not allow"
            ));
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
                    document.append(field_name(name)?, self.convert(item, depth + 1)?);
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
        ColumnKind::Instant => {
            let nanos = temporal::parse_instant(text)?;
            // A BSON date has only milliseconds.
            if role == ValueRole::Id && nanos % NANOS_PER_MILLI != 0 {
                return Some(temporal::format_instant(nanos).into());
            }
            let millis = nanos.div_euclid(NANOS_PER_MILLI);
            Some(DateTime::from_millis(i64::try_from(millis).ok()?).into())
        }
        // NaN and the infinities.
        ColumnKind::Float => text.parse::<f64>().ok().map(RawBson::Double),
        ColumnKind::Decimal => text.parse::<Decimal128>().ok().map(RawBson::Decimal128),
        ColumnKind::Other if column.native == OBJECT_ID => object_id(text).map(RawBson::ObjectId),
        _ => None,
    }
}

/// Converts a number to the smallest type that represents it exactly.
fn exact_number(text: &str) -> Result<RawBson, String> {
    let is_integer = !text.contains(['.', 'e', 'E']);
    if is_integer && text != "-0" {
        if let Ok(number) = text.parse::<i32>() {
            return Ok(number.into());
        }
        if let Ok(number) = text.parse::<i64>() {
            return Ok(number.into());
        }
    } else if let Ok(number) = text.parse::<f64>()
        && number.is_finite()
        && digits(text) == digits(&format!("{number:e}"))
    {
        return Ok(number.into());
    }
    let decimal = text.parse::<Decimal128>();
    decimal.map(RawBson::Decimal128).map_err(|_| {
        "is a number that no BSON type can represent exactly; decimals have at most 34 digits"
            .to_owned()
    })
}

/// Returns the significant digits of a number and the decimal exponent of the last one.
fn digits(text: &str) -> (String, i64) {
    let text = text.trim_start_matches('-');
    let (number, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let (integer, fraction) = number.split_once('.').unwrap_or((number, ""));
    let all_digits = format!("{integer}{fraction}");
    let significant = all_digits.trim_end_matches('0');
    let zeros = (all_digits.len() - significant.len()) as i64;
    let significant = significant.trim_start_matches('0').to_owned();
    if significant.is_empty() {
        return (significant, 0);
    }
    let exponent = exponent
        .trim_start_matches('+')
        .parse()
        .unwrap_or(i64::MAX / 2);
    (significant, exponent - fraction.len() as i64 + zeros)
}

#[cfg(test)]
mod tests;
