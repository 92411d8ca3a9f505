//! TLS certificate verification.

use std::{fs, net::SocketAddr, path::PathBuf, sync::Arc};

use hermod_sdk::{ErrorKind, SinkWriteResult};
use hermod_testkit::MockHttpServer;
use rustls::{
    ServerConfig,
    pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer},
};
use serde_json::json;
use tempfile::TempDir;
use tokio::{
    net::{TcpListener, TcpStream},
    task::JoinSet,
};
use tokio_rustls::TlsAcceptor;

use super::{factory, open, texts};

/// A TLS-terminating proxy with a self-signed certificate.
pub(crate) struct TlsProxy {
    pub(crate) address: SocketAddr,
    pub(crate) ca_file: PathBuf,
    _directory: TempDir,
    _tasks: JoinSet<()>,
}

impl TlsProxy {
    pub(crate) async fn in_front_of(server: &MockHttpServer) -> Self {
        Self::for_port(server.port()).await
    }

    /// Starts a proxy to a local port.
    pub(crate) async fn for_port(port: u16) -> Self {
        let certified = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        let directory = tempfile::tempdir().unwrap();
        let ca_file = directory.path().join("ca.pem");
        fs::write(&ca_file, certified.cert.pem()).unwrap();
        let key = PrivateKeyDer::Pkcs8(PrivatePkcs8KeyDer::from(
            certified.signing_key.serialize_der(),
        ));
        let config = ServerConfig::builder_with_provider(hermod_tls::provider())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![certified.cert.der().clone()], key)
            .unwrap();
        let acceptor = TlsAcceptor::from(Arc::new(config));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let mut tasks = JoinSet::new();
        tasks.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                // A client that does not trust the certificate aborts the handshake.
                let Ok(mut client) = acceptor.accept(stream).await else {
                    continue;
                };
                let mut upstream = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
                tokio::io::copy_bidirectional(&mut client, &mut upstream)
                    .await
                    .ok();
            }
        });
        Self {
            address,
            ca_file,
            _directory: directory,
            _tasks: tasks,
        }
    }
}

#[tokio::test]
async fn trusts_server_signed_by_configured_ca() {
    let server = MockHttpServer::start();
    let proxy = TlsProxy::in_front_of(&server).await;
    let url = format!("https://{}/in", proxy.address);
    let config = json!({"url": url, "tls_ca_file": proxy.ca_file});
    factory(&config).probe().await.unwrap();
    let mut sink = open(config).await;
    assert_eq!(
        sink.write(&texts(&["1"])).await.unwrap(),
        SinkWriteResult::All
    );
    assert_eq!(server.seen().len(), 1);
}

#[tokio::test]
async fn sends_nothing_to_untrusted_server() {
    let server = MockHttpServer::start();
    let (proxy, other) = (
        TlsProxy::in_front_of(&server).await,
        TlsProxy::in_front_of(&server).await,
    );
    let url = format!("https://{}/in", proxy.address);
    let config = json!({"url": url, "tls_ca_file": other.ca_file});
    let error = factory(&config).probe().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable);
    let mut sink = open(config).await;
    let error = sink.write(&texts(&["1"])).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable);
    assert!(server.seen().is_empty());
}

#[tokio::test]
async fn invalid_ca_file_is_named_in_error() {
    for content in ["", "no certificate\n"] {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("ca.pem");
        fs::write(&path, content).unwrap();
        let config = json!({"url": "https://127.0.0.1:1/", "tls_ca_file": path});
        let error = factory(&config).probe().await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::ACTION_REQUIRED);
        assert!(error.report().contains("ca.pem"), "{}", error.report());
    }
}
