//! The sinks keep writing while a slot moves between the nodes of a cluster.

use hermod_sdk::{Batch, ErrorKind, Message, Sink};
use hermod_testkit::{RedisTestServer, free_port, wait_for};
use serde_json::json;

use super::{batch, config, keys, open_sink, write};

type ServerStarter = fn(&[(&str, &str)]) -> RedisTestServer;

/// Two primaries, between which the slot of `{a}` is moved step by step.
struct SlotMove {
    from: RedisTestServer,
    to: RedisTestServer,
    slot: String,
}

impl SlotMove {
    fn prepare(start: ServerStarter) -> Self {
        let bus_port = free_port().to_string();
        let from = start(&[
            ("cluster-enabled", "yes"),
            ("cluster-port", &free_port().to_string()),
        ]);
        let to = start(&[("cluster-enabled", "yes"), ("cluster-port", &bus_port)]);
        from.cli(&["CLUSTER", "SET-CONFIG-EPOCH", "1"]);
        to.cli(&["CLUSTER", "SET-CONFIG-EPOCH", "2"]);
        from.cli(&["CLUSTER", "ADDSLOTSRANGE", "1", "16383"]);
        to.cli(&["CLUSTER", "ADDSLOTS", "0"]);
        from.cli(&[
            "CLUSTER",
            "MEET",
            "127.0.0.1",
            &to.port().to_string(),
            &bus_port,
        ]);

        for node in [&from, &to] {
            wait_for("the cluster is up", || {
                node.cli(&["CLUSTER", "INFO"]).contains("cluster_state:ok")
            });
        }
        let slot = from.cli(&["CLUSTER", "KEYSLOT", "a"]);
        Self { from, to, slot }
    }

    fn set_slot(&self, node: &RedisTestServer, state: &str, peer: &RedisTestServer) {
        let peer = peer.cli(&["CLUSTER", "MYID"]);
        node.cli(&["CLUSTER", "SETSLOT", &self.slot, state, &peer]);
    }

    /// Fails if the other node already has one of the keys.
    fn migrate(&self, pattern: &str) {
        let port = self.to.port().to_string();
        for key in self.from.cli(&["KEYS", pattern]).lines() {
            self.from
                .cli(&["MIGRATE", "127.0.0.1", &port, key, "0", "30000"]);
        }
    }
}

/// Returns a message for each of the tables `x` and `y`.
fn round(number: u32) -> Batch {
    batch(["x", "y"].map(|table| {
        Message::new(format!("{table}{number}"), number.to_string()).with_table(table)
    }))
}

async fn write_all(sinks: &mut [Box<dyn Sink>], number: u32) {
    for sink in sinks {
        assert_eq!(write(&mut **sink, &round(number)).await, [None, None]);
    }
}

async fn assert_all_wait(sinks: &mut [Box<dyn Sink>], number: u32) {
    for sink in sinks {
        let error = sink.write(&round(number)).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Unavailable, "{}", error.report());
    }
}

async fn follow_a_slot(start: ServerStarter) {
    let cluster = SlotMove::prepare(start);
    let SlotMove { from, to, .. } = &cluster;
    let mut sinks = [
        // No retention period of this length ends during the test.
        open_sink(&config(
            to,
            "{a}once:{table}",
            &json!({"idempotency_ttl_ms": "365d"}),
        ))
        .await,
        open_sink(&config(
            to,
            "{a}plain:{table}",
            &json!({"deduplicate": false}),
        ))
        .await,
        keys::open(&json!({"addr": to.address(), "key": "{a}key:{table}"})).await,
    ];
    write_all(&mut sinks, 1).await;

    cluster.set_slot(to, "IMPORTING", from);
    cluster.set_slot(from, "MIGRATING", to);
    write_all(&mut sinks, 2).await;

    // Only a stream that is apart from its deduplication keys has to wait.
    cluster.migrate("*:x");
    assert_all_wait(&mut sinks[..1], 3).await;
    write_all(&mut sinks[1..], 3).await;

    cluster.migrate("*");
    for number in 1..=3 {
        write_all(&mut sinks[..1], number).await;
    }

    // Nodes that redirect to each other are not followed forever.
    to.cli(&["CLUSTER", "SETSLOT", &cluster.slot, "STABLE"]);
    assert_all_wait(&mut sinks, 4).await;
    cluster.set_slot(to, "IMPORTING", from);
    write_all(&mut sinks, 4).await;

    cluster.set_slot(to, "NODE", to);
    cluster.set_slot(from, "NODE", to);
    write_all(&mut sinks[..1], 4).await;
    write_all(&mut sinks, 5).await;

    for table in ["x", "y"] {
        for (command, name) in [("XLEN", "once"), ("XLEN", "plain"), ("GET", "key")] {
            let key = format!("{{a}}{name}:{table}");
            assert_eq!(to.cli(&[command, &key]), "5", "{key}");
        }
    }
}

#[tokio::test]
async fn sinks_follow_a_slot() {
    follow_a_slot(RedisTestServer::start_with).await;
}

#[tokio::test]
async fn sinks_follow_a_slot_on_redis_8() {
    follow_a_slot(RedisTestServer::start_version_8).await;
}
