//! Converts a document from its writer schema to a reader schema: field names, defaults and decimal
//! scales.

use hermod_sdk::Decimal;
use serde_json::{Map, Value};

use super::{
    arena::{AvroRecordType, AvroType, AvroTypeArena, AvroTypeId},
    decode::format_decimal,
    default, union,
};
use crate::{
    SchemaViolation,
    budget::{DecodeBudget, MEMBER_BYTES, VALUE_BYTES},
};

/// Converts a document from the `writer` schema to the `reader` schema.
pub(super) fn adapt(
    reader: (&AvroTypeArena, AvroTypeId),
    writer: (&AvroTypeArena, AvroTypeId),
    document: Value,
    budget: &mut DecodeBudget,
) -> Result<Value, SchemaViolation> {
    if let Some(adapted) = adapt_tagged(reader, writer, &document, budget) {
        return adapted;
    }

    let reader_type = &reader.0[reader.1];
    let mismatch = || SchemaViolation::new(format!("cannot be read as `{}`", reader_type.name()));
    Ok(match (reader_type, &writer.0[writer.1], document) {
        // The value is not tagged, so the value itself determines the branch.
        (reader_type, AvroType::Union(branches), document)
            if !matches!(reader_type, AvroType::Union(_)) =>
        {
            let mut adapted = branches
                .iter()
                .map(|branch| adapt(reader, (writer.0, *branch), document.clone(), budget));
            let adapted = adapted.find_map(Result::ok);
            budget.check()?;
            adapted.ok_or_else(mismatch)?
        }
        (AvroType::Union(branches), _, document) => {
            let mut adapted = branches
                .iter()
                .map(|branch| adapt((reader.0, *branch), writer, document.clone(), budget));
            let adapted = adapted.find_map(Result::ok);
            budget.check()?;
            adapted.ok_or_else(mismatch)?
        }
        (AvroType::Record(reader_type), AvroType::Record(writer_type), Value::Object(fields)) => {
            adapt_record(
                (reader.0, reader_type),
                (writer.0, writer_type),
                fields,
                budget,
            )?
        }
        (AvroType::Array(reader_type), AvroType::Array(writer_type), Value::Array(items)) => {
            let items = items.into_iter().enumerate().map(|(index, item)| {
                let item = adapt(
                    (reader.0, *reader_type),
                    (writer.0, *writer_type),
                    item,
                    budget,
                );
                item.map_err(|violation| violation.within(index))
            });
            Value::Array(items.collect::<Result<_, _>>()?)
        }
        (AvroType::Map(reader_type), AvroType::Map(writer_type), Value::Object(fields)) => {
            let fields = fields.into_iter().map(|(name, value)| {
                let value = adapt(
                    (reader.0, *reader_type),
                    (writer.0, *writer_type),
                    value,
                    budget,
                );
                let value = value.map_err(|violation| violation.within(&name))?;
                Ok((name, value))
            });
            Value::Object(fields.collect::<Result<_, SchemaViolation>>()?)
        }
        (AvroType::Decimal { scale, .. }, _, Value::Number(number)) => {
            let digits = Decimal::parse(number.as_str()).and_then(|number| number.unscaled(*scale));
            Value::Number(format_decimal(&digits.ok_or_else(mismatch)?, *scale)?)
        }
        (_, _, document) => {
            // Check the value by encoding it: a number is not accepted as a string, for example.
            super::encode::encode(reader.0, reader.1, &document, &Value::Null, &mut Vec::new())?;
            document
        }
    })
}

/// Converts a record that either schema tags with its union branch. Returns `None` for other values.
fn adapt_tagged(
    (types, reader): (&AvroTypeArena, AvroTypeId),
    (writer_types, writer): (&AvroTypeArena, AvroTypeId),
    document: &Value,
    budget: &mut DecodeBudget,
) -> Option<Result<Value, SchemaViolation>> {
    match (&types[reader], &writer_types[writer]) {
        (_, AvroType::Union(branches)) => {
            let (index, content) = union::untag(writer_types, branches, document)?;
            union::needs_tag(writer_types, branches, branches[index]).then(|| {
                adapt(
                    (types, reader),
                    (writer_types, branches[index]),
                    content.clone(),
                    budget,
                )
            })
        }
        (AvroType::Union(branches), AvroType::Record(written)) => {
            let branch = branches.iter().copied().find(|id| match &types[*id] {
                AvroType::Record(record) => record.name.matches_writer(&written.name),
                _ => false,
            })?;
            union::needs_tag(types, branches, branch).then(|| {
                adapt(
                    (types, branch),
                    (writer_types, writer),
                    document.clone(),
                    budget,
                )
                .map(|record| union::tag(&types[branch], record))
            })
        }
        _ => None,
    }
}

fn adapt_record(
    (types, reader): (&AvroTypeArena, &AvroRecordType),
    (writer_types, writer): (&AvroTypeArena, &AvroRecordType),
    mut fields: Map<String, Value>,
    budget: &mut DecodeBudget,
) -> Result<Value, SchemaViolation> {
    let mut adapted = Map::new();
    for field in &reader.fields {
        let present = writer
            .field_read_as(field)
            .and_then(|writer_field| Some((writer_field, fields.remove(&writer_field.name)?)));
        let value = if let Some((writer_field, value)) = present {
            let value = adapt(
                (types, field.type_id),
                (writer_types, writer_field.type_id),
                value,
                budget,
            );
            value.map_err(|violation| violation.within(&field.name))?
        } else {
            let default = field.default.as_ref();
            let default =
                default.and_then(|value| default::to_document_value(types, field.type_id, value));
            let default = default.ok_or_else(|| {
                SchemaViolation::new(format!("is missing the required field `{}`", field.name))
            })?;
            // I9: every record in a long array gets its own copy.
            budget.charge(MEMBER_BYTES + field.name.len() + footprint(&default))?;
            default
        };
        adapted.insert(field.name.clone(), value);
    }
    Ok(Value::Object(adapted))
}

/// Estimates the memory use of a value.
fn footprint(value: &Value) -> usize {
    let member = |(name, value): (&String, &Value)| MEMBER_BYTES + name.len() + footprint(value);
    VALUE_BYTES
        + match value {
            Value::String(text) => text.len(),
            Value::Array(items) => items.iter().map(footprint).sum(),
            Value::Object(members) => members.iter().map(member).sum(),
            _ => 0,
        }
}
