use hermod_sdk::{PushRejectionKind, SourceEntry, validate};

use super::*;

const JSON: (&str, &str) = ("content-type", "application/json");

fn open(config: &Value) -> GraphqlSource {
    let config =
        validate::<GraphqlConfig>(&SourceEntry::push::<GraphqlSource>().schema(), config).unwrap();
    GraphqlSource::open(config).unwrap()
}

fn post(
    source: &GraphqlSource,
    pairs: &[(&'static str, &str)],
    body: &str,
) -> Result<Message, PushRejection> {
    let parse = |(name, value): &(&'static str, &str)| {
        (http::HeaderName::from_static(name), value.parse().unwrap())
    };
    let headers: HeaderMap = pairs.iter().map(parse).collect();
    let request = PushRequest {
        method: &Method::POST,
        path: "orders",
        query: "",
        headers: &headers,
    };
    let mut messages = source.accept(&request, Bytes::copy_from_slice(body.as_bytes()))?;
    assert_eq!(messages.len(), 1);
    Ok(messages.remove(0))
}

#[test]
fn body_becomes_payload_with_query_and_variables_fields() {
    let source = open(&json!({"path": "/api/graphql/orders/", "key_field": "variables.id"}));
    let body = r#"{ "query": "mutation($id: ID!) { order(id: $id) }", "variables": {"id": 9007199254740993}, "operationName": null }"#;
    let json = ("content-type", "Application/JSON; charset=utf-8");
    let mut message = post(&source, &[json, ("idempotency-key", "o-1")], body).unwrap();
    assert_eq!(message.payload.bytes(), body, "the bytes are unchanged");
    let value = message.payload.value().unwrap();
    assert_eq!(value["variables"]["id"].to_string(), "9007199254740993");
    assert!(value["query"].as_str().unwrap().starts_with("mutation"));
    assert_eq!(message.id, "o-1");
    assert_eq!(message.table, "orders");
    assert_eq!(message.key.unwrap(), "9007199254740993");
    assert_eq!(message.metadata.get("content_type").unwrap(), json.1);
}

#[test]
fn application_graphql_body_is_wrapped_in_json() {
    let source = open(&json!({"path": "orders", "key_header": "X-Tenant"}));
    let headers = [("content-type", "application/graphql"), ("x-tenant", "7")];
    let mut message = post(&source, &headers, "{ a(b: \"c\\n\") }").unwrap();
    assert_eq!(message.payload.bytes(), r#"{"query":"{ a(b: \"c\\n\") }"}"#);
    assert_eq!(
        message.payload.value().unwrap()["query"],
        "{ a(b: \"c\\n\") }"
    );
    assert_eq!(
        message.metadata.get("content_type").unwrap(),
        "application/json",
        "the payload's content type"
    );
    assert_eq!(message.key.unwrap(), "7");
    assert_eq!(message.id, "", "the engine assigns the id");
}

#[test]
fn variables_may_be_absent_or_null() {
    let source = open(&json!({"path": "orders"}));
    for body in [
        r#"{"query": "{a}"}"#,
        r#"{"query": "{a}", "variables": null}"#,
    ] {
        assert!(post(&source, &[JSON], body).is_ok(), "{body}");
    }
}

#[test]
fn any_other_body_is_captured_unchanged() {
    let source = open(&json!({"path": "orders", "key_field": "variables.id"}));
    let text = ("content-type", "text/plain");

    for body in ["not json", "{\"query\": cut", "[]", "{}", r#"{"query": 7}"#] {
        for headers in [&[JSON][..], &[text], &[]] {
            let message = post(&source, headers, body).unwrap();
            assert_eq!(message.payload.bytes(), body);
            assert_eq!(message.key, None);

            let content_type = message.metadata.get("content_type");
            assert_eq!(
                content_type.map(ToString::to_string),
                headers.first().map(|(_, value)| (*value).to_owned())
            );
        }
    }
}

#[test]
fn empty_body_is_rejected() {
    let source = open(&json!({"path": "orders"}));
    for header in [JSON, ("content-type", "application/graphql")] {
        let rejection = post(&source, &[header], "\n").unwrap_err();
        assert_eq!(rejection.kind, PushRejectionKind::Malformed);
    }
}

#[test]
fn api_key_is_checked_before_body() {
    let source = open(&json!({"path": "orders", "api_key": "hunter2"}));
    for pairs in [&[JSON][..], &[JSON, ("x-api-key", "wrong")]] {
        let rejection = post(&source, pairs, "not json").unwrap_err();
        assert_eq!(rejection.kind, PushRejectionKind::Unauthenticated);
    }
    for key in [
        ("x-api-key", "hunter2"),
        ("authorization", "Bearer hunter2"),
    ] {
        assert!(post(&source, &[JSON, key], r#"{"query": "{a}"}"#).is_ok());
    }
}

#[test]
fn rejects_other_methods_oversized_bodies_and_invalid_ids() {
    let source = open(&json!({"path": "orders", "body_bytes_max": 16}));
    assert_eq!(source.body_bytes_max(), 16);
    assert!(post(&source, &[JSON], r#"{"query": "{a}"}"#).is_ok());
    let rejection = post(&source, &[JSON], r#"{"query": "{ a}"}"#).unwrap_err();
    assert_eq!(rejection.kind, PushRejectionKind::TooLarge);
    let id = ("idempotency-key", "");
    let rejection = post(&source, &[JSON, id], r#"{"query": "{a}"}"#).unwrap_err();
    assert_eq!(rejection.kind, PushRejectionKind::Malformed);
    let request = PushRequest {
        method: &Method::GET,
        path: "orders",
        query: "query={a}",
        headers: &HeaderMap::new(),
    };
    let rejection = source.accept(&request, Bytes::new()).unwrap_err();
    assert_eq!(rejection.kind, PushRejectionKind::Malformed);
}

#[test]
fn validates_config_across_fields() {
    let schema = SourceEntry::push::<GraphqlSource>().schema();
    let config = json!({"path": "a b", "api_key": "", "key_field": "a", "key_header": "é"});
    let problems = validate::<GraphqlConfig>(&schema, &config).unwrap_err();
    let pointers: Vec<_> = problems.iter().map(|problem| &*problem.pointer).collect();
    assert_eq!(
        pointers,
        ["/path", "/api_key", "/key_header", "/key_header"]
    );
    let unauthenticated: GraphqlConfig = serde_json::from_value(json!({"path": "x"})).unwrap();
    assert!(
        GraphqlSource::warning(&unauthenticated)
            .unwrap()
            .contains("`x`")
    );
}
