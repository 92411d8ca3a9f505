//! Converts between JSON and Lua values, which have 64-bit numbers and unordered tables.

use std::collections::HashMap;

use hermod_sdk::{Message, Payload, parse_number};
use mlua::{Lua, Table, Value};
use serde_json::{Map, Number, Value as Json};
use vrl::value::{KeyString, ObjectMap, Value as VrlValue};

use crate::{
    context,
    meter::{self, NumberNotation},
};

/// Overhead of one element in bytes, excluding its contents.
const ELEMENT_BYTES: usize = 64;

/// Context fields that a script may set.
const WRITABLE: &[&str] = &["database", "schema", "table", "key", "metadata"];

/// Read-only context fields.
const READ_ONLY: &[&str] = &["id", "operation"];

/// Converts JSON to a Lua value.
pub(super) fn to_lua(lua: &Lua, json: &Json, array_metatable: &Table) -> mlua::Result<Value> {
    Ok(match json {
        Json::Null => Value::NULL,
        Json::Bool(flag) => Value::Boolean(*flag),
        Json::Number(number) => {
            let text = number.as_str();
            let nearest = text.parse::<f64>().unwrap_or_default();
            meter::record_notation(
                nearest.to_bits(),
                text,
                shortest_number(nearest).is_some_and(|shortest| shortest == *number),
            );
            Value::Number(nearest)
        }
        Json::String(text) => Value::String(lua.create_string(text)?),
        Json::Array(items) => {
            let table = lua.create_table_with_capacity(items.len(), 0)?;
            for item in items {
                table.raw_push(to_lua(lua, item, array_metatable)?)?;
            }
            table.set_metatable(Some(array_metatable.clone()))?;
            Value::Table(table)
        }
        Json::Object(fields) => {
            let table = lua.create_table_with_capacity(0, fields.len())?;
            for (name, value) in fields {
                table.raw_set(name.as_str(), to_lua(lua, value, array_metatable)?)?;
            }
            Value::Table(table)
        }
    })
}

/// Returns the shortest form of a number, without a decimal point if it is whole.
fn shortest_number(number: f64) -> Option<Number> {
    if number.fract() == 0.0 && number.abs() < 9_007_199_254_740_992.0 {
        return Some(Number::from(number as i64));
    }
    Number::from_f64(number)
}

/// Converts a script's output to JSON.
#[derive(Clone)]
pub(super) struct LuaOutputConverter {
    /// Metatable that marks a table as an array.
    pub(super) array_metatable: Table,
}

impl LuaOutputConverter {
    /// Converts a value to a payload. Unchanged values keep their original notation.
    pub(super) fn payload(
        &self,
        original: Option<&Json>,
        updated: &Value,
    ) -> mlua::Result<Payload> {
        match (original, updated) {
            // A payload that was not JSON stays raw.
            (None, Value::String(text)) => Ok(Payload::from(text.as_bytes().to_vec())),
            _ => Ok(Payload::from(self.json(original, updated, 0)?)),
        }
    }

    fn json(&self, old: Option<&Json>, updated: &Value, depth: usize) -> mlua::Result<Json> {
        if depth > meter::DEPTH_MAX {
            return Err(runtime_error(format!(
                "a value is nested more than {} levels deep",
                meter::DEPTH_MAX
            )));
        }
        Ok(match updated {
            Value::Nil => Json::Null,
            Value::LightUserData(pointer) if pointer.0.is_null() => Json::Null,
            Value::Boolean(flag) => Json::Bool(*flag),
            Value::Integer(number) => Self::number(old, *number as f64)?,
            Value::Number(number) => Self::number(old, *number)?,
            Value::String(text) => {
                charge(text.as_bytes().len())?;
                let text = text
                    .to_str()
                    .map_err(|_| runtime_error("a value is not valid UTF-8"))?;
                Json::String(text.to_owned())
            }
            Value::Table(table) => self.table(old, table, depth)?,
            other => {
                return Err(runtime_error(format!(
                    "a {} cannot be converted to JSON",
                    other.type_name()
                )));
            }
        })
    }

    fn number(old: Option<&Json>, updated: f64) -> mlua::Result<Json> {
        if let Some(Json::Number(old)) = old
            && old.as_str().parse::<f64>() == Ok(updated)
        {
            return Ok(Json::Number(old.clone()));
        }
        let exact = match meter::notation(updated.to_bits()) {
            NumberNotation::Exact(text) => parse_number(&text),
            NumberNotation::Shortest | NumberNotation::Ambiguous => None,
        };
        let number = exact.or_else(|| shortest_number(updated));
        number.map(Json::Number).ok_or_else(|| {
            runtime_error(format!(
                "`{updated}` cannot be represented as a JSON number"
            ))
        })
    }

