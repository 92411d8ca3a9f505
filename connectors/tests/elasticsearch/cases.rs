//! Regression cases taken from bug reports against other tools.

use hermod_sdk::{FindingSeverity, Message, RecordOutcome};
use hermod_testkit::{MockHttpAction, MockHttpServer, OpenSearchTestServer};
use serde_json::{Value, json};

use super::{
    batch, create_index, factory, killable_server, numbered_batch, open, rejection_reason,
    retry_reason, stored_documents, unique_name, write,
};

fn documents(texts: impl IntoIterator<Item = String>) -> impl Iterator<Item = Message> {
    let numbered = texts.into_iter().enumerate();
    numbered.map(|(index, text)| Message::new(format!("id-{index:03}"), text))
}

/// Starts a mock cluster that responds to a bulk request with these items.
fn mock_cluster(items: &[Value]) -> MockHttpServer {
    let body = json!({"took": 1, "errors": true, "items": items}).to_string();
    MockHttpServer::start_with(move |_| MockHttpAction::status(200).with_body(body.clone()))
}

#[tokio::test]
async fn only_transiently_failed_items_are_retried() {
    let busy = |status: u16, kind: &str| json!({"index": {"status": status, "error": {"type": kind, "reason": "queue capacity"}}});
    let server = mock_cluster(&[
        json!({"index": {"status": 201}}),
        busy(429, "es_rejected_execution_exception"),
        busy(503, "unavailable_shards_exception"),
        json!({"index": {"status": 200}}),
    ]);
    let mut sink = open(&*factory(&server.url(""), "i", json!({}))).await;
    let texts = (0..4).map(|n| format!("{{\"n\":{n}}}"));
    let outcomes = write(&mut *sink, &batch(documents(texts))).await;
    assert_eq!([&outcomes[0], &outcomes[3]], [&RecordOutcome::Written; 2]);
    for outcome in &outcomes[1..3] {
        assert!(retry_reason(outcome).contains("queue capacity"));
    }
}

#[tokio::test]
async fn document_violating_mapping_is_rejected_individually() {
    let (server, index) = (OpenSearchTestServer::shared(), unique_name());
    create_index(
        server,
        &index,
        &json!({"properties": {"geoip": {"properties": {"city": {"type": "keyword"}}}}}),
    );
    let mut sink = open(&*factory(&server.url(), &index, json!({}))).await;
    let texts = (0..500).map(|n| match n {
        77 => r#"{"geoip":"Oslo"}"#.to_owned(),
        _ => r#"{"geoip":{"city":"Oslo"}}"#.to_owned(),
    });
    let outcomes = write(&mut *sink, &batch(documents(texts))).await;
    let reason = rejection_reason(&outcomes[77]);
    for part in [&*index, "id-077", "geoip", "concrete value"] {
        assert!(reason.contains(part), "{reason}");
    }
    assert_eq!(stored_documents(server, &index).len(), 499);
}

#[tokio::test]
async fn documents_created_before_lost_response_count_as_written() {
    let (server, index) = (OpenSearchTestServer::shared(), unique_name());
    let mut sink = open(&*factory(
        &server.url(),
        &index,
        json!({"operation": "create"}),
    ))
    .await;
    let texts = |count| (0..count).map(|n| format!("{{\"n\":{n}}}"));
    write(&mut *sink, &batch(documents(texts(15)))).await;
    let outcomes = write(&mut *sink, &batch(documents(texts(20)))).await;
    assert_eq!(outcomes, vec![RecordOutcome::Written; 20]);
    assert_eq!(stored_documents(server, &index).len(), 20);
}

#[tokio::test]
async fn subfield_of_text_field_is_rejected_without_resending_others() {
    let (server, index) = (OpenSearchTestServer::shared(), unique_name());
    let mut sink = open(&*factory(&server.url(), &index, json!({}))).await;
    let texts = [
        r#"{"source":"web"}"#,
        r#"{"source.ip":"::1"}"#,
        r#"{"source":"app"}"#,
    ];
    let outcomes = write(&mut *sink, &batch(documents(texts.map(str::to_owned)))).await;
    assert_eq!([&outcomes[0], &outcomes[2]], [&RecordOutcome::Written; 2]);
    let reason = rejection_reason(&outcomes[1]);
    assert!(reason.contains("source.ip"), "{reason}");
}

