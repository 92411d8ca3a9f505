//! Conversion between the engine's plan and the released one.

use super::*;

/// The source step's `config` as version 0.2.0 wrote it.
fn released_settings() -> serde_json::Map<String, Value> {
    let settings = json!({
        "buffer_sink_id": "broker",
        "buffer_copies": 3,
        "prioritize_dlq": true,
        "keep": {"for_ms": 60_000, "bytes": 5},
        "idempotency": {"enabled": true, "window_ms": null, "max_keys": 7, "id_field": null},
        "verify": {"schedule": "0 3 * * *", "timezone": "UTC", "repair": true, "rows_per_second": 9},
    });
    serde_json::from_value(settings).unwrap()
}

#[test]
fn released_settings_become_typed_options_and_leave_the_graph() {
    let mut released = check(&bundle("fake"), &CATALOG).ok().unwrap().plan;
    let bare_graph = released.graph.clone();
    released.graph.nodes[0].config = released_settings();

    let plan = ExecutionPlan::from(released);
    let options = plan.options.clone();
    assert_eq!(plan.graph, bare_graph);
    assert_eq!(
        options.buffer_location,
        BufferLocation::Remote {
            sink: "broker".into(),
            replicas: Some(3)
        }
    );
    assert!(options.prioritizes_dead_letters);
    assert_eq!(options.retention.unwrap().duration_ms, 60_000);
    assert_eq!(options.idempotency.window_ms, 86_400_000);
    assert_eq!(options.idempotency.max_keys, 7);
    assert_eq!(options.verification.as_ref().unwrap().rows_per_second, 9);

    assert_eq!(WorkflowPlan::from(plan).options(), options);
}

#[test]
fn graph_stored_with_released_settings_still_compiles() {
    let mut graph = check(&bundle("fake"), &CATALOG).ok().unwrap().plan.graph;
    graph.nodes[0].config = released_settings();
    graph.nodes[1]
        .config
        .insert("rate_limit".to_owned(), 5.into());

    assert!(
        crate::graph::CompiledGraph::compile(&graph, crate::graph::GraphTarget::Anywhere).is_ok()
    );
}
