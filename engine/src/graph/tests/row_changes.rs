//! Tests of what copies receive when a change takes a row out of a step's branch.

use hermod_sdk::{Column, ColumnChange, ColumnKind, Payload, RowMetadata, RowSchema, TableEvent};

use super::*;

fn schema() -> Arc<RowSchema> {
    let mut id = Column::new("id", ColumnKind::Integer);
    id.key = true;
    let others = ["status", "body"].map(|name| Column::new(name, ColumnKind::Text));
    RowSchema::new([id].into_iter().chain(others).collect())
}

/// An update. Without `old`, it is from a PostgreSQL table with the default replica identity.
fn update(old: Option<&str>, new: &str) -> Message {
    let row = |status| json!({"id": 1, "status": status, "body": "b"});
    let message = Message::new("m", row(new)).with_table("t").with_key("1");
    let mut message = message
        .with_operation(Operation::Update)
        .with_row(RowMetadata::new(schema()));
    message.before = old.map(|old| row(old).to_string().into());
    message
}

fn key_only_delete() -> Message {
    let mut message = update(None, "").with_operation(Operation::Delete);
    (message.payload, message.before) = (Payload::absent(), Some(r#"{"id":1}"#.into()));
    message
}

fn without_body() -> Message {
    let mut message = update(None, "").with_row(RowMetadata::new(schema()).with_unchanged([2]));
    message.payload = json!({"id": 1, "status": "active"}).into();
    message
}

fn summary(messages: &[Message]) -> String {
    let names = messages
        .iter()
        .map(|message| match message.metadata.get(DIVERGED_REASON) {
            Some(_) => "mark",
            None => message.operation.name(),
        });
    names.collect::<Vec<_>>().join(" ")
}

/// Returns what a copy receives, and what another sink does.
fn received(kind: &str, config: &Value, message: Message) -> (String, String) {
    let nodes = [
        source(),
        node("n", kind, config.clone()),
        sink("copy"),
        sink("topic"),
    ];
    let edges = [edge("in", "n"), edge("n", "copy"), edge("n", "topic")];
    let mut graph = compile(&nodes, &edges, &["copy", "topic"]).unwrap();
    graph.set_row_sinks([0].into_iter());
    let out = evaluate(&graph, message, 2);
    assert!(out.failures.is_empty(), "{:?}", out.failures);
    (summary(&out.by_sink[0]), summary(&out.by_sink[1]))
}

#[test]
fn i12_row_that_leaves_a_filter_is_deleted_or_marks_its_table() {
    let conditions = json!({"field": "status", "operator": "=", "value": "active"});
    for mut config in [conditions, json!({"vrl": r#".status == "active""#})] {
        for (policy, left) in [("diverge", "mark"), ("keep", ""), ("delete", "delete")] {
            config["on_row_exit"] = policy.into();
            for (message, copy, topic) in [
                (update(Some("active"), "draft"), left, ""),
                (update(None, "draft"), left, ""),
                (update(Some("old"), "draft"), "", ""),
                (update(Some("draft"), "active"), "update", "update"),
                (update(None, "active"), "update", "update"),
                (key_only_delete(), "delete", ""),
                (without_body(), "mark update", "update"),
            ] {
                let actual = received("filter", &config, message.clone());
                assert_eq!(
                    (&*actual.0, &*actual.1),
                    (copy, topic),
                    "{config} {message:?}"
                );
            }
        }
    }
}

#[test]
fn i12_delete_never_bypasses_a_script_or_a_test_of_its_table() {
    let of_other_table = json!({"conditions": [
        {"field": "@table", "operator": "=", "value": "other"},
        {"field": "status", "operator": "=", "value": "active"},
    ]});
    assert_eq!(
        received("filter", &of_other_table, key_only_delete()).0,
        "mark"
    );
    let length = json!({"vrl": r#".size = length(string(.body) ?? "")"#});
    assert_eq!(
        received("mapping", &length, without_body()).0,
        "mark update"
    );
    assert_eq!(
        received("mapping", &length, update(None, "draft")).0,
        "update"
    );
}

#[test]
fn i12_row_that_reaches_its_copy_by_another_branch_is_not_deleted() {
    let config =
        json!({"field": "status", "operator": "=", "value": "active", "on_row_exit": "delete"});
    let nodes = [
        source(),
        node("n", "condition", config),
        sink("both"),
        sink("active"),
    ];
    let edges = [
        edge("in", "n"),
        labeled("n", "both", "true"),
        labeled("n", "both", "false"),
        labeled("n", "active", "true"),
    ];
    let mut graph = compile(&nodes, &edges, &["both", "active"]).unwrap();
    graph.set_row_sinks(0..2);
    let out = evaluate(&graph, update(None, "draft"), 2);
    assert_eq!(summary(&out.by_sink[0]), "update");
    assert_eq!(summary(&out.by_sink[1]), "delete");
    assert_eq!(
        out.by_sink[1][0].before.as_deref(),
        Some(&br#"{"id":1}"#[..])
    );
}

#[test]
fn i12_change_to_the_column_of_a_filter_marks_its_table() {
    let config = json!({"field": "status", "operator": "=", "value": "active"});
    for (column, is_marked) in [("status", true), ("body", false)] {
        let changes = vec![ColumnChange::Dropped {
            column: column.into(),
        }];
        let event = Message::of_table(
            "e",
            TableEvent::schema_change_with(&schema(), changes, None),
        );
        assert_eq!(received("filter", &config, event).0 == "mark", is_marked);
    }
}
