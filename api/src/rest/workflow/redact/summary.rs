//! Error summaries for Viewers. Every function returns a constant, so no input can leak (I10).

/// The summary for errors that match no class.
pub(super) const HIDDEN: &str = "details may contain message data and require the Editor role";

/// Error classes, each with the lowercase phrases that identify it. The first match wins.
///
/// The phrases include the wording of earlier releases, which still appears in stored history and
/// in reports from nodes that have not been upgraded.
#[rustfmt::skip]
const CLASSES: &[(&str, &[&str])] = &[
    ("the workflow has unknown keys, which are ignored; validate it to list them", &["has unknown keys"]),
    ("a table has diverged", &["has diverged", "have diverged"]),
    ("waiting for approval", &["waiting for approval", "waits for approval"]),
    ("authentication failed or permission was denied", &["returned 401", "returned 403", "answered with 401", "answered with 403"]),
    ("the server is throttling requests", &["returned 429", "answered with 429"]),
    ("the server rejected the request with a 4xx error", &["returned 4", "answered with 4"]),
    ("the server responded with a 5xx error", &["returned 5", "answered with 5"]),
    ("the connection was refused", &["connection refused"]),
    ("the host name cannot be resolved", &["dns error", "failed to lookup address", "name or service not known"]),
    ("the connection was lost", &["connection reset", "connection closed", "broken pipe"]),
    // The message for a full buffer names unreachable sinks as a possible cause.
    ("the disk, the data quota or the buffer is full", &["buffer is full"]),
    ("the server is unreachable", &["unreachable", "no route to host", "error connecting", "is running and that the host", "is the server running"]),
    ("the TLS connection failed", &["certificate", "handshake", "does not support tls"]),
    ("authentication failed or permission was denied", &["authentication", "permission denied", "access denied", "unauthorized", "not authorized", "replication attribute", "select privilege", "create a publication"]),
    ("the disk, the data quota or the buffer is full", &["`data_quota`", "no space left", "not enough space", "not enough disk space", "cannot spool", "log is full", "pausing the source", "the source is paused", "no room", "the source waits"]),
    ("the data violates a constraint", &["violates", "duplicate entry", "constraint"]),
    ("a message is too large", &["too large", " mib"]),
    ("a message does not match its schema", &["does not match schema", "does not match the schema", "does not match its schema", "does not fit", "schema mismatch"]),
    ("a message is not valid JSON", &["not valid json", "invalid json", "not a json object", "must be a json object", "expected a json object", "is not json", "is no json"]),
    ("a program failed on a message", &["function call error"]),
    ("a table, file or other object does not exist", &["does not exist", "no such file"]),
    ("the operation timed out", &["timed out", "timeout", "in time", "did not respond", "has not responded", "no response", "no reply", "cannot get a response", "has not answered", "no answer"]),
    ("the node that ran it is not responding", &["was last seen", "and may be down", "not been heard of", "not heard of", "last heard of"]),
    ("the write-ahead log is corrupt", &["corrupt", "damage"]),
    ("an internal task failed", &["panicked"]),
];

/// Returns the class of an error.
pub(super) fn classify_error(text: &str) -> &'static str {
    let text = text.to_ascii_lowercase();
    let mut classes = CLASSES.iter();
    let class = classes.find(|(_, phrases)| phrases.iter().any(|phrase| text.contains(phrase)));
    class.map_or(HIDDEN, |(summary, _)| summary)
}

/// Describes a kind of dead letter.
pub(super) fn describe_dead_letter(kind: &str) -> &'static str {
    match kind {
        "transform" => "a step failed on the message",
        "decode" => "the message cannot be decoded",
        "rejected" => "the sink rejected the message",
        "invalid" => "the message is not valid for the sink",
        "unavailable" => "the sink was unreachable",
        "throttled" => "the sink was throttling requests",
        "auth" => "the sink rejected the credentials",
        "oversized" => "the message is too large",
        "damaged" => "messages were lost to write-ahead log corruption",
        "quarantined" | "quarantined_replay" => "the message crashed the node repeatedly",
        "approval" => "waiting for approval",
        _ => HIDDEN,
    }
}
