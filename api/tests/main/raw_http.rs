//! A minimal HTTP client that sends exactly the bytes it is given.

use std::net::SocketAddr;

use serde_json::Value;
use tokio::{
    io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader},
    net::TcpStream,
};

pub(crate) struct RawHttpClient<S = TcpStream> {
    stream: BufReader<S>,
}

#[derive(Debug)]
pub(crate) struct RawHttpResponse {
    pub(crate) status: u16,
    pub(crate) headers: Vec<(String, String)>,
    pub(crate) body: Vec<u8>,
}

impl RawHttpResponse {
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
        assert_eq!(
            self.header("content-type"),
            Some("application/problem+json")
        );
        let json = self.json();
        assert_eq!(json["status"], self.status);
        for member in ["type", "title", "detail"] {
            assert!(json[member].is_string(), "{member} in {json}");
        }
        json["code"].as_str().unwrap().to_owned()
    }
}

impl RawHttpClient {
    pub(crate) async fn connect(address: SocketAddr) -> Self {
        Self::over(TcpStream::connect(address).await.unwrap())
    }

    /// Returns whether the server has sent anything yet.
    pub(crate) fn has_response(&self) -> bool {
        let mut byte = [0];
        match self.stream.get_ref().try_read(&mut byte) {
            Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => false,
            other => panic!("the server responded: {other:?}"),
        }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> RawHttpClient<S> {
    pub(crate) fn over(stream: S) -> Self {
        Self {
            stream: BufReader::new(stream),
        }
    }

    pub(crate) async fn send(&mut self, bytes: impl AsRef<[u8]>) {
        self.try_send(bytes).await.unwrap();
    }

    pub(crate) async fn try_send(&mut self, bytes: impl AsRef<[u8]>) -> std::io::Result<()> {
        self.stream.get_mut().write_all(bytes.as_ref()).await
    }

    pub(crate) async fn request(
        &mut self,
        method: &str,
        path: &str,
        body: &str,
    ) -> RawHttpResponse {
        let length = body.len();
        let head = format!("{method} {path} HTTP/1.1\r\nhost: x\r\nidempotency-key: k\r\n");
        self.send(format!("{head}content-length: {length}\r\n\r\n{body}"))
            .await;
        self.read_response().await
    }

    pub(crate) async fn read_response(&mut self) -> RawHttpResponse {
        let status_line = self.read_line().await;
        let status = status_line.split(' ').nth(1).unwrap().parse().unwrap();
        let mut headers = Vec::new();
        loop {
            let line = self.read_line().await;
            let Some((name, value)) = line.split_once(": ") else {
                break;
            };
            headers.push((name.to_lowercase(), value.to_owned()));
        }
        let mut response = RawHttpResponse {
            status,
            headers,
            body: Vec::new(),
        };
        // Empty responses and streams have no `Content-Length` header.
        let length = response.header("content-length").map(str::parse);
        let length: usize = length.unwrap_or(Ok(0)).unwrap();
        response.body.resize(length, 0);
        self.stream.read_exact(&mut response.body).await.unwrap();
        response
    }

    /// Reads until the server closes the connection, and returns the remaining bytes.
    pub(crate) async fn read_until_close(&mut self) -> Vec<u8> {
        let mut rest = Vec::new();
        self.stream.read_to_end(&mut rest).await.unwrap();
        rest
    }

    pub(crate) async fn read_line(&mut self) -> String {
        let mut line = String::new();
        self.stream.read_line(&mut line).await.unwrap();
        line.trim_end().to_owned()
    }
}

pub(crate) async fn request(
    address: SocketAddr,
    method: &str,
    path: &str,
    body: &str,
) -> RawHttpResponse {
    RawHttpClient::connect(address)
        .await
        .request(method, path, body)
        .await
}
