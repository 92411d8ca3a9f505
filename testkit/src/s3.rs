//! An S3-compatible server shared by all tests in a binary.

use std::{
    io::{self, Read as _, Write as _},
    net::TcpStream,
    sync::LazyLock,
    time::Duration,
};

use crate::{
    daemon::{ServerDaemon, ServerProgram},
    free_port, pypi,
};

static PROGRAM: ServerProgram = ServerProgram {
    title: "moto",
    user: None,
    package: "python3-venv",
    stop_signal: "KILL",
};

/// A running moto server, which implements S3 and stores objects in memory, so they do not survive
/// a restart.
pub struct S3TestServer {
    _daemon: ServerDaemon,
    port: u16,
}

impl S3TestServer {
    /// Access key ID and secret. The server accepts any credentials.
    pub const KEY: (&str, &str) = ("test", "secret-of-a-test");

    /// Returns the server shared by all tests in a binary. It starts on first use and stops when
    /// the test process exits for any reason. Each test uses its own bucket.
    ///
    /// # Panics
    /// If the server cannot be installed or fails to start.
    pub fn shared() -> &'static Self {
        // Statics are never dropped, so the watchdog stops the server.
        static SERVER: LazyLock<S3TestServer> = LazyLock::new(S3TestServer::start);
        &SERVER
    }

    fn start() -> Self {
        let (mut daemon, port) = (ServerDaemon::new(&PROGRAM), free_port());
        let arguments = ["-H", "127.0.0.1", "-p", &port.to_string()].map(str::to_owned);
        daemon.launch(&pypi::binary_path("moto"), &arguments, || {
            http_request(port, "GET", "/", &[], b"").is_ok_and(|(status, _)| status == 200)
        });
        Self {
            _daemon: daemon,
            port,
        }
    }

    /// Returns the server's port on 127.0.0.1.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Returns the server's URL.
    pub fn url(&self) -> String {
        format!("http://127.0.0.1:{}", self.port)
    }

    /// Creates a bucket.
    ///
    /// # Panics
    /// If the request fails.
    pub fn make(&self, bucket: &str) {
        self.request("PUT", &format!("/{bucket}"), b"");
    }

    /// Writes an object.
    ///
    /// # Panics
    /// If the request fails.
    pub fn put(&self, bucket: &str, name: &str, content: &[u8]) {
        self.request(
            "PUT",
            &format!("/{bucket}/{}", percent_encode(name)),
            content,
        );
    }

    /// Returns an object's contents.
    ///
    /// # Panics
    /// If the object does not exist.
    pub fn get(&self, bucket: &str, name: &str) -> Vec<u8> {
        self.request("GET", &format!("/{bucket}/{}", percent_encode(name)), b"")
    }

    /// Deletes an object.
    ///
    /// # Panics
    /// If the request fails.
    pub fn delete(&self, bucket: &str, name: &str) {
        self.request(
            "DELETE",
            &format!("/{bucket}/{}", percent_encode(name)),
            b"",
        );
    }

    /// Returns the keys of all objects, in order.
    ///
    /// # Panics
    /// If the request fails.
    pub fn list(&self, bucket: &str) -> Vec<String> {
        let mut names: Vec<String> = Vec::new();
        loop {
            let after = names.last().map_or_else(String::new, |name| {
                format!("&start-after={}", percent_encode(name))
            });
            let page = self.request("GET", &format!("/{bucket}?list-type=2{after}"), b"");
            let page = String::from_utf8(page).expect("the listing is not valid UTF-8");
            let keys = page.split("<Key>").skip(1);
            let keys =
                keys.filter_map(|part| Some(part.split_once("</Key>")?.0.replace("&amp;", "&")));
            names.extend(keys);
            if !page.contains("<IsTruncated>true<") {
                return names;
            }
        }
    }

    fn request(&self, method: &str, path: &str, body: &[u8]) -> Vec<u8> {
        let authorization = format!("authorization: AWS {}:none", Self::KEY.0);
        let response = http_request(self.port, method, path, &[&authorization], body);
        let (status, response_body) =
            response.unwrap_or_else(|error| panic!("{method} {path}: {error}"));
        let body_text = String::from_utf8_lossy(&response_body);
        assert!(
            (200..300).contains(&status),
            "{method} {path}: {status} {body_text}"
        );
        response_body
    }
}

fn percent_encode(name: &str) -> String {
    let is_unreserved = |byte: u8| byte.is_ascii_alphanumeric() || b"/-._~".contains(&byte);
    name.bytes()
        .map(|byte| {
            if is_unreserved(byte) {
                char::from(byte).to_string()
            } else {
                format!("%{byte:02X}")
            }
        })
        .collect()
}

/// Sends a request with a minimal hand-written client, so that Hermod's writes are verified
/// independently of its own client.
fn http_request(
    port: u16,
    method: &str,
    path: &str,
    headers: &[&str],
    body: &[u8],
) -> io::Result<(u16, Vec<u8>)> {
    let mut stream = TcpStream::connect(("127.0.0.1", port))?;
    stream.set_read_timeout(Some(Duration::from_mins(1)))?;
    let length = body.len();
    let extra_headers = headers.iter().fold(String::new(), |extra_headers, header| {
        extra_headers + header + "\r\n"
    });
    let head = format!(
        "{method} {path} HTTP/1.1\r\nhost: 127.0.0.1\r\nconnection: close\r\n{extra_headers}content-length: {length}\r\n\r\n"
    );
    stream.write_all(head.as_bytes())?;
    stream.write_all(body)?;
    let mut response = Vec::new();
    stream.read_to_end(&mut response)?;
    let end = response.windows(4).position(|window| window == b"\r\n\r\n");
    let status = response
        .get(9..12)
        .and_then(|text| str::from_utf8(text).ok()?.parse().ok());
    let (Some(end), Some(status)) = (end, status) else {
        return Err(io::ErrorKind::UnexpectedEof.into());
    };
    Ok((status, response.split_off(end + 4)))
}
