//! Requests whose method, URL and headers come from the message.

use hermod_sdk::{
    Batch, BatchToken, Message, Operation, RecordOutcome, SinkContext, SinkOwnership, SinkRecord,
    SinkWriteResult,
};
use hermod_testkit::{MockHttpAction, MockHttpServer};
use serde_json::{Value, json};

/// Writes one batch, and returns the outcome of each message.
async fn write(config: &Value, messages: &[Message]) -> Vec<RecordOutcome> {
    write_to(&mut *open(config).await, messages).await
}

async fn open(config: &Value) -> Box<dyn hermod_sdk::Sink> {
    let factory = hermod_connectors::sink("http")
        .unwrap()
        .configure(config)
        .unwrap();
    let context = SinkContext {
        workflow: "w".into(),
        sink: "s".into(),
        stream: "n1/1".into(),
        epoch: 1,
        tenure: SinkOwnership::Owner,
    };
    factory.open(context).await.unwrap()
}

async fn write_to(sink: &mut dyn hermod_sdk::Sink, messages: &[Message]) -> Vec<RecordOutcome> {
    let records = messages
        .iter()
        .cloned()
        .zip(1..)
        .map(|(message, seq)| SinkRecord { seq, message });
    let batch = Batch {
        records: records.collect(),
        token: BatchToken {
            stream: "n1/1".into(),
            epoch: 1,
            first: 1,
            last: messages.len() as u64,
            position: None,
        },
    };

    match sink.write(&batch).await.unwrap() {
        SinkWriteResult::All => vec![RecordOutcome::Written; messages.len()],
        SinkWriteResult::Each(outcomes) => outcomes,
    }
}

fn event(payload: &Value) -> Message {
    Message::new("m1", payload.to_string())
}

fn delete(id: u32) -> Message {
    let mut message = Message::new("m2", "").with_operation(Operation::Delete);
    message.before = Some(json!({"id": id}).to_string().into());
    message
}

fn requests(server: &MockHttpServer) -> Vec<String> {
    let seen = server.seen();
    seen.iter()
        .map(|request| {
            format!(
                "{} {} {}",
                request.method,
                request.target,
                request.text().trim()
            )
        })
        .collect()
}

#[tokio::test]
async fn i10_no_value_adds_a_header_or_leaves_its_path() {
    let server = MockHttpServer::start();
    let config = json!({
        "url": server.url("/v1/{payload.id}?q={payload.id}&filter={\"a\":1}"),
        "headers": {"X-Name": "{payload.name}", "X-Json": "{\"a\": 1}"},
    });

    for (id, name) in [
        ("..", "a"),
        (".", "a"),
        ("", "a"),
        (&*"x".repeat(70_000), "a"),
        ("1", "a\r\nX-Admin: 1"),
    ] {
        let outcomes = write(&config, &[event(&json!({"id": id, "name": name}))]).await;
        assert!(
            matches!(outcomes[0], RecordOutcome::Rejected { .. }),
            "{id} {name}"
        );
    }
    assert_eq!(server.seen(), []);

    write(
        &config,
        &[event(&json!({"id": "@a/%2e?&#{id}", "name": 7}))],
    )
    .await;
    let request = &server.seen()[0];
    let escaped = "%40a%2F%252e%3F%26%23%7Bid%7D";
    assert_eq!(
        request.target,
        format!("/v1/{escaped}?q={escaped}&filter={{%22a%22:1}}")
    );
    assert_eq!(request.header("x-name"), Some("7"));
    assert_eq!(request.header("x-json"), Some("{\"a\": 1}"));
}

#[test]
fn i10_refuses_requests_that_a_message_could_redirect_or_that_would_lose_data() {
    let url = "https://a.example/x";
    for (config, pointer) in [
        (json!({"url": "https://{payload.host}/x"}), "/url"),
        (json!({"url": "https://a.example{payload.path}"}), "/url"),
        (json!({"url": "https://a.example:{payload.port}/"}), "/url"),
        (json!({"url": url, "path": "/../{id}"}), "/path"),
        (json!({"url": url, "method": "CONNECT"}), "/method"),
        (
            json!({"url": url, "headers": {"Host": "{payload.host}"}}),
            "/headers/Host",
        ),
        (
            json!({"url": url, "headers": {"Idempotency-Key": "1"}}),
            "/headers/Idempotency-Key",
        ),
        (
            json!({"url": url, "forward_headers": ["Host"]}),
            "/forward_headers/0",
        ),
        (
            json!({"url": url, "path": "{table}", "on_delete": {}}),
            "/on_delete/path",
        ),
        (
            json!({"url": url, "signing_secret": "not base64!"}),
            "/signing_secret",
        ),
    ] {
        let configured = hermod_connectors::sink("http").unwrap().configure(&config);
        let problems = configured.err().unwrap();
        assert_eq!(problems.iter().next().unwrap().pointer, pointer, "{config}");
    }
}

