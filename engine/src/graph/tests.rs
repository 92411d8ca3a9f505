use hermod_sdk::{Message, Operation};
use serde_json::{Map, Value, json};

use super::*;

mod lookups;
mod row_changes;
mod row_schemas;
mod steps;
mod validation;

fn document(nodes: &[Value], edges: &[Value]) -> GraphDocument {
    serde_json::from_value(json!({"nodes": nodes, "edges": edges})).unwrap()
}

fn compile(
    nodes: &[Value],
    edges: &[Value],
    sinks: &[&str],
) -> Result<CompiledGraph, ConfigProblems> {
    let sinks: Vec<Text> = sinks.iter().map(|sink| Text::from(*sink)).collect();
    CompiledGraph::compile(&document(nodes, edges), GraphTarget::Sinks(&sinks))
}

fn source() -> Value {
    json!({"id": "in", "type": "source", "ref_id": "src"})
}

fn sink(id: &str) -> Value {
    json!({"id": id, "type": "sink", "ref_id": id})
}

#[expect(
    clippy::needless_pass_by_value,
    reason = "call sites read better with a literal passed by value"
)]
fn node(id: &str, kind: &str, config: Value) -> Value {
    json!({"id": id, "type": kind, "config": config})
}

fn edge(from: &str, to: &str) -> Value {
    json!({"source_id": from, "target_id": to})
}

fn labeled(from: &str, to: &str, label: &str) -> Value {
    json!({"source_id": from, "target_id": to, "config": {"label": label}})
}

/// Output of evaluating messages, with counts of the steps and edges they passed through.
#[derive(Default)]
struct TracedEvaluation {
    out: EvaluationOutput,
    counts: TraversalCounts,
}

/// Message counts per step and per edge.
#[derive(Default)]
struct TraversalCounts {
    processed: Vec<u64>,
    errors: Vec<u64>,
    passed: Vec<u64>,
}

impl GraphObserver for TraversalCounts {
    fn on_input(&mut self, step: usize, _: &Message) {
        self.processed[step] += 1;
    }

    fn on_error(&mut self, step: usize, _: &str) {
        self.errors[step] += 1;
    }

    fn on_edge(&mut self, edge: usize, _: usize, _: &Message) {
        self.passed[edge] += 1;
    }
}

impl TracedEvaluation {
    fn walk(&mut self, graph: &CompiledGraph, message: Message, sinks: SinkSet) {
        let (steps, edges) = (graph.steps().len(), graph.edges().len());
        self.counts.processed.resize(steps, 0);
        self.counts.errors.resize(steps, 0);
        self.counts.passed.resize(edges, 0);
        graph.evaluate(message, sinks, &mut self.out, &mut self.counts);
    }
}

impl std::ops::Deref for TracedEvaluation {
    type Target = EvaluationOutput;

    fn deref(&self) -> &EvaluationOutput {
        &self.out
    }
}

impl std::ops::DerefMut for TracedEvaluation {
    fn deref_mut(&mut self) -> &mut EvaluationOutput {
        &mut self.out
    }
}

fn evaluate(graph: &CompiledGraph, message: Message, sinks: usize) -> TracedEvaluation {
    let mut out = TracedEvaluation::default();
    out.walk(graph, message, SinkSet::all(sinks));
    out.by_sink.resize_with(sinks, Vec::new);
    out
}

fn only(sink: usize) -> SinkSet {
    let mut set = SinkSet::default();
    set.insert(sink);
    set
}

/// Builds a graph with one step between the source and the sink `o`.
fn single_step_graph(kind: &str, config: Value) -> CompiledGraph {
    let nodes = [source(), node("n", kind, config), sink("o")];
    compile(&nodes, &[edge("in", "n"), edge("n", "o")], &["o"])
        .unwrap_or_else(|problems| panic!("{problems}"))
}

