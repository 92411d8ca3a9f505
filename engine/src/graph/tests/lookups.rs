//! Tests of the `lookup` step's output once its lookups are resolved.

use hermod_sdk::LookupResult;

use super::*;

const LOOKUP: usize = 1;

fn graph(config: &Value, has_miss_edge: bool) -> CompiledGraph {
    let mut step_config =
        json!({"source": "customers", "keys": ["customer.id"], "to": "customer.found"});
    for (key, value) in config.as_object().unwrap() {
        step_config[key] = value.clone();
    }
    let nodes = [
        source(),
        node("n", "lookup", step_config),
        sink("o"),
        sink("missed"),
    ];
    let mut edges = vec![edge("in", "n"), edge("n", "o")];
    if has_miss_edge {
        edges.push(labeled("n", "missed", "miss"));
    }
    compile(&nodes, &edges, &["o", "missed"]).unwrap_or_else(|problems| panic!("{problems}"))
}

/// Re-evaluates a message until all its lookups are resolved. Returns each sink's output, or the
/// step's failure reason.
fn evaluate_with_lookups(
    graph: &CompiledGraph,
    message: &Message,
    resolve: impl Fn(&Value) -> LookupResult,
) -> Vec<String> {
    let mut out = EvaluationOutput::default();
    for _ in 0..3 {
        let mut traced = TracedEvaluation::default();
        std::mem::swap(&mut traced.out, &mut out);
        traced.walk(graph, message.clone(), SinkSet::all(2));
        out = traced.out;
        if !out.lookups.has_missing() {
            break;
        }
        for (step, requests) in out.lookups.take_missing() {
            for request in requests {
                let result = resolve(&request.values[0]);
                graph
                    .lookup(step)
                    .unwrap()
                    .store_result(step, request, result, &mut out.lookups);
            }
        }
        out.undo(0);
    }
    if let Some(failure) = out.failures.first() {
        return vec![failure.reason.clone()];
    }
    let sinks = ["o", "missed"].into_iter().zip(&out.by_sink);
    let text = |message: &Message| {
        let before = message.before.clone().unwrap_or_default();
        let images = [before, message.payload.bytes()].concat();
        String::from_utf8(images).unwrap()
    };
    let outputs = sinks.flat_map(|(sink, messages)| {
        messages
            .iter()
            .map(move |request| format!("{sink} {}", text(request)))
    });
    outputs.collect()
}

fn customer(_: &Value) -> LookupResult {
    LookupResult::Found(
        json!({"id": 7, "name": "Ann", "address": {"city": "Rome", "zip": "00100"}}),
    )
}