#[tokio::test]
async fn oversized_id_rejects_only_its_document() {
    let (server, index) = (OpenSearchTestServer::shared(), unique_name());
    let mut sink = open(&*factory(&server.url(), &index, json!({}))).await;
    let ids = ["a".to_owned(), "ü".repeat(256) + "x", "ü".repeat(256)];
    let messages = ids.map(|id| Message::new(id, "{}"));
    let outcomes = write(&mut *sink, &batch(messages)).await;
    assert_eq!([&outcomes[0], &outcomes[2]], [&RecordOutcome::Written; 2]);
    assert!(rejection_reason(&outcomes[1]).contains("513 bytes"));
    assert_eq!(stored_documents(server, &index).len(), 2);
}

#[tokio::test]
async fn newer_external_version_is_reported() {
    let (server, index) = (OpenSearchTestServer::shared(), unique_name());
    let version = i64::MAX - 1;
    let path = format!("/{index}/_doc/id-000?version={version}&version_type=external");
    server.ask("PUT", &path, r#"{"theirs":1}"#);
    let mut sink = open(&*factory(&server.url(), &index, json!({}))).await;
    let texts = || documents(["{}".to_owned(), "{}".to_owned()]);
    let outcomes = write(&mut *sink, &batch(texts())).await;
    let reason = rejection_reason(&outcomes[0]);
    for part in [
        &*index,
        "newer version of `id-000`",
        &version.to_string(),
        "versions: false",
    ] {
        assert!(reason.contains(part), "{reason}");
    }
    assert_eq!(outcomes[1], RecordOutcome::Written);
    assert_eq!(stored_documents(server, &index)[0].1, r#"{"theirs":1}"#);
    // With `versions: false`, the last write wins.
    let mut sink = open(&*factory(&server.url(), &index, json!({"versions": false}))).await;
    assert_eq!(
        write(&mut *sink, &batch(texts())).await,
        [RecordOutcome::Written, RecordOutcome::Written]
    );
    assert_eq!(stored_documents(server, &index)[0].1, "{}");
}

#[tokio::test]
async fn disk_at_flood_stage_is_retried_until_block_is_lifted() {
    let (server, index) = (OpenSearchTestServer::shared(), unique_name());
    create_index(server, &index, &json!({}));
    let block = |enabled: Value| {
        let body = json!({"index.blocks.read_only_allow_delete": enabled});
        server.ask("PUT", &format!("/{index}/_settings"), &body.to_string());
    };
    block(true.into());
    let factory = factory(&server.url(), &index, json!({}));
    let findings = factory.check().await.unwrap();
    assert!(
        findings
            .iter()
            .any(|finding| finding.weight == FindingSeverity::Fault
                && finding.text.contains("disk is full"))
    );
    let mut sink = open(&*factory).await;
    let single = batch(documents(["{}".to_owned()]));
    let outcomes = write(&mut *sink, &single).await;
    let reason = retry_reason(&outcomes[0]);
    assert!(
        reason.contains(&index) && reason.contains("disk is full"),
        "{reason}"
    );
    block(Value::Null);
    assert_eq!(write(&mut *sink, &single).await, [RecordOutcome::Written]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case on a slow server"]
async fn request_rejected_with_413_is_split() {
    let (server, index) = (killable_server().await, unique_name());
    create_index(&server, &index, &json!({"enabled": false}));
    let mut sink = open(&*factory(&server.url(), &index, json!({}))).await;
    let texts = [600, 600, 2000, 1]
        .map(|kilobytes| format!("{{\"t\":\"{}\"}}", "x".repeat(kilobytes * 1000)));
    let oversized = batch(documents(texts));
    let mut outcomes = sink.write(&oversized).await;
    // If the server closes the connection instead of responding, the sink needs another attempt to
    // find the cause.
    for _ in 0..8 {
        if outcomes.is_err() {
            outcomes = sink.write(&oversized).await;
        }
    }
    let hermod_sdk::SinkWriteResult::Each(outcomes) = outcomes.unwrap() else {
        panic!("expected one outcome per record");
    };
    assert_eq!(
        [&outcomes[0], &outcomes[1], &outcomes[3]],
        [&RecordOutcome::Written; 3]
    );
    let reason = rejection_reason(&outcomes[2]);
    assert!(reason.contains("http.max_content_length"), "{reason}");
    assert_eq!(stored_documents(&server, &index).len(), 3);
}

#[tokio::test]
async fn first_value_decides_type_and_rejection_names_index_field_type_and_value() {
    let (server, index) = (OpenSearchTestServer::shared(), unique_name());
    let mut sink = open(&*factory(&server.url(), &index, json!({}))).await;
    let texts = [r#"{"t":"2020-06-09"}"#, r#"{"t":"-"}"#].map(str::to_owned);
    let outcomes = write(&mut *sink, &batch(documents(texts))).await;
    assert_eq!(outcomes[0], RecordOutcome::Written);
    let reason = rejection_reason(&outcomes[1]);
    for part in [&*index, "field [t]", "type [date]", "'-'"] {
        assert!(reason.contains(part), "{reason}");
    }
}

#[tokio::test]
async fn write_only_api_key_passes_connection_test() {
    let forbidden =
        json!({"error": {"type": "security_exception", "reason": "unauthorized"}, "status": 403})
            .to_string();
    let empty_bulk = json!({"error": {"type": "action_request_validation_exception", "reason": "no requests added"}}).to_string();
    let server = MockHttpServer::start_with(move |request| match &*request.method {
        "POST" => MockHttpAction::status(400).with_body(empty_bulk.clone()),
        _ => MockHttpAction::status(403).with_body(forbidden.clone()),
    });
    let factory = factory(&server.url(""), "logs-a", json!({"api_key": "a2V5"}));
    factory.probe().await.unwrap();
    assert_eq!(
        server.seen()[0].header("authorization"),
        Some("ApiKey a2V5")
    );
    let findings = factory.check().await.unwrap();
    assert!(
        findings
            .iter()
            .all(|finding| finding.weight == FindingSeverity::Note),
        "{findings:?}"
    );
}

#[tokio::test]
async fn stale_write_never_overwrites_newer_one() {
    let (server, index) = (OpenSearchTestServer::shared(), unique_name());
    let factory = factory(&server.url(), &index, json!({}));
    let (mut old_owner, mut new_owner) = (open(&*factory).await, open(&*factory).await);
    let document = |text: &'static str| [Message::new("a", text)];
    let epoch = 1_766_224_800_000;
    write(
        &mut *old_owner,
        &numbered_batch(epoch, 7000, document(r#"{"n":1}"#)),
    )
    .await;
    // Another node has taken over, and its buffer restarts its sequence numbers.
    write(
        &mut *new_owner,
        &numbered_batch(epoch + 10_000, 0, document(r#"{"n":2}"#)),
    )
    .await;
    let outdated = write(
        &mut *old_owner,
        &numbered_batch(epoch, 7001, document(r#"{"n":3}"#)),
    )
    .await;
    assert!(rejection_reason(&outdated[0]).contains("newer version"));
    assert_eq!(
        stored_documents(server, &index),
        [("a".to_owned(), r#"{"n":2}"#.to_owned())]
    );
}

#[tokio::test]
async fn i12_mongodb_documents_are_indexed_under_their_id_and_replaced_by_a_new_snapshot() {
    use hermod_sdk::{Operation, RowMetadata, RowSchema, TableEvent};

    let (server, index) = (OpenSearchTestServer::shared(), unique_name());
    let mut sink = open(&*factory(&server.url(), &index, json!({}))).await;
    let row = |id: &str| {
        let row = Message::new("m", format!(r#"{{"_id":"{id}","n":1}}"#));
        let row = row.with_operation(Operation::Snapshot).with_table("t");
        let row = row.with_row(RowMetadata::new(RowSchema::new(Vec::new())));
        row.with_key(id.to_owned())
    };
    write(&mut *sink, &batch([row("a"), row("b")])).await;
    assert_eq!(stored_documents(server, &index).len(), 2);
    let truncate = Message::of_table("m", TableEvent::truncate_before_snapshot());
    let again = [truncate.with_table("t"), row("b")];
    write(&mut *sink, &super::numbered_batch(1, 3, again)).await;
    let expected = [("b".to_owned(), r#"{"n":1}"#.to_owned())];
    assert_eq!(stored_documents(server, &index), expected);
}
