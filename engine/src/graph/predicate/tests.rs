use hermod_sdk::{MessageMetadata, Operation};
use proptest::prelude::*;

use super::*;

fn parse_predicate(config: &Value) -> Result<MessagePredicate, String> {
    let mut report = ValidationReport::default();
    let map = config.as_object().unwrap();
    let mut section = DocumentSection::from_map(map, "");
    let parsed = MessagePredicate::read(&mut section, &mut report);
    section.check_unread_keys(&UnparsedKeys::NONE, &mut report);
    match parsed {
        Some((predicate, _)) if report.problems.is_empty() => Ok(predicate),
        _ => Err(report.problems.to_string()),
    }
}

fn is_match(message: &Message, field: &str, operator: &str, value: &Value) -> bool {
    let config = json!({"field": field, "operator": operator, "value": value});
    let predicate =
        parse_predicate(&config).unwrap_or_else(|problems| panic!("{config}: {problems}"));
    predicate.matches(&mut message.clone()).unwrap()
}

#[test]
fn operators_match_comparison_table() {
    let payload = r#"{"n": 9007199254740993, "price": 0.10, "huge": 1e400, "t": "2026-01-02", "zip": "01234",
        "digits": "100.0", "word": "many", "flag": true, "none": null, "list": [1, "a"], "deep": {"x": {"y": 1}}}"#;
    let message = Message::new("m", payload);
    for (field, operator, value, expected) in [
        // Numbers compare exactly, whether the operand is a number or a numeric string.
        ("n", "=", json!("9007199254740993"), true),
        ("word", "Contains", json!("any"), true),
        ("n", "=", json!("9007199254740992"), false),
        ("n", "=", json!(9_007_199_254_740_993_u64), true),
        ("n", ">", json!("9007199254740992"), true),
        ("n", "<=", json!("9007199254740993.0"), true),
        ("price", "=", json!("0.1"), true),
        ("price", "<", json!("0.10000000000000000000000001"), true),
        ("huge", ">", json!("1e399"), true),
        ("huge", "<", json!("1e401"), true),
        ("n", ">", json!("word"), false),
        ("n", "<=", json!("word"), false),
        // Strings compare character by character, so leading zeros matter.
        ("zip", "=", json!("1234"), false),
        ("zip", "=", json!("01234"), true),
        ("zip", "=", json!(1234), true),
        ("digits", "=", json!("100"), false),
        ("digits", "=", json!(100), true),
        // Strings are ordered numerically if the operand is a number, and lexicographically
        // otherwise.
        ("digits", ">", json!("9"), true),
        ("digits", ">=", json!("100"), true),
        ("word", ">", json!("9"), false),
        ("word", "<=", json!("9"), false),
        ("t", ">", json!("2026-01-01"), true),
        ("t", "<", json!("2026-01-03"), true),
        // Booleans and null equal themselves and their string forms.
        ("flag", "=", json!(true), true),
        ("flag", "=", json!("true"), true),
        ("flag", "=", json!("false"), false),
        ("flag", ">", json!("0"), false),
        ("none", "=", json!(null), true),
        ("none", "=", json!(""), false),
        ("none", "!=", json!(null), false),
        ("deep", "=", json!("x"), false),
        // Containment and regular expressions.
        ("word", "contains", json!("an"), true),
        ("n", "contains", json!("0993"), true),
        ("list", "contains", json!("a"), true),
        ("list", "contains", json!("1.0"), true),
        ("list", "contains", json!("b"), false),
        ("deep", "contains", json!("x"), true),
        ("deep", "contains", json!("y"), false),
        ("none", "contains", json!("ul"), false),
        ("t", "regex", json!("^2026-"), true),
        ("t", "not_regex", json!("^2026-"), false),
        ("n", "regex", json!("^9007"), true),
        ("none", "regex", json!("null"), false),
        // Existence: a null field exists.
        ("none", "exists", json!(null), true),
        ("gone", "exists", json!(null), false),
        ("gone", "not_exists", json!(null), true),
        // Paths.
        ("deep.x.y", "=", json!("1"), true),
        ("list.1", "=", json!("a"), true),
        ("list.9", "exists", json!(null), false),
        ("word.x", "exists", json!(null), false),
    ] {
        let actual = is_match(&message, field, operator, &value);
        assert_eq!(actual, expected, "{field} {operator} {value}");
    }
}

