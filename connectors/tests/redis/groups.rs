//! Reading as a member of a consumer group.

use std::time::Duration;

use hermod_testkit::{RedisTestServer, wait_for};
use serde_json::json;

use super::{RedisTestReader, config, unique_key, xadd};

/// Returns the number of pending entries in group `g`.
fn pending(server: &RedisTestServer, stream: &str) -> u32 {
    let reply = server.cli(&["XPENDING", stream, "g"]);
    reply.lines().next().unwrap().parse().unwrap()
}

#[tokio::test]
async fn redelivers_pending_entries_first_but_not_acknowledged_ones() {
    let (server, stream) = (RedisTestServer::shared(), unique_key("group"));
    for n in 1..=5 {
        xadd(server, &stream, &format!("{n}-0"), &format!("{n}"));
    }
    let config = config(server, &stream, &json!({"group": "g"}));
    let mut reader = RedisTestReader::open(&config, None).await;
    assert_eq!(reader.payloads(5).await, ["1", "2", "3", "4", "5"]);
    assert_eq!(pending(server, &stream), 5);
    // Simulate a crash before the position was stored or acknowledged.
    drop(reader);
    xadd(server, &stream, "6-0", "6");
    let mut reader = RedisTestReader::open(&config, None).await;
    assert_eq!(reader.payloads(6).await, ["1", "2", "3", "4", "5", "6"]);
    reader.acknowledge().await;
    assert_eq!(pending(server, &stream), 0);
    let position = reader.position.clone();
    drop(reader);
    xadd(server, &stream, "7-0", "7");
    let mut reader = RedisTestReader::open(&config, position).await;
    assert_eq!(reader.payloads(1).await, ["7"]);
}

#[tokio::test]
async fn claims_entries_of_dead_consumer() {
    let (server, stream) = (RedisTestServer::shared(), unique_key("dead"));
    for n in 1..=3 {
        xadd(server, &stream, &format!("{n}-0"), &format!("{n}"));
    }
    server.cli(&["XGROUP", "CREATE", &stream, "g", "0"]);
    server.cli(&[
        "XREADGROUP",
        "GROUP",
        "g",
        "dead",
        "COUNT",
        "2",
        "STREAMS",
        &stream,
        ">",
    ]);
    let config = config(
        server,
        &stream,
        &json!({"group": "g", "claim_idle_ms": 200}),
    );
    let mut reader = RedisTestReader::open(&config, None).await;
    let mut payloads = reader.payloads(3).await;
    payloads.sort();
    assert_eq!(payloads, ["1", "2", "3"]);
    reader.acknowledge().await;
    assert_eq!(pending(server, &stream), 0);
}

#[tokio::test]
async fn slow_sink_does_not_make_source_claim_its_own_entries() {
    let (server, stream) = (RedisTestServer::shared(), unique_key("slow"));
    xadd(server, &stream, "1-0", "1");
    let config = config(
        server,
        &stream,
        &json!({"group": "g", "claim_idle_ms": 100}),
    );
    let mut reader = RedisTestReader::open(&config, None).await;
    assert_eq!(reader.payloads(1).await, ["1"]);
    let idle_read = tokio::time::timeout(Duration::from_millis(500), reader.read_batch()).await;
    assert!(idle_read.is_err(), "{idle_read:?}");
    xadd(server, &stream, "2-0", "2");
    assert_eq!(reader.payloads(1).await, ["2"]);
    reader.acknowledge().await;
    assert_eq!(pending(server, &stream), 0);
}

#[tokio::test]
async fn reports_and_skips_trimmed_pending_entries() {
    let (server, stream) = (RedisTestServer::shared(), unique_key("trimmed"));
    for n in 1..=3 {
        xadd(server, &stream, &format!("{n}-0"), &format!("{n}"));
    }
    let config = config(server, &stream, &json!({"group": "g"}));
    let mut reader = RedisTestReader::open(&config, None).await;
    reader.payloads(3).await;
    drop(reader);
    server.cli(&["XTRIM", &stream, "MAXLEN", "1"]);
    let mut reader = RedisTestReader::open(&config, None).await;
    assert_eq!(reader.payloads(1).await, ["3"]);
    let warning = reader.source.report().warning.unwrap();
    assert!(warning.starts_with("2 entries"), "{warning}");
    reader.acknowledge().await;
    assert_eq!(pending(server, &stream), 0);
}

