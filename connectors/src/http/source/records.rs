//! Records in the body of an answer.

use bytes::Bytes;
use hermod_sdk::{ConnectorError, ErrorKind, Payload, fingerprint, get_path, parse_json};
use serde_json::Value;

use super::{
    config::{HttpFormat, HttpSourceConfig},
    mark::Mark,
};

/// How deep lists are looked for that a person may have meant.
const LISTS_DEPTH_MAX: usize = 4;
/// How many of them are named.
const LISTS_SHOWN_MAX: usize = 5;

/// A record.
#[derive(Debug)]
pub(super) struct Record {
    pub(super) payload: Payload,
    /// What tells it apart, where the configuration names it.
    pub(super) id: Option<String>,
    pub(super) mark: Option<Mark>,
    /// Stands for it, in this state where it can change.
    pub(super) number: u64,
    /// Why it is a dead letter, if it is one.
    pub(super) unreadable: Option<String>,
}

/// The records of an answer.
#[derive(Debug)]
pub(super) struct Page {
    pub(super) records: Vec<Record>,
    /// What else the answer says, such as where the next page is.
    pub(super) document: Value,
}

/// Reads the records of an answer.
pub(super) fn read(config: &HttpSourceConfig, body: &Bytes) -> Result<Page, ConnectorError> {
    let whole = |records| Page {
        records,
        document: Value::Null,
    };
    match config.format {
        HttpFormat::Raw => Ok(whole(vec![Record {
            payload: body.clone().into(),
            id: None,
            mark: None,
            number: fingerprint(body),
            unreadable: None,
        }])),
        HttpFormat::Ndjson => {
            let lines = body.split(|byte| *byte == b'\n');
            let lines = lines.filter(|line| !line.trim_ascii().is_empty());
            let records = lines.map(|line| {
                let value = parse_json(line).map_err(|error| not_json(line, &error));
                let text = body.slice_ref(line.trim_ascii());
                (
                    text.clone(),
                    value.and_then(|value| record(config, &value, text)),
                )
            });
            Ok(whole(isolate(records.collect())?))
        }
        HttpFormat::Json => {
            let document = parse_json(body).map_err(|error| not_json(body, &error))?;
            let records = match list(config, &document)? {
                Some(items) => {
                    let each = items.iter().map(|item| {
                        let text = Bytes::from(item.to_string());
                        (text.clone(), record(config, item, text))
                    });
                    isolate(each.collect())?
                }
                None => vec![record(config, &document, body.clone())?],
            };
            Ok(Page { records, document })
        }
    }
}

/// Returns the list of records; nothing where the document itself is the record.
fn list<'a>(
    config: &HttpSourceConfig,
    document: &'a Value,
) -> Result<Option<&'a [Value]>, ConnectorError> {
    let Some(path) = &config.data_path else {
        return Ok(document.as_array().map(Vec::as_slice));
    };
    match get_path(document, path) {
        Some(Value::Array(items)) => Ok(Some(items)),
        // Some services say so that there are none.
        Some(Value::Null) => Ok(Some(&[])),
        None if config.data_optional => Ok(Some(&[])),
        found => {
            let mut lists = Vec::new();
            find_lists(document, "", &mut lists);
            let what = if found.is_some() {
                "is no list"
            } else {
                "is nothing"
            };
            let found = if lists.is_empty() {
                "the answer holds none".to_owned()
            } else {
                format!("found: {}", lists.join(", "))
            };
            let message = format!("no list at `{path}`: there {what}; {found}");
            Err(ConnectorError::new(ErrorKind::Auth, message).with_mend(
                "set `data_path` to the list of records; `data_optional: true` where the service leaves an empty one out",
            ))
        }
    }
}

/// Finds lists, each with its path and length.
fn find_lists(value: &Value, at: &str, found: &mut Vec<String>) {
    let depth = at.split('.').count();
    match value {
        Value::Array(items) if found.len() < LISTS_SHOWN_MAX => {
            let at = if at.is_empty() {
                "the document itself"
            } else {
                at
            };
            found.push(format!("{at} ({})", items.len()));
        }
        Value::Object(fields) if depth <= LISTS_DEPTH_MAX => {
            for (name, field) in fields {
                let inner = if at.is_empty() {
                    name.clone()
                } else {
                    format!("{at}.{name}")
                };
                find_lists(field, &inner, found);
            }
        }
        _ => {}
    }
}

