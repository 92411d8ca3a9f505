//! What was: figures over time, and what has happened meanwhile.

use std::sync::Arc;

use hermod_alerts::{ALERTS, Alert, Kind as About};
use hermod_history::{Event, Happened, KEPT_MS, Scope, gathered, told};
use hermod_storage::{
    Entry, EntryQuery, Kind, Read,
    registry::{Error, References},
};
use serde_json::{Map, Value};

use super::{
    Shared,
    call::{Call, Reply},
    failure::invalid_at,
    workflow::redact::for_caller,
};
use crate::{
    platform::{CourseQuery, EventQuery},
    problem::Problem,
};

/// Without a beginning the last hours are meant.
const DEFAULT_MS: u64 = 12 * 3_600_000;

/// Entries of the journal that are looked at, of each kind of thing.
const ENTRIES_MAX: usize = 500;

/// What the journal has of interest to those who look for a cause; logins and accounts are none of it.
const CAUSES: [&str; 7] = [
    "workflow", "source", "sink", "schema", "worker", "node", "setting",
];

/// Returns the time that is asked for.
fn times(shared: &Shared, call: &Call) -> Result<(u64, u64), Problem> {
    let now_ms = shared.registry.store().now_ms();
    let until = call.number("until_ms", now_ms).min(now_ms);
    let from = call.number("from_ms", until.saturating_sub(DEFAULT_MS));
    if from >= until {
        return Err(invalid_at("/from_ms", "must be before `until_ms` and now"));
    }
    Ok((from.max(now_ms.saturating_sub(KEPT_MS)).min(until), until))
}

pub(crate) async fn course(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let (from_ms, until_ms) = times(&shared, &call)?;
    let given = |name| call.text(name).map(str::to_owned);
    let scope = match (given("workflow"), given("source"), given("sink")) {
        (None, None, None) => Scope::All,
        (Some(id), None, None) => Scope::Workflow(id),
        (None, Some(id), None) => Scope::Source(id),
        (None, None, Some(id)) => Scope::Sink(id),
        _ => {
            let message = "one of `workflow`, `source` and `sink` says whose figures are wanted";
            return Err(invalid_at("", message));
        }
    };
    let query = CourseQuery {
        scope,
        node: given("node"),
        from_ms,
        until_ms,
    };
    Ok(Reply::long(&call, &shared.platform.history(&query).await?))
}

pub(crate) async fn timeline(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let (from_ms, until_ms) = times(&shared, &call)?;
    let limit = call.number("limit", 200) as usize;
    let workflow = call.text("workflow").map(str::to_owned);
    let query = EventQuery {
        workflow: workflow.clone(),
        from_ms,
        until_ms,
        limit,
    };
    let mut timeline = shared.platform.events(&query).await?;
    let mut events = for_caller(&call, std::mem::take(&mut timeline.data));
    events.extend(done(&shared, workflow.as_deref(), (from_ms, until_ms)).await?);
    let alerts = alerts(&shared, workflow.as_deref(), (from_ms, until_ms)).await?;
    let alerts = for_caller(&call, alerts);
    let news = alerts.iter().filter(|alert| !is_told(alert, &events));
    let news: Vec<_> = news.map(event_of_alert).collect();
    events.extend(news);
    timeline.data = told(events);
    if workflow.is_none() {
        timeline.data = gathered(std::mem::take(&mut timeline.data));
    }
    timeline.data.truncate(limit);
    Ok(Reply::long(&call, &timeline))
}

/// Returns what people have done: to everything, or to a workflow with its sources and sinks.
async fn done(
    shared: &Shared,
    workflow: Option<&str>,
    (from_ms, until_ms): (u64, u64),
) -> Result<Vec<Event>, Problem> {
    let query = |kind: &str, id: Option<&str>| EntryQuery {
        from_ms,
        until_ms: until_ms + 1,
        entity_kind: Some(kind.into()),
        entity_id: id.map(Into::into),
        limit: ENTRIES_MAX,
        ..EntryQuery::default()
    };
    let queries: Vec<_> = match workflow {
        None => CAUSES.iter().map(|kind| query(kind, None)).collect(),
        Some(id) => {
            let parts = match shared.registry.get(Kind::Workflow, id).await {
                Ok(entity) => References::of(&entity.document).keys(),
                Err(Error::Missing(_)) => Vec::new(),
                Err(error) => return Err(error.into()),
            };
            let parts = parts.iter();
            let parts = parts.map(|key| query(key.kind.as_str(), Some(&key.id)));
            std::iter::once(query("workflow", Some(id)))
                .chain(parts)
                .collect()
        }
    };
    let mut events = Vec::new();
    for query in queries {
        let entries = shared.registry.entries(&query).await?;
        events.extend(entries.iter().map(event_of));
    }
    Ok(events)
}

