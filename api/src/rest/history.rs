//! Handlers for metrics history and event history.

use std::sync::Arc;

use hermod_alerts::{ALERT_KEY_PREFIX, Alert, AlertKind};
use hermod_history::{
    HistoryEvent, HistoryEventKind, HistoryScope, RETENTION_MS, group_across_workflows,
    merge_events,
};
use hermod_storage::internal::AuditKind;
use hermod_storage::{
    AuditEntry, AuditQuery,
    internal::UNCHANGED,
    registry::{ConnectorReferences, RegistryError},
};
use serde_json::{Map, Value};

use super::{
    alert::load_all,
    context::ApiContext,
    error::invalid_at,
    request::{ApiRequest, ApiResponse},
    workflow::redact::redact_for_caller,
};
use crate::{
    http::problem::HttpProblem,
    platform::{EventQuery, MetricsHistoryQuery, PAUSED_SINKS_KEY_PREFIX},
};

/// Default time range, used if `from_ms` is omitted.
const DEFAULT_RANGE_MS: u64 = 12 * 3_600_000;

/// Maximum number of audit entries read per entity kind.
const MAX_AUDIT_ENTRIES: usize = 500;

/// The entity kinds whose audit entries help with troubleshooting. Logins and accounts are
/// excluded.
const RELEVANT_ENTITY_KINDS: [&str; 7] = [
    "workflow", "source", "sink", "schema", "worker", "node", "setting",
];

/// Returns the requested time range.
fn time_range(context: &ApiContext, request: &ApiRequest) -> Result<(u64, u64), HttpProblem> {
    let now_ms = context.registry.store().now_ms();
    let until_ms = request.query_number("until_ms", now_ms).min(now_ms);
    let from_ms = request.query_number("from_ms", until_ms.saturating_sub(DEFAULT_RANGE_MS));
    if from_ms >= until_ms {
        return Err(invalid_at(
            "/from_ms",
            "must be earlier than both `until_ms` and the current time",
        ));
    }
    Ok((
        from_ms
            .max(now_ms.saturating_sub(RETENTION_MS))
            .min(until_ms),
        until_ms,
    ))
}

pub(crate) async fn metrics(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let (from_ms, until_ms) = time_range(&context, &request)?;
    let param = |name| request.query_param(name).map(str::to_owned);
    let scope = match (param("workflow"), param("source"), param("sink")) {
        (None, None, None) => HistoryScope::All,
        (Some(id), None, None) => HistoryScope::Workflow(id),
        (None, Some(id), None) => HistoryScope::Source(id),
        (None, None, Some(id)) => HistoryScope::Sink(id),
        _ => {
            let message = "specify at most one of `workflow`, `source` and `sink`";
            return Err(invalid_at("", message));
        }
    };
    let query = MetricsHistoryQuery {
        scope,
        node: param("node"),
        from_ms,
        until_ms,
    };
    Ok(ApiResponse::compressed_json(
        &request,
        &context.platform.cluster.metrics_history(&query).await?,
    ))
}

pub(crate) async fn timeline(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let (from_ms, until_ms) = time_range(&context, &request)?;
    let limit = request.query_number("limit", 200) as usize;
    let workflow = request.query_param("workflow").map(str::to_owned);
    let query = EventQuery {
        workflow: workflow.clone(),
        from_ms,
        until_ms,
        limit,
    };
    let mut timeline = context.platform.cluster.events(&query).await?;
    let mut events = redact_for_caller(&request, std::mem::take(&mut timeline.data));
    events.extend(audit_events(&context, workflow.as_deref(), (from_ms, until_ms)).await?);
    let alerts = alerts(&context, workflow.as_deref(), (from_ms, until_ms)).await?;
    let alerts = redact_for_caller(&request, alerts);
    let alert_events = alerts
        .iter()
        .filter(|alert| !is_covered_by_event(alert, &events));
    let alert_events: Vec<_> = alert_events.map(event_from_alert).collect();
    events.extend(alert_events);
    timeline.data = merge_events(events);
    if workflow.is_none() {
        timeline.data = group_across_workflows(std::mem::take(&mut timeline.data));
    }
    timeline.data.truncate(limit);
    Ok(ApiResponse::compressed_json(&request, &timeline))
}

/// Returns user actions from the audit log: all of them, or those on one workflow and its sources
/// and sinks.
async fn audit_events(
    context: &ApiContext,
    workflow: Option<&str>,
    (from_ms, until_ms): (u64, u64),
) -> Result<Vec<HistoryEvent>, HttpProblem> {
    let query = |kind: &str, id: Option<&str>| AuditQuery {
        from_ms,
        until_ms: until_ms + 1,
        entity_kind: Some(kind.into()),
        entity_id: id.map(Into::into),
        limit: MAX_AUDIT_ENTRIES,
        ..AuditQuery::default()
    };
    let queries: Vec<_> = match workflow {
        None => RELEVANT_ENTITY_KINDS
            .iter()
            .map(|kind| query(kind, None))
            .collect(),
        Some(id) => {
            let connections = match context.workflow(id).await {
                Ok(entity) => ConnectorReferences::of(&entity.document).keys(),
                Err(RegistryError::Missing(_)) => Vec::new(),
                Err(error) => return Err(error.into()),
            };
            let connections = connections.iter();
            let connections = connections.map(|key| query(key.kind.as_str(), Some(&key.id)));
            let paused_sinks = format!("{PAUSED_SINKS_KEY_PREFIX}{id}");
            [
                query("workflow", Some(id)),
                query("setting", Some(&paused_sinks)),
            ]
            .into_iter()
            .chain(connections)
            .collect()
        }
    };
    let mut events = Vec::new();
    for query in queries {
        let entries = context.registry.entries(&query).await?;
        events.extend(
            entries
                .iter()
                .filter(|entry| is_change(entry))
                .map(event_from_entry),
        );
    }
    Ok(events)
}