fn record(config: &HttpSourceConfig, value: &Value, text: Bytes) -> Result<Record, ConnectorError> {
    let missing = |path: &str, what: &str| {
        let message =
            format!("a record has no {what} at `{path}`, and by it records are told apart");
        ConnectorError::new(ErrorKind::Auth, message)
    };
    let id = match &config.id {
        None => None,
        Some(path) => Some(match get_path(value, path) {
            Some(Value::String(text)) => text.clone(),
            None | Some(Value::Null) => return Err(missing(path, "id")),
            Some(other) => other.to_string(),
        }),
    };
    let mark = match &config.changes {
        None => None,
        Some(changes) => {
            let value = get_path(value, &changes.field);
            let mark = value.and_then(|value| Mark::of(value, changes.unit));
            Some(mark.ok_or_else(|| missing(&changes.field, "time or number"))?)
        }
    };
    let number = match (&id, &mark) {
        (None, _) => fingerprint(&text),
        (Some(id), None) => fingerprint(id.as_bytes()),
        (Some(id), Some(mark)) => fingerprint(format!("{id}\n{}", mark.text).as_bytes()),
    };
    Ok(Record {
        payload: text.into(),
        id,
        mark,
        number,
        unreadable: None,
    })
}

/// Turns the records of a page that cannot be read into dead letters (I13).
///
/// # Errors
/// If none can be read, which points at the configuration, or if the last one is cut off.
fn isolate(
    results: Vec<(Bytes, Result<Record, ConnectorError>)>,
) -> Result<Vec<Record>, ConnectorError> {
    let is_cut =
        matches!(results.last(), Some((_, Err(error))) if error.kind() == ErrorKind::Unavailable);
    let is_local = !is_cut && results.iter().any(|(_, result)| result.is_ok());
    let records =
        results
            .into_iter()
            .zip(1..)
            .map(|((text, result), nth): (_, usize)| match result {
                Err(error) if is_local => Ok(Record {
                    number: fingerprint(&text),
                    payload: text.into(),
                    id: None,
                    mark: None,
                    unreadable: Some(format!(
                        "record {nth} of a response cannot be read: {error}"
                    )),
                }),
                result => result,
            });
    records.collect()
}

fn not_json(body: &[u8], error: &serde_json::Error) -> ConnectorError {
    if body.trim_ascii().starts_with(b"<") {
        let message = "the answer is a page for browsers or XML, where JSON is due";
        return ConnectorError::new(ErrorKind::Auth, message)
            .with_mend("set `url` to the address of the API, and check the credentials");
    }
    let (line, column) = (error.line(), error.column());
    if error.is_eof() {
        let message = format!("the answer is cut off (line {line}, column {column})");
        return ConnectorError::new(ErrorKind::Unavailable, message);
    }
    let message = format!("the answer is not JSON (line {line}, column {column})");
    ConnectorError::new(ErrorKind::Auth, message)
        .with_mend("set `format` to what the service answers with")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn page(config: &Value, body: &str) -> Result<Vec<String>, ConnectorError> {
        let mut whole = json!({"url": "http://a"});
        whole
            .as_object_mut()
            .unwrap()
            .extend(config.as_object().unwrap().clone());
        let config = serde_json::from_value(whole).unwrap();
        let page = read(&config, &Bytes::from(body.to_owned()))?;
        let text = |record: &Record| String::from_utf8_lossy(&record.payload.bytes()).into_owned();
        Ok(page.records.iter().map(text).collect())
    }

    #[test]
    fn records_are_found_where_they_stand_and_keep_their_numbers() {
        let items = r#"[{"id":1,"n":1.50},{"id":9007199254740993}]"#;
        let both = [r#"{"id":1,"n":1.50}"#, r#"{"id":9007199254740993}"#];
        assert_eq!(page(&json!({}), items).unwrap(), both);
        let nested = format!(r#"{{"data":{{"items":{items}}}}}"#);
        assert_eq!(
            page(&json!({"data_path": "data.items"}), &nested).unwrap(),
            both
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
            let records = read(&config, &Bytes::from_static(body)).ok()?.records;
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
    fn a_list_that_is_not_there_is_named_with_those_that_are() {
        let config = json!({"data_path": "data.items"});
        let error = page(&config, r#"{"data":{"results":[1,2],"n":1},"items":[]}"#).unwrap_err();
        let text = error.report();
        assert!(text.contains("no list at `data.items`"), "{text}");
        assert!(
            text.contains("found: data.results (2), items (0)"),
            "{text}"
        );
        let none = r#"{"data":{"items":null},"next":null}"#;
        assert!(page(&config, none).unwrap().is_empty());
        let optional = json!({"data_path": "data.items", "data_optional": true});
        assert!(page(&optional, "{}").unwrap().is_empty());
    }

    #[test]
    fn what_is_no_json_is_told_from_what_is_cut_off() {
        let html = page(&json!({}), "\n<!doctype html><title>Log in</title>").unwrap_err();
        assert_eq!(html.kind(), ErrorKind::Auth);
        assert!(html.to_string().contains("page for browsers"));
        let cut = page(&json!({}), r#"[{"id":1},{"#).unwrap_err();
        assert_eq!(cut.kind(), ErrorKind::Unavailable);
        let text = page(&json!({}), "id,name").unwrap_err();
        assert_eq!(text.kind(), ErrorKind::Auth);
    }
}
