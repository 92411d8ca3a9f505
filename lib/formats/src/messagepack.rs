//! The `messagepack` format: MessagePack values.

mod hinted;

use std::sync::Arc;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use hermod_schemas::{
    float_to_json,
    internal::{HintCollector, item_hints},
};
use hermod_sdk::{ConnectorConfig, Message, NESTING_MAX, TransformError, exact_double};
use jiff::Timestamp;
use rmp::{Marker, encode};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Number, Value, json};

use crate::{
    Decoder, DecoderConfig, DecoderOutput, Encoder, EncoderConfig, Format,
    format::set_content_type, schema_codec::with_document, type_hints,
};

/// Maximum number of values per payload (I9). A value can be as small as one byte.
const VALUES_MAX: usize = 1_000_000;

/// Extension type of timestamps.
const TIMESTAMP_EXTENSION: i8 = -1;

pub(crate) const FORMAT: Format = Format::new(
    "messagepack",
    "MessagePack",
    "One or more MessagePack values. Binary data becomes base64 and timestamps become strings; encoding restores both.",
)
.decodes::<MessagePackDecoding>()
.encodes::<MessagePackEncoding>();

/// Configuration for decoding the `messagepack` format. Each value becomes a message.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct MessagePackDecoding {}

/// Configuration for encoding the `messagepack` format.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct MessagePackEncoding {}

impl ConnectorConfig for MessagePackDecoding {
    fn example() -> Value {
        json!({})
    }
}

impl ConnectorConfig for MessagePackEncoding {
    fn example() -> Value {
        json!({})
    }
}

impl DecoderConfig for MessagePackDecoding {
    fn decoder(self) -> Arc<dyn Decoder> {
        Arc::new(self)
    }
}

impl EncoderConfig for MessagePackEncoding {
    fn encoder(self) -> Arc<dyn Encoder> {
        Arc::new(self)
    }
}

impl Decoder for MessagePackDecoding {
    fn decode(&self, message: &Message, out: &mut DecoderOutput) -> Result<(), TransformError> {
        let payload = message.payload.bytes();
        if payload.is_empty() {
            return Err(TransformError::new("payload is empty"));
        }
        let mut reader = MessagePackReader {
            rest: &payload,
            values: 0,
            hints: Value::Null,
        };
        while !reader.rest.is_empty() {
            let value = reader.value(0).map_err(|reason| {
                let offset = payload.len() - reader.rest.len();
                TransformError::new(format!(
                    "payload is not valid MessagePack at byte {offset}: {reason}"
                ))
            })?;
            let mut decoded = with_document(message, value);
            type_hints::attach(&mut decoded, type_hints::MESSAGEPACK, &reader.hints.take());
            out.push(decoded)?;
        }
        Ok(())
    }
}

struct MessagePackReader<'a> {
    rest: &'a [u8],
    values: usize,
    /// The type hints of the value read last, until the enclosing value takes them.
    hints: Value,
}