#[tokio::test]
async fn acknowledges_during_blocking_read() {
    let server = &RedisTestServer::start();
    let stream = unique_key("quiet");
    xadd(server, &stream, "1-0", "1");
    let config = config(server, &stream, &json!({"group": "g"}));
    let mut reader = RedisTestReader::open(&config, None).await;
    reader.payloads(1).await;
    let canceled_read = tokio::time::timeout(Duration::from_millis(100), reader.read_batch()).await;
    assert!(canceled_read.is_err());
    reader.acknowledge().await;
    wait_for("the acknowledgment", || pending(server, &stream) == 0);

    // The server lists each connection's last command. On the connection of the read, the
    // acknowledgment would have waited for the next entry.
    let clients = server.cli(&["CLIENT", "LIST"]);
    assert!(clients.contains("cmd=xack"), "{clients}");
    assert!(
        clients.contains("cmd=xreadgroup") || clients.contains("cmd=xautoclaim"),
        "{clients}"
    );
}

#[tokio::test]
async fn reports_lost_group_and_restarts_from_beginning() {
    let (server, stream) = (RedisTestServer::shared(), unique_key("lost"));
    xadd(server, &stream, "1-0", "1");
    let strict = config(server, &stream, &json!({"group": "g"}));
    let mut reader = RedisTestReader::open(&strict, None).await;
    reader.payloads(1).await;
    reader.acknowledge().await;
    server.cli(&["DEL", &stream]);
    xadd(server, &stream, "5-0", "5");
    let error = reader.read_batch().await.unwrap_err();
    assert!(error.report().contains("NOGROUP"), "{}", error.report());
    let position = reader.position.clone();
    let error = RedisTestReader::try_open(&strict, position.clone())
        .await
        .err()
        .unwrap();
    assert!(error.is_gap(), "{}", error.report());
    assert!(
        error.report().contains("after entry `1-0`"),
        "{}",
        error.report()
    );
    let tolerant = config(
        server,
        &stream,
        &json!({"group": "g", "on_loss": "continue"}),
    );
    let mut reader = RedisTestReader::open(&tolerant, position).await;
    assert_eq!(reader.payloads(1).await, ["5"]);
}

#[tokio::test]
async fn i6_entries_trimmed_before_the_group_read_them_are_reported() {
    let server = RedisTestServer::shared();
    let stream = unique_key("group-trimmed");
    let add_and_trim = |numbers: &[u32]| {
        for n in numbers {
            xadd(server, &stream, &format!("{n}-0"), &n.to_string());
        }
        server.cli(&["XTRIM", &stream, "MAXLEN", "1"]);
    };
    let strict = config(server, &stream, &json!({"group": "g"}));
    let mut reader = RedisTestReader::open(&strict, None).await;
    for n in [1, 2] {
        add_and_trim(&[n]);
        assert_eq!(reader.payloads(1).await, [n.to_string()]);
        reader.acknowledge().await;
    }

    add_and_trim(&[3, 4, 5]);
    for _ in 0..2 {
        let error = reader.read_batch().await.unwrap_err();
        assert!(
            error.is_gap() && error.report().contains("2 entries"),
            "{error}"
        );
        reader = RedisTestReader::open(&strict, reader.position).await;
    }

    let tolerant = config(
        server,
        &stream,
        &json!({"group": "g", "on_loss": "continue"}),
    );
    let mut reader = RedisTestReader::open(&tolerant, reader.position).await;
    assert_eq!(reader.payloads(1).await, ["5"]);
    assert!(
        reader
            .source
            .report()
            .warning
            .unwrap()
            .contains("2 entries")
    );
}

