//! Hermod's replacements for standard library functions.

use std::io::Read;

use bytes::Bytes;
use flate2::read::{MultiGzDecoder, ZlibDecoder};
use uuid::{Builder, Uuid};
use vrl::{
    compiler::{Resolved, conversion::Conversion},
    value::{Kind, Value},
};

use super::{OverrideFn, dated_logs};
use crate::{context, json, meter};

/// Maximum decompressed size in bytes.
const DECOMPRESSED_BYTES_MAX: usize = 64 << 20;

pub(super) const FUNCTIONS: &[(&str, OverrideFn)] = &[
    ("chunks", chunks),
    ("decode_gzip", |given| {
        decompress(given, MultiGzDecoder::new)
    }),
    ("decode_snappy", decode_snappy),
    ("decode_zlib", |given| decompress(given, ZlibDecoder::new)),
    ("decode_zstd", decode_zstd),
    ("encode_json", encode_json),
    ("join", join),
    ("now", |_| {
        Ok(Value::Timestamp(context::timestamp_from_millis(
            meter::now_ms(),
        )))
    }),
    ("parse_json", parse_json),
    ("parse_klog", dated_logs::parse_klog),
    ("parse_linux_authorization", dated_logs::parse_syslog),
    ("parse_syslog", dated_logs::parse_syslog),
    ("replace", replace),
    ("split", split),
    ("to_int", to_int),
    ("to_string", to_string),
    ("uuid_v4", |_| {
        Ok(Builder::from_random_bytes(deterministic_bytes())
            .into_uuid()
            .to_string()
            .into())
    }),
    ("uuid_v7", uuid_v7),
];

pub(super) fn argument(args: &[Option<Value>], index: usize) -> &Value {
    args.get(index)
        .and_then(Option::as_ref)
        .unwrap_or(&Value::Null)
}

fn decompress<'a, R: Read>(args: &'a [Option<Value>], open: fn(&'a [u8]) -> R) -> Resolved {
    let compressed = argument(args, 0).as_bytes();
    read_limited(open(compressed.map_or(&[], |compressed| compressed)))
}

fn decode_zstd(args: &[Option<Value>]) -> Resolved {
    let compressed = argument(args, 0).clone().try_bytes()?;
    let decoder = zstd::Decoder::new(&compressed[..]);
    read_limited(decoder.map_err(|error| error.to_string())?)
}

fn read_limited(decoder: impl Read) -> Resolved {
    let mut text = Vec::new();
    let limit = DECOMPRESSED_BYTES_MAX as u64 + 1;
    let result = decoder.take(limit).read_to_end(&mut text);
    result.map_err(|error| format!("cannot decompress the value: {error}"))?;
    if text.len() > DECOMPRESSED_BYTES_MAX {
        return Err(too_large());
    }
    Ok(Bytes::from(text).into())
}

fn too_large() -> vrl::compiler::ExpressionError {
    format!(
        "the value decompresses to more than {} MiB",
        DECOMPRESSED_BYTES_MAX >> 20
    )
    .into()
}

fn decode_snappy(args: &[Option<Value>]) -> Resolved {
    let compressed = argument(args, 0).clone().try_bytes()?;
    // The decompressed length is stored at the start of the block.
    let length = snap::raw::decompress_len(&compressed).map_err(|error| error.to_string())?;
    if length > DECOMPRESSED_BYTES_MAX {
        return Err(too_large());
    }
    let text = snap::raw::Decoder::new().decompress_vec(&compressed);
    Ok(Bytes::from(text.map_err(|error| error.to_string())?).into())
}