#[test]
fn numeric_strings_compare_in_localized_formats() {
    let evaluate = |text: &str, condition: &Value, decimal_comma: Option<&str>| {
        let mut message = Message::new("m", json!({ "total": text }).to_string());
        if let Some(decimal_comma) = decimal_comma {
            message
                .metadata
                .set(MessageMetadata::DECIMAL_COMMA, decimal_comma);
        }
        let evaluate = parse_predicate(condition).unwrap().matches(&mut message);
        evaluate.map_err(|error| error.reason)
    };
    let at_least = |value: Value| json!({"field": "total", "operator": ">=", "value": value});
    for text in [
        "1.234,56", "250,5", "1000", "1 234,56", "1'234.56", "€ 100", "1,23E+2",
    ] {
        assert_eq!(
            evaluate(text, &at_least(json!("100")), None),
            Ok(true),
            "{text}"
        );
        assert_eq!(
            evaluate(text, &at_least(json!(100)), None),
            Ok(true),
            "{text}"
        );
        assert_eq!(
            evaluate(text, &at_least(json!("99,5")), None),
            Ok(true),
            "{text}"
        );
        assert_eq!(
            evaluate(text, &at_least(json!("1.000.000,0")), None),
            Ok(false),
            "{text}"
        );
    }
    assert_eq!(evaluate("-5,5", &at_least(json!("100")), None), Ok(false));
    let equal = json!({"field": "total", "operator": "=", "value": 1234.5});
    assert_eq!(evaluate("1.234,50", &equal, None), Ok(true));
    // A comma before three digits is ambiguous. That is an error only if the two interpretations
    // give different results.
    assert_eq!(evaluate("1,234", &at_least(json!("1")), None), Ok(true));
    let ambiguous = evaluate("1,234", &at_least(json!("100")), None).unwrap_err();
    assert!(
        ambiguous.starts_with("the number in `total` is ambiguous"),
        "{ambiguous}"
    );
    assert!(!ambiguous.contains("1,234"));
    // Metadata from the source resolves the ambiguity, and the condition's `decimal` key overrides
    // it.
    for (text, decimal_comma, key, expected) in [
        ("1,234", Some("true"), None, false),
        ("1,234", Some("false"), None, true),
        ("1.234", Some("true"), None, true),
        ("1.234", None, None, false),
        ("1.234", None, Some("comma"), true),
        ("1,234", Some("false"), Some("comma"), false),
    ] {
        let mut condition = at_least(json!("100"));
        if let Some(key) = key {
            condition["decimal"] = key.into();
        }
        assert_eq!(
            evaluate(text, &condition, decimal_comma),
            Ok(expected),
            "{text} {decimal_comma:?} {key:?}"
        );
    }
}