/// Makes an event of an entry of the journal.
fn event_of(entry: &Entry) -> Event {
    let draft = &entry.draft;
    let (kind, id) = (&*draft.entity_kind, &*draft.entity_id);
    let happened = match &*draft.action {
        "workflow.create" | "workflow.update" | "workflow.rollback" | "workflow.import"
        | "workflow.provision" | "workflow.save" => Happened::WorkflowPublished,
        "workflow.start" => Happened::WorkflowSwitchedOn,
        "workflow.stop" | "workflow.drained" => Happened::WorkflowSwitchedOff,
        "workflow.delete" => Happened::WorkflowRemoved,
        _ if ["source", "sink"].contains(&kind) => Happened::ConnectionChanged,
        _ => Happened::Administered,
    };
    let event = Event::at(entry.at_ms, happened).by(&draft.user);
    match happened {
        Happened::ConnectionChanged => event.part(id).because(kind),
        Happened::Administered if kind != "workflow" => event.part(id).because(&*draft.action),
        Happened::Administered => event.of(id).because(&*draft.action),
        _ => {
            let details: Map<String, Value> =
                serde_json::from_slice(&draft.document).unwrap_or_default();
            let mut event = event.of(id);
            event.version = details.get("version").and_then(Value::as_u64);
            event
        }
    }
}

/// Returns what people were told of.
async fn alerts(
    shared: &Shared,
    workflow: Option<&str>,
    (from_ms, until_ms): (u64, u64),
) -> Result<Vec<Alert>, Problem> {
    let kept = shared.registry.below(Kind::Setting, ALERTS, Read::Local);
    let kept = kept.await?.into_iter();
    let alerts = kept.filter_map(|object| serde_json::from_slice::<Alert>(&object.document).ok());
    let wanted = alerts.filter(|alert| {
        let is_then =
            alert.since_ms < until_ms && alert.solved_ms.is_none_or(|solved| solved >= from_ms);
        is_then && workflow.is_none_or(|id| !alert.is_of_workflow() || alert.subject == id)
    });
    Ok(wanted.collect())
}

/// Whether an event says what an alert was about: a node that is back tells how long it was away, and an outage what it held up.
fn is_told(alert: &Alert, events: &[Event]) -> bool {
    let about = |event: &Event| match alert.kind {
        About::NodeGone => event.kind == Happened::NodeAway && event.node == alert.subject,
        About::WorkflowStalled => {
            let is_outage = matches!(event.kind, Happened::SinkAway | Happened::SourceAway);
            is_outage && event.workflow == alert.subject
        }
        _ => false,
    };
    let is_then = |event: &Event| {
        event.at_ms <= alert.solved_ms.unwrap_or(u64::MAX)
            && event.until_ms.is_none_or(|until| until >= alert.since_ms)
    };
    events.iter().any(|event| about(event) && is_then(event))
}

fn event_of_alert(alert: &Alert) -> Event {
    let mut event = Event::since(alert.since_ms, Happened::Alert).because(alert.text.as_str());
    event.until_ms = alert.solved_ms;
    if alert.is_of_workflow() {
        event.of(&alert.subject)
    } else {
        event.node.clone_from(&alert.subject);
        event
    }
}

#[cfg(test)]
mod tests {
    use hermod_storage::EntryDraft;

    use super::*;

    fn entry(action: &str, kind: &str, document: &str) -> Entry {
        Entry {
            sequence: 1,
            at_ms: 7,
            draft: EntryDraft {
                user: "ann".into(),
                action: action.into(),
                entity_kind: kind.into(),
                entity_id: "orders".into(),
                document: document.to_owned().into(),
            },
        }
    }

    #[test]
    fn an_alert_is_left_out_where_an_event_tells_the_same() {
        let alert = |kind: &str, subject: &str| -> Alert {
            let alert = serde_json::json!({"id": "a", "kind": kind, "subject": subject, "text": "", "since_ms": 20, "solved_ms": 90});
            serde_json::from_value(alert).unwrap()
        };
        let mut away = Event::since(10, Happened::NodeAway);
        away.node = "n1".into();
        away.until_ms = Some(80);
        let outage = Event::since(10, Happened::SinkAway).of("orders");
        let events = [away, outage];
        assert!(is_told(&alert("node_gone", "n1"), &events));
        assert!(is_told(&alert("workflow_stalled", "orders"), &events));
        for (kind, subject) in [
            ("node_gone", "n2"),
            ("workflow_stalled", "others"),
            ("lag", "orders"),
        ] {
            assert!(!is_told(&alert(kind, subject), &events), "{kind} {subject}");
        }
    }

    #[test]
    fn the_journal_tells_who_has_changed_what() {
        let event = event_of(&entry("workflow.update", "workflow", "{\"version\": 4}"));
        assert_eq!(event.kind, Happened::WorkflowPublished);
        assert_eq!(
            (event.version, &*event.by, &*event.workflow),
            (Some(4), "ann", "orders")
        );
        let event = event_of(&entry("workflow.drained", "workflow", ""));
        assert_eq!(event.kind, Happened::WorkflowSwitchedOff);
        let event = event_of(&entry("sink.update", "sink", "{}"));
        assert_eq!(
            (event.kind, &*event.part),
            (Happened::ConnectionChanged, "orders")
        );
        assert_eq!((&*event.workflow, &*event.text), ("", "sink"));
        let event = event_of(&entry("worker.drain", "worker", ""));
        assert_eq!(
            (event.kind, &*event.part),
            (Happened::Administered, "orders")
        );
    }
}
