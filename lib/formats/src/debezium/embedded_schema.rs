//! Adds the Kafka Connect schema to an envelope, and writes its values as Debezium's defaults do.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use hermod_sdk::{
    Column, ColumnKind, Decimal, RowSchema, TransformError, decimal_to_unscaled, temporal,
};
use serde_json::{Value, json};

use super::connect::{
    DECIMAL, INFINITY, NEGATIVE_INFINITY, UNAVAILABLE_VALUE, VARIABLE_SCALE_DECIMAL,
};

/// Returns `{"schema": …, "payload": envelope}`.
pub(super) fn embed(
    mut envelope: Value,
    row_schema: Option<&RowSchema>,
) -> Result<Value, TransformError> {
    let mut columns = row_schema.map_or_else(Vec::new, |schema| schema.columns().to_vec());
    let stated = super::ChangeEnvelope::from(&envelope);
    add_untyped(&mut columns, &[stated.after(), stated.before()]);
    let mut source = Vec::new();
    add_untyped(&mut source, &[stated.source()]);
    let mut fields = Vec::new();
    for (name, columns) in [
        ("before", &columns),
        ("after", &columns),
        ("source", &source),
    ] {
        convert_row(&mut envelope[name], columns)?;
        let members: Vec<Value> = columns.iter().map(field_schema).collect();
        let type_name = if name == "source" { "Source" } else { "Value" };
        fields.push(json!({
            "type": "struct", "fields": members, "optional": true,
            "name": format!("hermod.{type_name}"), "field": name,
        }));
    }
    fields.push(json!({"type": "string", "optional": false, "field": "op"}));
    fields.push(json!({"type": "int64", "optional": true, "field": "ts_ms"}));
    let schema =
        json!({"type": "struct", "fields": fields, "optional": false, "name": "hermod.Envelope"});
    Ok(json!({"schema": schema, "payload": envelope}))
}

/// Adds a column for each field that has none, because a reader drops what the schema omits.
fn add_untyped(columns: &mut Vec<Column>, images: &[&Value]) {
    let fields = images
        .iter()
        .filter_map(|image| image.as_object())
        .flatten();
    for (name, value) in fields {
        if value.is_null() || columns.iter().any(|column| *column.name == **name) {
            continue;
        }
        let values = || {
            images
                .iter()
                .map(|image| &image[name])
                .filter(|v| !v.is_null())
        };
        let kind = if values().all(Value::is_string) {
            ColumnKind::Text
        } else if values().all(Value::is_boolean) {
            ColumnKind::Boolean
        } else if values().all(Value::is_i64) {
            ColumnKind::Integer
        } else if values().all(Value::is_number) {
            ColumnKind::Decimal
        } else {
            ColumnKind::Json
        };
        columns.push(Column::new(name.as_str(), kind));
    }
}

/// Returns the scale of a column whose values are Connect decimals.
fn fixed_scale(column: &Column) -> Option<u32> {
    match column.kind {
        ColumnKind::Decimal => u32::try_from(column.scale?).ok(),
        ColumnKind::Unsigned if column.size.is_none_or(|bits| bits > 32) => Some(0),
        _ => None,
    }
}

fn has_nanos(column: &Column) -> bool {
    column.size.is_some_and(|digits| digits > 6)
}

fn field_schema(column: &Column) -> Value {
    let named = |literal_type: &str, name: &str| json!({"type": literal_type, "name": format!("io.debezium.{name}"), "version": 1});
    let mut schema = match (column.kind, fixed_scale(column)) {
        (_, Some(scale)) => {
            let mut parameters = json!({"scale": scale.to_string()});
            if let Some(digits) = column.size.filter(|_| column.kind == ColumnKind::Decimal) {
                parameters["connect.decimal.precision"] = digits.to_string().into();
            }
            json!({"type": "bytes", "name": DECIMAL, "version": 1, "parameters": parameters})
        }
        (ColumnKind::Decimal, _) => json!({
            "type": "struct", "name": VARIABLE_SCALE_DECIMAL, "version": 1, "fields": [
                {"type": "int32", "optional": false, "field": "scale"},
                {"type": "bytes", "optional": false, "field": "value"},
            ],
        }),
        (ColumnKind::Boolean, _) => json!({"type": "boolean"}),
        (ColumnKind::Integer, _) if column.size.is_some_and(|bits| bits <= 32) => {
            json!({"type": "int32"})
        }
        (ColumnKind::Integer | ColumnKind::Unsigned, _) => json!({"type": "int64"}),
        (ColumnKind::Float, _) => json!({"type": "double"}),
        (ColumnKind::Bytes, _) => json!({"type": "bytes"}),
        (ColumnKind::Date, _) => named("int32", "time.Date"),
        (ColumnKind::Time, _) if has_nanos(column) => named("int64", "time.NanoTime"),
        (ColumnKind::Time, _) => named("int64", "time.MicroTime"),
        (ColumnKind::DateTime, _) if has_nanos(column) => named("int64", "time.NanoTimestamp"),
        (ColumnKind::DateTime, _) => named("int64", "time.MicroTimestamp"),
        (ColumnKind::Instant, _) => named("string", "time.ZonedTimestamp"),
        (ColumnKind::TimeOffset, _) => named("string", "time.ZonedTime"),
        (ColumnKind::Uuid, _) => named("string", "data.Uuid"),
        (ColumnKind::Json, _) => named("string", "data.Json"),
        _ => json!({"type": "string"}),
    };
    // The old row may hold only the key, so every field is optional.
    schema["optional"] = true.into();
    if column.list {
        schema = json!({"type": "array", "items": schema, "optional": true});
    }
    schema["field"] = (&*column.name).into();
    schema
}

