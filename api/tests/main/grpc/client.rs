//! A gRPC client that uses a single connection.

use std::{
    future::Future,
    net::SocketAddr,
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use bytes::Bytes;
use hermod_proto::source::grpc::v1::{
    PublishRequest, PublishResponse, source_service_client::SourceServiceClient,
};
use hyper::{
    Request, Response,
    body::Incoming,
    client::conn::http2::{SendRequest, handshake},
    http::Uri,
    rt::Executor,
};
use hyper_util::rt::TokioIo;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
    task::JoinHandle,
};
use tonic::{Status, body::Body, codegen::Service};

/// Spawns a connection's background tasks, which all end with the connection.
#[derive(Clone)]
struct ConnectionExecutor;

impl<F: Future<Output = ()> + Send + 'static> Executor<F> for ConnectionExecutor {
    fn execute(&self, task: F) {
        drop(spawn(task));
    }
}

#[allow(clippy::disallowed_methods, reason = "the test owns the task handles")]
pub(crate) fn spawn<T: Send + 'static>(
    task: impl Future<Output = T> + Send + 'static,
) -> JoinHandle<T> {
    tokio::spawn(task)
}

/// A gRPC channel over one HTTP/2 connection.
#[derive(Clone)]
pub(crate) struct GrpcChannel(pub(crate) SendRequest<Body>);

impl Service<Request<Body>> for GrpcChannel {
    type Response = Response<Incoming>;
    type Error = hyper::Error;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, Self::Error>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        Box::pin(self.0.send_request(request))
    }
}

pub(crate) fn origin() -> Uri {
    Uri::from_static("http://hermod.test")
}

/// Connects to `address`. The returned task ends when the connection closes.
pub(crate) async fn connect(address: SocketAddr) -> (GrpcChannel, JoinHandle<hyper::Result<()>>) {
    connect_over(TcpStream::connect(address).await.unwrap()).await
}

/// Like `connect`, but over an existing stream.
pub(crate) async fn connect_over(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
) -> (GrpcChannel, JoinHandle<hyper::Result<()>>) {
    let (sender, connection) = handshake(ConnectionExecutor, TokioIo::new(stream))
        .await
        .unwrap();
    (GrpcChannel(sender), spawn(connection))
}

/// Publishes a message over the channel.
pub(crate) async fn publish(
    channel: &GrpcChannel,
    request: PublishRequest,
) -> Result<PublishResponse, Status> {
    publish_with_timeout(channel, request, None).await
}

/// Publishes with an optional deadline. The mock source gives the message the ID `k`.
pub(crate) async fn publish_with_timeout(
    channel: &GrpcChannel,
    request: PublishRequest,
    timeout: Option<Duration>,
) -> Result<PublishResponse, Status> {
    let mut client = SourceServiceClient::with_origin(channel.clone(), origin())
        .max_encoding_message_size(usize::MAX);
    let mut request = tonic::Request::new(request);
    let metadata = request.metadata_mut();
    metadata.insert("idempotency-key", "k".parse().unwrap());
    metadata.insert("x-api-key", "hunter2".parse().unwrap());
    if let Some(timeout) = timeout {
        request.set_timeout(timeout);
    }
    client
        .publish(request)
        .await
        .map(tonic::Response::into_inner)
}

/// Builds a publish request for `path`.
pub(crate) fn request_to(path: &str) -> PublishRequest {
    PublishRequest {
        path: path.to_owned(),
        payload: Bytes::from_static(b"{\"total\": 1}"),
        ..PublishRequest::default()
    }
}
