//! Tests of importing step types and their outgoing edges.

use serde_json::{Value, json};

use super::{
    ImportRemarkKind, assert_output, assert_unfinished, export, node, remark_messages, run,
    run_import,
};

/// Builds an export in which one step has an edge to a separate sink for each label.
fn branching_export(node: &Value, labels: &[&str]) -> Value {
    let mut export = export(std::slice::from_ref(node));
    let workflow = &mut export["workflow"];
    workflow["nodes"].as_array_mut().unwrap().pop();
    workflow["edges"].as_array_mut().unwrap().pop();
    export["sinks"] = json!([]);
    for label in labels {
        let name = if label.is_empty() { "all" } else { label };
        export["workflow"]["nodes"]
            .as_array_mut()
            .unwrap()
            .push(json!({"id": name, "type": "sink", "ref_id": name}));
        export["workflow"]["edges"].as_array_mut().unwrap().push(json!({"source_id": "n", "target_id": name, "source_handle": "right", "config": {"label": label}}));
        export["sinks"]
            .as_array_mut()
            .unwrap()
            .push(json!({"id": name, "type": "file", "config": {"path": name}}));
    }
    if labels.contains(&"") {
        for edge in export["workflow"]["edges"].as_array_mut().unwrap() {
            if edge["target_id"] == "all" {
                edge["source_handle"] = "".into();
            }
        }
    }
    export
}

#[test]
fn condition_routes_by_label_and_unlabeled_edge_gets_both_branches() {
    let node = node(
        "condition",
        &json!({"field": "total", "operator": ">", "value": "100"}),
    );
    let export = branching_export(&node, &["true", "false", ""]);
    let (large, small) = (json!({"total": 200}), json!({"total": 5}));
    run(
        &export,
        std::slice::from_ref(&large),
        &json!({"true": [large], "all": [large]}),
    );
    run(
        &export,
        std::slice::from_ref(&small),
        &json!({"false": [small], "all": [small]}),
    );
}

#[test]
fn switch_and_router_take_first_matching_branch() {
    let cases = r#"[{"label": "home", "value": "DE"}, {"label": "near", "operator": "regex", "value": "^(AT|CH)$"}, {"label": "home", "conditions": [{"field": "vip", "operator": "=", "value": "true"}]}]"#;
    let switch = branching_export(
        &node("switch", &json!({"field": "country", "cases": cases})),
        &["home", "near", "default"],
    );
    for (payload, branch) in [
        (json!({"country": "DE"}), "home"),
        (json!({"country": "AT"}), "near"),
        (json!({"country": "US", "vip": true}), "home"),
        (json!({"country": "US"}), "default"),
    ] {
        run(
            &switch,
            std::slice::from_ref(&payload),
            &json!({branch: [payload]}),
        );
    }
    let rules = json!([{"label": "big", "conditions": [{"field": "n", "operator": ">", "value": 5}]}, {"label": "never"}, {"label": "error", "field": "n", "operator": "=", "value": ""}]);
    let router = branching_export(
        &node("router", &json!({"rules": rules})),
        &["big", "error", "default"],
    );
    run(&router, &[json!({"n": 6})], &json!({"big": [{"n": 6}]}));
    run(&router, &[json!({})], &json!({"error": [{}]}));
    run(&router, &[json!({"n": 1})], &json!({"default": [{"n": 1}]}));
}

#[test]
fn stateful_operators_keep_their_behavior() {
    let rows = [
        json!({"id": 1, "n": 2}),
        json!({"id": 1, "n": 3}),
        json!({"n": 4}),
        json!({"n": 5}),
    ];
    let deduplicate = branching_export(&node("deduplicate", &json!({})), &["", "duplicate"]);
    // Messages without the key are never duplicates.
    run(
        &deduplicate,
        &rows,
        &json!({"all": [rows[2], rows[3], rows[0]], "duplicate": [rows[1]]}),
    );
    let running_sum = export(&[node(
        "stateful",
        &json!({"operation": "sum", "field": "n", "outputField": "so_far"}),
    )]);
    run(
        &running_sum,
        &rows[..2],
        &json!({"out": [{"id": 1, "n": 2, "so_far": 2}, {"id": 1, "n": 3, "so_far": 5}]}),
    );
    let wait = assert_output(
        &node("wait", &json!({"duration": "1.5h"})),
        &json!({}),
        &json!({}),
    );
    assert_eq!(
        wait.documents[0]["workflow"]["nodes"][1]["config"]["for"],
        "5400000ms"
    );
}

#[test]
fn foreach_emits_every_element() {
    run(
        &export(&[node("foreach", &json!({"arrayPath": "order.items"}))]),
        &[json!({"id": 1, "order": {"items": ["a", "b"]}})],
        &json!({"out": [{"id": 1, "order": {}, "_item": "a", "_index": 0}, {"id": 1, "order": {}, "_item": "b", "_index": 1}]}),
    );
}

