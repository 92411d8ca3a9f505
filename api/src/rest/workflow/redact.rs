//! Redacts errors, logs and statuses for Viewers (I10).
//!
//! Any error text can quote message data: a program may print a value, a database may echo a key,
//! and an HTTP server may return the request. Such text is therefore never scrubbed, but replaced
//! with the summary of its [`ErrorCause`], plus IDs from the workflow's own document.

mod fields;

use hermod_alerts::{Alert, AlertKind, AlertNotification};
use hermod_engine::{DivergenceCause, TableSummary};
use hermod_history::{HistoryEvent, HistoryEventKind};
use hermod_sdk::ErrorCause;
use hermod_verify::Verification;
use serde::{Serialize, de::DeserializeOwned};
use serde_json::json;

pub(crate) use crate::rest::request::may_see_payloads;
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
use fields::ViewerFields;

/// Replaces a message ID, which many sources derive from the record's key.
const HIDDEN_ID: &str = "(hidden)";

/// Replaces a text whose cause is not known.
const HIDDEN: &str = ErrorCause::Unknown.summary();

/// A response containing text that may quote message data.
pub(crate) trait Redact: Serialize + DeserializeOwned {
    const FIELDS: ViewerFields;

    /// Replaces such text in the listed fields.
    fn summarize(&mut self);

    /// Leaves only what a Viewer may see.
    fn redact(&mut self) {
        self.summarize();

        let mut document = json!(self);
        if Self::FIELDS.remove_others("", &mut document) {
            *self = serde_json::from_str(&document.to_string())
                .expect("the fields that Viewers do not get are optional");
        }
    }
}

/// Redacts a response unless the caller may see message contents.
pub(crate) fn redact_for_caller<T: Redact>(request: &ApiRequest, mut response: T) -> T {
    if !may_see_payloads(request) {
        response.redact();
    }
    response
}

fn summarize(text: &mut String, cause: Option<ErrorCause>) {
    cause.unwrap_or_default().summary().clone_into(text);
}

fn hide(text: &mut String) {
    summarize(text, None);
}

impl<T: Redact> Redact for Vec<T> {
    const FIELDS: ViewerFields = T::FIELDS;

    fn summarize(&mut self) {
        self.iter_mut().for_each(T::summarize);
    }
}

impl Redact for ExtendedWorkflowStatus {
    const FIELDS: ViewerFields = fields::WORKFLOW_STATUS;

    fn summarize(&mut self) {
        if self.reason.is_some() {
            match self.state {
                // This reason is derived only from workers and leases.
                WorkflowState::Waiting => {}
                WorkflowState::Unknown => {
                    self.reason = Some("the node that ran it is not responding".to_owned());
                }
                _ => self.reason = Some(reason_summary(self)),
            }
        }

        if let Some(source) = &mut self.source {
            if let Some(outage) = &mut source.released.trouble {
                summarize(&mut outage.blocked, source.more.cause);
            }
            if let Some(pending) = &mut source.more.pending_version {
                hide(&mut pending.reason);
            }
            // The warning about diverged tables has only their names.
            let tables = source.more.tables.as_ref();
            let diverged = tables.and_then(TableSummary::describe_divergence);
            let warning = diverged.as_deref().unwrap_or(HIDDEN);
            if let Some(report) = &mut source.more.report
                && let Some(text) = report.get_mut("warning")
            {
                *text = warning.into();
            }
        }
        for sink in &mut self.sinks {
            if let Some(outage) = &mut sink.released.trouble {
                summarize(&mut outage.blocked, sink.more.cause);
            }
            if let Some(bottleneck) = &mut sink.more.bottleneck {
                "messages wait for earlier ones, to keep their order".clone_into(bottleneck);
            }
        }
        for step in &mut self.nodes {
            if let Some(error) = &mut step.last_error {
                hide(&mut error.message);
            }
        }
    }
}

/// Summarizes why a workflow is not running normally, and names the connector that has this cause.
fn reason_summary(status: &ExtendedWorkflowStatus) -> String {
    let Some(cause) = status.reason_cause() else {
        return HIDDEN.to_owned();
    };

    let source = status
        .source
        .iter()
        .map(|source| ("source", &source.id, source.more.cause));
    let sinks = status
        .sinks
        .iter()
        .map(|sink| ("sink", &sink.id, sink.more.cause));
    match source.chain(sinks).find(|(.., own)| *own == Some(cause)) {
        Some((direction, id, _)) => format!("{direction} `{id}`: {}", cause.summary()),
        None => cause.summary().to_owned(),
    }
}

/// Describes a schema change by the names of its columns.
fn describe_schema_change(columns: &[String]) -> String {
    match columns {
        [] => "the table changed".to_owned(),
        [column] => format!("column `{column}` changed"),
        _ => format!("columns `{}` changed", columns.join("`, `")),
    }
}

/// Describes a kind of dead letter.
fn describe_dead_letter(kind: &str) -> &'static str {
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

