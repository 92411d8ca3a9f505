//! Signs of a failure in the body of an answer, as services write them.
//!
//! They have no common language, so names are compared without their case and punctuation: `errorCode`, `ErrorCode` and
//! `error_code` are one.

use hermod_sdk::ErrorKind;
use reqwest::StatusCode;
use serde_json::{Map, Value};

use super::answer::failure;

/// Where a result's status stands.
const STATUS_FIELDS: [&str; 4] = ["status", "statusCode", "status_code", "code"];
/// What tells of a failure by being there.
const ERRORS: [&str; 5] = ["error", "errors", "errorcode", "errcode", "exception"];
/// What begins the name of a list or number of messages that were not taken: `FailedRecordCount`, `rejectedSpans`.
const NOT_TAKEN: [&str; 4] = ["failed", "failure", "rejected", "unprocessed"];
/// What tells of a failure by being false.
const SUCCESSES: [&str; 3] = ["success", "succeeded", "ok"];
/// Where a failure is told in a word, and how. A payment that was made and `failed` is another thing.
const VERDICT_FIELDS: [&str; 2] = ["status", "result"];
const VERDICTS: [&str; 2] = ["error", "fail"];
/// Parts of the names of failures that pass by themselves.
const PASSING: [&str; 19] = [
    "deadlock",
    "serializationfailure",
    "notleader",
    "overloaded",
    "tryagain",
    "throttl",
    "throughputexceeded",
    "toomanyrequests",
    "rateexceeded",
    "ratelimit",
    "slowdown",
    "rejectedexecution",
    "unavailable",
    "internalerror",
    "internalfailure",
    "internalservererror",
    "backenderror",
    "timeout",
    "timedout",
];
/// Parts of error codes that mean throttling or a conflict between transactions, even under a 4xx status as AWS sends them.
const TRANSIENT_CODES: [&str; 10] = [
    "throttl",
    "throughputexceeded",
    "toomanyrequests",
    "rateexceeded",
    "ratelimitexceeded",
    "ratelimited",
    "slowdown",
    "deadlock",
    "serializationfailure",
    "transactionconflict",
];
/// Error codes that mean wrong or expired credentials, whatever the status.
const AUTH_CODES: [&str; 10] = [
    "invalidauth",
    "notauthed",
    "invalidtoken",
    "invalidapikey",
    "tokenexpired",
    "tokenrevoked",
    "expiredtoken",
    "expiredtokenexception",
    "unauthenticated",
    "unrecognizedclientexception",
];
/// What is said of a message that was not tried because of another one.
const NOT_TRIED: [&str; 2] = ["stopped", "aborted"];
/// Where the name of a failure stands.
const NAME_FIELDS: [&str; 6] = ["error", "errors", "errorcode", "code", "type", "reason"];
/// How deep a failure's name stands at most: `errors`, its first, `error`, `code`.
const DEPTH_MAX: usize = 4;
/// How text begins that tells of a failure.
const TEXT_BEGINNINGS: [&str; 7] = [
    "error:",
    "fatal",
    "exception",
    "failed:",
    "failure:",
    "internal error",
    "internal server error",
];

/// Returns the kind of the failure that a result tells of, and its status if it has one.
///
/// `most` is how many messages it can speak of: a greater number of failures counts something else.
pub(super) fn failure_in(
    fields: &Map<String, Value>,
    most: usize,
) -> Option<(ErrorKind, Option<StatusCode>)> {
    if let Some(status) = status_of(fields)
        && let Some(kind) = failure(status)
    {
        return Some((kind, Some(status)));
    }
    let (_, told) = fields
        .iter()
        .find(|(name, value)| tells_of_a_failure(&plain(name), value, most))?;
    let passes = names_of(told, DEPTH_MAX).any(|name| is_passing(&name))
        || own_names_of(fields, DEPTH_MAX).any(|name| is_passing(&name));
    let is_auth = own_names_of(fields, DEPTH_MAX).any(|name| AUTH_CODES.contains(&&*name));
    Some((
        if is_auth {
            ErrorKind::Auth
        } else {
            kind(passes)
        },
        None,
    ))
}

/// Returns the kind of a 4xx response whose error code shows that the message is not at fault.
pub(super) fn kind_by_error_code(body: &Value) -> Option<ErrorKind> {
    own_names_of(body.as_object()?, DEPTH_MAX).find_map(|name| {
        if AUTH_CODES.contains(&&*name) {
            return Some(ErrorKind::Auth);
        }
        let is_transient = TRANSIENT_CODES.iter().any(|code| name.contains(code));
        is_transient.then_some(ErrorKind::Throttled)
    })
}

fn kind(passes: bool) -> ErrorKind {
    if passes {
        ErrorKind::Unavailable
    } else {
        ErrorKind::Rejected
    }
}

fn tells_of_a_failure(name: &str, value: &Value, most: usize) -> bool {
    let is_verdict = |text: &str| VERDICTS.contains(&text.to_lowercase().as_str());
    (ERRORS.contains(&name) && is_there(value))
        || (name.ends_with("errors") && is_there(value) && !value.is_number())
        || (NOT_TAKEN.iter().any(|begin| name.starts_with(begin)) && counts(value, most))
        || (SUCCESSES.contains(&name) && is_false(value))
        || (VERDICT_FIELDS.contains(&name) && value.as_str().is_some_and(is_verdict))
}