fn details_of(entry: &AuditEntry) -> Map<String, Value> {
    serde_json::from_slice(&entry.draft.document).unwrap_or_default()
}

/// Returns whether an audit entry records a change. The audit log also has tests, lookups, and saves
/// that changed nothing.
fn is_change(entry: &AuditEntry) -> bool {
    let details = details_of(entry);
    if details.contains_key(UNCHANGED) {
        return false;
    }

    match AuditKind::parse(&entry.draft.action) {
        // A publish sends a test message. A job is listed at its end, once its effect is known.
        Some(
            AuditKind::SourceTest
            | AuditKind::SinkTest
            | AuditKind::ConnectionTest
            | AuditKind::DatabaseTest
            | AuditKind::NotificationTest
            | AuditKind::SourceDiscover
            | AuditKind::SinkDiscover
            | AuditKind::SourcePublish
            | AuditKind::SinkTry
            | AuditKind::DeadLetterJobBegin,
        ) => false,
        Some(AuditKind::DeadLetterJobEnd) => {
            details.get("changed").and_then(Value::as_u64) > Some(0)
        }
        // Deleting a workflow also deletes its internal settings.
        _ => !entry.draft.action.starts_with("workflow.") || &*entry.draft.entity_kind != "setting",
    }
}

/// Converts an audit entry to an event.
fn event_from_entry(entry: &AuditEntry) -> HistoryEvent {
    let draft = &entry.draft;
    let (kind, id) = (&*draft.entity_kind, &*draft.entity_id);
    let details = details_of(entry);
    let detail = |name: &str| details.get(name).and_then(Value::as_str);
    let action = AuditKind::parse(&draft.action);
    let is_deletion = matches!(
        action,
        Some(AuditKind::SourceDelete | AuditKind::SinkDelete)
    );
    let event_kind = match action {
        Some(
            AuditKind::WorkflowCreate
            | AuditKind::WorkflowUpdate
            | AuditKind::WorkflowRollback
            | AuditKind::WorkflowImport
            | AuditKind::WorkflowProvision
            | AuditKind::WorkflowSave,
        ) => HistoryEventKind::WorkflowPublished,
        Some(AuditKind::WorkflowStart) => HistoryEventKind::WorkflowSwitchedOn,
        Some(AuditKind::WorkflowStop | AuditKind::WorkflowDrained) => {
            HistoryEventKind::WorkflowSwitchedOff
        }
        Some(AuditKind::WorkflowDelete) => HistoryEventKind::WorkflowRemoved,
        _ if ["source", "sink"].contains(&kind) && !is_deletion => {
            HistoryEventKind::ConnectionChanged
        }
        _ => HistoryEventKind::Administered,
    };
    let event = HistoryEvent::at(entry.at_ms, event_kind).by(&draft.user);
    match event_kind {
        HistoryEventKind::ConnectionChanged => event.part(id).with_reason(kind),
        HistoryEventKind::Administered
            if detail("sink").is_some() && draft.action.starts_with("sink.") =>
        {
            event
                .of(detail("workflow").unwrap_or(id))
                .part(detail("sink").unwrap_or_default())
                .with_reason(&*draft.action)
        }
        HistoryEventKind::Administered if action == Some(AuditKind::DeadLetterJobEnd) => {
            let action = detail("action").unwrap_or_default();
            event.of(id).with_reason(format!("dead_letter.{action}"))
        }
        HistoryEventKind::Administered if kind != "workflow" => {
            event.part(id).with_reason(&*draft.action)
        }
        HistoryEventKind::Administered => event.of(id).with_reason(&*draft.action),
        _ => {
            let mut event = event.of(id);
            event.version = details.get("version").and_then(Value::as_u64);
            event
        }
    }
}

/// Returns the alerts that overlap the time range.
async fn alerts(
    context: &ApiContext,
    workflow: Option<&str>,
    (from_ms, until_ms): (u64, u64),
) -> Result<Vec<Alert>, HttpProblem> {
    let alerts: Vec<Alert> = load_all(context, ALERT_KEY_PREFIX).await?;
    let matching = alerts.into_iter().filter(|alert| {
        let overlaps = alert.since_ms < until_ms
            && alert
                .solved_ms
                .is_none_or(|resolved_ms| resolved_ms >= from_ms);
        overlaps && workflow.is_none_or(|id| !alert.is_workflow_alert() || alert.subject == id)
    });
    Ok(matching.collect())
}