impl Redact for TablePage {
    const FIELDS: ViewerFields = fields::TABLES;

    fn summarize(&mut self) {
        for table in &mut self.data {
            // A connector may quote a column's default, or a database's error.
            if let Some(change) = &mut table.last_schema_change {
                change.detail = describe_schema_change(&change.columns);
            }
            for reason in table.paused.iter_mut().chain(&mut table.not_captured) {
                hide(reason);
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
                summary.clone_into(&mut divergence.reason);
            }
        }
    }
}

impl Redact for ExtendedDeadLetter {
    const FIELDS: ViewerFields = fields::DEAD_LETTER;

    fn summarize(&mut self) {
        HIDDEN_ID.clone_into(&mut self.message_id);
        describe_dead_letter(&self.kind).clone_into(&mut self.reason);
    }
}

/// Merges groups that differ only in their reason.
impl Redact for ExtendedDeadLetterGroups {
    const FIELDS: ViewerFields = fields::DEAD_LETTER_GROUPS;

    fn summarize(&mut self) {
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
    const FIELDS: ViewerFields = fields::JOB;

    fn summarize(&mut self) {
        self.which.reason.iter_mut().for_each(hide);
        self.message.iter_mut().for_each(hide);
    }
}

impl Redact for Verification {
    const FIELDS: ViewerFields = fields::VERIFICATION;

    fn summarize(&mut self) {
        self.hide_data();
    }
}

impl Redact for HistoryEvent {
    const FIELDS: ViewerFields = fields::EVENT;

    fn summarize(&mut self) {
        match self.kind {
            // The text of these is one of a few constants.
            HistoryEventKind::NodeAway
            | HistoryEventKind::TableRepaired
            | HistoryEventKind::TargetLoss
            | HistoryEventKind::TargetHealed => {}
            HistoryEventKind::SchemaChanged => self.text = describe_schema_change(&self.columns),
            HistoryEventKind::TableDiverged | HistoryEventKind::DeadLettered => self.text.clear(),
            _ if self.text.is_empty() => {}
            _ => summarize(&mut self.text, self.cause),
        }
    }
}

/// Returns the replacement for an alert's text, or `None` for kinds whose text contains only names
/// and metrics.
fn alert_summary(
    kind: Option<AlertKind>,
    workflow: &str,
    cause: Option<ErrorCause>,
) -> Option<String> {
    let summary = cause.unwrap_or_default().summary();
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
            | AlertKind::AuditLog
            | AlertKind::StoreClock
            | AlertKind::ReplicaConflict
            | AlertKind::OrphanedBacklog
            | AlertKind::TargetLoss
            | AlertKind::QueueDropping
            | AlertKind::TableDiverged,
        ) => return None,
        Some(AlertKind::WorkflowFailed) => format!("workflow `{workflow}` has failed: {summary}"),
        Some(AlertKind::WorkflowStalled) => format!("workflow `{workflow}` is stalled: {summary}"),
        _ => summary.to_owned(),
    })
}

impl Redact for Alert {
    const FIELDS: ViewerFields = fields::ALERT;

    fn summarize(&mut self) {
        if let Some(summary) = alert_summary(Some(self.kind), &self.subject, self.cause) {
            self.text = summary;
        }
    }
}

impl Redact for AlertNotification {
    const FIELDS: ViewerFields = fields::NOTIFICATION;

    fn summarize(&mut self) {
        for line in &mut self.lines {
            // An alert ID starts with the alert's kind.
            let kind = line.alert.split('.').next().unwrap_or_default();
            let kind = serde_json::from_value(kind.into()).ok();
            let workflow = line.path.strip_prefix("/workflows/").unwrap_or_default();
            if let Some(summary) = alert_summary(kind, workflow, line.cause) {
                line.text = summary;
            }
        }
        // A channel that rejects a notification may echo it.
        for delivery in &mut self.deliveries {
            delivery.error.iter_mut().for_each(hide);
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    fn redacted<T: Redact>(response: Value) -> Value {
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
        let alert = json!({"id": "workflow_stalled.w", "kind": "workflow_stalled", "subject": "w", "text": text, "cause": "server_error", "since_ms": 1});
        assert_eq!(redacted::<Alert>(alert)["text"], summary);
        let line = |alert: &str, text: &str| json!({"what": "begun", "alert": alert, "text": text, "cause": "server_error", "path": "/workflows/w"});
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
            "reason": "sink `out`: table `certificates` does not exist: PRIVATE",
            "source": {"id": "in", "type": "mqtt", "blocked": "PRIVATE", "workflow_cause": "missing_object", "report": {"phase": "listening", "warning": "PRIVATE", "newer": "PRIVATE"}},
            "sinks": [{"id": "out", "type": "postgres", "backlog": 3, "next": 0, "cause": "missing_object"}],
        }));
        assert_eq!(
            status["reason"],
            "sink `out`: a table, file or other object does not exist"
        );
        assert_eq!(status["source"]["report"]["phase"], "listening");
    }
}
