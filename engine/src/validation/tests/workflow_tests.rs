//! Unit tests embedded in a workflow.

use super::*;
use crate::run_tests;

fn outcomes(tests: &Value) -> Result<Vec<String>, String> {
    let mut bundle = bundle("fake");
    bundle["workflow"]["tests"] = tests.clone();
    bundle["workflow"]["nodes"].as_array_mut().unwrap().push(json!({
        "id": "set", "type": "mapping", "config": {"vrl": ".total = to_float!(.total) * 2\n.at = now()"},
    }));
    let (source, sink) = ("n1", "n2");
    bundle["workflow"]["edges"] = json!([
        {"source_id": source, "target_id": "set"},
        {"source_id": "set", "target_id": sink},
    ]);
    let plan = check(&bundle, &CATALOG)
        .map_err(|problems| problems.to_string())?
        .plan;
    let tests = run_tests(bundle["workflow"].as_object().unwrap(), &plan);
    let tests = tests.map_err(|problems| problems.to_string())?;
    let outcomes = tests.outcomes.iter();
    let summaries =
        outcomes.map(|outcome| format!("{}: {}", outcome.name, outcome.failures.join("; ")));
    Ok(summaries.collect())
}

#[test]
fn reports_differences_from_expected_output() {
    let message = json!({"payload": {"total": 1.5}, "time": "2026-12-21T00:00:00Z"});
    let doubled = json!({"at": "2026-12-21T00:00:00Z", "total": 3});
    let summaries = outcomes(&json!([
        {"name": "doubles", "message": message, "expect": {"out": [doubled]}},
        {"name": "wrong", "message": message, "expect": {"out": [{"total": 3}]}},
        {"name": "none", "message": message, "expect": {"out": []}},
        {"name": "fails", "message": {"payload": {"total": "x"}}, "dead_letter": "to_float"},
        {"name": "unseen", "message": {"payload": {"total": "x"}}, "expect": {"out": []}},
    ]));
    let summaries = summaries.unwrap_or_else(|error| panic!("{error}"));
    let actual = r#"`{"total":3.0,"at":"2026-12-21T00:00:00Z"}`"#;
    assert_eq!(summaries[0], "doubles: ");
    assert_eq!(
        summaries[1],
        format!("wrong: `out` received {actual} instead of `{{\"total\":3}}`")
    );
    assert_eq!(
        summaries[2],
        format!("none: `out` received 1 messages instead of 0, starting with {actual}")
    );
    assert_eq!(summaries[3], "fails: ");
    assert!(
        summaries[4].starts_with("unseen: unexpected dead letter: "),
        "{}",
        summaries[4]
    );
}

#[test]
fn reports_invalid_tests_with_pointers() {
    let error = outcomes(&json!([
        {"name": "a", "message": {"payload": 1}, "expect": {"nowhere": []}},
        {"name": "b", "message": {"paylod": 1}, "expect": {"out": []}},
        {"name": "c", "expect": {"out": []}},
        {"message": {"payload": 1}},
    ]));
    let error = error.unwrap_err();
    for expected in [
        "/workflow/tests/0/expect/nowhere: unknown sink `nowhere`",
        "/workflow/tests/1/message/paylod: unknown key `paylod`. Did you mean `payload`?",
        "/workflow/tests/2: `message` is missing",
        "/workflow/tests/3: `name` is missing",
        "/workflow/tests/3: the test has no expectations",
    ] {
        assert!(error.contains(expected), "{expected} in\n{error}");
    }
}
