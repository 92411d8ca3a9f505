//! Downstream code builds the released response types with struct literals, so fields added later
//! live in separate extension types.

use hermod_api::platform::{
    ConnectionTestResult, ConnectorOutageStatus, DeadLetterGroup, DeadLetterOriginView,
    JobNodeProgress, ReplayedDeadLetter, SinkState, SourceState, WorkflowState, WorkflowStatus,
    extended,
};
use serde_json::json;

fn source() -> SourceState {
    SourceState {
        id: "in".to_owned(),
        kind: "file".to_owned(),
        newest_ms: None,
        trouble: None,
    }
}

fn sink() -> SinkState {
    SinkState {
        id: "out".to_owned(),
        kind: "http".to_owned(),
        backlog: 2,
        oldest_ms: Some(5),
        next: 7,
        trouble: Some(ConnectorOutageStatus {
            blocked: "away".to_owned(),
            blocked_since_ms: 1,
            blocked_latest_ms: 3,
            failures: 2,
        }),
        lagging: false,
    }
}

#[test]
fn released_response_types_keep_their_fields() {
    let ConnectionTestResult {
        ok: _,
        step: _,
        message: _,
        took_ms: _,
    } = ConnectionTestResult {
        ok: true,
        step: String::new(),
        message: None,
        took_ms: 1,
    };
    let JobNodeProgress {
        node: _,
        answered: _,
        matched: _,
        changed: _,
    } = JobNodeProgress {
        node: "n1".to_owned(),
        answered: true,
        matched: 2,
        changed: 1,
    };
    let ReplayedDeadLetter {
        node: _,
        seq: _,
        attempts: _,
    } = ReplayedDeadLetter {
        node: "n1".to_owned(),
        seq: 1,
        attempts: 3,
    };
    let group = DeadLetterGroup {
        workflow: "w".to_owned(),
        origin: DeadLetterOriginView::default(),
        sinks: Vec::new(),
        kind: "rejected".to_owned(),
        reason: "late".to_owned(),
        example: "late".to_owned(),
        count: 3,
        first_ms: 1,
        last_ms: 2,
    };
    let group = json!(extended::ExtendedDeadLetterGroup::from(group));
    assert_eq!((&group["count"], &group["again"]), (&json!(3), &json!(0)));
}

#[test]
fn extension_fields_are_flattened_and_round_trip() {
    let mut released = WorkflowStatus::new("w", WorkflowState::Running, 9);
    (released.source, released.sinks) = (Some(source()), vec![sink()]);
    let mut full_status = extended::ExtendedWorkflowStatus::from(released.clone());
    assert_eq!(json!(full_status), json!(released));

    full_status.sinks[0].more.delivered = Some(4);
    full_status.sinks[0].more.breaker = Some("half_open".to_owned());
    full_status.sinks[0].more.batch_messages = Some(50);
    let source = full_status.source.as_mut().unwrap();
    source.more.report =
        Some(json!({"phase": "copies", "gauges": [{"name": "lag", "value": 1.5}]}));
    let serialized = json!(full_status);
    assert_eq!(serialized["sinks"][0]["delivered"], 4);
    assert_eq!(serialized["sinks"][0]["breaker"], "half_open");
    assert_eq!(serialized["sinks"][0]["batch_messages"], 50);
    assert_eq!(serialized["sinks"][0]["blocked_latest_ms"], 3);
    assert_eq!(serialized["source"]["report"]["gauges"][0]["value"], 1.5);
    let text = serialized.to_string();
    let parsed: extended::ExtendedWorkflowStatus = serde_json::from_str(&text).unwrap();
    assert_eq!(parsed, full_status);
    let legacy: WorkflowStatus = serde_json::from_str(&text).unwrap();
    assert_eq!(legacy, released, "an older binary reads the known fields");
    assert_eq!(WorkflowStatus::from(full_status), released);
}
