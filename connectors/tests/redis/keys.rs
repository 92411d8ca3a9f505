//! Tests the `redis_keys` sink.

use hermod_sdk::{Message, Operation, Sink, SinkContext, SinkOwnership};
use hermod_testkit::{RedisTestDeployment, RedisTestServer};
use serde_json::{Value, json};

use super::{batch, write};

pub(super) async fn open(config: &Value) -> Box<dyn Sink> {
    let factory = hermod_connectors::sink("redis_keys")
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

pub(super) fn event(payload: &Value) -> Message {
    Message::new("m", payload.to_string())
}

#[tokio::test]
async fn sets_deletes_and_expires_the_keys_that_messages_name() {
    let server = RedisTestServer::start();
    server.cli(&[
        "MSET",
        "s:kept",
        "old",
        "s:stale",
        "old",
        "s:renamed",
        "old",
    ]);
    let mut sink = open(&json!({
        "addr": server.address(),
        "key": "s:{payload.id}",
        "action": "{payload.do}",
        "ttl_ms": "1h",
        "expires_at": "until",
    }))
    .await;

    let mut renaming = event(&json!({"id": "new", "do": "set"})).with_operation(Operation::Update);
    renaming.before = Some(r#"{"id":"renamed"}"#.into());
    let messages = [
        event(&json!({"id": "a b\r\n", "do": "set", "until": "2100-01-01T00:00:00Z"})),
        event(&json!({"do": "set"})),
        event(&json!({"id": "kept", "do": "flushall"})),
        event(&json!({"id": "kept", "do": "expire"})),
        event(&json!({"id": "stale", "do": "set"})),
        event(&json!({"id": "stale", "do": "delete"})),
        event(&json!({"id": "past", "do": "set", "until": "1960-01-01T00:00:00Z"})),
        renaming,
    ];
    let reasons = write(&mut *sink, &batch(messages)).await;

    let rejected: Vec<_> = (0..reasons.len())
        .filter(|index| reasons[*index].is_some())
        .collect();
    assert_eq!(rejected, [1, 2]);
    assert_eq!(
        server.cli(&["EXISTS", "s:stale", "s:past", "s:renamed"]),
        "0"
    );
    assert_eq!(server.cli(&["EXPIRETIME", "s:a b\r\n"]), "4102444800");
    assert_eq!(server.cli(&["GET", "s:kept"]), "old");
    for key in ["s:kept", "s:new"] {
        let ttl: i64 = server.cli(&["TTL", key]).parse().unwrap();
        assert!((1..=3600).contains(&ttl), "{key}: {ttl}");
    }
}

#[tokio::test]
async fn writes_each_key_to_its_node_of_a_cluster() {
    let cluster = RedisTestDeployment::start_cluster();
    let mut sink = open(&json!({"addr": cluster.address(), "key": "{payload.key}"})).await;

    let keys: Vec<_> = (0..200)
        .map(|n| format!("k{n}"))
        .chain(["{a}b", "{}c", "é"].map(str::to_owned))
        .collect();
    let messages = keys.iter().map(|key| event(&json!({"key": key})));
    let reasons = write(&mut *sink, &batch(messages)).await;
    assert_eq!(reasons, vec![None; keys.len()]);

    for key in keys.iter().rev().take(8) {
        let primary = &cluster.nodes[cluster.primary_of(key).unwrap()];
        assert_eq!(primary.cli(&["GET", key]), json!({"key": key}).to_string());
    }
}
