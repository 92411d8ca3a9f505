//! Redacts errors, logs and statuses for Viewers (I10).
//!
//! Any error text can quote message data: a program may print a value, a database may echo a key,
//! and an HTTP server may return the request. Such text is therefore never scrubbed, but replaced
//! with a constant from [`summary`] plus IDs from the workflow's own document.

mod log;
mod schema_change;
mod summary;

use hermod_alerts::{Alert, AlertKind, AlertNotification};
use hermod_engine::DivergenceCause;
use hermod_history::{HistoryEvent, HistoryEventKind};
use hermod_storage::registry::AccessRole;
use serde_json::Value;

use self::{
    schema_change::names_only,
    summary::{HIDDEN, classify_error, describe_dead_letter},
};
use crate::{
    platform::{
        TablePage, WorkflowState,
        extended::{
            ExtendedDeadLetter, ExtendedDeadLetterGroup, ExtendedDeadLetterGroups,
            ExtendedDeadLetterJob, ExtendedWorkflowStatus,
        },
    },
    rest::request::ApiRequest,
};

/// Replaces a message ID, which many sources derive from the record's key.
const HIDDEN_ID: &str = "(hidden)";

/// A response containing text that may quote message data.
pub(crate) trait Redact {
    /// Replaces all such text.
    fn redact(&mut self);
}

/// Returns whether the caller may see the contents of messages.
pub(crate) fn may_see_payloads(request: &ApiRequest) -> bool {
    let caller = request.caller.as_ref();
    caller.is_some_and(|caller| caller.role >= AccessRole::Editor)
}

/// Redacts a response unless the caller may see message contents.
pub(crate) fn redact_for_caller<T: Redact>(request: &ApiRequest, mut response: T) -> T {
    if !may_see_payloads(request) {
        response.redact();
    }
    response
}

fn summarize(text: &mut String) {
    classify_error(text).clone_into(text);
}

impl<T: Redact> Redact for Vec<T> {
    fn redact(&mut self) {
        self.iter_mut().for_each(T::redact);
    }
}

impl Redact for ExtendedWorkflowStatus {
    fn redact(&mut self) {
        // The reason that a workflow is unassigned is derived only from workers and leases, so it
        // is safe to show.
        if self.state != WorkflowState::Waiting {
            let sources = self.source.iter().map(|source| ("source", &source.id));
            let sinks = self.sinks.iter().map(|sink| ("sink", &sink.id));
            let connectors = sources.chain(sinks);
            let mut connectors = connectors.map(|(direction, id)| format!("{direction} `{id}`"));
            let summary = self.reason.as_ref().map(|reason| {
                let summary = classify_error(reason);
                connectors
                    .find(|connector| reason.contains(connector))
                    .map_or_else(
                        || summary.to_owned(),
                        |connector| format!("{connector}: {summary}"),
                    )
            });
            // The warning about diverged tables has only their names.
            let diverged = self
                .source
                .as_ref()
                .and_then(|source| source.more.tables.as_ref()?.describe_divergence())
                .filter(|diverged| {
                    self.reason
                        .as_ref()
                        .is_some_and(|reason| reason.starts_with(diverged.as_str()))
                });
            self.reason = diverged.or(summary);
        }
        if let Some(source) = &mut self.source {
            if let Some(outage) = &mut source.released.trouble {
                summarize(&mut outage.blocked);
            }
            source.more.report = source.more.report.take().and_then(redacted_report);
        }
        for sink in &mut self.sinks {
            if let Some(outage) = &mut sink.released.trouble {
                summarize(&mut outage.blocked);
            }
        }
        for step in &mut self.nodes {
            if let Some(error) = &mut step.last_error {
                summarize(&mut error.message);
            }
        }
    }
}

/// Keeps only the phase and metrics of a source's report, and summarizes its warning.
fn redacted_report(report: Value) -> Option<Value> {
    let Value::Object(mut fields) = report else {
        return None;
    };
    fields.retain(|name, value| {
        if let ("warning", Value::String(warning)) = (name.as_str(), value) {
            summarize(warning);
            return true;
        }
        ["phase", "gauges", "snapshot"].contains(&name.as_str())
    });
    Some(fields.into())
}

impl Redact for TablePage {
    fn redact(&mut self) {
        for table in &mut self.data {
            // A connector may quote a column's default, or a database's error.
            if let Some(change) = &mut table.last_schema_change {
                change.detail = names_only(&change.detail).unwrap_or_else(|| HIDDEN.to_owned());
            }
            for reason in table.paused.iter_mut().chain(&mut table.not_captured) {
                *reason = names_only(reason).unwrap_or_else(|| HIDDEN.to_owned());
            }
            for divergence in &mut table.divergences {
                let summary = match divergence.cause {
                    DivergenceCause::Source => "the source cannot follow a change",
                    DivergenceCause::Sink => "the sink cannot follow a change",
                    DivergenceCause::Step => "a step cannot follow a change",
                    DivergenceCause::Unverified => "the copy needs a verification or a snapshot",
                    // These reasons contain only column names and counts.
                    DivergenceCause::Skipped
                    | DivergenceCause::Replay
                    | DivergenceCause::DeadLetters
                    | DivergenceCause::Verification => continue,
                    _ => HIDDEN,
                };
                divergence.reason = names_only(&divergence.reason)
                    .map_or_else(|| summary.to_owned(), |names| format!("{summary}: {names}"));
            }
        }
    }
}