#[test]
fn writes_whole_result_or_selected_fields() {
    let message = Message::new("m", r#"{"total":1.10,"customer":{"id":7}}"#);
    for (config, expected) in [
        (
            json!({}),
            r#"{"id":7,"name":"Ann","address":{"city":"Rome","zip":"00100"}}"#,
        ),
        (
            json!({"take": ["name", "address.city", "vat"]}),
            r#"{"name":"Ann","address":{"city":"Rome"},"vat":null}"#,
        ),
        (json!({"value": "address.zip"}), r#""00100""#),
    ] {
        let expected = format!(r#"o {{"total":1.10,"customer":{{"id":7,"found":{expected}}}}}"#);
        assert_eq!(
            evaluate_with_lookups(&graph(&config, false), &message, customer),
            [expected]
        );
    }
}

#[test]
fn miss_follows_on_miss_setting() {
    let message = Message::new("m", r#"{"customer":{"id":7}}"#);
    let nothing = |_: &Value| LookupResult::Nothing;
    let miss_error = "`customers` has no match for the key in `customer.id`";
    for (config, has_miss_edge, expected) in [
        (json!({}), false, r#"o {"customer":{"id":7,"found":null}}"#),
        (
            json!({"on_miss": "default", "default": {"name": "?"}}),
            false,
            r#"o {"customer":{"id":7,"found":{"name":"?"}}}"#,
        ),
        (
            json!({"on_miss": "keep"}),
            false,
            r#"o {"customer":{"id":7}}"#,
        ),
        (json!({"on_miss": "error"}), false, miss_error),
        (
            json!({"on_miss": "error"}),
            true,
            r#"missed {"customer":{"id":7}}"#,
        ),
    ] {
        let graph = graph(&config, has_miss_edge);
        assert_eq!(
            evaluate_with_lookups(&graph, &message, nothing),
            [expected],
            "{config}"
        );
    }
}

#[test]
fn missing_key_skips_lookup_and_invalid_key_fails() {
    let never_called = |key: &Value| -> LookupResult { panic!("unexpected lookup: {key}") };
    let graph = graph(&json!({"on_miss": "keep"}), false);
    for payload in [r#"{"customer":{"id":null}}"#, r#"{"other":1}"#] {
        let message = Message::new("m", payload);
        assert_eq!(
            evaluate_with_lookups(&graph, &message, never_called),
            [format!("o {payload}")]
        );
    }
    let message = Message::new("m", r#"{"customer":{"id":[7]}}"#);
    let expected = "`customer.id` is an array or object, which cannot be used as a lookup key";
    assert_eq!(
        evaluate_with_lookups(&graph, &message, never_called),
        [expected]
    );
    let message = Message::new("m", r#"{"customer":{"id":"x"}}"#);
    let rejected = |_: &Value| LookupResult::Refused("it is no number".to_owned());
    let expected = "cannot look up this key in `customers`: it is no number";
    assert_eq!(
        evaluate_with_lookups(&graph, &message, rejected),
        [expected]
    );
}

#[test]
fn before_image_is_enriched_by_its_own_key() {
    let graph = graph(&json!({"value": "name", "to": "name"}), false);
    let by_id = |key: &Value| LookupResult::Found(json!({"name": format!("of {key}")}));
    let mut message = Message::new("m", r#"{"customer":{"id":2}}"#);
    message.before = Some(r#"{"customer":{"id":1}}"#.into());
    let both = r#"o {"customer":{"id":1},"name":"of 1"}{"customer":{"id":2},"name":"of 2"}"#;
    assert_eq!(evaluate_with_lookups(&graph, &message, by_id), [both]);
    message.operation = Operation::Delete;
    message.payload = hermod_sdk::Payload::absent();
    let before = r#"o {"customer":{"id":1},"name":"of 1"}"#;
    assert_eq!(evaluate_with_lookups(&graph, &message, by_id), [before]);
}

#[test]
fn message_with_pending_lookup_produces_no_output() {
    let graph = graph(&json!({}), false);
    let mut traced = TracedEvaluation::default();
    let message = Message::new("m", r#"{"customer":{"id":7}}"#);
    traced.walk(&graph, message, SinkSet::all(2));
    assert!(traced.out.lookups.has_missing());
    assert_eq!(traced.out.filtered, 0);
    assert!(traced.out.by_sink.iter().all(Vec::is_empty));
    assert_eq!(traced.counts.processed, [1, 1, 0, 0]);
    assert_eq!(traced.out.lookups.take_missing()[0].0, LOOKUP);
}

#[test]
fn reports_config_errors_with_pointers() {
    for (config, pointer) in [
        (json!({"by": ["a", "b"]}), "/nodes/1/config/by"),
        (
            json!({"take": ["a"], "value": "b"}),
            "/nodes/1/config/value",
        ),
        (json!({"on_miss": "default"}), "/nodes/1/config/default"),
        (json!({"default": 1}), "/nodes/1/config/default"),
        (json!({"keys": []}), "/nodes/1/config/keys"),
    ] {
        let mut step_config = json!({"source": "c", "keys": ["id"], "to": "c"});
        for (key, value) in config.as_object().unwrap() {
            step_config[key] = value.clone();
        }
        let nodes = [source(), node("n", "lookup", step_config), sink("o")];
        let compiled = compile(&nodes, &[edge("in", "n"), edge("n", "o")], &["o"]);
        let problems = compiled.err().unwrap();
        let pointers: Vec<_> = problems.iter().map(|problem| &*problem.pointer).collect();
        assert_eq!(pointers, [pointer]);
    }
}
