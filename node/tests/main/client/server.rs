//! Servers that are unreachable, untrusted, or not Hermod nodes.

use std::{
    fs,
    io::{BufRead, BufReader, Read, Write},
    net::{TcpListener, TcpStream},
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
};

use serde_json::json;

use super::ClientFixture;
use crate::{
    documents::write,
    process::{hermod, text},
};

#[test]
fn reports_unreachable_or_non_hermod_server() {
    let fixture = ClientFixture::signed_in();
    let unreachable = ["workflow", "list", "--server", "http://127.0.0.1:1"];
    let output = hermod(fixture.path())
        .args(unreachable)
        .env("HERMOD_TOKEN", "hmd_x")
        .output()
        .unwrap();
    let stderr = text(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{stderr}");
    assert!(
        stderr.contains("cannot reach `http://127.0.0.1:1`: "),
        "{stderr}"
    );
    assert!(
        stderr.contains("refused") && stderr.contains("HMD-0013"),
        "{stderr}"
    );

    // A server that responds but is not Hermod. Its redirect is not followed.
    let stub =
        StubServer::start(|_| "HTTP/1.1 302 Found\r\nlocation: http://127.0.0.1:1/\r\n".to_owned());
    let stderr = stub.expect_failure(fixture.path(), &["workflow", "list"]);
    assert!(
        stderr.contains("does not appear to be a Hermod node"),
        "{stderr}"
    );
}

/// An HTTP server that returns canned responses and handles one connection at a time.
struct StubServer {
    url: String,
    request_heads: Arc<Mutex<Vec<String>>>,
}

impl StubServer {
    /// Starts the server. `respond` returns the response head, optionally followed by an empty line
    /// and the body. An empty string closes the connection.
    fn start(respond: fn(&str) -> String) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let heads = Arc::<Mutex<Vec<String>>>::default();
        let recorded = heads.clone();
        // The thread runs until the test process exits.
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                let mut stream = BufReader::new(stream.unwrap());
                while let Some(head) = Self::read_request(&mut stream) {
                    recorded.lock().unwrap().push(head.clone());
                    let response = respond(&head);
                    let Some((head, body)) = response
                        .split_once("\r\n\r\n")
                        .or(Some((response.trim_end(), "")))
                        .filter(|(head, _)| !head.is_empty())
                    else {
                        break;
                    };
                    let length = body.len();
                    let raw_response = format!("{head}\r\ncontent-length: {length}\r\n\r\n{body}");
                    stream.get_mut().write_all(raw_response.as_bytes()).unwrap();
                }
            }
        });
        Self {
            url,
            request_heads: heads,
        }
    }

    /// Reads a request, including its body, and returns the head.
    fn read_request(stream: &mut BufReader<TcpStream>) -> Option<String> {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            if stream.read_line(&mut head).ok()? == 0 {
                return None;
            }
        }
        let head = head.to_lowercase();
        let length = head
            .lines()
            .find_map(|line| line.strip_prefix("content-length: "));
        let length = length.map_or(0, |length| length.parse().unwrap());
        stream.read_exact(&mut vec![0; length]).ok()?;
        Some(head)
    }

    /// Runs a command against this server, asserts that it fails, and returns its stderr.
    fn expect_failure(&self, directory: &Path, arguments: &[&str]) -> String {
        let output = hermod(directory)
            .args(arguments)
            .env("HERMOD_SERVER", &self.url)
            .env("HERMOD_TOKEN", "hmd_x")
            .output()
            .unwrap();
        let stderr = text(&output.stderr);
        assert_eq!(output.status.code(), Some(1), "{stderr}");
        stderr
    }
}

#[test]
fn apply_does_not_overwrite_concurrent_update() {
    let stub = StubServer::start(|head| {
        match head {
        head if head.starts_with("get /api/sources/g ") => {
            "HTTP/1.1 200 OK\r\netag: \"7\"\r\n\r\n{\"id\":\"g\",\"type\":\"generator\",\"config\":{\"count\":1}}"
        }
        head if head.starts_with("put ") => {
            "HTTP/1.1 412 X\r\n\r\n{\"code\":\"HMD-0124\",\"detail\":\"`source/g` was changed\"}"
        }
        _ => "HTTP/1.1 404 X\r\n\r\n{\"code\":\"HMD-0132\",\"detail\":\"there is none\"}",
    }.to_owned()
    });
    let directory = tempfile::tempdir().unwrap();
    let bundle = json!({"sources": [{"id": "g", "type": "generator", "config": {"count": 2}}]});
    write(directory.path(), "g.json", &bundle);
    let stderr = stub.expect_failure(directory.path(), &["apply", "-f", "g.json"]);
    assert!(
        stderr.contains("HMD-0124") && stderr.contains("the object was changed concurrently"),
        "{stderr}"
    );
    let heads = stub.request_heads.lock().unwrap();
    let put = heads.iter().find(|head| head.starts_with("put ")).unwrap();
    assert!(put.contains("if-match: \"7\"\r\n"), "{put}");
}

