//! Redacts log lines for Viewers (I10).

use super::{
    Redact,
    summary::{HIDDEN, classify_error},
};
use crate::LogLine;

/// Modules that never handle message data or connector errors. Their lines are shown in full.
const TRUSTED_TARGETS: &[&str] = &[
    "hermod_storage",
    "hermod_wal",
    "hermod_api::http::accept",
    "hermod_api::http::tls",
    "hermod_api::server::listener",
    "hermod::data_log",
    "hermod::node",
    "hermod::platform::cluster::worker_gateway",
    "hermod::platform::documents::compatibility",
    "hermod::platform::metadata",
];

/// Log message prefixes from other modules that Viewers may see. They must match the logged
/// messages exactly.
const EVENTS: &[&str] = &[
    "ready",
    "stopping",
    "alert",
    "cannot evaluate alerts",
    "workflow running",
    "workflow stopped",
    "workflow failed",
    "workflow will be restarted",
    "workflow is stopped",
    "workflow provisioned",
    "workflow completed",
    "the workflow has unknown keys",
    "lease lost",
    "connection test failed",
    "timed out delivering messages",
    "source error; retrying",
    "source did not close cleanly",
    "sink request failed",
    "sink is not accepting messages",
    "sink did not close cleanly",
    "skipped messages already committed to the sink",
    "skipped messages as requested",
    "message sent to the dead-letter queue",
    "messages were lost to write-ahead log damage",
    "a message is too large",
    "message passed through a log step",
    "failed to write a batch to the log",
    "job finished",
    "skipping invalid document",
    "outage ended",
    "cannot store dead letters",
    "the write-ahead log is full",
    "task panicked",
];

/// Fields that contain only configured IDs, error kinds or counts.
const TRUSTED_FIELDS: &[&str] = &[
    "workflow", "source", "sink", "node", "kind", "code", "action", "state", "epoch", "messages",
    "more", "attempts",
];

impl Redact for LogLine {
    fn redact(&mut self) {
        let is_within = |module: &&str| {
            let rest = self.target.strip_prefix(*module);
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with("::"))
        };
        if !TRUSTED_TARGETS.iter().any(is_within) {
            self.message = summary(&self.message);
        }
    }
}

/// Rebuilds a `message name=value …` line from its event, its leading trusted fields and its error
/// class.
fn summary(line: &str) -> String {
    let Some(event) = EVENTS.iter().find(|event| line.starts_with(**event)) else {
        return classify_error(line).to_owned();
    };
    let rest = &line[event.len()..];
    let mut fields = Vec::new();
    // An alert quotes an error in its message, and anything after an untrusted value may be part of
    // that value.
    if !rest.starts_with(':') {
        let words = rest.split(' ').skip_while(|word| !word.contains('='));
        fields.extend(words.take_while(|word| {
            let field = word.split_once('=');
            field.is_some_and(|(name, _)| TRUSTED_FIELDS.contains(&name))
        }));
    }
    let mut summary = [&[*event], &fields[..]].concat().join(" ");
    if [" error=", " reason=", ": "]
        .iter()
        .any(|marker| rest.contains(marker))
    {
        let cause = classify_error(rest);
        let separator = if cause == HIDDEN { "; " } else { ": " };
        summary.extend([separator, cause]);
    }
    summary
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i10_line_keeps_event_ids_and_error_class() {
        for (line, expected) in [
            ("workflow running workflow=w", "workflow running workflow=w"),
            (
                "sink request failed; retrying workflow=w sink=out error=PRIVATE kind=PRIVATE: Connection refused",
                "sink request failed workflow=w sink=out: the connection was refused",
            ),
            (
                "message passed through a log step message_id=PRIVATE text=a sink=PRIVATE",
                "message passed through a log step",
            ),
            (
                "alert: workflow `w` fails: code=PRIVATE timed out alert=a",
                "alert: the operation timed out",
            ),
            ("PRIVATE workflow=w", HIDDEN),
        ] {
            assert_eq!(summary(line), expected);
        }
    }
}
