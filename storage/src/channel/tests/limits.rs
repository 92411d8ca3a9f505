//! I9: every resource is bounded, and requests that exceed a limit are rejected.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use hermod_proto::cluster::v1::{
    CallReply, CallRequest, call_reply::Answer, node_client::NodeClient,
};
use http::Uri;
use tonic::{Response, Status};

use super::node::{CALL_TIMEOUT, ChannelTestNode, call, identity};
use crate::channel::{
    BODY_BYTES_MAX, RpcChannel as _, RpcConnectionPool, RpcError, RpcTopic, link::PeerLink,
    service::REJECTED_METADATA_KEY, tasks::RpcTaskGroup, transport::TcpDialer,
};

const MIB: usize = 1 << 20;

/// A client that bypasses the client-side limits.
struct UncheckedClient {
    tasks: RpcTaskGroup,
    link: Arc<PeerLink>,
}

impl UncheckedClient {
    fn new(node: &ChannelTestNode) -> Self {
        Self {
            tasks: RpcTaskGroup::default(),
            link: Arc::new(PeerLink::new(
                &node.address,
                &identity(),
                Arc::new(TcpDialer),
            )),
        }
    }

    async fn call(&self, request: CallRequest) -> Result<Response<CallReply>, Status> {
        let channel = self.link.get_or_connect(&self.tasks).await.unwrap();
        NodeClient::with_origin(channel, Uri::from_static("https://node.hermod.internal"))
            .call(request)
            .await
    }
}

fn request() -> CallRequest {
    CallRequest {
        topic: RpcTopic::RaftAppend as u32,
        timeout_ms: 10_000,
        ..CallRequest::default()
    }
}

async fn rejection_reason(client: &UncheckedClient, request: CallRequest) -> String {
    match client.call(request).await.unwrap().into_inner().answer {
        Some(Answer::Refusal(reason)) => reason,
        other => panic!("not rejected: {other:?}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i9_accepts_maximum_body_and_rejects_larger() {
    let node = ChannelTestNode::start().await;
    let connections = RpcConnectionPool::new(&identity());
    for bytes in [16 * MIB, BODY_BYTES_MAX] {
        let large = call(RpcTopic::RaftAppend, vec![3; bytes]);
        let result = connections.call(&node.address, large, CALL_TIMEOUT).await;
        assert!(result == Ok(Bytes::from(vec![3; bytes])), "{bytes} bytes");
    }
    let larger = call(RpcTopic::RaftAppend, vec![3; 21 * MIB]);
    let result = connections.call(&node.address, larger, CALL_TIMEOUT).await;
    assert!(matches!(result, Err(RpcError::Refused { .. })));
    assert_eq!(node.counters.calls(), 2);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn i9_server_enforces_body_limit() {
    let node = ChannelTestNode::start().await;
    let client = UncheckedClient::new(&node);
    let mut large = request();
    large.body = vec![3; 21 * MIB].into();
    let status = client.call(large).await.unwrap_err();
    assert!(
        status.metadata().contains_key(REJECTED_METADATA_KEY),
        "{status:?}"
    );
    assert_eq!(node.counters.calls(), 0);

    assert!(
        client.call(request()).await.is_ok(),
        "the connection stays open"
    );
    assert_eq!(node.counters.connections(), 1);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn i9_oversized_response_yields_unknown_outcome() {
    let node = ChannelTestNode::start().await;
    let connections = RpcConnectionPool::new(&identity());
    for (bytes, fits) in [(BODY_BYTES_MAX, true), (BODY_BYTES_MAX + 1, false)] {
        let question = call(RpcTopic::Question, bytes.to_string());
        match connections
            .call(&node.address, question, CALL_TIMEOUT)
            .await
        {
            Ok(body) => assert!(fits && body.len() == bytes),
            Err(RpcError::Unknown { .. }) => assert!(!fits),
            Err(error) => panic!("{error}"),
        }
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rejects_unknown_topic() {
    let node = ChannelTestNode::start().await;
    let client = UncheckedClient::new(&node);
    let last = RpcTopic::ALL
        .iter()
        .map(|topic| *topic as u32)
        .max()
        .unwrap();
    // The low 16 bits of the last value match a known topic.
    for topic in [0, last + 1, (1 << 16) + 1] {
        let unknown = CallRequest { topic, ..request() };
        let reason = rejection_reason(&client, unknown).await;
        assert_eq!(reason, format!("unknown topic {topic}"));
    }
    assert_eq!(node.counters.calls(), 0);
    assert_eq!(node.counters.refused_calls(), 3);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rejects_call_with_zero_timeout() {
    let node = ChannelTestNode::start().await;
    let mut late = request();
    late.timeout_ms = 0;
    let reason = rejection_reason(&UncheckedClient::new(&node), late).await;
    assert_eq!(reason, "the call's deadline has already passed");
    node.stop().await;
}

/// The server enforces the timeout itself, regardless of the client.
#[tokio::test(flavor = "multi_thread")]
async fn server_cancels_call_at_caller_deadline() {
    let node = ChannelTestNode::start().await;
    let mut slow = request();
    slow.topic = RpcTopic::Submit as u32;
    slow.timeout_ms = 200;
    let status = UncheckedClient::new(&node).call(slow).await.unwrap_err();
    assert_eq!(status.code(), tonic::Code::DeadlineExceeded);
    assert!(!status.metadata().contains_key(REJECTED_METADATA_KEY));
    node.wait_for_pending_calls(0).await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn i9_links_are_bounded_and_dead_links_are_evicted() {
    let connections = RpcConnectionPool::new(&identity());
    // Nothing listens on port 1, so each connection attempt fails and its link is closed.
    for number in 0..600 {
        let address = format!("127.0.{}.{}:1", number / 200, 1 + number % 200);
        let result = connections
            .call(&address, call(RpcTopic::Hello, ""), Duration::from_secs(5))
            .await;
        assert!(
            matches!(&result, Err(RpcError::Unreachable { reason, .. }) if !reason.contains("too many")),
            "{result:?}"
        );
    }
    let node = ChannelTestNode::start().await;
    node.echo(&connections, "on").await.unwrap();
    node.stop().await;
}