#[test]
fn reports_unknown_outcome_of_lost_response_and_unknown_error_codes() {
    let directory = tempfile::tempdir().unwrap();
    let stub = StubServer::start(|_| String::new());
    let stderr = stub.expect_failure(directory.path(), &["workflow", "start", "orders"]);
    assert!(stderr.contains("HMD-0128"), "{stderr}");
    let stderr = stub.expect_failure(directory.path(), &["workflow", "list"]);
    assert!(
        stderr.contains("HMD-0013"),
        "an unanswered read request changes nothing: {stderr}"
    );
    let stub = StubServer::start(|_| {
        "HTTP/1.1 503 X\r\nretry-after: 7\r\n\r\n{\"code\":\"HMD-9999\",\"detail\":\"the moon is full\"}".to_owned()
    });
    let stderr = stub.expect_failure(directory.path(), &["workflow", "list"]);
    assert!(
        stderr.contains("HMD-9999: the moon is full. Retry in 7 s"),
        "{stderr}"
    );
}

/// Serves one request over TLS with a certificate for `localhost`. Returns the URL, the path of the
/// CA certificate and the server thread.
fn serve_one_tls_request(
    directory: &Path,
) -> (String, PathBuf, std::thread::JoinHandle<Option<String>>) {
    let mut authority = rcgen::CertificateParams::new(Vec::new()).unwrap();
    authority.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    let authority =
        rcgen::CertifiedIssuer::self_signed(authority, rcgen::KeyPair::generate().unwrap())
            .unwrap();
    let key = rcgen::KeyPair::generate().unwrap();
    let certificate = rcgen::CertificateParams::new(vec!["localhost".to_owned()]).unwrap();
    let certificate = certificate.signed_by(&key, &authority).unwrap();
    let file = directory.join("authority.pem");
    fs::write(&file, authority.pem()).unwrap();

    let provider = hermod_tls::provider();
    let key = rustls::pki_types::PrivateKeyDer::try_from(key.serialize_der()).unwrap();
    let config = rustls::ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![certificate.der().clone()], key)
        .unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!(
        "https://localhost:{}",
        listener.local_addr().unwrap().port()
    );
    let server_thread = std::thread::spawn(move || {
        let (stream, _) = listener.accept().unwrap();
        let connection = rustls::ServerConnection::new(Arc::new(config)).unwrap();
        let mut stream = rustls::StreamOwned::new(connection, stream);
        let mut request = Vec::new();
        while !request.ends_with(b"\r\n\r\n") {
            let mut chunk = [0; 4096];
            // A client that does not trust the certificate sends no request.
            let read = stream.read(&mut chunk).ok().filter(|read| *read > 0)?;
            request.extend_from_slice(&chunk[..read]);
        }
        let response = "HTTP/1.1 200 OK\r\ncontent-type: application/json\r\ncontent-length: 11\r\n\r\n{\"data\":[]}";
        stream.write_all(response.as_bytes()).unwrap();
        stream.conn.send_close_notify();
        stream.flush().unwrap();
        Some(String::from_utf8(request).unwrap())
    });
    (url, file, server_thread)
}

#[test]
fn i10_token_is_sent_only_to_server_with_trusted_certificate() {
    let directory = tempfile::tempdir().unwrap();
    let list = |url: &str, authorities: &Path| {
        let mut command = hermod(directory.path());
        command
            .args(["worker", "list", "--output", "json", "--server", url])
            .env("HERMOD_TOKEN", "hmd_a-token")
            .env("SSL_CERT_FILE", authorities)
            .env_remove("SSL_CERT_DIR");
        command.output().unwrap()
    };
    let (url, file, server_thread) = serve_one_tls_request(directory.path());
    let output = list(&url, &file);
    assert!(output.status.success(), "{}", text(&output.stderr));
    let request = server_thread.join().unwrap().unwrap().to_lowercase();
    assert!(
        request.contains("authorization: bearer hmd_a-token"),
        "{request}"
    );

    // The second server has its own CA, which is not in the trusted file.
    let first_ca_file = directory.path().join("other.pem");
    fs::rename(&file, &first_ca_file).unwrap();
    let (url, _, server_thread) = serve_one_tls_request(directory.path());
    let output = list(&url, &first_ca_file);
    let stderr = text(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{stderr}");
    assert!(stderr.contains("certificate"), "{stderr}");
    assert_eq!(
        server_thread.join().unwrap(),
        None,
        "no request was sent to the untrusted server"
    );
}
