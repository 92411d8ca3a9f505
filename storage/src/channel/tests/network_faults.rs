//! Unreachable nodes, restarted nodes and networks that silently drop traffic.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use hermod_testkit::free_port;
use tokio::{
    io::copy_bidirectional,
    net::{TcpListener, TcpStream},
    task::JoinSet,
    time::Instant,
};
use tokio_util::sync::CancellationToken;

use super::node::{CALL_TIMEOUT, ChannelTestNode, call, identity};
use crate::channel::{RpcChannel as _, RpcConnectionPool, RpcError, RpcTopic};

fn heartbeat() -> crate::channel::RpcRequest {
    call(RpcTopic::RaftAppend, "")
}

#[tokio::test(flavor = "multi_thread")]
async fn address_without_listener_is_unreachable() {
    let address = format!("127.0.0.1:{}", free_port());
    let connections = RpcConnectionPool::new(&identity());
    for address in [&*address, "no such host:1", "127.0.0.1"] {
        let response = connections.call(address, heartbeat(), CALL_TIMEOUT).await;
        assert!(
            matches!(response, Err(RpcError::Unreachable { .. })),
            "{response:?}"
        );
    }
}

/// Simulates a paused node or a network that drops traffic: TCP connects, but nothing else happens.
#[tokio::test(flavor = "multi_thread")]
async fn unresponsive_node_is_unreachable_and_does_not_block_callers() {
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = silent.local_addr().unwrap().to_string();
    let connections = Arc::new(RpcConnectionPool::new(&identity()));
    let mut calls = JoinSet::new();
    // All calls share a single one-second connection attempt. Run sequentially, they would take
    // minutes.
    for number in 0..300 {
        let (connections, address) = (Arc::clone(&connections), address.clone());
        calls.spawn(async move {
            let timeout = if number % 2 == 0 {
                Duration::from_millis(150)
            } else {
                CALL_TIMEOUT
            };
            connections.call(&address, heartbeat(), timeout).await
        });
    }
    for response in calls.join_all().await {
        assert!(
            matches!(response, Err(RpcError::Unreachable { .. })),
            "{response:?}"
        );
    }
}

/// Asserts that a restarted node is reachable. The first call may still hit the stale connection,
/// but the second must not.
async fn assert_reconnects(node: &ChannelTestNode, connections: &RpcConnectionPool) {
    match node.echo(connections, "back").await {
        Ok(_) => return,
        Err(RpcError::Unknown { .. }) => {}
        Err(error) => panic!("{error}"),
    }
    assert_eq!(
        node.echo(connections, "back").await,
        Ok(Bytes::from("back"))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn reconnects_to_restarted_node() {
    let mut node = ChannelTestNode::start().await;
    let address = node.address.clone();
    let connections = RpcConnectionPool::new(&identity());
    for round in 0..5 {
        node.echo(&connections, "before").await.unwrap();
        if round % 2 == 0 {
            node.stop().await;
        } else {
            node.crash().await;
        }
        let while_down = connections.call(&address, heartbeat(), CALL_TIMEOUT).await;
        assert!(while_down.is_err(), "{while_down:?}");
        node = ChannelTestNode::start_at(&address).await;
        assert_reconnects(&node, &connections).await;
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn in_flight_call_has_unknown_outcome_when_node_crashes() {
    let node = ChannelTestNode::start().await;
    let connections = RpcConnectionPool::new(&identity());
    let blocking_call = call(RpcTopic::Submit, "");
    let address = node.address.clone();
    let (response, ()) = tokio::join!(
        connections.call(&address, blocking_call, CALL_TIMEOUT),
        async {
            node.wait_for_pending_calls(1).await;
            node.crash().await;
        }
    );
    assert!(
        matches!(response, Err(RpcError::Unknown { .. })),
        "{response:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn stopping_node_completes_in_flight_calls() {
    let node = ChannelTestNode::start().await;
    let connections = RpcConnectionPool::new(&identity());
    let blocking_call = call(RpcTopic::Submit, "last");
    let address = node.address.clone();
    let (response, ()) = tokio::join!(
        connections.call(&address, blocking_call, CALL_TIMEOUT),
        async {
            node.wait_for_pending_calls(1).await;
            node.begin_shutdown();
            node.release.cancel();
            node.stop().await;
        }
    );
    assert_eq!(response, Ok(Bytes::from("last")));
}

#[tokio::test(flavor = "multi_thread")]
async fn stuck_call_does_not_block_node_shutdown() {
    let node = ChannelTestNode::start().await;
    let connections = RpcConnectionPool::new(&identity());
    let blocking_call = call(RpcTopic::Submit, "");
    let address = node.address.clone();
    let (response, ()) = tokio::join!(
        connections.call(&address, blocking_call, CALL_TIMEOUT),
        async {
            node.wait_for_pending_calls(1).await;
            node.stop().await;
        }
    );
    assert!(
        matches!(response, Err(RpcError::Unknown { .. })),
        "{response:?}"
    );
    assert!(
        TcpListener::bind(&address).await.is_ok(),
        "its port is free"
    );
}

/// A partitioned connection is dropped automatically, so a new one is opened as soon as the node is
/// reachable again. The old TCP connection would only retransmit after a backoff that grew during
/// the partition.
#[tokio::test(flavor = "multi_thread")]
async fn opens_new_connection_after_partition() {
    let node = ChannelTestNode::start().await;
    let proxy = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = proxy.local_addr().unwrap().to_string();
    let cut = CancellationToken::new();
    let mut tasks = JoinSet::new();
    tasks.spawn(forward(proxy, node.address.clone(), cut.clone()));

    let connections = RpcConnectionPool::new(&identity());
    connections
        .call(&address, heartbeat(), CALL_TIMEOUT)
        .await
        .unwrap();
    cut.cancel();
    let partitioned = connections
        .call(&address, heartbeat(), Duration::from_millis(150))
        .await;
    assert!(
        matches!(partitioned, Err(RpcError::Unknown { .. })),
        "{partitioned:?}"
    );
    let deadline = Instant::now() + CALL_TIMEOUT;
    loop {
        let timeout = Duration::from_millis(150);
        if connections
            .call(&address, heartbeat(), timeout)
            .await
            .is_ok()
        {
            break;
        }
        assert!(Instant::now() < deadline, "never reconnected");
    }
    assert_eq!(node.counters.connections(), 2);
    tasks.shutdown().await;
    node.stop().await;
}

/// Proxies connections to `to`. Once `cut` is canceled, the first connection silently drops all
/// traffic; the others are unaffected.
async fn forward(proxy: TcpListener, to: String, cut: CancellationToken) {
    let mut streams = JoinSet::new();
    for number in 0..u32::MAX {
        let (mut from, _) = proxy.accept().await.unwrap();
        let mut to = TcpStream::connect(&to).await.unwrap();
        let cut = if number == 0 {
            cut.clone()
        } else {
            CancellationToken::new()
        };
        streams.spawn(async move {
            // The cut comes first, so that nothing is copied after it.
            tokio::select! {
                biased;
                // Keep both sockets open.
                () = cut.cancelled() => std::future::pending().await,
                _ = copy_bidirectional(&mut from, &mut to) => {}
            }
        });
    }
}
