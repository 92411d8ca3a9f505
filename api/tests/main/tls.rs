//! TLS on all listeners.

use std::{fs, time::Duration};

use hermod_api::{ListenerOptions, Server, ServerLimits, Tls, TlsFiles};
use hermod_sdk::PushProtocol;
use hermod_testkit::wait_for_async;
use rustls::pki_types::CertificateDer;
use tokio::{io::AsyncReadExt, net::TcpStream};
use tokio_rustls::{TlsConnector, client::TlsStream};

use crate::{
    certificate::{TestCertificateAuthority, TestCertificateFiles, connect},
    grpc::client::{connect_over, publish, request_to},
    node::{MockIntake, MockNode, RunningServer, mock_node, options, serve},
    raw_http::{RawHttpClient, request},
};

const HTTP: &str = "http/1.1";

async fn run(node: MockNode, tls: Tls) -> RunningServer {
    let mut listeners = ListenerOptions::default();
    listeners.tls = Some(tls);
    let limits = ServerLimits::default();
    let server = Server::with_listeners(options(), limits, listeners, node.into(), None);
    serve(server.await.unwrap())
}

fn peer_certificate(stream: &TlsStream<TcpStream>) -> CertificateDer<'static> {
    let chain = stream.get_ref().1.peer_certificates().unwrap();
    chain[0].clone().into_owned()
}

#[tokio::test]
async fn serves_http_and_grpc_over_tls() {
    let authority = TestCertificateAuthority::new();
    let files = TestCertificateFiles::new(&authority.issue("localhost"));
    let intake = MockIntake::new();
    let node = mock_node([("orders", intake.clone())]).with(PushProtocol::Grpc, "orders", &intake);
    let server = run(node, files.tls()).await;

    let client = authority.client(None, HTTP);
    let mut client = RawHttpClient::over(connect(&client, server.address).await.unwrap());
    for _ in 0..2 {
        let response = client.request("POST", "/api/webhooks/orders", "{}").await;
        assert_eq!(response.status, 200);
    }
    let client = authority.client(None, "h2");
    let stream = connect(&client, server.grpc.unwrap()).await.unwrap();
    let (channel, _connection) = connect_over(stream).await;
    assert_eq!(
        publish(&channel, request_to("orders")).await.unwrap().id,
        "k"
    );
    assert_eq!(intake.payloads().len(), 3);
}

#[tokio::test]
async fn plaintext_client_gets_error_response() {
    let authority = TestCertificateAuthority::new();
    let files = TestCertificateFiles::new(&authority.issue("localhost"));
    let server = run(mock_node([]), files.tls()).await;
    let response = request(server.address, "POST", "/api/webhooks/orders", "{}").await;
    assert_eq!(
        (response.status, response.code().as_str()),
        (400, "HMD-0113")
    );
    assert_eq!(response.header("connection"), Some("close"));
    let hint = response.json()["hint"].as_str().unwrap().to_owned();
    assert!(hint.contains("https://"), "{hint}");
    // The HTTP/2 preface of a gRPC client is not HTTP/1, but it gets the same error before the
    // connection closes.
    let mut client = RawHttpClient::connect(server.grpc.unwrap()).await;
    client.send("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").await;
    let reply = String::from_utf8(client.read_until_close().await).unwrap();
    assert!(reply.starts_with("HTTP/1.1 400 "), "{reply}");
}

/// Returns whether the server accepts the client. With TLS 1.3, a client learns that its
/// certificate was rejected only after the handshake.
async fn is_accepted(client: &TlsConnector, address: std::net::SocketAddr) -> bool {
    let Ok(stream) = connect(client, address).await else {
        return false;
    };
    let mut stream = stream;
    let request = b"GET /livez HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n";
    if tokio::io::AsyncWriteExt::write_all(&mut stream, request)
        .await
        .is_err()
    {
        return false;
    }
    let mut response = Vec::new();
    let result = stream.read_to_end(&mut response).await;
    result.is_ok() && response.starts_with(b"HTTP/1.1 200 ")
}