/// Parses JSON, preserving number notation, up to the requested depth.
fn parse_json(args: &[Option<Value>]) -> Resolved {
    let text = argument(args, 0);
    let is_lossy = argument(args, 2) != &Value::Boolean(false);
    let bytes = if is_lossy {
        text.try_bytes_utf8_lossy()?.into_owned().into_bytes()
    } else {
        text.clone().try_bytes()?.to_vec()
    };
    let mut value = json::parse(bytes).map_err(|error| format!("unable to parse json: {error}"))?;
    if let Value::Integer(depth) = argument(args, 1) {
        let depth = usize::try_from(*depth)
            .ok()
            .filter(|depth| (1..=128).contains(depth));
        let depth = depth.ok_or("`max_depth` must be between 1 and 128")?;
        limit_depth(&mut value, depth)?;
    }
    Ok(value)
}

/// Replaces values nested deeper than `depth` with their JSON text.
fn limit_depth(value: &mut Value, depth: usize) -> Result<(), vrl::compiler::ExpressionError> {
    if depth == 0 && (value.is_object() || value.is_array()) {
        *value = json_string(value, false)?;
        return Ok(());
    }
    let remaining_depth = depth.saturating_sub(1);
    match value {
        Value::Object(fields) => {
            let mut values = fields.values_mut();
            values.try_for_each(|value| limit_depth(value, remaining_depth))
        }
        Value::Array(items) => items
            .iter_mut()
            .try_for_each(|value| limit_depth(value, remaining_depth)),
        _ => Ok(()),
    }
}

fn encode_json(args: &[Option<Value>]) -> Resolved {
    json_string(
        argument(args, 0),
        argument(args, 1) == &Value::Boolean(true),
    )
}

fn json_string(value: &Value, is_pretty: bool) -> Resolved {
    let json = json::to_json(value).map_err(|error| error.to_string())?;
    let text = if is_pretty {
        format!("{json:#}")
    } else {
        json.to_string()
    };
    Ok(text.into())
}

fn to_string(args: &[Option<Value>]) -> Resolved {
    match argument(args, 0) {
        text @ (Value::Bytes(_) | Value::String(_)) => Ok(text.clone()),
        Value::Null => Ok("".into()),
        other => {
            let text = json::scalar_to_string(other).map(Value::String);
            text.ok_or_else(|| format!("cannot convert {} to a string", other.kind()).into())
        }
    }
}

/// Unlike the standard function, returns a number beyond 64 bits unchanged instead of clamping it (I12).
fn to_int(args: &[Option<Value>]) -> Resolved {
    let value = argument(args, 0);
    match value {
        Value::Float(number) if number.into_inner().abs() < 2_f64.powi(63) => {
            Ok(Value::Integer(number.into_inner() as i64))
        }
        Value::Integer(_) | Value::Float(_) => Ok(value.clone()),
        Value::Boolean(flag) => Ok(Value::Integer(i64::from(*flag))),
        Value::Null => Ok(Value::Integer(0)),
        Value::Timestamp(time) => Ok(Value::Integer(time.timestamp())),
        Value::Bytes(_) | Value::String(_) => Conversion::Integer
            .convert(value.clone().try_bytes()?)
            .map_err(|error| error.to_string().into()),
        _ => Err(format!("unable to coerce {} into integer", value.kind()).into()),
    }
}

fn join(args: &[Option<Value>]) -> Resolved {
    let separator = argument(args, 1).as_bytes().cloned().unwrap_or_default();
    let Value::Array(items) = argument(args, 0) else {
        return Err("only an array can be joined".into());
    };
    let strings = items.iter().map(Value::to_str_lossy);
    let strings: Option<Vec<_>> = strings.collect();
    let strings = strings.ok_or("all array items must be strings")?;
    let total_bytes: usize = strings
        .iter()
        .map(|text| text.len() + separator.len())
        .sum();
    meter::charge_bytes(total_bytes)?;
    Ok(strings.join(&String::from_utf8_lossy(&separator)).into())
}

