//! Functions of ours under the names of the library's.

use std::io::Read;

use bytes::Bytes;
use flate2::read::{MultiGzDecoder, ZlibDecoder};
use uuid::{Builder, Uuid};
use vrl::{
    compiler::Resolved,
    prelude::VrlValueConvert as _,
    value::{Kind, Value},
};

use super::Run;
use crate::{context, json, meter};

/// Bytes that something may unpack to.
const UNPACKED_MAX: usize = 64 << 20;

pub(super) const FUNCTIONS: &[(&str, Run)] = &[
    ("chunks", chunks),
    ("decode_gzip", |given| unpack(given, MultiGzDecoder::new)),
    ("decode_snappy", decode_snappy),
    ("decode_zlib", |given| unpack(given, ZlibDecoder::new)),
    ("decode_zstd", decode_zstd),
    ("encode_json", encode_json),
    ("join", join),
    ("now", |_| {
        Ok(Value::Timestamp(context::instant(meter::now_ms())))
    }),
    ("parse_json", parse_json),
    ("replace", replace),
    ("split", split),
    ("to_string", to_string),
    ("uuid_v4", |_| {
        Ok(Builder::from_random_bytes(id())
            .into_uuid()
            .to_string()
            .into())
    }),
    ("uuid_v7", uuid_v7),
];

fn argument(given: &[Option<Value>], at: usize) -> &Value {
    given
        .get(at)
        .and_then(Option::as_ref)
        .unwrap_or(&Value::Null)
}

fn unpack<'a, R: Read>(given: &'a [Option<Value>], open: fn(&'a [u8]) -> R) -> Resolved {
    let packed = argument(given, 0).as_bytes();
    read(open(packed.map_or(&[], |packed| packed)))
}

fn decode_zstd(given: &[Option<Value>]) -> Resolved {
    let packed = argument(given, 0).clone().try_bytes()?;
    let unpacker = zstd::Decoder::new(&packed[..]);
    read(unpacker.map_err(|error| error.to_string())?)
}

fn read(unpacker: impl Read) -> Resolved {
    let mut text = Vec::new();
    let most = UNPACKED_MAX as u64 + 1;
    let read = unpacker.take(most).read_to_end(&mut text);
    read.map_err(|error| format!("cannot be unpacked: {error}"))?;
    if text.len() > UNPACKED_MAX {
        return Err(too_much());
    }
    Ok(Bytes::from(text).into())
}

fn too_much() -> vrl::compiler::ExpressionError {
    format!("unpacks to more than {} MiB", UNPACKED_MAX >> 20).into()
}

fn decode_snappy(given: &[Option<Value>]) -> Resolved {
    let packed = argument(given, 0).clone().try_bytes()?;
    // Its length stands in front.
    let length = snap::raw::decompress_len(&packed).map_err(|error| error.to_string())?;
    if length > UNPACKED_MAX {
        return Err(too_much());
    }
    let text = snap::raw::Decoder::new().decompress_vec(&packed);
    Ok(Bytes::from(text.map_err(|error| error.to_string())?).into())
}

/// Reads JSON with numbers as they are written, and of nested documents as many layers as are asked for.
fn parse_json(given: &[Option<Value>]) -> Resolved {
    let text = argument(given, 0);
    let is_lossy = argument(given, 2) != &Value::Boolean(false);
    let bytes = if is_lossy {
        text.try_bytes_utf8_lossy()?.into_owned().into_bytes()
    } else {
        text.clone().try_bytes()?.to_vec()
    };
    let mut value = json::parse(bytes).map_err(|error| format!("unable to parse json: {error}"))?;
    if let Value::Integer(depth) = argument(given, 1) {
        let depth = usize::try_from(*depth)
            .ok()
            .filter(|depth| (1..=128).contains(depth));
        let depth = depth.ok_or("`max_depth` is a number from 1 to 128")?;
        fold(&mut value, depth)?;
    }
    Ok(value)
}

/// Puts what nests deeper into text.
fn fold(value: &mut Value, depth: usize) -> Result<(), vrl::compiler::ExpressionError> {
    if depth == 0 && (value.is_object() || value.is_array()) {
        *value = text_of(value, false)?;
        return Ok(());
    }
    let inner = depth.saturating_sub(1);
    match value {
        Value::Object(fields) => {
            let mut values = fields.values_mut();
            values.try_for_each(|value| fold(value, inner))
        }
        Value::Array(items) => items.iter_mut().try_for_each(|value| fold(value, inner)),
        _ => Ok(()),
    }
}

fn encode_json(given: &[Option<Value>]) -> Resolved {
    text_of(
        argument(given, 0),
        argument(given, 1) == &Value::Boolean(true),
    )
}

fn text_of(value: &Value, is_pretty: bool) -> Resolved {
    let json = json::to_json(value).map_err(|error| error.to_string())?;
    let text = if is_pretty {
        format!("{json:#}")
    } else {
        json.to_string()
    };
    Ok(text.into())
}