/// A condition sets `size` differently for large and small orders. Sink `a` receives both branches,
/// and sink `b` the unmodified messages.
fn branching_definition() -> (Vec<Value>, Vec<Value>) {
    let large = json!({"conditions": [{"field": "after.total", "operator": ">", "value": "100"}]});
    let nodes = vec![
        source(),
        node("c", "condition", large),
        node("x", "mapping", json!({"fields": {"size": "large"}})),
        node(
            "y",
            "transformation",
            json!({"transType": "set", "column.size": "small", "label": "Small"}),
        ),
        sink("a"),
        sink("b"),
    ];
    let edges = vec![
        edge("in", "c"),
        labeled("c", "x", "true"),
        json!({"source_id": "c", "target_id": "y", "source_handle": "false"}),
        edge("x", "a"),
        edge("y", "a"),
        edge("in", "b"),
    ];
    (nodes, edges)
}

fn branching_graph() -> CompiledGraph {
    let (nodes, edges) = branching_definition();
    compile(&nodes, &edges, &["a", "b"]).unwrap()
}

#[test]
fn condition_follows_labeled_branch_and_diamond_loses_nothing() {
    let graph = branching_graph();
    for (payload, size) in [
        (r#"{"total":100.01}"#, "large"),
        (r#"{"total":100}"#, "small"),
    ] {
        let mut out = evaluate(&graph, Message::new("m", payload), 2);
        assert_eq!(out.by_sink[0].len(), 1);
        assert_eq!(out.by_sink[0][0].payload.value().unwrap()["size"], size);
        assert_eq!(out.by_sink[1][0].payload.bytes(), payload);
        assert_eq!((out.filtered, out.failures.len()), (0, 0));
        let (large, small) = (u64::from(size == "large"), u64::from(size == "small"));
        assert_eq!(out.counts.passed, [1, large, small, large, small, 1]);
    }
}

#[test]
fn diamond_delivers_one_side_when_other_filters_or_fails() {
    let filter = json!({"field": "@table", "operator": "=", "value": "never"});
    for (x, failures) in [
        (node("x", "filter", filter), 0),
        (node("x", "mapping", json!({"fields": {"a": 1}})), 1),
    ] {
        let nodes = [
            source(),
            x,
            node("y", "filter", json!({"field": "@id", "operator": "exists"})),
            sink("o"),
        ];
        let edges = [
            edge("in", "x"),
            edge("in", "y"),
            edge("x", "o"),
            edge("y", "o"),
        ];
        let out = evaluate(
            &compile(&nodes, &edges, &["o"]).unwrap(),
            Message::new("m", "text"),
            1,
        );
        assert_eq!(
            (out.by_sink[0].len(), out.failures.len(), out.filtered),
            (1, failures, 0)
        );
    }
}

#[test]
fn i3_error_on_one_branch_does_not_affect_other_branch() {
    let out = evaluate(&branching_graph(), Message::new("m", "not json"), 2);
    assert_eq!(
        (out.by_sink[0].len(), out.by_sink[1].len(), out.filtered),
        (0, 1, 0)
    );
    let failure = &out.failures[0];
    assert_eq!((&*failure.step, failure.sinks), ("c", only(0)));
    assert_eq!(failure.reason, "payload is not JSON (line 1, column 2)");
    assert_eq!(out.counts.errors, [0, 1, 0, 0, 0, 0]);
}

#[test]
fn i3_failure_carries_original_message() {
    let nodes = [
        source(),
        node("first", "mapping", json!({"fields": {"a": 1}})),
        node("second", "mapping", json!({"fields": {"b.c": 1}})),
        sink("o"),
    ];
    let edges = [
        edge("in", "first"),
        edge("first", "second"),
        edge("second", "o"),
    ];
    let graph = compile(&nodes, &edges, &["o"]).unwrap();
    let out = evaluate(&graph, Message::new("m", r#"{ "b": "text" }"#), 1);
    assert_eq!(
        out.failures[0].message.payload.bytes(),
        r#"{ "b": "text" }"#
    );
    assert_eq!(&*out.failures[0].step, "second");
    assert_eq!(
        out.failures[0].reason,
        "`b` is not an object, so `b.c` cannot be set"
    );
}

#[test]
fn two_failing_paths_to_one_sink_yield_one_dead_letter() {
    let set = |id| node(id, "mapping", json!({"fields": {"a": 1}}));
    let nodes = [source(), set("x"), set("y"), sink("a"), sink("b")];
    let edges = [
        edge("in", "x"),
        edge("in", "y"),
        edge("x", "a"),
        edge("y", "a"),
        edge("y", "b"),
    ];
    let graph = compile(&nodes, &edges, &["a", "b"]).unwrap();
    let mut out = TracedEvaluation::default();
    for id in ["1", "2"] {
        out.walk(&graph, Message::new(id, "text"), SinkSet::all(2));
    }
    let failures: Vec<_> = out
        .failures
        .iter()
        .map(|failure| (&*failure.message.id, &*failure.step, failure.sinks))
        .collect();
    let expected = [
        ("1", "x", only(0)),
        ("1", "y", only(1)),
        ("2", "x", only(0)),
        ("2", "y", only(1)),
    ];
    assert_eq!(failures, expected);
    assert_eq!(out.counts.errors, [0, 2, 2, 0, 0]);
}

#[test]
fn filtered_messages_are_not_counted_as_failed() {
    let graph = single_step_graph(
        "filter",
        json!({"field": "@table", "operator": "=", "value": "orders"}),
    );
    let out = evaluate(&graph, Message::new("m", "binary is fine here"), 1);
    assert_eq!(
        (out.filtered, out.failures.len(), out.by_sink[0].len()),
        (1, 0, 0)
    );
    assert_eq!(out.counts.processed, [1, 1, 0]);
    let branch = [
        source(),
        node(
            "c",
            "condition",
            json!({"field": "a", "operator": "exists"}),
        ),
        sink("o"),
    ];
    let graph = compile(
        &branch,
        &[edge("in", "c"), labeled("c", "o", "true")],
        &["o"],
    )
    .unwrap();
    assert_eq!(evaluate(&graph, Message::new("m", "{}"), 1).filtered, 1);
}

#[test]
fn evaluates_only_paths_to_requested_sinks_without_counting_rest_as_filtered() {
    let graph = branching_graph();
    let mut out = TracedEvaluation::default();
    out.walk(&graph, Message::new("m", "not json"), only(1));
    assert_eq!(
        (out.by_sink[0].len(), out.by_sink[1].len(), out.filtered),
        (0, 1, 0)
    );
    assert_eq!((out.counts.processed[1], out.failures.len()), (0, 0));
    out.walk(&graph, Message::new("m", "{}"), SinkSet::default());
    assert_eq!((out.by_sink[1].len(), out.filtered), (1, 0));
}

#[test]
fn sink_output_is_same_when_evaluated_alone_or_with_others() {
    let graph = branching_graph();
    for payload in [r#"{"total":1}"#, r#"{"total":1000}"#, "text", "{}", ""] {
        let together = evaluate(&graph, Message::new("m", payload), 2);
        for sink in 0..2 {
            let mut alone = TracedEvaluation::default();
            alone.walk(&graph, Message::new("m", payload), only(sink));
            alone.by_sink.resize_with(2, Vec::new);
            assert_eq!(alone.by_sink[sink], together.by_sink[sink], "{payload}");
            let failed = together
                .failures
                .iter()
                .any(|failure| failure.sinks.contains(sink));
            assert_eq!(!alone.failures.is_empty(), failed, "{payload}");
        }
    }
}

#[test]
fn changes_on_one_branch_are_invisible_to_others() {
    let set = |id, value| node(id, "mapping", json!({"fields": {"v": value}}));
    let nodes = [
        source(),
        set("x", 1),
        set("y", 2),
        sink("a"),
        sink("b"),
        sink("c"),
    ];
    let edges = [
        edge("in", "x"),
        edge("in", "y"),
        edge("in", "c"),
        edge("x", "a"),
        edge("y", "b"),
    ];
    let graph = compile(&nodes, &edges, &["a", "b", "c"]).unwrap();
    let out = evaluate(&graph, Message::new("m", r#"{ "v": 0 }"#), 3);
    let payloads: Vec<_> = out
        .by_sink
        .iter()
        .map(|messages| messages[0].payload.bytes())
        .collect();
    assert_eq!(payloads, [r#"{"v":1}"#, r#"{"v":2}"#, r#"{ "v": 0 }"#]);
}

#[test]
fn two_sink_steps_can_feed_same_sink() {
    let second = json!({"id": "again", "type": "sink", "ref_id": "o"});
    let graph = compile(
        &[source(), sink("o"), second],
        &[edge("in", "o"), edge("in", "again")],
        &["o"],
    )
    .unwrap();
    assert_eq!(
        evaluate(&graph, Message::new("m", "x"), 1).by_sink[0].len(),
        2
    );
}

#[test]
fn steps_for_removed_sinks_are_skipped() {
    let (nodes, edges) = branching_definition();
    let graph = compile(&nodes, &edges, &["new", "b"]).unwrap();
    let out = evaluate(&graph, Message::new("m", "not json"), 2);
    assert_eq!(
        (
            out.by_sink[0].len(),
            out.by_sink[1].len(),
            out.failures.len()
        ),
        (0, 1, 0)
    );
    assert!(graph.downstream_sinks(1).is_empty());
    assert_eq!(graph.downstream_sinks(0), only(1));
}

#[test]
fn preserves_numbers_binary_payloads_and_whitespace() {
    let payload = r#"{ "n": 9007199254740993, "d": 0.10, "big": 123456789012345678901234567890.5, "z":1e400 }"#;
    let condition = json!({"field": "n", "operator": "=", "value": "9007199254740993"});
    let out = evaluate(
        &single_step_graph("filter", condition),
        Message::new("m", payload),
        1,
    );
    assert_eq!(out.by_sink[0][0].payload.bytes(), payload);

    let graph = single_step_graph(
        "mapping",
        json!({"fields": {"copy.of": "source.d", "gone": "source.nothing", "n2": "source.n"}}),
    );
    let out = evaluate(&graph, Message::new("m", payload), 1);
    let expected = r#"{"n":9007199254740993,"d":0.10,"big":123456789012345678901234567890.5,"z":1e400,"copy":{"of":0.10},"gone":null,"n2":9007199254740993}"#;
    assert_eq!(out.by_sink[0][0].payload.bytes(), expected);

    let binary: Vec<u8> = (0..=255).collect();
    let by_id = json!({"field": "@id", "operator": "exists"});
    let out = evaluate(
        &single_step_graph("filter", by_id),
        Message::new("m", binary.clone()),
        1,
    );
    assert_eq!(out.by_sink[0][0].payload.bytes(), binary);
}

#[test]
fn mapping_writes_same_numbers_after_storage_round_trip() {
    let config = hermod_sdk::parse_json(br#"{"fields": {"a": 1E400, "b": [2e0]}}"#).unwrap();
    let nodes = [source(), node("x", "mapping", json!({})), sink("a")];
    let mut original = document(&nodes, &[edge("in", "x"), edge("x", "a")]);
    original.nodes[1].config = config.as_object().unwrap().clone();
    let stored = normalize(&original);
    let text = serde_json::to_vec(&stored).unwrap();
    let reloaded = GraphDocument::from_stored(&text).unwrap();
    assert_eq!(reloaded, stored, "a restart creates no new version");
    let graph = CompiledGraph::compile(&reloaded, GraphTarget::Sinks(&[Text::from("a")])).unwrap();
    let out = evaluate(&graph, Message::new("m", "{}"), 1);
    assert_eq!(
        out.by_sink[0][0].payload.bytes(),
        r#"{"a":1e+400,"b":[2e+0]}"#
    );
}

#[test]
fn loads_deeply_nested_stored_graph() {
    let deep = (0..200).fold(json!(1), |inner, _| json!([inner]));
    let mut original = document(
        &[source(), node("x", "mapping", json!({})), sink("a")],
        &[edge("in", "x"), edge("x", "a")],
    );
    original.nodes[1].config = Map::from_iter([("fields".to_owned(), json!({ "a": deep }))]);
    let stored = normalize(&original);
    let text = serde_json::to_vec(&stored).unwrap();
    assert_eq!(GraphDocument::from_stored(&text).unwrap(), stored);
}

#[test]
fn duplicate_keys_pass_read_only_steps_unchanged() {
    let payload = r#"{"k":1, "k":2, "n":1E5}"#;
    let condition = json!({"field": "n", "operator": "=", "value": "100000"});
    let out = evaluate(
        &single_step_graph("filter", condition),
        Message::new("m", payload),
        1,
    );
    assert_eq!(out.by_sink[0][0].payload.bytes(), payload);
}

#[test]
fn mapping_reads_all_fields_before_writing() {
    let graph = single_step_graph(
        "mapping",
        json!({"fields": {"a": "source.b"}, "column.b": "source.a"}),
    );
    let out = evaluate(&graph, Message::new("m", r#"{"a":1,"b":2}"#), 1);
    assert_eq!(out.by_sink[0][0].payload.bytes(), r#"{"a":2,"b":1}"#);
    let graph = single_step_graph(
        "mapping",
        json!({"fields": {"time": "source.source.ts", "note": "Smith (retired)"}}),
    );
    let out = evaluate(&graph, Message::new("m", r#"{"source":{"ts":7}}"#), 1);
    assert_eq!(
        out.by_sink[0][0].payload.bytes(),
        r#"{"source":{"ts":7},"time":7,"note":"Smith (retired)"}"#
    );
}

#[test]
fn masking_covers_every_occurrence_of_field() {
    let masked = |path: &str, message: Message| {
        let graph = single_step_graph("mapping", json!({"fields": {path: "*"}}));
        let out = evaluate(&graph, message, 1);
        let Some(message) = out.by_sink[0].first() else {
            return out.failures[0].reason.clone();
        };
        let before = message.before.clone().unwrap_or_default();
        let images = [message.payload.bytes(), before].concat();
        String::from_utf8(images).unwrap()
    };
    let update = |payload: &'static str, before: &'static str| {
        let mut message = Message::new("m", payload).with_operation(Operation::Update);
        message.before = Some(before.into());
        message
    };
    for (path, message, expected) in [
        (
            "pod.labels.owner.mail",
            Message::new("m", r#"{"pod":{"labels":{"owner.mail":"ann"}}}"#),
            r#"{"pod":{"labels":{"owner.mail":"*"}}}"#,
        ),
        (
            "a.b",
            Message::new("m", r#"{"a.b":"ann","a":{"b":"ann"}}"#),
            r#"{"a.b":"*","a":{"b":"*"}}"#,
        ),
        (
            "mail",
            update(r#"{"mail":"bob"}"#, r#"{"mail":"ann"}"#),
            r#"{"mail":"*"}{"mail":"*"}"#,
        ),
        (
            "mail",
            update("", r#"{"id":1,"mail":"ann"}"#).with_operation(Operation::Delete),
            r#"{"id":1,"mail":"*"}"#,
        ),
        (
            "mail",
            update(r#"{"mail":"bob"}"#, "null"),
            r#"{"mail":"*"}null"#,
        ),
        // A message that cannot be masked fails instead of passing through.
        (
            "items.mail",
            Message::new("m", r#"{"items":[{"mail":"ann"}]}"#),
            "cannot set `items.mail` because `items` is an array. Use `items.*.mail` to set it in every element",
        ),
        (
            "mail",
            update(r#"{"mail":"bob"}"#, "mail=ann"),
            "before image is not JSON (line 1, column 1)",
        ),
        (
            "mail",
            update(r#"{"mail":"bob"}"#, r#"{"mail":"ann","mail":1}"#),
            "key `/mail` in the before image is duplicated or cannot be preserved, so its fields cannot be modified",
        ),
    ] {
        assert_eq!(masked(path, message), expected, "{path}");
    }
}

#[test]
fn i3_unmappable_message_fails_instead_of_passing_through() {
    let graph = single_step_graph("mapping", json!({"fields": {"a": 1}}));
    for (payload, reason) in [
        (
            "[1]",
            "payload is an array, not a JSON object, so no field can be set",
        ),
        (
            "5",
            "payload is a scalar, not a JSON object, so no field can be set",
        ),
        ("", "payload is not JSON (line 1, column 0)"),
        (
            r#"{"x":[{"k":1,"k":2}]}"#,
            "key `/x/0/k` in the payload is duplicated or cannot be preserved, so its fields cannot be modified",
        ),
    ] {
        let out = evaluate(&graph, Message::new("m", payload), 1);
        assert_eq!(
            (out.by_sink[0].len(), &*out.failures[0].reason),
            (0, reason)
        );
    }
    let deleted = Message::new("m", "").with_operation(Operation::Delete);
    assert_eq!(evaluate(&graph, deleted, 1).by_sink[0].len(), 1);
}

#[test]
fn normalized_graph_is_minimal_and_equivalent() {
    let (nodes, edges) = branching_definition();
    let original = document(&nodes, &edges);
    let stored = normalize(&original);
    let expected = json!({
        "nodes": [
            {"id": "in", "type": "source", "ref_id": "src"},
            {"id": "c", "type": "condition", "config": {"conditions": [{"field": "after.total", "operator": ">", "value": "100"}]}},
            {"id": "x", "type": "mapping", "config": {"fields": {"size": "large"}}},
            {"id": "y", "type": "mapping", "config": {"fields": {"size": "small"}}},
            {"id": "a", "type": "sink", "ref_id": "a"},
            {"id": "b", "type": "sink", "ref_id": "b"}],
        "edges": [
            {"id": "", "source_id": "in", "target_id": "c"},
            {"id": "", "source_id": "c", "target_id": "x", "label": "true"},
            {"id": "", "source_id": "c", "target_id": "y", "label": "false"},
            {"id": "", "source_id": "x", "target_id": "a"},
            {"id": "", "source_id": "y", "target_id": "a"},
            {"id": "", "source_id": "in", "target_id": "b"}]});
    assert_eq!(serde_json::to_value(&stored).unwrap(), expected);
    let text = serde_json::to_vec(&stored).unwrap();
    let reloaded: GraphDocument = serde_json::from_slice(&text).unwrap();
    assert_eq!((normalize(&reloaded), &reloaded), (stored.clone(), &stored));
    let sinks = [Text::from("a"), Text::from("b")];
    let (first, second) = (
        CompiledGraph::compile(&original, GraphTarget::Sinks(&sinks)).unwrap(),
        CompiledGraph::compile(&reloaded, GraphTarget::Sinks(&sinks)).unwrap(),
    );
    for payload in [r#"{"total":1}"#, r#"{"total":1000}"#, "text"] {
        let message = || Message::new("m", payload);
        assert_eq!(
            evaluate(&first, message(), 2).by_sink,
            evaluate(&second, message(), 2).by_sink
        );
    }
}

#[test]
fn i9_maximum_size_graph_compiles_and_evaluates() {
    let set = json!({"fields": {"a": 1}});
    let mut nodes = vec![source(), sink("o")];
    let mut edges = Vec::new();
    let mut last = "in".to_owned();
    for index in 0..998 {
        let id = format!("m{index}");
        nodes.push(node(&id, "mapping", set.clone()));
        edges.push(edge(&last, &id));
        last = id;
    }
    edges.push(edge(&last, "o"));
    let graph = compile(&nodes, &edges, &["o"]).unwrap();
    assert_eq!(
        evaluate(&graph, Message::new("m", "{}"), 1).by_sink[0].len(),
        1
    );
    nodes.push(node("more", "mapping", set));
    let problems = compile(&nodes, &edges, &["o"]).err().unwrap().to_string();
    assert_eq!(
        problems,
        "/nodes: the workflow has 1001 steps, but the maximum is 1000"
    );
}

/// Builds a chain of diamonds. Each fork is either a condition or a fan-out to both sides.
fn diamond_chain(count: usize, conditions: bool) -> Result<CompiledGraph, ConfigProblems> {
    let exists = json!({"field": "a", "operator": "exists"});
    let kind = if conditions { "condition" } else { "filter" };
    let mut nodes = vec![source(), sink("o"), node("f0", kind, exists.clone())];
    let mut edges = vec![edge("in", "f0"), edge(&format!("f{count}"), "o")];
    for index in 0..count {
        let (from, to) = (format!("f{index}"), format!("f{}", index + 1));
        let last = if index + 1 == count { "filter" } else { kind };
        nodes.push(node(&to, last, exists.clone()));
        for side in ["true", "false"] {
            let id = format!("{side}{index}");
            nodes.push(node(&id, "filter", exists.clone()));
            edges.push(labeled(&from, &id, if conditions { side } else { "" }));
            edges.push(edge(&id, &to));
        }
    }
    compile(&nodes, &edges, &["o"])
}

#[test]
fn i9_fan_out_is_bounded_and_exclusive_branches_do_not_count() {
    let out = evaluate(
        &diamond_chain(10, false).unwrap(),
        Message::new("m", r#"{"a":1}"#),
        1,
    );
    assert_eq!(out.by_sink[0].len(), 1024);
    for (count, copies) in [(11, 2048), (70, u64::MAX)] {
        let problems = diamond_chain(count, false).err().unwrap().to_string();
        let expected = format!(
            "/edges: the paths in this graph could deliver {copies} copies of one message to the sinks"
        );
        assert!(problems.starts_with(&expected), "{problems}");
    }
    let out = evaluate(
        &diamond_chain(70, true).unwrap(),
        Message::new("m", r#"{"a":1}"#),
        1,
    );
    assert_eq!(out.by_sink[0].len(), 1);
}

#[test]
fn i4_a_step_may_change_a_key_only_if_it_reaches_it() {
    let vrl = |text: &str| ("mapping", json!({"vrl": text}));
    let dropping = |path: &str| ("drop_fields", json!({"fields": [path]}));
    // Whether it may change `customer.id`, and the message key.
    let table = [
        (vrl(".email = .customer.email"), false, false),
        (vrl(".customer.name = 1; %table = \"t\""), false, false),
        (vrl(".customer.id = 1"), true, false),
        (vrl("del(.customer)"), true, false),
        (vrl(". = unnest!(.items)"), true, false),
        (vrl("%key = \"k\""), true, true),
        (dropping("customer.email"), false, false),
        (dropping("payload.Customer.ID"), true, false),
        (dropping("*.id"), true, false),
        (dropping("/customer/id"), true, false),
        (("drop_fields", json!({"only": ["n"]})), true, false),
        (("rename", json!({"fields": {"a": "b"}})), false, false),
        (
            ("rename", json!({"fields": {"a": "customer"}})),
            true,
            false,
        ),
        (("foreach", json!({"field": "items"})), true, false),
        (
            ("filter", json!({"vrl": ".customer.id == 1"})),
            false,
            false,
        ),
        #[cfg(feature = "lua")]
        (("lua", json!({"script": "message.key = 7"})), true, true),
    ];

    for ((kind, config), field, key) in table {
        let nodes = [source(), node("step", kind, config.clone()), sink("a")];
        let graph = compile(&nodes, &[edge("in", "step"), edge("step", "a")], &["a"]).unwrap();
        let found = ["customer.id", "key"]
            .map(|key| graph.may_change(&crate::plan::LaneKey::parse(key).unwrap()));
        assert_eq!(found, [field, key], "{config}");
    }
}