fn chunks(args: &[Option<Value>]) -> Resolved {
    let bytes = argument(args, 0).clone().try_bytes()?;
    let size = usize::try_from(argument(args, 1).clone().try_integer()?).ok();
    let size = size.filter(|size| *size > 0);
    let size = size.ok_or(r#""chunk_size" must be at least 1 byte"#)?;
    Ok(collect_bounded(bytes.chunks(size)))
}

fn split(args: &[Option<Value>]) -> Resolved {
    let text = argument(args, 0).try_bytes_utf8_lossy()?;
    let limit = match args.get(2).and_then(Option::as_ref) {
        Some(limit) => usize::try_from(limit.clone().try_integer()?).unwrap_or(0),
        None => usize::MAX,
    };
    Ok(match argument(args, 1) {
        Value::Regex(regex) => collect_bounded(regex.splitn(&text, limit)),
        pattern => collect_bounded(text.splitn(limit, &*pattern.try_bytes_utf8_lossy()?)),
    })
}

/// Collects an array, stopping as soon as it exceeds the per-run element limit.
fn collect_bounded(items: impl Iterator<Item = impl Into<Value>>) -> Value {
    let items = items.take(meter::ELEMENTS_MAX + 1);
    // The meter rejects a truncated array when it charges the function's result.
    Value::Array(items.map(Into::into).collect())
}

fn replace(args: &[Option<Value>]) -> Resolved {
    let text = argument(args, 0).try_bytes_utf8_lossy()?;
    let replacement = argument(args, 2).try_bytes_utf8_lossy()?;
    let limit = match argument(args, 3) {
        Value::Integer(count) => usize::try_from(*count).unwrap_or(usize::MAX),
        _ => usize::MAX,
    };
    let mut replaced = String::with_capacity(text.len());
    let (mut copied_to, mut charged) = (0, 0);
    let mut put = |start: usize, end: usize, put: &dyn Fn(&mut String)| {
        replaced.push_str(&text[copied_to..start]);
        put(&mut replaced);
        copied_to = end;
        // Charge the output so far before producing more.
        let uncharged = replaced.len() - charged;
        charged = replaced.len();
        meter::charge_bytes(uncharged)
    };
    match argument(args, 1) {
        Value::Regex(regex) => {
            for matched in regex.captures_iter(&text).take(limit) {
                let Some(full_match) = matched.get(0) else {
                    continue;
                };
                put(full_match.start(), full_match.end(), &|out| {
                    matched.expand(&replacement, out);
                })?;
            }
        }
        pattern => {
            let pattern = pattern.try_bytes_utf8_lossy().map_err(|_| {
                format!(
                    "invalid pattern: got {}, expected {}",
                    pattern.kind(),
                    Kind::bytes().or_regex()
                )
            })?;
            for (start, matched) in text.match_indices(&*pattern).take(limit) {
                put(start, start + matched.len(), &|out| {
                    out.push_str(&replacement);
                })?;
            }
        }
    }
    replaced.push_str(&text[copied_to..]);
    Ok(replaced.into())
}

/// Returns pseudorandom bytes that are the same each time the message is processed.
fn deterministic_bytes() -> [u8; 16] {
    Uuid::new_v5(&Uuid::NAMESPACE_OID, meter::next_seed().as_bytes()).into_bytes()
}

fn uuid_v7(args: &[Option<Value>]) -> Resolved {
    let ms = match argument(args, 0) {
        Value::Timestamp(time) => time.timestamp_millis(),
        _ => meter::now_ms(),
    };
    let ms = u64::try_from(ms).map_err(|_| "the timestamp must not be before 1970")?;
    let mut random = [0; 10];
    random.copy_from_slice(&deterministic_bytes()[6..]);
    Ok(Builder::from_unix_timestamp_millis(ms, &random)
        .into_uuid()
        .to_string()
        .into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_unbounded_decompression() {
        let error = read_limited(std::io::repeat(0)).unwrap_err().to_string();
        assert!(error.contains("more than 64 MiB"), "{error}");
        // A Snappy block declares its length before anything is decompressed.
        let args = [Some(Bytes::from_static(b"\xff\xff\xff\xff\x0f").into())];
        let error = decode_snappy(&args).unwrap_err().to_string();
        assert!(error.contains("more than 64 MiB"), "{error}");
    }
}
