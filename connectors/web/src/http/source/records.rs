//! Parses the records in a response body.

use bytes::Bytes;
use hermod_connectors_kit::connection::web::SecretRedactor;
use hermod_sdk::{ConnectorError, ErrorKind, Payload, fingerprint, get_path, parse_json};
use serde_json::Value;

use super::{
    config::{HttpFormat, HttpSourceConfig},
    watermark::ChangeWatermark,
};
use crate::http::response::error_in_body;

/// Maximum depth at which to search for arrays to suggest to the user.
const SUGGESTION_DEPTH_MAX: usize = 4;
/// Maximum number of arrays to suggest.
const SUGGESTIONS_MAX: usize = 5;

/// A record in a response.
#[derive(Debug)]
pub(crate) struct PolledRecord {
    pub(crate) payload: Payload,
    /// The record's ID, if `id` is configured.
    pub(crate) id: Option<String>,
    pub(crate) watermark: Option<ChangeWatermark>,
    /// Fingerprint of the record, including its version if changes are tracked.
    pub(crate) fingerprint: u64,
    /// Fingerprint of its content, if that can change while `fingerprint` stays the same.
    pub(crate) content: Option<u64>,
    /// Why the record cannot be parsed, if it is to become a dead letter.
    pub(crate) unreadable: Option<String>,
}

/// The records of one response.
#[derive(Debug)]
pub(crate) struct RecordPage {
    pub(crate) records: Vec<PolledRecord>,
    /// The whole JSON response, which may also say where the next page is.
    pub(crate) document: Value,
}

/// Parses the records of a response.
pub(crate) fn parse_page(
    config: &HttpSourceConfig,
    body: &Bytes,
    secrets: &SecretRedactor,
) -> Result<RecordPage, ConnectorError> {
    let page_of = |records| RecordPage {
        records,
        document: Value::Null,
    };
    match config.format {
        HttpFormat::Raw => Ok(page_of(vec![PolledRecord {
            payload: body.clone().into(),
            id: None,
            watermark: None,
            fingerprint: fingerprint(body),
            content: None,
            unreadable: None,
        }])),
        HttpFormat::Ndjson => {
            let lines = body.split(|byte| *byte == b'\n');
            let lines = lines.filter(|line| !line.trim_ascii().is_empty());
            let records = lines.map(|line| {
                let value = parse_json(line).map_err(|error| invalid_json_error(line, &error));
                let text = body.slice_ref(line.trim_ascii());
                (
                    text.clone(),
                    value.and_then(|value| parse_record(config, &value, text)),
                )
            });
            Ok(page_of(isolate_unparsable(records.collect())?))
        }
        HttpFormat::Json => {
            let document = parse_json(body).map_err(|error| invalid_json_error(body, &error))?;
            let records = match record_array(config, &document, secrets)? {
                Some(items) => {
                    let results = items.iter().map(|item| {
                        let text = Bytes::from(item.to_string());
                        (text.clone(), parse_record(config, item, text))
                    });
                    isolate_unparsable(results.collect())?
                }
                None => vec![parse_record(config, &document, body.clone())?],
            };
            Ok(RecordPage { records, document })
        }
    }
}

/// Returns the array of records, or `None` if the document itself is the record.
fn record_array<'a>(
    config: &HttpSourceConfig,
    document: &'a Value,
    secrets: &SecretRedactor,
) -> Result<Option<&'a [Value]>, ConnectorError> {
    let Some(path) = &config.data_path else {
        return Ok(document.as_array().map(Vec::as_slice));
    };
    let found = get_path(document, path);
    if found.is_none_or(Value::is_null)
        && let Some(error) = error_in_body(document, secrets)
    {
        return Err(error);
    }
    match found {
        Some(Value::Array(items)) => Ok(Some(items)),
        // Some services use null for an empty list.
        Some(Value::Null) => Ok(Some(&[])),
        None if config.data_optional => Ok(Some(&[])),
        found => {
            let mut arrays = Vec::new();
            find_arrays(document, "", &mut arrays);
            let problem = if found.is_some() {
                "is not an array"
            } else {
                "is missing"
            };
            let found = if arrays.is_empty() {
                "the response contains no arrays".to_owned()
            } else {
                format!("arrays found: {}", arrays.join(", "))
            };
            let message =
                format!("expected an array at `{path}`, but the value {problem}; {found}");
            Err(
                ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_remedy(
                    "set `data_path` to the array of records, or set `data_optional: true` if the \
                 service omits empty arrays",
                ),
            )
        }
    }
}