#[tokio::test]
async fn i17_group_remembers_an_accepted_gap_and_accepts_no_other() {
    let server = RedisTestServer::shared();
    let [lost, idle] = ["accepted", "idle"].map(unique_key);
    let strict = config(server, &format!("{lost},{idle}"), &json!({"group": "g"}));
    let mut reader = RedisTestReader::open(&strict, None).await;
    for stream in [&lost, &idle] {
        xadd(server, stream, "1-0", "1");
    }
    reader.payloads(2).await;
    reader.acknowledge().await;
    let trim = |stream: &str| {
        xadd(server, stream, "2-0", "2");
        server.cli(&["XTRIM", stream, "MAXLEN", "0"]);
    };
    let gap_of = async |mut reader: RedisTestReader| loop {
        if let Err(error) = reader.read_batch().await {
            assert!(error.is_gap(), "{}", error.report());
            break error.report();
        }
    };

    trim(&lost);
    let context = hermod_sdk::SourceContext {
        workflow: "w".into(),
        source: "r".into(),
        generation: 3,
    };
    let position = reader.position.clone();
    reader.source = super::source_factory(&strict)
        .open_after_gap(position.clone(), context, hermod_sdk::GapRemedy::Accept)
        .await
        .unwrap();
    trim(&idle);
    assert!(gap_of(reader).await.contains(&idle));
    let reopened = RedisTestReader::open(&strict, position).await;
    assert!(gap_of(reopened).await.contains(&idle));
}

#[tokio::test]
async fn i17_a_loss_between_an_accepted_gap_and_the_first_read_stops_the_source() {
    let server = RedisTestServer::shared();
    for settings in [json!({}), json!({"group": "g"})] {
        let stream = unique_key("accepted-once");
        let strict = config(server, &stream, &settings);
        let add_and_trim = |numbers: std::ops::RangeInclusive<u32>| {
            for n in numbers {
                xadd(server, &stream, &format!("{n}-0"), &n.to_string());
            }
            server.cli(&["XTRIM", &stream, "MAXLEN", "1"]);
        };
        let mut reader = RedisTestReader::open(&strict, None).await;
        for n in [1, 2] {
            add_and_trim(n..=n);
            reader.payloads(1).await;
            reader.acknowledge().await;
        }
        reader.source.close().await.unwrap();

        add_and_trim(3..=5);
        let context = hermod_sdk::SourceContext {
            workflow: "w".into(),
            source: "r".into(),
            generation: 3,
        };
        reader.source = super::source_factory(&strict)
            .open_after_gap(
                reader.position.clone(),
                context,
                hermod_sdk::GapRemedy::Accept,
            )
            .await
            .unwrap();
        add_and_trim(6..=9);

        assert_eq!(reader.payloads(1).await, ["5"]);
        let error = reader.read_batch().await.unwrap_err();
        assert!(
            error.is_gap() && error.report().contains("3 entries"),
            "{error}"
        );
    }
}

#[tokio::test]
async fn new_group_starts_at_stored_position() {
    let (server, stream) = (RedisTestServer::shared(), unique_key("joins"));
    xadd(server, &stream, "1-0", "1");
    let mut reader = RedisTestReader::open(&config(server, &stream, &json!({})), None).await;
    reader.payloads(1).await;
    xadd(server, &stream, "2-0", "2");
    let grouped = config(server, &stream, &json!({"group": "g"}));
    let mut reader = RedisTestReader::open(&grouped, reader.position.clone()).await;
    assert_eq!(reader.payloads(1).await, ["2"]);
    let without_group =
        RedisTestReader::try_open(&config(server, &stream, &json!({})), reader.position).await;
    let report = without_group.err().unwrap().report();
    assert!(report.contains("set `group` again"), "{report}");
}

#[tokio::test]
async fn announces_every_stream_before_the_first_entry() {
    let server = RedisTestServer::shared();
    let busy = unique_key("busy");
    let silent = unique_key("silent");
    xadd(server, &busy, "1-0", "1");

    for settings in [json!({}), json!({"group": "g"})] {
        let config = config(server, &format!("{busy},{silent}"), &settings);
        let mut reader = RedisTestReader::open(&config, None).await;
        assert_eq!(reader.payloads(1).await, ["1"]);
        assert_eq!(reader.position.unwrap().parts().count(), 2);
    }
}