/// Returns whether an event already covers an alert. Node and connector outage events carry more
/// detail: the downtime and what was delayed.
fn is_covered_by_event(alert: &Alert, events: &[HistoryEvent]) -> bool {
    let same_subject = |event: &HistoryEvent| match alert.kind {
        AlertKind::NodeGone => {
            event.kind == HistoryEventKind::NodeAway && event.node == alert.subject
        }
        AlertKind::WorkflowStalled => {
            let is_outage = matches!(
                event.kind,
                HistoryEventKind::SinkAway | HistoryEventKind::SourceAway
            );
            is_outage && event.workflow == alert.subject
        }
        _ => false,
    };
    let overlaps = |event: &HistoryEvent| {
        event.at_ms <= alert.solved_ms.unwrap_or(u64::MAX)
            && event.until_ms.is_none_or(|until| until >= alert.since_ms)
    };
    events
        .iter()
        .any(|event| same_subject(event) && overlaps(event))
}

fn event_from_alert(alert: &Alert) -> HistoryEvent {
    let mut event = HistoryEvent::since(alert.since_ms, HistoryEventKind::Alert)
        .with_reason(alert.text.as_str());
    event.until_ms = alert.solved_ms;
    if alert.is_workflow_alert() {
        event.of(&alert.subject)
    } else {
        let is_about_node = !matches!(
            alert.kind,
            AlertKind::BufferUnavailable | AlertKind::BufferUnderReplicated
        );
        if is_about_node {
            event.node.clone_from(&alert.subject);
        }
        event
    }
}

#[cfg(test)]
mod tests {
    use hermod_storage::AuditEntryDraft;

    use super::*;

    fn audit_entry(action: &str, kind: &str, document: &str) -> AuditEntry {
        AuditEntry {
            sequence: 1,
            at_ms: 7,
            draft: AuditEntryDraft {
                user: "ann".into(),
                action: action.into(),
                entity_kind: kind.into(),
                entity_id: "orders".into(),
                document: document.to_owned().into(),
            },
        }
    }

    #[test]
    fn alert_is_omitted_when_an_event_covers_it() {
        let alert = |kind: &str, subject: &str| -> Alert {
            let alert = serde_json::json!({"id": "a", "kind": kind, "subject": subject, "text": "", "since_ms": 20, "solved_ms": 90});
            serde_json::from_value(alert).unwrap()
        };
        let mut node_down = HistoryEvent::since(10, HistoryEventKind::NodeAway);
        node_down.node = "n1".into();
        node_down.until_ms = Some(80);
        let outage = HistoryEvent::since(10, HistoryEventKind::SinkAway).of("orders");
        let events = [node_down, outage];
        assert!(is_covered_by_event(&alert("node_gone", "n1"), &events));
        assert!(is_covered_by_event(
            &alert("workflow_stalled", "orders"),
            &events
        ));
        for (kind, subject) in [
            ("node_gone", "n2"),
            ("workflow_stalled", "others"),
            ("lag", "orders"),
        ] {
            assert!(
                !is_covered_by_event(&alert(kind, subject), &events),
                "{kind} {subject}"
            );
        }
    }

    #[test]
    fn tests_lookups_and_dry_runs_are_not_changes() {
        for (action, kind, details, expected) in [
            ("sink.test", "sink", "{}", false),
            ("source.discover", "source", "{}", false),
            ("source.publish", "source", "{}", false),
            ("dead_letter.job_end", "workflow", r#"{"changed":0}"#, false),
            ("dead_letter.job_end", "workflow", r#"{"changed":2}"#, true),
            ("workflow.delete", "setting", "{}", false),
            ("workflow.delete", "workflow", "{}", true),
            ("sink.update", "sink", "{}", true),
        ] {
            assert_eq!(
                is_change(&audit_entry(action, kind, details)),
                expected,
                "{action}"
            );
        }
    }

    #[test]
    fn audit_entries_become_change_events() {
        let event = event_from_entry(&audit_entry(
            "workflow.update",
            "workflow",
            "{\"version\": 4}",
        ));
        assert_eq!(event.kind, HistoryEventKind::WorkflowPublished);
        assert_eq!(
            (event.version, &*event.by, &*event.workflow),
            (Some(4), "ann", "orders")
        );
        let event = event_from_entry(&audit_entry("workflow.drained", "workflow", ""));
        assert_eq!(event.kind, HistoryEventKind::WorkflowSwitchedOff);
        let event = event_from_entry(&audit_entry("sink.update", "sink", "{}"));
        assert_eq!(
            (event.kind, &*event.part),
            (HistoryEventKind::ConnectionChanged, "orders")
        );
        assert_eq!((&*event.workflow, &*event.text), ("", "sink"));
        let event = event_from_entry(&audit_entry("worker.drain", "worker", ""));
        assert_eq!(
            (event.kind, &*event.part),
            (HistoryEventKind::Administered, "orders")
        );
    }
}