#[test]
fn pass_through_steps_are_omitted() {
    assert_output(
        &node(
            "log",
            &json!({"level": "WARNING", "message": "seen {x}", "path": "a"}),
        ),
        &json!({"a": 1}),
        &json!({"a": 1}),
    );
    assert_output(
        &node("validator", &json!({"schema": "{\"a\": \"string\"}"})),
        &json!({"a": "x"}),
        &json!({"a": "x"}),
    );
    for kind in ["merge", "wait", "condition"] {
        let imported = assert_output(&node(kind, &json!({})), &json!({"a": 1}), &json!({"a": 1}));
        assert_eq!(
            imported.documents[0]["workflow"]["nodes"]
                .as_array()
                .unwrap()
                .len(),
            2,
            "{kind}"
        );
    }
    let breaker = branching_export(
        &node("circuit_breaker", &json!({"failure_threshold": 5})),
        &["success"],
    );
    run(&breaker, &[json!({})], &json!({"success": [{}]}));
}

#[test]
fn sink_step_can_have_outgoing_edges() {
    let mut export = export(&[json!({"id": "first", "type": "sink", "ref_id": "first"})]);
    export["sinks"]
        .as_array_mut()
        .unwrap()
        .push(json!({"id": "first", "type": "file", "config": {"path": "f"}}));
    run(&export, &[json!({})], &json!({"first": [{}], "out": [{}]}));
    export["workflow"]["nodes"][1]["config"] = json!({"sequential": true});
    assert!(
        remark_messages(&run_import(&export), ImportRemarkKind::LeftOut)[0]
            .contains("after a sink has written")
    );
}

#[test]
fn rate_limit_moves_to_downstream_sinks() {
    let config = json!({"transType": "rate_limit", "mps": "50"});
    let imported = assert_output(&node("transformation", &config), &json!({}), &json!({}));
    assert_eq!(imported.documents[0]["sinks"][0]["rate_limit"], 50);
    let dropping_config = json!({"transType": "rate_limit", "mps": "50", "strategy": "drop"});
    assert!(
        assert_unfinished(&node("transformation", &dropping_config))
            .contains("cannot drop messages")
    );
}

#[test]
fn merging_branches_needs_manual_migration() {
    let mut export = export(&[node("merge", &json!({}))]);
    let nodes = export["workflow"]["nodes"].as_array_mut().unwrap();
    nodes.push(json!({"id": "side", "type": "transformation", "config": {"transType": "set", "column.a": 1}}));
    let edges = export["workflow"]["edges"].as_array_mut().unwrap();
    edges.push(json!({"source_id": "in", "target_id": "side"}));
    edges.push(json!({"source_id": "side", "target_id": "n"}));
    let imported = run_import(&export);
    let remarks = remark_messages(&imported, ImportRemarkKind::LeftOut);
    assert!(
        remarks.len() == 1 && remarks[0].starts_with("/workflow/nodes/1: copies"),
        "{remarks:?}"
    );
}

#[test]
fn collect_regroups_elements_and_passes_other_messages() {
    let export = export(&[
        json!({"id": "each", "type": "foreach", "config": {"arrayPath": "lines"}}),
        json!({"id": "all", "type": "collect", "config": {"targetField": "done"}}),
    ]);
    run(
        &export,
        &[json!({"order": 7, "lines": [{"n": 1}, {"n": 2}]})],
        &json!({"out": [{"order": 7, "done": [{"n": 1}, {"n": 2}], "_count": 2}]}),
    );
    let standalone = node("collect", &json!({}));
    assert_output(&standalone, &json!({"a": 1}), &json!({"a": 1}));
}

#[test]
fn join_merges_messages_with_same_key() {
    let join = branching_export(&node("join", &json!({"key_path": "id"})), &["success"]);
    run(
        &join,
        &[
            json!({"id": 1, "a": 1}),
            json!({"id": 2, "a": 2}),
            json!({"id": 1, "b": 3}),
        ],
        &json!({"success": [{"id": 1, "a": 1, "b": 3}, {"id": 2, "a": 2}]}),
    );
    assert!(assert_unfinished(&node("join", &json!({}))).contains("`key_path` is missing"));
}

#[test]
fn approval_continues_on_approved_branch() {
    let config = json!({"form": {"title": "Is it right?"}});
    let export = branching_export(&node("approval", &config), &["approved", "rejected"]);
    let imported = run_import(&export);
    let workflow = &imported.documents[0]["workflow"];
    assert_eq!(workflow["nodes"][1]["config"]["question"], "Is it right?");
    assert_eq!(workflow["edges"].as_array().unwrap().len(), 2);
    let remarks = remark_messages(&imported, ImportRemarkKind::LeftOut);
    assert!(remarks[0].contains("`rejected`"), "{remarks:?}");
}

#[test]
fn reports_unknown_step_type() {
    let remark = assert_unfinished(&node("mesh", &json!({"key_path": "id"})));
    assert!(remark.contains("unknown step type"), "{remark}");
}

#[test]
fn unreachable_branch_is_omitted_and_reported() {
    let export = branching_export(
        &node(
            "condition",
            &json!({"field": "a", "operator": "=", "value": "1"}),
        ),
        &["true", "else"],
    );
    let remarks = remark_messages(&run_import(&export), ImportRemarkKind::LeftOut);
    assert_eq!(remarks.len(), 1, "{remarks:?}");
    assert!(
        remarks[0].starts_with(
            "/workflow/edges/2: the edge is omitted because no message takes the label `else`"
        ),
        "{remarks:?}"
    );
}
