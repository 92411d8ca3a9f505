//! A document that was written with one schema, as another one has it: names, defaults, places of decimals.

use hermod_sdk::Decimal;
use serde_json::{Map, Value};

use super::{
    arena::{Id, Record, Type, Types},
    decode::spelled,
    default,
};
use crate::{
    Misfit,
    budget::{Budget, MEMBER_BYTES, VALUE_BYTES},
};

/// Reads a document that `written` describes as `own` has it.
pub(super) fn adapt(
    own: (&Types, Id),
    written: (&Types, Id),
    document: Value,
    budget: &mut Budget,
) -> Result<Value, Misfit> {
    let of = &own.0[own.1];
    let unlike = || Misfit::new(format!("cannot be read as `{}`", of.name()));
    Ok(match (of, &written.0[written.1], document) {
        // A union stands for itself, so the value says which branch it is.
        (of, Type::Union(branches), document) if !matches!(of, Type::Union(_)) => {
            let mut read = branches
                .iter()
                .map(|branch| adapt(own, (written.0, *branch), document.clone(), budget));
            let read = read.find_map(Result::ok);
            budget.check()?;
            read.ok_or_else(unlike)?
        }
        (Type::Union(branches), _, document) => {
            let mut read = branches
                .iter()
                .map(|branch| adapt((own.0, *branch), written, document.clone(), budget));
            let read = read.find_map(Result::ok);
            budget.check()?;
            read.ok_or_else(unlike)?
        }
        (Type::Record(of), Type::Record(was), Value::Object(fields)) => {
            record((own.0, of), (written.0, was), fields, budget)?
        }
        (Type::List(of), Type::List(was), Value::Array(items)) => {
            let items = items.into_iter().enumerate().map(|(at, item)| {
                let item = adapt((own.0, *of), (written.0, *was), item, budget);
                item.map_err(|misfit| misfit.below(at))
            });
            Value::Array(items.collect::<Result<_, _>>()?)
        }
        (Type::Map(of), Type::Map(was), Value::Object(fields)) => {
            let fields = fields.into_iter().map(|(name, value)| {
                let value = adapt((own.0, *of), (written.0, *was), value, budget);
                let value = value.map_err(|misfit| misfit.below(&name))?;
                Ok((name, value))
            });
            Value::Object(fields.collect::<Result<_, Misfit>>()?)
        }
        (Type::Decimal { scale, .. }, _, Value::Number(number)) => {
            let digits = Decimal::parse(number.as_str()).and_then(|number| number.unscaled(*scale));
            Value::Number(spelled(&digits.ok_or_else(unlike)?, *scale)?)
        }
        (_, _, document) => {
            // What it is held as says whether it is one: a number for text is none.
            super::encode::encode(own.0, own.1, &document, &mut Vec::new())?;
            document
        }
    })
}

fn record(
    (types, own): (&Types, &Record),
    (others, written): (&Types, &Record),
    mut fields: Map<String, Value>,
    budget: &mut Budget,
) -> Result<Value, Misfit> {
    let mut read = Map::new();
    for field in &own.fields {
        let mut names = std::iter::once(&field.name).chain(&field.aliases);
        let found = names.find_map(|name| written.fields.iter().find(|one| one.name == *name));
        let came = found.and_then(|found| Some((found, fields.remove(&found.name)?)));
        let value = if let Some((found, value)) = came {
            let value = adapt((types, field.of), (others, found.of), value, budget);
            value.map_err(|misfit| misfit.below(&field.name))?
        } else {
            let default = field.default.as_ref();
            let default = default.and_then(|value| default::spelled(types, field.of, value));
            let default = default.ok_or_else(|| Misfit::new(format!("lacks `{}`", field.name)))?;
            // I9: every record of a long list gets its own copy.
            budget.charge(MEMBER_BYTES + field.name.len() + footprint(&default))?;
            default
        };
        read.insert(field.name.clone(), value);
    }
    Ok(Value::Object(read))
}

/// Estimates the memory of a value.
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