#[test]
fn recognizes_spreadsheet_style_booleans() {
    let message = Message::new("m", r#"{"a": "TRUE", "b": " False"}"#);
    assert!(
        is_match(&message, "a", "=", &json!(true)) && is_match(&message, "b", "=", &json!(false))
    );
    assert!(
        !is_match(&message, "a", "=", &json!("true")),
        "strings are compared exactly"
    );
}

#[test]
fn missing_field_matches_only_negated_operators() {
    let message = Message::new("m", "{}");
    for (operator, expected) in [
        ("=", false),
        (">", false),
        (">=", false),
        ("<", false),
        ("<=", false),
        ("contains", false),
        ("regex", false),
        ("exists", false),
        ("!=", true),
        ("not_contains", true),
        ("not_regex", true),
        ("not_exists", true),
    ] {
        assert_eq!(
            is_match(&message, "gone", operator, &json!("")),
            expected,
            "{operator}"
        );
    }
}

#[test]
fn envelope_fields_are_read_without_parsing_payload() {
    let mut message = Message::new("m-1", vec![0xff, 0x00])
        .with_operation(Operation::Update)
        .with_table("orders")
        .with_key("k");
    message.metadata.set("tenant", "a");
    for (field, operator, value, expected) in [
        ("@id", "=", "m-1", true),
        ("@operation", "=", "update", true),
        ("@operation", "!=", "delete", true),
        ("@table", "regex", "^ord", true),
        ("@schema", "exists", "", false),
        ("@database", "!=", "x", true),
        ("@key", "=", "k", true),
        ("@metadata.tenant", "=", "a", true),
        ("@metadata.other", "exists", "", false),
    ] {
        assert_eq!(
            is_match(&message, field, operator, &json!(value)),
            expected,
            "{field} {operator}"
        );
    }
    let binary = Message::new("m", "{}").with_key(vec![0xff]);
    assert!(!is_match(&binary, "@key", "exists", &json!(null)));
    assert!(
        !parse_predicate(&json!({"field": "@table", "operator": "exists"}))
            .unwrap()
            .reads_payload()
    );
}

#[test]
fn go_path_prefix_is_stripped_unless_payload_has_that_key() {
    let flat = Message::new("m", r#"{"total": 5}"#);
    for field in ["total", "after.total", "payload.total", "source.total"] {
        assert!(is_match(&flat, field, "=", &json!("5")), "{field}");
    }
    let nested = Message::new("m", r#"{"total": 5, "after": {"id": 1}}"#);
    assert!(is_match(&nested, "after.id", "=", &json!("1")));
    assert!(!is_match(&nested, "after.total", "exists", &json!(null)));
    let envelope_like_key = Message::new("m", r#"{"@id": "own"}"#);
    assert!(is_match(
        &envelope_like_key,
        "payload.@id",
        "=",
        &json!("own")
    ));
}

#[test]
fn delete_is_matched_against_before_image() {
    let mut deleted = Message::new("m", "").with_operation(Operation::Delete);
    assert!(!is_match(&deleted, "tenant", "=", &json!("a")));
    deleted.before = Some(bytes::Bytes::from_static(br#"{"tenant": "a"}"#));
    assert!(is_match(&deleted, "tenant", "=", &json!("a")));
    let predicate = parse_predicate(&json!({"field": "tenant", "operator": "exists"})).unwrap();
    deleted.before = Some(bytes::Bytes::from_static(b"{"));
    let error = predicate.matches(&mut deleted).unwrap_err();
    assert_eq!(error.reason, "before image is not JSON (line 1, column 1)");
}

#[test]
fn non_json_payload_is_an_error_not_a_mismatch() {
    let predicate = parse_predicate(&json!({"field": "a", "operator": "not_exists"})).unwrap();
    let error = predicate
        .matches(&mut Message::new("m", "secret text"))
        .unwrap_err();
    assert_eq!(error.reason, "payload is not JSON (line 1, column 1)");
}

#[test]
fn conditions_are_anded_and_accept_json_string() {
    let list = json!([
        {"field": "a", "operator": ">", "value": "1"},
        {"field": "a", "operator": "<", "value": "3"}]);
    for conditions in [list.clone(), Value::String(list.to_string())] {
        let predicate = parse_predicate(&json!({"conditions": conditions})).unwrap();
        for (payload, expected) in [
            (r#"{"a":2}"#, true),
            (r#"{"a":1}"#, false),
            (r#"{"a":3}"#, false),
        ] {
            assert_eq!(
                predicate.matches(&mut Message::new("m", payload)).unwrap(),
                expected
            );
        }
    }
}

#[test]
#[expect(clippy::too_many_lines, reason = "a table of cases")]
fn reports_each_config_error_with_its_pointer() {
    let long = "(a|b)".repeat(20_000);
    for (config, expected) in [
        (json!({}), "/: `field` is missing\n/: `operator` is missing"),
        (
            json!({"field": "a", "operator": "="}),
            "/value: `value` is missing; operator `=` requires one",
        ),
        (
            json!({"field": "a", "operator": "not_contain", "value": 1}),
            "/operator: unknown operator `not_contain` (did you mean `not_contains`?); valid operators are `=`, ",
        ),
        (
            json!({"field": "a", "operator": "like", "value": 1}),
            "/operator: unknown operator `like`; valid operators are `=`, ",
        ),
        (
            json!({"field": "a", "operator": "=", "value": [1]}),
            "/value: must be a string, number, boolean or null",
        ),
        (
            json!({"field": "a", "operator": ">", "value": true}),
            "/value: `>` requires a number or a string",
        ),
        (
            json!({"field": "a", "operator": "regex", "value": "a("}),
            "/value: is not a valid regular expression: unclosed group",
        ),
        (
            json!({"field": "a", "operator": "regex", "value": long}),
            "/value: is not a valid regular expression: Compiled regex exceeds size limit",
        ),
        (
            json!({"field": "@tabel", "operator": "exists"}),
            "/field: unknown message field `@tabel`; valid fields are `@id`, ",
        ),
        (
            json!({"field": "@metadata.", "operator": "exists"}),
            "/field: unknown message field `@metadata.`",
        ),
        (
            json!({"field": "@operation", "operator": "=", "value": "insert"}),
            "/value: unknown operation `insert`; valid operations are `event`, `create`, ",
        ),
        (
            json!({"field": 1, "operator": "exists"}),
            "/field: must be a string",
        ),
        (
            json!({"field": "a", "operator": ">", "value": 1, "decimal": "komma"}),
            "/decimal: `komma` is not one of `comma`, `point`",
        ),
        (
            json!({"conditions": []}),
            "/conditions: at least one condition is required",
        ),
        (
            json!({"conditions": "nonsense"}),
            "/conditions: must be an array of conditions",
        ),
        (
            json!({"conditions": {"a": 1}}),
            "/conditions: must be an array of conditions",
        ),
        (
            json!({"conditions": [1]}),
            "/conditions/0: must be an object",
        ),
        (
            json!({"conditions": [{"field": "a", "operator": "exists", "valeu": 1}]}),
            "/conditions/0/valeu: unknown key `valeu`. Did you mean `value`?",
        ),
        (
            json!({"conditions": [{"field": "a", "operator": "exists"}], "value": 1}),
            "/value: cannot be combined with `conditions`",
        ),
    ] {
        let problems = parse_predicate(&config)
            .err()
            .unwrap_or_else(|| panic!("{config} was accepted"));
        assert!(
            problems.starts_with(expected),
            "{config}:\n{problems}\ninstead of\n{expected}"
        );
    }
}

proptest! {
    #[test]
    fn integers_compare_numerically_in_any_representation(a: i128, b: i128) {
        let (number, text) = (format!(r#"{{"a":{a}}}"#), format!(r#"{{"a":"{a}"}}"#));
        for (payload, as_text) in [(number, false), (text, true)] {
            let message = Message::new("m", payload);
            let wanted = json!(b.to_string());
            for (operator, expected) in [(">", a > b), (">=", a >= b), ("<", a < b), ("<=", a <= b)] {
                prop_assert_eq!(is_match(&message, "a", operator, &wanted), expected);
            }
            prop_assert_eq!(is_match(&message, "a", "=", &wanted), a == b, "as text: {}", as_text);
        }
    }

    #[test]
    fn negated_operators_are_exact_complements(payload in "\\{\"a\":(null|true|-?[1-9][0-9]{0,30}(\\.[0-9]{1,30})?|\"[a-z0-9]{0,3}\"|\\[1\\]|\\{\\})\\}|\\{\\}", value in "[a-z0-9]{0,2}|null|true") {
        let message = Message::new("m", payload);
        for (one, other) in [("=", "!="), ("contains", "not_contains"), ("regex", "not_regex"), ("exists", "not_exists")] {
            let value = json!(value);
            prop_assert_ne!(is_match(&message, "a", one, &value), is_match(&message, "a", other, &value));
        }
    }
}