fn convert_row(row: &mut Value, columns: &[Column]) -> Result<(), TransformError> {
    for column in columns {
        let Some(value) = row.get_mut(&*column.name).filter(|value| !value.is_null()) else {
            continue;
        };
        let converted = match &*value {
            placeholder if *placeholder == UNAVAILABLE_VALUE => unavailable(column),
            Value::Array(items) if column.list => {
                let items = items.iter().map(|item| convert(item, column));
                items.collect::<Option<Vec<Value>>>().map(Value::Array)
            }
            _ if column.list => None,
            single => convert(single, column),
        };
        *value = converted.ok_or_else(|| {
            TransformError::new(format!(
                "the value of `{}` has no representation in Debezium's schema. Replace it with a \
                 `mapping` step, or turn off `include_schema`",
                column.name
            ))
        })?;
    }
    Ok(())
}

/// Returns Debezium's placeholder in the form that the column's type can hold.
fn unavailable(column: &Column) -> Option<Value> {
    let placeholder: Value = match column.kind {
        ColumnKind::Text | ColumnKind::Json | ColumnKind::Other => UNAVAILABLE_VALUE.into(),
        ColumnKind::Bytes => BASE64_STANDARD.encode(UNAVAILABLE_VALUE).into(),
        ColumnKind::Integer if column.list => return Some(UNAVAILABLE_VALUE.bytes().collect()),
        _ => return None,
    };
    Some(if column.list {
        Value::Array(vec![placeholder])
    } else {
        placeholder
    })
}

/// Converts one value. I12: returns `None` rather than round it.
fn convert(value: &Value, column: &Column) -> Option<Value> {
    let count = |nanos: i128| {
        let unit = if has_nanos(column) { 1 } else { 1000 };
        i64::try_from(nanos / unit)
            .ok()
            .filter(|_| nanos % unit == 0)
    };
    let unscaled = |text: &str, scale: u32| {
        decimal_to_unscaled(text, scale).map(|bytes| BASE64_STANDARD.encode(bytes))
    };
    Some(match (column.kind, value) {
        (_, Value::Null) => Value::Null,
        (ColumnKind::Json, _) => value.to_string().into(),
        (_, Value::Number(number)) if fixed_scale(column).is_some() => {
            unscaled(number.as_str(), fixed_scale(column)?)?.into()
        }
        (ColumnKind::Decimal, Value::Number(number)) => {
            let text = number.as_str();
            let places = text.split_once('.').map_or(0, |(_, places)| places.len());
            let mut scales = (places..=Decimal::DIGITS_MAX).map(|scale| scale as u32);
            scales.find_map(|scale| {
                let digits = unscaled(text, scale)?;
                Some(json!({"scale": scale, "value": digits}))
            })?
        }
        (ColumnKind::Integer | ColumnKind::Unsigned, _) => value.as_i64()?.into(),
        (ColumnKind::Boolean, Value::Bool(_)) | (ColumnKind::Float, Value::Number(_)) => {
            value.clone()
        }
        (ColumnKind::Date, Value::String(text)) => temporal::parse_date(text)?.into(),
        (ColumnKind::Time, Value::String(text)) => count(temporal::parse_time(text)?)?.into(),
        (ColumnKind::DateTime, Value::String(text)) => match text.as_str() {
            "infinity" => INFINITY.into(),
            "-infinity" => NEGATIVE_INFINITY.into(),
            text => count(temporal::parse_date_time(text)?)?.into(),
        },
        (ColumnKind::Decimal | ColumnKind::Boolean, _) => return None,
        (_, Value::String(_)) => value.clone(),
        (ColumnKind::Text | ColumnKind::Other, Value::Number(_) | Value::Bool(_)) => {
            value.to_string().into()
        }
        _ => return None,
    })
}