    fn table(&self, old: Option<&Json>, table: &Table, depth: usize) -> mlua::Result<Json> {
        let is_marked_array = table
            .metatable()
            .is_some_and(|metatable| metatable == self.array_metatable);
        let mut pairs = Vec::new();
        table.for_each(|name: Value, value: Value| {
            charge(ELEMENT_BYTES)?;
            pairs.push((name, value));
            Ok(())
        })?;
        let length = table.raw_len();
        if length == pairs.len() && (length > 0 || is_marked_array) {
            let old = old.and_then(Json::as_array);
            let items = (1..=length).map(|index| {
                let old_item = old.and_then(|old| old.get(index - 1));
                self.json(old_item, &table.raw_get(index)?, depth + 1)
            });
            return Ok(Json::Array(items.collect::<mlua::Result<_>>()?));
        }
        let old = old.and_then(Json::as_object);
        let names = old.into_iter().flat_map(|old| old.keys().enumerate());
        let positions: HashMap<&String, usize> = names.map(|(index, name)| (name, index)).collect();
        let mut fields = Vec::with_capacity(pairs.len());
        for (name, value) in pairs {
            let name = match name {
                Value::String(name) => name.to_str()?.to_owned(),
                Value::Number(number) => number.to_string(),
                Value::Integer(number) => number.to_string(),
                other => {
                    return Err(runtime_error(format!(
                        "a {} cannot be used as a field name",
                        other.type_name()
                    )));
                }
            };
            let position = positions.get(&name).copied().unwrap_or(usize::MAX);
            let value = self.json(old.and_then(|old| old.get(&name)), &value, depth + 1)?;
            fields.push((position, name, value));
        }
        // Tables are unordered, so existing fields keep their position and new ones follow, sorted
        // by name.
        fields.sort_by(|a, other| (a.0, &a.1).cmp(&(other.0, &other.1)));
        let fields = fields.into_iter().map(|(_, name, value)| (name, value));
        Ok(Json::Object(fields.collect::<Map<_, _>>()))
    }
}

fn runtime_error(message: impl std::fmt::Display) -> mlua::Error {
    mlua::Error::runtime(message)
}

/// Meters output bytes, because one table may be referenced many times.
fn charge(bytes: usize) -> mlua::Result<()> {
    meter::charge_bytes(bytes).map_err(|_| runtime_error("the script was interrupted"))
}

/// Returns the message context as a Lua table.
pub(super) fn context_table(lua: &Lua, message: &Message) -> mlua::Result<Table> {
    let names: Vec<KeyString> = READ_ONLY
        .iter()
        .chain(WRITABLE)
        .map(|name| KeyString::from(*name))
        .collect();
    let table = lua.create_table()?;
    for (name, value) in context::read(message, &names) {
        match value {
            VrlValue::Object(pairs) => {
                let inner = lua.create_table()?;
                for (name, value) in pairs {
                    inner.raw_set(name.as_str(), to_lua_string(lua, &value)?)?;
                }
                table.raw_set(name.as_str(), inner)?;
            }
            other => table.raw_set(name.as_str(), to_lua_string(lua, &other)?)?,
        }
    }
    Ok(table)
}

fn to_lua_string(lua: &Lua, value: &VrlValue) -> mlua::Result<Value> {
    match value.as_bytes() {
        Some(bytes) => Ok(Value::String(lua.create_string(bytes)?)),
        None => Ok(Value::Nil),
    }
}

/// Writes the context fields that a script changed back to the message.
pub(super) fn write_context(message: &mut Message, table: &Table) -> mlua::Result<()> {
    let names: Vec<KeyString> = WRITABLE.iter().map(|name| KeyString::from(*name)).collect();
    let current = context::read(message, &names);
    for (name, current) in current {
        let updated = match table.raw_get::<Value>(name.as_str())? {
            Value::Table(pairs) => {
                let mut updated = ObjectMap::new();
                pairs.for_each(|name: String, value: Value| {
                    updated.insert(name.into(), to_context_value(&value)?);
                    Ok(())
                })?;
                VrlValue::Object(updated)
            }
            other => to_context_value(&other)?,
        };
        if differs(&current, &updated) {
            let written = context::write(message, &name, Some(&updated));
            written.map_err(|error| runtime_error(error.replace('%', "message.")))?;
        }
    }
    Ok(())
}

fn differs(current: &VrlValue, updated: &VrlValue) -> bool {
    match (current, updated) {
        (VrlValue::Object(current), VrlValue::Object(updated)) => {
            let mut pairs = current.iter().zip(updated);
            current.len() != updated.len()
                || pairs.any(|(old, new)| old.0 != new.0 || differs(old.1, new.1))
        }
        _ => current.as_bytes() != updated.as_bytes(),
    }
}

fn to_context_value(value: &Value) -> mlua::Result<VrlValue> {
    Ok(match value {
        Value::Nil => VrlValue::Null,
        Value::String(text) => VrlValue::Bytes(text.as_bytes().to_vec().into()),
        Value::Number(number) => {
            let text = shortest_number(*number).map(|number| number.to_string());
            VrlValue::Bytes(text.unwrap_or_default().into())
        }
        Value::Integer(number) => VrlValue::Bytes(number.to_string().into()),
        Value::Boolean(flag) => VrlValue::Bytes(flag.to_string().into()),
        other => {
            let message = format!(
                "a {} cannot be stored in the message context",
                other.type_name()
            );
            return Err(runtime_error(message));
        }
    })
}
