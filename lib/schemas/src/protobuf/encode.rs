//! Converts JSON to a Protobuf message. Numbers are never rounded and fields are never dropped: any
//! mismatch is reported.

use std::{collections::HashMap, str::FromStr};

use base64::{
    Engine as _, alphabet,
    engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig},
};
use hermod_sdk::{Decimal, NESTING_MAX, exact_double, exact_float};
use prost::Message as _;
use prost_reflect::{
    DynamicMessage, ExtensionDescriptor, FieldDescriptor, Kind, MapKey, MessageDescriptor,
    Value as Field,
};
use serde_json::{Map, Number, Value};

use super::{UNKNOWN_FIELDS_KEY, any};
use crate::SchemaViolation;

/// Accepts base64 with or without padding, as ProtoJSON does.
const LENIENT: GeneralPurposeConfig =
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent);
const STANDARD: GeneralPurpose = GeneralPurpose::new(&alphabet::STANDARD, LENIENT);
const URL_SAFE: GeneralPurpose = GeneralPurpose::new(&alphabet::URL_SAFE, LENIENT);

/// Builds a message from a document.
pub(super) fn message(
    descriptor: &MessageDescriptor,
    document: &Value,
    depth: usize,
) -> Result<DynamicMessage, SchemaViolation> {
    partial_message(descriptor, document, depth, &[])
}

/// Like [`message`], but the `omitted` fields are not required.
pub(super) fn partial_message(
    descriptor: &MessageDescriptor,
    document: &Value,
    depth: usize,
    omitted: &[&str],
) -> Result<DynamicMessage, SchemaViolation> {
    if depth > NESTING_MAX {
        return Err(SchemaViolation::new("is too deeply nested to validate"));
    }
    if descriptor.full_name() == any::NAME {
        return encode_any(descriptor, document, depth);
    }
    if descriptor.package_name() == "google.protobuf" {
        return encode_well_known(descriptor, document);
    }
    let Value::Object(fields) = document else {
        return Err(SchemaViolation::type_mismatch(document, "an object"));
    };
    let mut message = DynamicMessage::new(descriptor.clone());
    for (name, value) in fields {
        if name == UNKNOWN_FIELDS_KEY {
            let data = value.as_str().and_then(|text| STANDARD.decode(text).ok());
            let merged = data.map(|data| message.merge(&*data));
            if !matches!(merged, Some(Ok(()))) {
                return Err(
                    SchemaViolation::new("does not contain valid base64-encoded fields")
                        .within(name),
                );
            }
            continue;
        }
        if let Some(extension) = descriptor.get_extension_by_json_name(name) {
            set_extension(&mut message, &extension, value, depth)
                .map_err(|violation| violation.within(name))?;
            continue;
        }
        let by_json_name = descriptor.get_field_by_json_name(name);
        let Some(field) = by_json_name.or_else(|| descriptor.get_field_by_name(name)) else {
            let reason = format!("has the field `{name}`, which is not in the schema");
            return Err(SchemaViolation::new(reason));
        };
        if value.is_null() && !accepts_null(&field) {
            continue;
        }
        check_oneof(&message, &field, name)?;
        let value =
            self::encode_field(&field, value, depth).map_err(|violation| violation.within(name))?;
        let result = message.try_set_field(&field, value);
        result.map_err(|error| SchemaViolation::new(error.to_string()).within(name))?;
    }
    let mut required = descriptor.fields().filter(FieldDescriptor::is_required);
    let is_omitted = |field: &FieldDescriptor| {
        omitted.contains(&field.name()) || omitted.contains(&field.json_name())
    };
    match required.find(|field| !message.has_field(field) && !is_omitted(field)) {
        Some(field) => Err(SchemaViolation::new(format!(
            "is missing the required field `{}`",
            field.name()
        ))),
        None => Ok(message),
    }
}

/// Fails if another field of the same `oneof` is already set.
fn check_oneof(
    message: &DynamicMessage,
    field: &FieldDescriptor,
    name: &str,
) -> Result<(), SchemaViolation> {
    let Some(oneof) = field.containing_oneof() else {
        return Ok(());
    };
    match oneof
        .fields()
        .find(|other| other != field && message.has_field(other))
    {
        Some(other) => Err(SchemaViolation::new(format!(
            "sets both `{}` and `{name}`, which belong to the same `oneof`",
            other.name()
        ))),
        None => Ok(()),
    }
}

fn set_extension(
    message: &mut DynamicMessage,
    extension: &ExtensionDescriptor,
    value: &Value,
    depth: usize,
) -> Result<(), SchemaViolation> {
    let encoded = match value {
        Value::Null => return Ok(()),
        _ if extension.is_list() => list_value(&extension.kind(), value, depth)?,
        _ => singular_value(&extension.kind(), value, depth)?,
    };
    message.set_extension(extension, encoded);
    Ok(())
}

