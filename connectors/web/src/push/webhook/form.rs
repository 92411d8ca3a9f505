//! Converts the form bodies of known senders to JSON.

use hermod_sdk::nests_too_deep;
use serde_json::{Map, Value, value::RawValue};
use url::form_urlencoded;

use crate::push::PushBody;

/// Maximum number of fields that are sorted or converted, each of which takes memory however short
/// it is (I9). The providers' forms have a few dozen.
pub(super) const FIELDS_MAX: usize = 2_000;

/// Returns the `NAME=VALUE` pairs of a form, still encoded, or `None` if there are too many.
pub(super) fn encoded_fields(form: &[u8]) -> Option<Vec<&[u8]>> {
    let fields: Vec<_> = form
        .split(|byte| *byte == b'&')
        .filter(|field| !field.is_empty())
        .take(FIELDS_MAX + 1)
        .collect();
    (fields.len() <= FIELDS_MAX).then_some(fields)
}

/// Returns the JSON for a form, or `None` if the body is not one. A repeated field becomes an array,
/// and a lone `payload` field, in which GitHub and Slack wrap JSON, is unwrapped.
pub(super) fn to_json(body: &PushBody<'_>) -> Option<String> {
    let media_type = body.content_type()?.split(';').next()?.trim();
    let is_json = matches!(body.bytes().trim_ascii_start().first(), Some(b'{' | b'['));
    if is_json || !media_type.eq_ignore_ascii_case("application/x-www-form-urlencoded") {
        return None;
    }
    fields_to_json(body.bytes())
}

/// Returns the JSON for the fields of a form or a query.
pub(super) fn fields_to_json(body: &[u8]) -> Option<String> {
    // Text in another encoding is kept as it is instead of being replaced.
    percent_encoding::percent_decode(body).decode_utf8().ok()?;
    let mut fields = Map::new();
    for (name, value) in encoded_fields(body)?
        .into_iter()
        .flat_map(form_urlencoded::parse)
    {
        match fields.get_mut(&*name) {
            Some(Value::Array(values)) => values.push(value.into()),
            Some(first) => *first = Value::Array(vec![first.take(), value.into()]),
            None => drop(fields.insert(name.into_owned(), value.into())),
        }
    }
    match fields.get("payload").and_then(Value::as_str) {
        Some(text) if fields.len() == 1 && is_readable_json(text) => Some(text.to_owned()),
        _ => Some(Value::Object(fields).to_string()),
    }
}

fn is_readable_json(text: &str) -> bool {
    serde_json::from_str::<&RawValue>(text).is_ok() && !nests_too_deep(text.as_bytes())
}
