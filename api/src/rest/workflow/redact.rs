//! What Viewers see of errors, logs and status (I10).
//!
//! Any error text can quote a message: a program prints a value, a database echoes a key, an HTTP server returns the request. So
//! such text is never scrubbed for a Viewer. It is replaced by a constant from [`summary`], beside ids from the workflow's own
//! document.

mod log;
mod summary;

use hermod_alerts::{Alert, Kind, Notice};
use hermod_history::{Event, Happened};
use hermod_storage::registry::AccessRole;
use serde_json::Value;

use self::summary::{of_dead_letter, of_error};
use crate::{
    platform::{
        WorkflowState,
        extended::{DeadLetter, Job, LetterGroup, LetterGroups, WorkflowStatus},
    },
    rest::call::Call,
};

/// Replaces a message id, which many sources derive from the record's key.
const HIDDEN_ID: &str = "(hidden)";

/// A response with text that may quote a message.
pub(crate) trait Redact {
    /// Replaces all such text.
    fn redact(&mut self);
}

/// Returns whether the caller may see the contents of messages.
pub(crate) fn may_see_payloads(call: &Call) -> bool {
    let caller = call.caller.as_ref();
    caller.is_some_and(|caller| caller.role >= AccessRole::Editor)
}

/// Returns a response as the caller may see it.
pub(crate) fn for_caller<T: Redact>(call: &Call, mut response: T) -> T {
    if !may_see_payloads(call) {
        response.redact();
    }
    response
}

fn summarize(text: &mut String) {
    of_error(text).clone_into(text);
}

impl<T: Redact> Redact for Vec<T> {
    fn redact(&mut self) {
        self.iter_mut().for_each(T::redact);
    }
}

impl Redact for WorkflowStatus {
    fn redact(&mut self) {
        // Why no worker has taken a workflow is worked out from workers and leases alone.
        if self.state != WorkflowState::Waiting {
            let sources = self.source.iter().map(|source| ("source", &source.id));
            let sinks = self.sinks.iter().map(|sink| ("sink", &sink.id));
            let ends = sources.chain(sinks);
            let mut ends = ends.map(|(side, id)| format!("{side} `{id}`"));
            let summary = self.reason.as_ref().map(|reason| {
                let summary = of_error(reason);
                ends.find(|end| reason.contains(end))
                    .map_or_else(|| summary.to_owned(), |end| format!("{end}: {summary}"))
            });
            self.reason = summary;
        }
        if let Some(source) = &mut self.source {
            if let Some(trouble) = &mut source.released.trouble {
                summarize(&mut trouble.blocked);
            }
            source.more.report = source.more.report.take().and_then(redacted_report);
        }
        for sink in &mut self.sinks {
            if let Some(trouble) = &mut sink.released.trouble {
                summarize(&mut trouble.blocked);
            }
        }
        for node in &mut self.nodes {
            if let Some(error) = &mut node.last_error {
                summarize(&mut error.message);
            }
        }
    }
}

/// Keeps the phase and the measurements of a source's report.
fn redacted_report(report: Value) -> Option<Value> {
    let Value::Object(mut members) = report else {
        return None;
    };
    members.retain(|name, value| {
        if let ("warning", Value::String(warning)) = (name.as_str(), value) {
            summarize(warning);
            return true;
        }
        ["phase", "gauges", "snapshot"].contains(&name.as_str())
    });
    Some(members.into())
}

impl Redact for DeadLetter {
    fn redact(&mut self) {
        HIDDEN_ID.clone_into(&mut self.message_id);
        of_dead_letter(&self.kind).clone_into(&mut self.reason);
        self.message = None;
        self.content = None;
    }
}

/// Groups that differ only in their reason become one.
impl Redact for LetterGroups {
    fn redact(&mut self) {
        let mut merged: Vec<LetterGroup> = Vec::new();
        for mut group in std::mem::take(&mut self.groups) {
            let same = merged.iter_mut().find(|known| {
                (&known.workflow, &known.origin, &known.kind)
                    == (&group.workflow, &group.origin, &group.kind)
            });
            let Some(known) = same else {
                let summary = of_dead_letter(&group.kind);
                summary.clone_into(&mut group.reason);
                summary.clone_into(&mut group.example);
                merged.push(group);
                continue;
            };
            known.count += group.count;
            known.more.again += group.more.again;
            known.first_ms = known.first_ms.min(group.first_ms);
            known.last_ms = known.last_ms.max(group.last_ms);
            known.sinks.append(&mut group.sinks);
            known.sinks.sort();
            known.sinks.dedup();
        }
        merged.sort_by_key(|group| std::cmp::Reverse(group.count));
        self.groups = merged;
    }
}