fn encode_any(
    descriptor: &MessageDescriptor,
    document: &Value,
    depth: usize,
) -> Result<DynamicMessage, SchemaViolation> {
    let Value::Object(mut fields) = document.clone() else {
        return Err(SchemaViolation::type_mismatch(document, "an object"));
    };
    let url = match fields.shift_remove(any::TYPE_KEY) {
        None => String::new(),
        Some(Value::String(url)) => url,
        Some(other) => {
            return Err(SchemaViolation::type_mismatch(&other, "a string").within(any::TYPE_KEY));
        }
    };

    let data = match any::content_type(descriptor, &url) {
        _ if fields.is_empty() => Vec::new(),
        Some(content_type) if any::uses_value_key(&content_type) => {
            let content = only_field(&fields, any::VALUE_KEY)
                .ok_or_else(|| SchemaViolation::new("must have only `@type` and `value`"))?;
            message(&content_type, content, depth + 1)?.encode_to_vec()
        }
        Some(content_type) => message(&content_type, &fields.into(), depth + 1)?.encode_to_vec(),
        None => only_field(&fields, UNKNOWN_FIELDS_KEY)
            .and_then(|data| STANDARD.decode(data.as_str()?).ok())
            .ok_or_else(|| SchemaViolation::new("needs a `@type` that the schema defines"))?,
    };

    let mut packed = DynamicMessage::new(descriptor.clone());
    packed
        .try_set_field_by_number(any::URL_FIELD, Field::String(url))
        .and_then(|()| {
            packed.try_set_field_by_number(any::CONTENT_FIELD, Field::Bytes(data.into()))
        })
        .map_err(|_| SchemaViolation::new(format!("is not a valid `{}`", any::NAME)))?;
    Ok(packed)
}

fn only_field<'a>(fields: &'a Map<String, Value>, name: &str) -> Option<&'a Value> {
    fields.get(name).filter(|_| fields.len() == 1)
}

/// Returns whether `null` is a value of the field's type, rather than meaning unset.
fn accepts_null(field: &FieldDescriptor) -> bool {
    let names = ["google.protobuf.Value", "google.protobuf.NullValue"];
    match field.kind() {
        Kind::Message(message) => names.contains(&message.full_name()),
        Kind::Enum(enum_type) => names.contains(&enum_type.full_name()),
        _ => false,
    }
}

/// Converts well-known types, which have their own JSON mappings: timestamps, durations and
/// wrappers.
fn encode_well_known(
    descriptor: &MessageDescriptor,
    document: &Value,
) -> Result<DynamicMessage, SchemaViolation> {
    let document = normalize_numbers(document)?;
    DynamicMessage::deserialize(descriptor.clone(), &document)
        .map_err(|_| SchemaViolation::new(format!("is not a valid `{}`", descriptor.full_name())))
}

/// Normalizes numbers to the form `serde_json` would print. It passes any other form to a
/// deserializer as an object.
fn normalize_numbers(value: &Value) -> Result<Value, SchemaViolation> {
    Ok(match value {
        Value::Number(number) if !number.is_i64() && !number.is_u64() => {
            let number = exact_double(number.as_str()).and_then(Number::from_f64);
            Value::Number(number.ok_or_else(|| {
                SchemaViolation::new("cannot be represented as a `double` without losing precision")
            })?)
        }
        Value::Array(items) => {
            let items = items.iter().enumerate().map(|(index, item)| {
                normalize_numbers(item).map_err(|violation| violation.within(index))
            });
            Value::Array(items.collect::<Result<_, _>>()?)
        }
        Value::Object(fields) => {
            let fields = fields.iter().map(|(name, value)| {
                let value = normalize_numbers(value).map_err(|violation| violation.within(name))?;
                Ok((name.clone(), value))
            });
            Value::Object(fields.collect::<Result<_, SchemaViolation>>()?)
        }
        other => other.clone(),
    })
}

fn encode_field(
    descriptor: &FieldDescriptor,
    value: &Value,
    depth: usize,
) -> Result<Field, SchemaViolation> {
    match value {
        Value::Object(entries) if descriptor.is_map() => {
            let Kind::Message(entry) = descriptor.kind() else {
                return Err(SchemaViolation::new("is a map without an entry type"));
            };
            let (keys, values) = (entry.map_entry_key_field(), entry.map_entry_value_field());
            let entries = entries.iter().map(|(name, value)| {
                let key =
                    map_key(&keys.kind(), name).map_err(|violation| violation.within(name))?;
                let value = singular_value(&values.kind(), value, depth);
                Ok((key, value.map_err(|violation| violation.within(name))?))
            });
            Ok(Field::Map(
                entries.collect::<Result<HashMap<_, _>, SchemaViolation>>()?,
            ))
        }
        value if descriptor.is_map() => Err(SchemaViolation::type_mismatch(value, "an object")),
        value if descriptor.is_list() => list_value(&descriptor.kind(), value, depth),
        value => singular_value(&descriptor.kind(), value, depth),
    }
}

