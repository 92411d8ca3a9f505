//! Time-based indexes, data streams, aliases, and discovery.

use hermod_sdk::{FindingSeverity, Message, RecordOutcome};
use hermod_testkit::OpenSearchTestServer;
use serde_json::{Value, json};

use super::{
    batch, create_index, factory, open, retry_reason, stored_documents, unique_name, write,
};

#[tokio::test]
async fn message_goes_to_daily_index_of_its_timestamp() {
    let (server, prefix) = (OpenSearchTestServer::shared(), unique_name());
    let pattern = format!("{prefix}-{{yyyy.MM.dd}}");
    let mut sink = open(&*factory(&server.url(), &pattern, json!({"time": "at"}))).await;
    let texts = [
        r#"{"at":"2020-06-09T23:59:59Z"}"#,
        r#"{"at":"2020-06-10T00:00:00Z"}"#,
        r#"{"at":"soon"}"#,
    ];
    let messages = texts
        .iter()
        .zip(["a", "b", "c"])
        .map(|(text, id)| Message::new(id, *text));
    let outcomes = write(&mut *sink, &batch(messages)).await;
    assert_eq!(
        outcomes[..2],
        [RecordOutcome::Written, RecordOutcome::Written]
    );
    assert!(
        matches!(&outcomes[2], RecordOutcome::Rejected { reason } if reason.contains("`at` is not a valid timestamp"))
    );
    for (day, id) in [("2020.06.09", "a"), ("2020.06.10", "b")] {
        assert_eq!(
            stored_documents(server, &format!("{prefix}-{day}"))[0].0,
            id
        );
    }
}

#[tokio::test]
async fn data_stream_accepts_new_documents_with_timestamp() {
    let (server, stream) = (OpenSearchTestServer::shared(), unique_name());
    let template = json!({"index_patterns": [stream], "data_stream": {}, "template": {"settings": {"number_of_replicas": 0}}});
    server.ask(
        "PUT",
        &format!("/_index_template/{stream}"),
        &template.to_string(),
    );
    let message = |id: &'static str, text: &'static str| {
        let mut message = Message::new(id, text);
        message.event_time_ms = Some(1_766_224_800_250);
        message
    };
    let two_messages = batch([
        message("a", r#"{"n":1}"#),
        message("b", r#"{"@timestamp":"2020-06-09","n":2}"#),
    ]);
    let create_mode = factory(&server.url(), &stream, json!({"operation": "create"}));
    let mut sink = open(&*create_mode).await;
    for _ in 0..2 {
        assert_eq!(
            write(&mut *sink, &two_messages).await,
            vec![RecordOutcome::Written; 2]
        );
    }
    let documents = stored_documents(server, &stream);
    let texts: Vec<_> = documents.iter().map(|(_, text)| &**text).collect();
    assert_eq!(
        texts,
        [
            r#"{"@timestamp":"2025-12-20T10:00:00.25Z","n":1}"#,
            r#"{"@timestamp":"2020-06-09","n":2}"#
        ]
    );
    assert!(create_mode.check().await.unwrap().is_empty());

    let index_mode = factory(&server.url(), &stream, json!({}));
    let findings = index_mode.check().await.unwrap();
    assert_eq!(
        (findings[0].weight, findings[0].mend.as_deref()),
        (FindingSeverity::Fault, Some("operation: create"))
    );
    let outcomes = write(&mut *open(&*index_mode).await, &two_messages).await;
    assert!(retry_reason(&outcomes[0]).contains("data stream. Set `operation: create`"));
}

#[tokio::test]
async fn mistyped_alias_creates_no_index() {
    let (server, index) = (OpenSearchTestServer::shared(), unique_name());
    create_index(server, &index, &json!({}));
    server.ask("PUT", &format!("/{index}/_alias/{index}-all"), "");
    let single = batch([Message::new("a", "{}")]);
    let config = json!({"require_alias": true});
    let correct = factory(&server.url(), &format!("{index}-all"), config.clone());
    assert!(correct.check().await.unwrap().is_empty());
    assert_eq!(
        write(&mut *open(&*correct).await, &single).await,
        [RecordOutcome::Written]
    );
    let mistyped = factory(&server.url(), &format!("{index}-al"), config);
    assert_eq!(
        mistyped.check().await.unwrap()[0].weight,
        FindingSeverity::Fault
    );
    let outcomes = write(&mut *open(&*mistyped).await, &single).await;
    assert!(
        retry_reason(&outcomes[0]).contains("not an alias"),
        "{outcomes:?}"
    );
    assert_eq!(
        server
            .try_ask("HEAD", &format!("/{index}-al"), "")
            .unwrap()
            .0,
        404
    );
}

#[tokio::test]
async fn discovery_lists_targets_and_check_warns_about_async_translog() {
    let (server, index) = (OpenSearchTestServer::shared(), unique_name());
    create_index(server, &index, &json!({}));
    server.ask("PUT", &format!("/{index}/_alias/{index}-all"), "");
    server.ask("PUT", &format!("/{index}/_doc/1?refresh=true"), "{}");
    let settings = json!({"index.translog.durability": "async"}).to_string();
    server.ask("PUT", &format!("/{index}/_settings"), &settings);
    let factory = factory(&server.url(), &index, json!({}));
    let datasets = factory.discover().await.unwrap();
    let find = |name: &str| {
        datasets
            .iter()
            .find(|dataset| dataset.name == name)
            .unwrap()
    };
    let found = find(&index);
    assert_eq!((&*found.kind, found.rows), ("index", Some(1)));
    assert!(found.bytes.is_some_and(|bytes| bytes > 0));
    assert_eq!(find(&format!("{index}-all")).kind, "alias");
    let findings = factory.check().await.unwrap();
    assert_eq!(findings[0].weight, FindingSeverity::Warning);
    // The suggested fix can be run as is.
    let fix = findings[0].mend.clone().unwrap();
    let (path, body) = fix.strip_prefix("PUT ").unwrap().split_once(' ').unwrap();
    assert!(serde_json::from_str::<Value>(body).is_ok());
    server.ask("PUT", &format!("/{path}"), body);
    assert!(factory.check().await.unwrap().is_empty());
}
