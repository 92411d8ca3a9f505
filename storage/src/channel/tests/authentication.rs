//! Clients outside the cluster are rejected during the TLS handshake.

use std::{sync::Arc, time::Duration};

use hermod_testkit::wait_for_async;
use rustls::{
    ClientConfig, RootCertStore, SignatureScheme, client::ResolvesClientCert, sign::CertifiedKey,
    version::TLS12,
};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};
use tokio_rustls::{TlsConnector, client::TlsStream};

use super::node::{ChannelTestNode, SECRET, call, foreign_identity, identity};
use crate::channel::{
    IdentityError, NodeTlsIdentity, RpcChannel as _, RpcConnectionPool, RpcError, RpcListener,
    RpcTopic,
};

const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";

#[derive(Debug)]
struct NoCertificate;

impl ResolvesClientCert for NoCertificate {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        None
    }

    fn has_certs(&self) -> bool {
        false
    }
}

async fn tls_handshake(
    node: &ChannelTestNode,
    config: ClientConfig,
) -> std::io::Result<TlsStream<TcpStream>> {
    let stream = TcpStream::connect(&node.address).await.unwrap();
    TlsConnector::from(Arc::new(config))
        .connect(NodeTlsIdentity::peer_name().unwrap(), stream)
        .await
}

/// Asserts that a client presenting `certificate` is rejected. The client trusts the node's
/// certificate, so only client authentication can fail.
async fn assert_rejected_with(certificate: Arc<dyn ResolvesClientCert>) {
    let node = ChannelTestNode::start().await;
    let mut config = (*identity().client()).clone();
    config.client_auth_cert_resolver = certificate;
    // In TLS 1.3 the client completes its handshake before the server rejects it.
    let mut stream = tls_handshake(&node, config).await.unwrap();
    let mut response = Vec::new();
    let sent = stream.write_all(PREFACE).await;
    let read = stream.read_to_end(&mut response).await;
    assert!(sent.is_err() || read.is_err(), "an alert is an error");
    assert_eq!(response, b"", "no HTTP/2 bytes are sent");
    wait_for_async("the refusal", async || {
        node.counters.refused_connections() == 1
    })
    .await;
    assert_eq!(node.counters.connections(), 0);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rejects_client_without_certificate() {
    assert_rejected_with(Arc::new(NoCertificate)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rejects_client_with_certificate_from_another_cluster() {
    assert_rejected_with(Arc::clone(
        &foreign_identity().client().client_auth_cert_resolver,
    ))
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn accepts_client_with_cluster_certificate() {
    let node = ChannelTestNode::start().await;
    let mut stream = tls_handshake(&node, (*identity().client()).clone())
        .await
        .unwrap();
    stream.write_all(PREFACE).await.unwrap();
    let mut header = [0; 9];
    stream.read_exact(&mut header).await.unwrap();
    assert_eq!(header[3], 4, "SETTINGS comes first");
    assert_eq!(node.counters.connections(), 1);
    drop(stream);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sends_nothing_to_node_with_different_secret() {
    let node = ChannelTestNode::start().await;
    let connections = RpcConnectionPool::new(&foreign_identity());
    let response = node.echo(&connections, "secret plans").await;
    let Err(RpcError::Unreachable { reason, .. }) = response else {
        panic!("{response:?}");
    };
    assert!(reason.contains("certificate"), "{reason}");
    wait_for_async("the refusal", async || {
        node.counters.refused_connections() == 1
    })
    .await;
    assert_eq!(node.counters.connections(), 0);
    assert_eq!(node.counters.calls(), 0);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rejects_non_tls_traffic_before_parsing() {
    let node = ChannelTestNode::start().await;
    let garbage = [0xa5; 4096];
    let non_tls: [&[u8]; 3] = [PREFACE, b"GET / HTTP/1.1\r\nhost: a\r\n\r\n", &garbage];
    for (number, bytes) in (1..).zip(non_tls) {
        let mut stream = TcpStream::connect(&node.address).await.unwrap();
        stream.write_all(bytes).await.unwrap();
        let mut response = Vec::new();
        // A connection reset is as acceptable as EOF.
        if stream.read_to_end(&mut response).await.is_ok() {
            // The only permitted response is a TLS alert.
            assert!(response.is_empty() || response[0] == 0x15, "{response:?}");
        }
        wait_for_async("the refusal", async || {
            node.counters.refused_connections() == number
        })
        .await;
    }
    assert_eq!(node.counters.connections(), 0);
    node.echo(&RpcConnectionPool::new(&identity()), "on")
        .await
        .unwrap();
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rejects_tls_1_2() {
    let node = ChannelTestNode::start().await;
    let provider = hermod_tls::provider();
    let config = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&TLS12])
        .unwrap()
        .with_root_certificates(RootCertStore::empty())
        .with_no_client_auth();
    let error = tls_handshake(&node, config).await.unwrap_err();
    assert!(error.to_string().contains("ProtocolVersion"), "{error}");
    wait_for_async("the refusal", async || {
        node.counters.refused_connections() == 1
    })
    .await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn i9_idle_unauthenticated_connections_are_limited_and_closed() {
    let node = ChannelTestNode::start().await;
    let connections = RpcConnectionPool::new(&identity());
    node.echo(&connections, "first").await.unwrap();
    let mut silent = Vec::new();
    for _ in 0..64 {
        silent.push(TcpStream::connect(&node.address).await.unwrap());
    }
    let mut one_more = TcpStream::connect(&node.address).await.unwrap();
    let mut received = Vec::new();
    one_more.read_to_end(&mut received).await.unwrap();
    wait_for_async("the refusal", async || {
        node.counters.refused_connections() > 0
    })
    .await;
    assert_eq!(node.counters.refused_connections(), 1);
    node.echo(&connections, "members go on").await.unwrap();

    for stream in &mut silent {
        stream.read_to_end(&mut received).await.unwrap();
    }
    assert_eq!(received, b"");
    wait_for_async("the refusal", async || {
        node.counters.refused_connections() == 65
    })
    .await;
    node.echo(&RpcConnectionPool::new(&identity()), "and there is room")
        .await
        .unwrap();
    node.stop().await;
}

#[test]
fn rejects_short_secret() {
    let error = NodeTlsIdentity::from_secret(b"fifteen bytes..", "a").unwrap_err();
    assert!(matches!(error, IdentityError::ShortSecret { bytes: 15 }));
    assert!(!error.to_string().contains("fifteen"), "{error}");
    assert!(NodeTlsIdentity::from_secret(b"sixteen bytes...", "a").is_ok());
}

#[tokio::test]
async fn i10_debug_output_omits_secret_and_keys() {
    let identity = identity();
    assert_eq!(format!("{identity:?}"), "Identity { node: \"a\", .. }");
    let connections = RpcConnectionPool::new(&identity);
    let handler = Arc::new(super::node::ScriptedHandler::default());
    let listener = RpcListener::bind("127.0.0.1:0", &identity, handler).await;
    let listener = listener.unwrap();
    let secret = String::from_utf8_lossy(SECRET);
    let error = connections
        .call(
            "127.0.0.1:1",
            call(RpcTopic::StoreKey, SECRET),
            Duration::from_secs(5),
        )
        .await
        .unwrap_err();
    for output in [
        format!("{connections:?}"),
        format!("{listener:?}"),
        format!("{error:?} {error}"),
    ] {
        assert!(!output.contains(&*secret), "{output}");
        assert!(output.len() < 300, "{output}");
    }
}
