//! Redis Cluster, demoted primaries, and IDs that a source reuses.

use hermod_sdk::{ErrorKind, Message};
use hermod_testkit::{RedisTestDeployment, RedisTestServer};
use serde_json::json;

use super::{
    RedisTestReader, batch, config, open_sink, sink_factory, text_batch, unique_key, write,
};

#[tokio::test]
async fn one_batch_is_spread_over_the_nodes_of_a_cluster() {
    let cluster = RedisTestDeployment::start_cluster();
    // A node that stalls must not cause a failover.
    for node in &cluster.nodes {
        node.cli(&["CONFIG", "SET", "cluster-node-timeout", "15000"]);
    }
    cluster.wait_until_healthy();

    // Any node will do as a seed, even a replica.
    let seed = &cluster.nodes[5];
    let mut sink = open_sink(&config(seed, "shop:{table}", &json!({}))).await;
    let rows =
        batch((0..40).map(|n| {
            Message::new(n.to_string(), n.to_string()).with_table(format!("t{}", n % 20))
        }));
    for expected_duplicates in [0, 40] {
        assert_eq!(write(&mut *sink, &rows).await, vec![None; 40]);
        assert_eq!(sink.take_duplicates().len(), expected_duplicates);
    }
    for n in 0..20 {
        assert_eq!(seed.cli(&["-c", "XLEN", &format!("shop:t{n}")]), "2");
    }
    let mut reader = RedisTestReader::open(&config(seed, "shop:t7", &json!({})), None).await;
    assert_eq!(reader.payloads(2).await, ["7", "27"]);
    assert_eq!(
        sink_factory(&config(seed, "x", &json!({})))
            .discover()
            .await
            .unwrap()
            .len(),
        20
    );
    let several = config(seed, "shop:t1, shop:t2", &json!({}));
    let error = RedisTestReader::try_open(&several, None)
        .await
        .err()
        .unwrap();
    assert!(
        error.kind() == ErrorKind::ACTION_REQUIRED
            && error.report().contains("one source per stream"),
        "{}",
        error.report()
    );
}

#[tokio::test]
async fn sink_reconnects_after_its_server_is_demoted() {
    let (old, new) = (RedisTestServer::start(), RedisTestServer::start());
    let both = json!({"addr": format!("{},{}", old.address(), new.address())});
    let mut sink = open_sink(&config(&old, "s", &both)).await;
    write(&mut *sink, &text_batch(&["1"])).await;
    old.cli(&["REPLICAOF", "127.0.0.1", &new.port().to_string()]);
    assert_eq!(
        sink.write(&text_batch(&["2"])).await.unwrap_err().kind(),
        ErrorKind::Unavailable
    );
    write(&mut *sink, &text_batch(&["2"])).await;
    assert_eq!(new.cli(&["XLEN", "s"]), "1");
}

#[tokio::test]
async fn i3_different_messages_with_one_id_are_all_written_once() {
    let (server, stream) = (RedisTestServer::shared(), unique_key("reused-id"));
    let mut sink = open_sink(&config(server, &stream, &json!({}))).await;
    let states =
        batch(["placed", "paid", "shipped", "paid"].map(|state| Message::new("order-7", state)));
    for expected_duplicates in [1, 4] {
        write(&mut *sink, &states).await;
        assert_eq!(sink.take_duplicates().len(), expected_duplicates);
        assert_eq!(server.cli(&["XLEN", &stream]), "3");
    }
}
