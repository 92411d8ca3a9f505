//! Topics chosen by a pattern or per message, and OAuth logins.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use hermod_sdk::{ErrorKind, Message, RecordOutcome, SinkWriteResult};
use hermod_testkit::{KafkaTestRecord, MockHttpAction, MockHttpServer};
use serde_json::json;

use super::{batch, config, context, factory, shared};
use crate::reader::{self, TestSourceReader};

#[tokio::test]
#[ignore = "long: a rarer case on a slow server"]
async fn pattern_finds_new_topics_and_reads_them_from_the_beginning() {
    let server = shared();
    let fill = |topic: &str| {
        server.create(topic, 1, &[]);
        server.produce(topic, &[KafkaTestRecord::new("k", topic)]);
    };
    fill("pat.old");
    let config = json!({"brokers": [server.address()], "topic_pattern": r"pat\..*", "start": "new", "group_id": "pat"});
    let source = reader::source("kafka", &config);
    let mut reader = TestSourceReader::open(&*source, None).await;
    assert!(
        reader.read_batch().await.unwrap().is_empty(),
        "the start offset"
    );
    fill("not-pat.new");
    fill("pat.new");
    assert_eq!(reader.payloads(1).await, ["pat.new"]);
    reader.source.close().await.unwrap();
    fill("pat.while-stopped");
    let mut reader = TestSourceReader::open(&*source, reader.position).await;
    assert_eq!(reader.payloads(1).await, ["pat.while-stopped"]);
}

#[tokio::test]
async fn i2_first_matching_topic_is_read_whole_if_it_appears_while_stopped() {
    let server = shared();
    let config = json!({"brokers": [server.address()], "topic_pattern": r"late\..*", "start": "new", "group_id": "late-pattern"});
    let source = reader::source("kafka", &config);
    let mut reader = TestSourceReader::open(&*source, None).await;
    assert!(reader.read_batch().await.unwrap().is_empty());
    reader.source.close().await.unwrap();

    server.create("late.a", 1, &[]);
    server.produce("late.a", &[KafkaTestRecord::new("k", "while stopped")]);
    let mut reader = TestSourceReader::open(&*source, reader.position).await;
    assert_eq!(reader.payloads(1).await, ["while stopped"]);
    assert_eq!(reader.position.unwrap().parts().count(), 1);
}

#[tokio::test]
async fn i13_message_without_a_usable_topic_does_not_block_the_others() {
    let server = shared();
    server.create("routed.a", 1, &[]);
    let row = |table: &str| Message::new(table, table.to_owned()).with_table(table);
    let open = async |overrides| {
        let mut config = config(server, "routed", overrides);
        config["topic"] = "routed.{table}".into();
        factory(&config).open(context(1)).await.unwrap()
    };
    let mut sink = open(json!({"exactly_once": false})).await;
    let written = sink
        .write(&batch(1, vec![row("b"), row("no good"), row("a")]))
        .await
        .unwrap();
    let SinkWriteResult::Each(outcomes) = written else {
        panic!("{written:?}")
    };
    let [
        RecordOutcome::Rejected { reason: missing },
        RecordOutcome::Rejected { reason: invalid },
        RecordOutcome::Written,
    ] = &outcomes[..]
    else {
        panic!("{outcomes:?}")
    };
    assert!(
        missing.contains("`routed.b` does not exist") && invalid.contains("not a valid topic name")
    );

    let mut sink = open(json!({"create_topics": true})).await;
    assert_eq!(
        sink.write(&batch(1, vec![row("b"), row("a")]))
            .await
            .unwrap(),
        SinkWriteResult::All
    );
    assert_eq!(
        (server.read("routed.a").len(), server.read("routed.b").len()),
        (2, 1)
    );
}

#[tokio::test]
async fn logs_in_with_oauthbearer_and_reports_a_rejected_token() {
    let server = shared();
    server.create("oauth", 1, &[]);
    let issuer = MockHttpServer::start_with(|request| {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
        let expiry = if request.target == "/expired" {
            Duration::ZERO
        } else {
            now + Duration::from_hours(1)
        };
        let parts = [
            json!({"alg": "none"}),
            json!({"sub": "hermod", "exp": expiry.as_secs()}),
        ];
        let [header, claims] = parts.map(|part| BASE64_URL_SAFE_NO_PAD.encode(part.to_string()));
        MockHttpAction::status(200).with_body(
            json!({"access_token": format!("{header}.{claims}."), "expires_in": if request.target == "/short" { 20 } else { 3600 }}).to_string(),
        )
    });
    let sink = |path| {
        let identity = json!({"type": "oauth2", "token_url": issuer.url(path), "client_id": "a", "client_secret": "b", "extensions": {"logicalCluster": "lkc-1"}});
        factory(&config(
            server,
            "oauth",
            json!({"brokers": [server.sasl_address()], "identity": identity}),
        ))
    };
    // Sinks of one workflow share a transactional ID, and would fence each other across tests.
    let mut cx = context(1);
    cx.workflow = "oauth".into();
    let mut opened = sink("/token").open(cx).await.unwrap();
    opened
        .write(&batch(1, vec![Message::new("1", "x")]))
        .await
        .unwrap();
    assert_eq!((server.read("oauth").len(), issuer.seen().len()), (1, 1));
    sink("/short").probe().await.unwrap();
    let error = sink("/expired").probe().await.unwrap_err();
    assert_eq!(
        error.kind(),
        ErrorKind::ACTION_REQUIRED,
        "{}",
        error.report()
    );
}
