//! Calls between cluster members and their possible outcomes.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use hermod_testkit::wait_for_async;
use tokio::task::JoinSet;

use super::node::{CALL_TIMEOUT, ChannelTestNode, call, identity};
use crate::channel::{RpcChannel as _, RpcConnectionPool, RpcError, RpcTopic};

#[test]
fn every_topic_round_trips_through_its_number() {
    for topic in RpcTopic::ALL {
        assert_eq!(RpcTopic::from_number(*topic as u32), Some(*topic));
    }
    assert_eq!(RpcTopic::from_number(0), None);
    assert_eq!(RpcTopic::from_number(65_536 + RpcTopic::Hello as u32), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn call_arrives_unchanged_and_gets_response() {
    let node = ChannelTestNode::start().await;
    let connections = RpcConnectionPool::new(&identity());
    let sent = call(RpcTopic::Hello, "who are you");
    let expected = format!("{sent:?}, true");
    let result = connections.call(&node.address, sent, CALL_TIMEOUT).await;
    assert_eq!(result, Ok(Bytes::from(expected)));

    assert_eq!(node.echo(&connections, "").await, Ok(Bytes::new()));
    assert_eq!(node.counters.connections(), 1, "connection is shared");
    assert_eq!(node.counters.calls(), 2);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn call_in_parts_arrives_as_one_body() {
    let node = ChannelTestNode::start().await;
    let connections = RpcConnectionPool::new(&identity());
    let large = "x".repeat(100_000);
    let more = [large.clone(), String::new(), "end".to_owned()].map(Bytes::from);
    let mut joined = call(RpcTopic::Hello, "");
    joined.body = format!("start{large}end").into();

    let first = call(RpcTopic::Hello, "start");
    let result = connections.call_in_parts(&node.address, first, &more, CALL_TIMEOUT);
    assert_eq!(result.await, Ok(Bytes::from(format!("{joined:?}, true"))));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rejection_includes_reason() {
    let node = ChannelTestNode::start().await;
    let connections = RpcConnectionPool::new(&identity());
    let membership = call(RpcTopic::Membership, "");
    let result = connections
        .call(&node.address, membership, CALL_TIMEOUT)
        .await;
    let expected = RpcError::Refused {
        address: node.address.clone(),
        reason: "not the leader".to_owned(),
    };
    assert_eq!(result, Err(expected));
    assert_eq!(node.counters.refused_calls(), 1);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn timed_out_call_has_unknown_outcome_and_is_cancelled_on_server() {
    let node = ChannelTestNode::start().await;
    let connections = RpcConnectionPool::new(&identity());
    node.echo(&connections, "connect").await.unwrap();
    let slow = call(RpcTopic::Submit, "");
    let result = connections
        .call(&node.address, slow, Duration::from_secs(3))
        .await;
    assert!(
        matches!(result, Err(RpcError::Unknown { .. })),
        "{result:?}"
    );
    assert_eq!(node.counters.calls(), 2, "the call arrived");
    node.wait_for_pending_calls(0).await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn dropped_call_is_cancelled_on_server() {
    let node = ChannelTestNode::start().await;
    let connections = RpcConnectionPool::new(&identity());
    let slow = connections.call(&node.address, call(RpcTopic::Submit, ""), CALL_TIMEOUT);
    tokio::select! {
        result = slow => panic!("unexpected response: {result:?}"),
        () = node.wait_for_pending_calls(1) => {}
    }
    node.wait_for_pending_calls(0).await;
    node.echo(&connections, "on").await.unwrap();
    assert_eq!(node.counters.connections(), 1);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn handler_panic_fails_call_but_keeps_connection() {
    let node = ChannelTestNode::start().await;
    let connections = RpcConnectionPool::new(&identity());
    let (panicking_call, blocking_call) =
        (call(RpcTopic::StoreKey, ""), call(RpcTopic::Submit, "well"));
    let (panicked, completed) = tokio::join!(
        async {
            node.wait_for_pending_calls(1).await;
            let result = connections
                .call(&node.address, panicking_call, CALL_TIMEOUT)
                .await;
            node.release.cancel();
            result
        },
        connections.call(&node.address, blocking_call, CALL_TIMEOUT)
    );
    assert!(
        matches!(panicked, Err(RpcError::Unknown { .. })),
        "{panicked:?}"
    );
    assert_eq!(completed, Ok(Bytes::from("well")));
    assert_eq!(node.counters.panics(), 1);
    assert_eq!(node.counters.connections(), 1);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn handles_thousand_concurrent_calls() {
    let node = ChannelTestNode::start().await;
    let connections = Arc::new(RpcConnectionPool::new(&identity()));
    let mut calls = JoinSet::new();
    for number in 0..1000 {
        let (connections, address) = (Arc::clone(&connections), node.address.clone());
        calls.spawn(async move {
            let body = Bytes::from(format!("{number}"));
            let call = call(RpcTopic::Submit, body.clone());
            (connections.call(&address, call, CALL_TIMEOUT).await, body)
        });
    }
    node.wait_for_pending_calls(1000).await;
    node.release.cancel();
    for (result, body) in calls.join_all().await {
        assert_eq!(result, Ok(body));
    }
    assert_eq!(node.counters.connections(), 1);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn mass_cancellation_keeps_connection_open() {
    let node = ChannelTestNode::start().await;
    let connections = Arc::new(RpcConnectionPool::new(&identity()));
    for _ in 0..3 {
        let mut calls = JoinSet::new();
        for _ in 0..1000 {
            let (connections, address) = (Arc::clone(&connections), node.address.clone());
            calls.spawn(async move {
                let call = call(RpcTopic::Submit, "");
                connections.call(&address, call, CALL_TIMEOUT).await
            });
        }
        wait_for_any_pending_call(&node).await;
        calls.shutdown().await;
        node.wait_for_pending_calls(0).await;
    }
    node.echo(&connections, "on").await.unwrap();
    assert_eq!(node.counters.connections(), 1);
    node.stop().await;
}

async fn wait_for_any_pending_call(node: &ChannelTestNode) {
    wait_for_async("a pending call", async || {
        node.waiting.load(std::sync::atomic::Ordering::SeqCst) > 0
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_client_requests_do_not_block_raft_traffic() {
    let node = ChannelTestNode::start().await;
    let connections = Arc::new(RpcConnectionPool::new(&identity()));
    let mut calls = JoinSet::new();
    for _ in 0..1500 {
        let (connections, address) = (Arc::clone(&connections), node.address.clone());
        calls.spawn(async move {
            let call = call(RpcTopic::Push, "");
            connections.call(&address, call, CALL_TIMEOUT).await
        });
    }
    node.wait_for_pending_calls(1000).await;
    node.echo(&connections, "heartbeat").await.unwrap();
    assert_eq!(node.counters.connections(), 2);
    node.release.cancel();
    for result in calls.join_all().await {
        assert_eq!(result, Ok(Bytes::new()));
    }
    node.stop().await;
}
