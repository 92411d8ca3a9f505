//! A keep-alive HTTP/1.1 connection to a local port.

use anyhow::ensure;
use bytes::Bytes;
use http::{HeaderName, Method, Request, StatusCode, header};
use http_body_util::{BodyExt as _, Full};
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use tokio::{net::TcpStream, task::JoinSet};

/// One client's connection.
pub(crate) struct HttpConnection {
    sender: SendRequest<Full<Bytes>>,
    token: String,
    _task: JoinSet<hyper::Result<()>>,
}

/// A complete response.
pub(crate) struct BenchResponse {
    pub(crate) status: StatusCode,
    pub(crate) etag: Option<String>,
    pub(crate) body: Bytes,
}

impl BenchResponse {
    /// Fails unless the response has this status.
    pub(crate) fn expect(self, status: StatusCode) -> anyhow::Result<Self> {
        ensure!(
            self.status == status,
            "unexpected status {}: {}",
            self.status,
            String::from_utf8_lossy(&self.body)
        );
        Ok(self)
    }
}

impl HttpConnection {
    /// Connects to a port. Requests carry `token`, unless it is empty.
    pub(crate) async fn open(port: u16, token: &str) -> anyhow::Result<Self> {
        let stream = TcpStream::connect(("127.0.0.1", port)).await?;
        stream.set_nodelay(true)?;
        let (sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
        let mut task = JoinSet::new();
        task.spawn(connection);
        Ok(Self {
            sender,
            token: token.to_owned(),
            _task: task,
        })
    }

    /// Returns whether the server has closed the connection.
    pub(crate) fn is_closed(&self) -> bool {
        self.sender.is_closed()
    }

    /// Sends a GET request.
    pub(crate) async fn get(&mut self, path: &str) -> anyhow::Result<BenchResponse> {
        self.send(Method::GET, path, None, Bytes::new()).await
    }

    /// Sends a request once.
    pub(crate) async fn send(
        &mut self,
        method: Method,
        path: &str,
        extra_header: Option<(HeaderName, &str)>,
        body: Bytes,
    ) -> anyhow::Result<BenchResponse> {
        let mut request = Request::builder()
            .method(method)
            .uri(path)
            .header(header::HOST, "127.0.0.1")
            .header(header::CONTENT_TYPE, "application/json");
        if !self.token.is_empty() {
            let bearer = format!("Bearer {}", self.token);
            request = request.header(header::AUTHORIZATION, bearer);
        }
        if let Some((name, value)) = extra_header {
            request = request.header(name, value);
        }
        self.sender.ready().await?;
        let response = self
            .sender
            .send_request(request.body(Full::new(body))?)
            .await?;
        let (head, body) = response.into_parts();
        let etag = head.headers.get(header::ETAG);
        Ok(BenchResponse {
            status: head.status,
            etag: etag
                .map(|etag| etag.to_str().map(str::to_owned))
                .transpose()?,
            body: body.collect().await?.to_bytes(),
        })
    }
}