/// Collects the path and length of each array.
fn find_arrays(value: &Value, path: &str, arrays: &mut Vec<String>) {
    let depth = path.split('.').count();
    match value {
        Value::Array(items) if arrays.len() < SUGGESTIONS_MAX => {
            let path = if path.is_empty() {
                "the document itself"
            } else {
                path
            };
            arrays.push(format!("{path} ({})", items.len()));
        }
        Value::Object(fields) if depth <= SUGGESTION_DEPTH_MAX => {
            for (name, field) in fields {
                let child_path = if path.is_empty() {
                    name.clone()
                } else {
                    format!("{path}.{name}")
                };
                find_arrays(field, &child_path, arrays);
            }
        }
        _ => {}
    }
}

fn parse_record(
    config: &HttpSourceConfig,
    value: &Value,
    text: Bytes,
) -> Result<PolledRecord, ConnectorError> {
    let missing = |path: &str, expected: &str| {
        let message =
            format!("a record has no {expected} at `{path}`, which is required to identify it");
        ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
    };
    let id = match &config.id {
        None => None,
        Some(path) => Some(match get_path(value, path) {
            Some(Value::String(text)) => text.clone(),
            None | Some(Value::Null) => return Err(missing(path, "id")),
            Some(other) => other.to_string(),
        }),
    };
    let watermark = match &config.changes {
        None => None,
        Some(changes) => {
            let value = get_path(value, &changes.field);
            let watermark = value.and_then(|value| ChangeWatermark::from_json(value, changes.unit));
            Some(watermark.ok_or_else(|| missing(&changes.field, "timestamp or number"))?)
        }
    };
    let record_fingerprint = match (&id, &watermark) {
        (None, _) => fingerprint(&text),
        (Some(id), None) => fingerprint(id.as_bytes()),
        (Some(id), Some(watermark)) => fingerprint(format!("{id}\n{}", watermark.text).as_bytes()),
    };
    let has_versions = watermark.is_some() || config.sync_token.is_some();
    Ok(PolledRecord {
        content: (id.is_some() && has_versions).then(|| fingerprint(&text)),
        payload: text.into(),
        id,
        watermark,
        fingerprint: record_fingerprint,
        unreadable: None,
    })
}

/// Turns the unparsable records of a page into dead letters (I13).
///
/// # Errors
/// Fails if no record can be parsed, which suggests a configuration error, or if the last one is
/// truncated.
fn isolate_unparsable(
    results: Vec<(Bytes, Result<PolledRecord, ConnectorError>)>,
) -> Result<Vec<PolledRecord>, ConnectorError> {
    let is_truncated =
        matches!(results.last(), Some((_, Err(error))) if error.kind() == ErrorKind::Unavailable);
    let can_isolate = !is_truncated && results.iter().any(|(_, result)| result.is_ok());
    let records = results
        .into_iter()
        .zip(1..)
        .map(|((text, result), ordinal): (_, usize)| match result {
            Err(error) if can_isolate => Ok(PolledRecord {
                fingerprint: fingerprint(&text),
                content: None,
                payload: text.into(),
                id: None,
                watermark: None,
                unreadable: Some(format!(
                    "cannot parse record {ordinal} of the response: {error}"
                )),
            }),
            result => result,
        });
    records.collect()
}