impl<'a> MessagePackReader<'a> {
    fn value(&mut self, depth: usize) -> Result<Value, &'static str> {
        self.values += 1;
        if self.values > VALUES_MAX || depth > NESTING_MAX {
            return Err("the value is nested too deeply or has too many elements");
        }
        let marker = Marker::from_u8(self.number(u8::from_be_bytes)?);
        let length = self.length(marker)?;
        Ok(match marker {
            Marker::Null => Value::Null,
            Marker::False => false.into(),
            Marker::True => true.into(),
            Marker::FixPos(number) => number.into(),
            Marker::FixNeg(number) => number.into(),
            Marker::U8 => self.number(u8::from_be_bytes)?.into(),
            Marker::U16 => self.number(u16::from_be_bytes)?.into(),
            Marker::U32 => self.number(u32::from_be_bytes)?.into(),
            Marker::U64 => self.number(u64::from_be_bytes)?.into(),
            Marker::I8 => self.number(i8::from_be_bytes)?.into(),
            Marker::I16 => self.number(i16::from_be_bytes)?.into(),
            Marker::I32 => self.number(i32::from_be_bytes)?.into(),
            Marker::I64 => self.number(i64::from_be_bytes)?.into(),
            Marker::F32 => {
                let number = self.number(f32::from_be_bytes)?;
                self.float(f64::from(number), format_args!("{number:?}"))
            }
            Marker::F64 => {
                let number = self.number(f64::from_be_bytes)?;
                self.float(number, format_args!("{number:?}"))
            }
            Marker::FixStr(_) | Marker::Str8 | Marker::Str16 | Marker::Str32 => {
                self.text(length)?.into()
            }
            Marker::Bin8 | Marker::Bin16 | Marker::Bin32 => self.bytes(length)?.into(),
            Marker::FixArray(_) | Marker::Array16 | Marker::Array32 => self.array(length, depth)?,
            Marker::FixMap(_) | Marker::Map16 | Marker::Map32 => self.map(length, depth)?,
            Marker::FixExt1 => self.extension(1)?,
            Marker::FixExt2 => self.extension(2)?,
            Marker::FixExt4 => self.extension(4)?,
            Marker::FixExt8 => self.extension(8)?,
            Marker::FixExt16 => self.extension(16)?,
            Marker::Ext8 | Marker::Ext16 | Marker::Ext32 => self.extension(length)?,
            Marker::Reserved => return Err("reserved marker byte"),
        })
    }

    fn float(&mut self, number: f64, digits: std::fmt::Arguments<'_>) -> Value {
        if !number.is_finite() {
            self.hints = hinted::FLOAT.into();
        }
        float_to_json(number, digits)
    }

    fn take(&mut self, length: usize) -> Result<&'a [u8], &'static str> {
        self.rest
            .split_off(..length)
            .ok_or("unexpected end of input")
    }

    fn number<const N: usize, T>(&mut self, read: fn([u8; N]) -> T) -> Result<T, &'static str> {
        let (head, rest) = self
            .rest
            .split_first_chunk()
            .ok_or("unexpected end of input")?;
        self.rest = rest;
        Ok(read(*head))
    }

    /// Reads the length prefix that a marker holds or announces. Returns 0 if it has none.
    fn length(&mut self, marker: Marker) -> Result<usize, &'static str> {
        Ok(match marker {
            Marker::FixStr(length) | Marker::FixArray(length) | Marker::FixMap(length) => {
                usize::from(length)
            }
            Marker::Str8 | Marker::Bin8 | Marker::Ext8 => {
                usize::from(self.number(u8::from_be_bytes)?)
            }
            Marker::Str16 | Marker::Bin16 | Marker::Ext16 | Marker::Array16 | Marker::Map16 => {
                usize::from(self.number(u16::from_be_bytes)?)
            }
            Marker::Str32 | Marker::Bin32 | Marker::Ext32 | Marker::Array32 | Marker::Map32 => {
                self.number(u32::from_be_bytes)? as usize
            }
            _ => 0,
        })
    }

    fn text(&mut self, length: usize) -> Result<&'a str, &'static str> {
        str::from_utf8(self.take(length)?).map_err(|_| "a string is not valid UTF-8")
    }

    fn bytes(&mut self, length: usize) -> Result<String, &'static str> {
        self.hints = hinted::BINARY.into();
        Ok(BASE64_STANDARD.encode(self.take(length)?))
    }

    fn array(&mut self, length: usize, depth: usize) -> Result<Value, &'static str> {
        let mut items = Vec::new();
        let mut hints = HintCollector::default();
        for index in 0..length {
            items.push(self.value(depth + 1)?);
            hints.add(index, self.hints.take());
        }

        self.hints = hints.finish();
        Ok(items.into())
    }

    fn map(&mut self, length: usize, depth: usize) -> Result<Value, &'static str> {
        let mut fields = Map::new();
        let mut hints = HintCollector::default();
        for _ in 0..length {
            let name = match self.value(depth + 1)? {
                Value::String(name) => name,
                name @ (Value::Number(_) | Value::Bool(_)) => {
                    self.hints = hinted::LITERAL.into();
                    name.to_string()
                }
                _ => return Err("a map key is not a string, number or boolean"),
            };
            let key_hint = self.hints.take();
            let value = self.value(depth + 1)?;
            hints.add(&name, hinted::join_entry(key_hint, self.hints.take()));
            if fields.insert(name, value).is_some() {
                return Err("duplicate map key");
            }
        }

        self.hints = hints.finish();
        Ok(fields.into())
    }

    fn extension(&mut self, length: usize) -> Result<Value, &'static str> {
        let kind = self.number(i8::from_be_bytes)?;
        let data = self.take(length)?;
        if kind == TIMESTAMP_EXTENSION {
            self.hints = hinted::TIMESTAMP.into();
            return decode_timestamp(data).ok_or("invalid timestamp");
        }
        self.hints = hinted::EXTENSION.into();
        Ok(json!({"type": kind, "data": BASE64_STANDARD.encode(data)}))
    }
}

