//! What each type of node makes of a message.

use super::*;

fn way(graph: &Graph) -> Way {
    let nodes = graph.nodes().len();
    Way {
        processed: vec![0; nodes],
        errors: vec![0; nodes],
        passed: vec![0; graph.edges().len()],
    }
}

/// Runs a payload through one node; returns what comes out by branch, or why it failed.
fn made(kind: &str, config: &Value, payload: &Value) -> Result<Vec<String>, String> {
    let edges = |branches: &[&str]| {
        let mut edges = vec![edge("in", "n")];
        let out = branches.iter();
        edges.extend(out.map(|branch| match *branch {
            "" => edge("n", "o"),
            branch => labelled("n", branch, branch),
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
    let mut out = Evaluated::default();
    let mut way = way(&graph);
    let message = Message::new("m", payload.to_string());
    graph.enter((message, true), SinkSet::all(2), &mut out, &mut way);
    if let Some(failure) = out.failures.first() {
        return Err(failure.reason.clone());
    }
    let sinks = out.to.iter().enumerate();
    let all = sinks.flat_map(|(sink, messages)| {
        messages.iter().map(move |message| {
            let text = String::from_utf8_lossy(&message.payload.bytes()).into_owned();
            format!("{sink} {} {text}", message.id)
        })
    });
    Ok(all.collect())
}

#[test]
fn each_type_of_node_does_what_its_page_says() {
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
        let out = made(kind, &config, &order).unwrap_or_else(|error| panic!("{kind}: {error}"));
        assert_eq!(out.join("\n"), expected, "{kind} {config}");
    }
    let pivoted = made(
        "pivot",
        &json!({"field": "a"}),
        &json!({"a": [{"name": "x", "value": 1.10}]}),
    );
    assert_eq!(pivoted.unwrap(), [r#"0 m {"a":{"x":1.1}}"#]);
    let missing = json!({"schema": {"required": ["vat"]}});
    let error = made("validate", &missing, &order).unwrap_err();
    assert!(error.contains("vat"), "{error}");
}

#[test]
fn messages_take_the_way_of_the_first_rule_that_holds_or_the_default() {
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
        let out = made(kind, &config, &order).unwrap_or_else(|error| panic!("{kind}: {error}"));
        assert!(
            out.len() == 1 && out[0].starts_with("0 "),
            "{config}: {out:?}"
        );
        let out = made(kind, &config, &json!({"id": 2, "total": 1})).unwrap();
        assert!(
            out.len() == 1 && out[0].starts_with("1 "),
            "{config}: {out:?}"
        );
    }
}

#[test]
fn each_element_of_a_deleted_document_is_deleted_or_it_is_said_why_not() {
    let graph = through("foreach", json!({"field": "items"}));
    let mut delete = Message::new("m", "").with_operation(Operation::Delete);
    delete.before = Some(r#"{"items":[{"sku":"a"},{"sku":"b"}]}"#.into());
    let walked = evaluate(&graph, delete.clone(), 1);
    let images = walked.to[0]
        .iter()
        .map(|one| (one.operation, one.payload.size(), one.before.clone()));
    let expected = |sku: &str| {
        (
            Operation::Delete,
            0,
            Some(format!("{{\"sku\":\"{sku}\"}}").into()),
        )
    };
    assert_eq!(images.collect::<Vec<_>>(), [expected("a"), expected("b")]);
    delete.before = Some(r#"{"id":1}"#.into());
    let walked = evaluate(&graph, delete, 1);
    assert!(walked.to[0].is_empty() && walked.failures[0].reason.contains("does not tell"));
}

#[test]
fn words_of_the_go_hermod_are_read_and_names_of_fields_are_left_alone() {
    let payload = json!({"string": "5", "pii": "secret"});
    let config = json!({"transType": "data_conversion", "field": "string", "targetType": "int"});
    let out = made("transformation", &config, &payload).unwrap();
    assert_eq!(out, [r#"0 m {"string":5,"pii":"secret"}"#]);
    let config = json!({"transType": "mask", "field": "pii", "maskType": "all"});
    let out = made("transformation", &config, &payload).unwrap();
    assert_eq!(out, [r#"0 m {"string":"5","pii":"***"}"#]);
}

#[test]
fn every_type_that_describes_itself_takes_its_example() {
    let is_built_in = |kind: &str| cfg!(feature = "lua") || kind != "lua";
    let infos = node_types().into_iter();
    for info in infos.filter(|info| is_built_in(info.kind)) {
        let mut report = Report::default();
        let document = NodeDocument {
            id: "n".to_owned(),
            kind: info.kind.to_owned(),
            ref_id: String::new(),
            config: info.example.as_object().unwrap().clone(),
        };
        let read = node::read(&document, Goal::Anywhere, "/n", &mut report);
        assert!(read.is_some(), "{}: {}", info.kind, report.problems);
    }
}

#[test]
fn a_message_on_which_a_node_fails_takes_the_branch_error() {
    let check = |on_error: Option<&str>, edges: &[Value]| {
        let mut config = json!({"fields": ["id"], "to": "integer"});
        if let Some(on_error) = on_error {
            config["on_error"] = on_error.into();
        }
        let nodes = [source(), node("n", "convert", config), sink("a"), sink("b")];
        let graph = compile(&nodes, edges, &["a", "b"]).unwrap_or_else(|error| panic!("{error}"));
        let (mut out, mut way) = (Evaluated::default(), way(&graph));
        let message = Message::new("m", r#"{"id":"x"}"#);
        graph.enter((message, true), SinkSet::all(2), &mut out, &mut way);
        let marks = out.to.iter().map(|to| {
            let message = to.first()?;
            assert_eq!(message.payload.bytes(), r#"{"id":"x"}"#);
            Some(format!(
                "{} {}",
                message.metadata.get("error_node")?,
                message.metadata.get("error")?
            ))
        });
        (marks.collect::<Vec<_>>(), out.failures.len(), way.errors[1])
    };
    let reason = Some("n `id` is a text that cannot be read as integer".to_owned());
    let led = [edge("in", "n"), edge("n", "a"), labelled("n", "b", "error")];
    assert_eq!(check(None, &led), (vec![None, reason.clone()], 0, 1));
    let plain = [edge("in", "n"), edge("n", "a"), edge("n", "b")];
    assert_eq!(check(None, &plain), (vec![None, None], 1, 1));
    assert_eq!(check(Some("drop"), &plain), (vec![None, None], 0, 1));
    assert_eq!(
        check(Some("continue"), &plain),
        (vec![reason.clone(), reason], 0, 1)
    );
}

#[test]
fn i9_chained_steps_do_not_multiply_a_message_without_bound() {
    let foreach = |id, field| node(id, "foreach", json!({"field": field, "keep_rest": true}));
    let nodes = [source(), foreach("x", "a"), foreach("y", "b"), sink("o")];
    let edges = [edge("in", "x"), edge("x", "y"), edge("y", "o")];
    let graph = compile(&nodes, &edges, &["o"]).unwrap();
    // Each step stays below its own limit of 32 MiB; together they would make 200 MB.
    let payload = json!({"a": vec![0; 20], "b": vec![0; 20], "text": "x".repeat(500_000)});
    let out = evaluate(&graph, Message::new("m", payload), 1);
    assert!(out.to[0].len() < 300, "{}", out.to[0].len());
    assert_eq!(out.failures.len(), 1);
    assert!(out.failures[0].reason.contains("multiply the message"));
}