fn invalid_json_error(body: &[u8], error: &serde_json::Error) -> ConnectorError {
    if body.trim_ascii().starts_with(b"<") {
        let message = "expected JSON, but the response is HTML or XML";
        return ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
            .with_remedy("set `url` to the API endpoint, and check the credentials");
    }
    let (line, column) = (error.line(), error.column());
    if error.is_eof() {
        let message = format!("the response is truncated (line {line}, column {column})");
        return ConnectorError::new(ErrorKind::Unavailable, message);
    }
    let message = format!("the response is not valid JSON (line {line}, column {column})");
    ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
        .with_remedy("set `format` to the format that the service returns")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn page(config: &Value, body: &str) -> Result<Vec<String>, ConnectorError> {
        let mut merged = json!({"url": "http://a"});
        merged
            .as_object_mut()
            .unwrap()
            .extend(config.as_object().unwrap().clone());
        let config = serde_json::from_value(merged).unwrap();
        let page = parse_page(
            &config,
            &Bytes::from(body.to_owned()),
            &SecretRedactor::default(),
        )?;
        let text =
            |record: &PolledRecord| String::from_utf8_lossy(&record.payload.bytes()).into_owned();
        Ok(page.records.iter().map(text).collect())
    }

    #[test]
    fn extracts_records_and_preserves_number_precision() {
        let items = r#"[{"id":1,"n":1.50},{"id":9007199254740993}]"#;
        let expected = [r#"{"id":1,"n":1.50}"#, r#"{"id":9007199254740993}"#];
        assert_eq!(page(&json!({}), items).unwrap(), expected);
        let nested = format!(r#"{{"data":{{"items":{items}}}}}"#);
        assert_eq!(
            page(&json!({"data_path": "data.items"}), &nested).unwrap(),
            expected
        );
        assert_eq!(
            page(&json!({}), r#"{ "t": 1.0 }"#).unwrap(),
            [r#"{ "t": 1.0 }"#]
        );
        let lines = "{\"a\":1}\r\n\n{\"a\":2}\n";
        assert_eq!(
            page(&json!({"format": "ndjson"}), lines).unwrap(),
            [r#"{"a":1}"#, r#"{"a":2}"#]
        );
        assert_eq!(
            page(&json!({"format": "raw"}), "a;b\n1;2").unwrap(),
            ["a;b\n1;2"]
        );
    }

    #[test]
    fn i13_a_bad_record_among_good_ones_is_a_dead_letter() {
        let config = json!({"url": "http://a", "format": "ndjson", "id": "id"});
        let config = serde_json::from_value(config).unwrap();
        let unreadable = |body: &'static [u8]| {
            let records = parse_page(
                &config,
                &Bytes::from_static(body),
                &SecretRedactor::default(),
            )
            .ok()?
            .records;
            Some(
                records
                    .iter()
                    .map(|record| record.unreadable.is_some())
                    .collect::<Vec<_>>(),
            )
        };
        let mixed = unreadable(b"{\"id\":1}\n{\"id\":\"\xe9\"}\n{}\n{\"id\":4}\n");
        assert_eq!(mixed, Some(vec![false, true, true, false]));
        assert_eq!(unreadable(b"{}\n{}\n"), None);
        assert_eq!(unreadable(b"{\"id\":1}\n{\"id\""), None);
    }

    #[test]
    fn missing_array_error_lists_available_arrays() {
        let config = json!({"data_path": "data.items"});
        let error = page(&config, r#"{"data":{"results":[1,2],"n":1},"items":[]}"#).unwrap_err();
        let text = error.report();
        assert!(text.contains("expected an array at `data.items`"), "{text}");
        assert!(
            text.contains("found: data.results (2), items (0)"),
            "{text}"
        );
        let null_items = r#"{"data":{"items":null},"next":null}"#;
        assert!(page(&config, null_items).unwrap().is_empty());
        let optional = json!({"data_path": "data.items", "data_optional": true});
        assert!(page(&optional, "{}").unwrap().is_empty());
    }

    #[test]
    fn distinguishes_invalid_json_from_truncated_json() {
        let html = page(&json!({}), "\n<!doctype html><title>Log in</title>").unwrap_err();
        assert_eq!(html.kind(), ErrorKind::ACTION_REQUIRED);
        assert!(html.to_string().contains("HTML or XML"));
        let truncated = page(&json!({}), r#"[{"id":1},{"#).unwrap_err();
        assert_eq!(truncated.kind(), ErrorKind::Unavailable);
        let text = page(&json!({}), "id,name").unwrap_err();
        assert_eq!(text.kind(), ErrorKind::ACTION_REQUIRED);
    }
}
