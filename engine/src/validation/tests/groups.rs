//! Sink groups, which write through other sinks.

use std::sync::Arc;

use hermod_sdk::{SinkFactory, SinkGroup, SinkGroupMember, SinkMemberRef};

use super::*;

/// A sink group that delegates to its first member.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Pair")]
struct PairGroupConfig {
    /// IDs of the member sinks.
    sinks: Vec<String>,
}

impl ConnectorConfig for PairGroupConfig {
    fn example() -> Value {
        json!({"sinks": ["a", "b"]})
    }
}

impl SinkGroup for PairGroupConfig {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "pair",
        ..spec(0)
    };
    fn members(&self) -> Vec<SinkMemberRef> {
        let ids = self.sinks.iter().enumerate();
        ids.map(|(index, id)| SinkMemberRef::new(format!("/sinks/{index}"), id.as_str()))
            .collect()
    }
    fn over(&self, members: Vec<SinkGroupMember>) -> Arc<dyn SinkFactory> {
        members[0].factory.clone()
    }
}

const GROUP_CATALOG: ConnectorCatalog = ConnectorCatalog {
    sources: SOURCES,
    sinks: &[
        SinkEntry::of::<FakeSink<1>>(),
        SinkEntry::group::<PairGroupConfig>(),
    ],
};

fn group_bundle() -> Value {
    let mut bundle = bundle("fake");
    bundle["sinks"] = json!([
        {"id": "a", "type": "file", "config": {"path": "a"}},
        {"id": "out", "type": "pair", "config": {"sinks": ["a", "b"]}},
        {"id": "b", "type": "file", "config": {"path": "b"}}]);
    bundle
}

fn error_text(bundle: &Value) -> String {
    let problems = check(bundle, &GROUP_CATALOG)
        .err()
        .expect("must be rejected");
    problems.to_string()
}

#[test]
fn plan_contains_group_instead_of_its_members() {
    let ValidatedWorkflow { plan, warnings } = check(&group_bundle(), &GROUP_CATALOG).ok().unwrap();
    let sinks: Vec<_> = plan
        .sinks
        .iter()
        .map(|sink| (&*sink.id, sink.kind))
        .collect();
    assert_eq!(sinks, [("out", "pair")]);
    assert_eq!(plan.sinks[0].factory.spec().kind, "file");
    assert!(warnings.is_empty(), "{warnings:?}");
}

#[test]
fn members_must_exist_and_be_used_only_by_their_group() {
    let mut missing = group_bundle();
    missing["sinks"][1]["config"]["sinks"][1] = json!("c");
    assert!(error_text(&missing).contains("/sinks/1/config/sinks/1: sink `c` does not exist"));

    let mut nested = group_bundle();
    nested["sinks"][2] = json!({"id": "b", "type": "pair", "config": {"sinks": ["a"]}});
    assert!(error_text(&nested).contains("sink `b` is itself a group"));

    let mut also_direct = group_bundle();
    let nodes = also_direct["workflow"]["nodes"].as_array_mut().unwrap();
    nodes.push(json!({"id": "n3", "type": "sink", "ref_id": "b"}));
    let edges = also_direct["workflow"]["edges"].as_array_mut().unwrap();
    edges.push(json!({"id": "e2", "source_id": "n1", "target_id": "n3"}));
    assert!(error_text(&also_direct).contains("sink `b` already receives messages directly"));

    let mut encoded = group_bundle();
    encoded["sinks"][0]["encode"] = json!({"format": "json_lines"});
    let text = error_text(&encoded);
    assert!(
        text.contains("`encode` has no effect on group member `a`"),
        "{text}"
    );
}

#[test]
fn group_can_be_dead_letter_sink() {
    let mut bundle = group_bundle();
    bundle["workflow"]["dead_letter_sink_id"] = json!("out");
    bundle["workflow"]["nodes"][1]["ref_id"] = json!("main");
    let sinks = bundle["sinks"].as_array_mut().unwrap();
    sinks.push(json!({"id": "main", "type": "file", "config": {"path": "c"}}));
    let plan = ExecutionPlan::from(check(&bundle, &GROUP_CATALOG).ok().unwrap().plan);
    let dead_letter_sink = plan.dead_letter_sink().unwrap();
    assert_eq!((&*dead_letter_sink.id, plan.sinks.len()), ("out", 1));
}