/// Decodes a timestamp in any of its three sizes.
fn decode_timestamp(data: &[u8]) -> Option<Value> {
    let (seconds, nanos) = match data.len() {
        4 => (i64::from(u32::from_be_bytes(data.try_into().ok()?)), 0),
        8 => {
            let packed = u64::from_be_bytes(data.try_into().ok()?);
            ((packed & 0x3_ffff_ffff) as i64, (packed >> 34) as i32)
        }
        12 => {
            let (nanos, seconds) = data.split_first_chunk()?;
            let nanos = i32::try_from(u32::from_be_bytes(*nanos)).ok()?;
            (i64::from_be_bytes(seconds.try_into().ok()?), nanos)
        }
        _ => return None,
    };
    Some(Timestamp::new(seconds, nanos).ok()?.to_string().into())
}

impl Encoder for MessagePackEncoding {
    fn encode(&self, mut message: Message) -> Result<Message, TransformError> {
        let hints = type_hints::take(&mut message, type_hints::MESSAGEPACK)?;
        let value = message.payload.value();
        let value = value.map_err(|error| TransformError::new(error.to_string()))?;
        let mut out = Vec::new();
        write_value(value, &hints, &mut out).map_err(|pointer| {
            let reason = "MessagePack cannot represent this number exactly. Convert it to a string to keep its precision";
            TransformError::new(format!("{pointer}: {reason}"))
        })?;
        message.payload = out.into();
        set_content_type(&mut message, "application/vnd.msgpack");
        Ok(message)
    }
}

/// Writes a value. The error is the JSON pointer of a number that cannot be represented.
fn write_value(value: &Value, hints: &Value, out: &mut Vec<u8>) -> Result<(), String> {
    if hinted::write(value, hints, out).is_some() {
        return Ok(());
    }

    // A payload is no larger than a log segment, so lengths fit into `u32`.
    let length = |length: usize| length as u32;
    match value {
        Value::Null => encode::write_nil(out).map_err(|_| String::new()),
        Value::Bool(value) => encode::write_bool(out, *value).map_err(|_| String::new()),
        Value::Number(number) => write_number(number, out).ok_or_else(String::new),
        Value::String(text) => encode::write_str(out, text).map_err(|_| String::new()),
        Value::Array(items) => {
            encode::write_array_len(out, length(items.len())).map_err(|_| String::new())?;
            let mut items = items.iter().enumerate();
            items.try_for_each(|(index, item)| {
                write_value(item, item_hints(hints, index), out)
                    .map_err(|pointer| format!("/{index}{pointer}"))
            })
        }
        Value::Object(fields) => {
            encode::write_map_len(out, length(fields.len())).map_err(|_| String::new())?;
            fields.iter().try_for_each(|(name, field)| {
                let (key_hint, hints) = hinted::split_entry(&hints[name]);
                if hinted::write_text(name, key_hint, out).is_none() {
                    encode::write_str(out, name).map_err(|_| String::new())?;
                }
                write_value(field, hints, out).map_err(|pointer| format!("/{name}{pointer}"))
            })
        }
    }
}

fn write_number(number: &Number, out: &mut Vec<u8>) -> Option<()> {
    if let Some(number) = number.as_u64() {
        encode::write_uint(out, number).ok()?;
    } else if let Some(number) = number.as_i64() {
        encode::write_sint(out, number).ok()?;
    } else {
        encode::write_f64(out, exact_double(&number.to_string())?).ok()?;
    }
    Some(())
}
