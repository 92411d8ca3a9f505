//! Lookup steps, which query one of the document's sources.

use hermod_sdk::LookupResult;

use super::*;
use crate::{run_tests, validation::trace};

pub(super) struct UnreachableLookup;

#[async_trait]
impl Lookup for UnreachableLookup {
    async fn find(&self, _: &[Vec<Value>]) -> Result<Vec<LookupResult>, ConnectorError> {
        unreachable!("validation performs no lookups")
    }
}

fn lookup_bundle(config: &Value) -> Value {
    let mut step_config =
        json!({"source": "customers", "keys": ["id"], "take": ["name"], "to": "customer"});
    for (key, value) in config.as_object().unwrap() {
        step_config[key] = value.clone();
    }
    let mut bundle = bundle("fake");
    let nodes = bundle["workflow"]["nodes"].as_array_mut().unwrap();
    nodes.push(json!({"id": "who", "type": "lookup", "config": step_config}));
    bundle["workflow"]["edges"] = json!([
        {"source_id": "n1", "target_id": "who"},
        {"source_id": "who", "target_id": "n2"},
    ]);
    let sources = bundle["sources"].as_array_mut().unwrap();
    sources.push(json!({"id": "customers", "type": "fake", "config": {"path": "x"}}));
    sources.push(json!({"id": "pushed", "type": "webhook", "config": {"path": "x"}}));
    bundle
}

#[test]
fn lookup_source_is_in_plan_and_receives_no_messages() {
    let bundle = lookup_bundle(&json!({}));
    let checked = check(&bundle, &CATALOG).unwrap_or_else(|problems| panic!("{problems}"));
    let warnings: Vec<_> = checked
        .warnings
        .iter()
        .map(|warning| &*warning.message)
        .collect();
    let unused_warning = "source `pushed` is not used by any step";
    assert!(warnings.contains(&unused_warning), "{warnings:?}");
    assert!(!warnings.iter().any(|warning| warning.contains("customers")));
    let plan = checked.plan;
    assert_eq!(plan.written().count() + 1, plan.sinks.len());
    let typed = ExecutionPlan::from(plan.clone());
    assert_eq!(&*typed.lookup_sources[0].id, "customers");
    assert_eq!(plan.written().count(), typed.sinks.len());
}

#[test]
fn rejects_invalid_lookup_with_pointer() {
    for (config, pointer, message) in [
        (
            json!({"source": "no"}),
            "source",
            "source `no` does not exist",
        ),
        (
            json!({"source": "pushed"}),
            "source",
            "source `pushed` is a push source and does not support lookups",
        ),
        (json!({"path": "/x"}), "path", "has no effect here"),
    ] {
        let problems = check(&lookup_bundle(&config), &CATALOG).err().unwrap();
        let problem = problems.iter().next().unwrap();
        let pointer = format!("/workflow/nodes/2/config/{pointer}");
        assert_eq!((&problem.pointer, &*problem.message), (&pointer, message));
    }
}

#[test]
fn workflow_tests_use_stubbed_answers_instead_of_querying() {
    let mut bundle = lookup_bundle(&json!({}));
    let answers = json!({"who": [{"key": 7, "answer": {"name": "Ann", "vat": 1}}, {"key": 8}]});
    let message = |id: u32| json!({"payload": {"id": id}});
    let expect = |id: u32, customer: Value| json!({"out": [{"id": id, "customer": customer}]});
    bundle["workflow"]["tests"] = json!([
        {"name": "found", "message": message(7), "answers": answers, "expect": expect(7, json!({"name": "Ann"}))},
        {"name": "nothing", "message": message(8), "answers": answers, "expect": expect(8, json!(null))},
        {"name": "unsaid", "message": message(9), "answers": answers, "expect": expect(9, json!(null))},
    ]);
    let plan = check(&bundle, &CATALOG).unwrap_or_else(|problems| panic!("{problems}"));
    let workflow = bundle["workflow"].as_object().unwrap();
    let tests = run_tests(workflow, &plan.plan).unwrap_or_else(|problems| panic!("{problems}"));
    let failures: Vec<_> = tests
        .outcomes
        .iter()
        .map(|item| item.failures.join("; "))
        .collect();
    assert_eq!(failures[..2], ["", ""]);
    let reason = "no lookup result for `9`: sources are not queried here. Provide the result under `answers` in the test";
    assert!(failures[2].contains(reason), "{}", failures[2]);

    let message = Message::new("m", r#"{"id":7}"#);
    let trace = trace(&bundle["workflow"], message).unwrap_or_else(|problems| panic!("{problems}"));
    let out = &trace.steps[1].outputs[0].message.message.payload;
    assert_eq!(*out.bytes(), *br#"{"id":7,"customer":{"name":"Ann"}}"#);

    bundle["workflow"]["tests"] = json!([
        {"name": "a", "message": {"payload": {}}, "answers": {"n2": []}, "expect": {"out": []}},
        {"name": "b", "message": {"payload": {}}, "answers": {"who": [{}]}, "expect": {"out": []}},
    ]);
    let workflow = bundle["workflow"].as_object().unwrap();
    let problems = run_tests(workflow, &plan.plan).err().unwrap();
    let pointers: Vec<_> = problems.iter().map(|item| &*item.pointer).collect();
    let expected_pointers = [
        "/workflow/tests/0/answers/n2",
        "/workflow/tests/1/answers/who/0",
    ];
    assert_eq!(pointers, expected_pointers);
}