/// Returns whether an error passes by itself, by its name.
pub(super) fn passes(error: &Value) -> bool {
    names_of(error, DEPTH_MAX).any(|name| is_passing(&name))
}

/// Returns the names of an error: words alone, for a sentence may speak of anything.
fn names_of(error: &Value, depth: usize) -> Box<dyn Iterator<Item = String> + '_> {
    match error {
        Value::String(name) if !name.contains(char::is_whitespace) => {
            Box::new(std::iter::once(plain(name)))
        }
        Value::Array(errors) if depth > 0 => Box::new(
            errors
                .iter()
                .take(1)
                .flat_map(move |one| names_of(one, depth - 1)),
        ),
        Value::Object(fields) if depth > 0 => own_names_of(fields, depth),
        _ => Box::new(std::iter::empty()),
    }
}

fn own_names_of(
    fields: &Map<String, Value>,
    depth: usize,
) -> Box<dyn Iterator<Item = String> + '_> {
    let named = fields
        .iter()
        .filter(|(name, _)| NAME_FIELDS.contains(&plain(name).as_str()));
    Box::new(named.flat_map(move |(_, value)| names_of(value, depth - 1)))
}

fn is_passing(name: &str) -> bool {
    NOT_TRIED.contains(&name) || PASSING.iter().any(|part| name.contains(part))
}

/// Returns the kind of the failure that an answer tells of in plain text or XML.
pub(super) fn failure_in_text(body: &[u8]) -> Option<ErrorKind> {
    let text = String::from_utf8_lossy(body);
    let text = text.trim_start_matches('\u{feff}').trim();
    if text.starts_with('<') {
        let code = text.split_once("<Code>");
        let code = code.and_then(|(_, rest)| Some(rest.split_once('<')?.0));
        let passes = code.is_some_and(|code| is_passing(&plain(code)));
        return is_error_document(text).then(|| kind(passes));
    }
    let line = text.lines().next().unwrap_or_default().to_lowercase();
    let is_failed = VERDICTS.contains(&line.as_str())
        || TEXT_BEGINNINGS.iter().any(|begin| line.starts_with(begin))
        || line.contains("db::exception");
    is_failed.then(|| kind(line.starts_with("internal") || line.contains("deadlock")))
}

/// Whether the root of an XML document says that it is an error, or the one in the envelope of SOAP.
fn is_error_document(text: &str) -> bool {
    let mut names = text.split('<').skip(1).filter_map(|tag| {
        let end = tag.find(|c: char| c.is_whitespace() || matches!(c, '>' | '/'))?;
        let name = &tag[..end];
        let is_element = name.starts_with(char::is_alphabetic);
        let own = name.rsplit(':').next().unwrap_or(name);
        is_element.then(|| own.to_lowercase())
    });
    let is_error = |name: &str| matches!(name, "error" | "errorresponse" | "fault" | "exception");
    match names.next().as_deref() {
        Some("envelope") => names.take(8).any(|name| name == "fault"),
        Some(root) => is_error(root),
        None => false,
    }
}

/// Returns a name without its case and punctuation.
fn plain(name: &str) -> String {
    let letters = name.chars().filter(|c| c.is_alphanumeric());
    letters.flat_map(char::to_lowercase).collect()
}

fn is_there(value: &Value) -> bool {
    match value {
        Value::Null => false,
        Value::Bool(there) => *there,
        Value::Number(count) => count.as_f64() != Some(0.0),
        Value::String(text) => !matches!(text.as_str(), "" | "0" | "false"),
        Value::Array(list) => !list.is_empty(),
        Value::Object(fields) => !fields.is_empty(),
    }
}

/// Whether a value counts, lists or affirms at least one failure.
fn counts(value: &Value, most: usize) -> bool {
    let number = match value {
        Value::String(text) => text.parse().ok(),
        Value::Number(number) => number.as_u64(),
        Value::Array(_) | Value::Object(_) | Value::Bool(_) => return is_there(value),
        Value::Null => None,
    };
    number.is_some_and(|number| number > 0 && number <= most as u64)
}

fn is_false(value: &Value) -> bool {
    value == &Value::Bool(false) || value.as_str().is_some_and(|text| plain(text) == "false")
}

/// Returns whether a name is one under which a result says how a message fared.
pub(super) fn is_result_name(name: &str) -> bool {
    let plain = plain(name);
    let is = |names: &[&str]| names.contains(&plain.as_str());
    STATUS_FIELDS.contains(&name)
        || is(&ERRORS)
        || is(&SUCCESSES)
        || plain.ends_with("errors")
        || NOT_TAKEN.iter().any(|begin| plain.starts_with(begin))
}

/// Returns a result's status: a number, or a text that begins with one (`404 Not Found`, `HTTP/1.1 404 Not Found`).
pub(super) fn status_of(fields: &Map<String, Value>) -> Option<StatusCode> {
    let mut values = STATUS_FIELDS.iter().filter_map(|name| fields.get(*name));
    values.find_map(status)
}

fn status(value: &Value) -> Option<StatusCode> {
    let number = match value {
        Value::Number(number) => u16::try_from(number.as_u64()?).ok()?,
        Value::String(text) => {
            let mut words = text.split_ascii_whitespace();
            let first = words.next()?;
            let number = if first.starts_with("HTTP/") {
                words.next()?
            } else {
                first
            };
            number.parse().ok()?
        }
        _ => return None,
    };
    StatusCode::from_u16(number)
        .ok()
        .filter(|status| status.as_u16() < 600)
}