impl Redact for ExtendedDeadLetter {
    fn redact(&mut self) {
        HIDDEN_ID.clone_into(&mut self.message_id);
        describe_dead_letter(&self.kind).clone_into(&mut self.reason);
        self.message = None;
        self.content = None;
    }
}

/// Merges groups that differ only in their reason.
impl Redact for ExtendedDeadLetterGroups {
    fn redact(&mut self) {
        let mut merged: Vec<ExtendedDeadLetterGroup> = Vec::new();
        for mut group in std::mem::take(&mut self.groups) {
            let duplicate = merged.iter_mut().find(|existing| {
                (&existing.workflow, &existing.origin, &existing.kind)
                    == (&group.workflow, &group.origin, &group.kind)
            });
            let Some(existing) = duplicate else {
                let summary = describe_dead_letter(&group.kind);
                summary.clone_into(&mut group.reason);
                summary.clone_into(&mut group.example);
                merged.push(group);
                continue;
            };
            existing.count += group.count;
            existing.more.again += group.more.again;
            existing.first_ms = existing.first_ms.min(group.first_ms);
            existing.last_ms = existing.last_ms.max(group.last_ms);
            existing.sinks.append(&mut group.sinks);
            existing.sinks.sort();
            existing.sinks.dedup();
        }
        merged.sort_by_key(|group| std::cmp::Reverse(group.count));
        self.groups = merged;
    }
}

impl Redact for ExtendedDeadLetterJob {
    fn redact(&mut self) {
        self.which.reason.iter_mut().for_each(summarize);
        self.message.iter_mut().for_each(summarize);
    }
}

impl Redact for HistoryEvent {
    fn redact(&mut self) {
        match self.kind {
            // The text of these is one of a few constants.
            HistoryEventKind::NodeAway | HistoryEventKind::TableRepaired => {}
            HistoryEventKind::SchemaChanged | HistoryEventKind::TableDiverged => {
                self.text = names_only(&self.text).unwrap_or_default();
            }
            _ if self.text.is_empty() => {}
            _ => summarize(&mut self.text),
        }
    }
}

/// Returns the replacement for an alert's text, or `None` for kinds whose text contains only names
/// and metrics.
fn alert_summary(kind: Option<AlertKind>, workflow: &str, text: &str) -> Option<String> {
    let summary = classify_error(text);
    Some(match kind {
        Some(
            AlertKind::DeadLetters
            | AlertKind::Lag
            | AlertKind::Slot
            | AlertKind::Disk
            | AlertKind::Quota
            | AlertKind::NodeGone
            | AlertKind::Certificate
            | AlertKind::BufferUnavailable
            | AlertKind::BufferUnderReplicated
            | AlertKind::ClockSkew
            | AlertKind::SlowDisk
            | AlertKind::ReplicaConflict
            | AlertKind::OrphanedBacklog
            | AlertKind::TableDiverged,
        ) => return None,
        Some(AlertKind::WorkflowFailed) => format!("workflow `{workflow}` has failed: {summary}"),
        Some(AlertKind::WorkflowStalled) => format!("workflow `{workflow}` is stalled: {summary}"),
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

impl Redact for AlertNotification {
    fn redact(&mut self) {
        for line in &mut self.lines {
            // An alert ID starts with the alert's kind.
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
    fn i10_alerts_and_notifications_keep_workflow_and_error_class() {
        let text = "workflow `w` waits for sink `out`: POST returned 503: PRIVATE";
        let summary = "workflow `w` is stalled: the server responded with a 5xx error";
        let alert = json!({"id": "workflow_stalled.w", "kind": "workflow_stalled", "subject": "w", "text": text, "since_ms": 1});
        assert_eq!(redacted::<Alert>(alert)["text"], summary);
        let line = |alert: &str, text: &str| json!({"what": "begun", "alert": alert, "text": text, "path": "/workflows/w"});
        let lag = "workflow `w` is 5 min behind";
        let notification = redacted::<AlertNotification>(json!({
            "id": "1", "at_ms": 1, "left_out": 0,
            "lines": [line("workflow_stalled.w", text), line("lag.w", lag), line("newer.w", text)],
            "deliveries": [{"channel": "webhook", "state": "waits", "attempts": 1, "error": text}],
        }));
        assert_eq!(notification["lines"][0]["text"], summary);
        assert_eq!(notification["lines"][1]["text"], lag);
    }

    #[test]
    fn i10_failed_workflow_keeps_sink_name_and_metrics() {
        let status = redacted::<ExtendedWorkflowStatus>(json!({
            "workflow": "w", "state": "failed", "at_ms": 1,
            "reason": "sink `out`: Key (email)=(PRIVATE) violates a constraint",
            "source": {"id": "in", "type": "mqtt", "blocked": "PRIVATE", "report": {"phase": "listening", "warning": "PRIVATE", "newer": "PRIVATE"}},
            "sinks": [{"id": "out", "type": "postgres", "backlog": 3, "next": 0}],
        }));
        assert_eq!(
            status["reason"],
            "sink `out`: the data violates a constraint"
        );
        assert_eq!(status["source"]["report"]["phase"], "listening");
    }
}
