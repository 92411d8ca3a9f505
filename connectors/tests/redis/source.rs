//! Reading without a consumer group.

use hermod_sdk::{ErrorKind, FindingSeverity, ResumeMode};
use hermod_testkit::RedisTestServer;
use serde_json::json;

use super::{RedisTestReader, config, payload, source_factory, unique_key, xadd};

#[tokio::test]
async fn tracks_position_per_stream() {
    let (server, first_stream, second_stream) = (
        RedisTestServer::shared(),
        unique_key("one"),
        unique_key("two"),
    );
    let both_streams = config(
        server,
        &format!("{first_stream}, {second_stream}"),
        &json!({}),
    );
    for n in 1..=3 {
        xadd(
            server,
            &first_stream,
            &format!("{n}-0"),
            &format!("one {n}"),
        );
    }
    let mut reader = RedisTestReader::open(&both_streams, None).await;
    assert_eq!(reader.payloads(3).await, ["one 1", "one 2", "one 3"]);
    xadd(server, &second_stream, "1-0", "two 1");
    assert_eq!(reader.payloads(1).await, ["two 1"]);
    let position = reader.position.clone();
    drop(reader);
    xadd(server, &first_stream, "4-0", "one 4");
    xadd(server, &second_stream, "2-0", "two 2");
    let mut payloads = RedisTestReader::open(&both_streams, position)
        .await
        .payloads(2)
        .await;
    payloads.sort();
    assert_eq!(payloads, ["one 4", "two 2"]);
}

#[tokio::test]
async fn start_new_begins_at_first_open() {
    let (server, stream) = (RedisTestServer::shared(), unique_key("new"));
    xadd(server, &stream, "1-0", "old");
    let config = config(server, &stream, &json!({"start": "new"}));
    let mut reader = RedisTestReader::open(&config, None).await;
    assert_eq!(reader.read_batch().await.unwrap(), [], "position only");
    let position = reader.position.clone();
    drop(reader);
    xadd(server, &stream, "2-0", "between");
    let mut reader = RedisTestReader::open(&config, position).await;
    assert_eq!(reader.payloads(1).await, ["between"]);
}

#[tokio::test]
async fn trimmed_unread_entries_stop_source_or_raise_warning() {
    let (server, stream) = (RedisTestServer::shared(), unique_key("trimmed"));
    for n in 1..=6 {
        xadd(server, &stream, &format!("{n}-0"), &format!("{n}"));
    }
    let strict = config(server, &stream, &json!({}));
    let mut reader = RedisTestReader::open(&strict, None).await;
    reader.payloads(6).await;
    let position = reader.position.clone();
    drop(reader);
    for n in 7..=10 {
        xadd(server, &stream, &format!("{n}-0"), &format!("{n}"));
    }
    server.cli(&["XTRIM", &stream, "MAXLEN", "1"]);
    let mut reader = RedisTestReader::open(&strict, position.clone()).await;
    let error = reader.read_batch().await.unwrap_err();
    assert!(error.is_gap());
    let report = error.report();
    assert!(
        report.contains("3 entries of stream") && report.contains("`6-0`"),
        "{report}"
    );
    assert!(report.contains("set `on_loss` to `continue`"), "{report}");
    let tolerant = config(server, &stream, &json!({"on_loss": "continue"}));
    let mut reader = RedisTestReader::open(&tolerant, position).await;
    assert_eq!(reader.payloads(1).await, ["10"]);
    let warning = reader.source.report().warning.unwrap();
    assert!(warning.contains("3 entries of stream"), "{warning}");
}

#[tokio::test]
async fn discovers_streams_and_samples_newest_entries() {
    let (server, stream) = (RedisTestServer::shared(), unique_key("sample"));
    for n in 1..=4 {
        xadd(server, &stream, &format!("{n}-0"), &format!("{n}"));
    }
    let factory = source_factory(&config(server, &stream, &json!({})));
    let streams = factory.discover().await.unwrap();
    let discovered = streams
        .iter()
        .find(|candidate| candidate.name == stream)
        .unwrap();
    assert_eq!((&*discovered.kind, discovered.rows), ("stream", Some(4)));
    let sample = factory.sample(discovered, 2).await.unwrap();
    assert_eq!(sample.iter().map(payload).collect::<Vec<_>>(), ["3", "4"]);
}

#[tokio::test]
async fn check_reports_unsafe_server_settings() {
    let server =
        RedisTestServer::start_with(&[("maxmemory-policy", "allkeys-lru"), ("appendonly", "no")]);
    server.cli(&["LPUSH", "list", "x"]);
    let factory = source_factory(&config(&server, "list,missing", &json!({})));
    let findings = factory.check().await.unwrap();
    let reported: Vec<_> = findings
        .iter()
        .map(|finding| (finding.weight, &*finding.text))
        .collect();
    assert!(
        reported[0].1.contains("may evict entire streams"),
        "{reported:?}"
    );
    assert_eq!(
        reported[1],
        (FindingSeverity::Fault, "key `list` is a list, not a stream")
    );
    assert_eq!(reported[2].0, FindingSeverity::Note);
    let sink = super::sink_factory(&config(&server, "orders", &json!({})));
    let findings = sink.check().await.unwrap();
    let reported = findings
        .iter()
        .any(|finding| finding.mend.as_deref() == Some("CONFIG SET appendonly yes"));
    assert!(reported, "{findings:?}");
}

#[tokio::test]
async fn wrong_key_type_needs_operator() {
    let (server, stream) = (RedisTestServer::shared(), unique_key("list"));
    server.cli(&["LPUSH", &stream, "x"]);
    let mut reader = RedisTestReader::open(&config(server, &stream, &json!({})), None).await;
    let error = reader.read_batch().await.unwrap_err();
    assert_eq!(
        error.kind(),
        ErrorKind::ACTION_REQUIRED,
        "{}",
        error.report()
    );
}

#[test]
fn only_consumer_groups_redeliver() {
    let resume_mode = |overrides| {
        source_factory(&config(RedisTestServer::shared(), "x", &overrides))
            .terms()
            .resumes
    };
    assert_eq!(resume_mode(json!({})), ResumeMode::Anywhere);
    assert_eq!(resume_mode(json!({"group": "g"})), ResumeMode::Redelivers);
}
