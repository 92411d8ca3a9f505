//! A minimal blocking HTTP client.

use std::{
    io::{self, BufRead, BufReader, Read, Write},
    net::{SocketAddr, TcpStream},
};

use serde_json::Value;

use crate::process::wait_for;

pub(crate) struct TestHttpClient {
    stream: BufReader<TcpStream>,
}

#[derive(Debug)]
pub(crate) struct TestHttpResponse {
    pub(crate) status: u16,
    pub(crate) headers: Vec<(String, String)>,
    pub(crate) body: Vec<u8>,
}

impl TestHttpResponse {
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.headers
            .iter()
            .find(|(key, _)| key == name)
            .map(|(_, value)| value.as_str())
    }

    pub(crate) fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap()
    }

    pub(crate) fn code(&self) -> String {
        self.json()["code"].as_str().unwrap().to_owned()
    }
}

impl TestHttpClient {
    pub(crate) fn connect(address: SocketAddr) -> io::Result<Self> {
        let stream = TcpStream::connect(address)?;
        // Nagle's algorithm would hold each body back for 40 ms.
        stream.set_nodelay(true)?;
        Ok(Self {
            stream: BufReader::new(stream),
        })
    }

    pub(crate) fn post(
        &mut self,
        path: &str,
        headers: &str,
        body: &[u8],
    ) -> io::Result<TestHttpResponse> {
        self.request("POST", &format!("/api/webhooks/{path}"), headers, body)
    }

    pub(crate) fn request(
        &mut self,
        method: &str,
        path: &str,
        headers: &str,
        body: &[u8],
    ) -> io::Result<TestHttpResponse> {
        let length = body.len();
        let head = format!("{method} {path} HTTP/1.1\r\nhost: x\r\n{headers}");
        let stream = self.stream.get_mut();
        stream.write_all(format!("{head}content-length: {length}\r\n\r\n").as_bytes())?;
        // The server may respond early and close the connection, so ignore write errors and still
        // read the response.
        drop(stream.write_all(body));
        self.read_response()
    }

    fn read_response(&mut self) -> io::Result<TestHttpResponse> {
        let status_line = self.read_line()?;
        let status = status_line
            .split(' ')
            .nth(1)
            .and_then(|text| text.parse().ok());
        let status = status.ok_or(io::ErrorKind::UnexpectedEof)?;
        let mut headers = Vec::new();
        loop {
            let line = self.read_line()?;
            let Some((name, value)) = line.split_once(": ") else {
                break;
            };
            headers.push((name.to_lowercase(), value.to_owned()));
        }
        let mut response = TestHttpResponse {
            status,
            headers,
            body: Vec::new(),
        };
        let length = response
            .header("content-length")
            .unwrap_or("0")
            .parse()
            .unwrap();
        response.body.resize(length, 0);
        self.stream.read_exact(&mut response.body)?;
        Ok(response)
    }

    fn read_line(&mut self) -> io::Result<String> {
        let mut line = String::new();
        self.stream.read_line(&mut line)?;
        Ok(line.trim_end().to_owned())
    }
}

/// A stream of server-sent events.
pub(crate) struct SseStream(TestHttpClient);

/// A single server-sent event.
#[derive(Debug)]
pub(crate) struct SseEvent {
    pub(crate) id: String,
    pub(crate) name: String,
    pub(crate) data: String,
}

impl SseStream {
    pub(crate) fn open(address: SocketAddr, token: &str, path: &str) -> Self {
        let mut client = TestHttpClient::connect(address).unwrap();
        let head =
            format!("GET {path} HTTP/1.1\r\nhost: x\r\nauthorization: Bearer {token}\r\n\r\n");
        client.stream.get_mut().write_all(head.as_bytes()).unwrap();
        let status = client.read_line().unwrap();
        assert!(status.contains(" 200 "), "{path}: {status}");
        Self(client)
    }

    /// Opens an `sse` sink's stream, waiting until it exists.
    pub(crate) fn open_sink_stream(address: SocketAddr, query: &str) -> Self {
        let path = format!("/streams/sse?{query}");
        wait_for("a stream to read", || {
            let mut client = TestHttpClient::connect(address).ok()?;
            let response = client.request("GET", &path, "", b"").ok()?;
            (response.status == 200).then_some(Self(client))
        })
    }

    /// Waits for the next event of any type.
    pub(crate) fn next_event(&mut self) -> SseEvent {
        let (mut id, mut name) = (String::new(), "message".to_owned());
        loop {
            let mut line = String::new();
            let read = self.0.stream.read_line(&mut line).unwrap();
            assert!(read > 0, "the stream has ended");
            match line.trim_end().split_once(": ") {
                Some(("id", text)) => text.clone_into(&mut id),
                Some(("event", text)) => text.clone_into(&mut name),
                Some(("data", text)) => {
                    let data = text.to_owned();
                    return SseEvent { id, name, data };
                }
                // Skip chunk sizes and keep-alive comments.
                _ => {}
            }
        }
    }

    /// Waits for the next event with the given name and returns its data as JSON.
    pub(crate) fn next_named(&mut self, name: &str) -> Value {
        let event_line = format!("event: {name}");
        loop {
            let mut line = String::new();
            let read = self.0.stream.read_line(&mut line).unwrap();
            assert!(read > 0, "the stream has ended without `{name}`");
            if line.trim_end() == event_line {
                let data = self.0.read_line().unwrap();
                return serde_json::from_str(data.strip_prefix("data: ").unwrap()).unwrap();
            }
        }
    }
}

pub(crate) fn post(address: SocketAddr, path: &str, body: &[u8]) -> TestHttpResponse {
    TestHttpClient::connect(address)
        .unwrap()
        .post(path, "", body)
        .unwrap()
}

pub(crate) fn get(address: SocketAddr, path: &str) -> TestHttpResponse {
    TestHttpClient::connect(address)
        .unwrap()
        .request("GET", path, "", b"")
        .unwrap()
}