fn list_value(kind: &Kind, value: &Value, depth: usize) -> Result<Field, SchemaViolation> {
    let Value::Array(items) = value else {
        return Err(SchemaViolation::type_mismatch(value, "an array"));
    };
    items
        .iter()
        .enumerate()
        .map(|(index, item)| {
            singular_value(kind, item, depth).map_err(|violation| violation.within(index))
        })
        .collect::<Result<_, _>>()
        .map(Field::List)
}

fn map_key(kind: &Kind, name: &str) -> Result<MapKey, SchemaViolation> {
    let value = match kind {
        Kind::Bool => match name {
            "true" => Value::Bool(true),
            "false" => Value::Bool(false),
            _ => {
                return Err(SchemaViolation::new(
                    "has a key that is not `true` or `false`",
                ));
            }
        },
        _ => Value::String(name.to_owned()),
    };
    let key = singular_value(kind, &value, 0)?.into_map_key();
    key.ok_or_else(|| SchemaViolation::new("has a key of the wrong type"))
}

fn singular_value(kind: &Kind, value: &Value, depth: usize) -> Result<Field, SchemaViolation> {
    let text = value.as_str();
    Ok(match kind {
        Kind::Message(descriptor) => Field::Message(message(descriptor, value, depth + 1)?),
        Kind::Bool => Field::Bool(
            value
                .as_bool()
                .ok_or_else(|| SchemaViolation::type_mismatch(value, "a boolean"))?,
        ),
        Kind::String => Field::String(
            text.ok_or_else(|| SchemaViolation::type_mismatch(value, "a string"))?
                .to_owned(),
        ),
        Kind::Bytes => {
            let text =
                text.ok_or_else(|| SchemaViolation::type_mismatch(value, "a base64 string"))?;
            let binary = STANDARD.decode(text).or_else(|_| URL_SAFE.decode(text));
            let violation = |_| SchemaViolation::new("is not a valid base64 string");
            Field::Bytes(binary.map_err(violation)?.into())
        }
        Kind::Enum(enum_type) => {
            let by_name = text.and_then(|text| enum_type.get_value_by_name(text));
            let by_number = value.as_i64().and_then(|number| i32::try_from(number).ok());
            let number = by_name.map(|variant| variant.number()).or(by_number);
            // The only variant of `NullValue` is written as JSON `null`.
            let null = value.is_null().then_some(0);
            let violation = || {
                let enum_type = enum_type.values().map(|variant| variant.name().to_owned());
                SchemaViolation::new(format!(
                    "is not one of `{}`",
                    enum_type.collect::<Vec<_>>().join("`, `")
                ))
            };
            Field::EnumNumber(number.or(null).ok_or_else(violation)?)
        }
        Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => {
            Field::I32(parse_integer(value, "signed 32-bit")?)
        }
        Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 => {
            Field::I64(parse_integer(value, "signed 64-bit")?)
        }
        Kind::Uint32 | Kind::Fixed32 => Field::U32(parse_integer(value, "unsigned 32-bit")?),
        Kind::Uint64 | Kind::Fixed64 => Field::U64(parse_integer(value, "unsigned 64-bit")?),
        Kind::Double => Field::F64(parse_float(value, "double", exact_double)?),
        Kind::Float => Field::F32(parse_float(value, "float", exact_float)?),
    })
}

/// Parses an integer, which may be given as a string because many JSON parsers cannot represent
/// 64-bit integers.
fn parse_integer<T: FromStr>(value: &Value, size: &str) -> Result<T, SchemaViolation> {
    let text = match value {
        Value::Number(number) => number.as_str(),
        Value::String(text) => text,
        value => return Err(SchemaViolation::type_mismatch(value, "an integer")),
    };
    let number = Decimal::parse(text).and_then(|number| number.unscaled(0)?.parse().ok());
    number.ok_or_else(|| SchemaViolation::new(format!("is not a valid {size} integer")))
}

fn parse_float<T: FromStr>(
    value: &Value,
    name: &str,
    exact: fn(&str) -> Option<T>,
) -> Result<T, SchemaViolation> {
    let text = match value {
        Value::Number(number) => number.as_str(),
        Value::String(text) => text,
        value => return Err(SchemaViolation::type_mismatch(value, "a number")),
    };
    let number = if matches!(text, "NaN" | "Infinity" | "-Infinity") {
        text.parse().ok()
    } else if Decimal::parse(text).is_none() {
        return Err(SchemaViolation::type_mismatch(value, "a number"));
    } else {
        exact(text)
    };
    number.ok_or_else(|| {
        SchemaViolation::new(format!(
            "cannot be represented as a `{name}` without losing precision"
        ))
    })
}
