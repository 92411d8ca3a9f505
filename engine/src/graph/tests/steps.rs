//! Tests of each step type's output.

use super::*;

fn zeroed_counts(graph: &CompiledGraph) -> TraversalCounts {
    let steps = graph.steps().len();
    TraversalCounts {
        processed: vec![0; steps],
        errors: vec![0; steps],
        passed: vec![0; graph.edges().len()],
    }
}

/// Runs a payload through one step. Returns the output of each branch, or the failure reason.
fn run_step(kind: &str, config: &Value, payload: &Value) -> Result<Vec<String>, String> {
    let edges = |branches: &[&str]| {
        let mut edges = vec![edge("in", "n")];
        let out = branches.iter();
        edges.extend(out.map(|branch| match *branch {
            "" => edge("n", "o"),
            branch => labeled("n", branch, branch),
        }));
        edges
    };
    let graph = match kind {
        "switch" | "router" => {
            let nodes = [
                source(),
                node("n", kind, config.clone()),
                sink("a"),
                sink("default"),
            ];
            compile(&nodes, &edges(&["a", "default"]), &["a", "default"])
        }
        _ => {
            let nodes = [source(), node("n", kind, config.clone()), sink("o")];
            compile(&nodes, &edges(&[""]), &["o"])
        }
    };
    let graph = graph.map_err(|problems| problems.to_string())?;
    let mut out = EvaluationOutput::default();
    let mut counts = zeroed_counts(&graph);
    let message = Message::new("m", payload.to_string());
    graph.enter(
        GraphInput::raw(message),
        SinkSet::all(2),
        &mut out,
        &mut counts,
    );
    if let Some(failure) = out.failures.first() {
        return Err(failure.reason.clone());
    }
    let sinks = out.by_sink.iter().enumerate();
    let outputs = sinks.flat_map(|(sink, messages)| {
        messages.iter().map(move |message| {
            let text = String::from_utf8_lossy(&message.payload.bytes()).into_owned();
            format!("{sink} {} {text}", message.id)
        })
    });
    Ok(outputs.collect())
}

