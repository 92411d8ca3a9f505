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
    "crate::server",
    "crate::http::tls",
    "hermod::data_log",
    "hermod::node",
    "hermod::platform::dock",
    "hermod::platform::leases",
    "hermod::platform::metadata",
    "hermod::platform::reads",
];

/// Log message prefixes from other modules that Viewers may see. They must match the logged
/// messages exactly.
const EVENTS: &[&str] = &[
    "ready",
    "stopping",
    "alert",
    "workflow runs",
    "workflow ended",
    "workflow failed",
    "workflow is stopped",
    "workflow is in the store",
    "workflow has come to its end",
    "the workflow has unknown keys",
    "lease lost",
    "not ready to start",
    "not everything was delivered in time",
    "source does not answer",
    "source did not close cleanly",
    "one of several sources does not answer",
    "sink does not answer",
    "sink takes no message now",
    "sink did not close cleanly",
    "skipped messages that the sink already holds",
    "messages were skipped",
    "message became a dead letter",
    "messages became dead letters",
    "messages are lost to damage of the data log",
    "a message is too large",
    "a message passes",
    "a batch was not written",
    "a job has ended",
    "a document is not valid and is left out",
    "an outage is over",
    "dead letters cannot be stored",
    "no room in the data log",
    "task panicked",
];

/// Fields that contain only configured IDs, error kinds or counts.
const TRUSTED_FIELDS: &[&str] = &[
    "workflow", "source", "sink", "node", "kind", "code", "action", "state", "epoch", "messages",
    "more",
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
        .any(|mark| rest.contains(mark))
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
            ("workflow runs workflow=w", "workflow runs workflow=w"),
            (
                "sink does not answer as it should; trying again workflow=w sink=out error=PRIVATE kind=PRIVATE: Connection refused",
                "sink does not answer workflow=w sink=out: the connection was refused",
            ),
            (
                "a message passes message_id=PRIVATE text=a sink=PRIVATE",
                "a message passes",
            ),
            (
                "alert: workflow `w` fails: code=PRIVATE timed out alert=a",
                "alert: no answer in time",
            ),
            ("PRIVATE workflow=w", HIDDEN),
        ] {
            assert_eq!(summary(line), expected);
        }
    }
}
