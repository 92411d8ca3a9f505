//! Relates values to column types.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use hermod_formats::value::{Domain, SourceType, SourceValue};
use hermod_sdk::{Column, ColumnKind, parse_number, temporal};
use serde_json::{Value, json};

/// Returns whether a value is in a column's domain, and in the notation of its kind.
pub(super) fn fits(column: &Column, value: &Value) -> bool {
    match value {
        Value::Null => column.nullable,
        Value::Array(_) if column.list => fits_element(column, value),
        _ => !column.list && fits_element(column, value),
    }
}

fn fits_element(column: &Column, value: &Value) -> bool {
    match (column.kind, value) {
        (_, Value::Null) | (ColumnKind::Boolean, Value::Bool(_)) => true,
        (_, Value::Array(items)) if column.list => {
            items.iter().all(|item| fits_element(column, item))
        }
        (ColumnKind::Json, _) if column.fields.is_empty() => true,
        (ColumnKind::Json, Value::Object(members)) => members.iter().all(|(name, value)| {
            let field = column.fields.iter().find(|field| *field.name == **name);
            field.is_some_and(|field| value.is_null() || fits(field, value))
        }),
        (_, Value::Number(number)) => fits_number(column, number.as_str()),
        (_, Value::String(text)) => fits_text(column, text),
        _ => false,
    }
}

fn is_admitted(column: &Column, value: SourceValue<'_>) -> bool {
    Domain::of(column)
        .admit(value, SourceType::of(column))
        .is_ok()
}

fn fits_number(column: &Column, text: &str) -> bool {
    match column.kind {
        ColumnKind::Integer | ColumnKind::Unsigned if text.contains(['.', 'e']) => false,
        ColumnKind::Integer | ColumnKind::Unsigned | ColumnKind::Decimal => {
            is_admitted(column, SourceValue::Json(text))
        }
        kind => kind == ColumnKind::Float,
    }
}

fn fits_text(column: &Column, text: &str) -> bool {
    let is_special = matches!(text, "infinity" | "-infinity") || text.starts_with("0000-00-00");
    match column.kind {
        ColumnKind::Text => is_admitted(column, SourceValue::Text(text)),
        ColumnKind::Decimal | ColumnKind::Float => matches!(text, "NaN" | "Infinity" | "-Infinity"),
        ColumnKind::Bytes => BASE64_STANDARD.decode(text).is_ok(),
        ColumnKind::Date => is_special || temporal::parse_date(text).is_some(),
        ColumnKind::Time => temporal::parse_time(text).is_some(),
        ColumnKind::DateTime => is_special || temporal::parse_date_time(text).is_some(),
        ColumnKind::Instant => is_special || temporal::parse_instant(text).is_some(),
        ColumnKind::Uuid => text.len() == 36 && is_admitted(column, SourceValue::Text(text)),
        ColumnKind::TimeOffset | ColumnKind::Interval | ColumnKind::Other => true,
        _ => false,
    }
}

/// Returns a column that holds both a column's values and `value`, or `None` if the value is of
/// another type. A key column always gets a type.
pub(super) fn widened(column: &Column, value: &Value) -> Option<Column> {
    use ColumnKind as Kind;

    if value.is_null() || fits(column, value) {
        let mut column = column.clone();
        column.nullable |= value.is_null() && !column.key;
        return Some(column);
    }
    let kind = match (column.kind, value) {
        _ if column.list && !column.key => return None,
        (Kind::Integer, Value::Number(number)) if number.is_i64() => Kind::Integer,
        (Kind::Integer | Kind::Unsigned | Kind::Decimal, Value::Number(_)) => Kind::Decimal,
        (Kind::Text | Kind::Json, Value::String(_)) | (Kind::Json, _) => column.kind,
        (_, Value::Number(_)) if column.key => Kind::Decimal,
        _ if column.key => Kind::Text,
        _ => return None,
    };
    let mut wider = Column::new(column.name.clone(), kind);
    (wider.key, wider.nullable, wider.dynamic) = (column.key, !column.key, column.dynamic);
    Some(wider)
}

/// Returns a typical value of a column that differs from those for other numbers.
pub(super) fn sample(column: &Column, number: usize) -> Value {
    let count = 17 + 3 * number as i32;
    let time = i128::from(count) * 1_000_000_000;
    let timestamp = 20_000 * temporal::NANOS_PER_DAY + time;
    let value = match column.kind {
        ColumnKind::Boolean => Value::Bool(number.is_multiple_of(2)),
        ColumnKind::Integer | ColumnKind::Unsigned => count.into(),
        ColumnKind::Decimal | ColumnKind::Float => {
            let places = column.scale.unwrap_or(2).clamp(0, 6) as usize;
            let text = format!("{count}.{}", "7".repeat(places));
            parse_number(text.trim_end_matches('.')).map_or(Value::Null, Value::Number)
        }
        ColumnKind::Bytes => BASE64_STANDARD.encode(format!("bytes {number}")).into(),
        ColumnKind::Date => temporal::format_date(20_000 + count).into(),
        ColumnKind::Time => temporal::format_time(time).into(),
        ColumnKind::DateTime => temporal::format_date_time(timestamp).into(),
        ColumnKind::Instant => temporal::format_instant(timestamp).into(),
        ColumnKind::Uuid => format!("abcdef00-0000-4000-8000-{number:012}").into(),
        ColumnKind::Json if column.fields.is_empty() => json!({"n": number}),
        ColumnKind::Json => {
            let fields = column.fields.iter();
            let members = fields.map(|field| (field.name.to_string(), sample(field, number)));
            Value::Object(members.collect())
        }
        _ => format!("Aa{number}").into(),
    };
    if column.list {
        Value::Array(vec![value])
    } else {
        value
    }
}
