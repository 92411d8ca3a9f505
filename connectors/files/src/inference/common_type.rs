//! The type of a column that has different types in different files, and the conversion to it.

use hermod_sdk::{
    Column,
    ColumnKind::{
        self, Boolean, Bytes, Date, DateTime, Decimal, Float, Integer, Json, Text, Unsigned,
    },
    exact_double,
};
use serde_json::Value;

/// Returns a nullable column that holds the values of both, with the first one's name. Unrelated
/// types have text in common, except for bytes.
pub(super) fn common_type(one: &Column, other: &Column) -> Option<Column> {
    let mut column = Column::new(one.name.clone(), Json);
    if one.list != other.list {
        return Some(column);
    }
    column.list = one.list;
    column.kind = common_kind(one, other)?;

    match column.kind {
        Integer | Unsigned => {
            column.size = Some(
                bits(one, column.kind)
                    .max(bits(other, column.kind))
                    .next_power_of_two(),
            );
        }
        Decimal => {
            if let Some((first, second)) = integer_digits(one).zip(integer_digits(other)) {
                let scale = one.scale.max(other.scale).unwrap_or(0).max(0);
                column.size = Some(first.max(second) + scale.unsigned_abs());
                column.scale = Some(scale);
            }
        }
        Json => column.fields = common_fields(&one.fields, &other.fields).unwrap_or_default(),
        _ if one.kind == other.kind => {
            column.size = one
                .size
                .zip(other.size)
                .map(|(first, second)| first.max(second));
        }
        DateTime => column.size = one.size.or(other.size),
        _ => {}
    }
    Some(column)
}

fn common_kind(one: &Column, other: &Column) -> Option<ColumnKind> {
    const NUMBERS: [ColumnKind; 5] = [Boolean, Unsigned, Integer, Decimal, Float];

    let rank = |column: &Column| NUMBERS.iter().position(|kind| *kind == column.kind);
    if let Some((first, second)) = rank(one).zip(rank(other)) {
        let kind = NUMBERS[first.max(second)];
        let is_too_wide = kind == Integer && bits(one, kind).max(bits(other, kind)) > 64;
        return Some(if is_too_wide { Decimal } else { kind });
    }

    match (one.kind, other.kind) {
        (first, second) if first == second => Some(first),
        (Bytes, _) | (_, Bytes) => None,
        (Json, _) | (_, Json) => Some(Json),
        (Date, DateTime) | (DateTime, Date) => Some(DateTime),
        // This includes times with and without a zone, because any zone would be a guess.
        _ => Some(Text),
    }
}

fn common_fields(one: &[Column], other: &[Column]) -> Option<Vec<Column>> {
    if one.is_empty() || other.is_empty() {
        return None;
    }

    let mut fields = one.to_vec();
    for field in other {
        match fields.iter_mut().find(|known| known.name == field.name) {
            Some(known) => *known = common_type(known, field)?,
            None => fields.push(field.clone()),
        }
    }
    for field in &mut fields {
        field.nullable = true;
    }
    Some(fields)
}

/// Returns the bits that a column's values need in an integer of the given kind.
fn bits(column: &Column, kind: ColumnKind) -> u32 {
    match column.kind {
        Boolean => 1,
        own => column.size.unwrap_or(64) + u32::from(own != kind),
    }
}

fn integer_digits(column: &Column) -> Option<u32> {
    match column.kind {
        Decimal => Some(
            column
                .size?
                .saturating_add_signed(-column.scale.unwrap_or(0)),
        ),
        own => {
            Some((1_u128 << (bits(column, own).min(64) - u32::from(own == Integer))).ilog10() + 1)
        }
    }
}

/// Converts a value to a [common type](common_type). Returns `false` if that would round it.
pub(super) fn cast(value: &mut Value, from: &Column, to: &Column) -> bool {
    match (&mut *value, to.kind) {
        (Value::Array(items), _) if to.list => {
            return items.iter_mut().all(|item| cast(item, from, to));
        }
        (Value::Object(values), _) => {
            return from.fields.iter().all(|field| {
                let common = to.fields.iter().find(|common| common.name == field.name);
                values
                    .get_mut(&*field.name)
                    .zip(common)
                    .is_none_or(|(value, common)| cast(value, field, common))
            });
        }
        (Value::Number(number), Float) if from.kind != Float => {
            return exact_double(number.as_str()).is_some();
        }
        (Value::Bool(flag), Integer | Unsigned | Decimal | Float) => {
            *value = u8::from(*flag).into();
        }
        (Value::Bool(_) | Value::Number(_), Text) => *value = value.to_string().into(),
        (Value::String(date), DateTime) if from.kind == Date && !date.ends_with("infinity") => {
            date.push_str("T00:00:00");
        }
        _ => {}
    }
    true
}