impl Redact for Job {
    fn redact(&mut self) {
        self.which.reason.iter_mut().for_each(summarize);
        self.message.iter_mut().for_each(summarize);
    }
}

impl Redact for Event {
    fn redact(&mut self) {
        // A node that was down says `stopped` or `killed`.
        if self.kind != Happened::NodeAway && !self.text.is_empty() {
            summarize(&mut self.text);
        }
    }
}

/// Returns what replaces the text of an alert, or `None` for the kinds whose text has only names and measurements.
fn alert_summary(kind: Option<Kind>, workflow: &str, text: &str) -> Option<String> {
    let summary = of_error(text);
    Some(match kind {
        Some(
            Kind::DeadLetters
            | Kind::Lag
            | Kind::Slot
            | Kind::Disk
            | Kind::Quota
            | Kind::NodeGone
            | Kind::Certificate,
        ) => return None,
        Some(Kind::WorkflowFailed) => format!("workflow `{workflow}` has failed: {summary}"),
        Some(Kind::WorkflowStalled) => format!("workflow `{workflow}` is stalled: {summary}"),
        _ => summary.to_owned(),
    })
}

impl Redact for Alert {
    fn redact(&mut self) {
        if let Some(summary) = alert_summary(Some(self.kind), &self.subject, &self.text) {
            self.text = summary;
        }
    }
}

impl Redact for Notice {
    fn redact(&mut self) {
        for line in &mut self.lines {
            // An alert's id begins with its kind.
            let kind = line.alert.split('.').next().unwrap_or_default();
            let kind = serde_json::from_value(kind.into()).ok();
            let workflow = line.path.strip_prefix("/workflows/").unwrap_or_default();
            if let Some(summary) = alert_summary(kind, workflow, &line.text) {
                line.text = summary;
            }
        }
        // A channel that rejects a notification may echo it.
        for delivery in &mut self.deliveries {
            delivery.error.iter_mut().for_each(summarize);
        }
    }
}

#[cfg(test)]
mod tests {
    use serde::{Serialize, de::DeserializeOwned};
    use serde_json::json;

    use super::*;

    fn redacted<T: Redact + Serialize + DeserializeOwned>(response: Value) -> Value {
        let mut response: T = serde_json::from_value(response).unwrap();
        response.redact();
        let response = json!(response);
        assert!(!response.to_string().contains("PRIVATE"), "{response}");
        response
    }

    #[test]
    fn i10_alerts_and_notifications_keep_the_workflow_and_the_class_of_the_error() {
        let text = "workflow `w` waits for sink `out`: POST was answered with 503: PRIVATE";
        let summary = "workflow `w` is stalled: the server answered with a 5xx error";
        let alert = json!({"id": "workflow_stalled.w", "kind": "workflow_stalled", "subject": "w", "text": text, "since_ms": 1});
        assert_eq!(redacted::<Alert>(alert)["text"], summary);
        let line = |alert: &str, text: &str| json!({"what": "begun", "alert": alert, "text": text, "path": "/workflows/w"});
        let lag = "workflow `w` is 5 min behind";
        let notice = redacted::<Notice>(json!({
            "id": "1", "at_ms": 1, "left_out": 0,
            "lines": [line("workflow_stalled.w", text), line("lag.w", lag), line("newer.w", text)],
            "deliveries": [{"channel": "webhook", "state": "waits", "attempts": 1, "error": text}],
        }));
        assert_eq!(notice["lines"][0]["text"], summary);
        assert_eq!(notice["lines"][1]["text"], lag);
    }

    #[test]
    fn i10_a_failed_workflow_names_its_sink_and_keeps_its_measurements() {
        let status = redacted::<WorkflowStatus>(json!({
            "workflow": "w", "state": "failed", "at_ms": 1,
            "reason": "sink `out`: Key (email)=(PRIVATE) violates a constraint",
            "source": {"id": "in", "type": "mqtt", "blocked": "PRIVATE", "report": {"phase": "listens", "warning": "PRIVATE", "newer": "PRIVATE"}},
            "sinks": [{"id": "out", "type": "postgres", "backlog": 3, "next": 0}],
        }));
        assert_eq!(
            status["reason"],
            "sink `out`: the data violates a constraint"
        );
        assert_eq!(status["source"]["report"]["phase"], "listens");
    }
}
