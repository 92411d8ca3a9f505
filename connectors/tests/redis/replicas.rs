//! The sinks confirm only what the replicas have, also if a repeated write changes nothing.

use hermod_sdk::{Batch, Sink};
use hermod_testkit::{RedisTestServer, wait_for, wait_for_async};
use serde_json::json;

use super::{batch, config, keys, open_sink, text_batch};

/// Checks that no attempt succeeds while the replica is stalled, and that one does afterward.
async fn assert_waits(replica: &RedisTestServer, mut sink: Box<dyn Sink>, batch: &Batch) {
    replica.cli(&["CLIENT", "PAUSE", "600000", "WRITE"]);
    for attempt in 0..2 {
        assert!(sink.write(batch).await.is_err(), "attempt {attempt}");
    }

    replica.cli(&["CLIENT", "UNPAUSE"]);
    wait_for_async("the write is confirmed", async || {
        sink.write(batch).await.is_ok()
    })
    .await;
}

#[tokio::test]
async fn i3_repeated_write_waits_for_the_replica_on_redis_8() {
    let primary = RedisTestServer::start_version_8(&[("repl-diskless-sync-delay", "0")]);
    let replica = RedisTestServer::start_version_8(&[]);
    replica.cli(&["REPLICAOF", "127.0.0.1", &primary.port().to_string()]);
    wait_for("the replica follows", || {
        primary
            .cli(&["INFO", "replication"])
            .contains("state=online")
    });

    // One user can only write a probe, and the other can only compare offsets.
    for (user, permission) in [("prober", "+set"), ("observer", "+role")] {
        primary.cli(&[
            "ACL", "SETUSER", user, "on", ">secret", "~s:*", "+del", "+wait", permission,
        ]);
        primary.cli(&["SET", "s:7", "old"]);
        wait_for("the replica has the key", || {
            replica.cli(&["DBSIZE"]) == "1"
        });
        let sink = keys::open(&json!({
            "addr": primary.address(),
            "username": user,
            "password": "secret",
            "key": "s:{payload.id}",
            "action": "delete",
            "wait_replicas": 1,
            "timeout_ms": 1000,
        }))
        .await;

        assert_waits(&replica, sink, &batch([keys::event(&json!({"id": 7}))])).await;
        assert_eq!(replica.cli(&["DBSIZE"]), "0");
    }

    let options = json!({"wait_replicas": 1, "timeout_ms": 1000});
    let sink = open_sink(&config(&primary, "events", &options)).await;
    assert_waits(&replica, sink, &text_batch(&["1"])).await;
    assert_eq!(replica.cli(&["XLEN", "events"]), "1");
}