#[tokio::test]
async fn configured_headers_win_over_those_of_hermod() {
    let server = MockHttpServer::start();
    let headers = json!({
        "idempotency-key": "order-{payload.id}",
        "user-agent": "shop/1",
        "content-type": "application/vnd.api+json",
        "traceparent": "mine",
    });
    let config = json!({"url": server.url("/"), "headers": headers, "method": "{metadata.verb}", "forward_headers": ["t*"]});
    let mut message = event(&json!({"id": 7})).with_header("traceparent", "theirs");
    message.metadata.set("verb", "patch");
    write(&config, &[message]).await;

    let request = &server.seen()[0];
    assert_eq!(request.method, "PATCH");
    for (name, value) in headers.as_object().unwrap() {
        let sent: Vec<_> = request
            .headers
            .iter()
            .filter(|(sent, _)| sent == name)
            .map(|(_, value)| value)
            .collect();
        assert_eq!(
            sent,
            [&value.as_str().unwrap().replace("{payload.id}", "7")]
        );
    }
}

#[tokio::test]
async fn delete_says_which_row_in_every_mode() {
    for mode in ["single", "ndjson", "json_array"] {
        let server = MockHttpServer::start();
        let outcomes = write(&json!({"url": server.url("/"), "mode": mode}), &[delete(7)]).await;

        assert_eq!(outcomes, [RecordOutcome::Written]);
        assert!(
            server.seen()[0]
                .text()
                .contains(r#""operation":"delete","before":{"id":7}"#),
            "{mode}"
        );
    }
}

#[tokio::test]
async fn i4_batch_is_split_in_order_where_its_requests_differ() {
    let server = MockHttpServer::start();
    let config = json!({
        "url": server.url("/docs"),
        "mode": "json_array",
        "on_delete": {"method": "POST", "path": "delete"},
    });
    let row = |id: u32| event(&json!({"id": id}));
    write(&config, &[row(1), row(2), delete(1), delete(2), row(1)]).await;

    assert_eq!(
        requests(&server),
        [
            r#"POST /docs [{"id":1},{"id":2}]"#,
            r#"POST /docs/delete [{"id":1},{"id":2}]"#,
            r#"POST /docs [{"id":1}]"#,
        ]
    );
}

#[tokio::test]
async fn i13_missing_resource_concerns_only_its_message() {
    let server = MockHttpServer::start_with(|request| {
        MockHttpAction::status(404).with_body(format!("cannot find {}", request.target))
    });
    let config =
        json!({"url": server.url("/private/{payload.id}"), "method": "PUT", "on_delete": {}});
    let outcomes = write(&config, &[delete(1), event(&json!({"id": 2}))]).await;

    assert_eq!(
        requests(&server),
        ["DELETE /private/1 ", r#"PUT /private/2 {"id":2}"#]
    );
    assert!(
        matches!(&outcomes[..], [RecordOutcome::Written, RecordOutcome::Rejected { reason }] if !reason.contains("private")),
        "{outcomes:?}"
    );
}

#[tokio::test]
async fn update_that_moves_a_document_deletes_the_old_one_first() {
    let server = MockHttpServer::start();
    let config = json!({"url": server.url("/{payload.sku}"), "method": "PUT", "on_delete": {}});
    let mut update = event(&json!({"sku": "b"})).with_operation(Operation::Update);
    update.before = Some(r#"{"sku":"a"}"#.into());
    write(&config, &[update]).await;

    assert_eq!(requests(&server), ["DELETE /a ", r#"PUT /b {"sku":"b"}"#]);
}

#[test]
fn i4_rows_that_can_share_a_url_stay_in_one_order() {
    use hermod_sdk::{Column, ColumnKind, RowMetadata, RowSchema};

    let mut id = Column::new("id", ColumnKind::Text);
    id.key = true;
    let schema = RowSchema::new(vec![id, Column::new("email", ColumnKind::Text)]);
    let row = delete(1).with_row(RowMetadata::new(schema));

    for (path, is_enough) in [
        ("{payload.id}", true),
        ("{key}", true),
        ("{payload.email}", false),
    ] {
        let config = json!({"url": "http://a.example/", "path": path, "on_delete": {}});
        let factory = hermod_connectors::sink("http")
            .unwrap()
            .configure(&config)
            .unwrap();
        assert_eq!(factory.is_ordered_by_key(&row), is_enough, "{path}");
        assert!(!factory.terms().always_orders_by_key);
    }
}

#[test]
fn method_has_one_value_in_the_options_of_a_program() {
    use hermod_connectors::{HttpMethod, HttpOptions};

    for method in ["PUT", "PATCH"] {
        let options: HttpOptions =
            serde_json::from_value(json!({"url": "http://a/", "method": method})).unwrap();
        assert_eq!(options.requests.method == HttpMethod::Put, method == "PUT");

        let written = serde_json::to_string(&options).unwrap();
        assert!(serde_json::from_str::<HttpOptions>(&written).is_ok());
        assert!(written.contains(&format!(r#""method":"{method}""#)));
    }
}

#[tokio::test]
async fn i3_delete_is_not_delivered_while_the_service_finds_nothing() {
    let server = MockHttpServer::start_with(|request| {
        MockHttpAction::status(if request.target == "/9" { 200 } else { 404 })
    });
    let config = json!({"url": server.url("/{payload.id}"), "method": "PUT", "on_delete": {}});
    let mut sink = open(&config).await;

    for (id, is_delivered) in [(1, true), (1, true), (2, true), (3, false), (9, true)] {
        write_to(&mut *sink, &[event(&json!({"id": id}))]).await;
        let outcomes = write_to(&mut *sink, &[delete(7)]).await;
        assert_eq!(
            outcomes == [RecordOutcome::Written],
            is_delivered,
            "after {id}"
        );
    }
}