#[tokio::test]
async fn mutual_tls_requires_certificate_from_configured_ca() {
    let (server_ca, client_ca) = (
        TestCertificateAuthority::new(),
        TestCertificateAuthority::new(),
    );
    let files = TestCertificateFiles::new(&server_ca.issue("localhost"));
    let mut listeners = ListenerOptions::default();
    listeners.tls = Some(Tls::load(files.with_client_auth(&client_ca)).unwrap());
    listeners.probes = Some("127.0.0.1:0".parse().unwrap());
    let limits = ServerLimits::default();
    let node = mock_node([]).into();
    let server = Server::with_listeners(options(), limits, listeners, node, None);
    let server = server.await.unwrap();
    let probes = server.probes_address();
    let server = serve(server);
    let (trusted, untrusted) = (client_ca.issue("someone"), server_ca.issue("someone"));

    // The main listener serves no probes in this setup, so any response shows that the client was
    // accepted.
    let client = server_ca.client(Some(&trusted), HTTP);
    let mut client = RawHttpClient::over(connect(&client, server.address).await.unwrap());
    let response = client.request("POST", "/api/webhooks/none", "{}").await;
    assert_eq!(
        (response.status, response.code().as_str()),
        (404, "HMD-0100")
    );
    for identity in [None, Some(&untrusted)] {
        let client = server_ca.client(identity, HTTP);
        let rejected = match connect(&client, server.address).await {
            Err(_) => true,
            Ok(mut stream) => stream.read_u8().await.is_err(),
        };
        assert!(rejected, "with a certificate: {}", identity.is_some());
        let client = server_ca.client(identity, "h2");
        let rejected = match connect(&client, server.grpc.unwrap()).await {
            Err(_) => true,
            // A server that accepts the client sends its HTTP/2 settings first.
            Ok(mut stream) => stream.read_u8().await.is_err(),
        };
        assert!(rejected, "with a certificate: {}", identity.is_some());
    }
    // The probe listener requires no client certificate.
    assert!(is_accepted(&server_ca.client(None, HTTP), probes).await);
}

#[tokio::test]
async fn reloads_certificate_without_dropping_connections() {
    let authority = TestCertificateAuthority::new();
    let (first, second) = (authority.issue("localhost"), authority.issue("localhost"));
    let files = TestCertificateFiles::new(&first);
    let mut tls_files = files.tls_files();
    tls_files.look_every = Duration::from_millis(5);
    let server = run(mock_node([]), Tls::load(tls_files).unwrap()).await;
    let client = authority.client(None, HTTP);
    let stream = connect(&client, server.address).await.unwrap();
    assert_eq!(peer_certificate(&stream), first.der());
    files.write(&second);
    wait_for_async("the new certificate", async || {
        peer_certificate(&connect(&client, server.address).await.unwrap()) == second.der()
    })
    .await;
    let response = RawHttpClient::over(stream)
        .request("GET", "/livez", "")
        .await;
    assert_eq!(response.status, 200);
    let response = RawHttpClient::over(connect(&client, server.address).await.unwrap())
        .request("GET", "/metrics", "")
        .await;
    let metrics = String::from_utf8(response.body).unwrap();
    let expiry = metrics
        .lines()
        .find_map(|line| line.strip_prefix("hermod_tls_certificate_end_timestamp_seconds "));
    // rcgen's default expiry: the end of the year 4095.
    assert_eq!(expiry, Some("67090118400"), "{metrics}");
}

#[tokio::test]
async fn load_errors_name_the_unusable_file() {
    let authority = TestCertificateAuthority::new();
    let files = TestCertificateFiles::new(&authority.issue("localhost"));
    assert_eq!(files.tls().name().as_deref(), Some("localhost"));
    let load_error = |tls_files: TlsFiles| Tls::load(tls_files).unwrap_err().to_string();
    let (cert, key) = (files.path("cert.pem"), files.path("key.pem"));

    let text = load_error(TlsFiles::new(files.path("none.pem"), &key));
    assert!(
        text.contains("cannot read `") && text.contains("none.pem`: "),
        "{text}"
    );
    let text = load_error(TlsFiles::new(&key, &key));
    assert!(text.contains("key.pem` contains no certificate"), "{text}");
    let text = load_error(TlsFiles::new(&cert, &cert));
    assert!(
        text.contains("cert.pem` contains no unencrypted private key"),
        "{text}"
    );

    let other = TestCertificateFiles::new(&authority.issue("localhost"));
    let text = load_error(TlsFiles::new(&cert, other.path("key.pem")));
    assert!(text.contains("does not match the private key"), "{text}");
    let mut with_client_ca = files.tls_files();
    fs::write(files.path("clients.pem"), "nothing").unwrap();
    with_client_ca.client_authority = Some(files.path("clients.pem"));
    let text = load_error(with_client_ca);
    assert!(
        text.contains("clients.pem` contains no certificate"),
        "{text}"
    );
}