#[test]
fn each_step_type_behaves_as_documented() {
    let order = json!({"id": 1, "customer": {"mail": "jane@example.com"}, "items": [{"sku": "a"}, {"sku": "b"}], "total": "1.234,50"});
    for (kind, config, expected) in [
        (
            "rename",
            json!({"fields": {"id": "customer.id", "items": "lines"}}),
            r#"0 m {"customer":{"mail":"jane@example.com","id":1},"total":"1.234,50","lines":[{"sku":"a"},{"sku":"b"}]}"#,
        ),
        (
            "drop_fields",
            json!({"fields": ["customer", "items.*.sku", "total"]}),
            r#"0 m {"id":1,"items":[{},{}]}"#,
        ),
        (
            "drop_fields",
            json!({"only": ["customer.mail", "nothing"]}),
            r#"0 m {"customer":{"mail":"jane@example.com"}}"#,
        ),
        (
            "convert",
            json!({"fields": ["total"], "to": "number"}),
            r#"0 m {"id":1,"customer":{"mail":"jane@example.com"},"items":[{"sku":"a"},{"sku":"b"}],"total":1234.50}"#,
        ),
        (
            "mask",
            json!({"names": ["*MAIL*"], "way": "email"}),
            r#"0 m {"id":1,"customer":{"mail":"j***@example.com"},"items":[{"sku":"a"},{"sku":"b"}],"total":"1.234,50"}"#,
        ),
        (
            "foreach",
            json!({"field": "items"}),
            "0 m/0 {\"sku\":\"a\"}\n0 m/1 {\"sku\":\"b\"}",
        ),
        ("foreach", json!({"field": "nothing"}), ""),
        (
            "mapping",
            json!({"vrl": ". = {\"n\": length(array!(.items))}"}),
            r#"0 m {"n":2}"#,
        ),
        (
            "unpivot",
            json!({"field": "customer"}),
            r#"0 m {"id":1,"customer":[{"name":"mail","value":"jane@example.com"}],"items":[{"sku":"a"},{"sku":"b"}],"total":"1.234,50"}"#,
        ),
        ("sample", json!({"percent": 0}), ""),
        ("filter", json!({"vrl": ".id == 2"}), ""),
    ] {
        let out = run_step(kind, &config, &order).unwrap_or_else(|error| panic!("{kind}: {error}"));
        assert_eq!(out.join("\n"), expected, "{kind} {config}");
    }
    let pivoted = run_step(
        "pivot",
        &json!({"field": "a"}),
        &json!({"a": [{"name": "x", "value": 1.10}]}),
    );
    assert_eq!(pivoted.unwrap(), [r#"0 m {"a":{"x":1.1}}"#]);
    let requires_vat = json!({"schema": {"required": ["vat"]}});
    let error = run_step("validate", &requires_vat, &order).unwrap_err();
    assert!(error.contains("vat"), "{error}");
}

#[test]
fn routes_to_first_matching_rule_or_default() {
    let order = json!({"id": 1, "items": [{"sku": "a"}, {"sku": "b"}], "total": "1.234,50"});
    for (kind, config) in [
        (
            "switch",
            json!({"field": "id", "cases": [{"label": "a", "value": 1}]}),
        ),
        (
            "switch",
            json!({"vrl": ".items[1].sku", "cases": [{"label": "a", "value": "b"}]}),
        ),
        (
            "router",
            json!({"rules": [{"label": "a", "field": "total", "operator": ">", "value": 1000}]}),
        ),
        (
            "router",
            json!({"rules": [{"label": "a", "vrl": "exists(.items)"}]}),
        ),
    ] {
        let out = run_step(kind, &config, &order).unwrap_or_else(|error| panic!("{kind}: {error}"));
        assert!(
            out.len() == 1 && out[0].starts_with("0 "),
            "{config}: {out:?}"
        );
        let out = run_step(kind, &config, &json!({"id": 2, "total": 1})).unwrap();
        assert!(
            out.len() == 1 && out[0].starts_with("1 "),
            "{config}: {out:?}"
        );
    }
}

#[test]
fn foreach_on_delete_emits_delete_per_element_or_fails_with_reason() {
    let graph = single_step_graph("foreach", json!({"field": "items"}));
    let mut delete = Message::new("m", "").with_operation(Operation::Delete);
    delete.before = Some(r#"{"items":[{"sku":"a"},{"sku":"b"}]}"#.into());
    let traced = evaluate(&graph, delete.clone(), 1);
    let images = traced.by_sink[0].iter().map(|message| {
        (
            message.operation,
            message.payload.size(),
            message.before.clone(),
        )
    });
    let expected = |sku: &str| {
        (
            Operation::Delete,
            0,
            Some(format!("{{\"sku\":\"{sku}\"}}").into()),
        )
    };
    assert_eq!(images.collect::<Vec<_>>(), [expected("a"), expected("b")]);
    delete.before = Some(r#"{"id":1}"#.into());
    let traced = evaluate(&graph, delete, 1);
    assert!(
        traced.by_sink[0].is_empty()
            && traced.failures[0]
                .reason
                .contains("does not provide the previous value")
    );
}

#[test]
fn translates_go_hermod_keywords_but_not_field_names() {
    let payload = json!({"string": "5", "pii": "secret"});
    let config = json!({"transType": "data_conversion", "field": "string", "targetType": "int"});
    let out = run_step("transformation", &config, &payload).unwrap();
    assert_eq!(out, [r#"0 m {"string":5,"pii":"secret"}"#]);
    let config = json!({"transType": "mask", "field": "pii", "maskType": "all"});
    let out = run_step("transformation", &config, &payload).unwrap();
    assert_eq!(out, [r#"0 m {"string":"5","pii":"***"}"#]);
}

#[test]
fn every_step_type_accepts_its_own_example() {
    let is_built_in = |kind: &str| cfg!(feature = "lua") || kind != "lua";
    let infos = node_types().into_iter();
    for info in infos.filter(|info| is_built_in(info.kind)) {
        let mut report = ValidationReport::default();
        let document = StepDocument {
            id: "n".to_owned(),
            kind: info.kind.to_owned(),
            ref_id: String::new(),
            config: info.example.as_object().unwrap().clone(),
        };
        let parsed = step::read(&document, GraphTarget::Anywhere, "/n", &mut report);
        assert!(parsed.is_some(), "{}: {}", info.kind, report.problems);
    }
}

#[test]
fn failed_message_takes_error_branch() {
    let check = |on_error: Option<&str>, edges: &[Value]| {
        let mut config = json!({"fields": ["id"], "to": "integer"});
        if let Some(on_error) = on_error {
            config["on_error"] = on_error.into();
        }
        let nodes = [source(), node("n", "convert", config), sink("a"), sink("b")];
        let graph = compile(&nodes, edges, &["a", "b"]).unwrap_or_else(|error| panic!("{error}"));
        let (mut out, mut counts) = (EvaluationOutput::default(), zeroed_counts(&graph));
        let message = Message::new("m", r#"{"id":"x"}"#);
        graph.enter(
            GraphInput::raw(message),
            SinkSet::all(2),
            &mut out,
            &mut counts,
        );
        let annotations = out.by_sink.iter().map(|messages| {
            let message = messages.first()?;
            assert_eq!(message.payload.bytes(), r#"{"id":"x"}"#);
            Some(format!(
                "{} {}",
                message.metadata.get("error_node")?,
                message.metadata.get("error")?
            ))
        });
        (
            annotations.collect::<Vec<_>>(),
            out.failures.len(),
            counts.errors[1],
        )
    };
    let reason = Some("n `id` is a string that cannot be converted to integer".to_owned());
    let with_error_edge = [edge("in", "n"), edge("n", "a"), labeled("n", "b", "error")];
    assert_eq!(
        check(None, &with_error_edge),
        (vec![None, reason.clone()], 0, 1)
    );
    let without_error_edge = [edge("in", "n"), edge("n", "a"), edge("n", "b")];
    assert_eq!(check(None, &without_error_edge), (vec![None, None], 1, 1));
    assert_eq!(
        check(Some("drop"), &without_error_edge),
        (vec![None, None], 0, 1)
    );
    assert_eq!(
        check(Some("continue"), &without_error_edge),
        (vec![reason.clone(), reason], 0, 1)
    );
}

#[test]
fn i9_chained_steps_bound_message_expansion() {
    let foreach = |id, field| node(id, "foreach", json!({"field": field, "keep_rest": true}));
    let nodes = [source(), foreach("x", "a"), foreach("y", "b"), sink("o")];
    let edges = [edge("in", "x"), edge("x", "y"), edge("y", "o")];
    let graph = compile(&nodes, &edges, &["o"]).unwrap();
    // Each step stays below its own 32 MiB limit, but together they would produce 200 MB.
    let payload = json!({"a": vec![0; 20], "b": vec![0; 20], "text": "x".repeat(500_000)});
    let out = evaluate(&graph, Message::new("m", payload), 1);
    assert!(out.by_sink[0].len() < 300, "{}", out.by_sink[0].len());
    assert_eq!(out.failures.len(), 1);
    assert!(out.failures[0].reason.contains("expand the message"));
}