fn to_string(given: &[Option<Value>]) -> Resolved {
    match argument(given, 0) {
        text @ (Value::Bytes(_) | Value::String(_)) => Ok(text.clone()),
        Value::Null => Ok("".into()),
        other => {
            let text = json::text(other).map(Value::String);
            text.ok_or_else(|| format!("{} is no text", other.kind()).into())
        }
    }
}

fn join(given: &[Option<Value>]) -> Resolved {
    let separator = argument(given, 1).as_bytes().cloned().unwrap_or_default();
    let Value::Array(items) = argument(given, 0) else {
        return Err("only a list can be joined".into());
    };
    let texts = items.iter().map(Value::to_str_lossy);
    let texts: Option<Vec<_>> = texts.collect();
    let texts = texts.ok_or("only texts can be joined")?;
    let whole: usize = texts.iter().map(|text| text.len() + separator.len()).sum();
    meter::charge_bytes(whole)?;
    Ok(texts.join(&String::from_utf8_lossy(&separator)).into())
}

fn chunks(given: &[Option<Value>]) -> Resolved {
    let bytes = argument(given, 0).clone().try_bytes()?;
    let size = usize::try_from(argument(given, 1).clone().try_integer()?).ok();
    let size = size.filter(|size| *size > 0);
    let size = size.ok_or(r#""chunk_size" must be at least 1 byte"#)?;
    Ok(list(bytes.chunks(size)))
}

fn split(given: &[Option<Value>]) -> Resolved {
    let text = argument(given, 0).try_bytes_utf8_lossy()?;
    let limit = match given.get(2).and_then(Option::as_ref) {
        Some(limit) => usize::try_from(limit.clone().try_integer()?).unwrap_or(0),
        None => usize::MAX,
    };
    Ok(match argument(given, 1) {
        Value::Regex(regex) => list(regex.splitn(&text, limit)),
        pattern => list(text.splitn(limit, &*pattern.try_bytes_utf8_lossy()?)),
    })
}

/// Collects a list, and stops as soon as it is longer than a run may make one.
fn list(items: impl Iterator<Item = impl Into<Value>>) -> Value {
    let items = items.take(meter::ELEMENTS_MAX + 1);
    // The meter rejects a list that was cut here, when it counts the function's answer.
    Value::Array(items.map(Into::into).collect())
}

fn replace(given: &[Option<Value>]) -> Resolved {
    let text = argument(given, 0).try_bytes_utf8_lossy()?;
    let with = argument(given, 2).try_bytes_utf8_lossy()?;
    let most = match argument(given, 3) {
        Value::Integer(count) => usize::try_from(*count).unwrap_or(usize::MAX),
        _ => usize::MAX,
    };
    let mut replaced = String::with_capacity(text.len());
    let (mut at, mut counted) = (0, 0);
    let mut put = |start: usize, end: usize, put: &dyn Fn(&mut String)| {
        replaced.push_str(&text[at..start]);
        put(&mut replaced);
        at = end;
        // What was made so far is counted before more is.
        let more = replaced.len() - counted;
        counted = replaced.len();
        meter::charge_bytes(more)
    };
    match argument(given, 1) {
        Value::Regex(regex) => {
            for found in regex.captures_iter(&text).take(most) {
                let Some(whole) = found.get(0) else { continue };
                put(whole.start(), whole.end(), &|out| found.expand(&with, out))?;
            }
        }
        pattern => {
            let pattern = pattern.try_bytes_utf8_lossy().map_err(|_| {
                format!(
                    "{} can be no pattern; {} can",
                    pattern.kind(),
                    Kind::bytes().or_regex()
                )
            })?;
            for (start, found) in text.match_indices(&*pattern).take(most) {
                put(start, start + found.len(), &|out| out.push_str(&with))?;
            }
        }
    }
    replaced.push_str(&text[at..]);
    Ok(replaced.into())
}

/// Returns bytes that look like random ones, and are the same whenever a message is run.
fn id() -> [u8; 16] {
    Uuid::new_v5(&Uuid::NAMESPACE_OID, meter::next_seed().as_bytes()).into_bytes()
}

fn uuid_v7(given: &[Option<Value>]) -> Resolved {
    let ms = match argument(given, 0) {
        Value::Timestamp(time) => time.timestamp_millis(),
        _ => meter::now_ms(),
    };
    let ms = u64::try_from(ms).map_err(|_| "a time before 1970 is not possible")?;
    let mut random = [0; 10];
    random.copy_from_slice(&id()[6..]);
    Ok(Builder::from_unix_timestamp_millis(ms, &random)
        .into_uuid()
        .to_string()
        .into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_unpacks_without_end_is_refused() {
        let error = read(std::io::repeat(0)).unwrap_err().to_string();
        assert!(error.contains("more than 64 MiB"), "{error}");
        // A block of snappy says how long it is before anything is unpacked.
        let given = [Some(Bytes::from_static(b"\xff\xff\xff\xff\x0f").into())];
        let error = decode_snappy(&given).unwrap_err().to_string();
        assert!(error.contains("more than 64 MiB"), "{error}");
    }
}
