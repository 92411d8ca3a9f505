//! A three-node etcd cluster and a minimal gRPC client for it.

use std::{process::Command, time::Instant};

use anyhow::{Context as _, ensure};
use bytes::Bytes;
use http::{HeaderMap, Request};
use http_body_util::{BodyExt as _, Full};
use hyper::client::conn::http2::{self, SendRequest};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tempfile::TempDir;
use tokio::{net::TcpStream, task::JoinSet};

use super::{CLIENTS, NODES, PutClient, document};
use crate::server::{BenchServer, free_port};

/// A running etcd cluster. Fields are dropped in declaration order.
pub(super) struct EtcdCluster {
    servers: Vec<BenchServer>,
    _dir: TempDir,
}

/// Starts a cluster with the default settings, under which every put is synced.
pub(super) fn start(dir: TempDir) -> anyhow::Result<EtcdCluster> {
    let mut ports = Vec::new();
    for _ in 0..NODES {
        ports.push((free_port()?, free_port()?));
    }
    let peers: Vec<_> = ports
        .iter()
        .enumerate()
        .map(|(index, (_, peer_port))| format!("n{index}=http://127.0.0.1:{peer_port}"))
        .collect();
    let mut servers = Vec::new();
    for (index, (client_port, peer_port)) in ports.into_iter().enumerate() {
        let (client_url, peer_url) = (
            format!("http://127.0.0.1:{client_port}"),
            format!("http://127.0.0.1:{peer_port}"),
        );
        let mut command = Command::new("etcd");
        command
            .args([
                "--name",
                &format!("n{index}"),
                "--data-dir",
                &format!("d{index}"),
            ])
            .args(["--listen-client-urls", &client_url])
            .args(["--advertise-client-urls", &client_url])
            .args(["--listen-peer-urls", &peer_url])
            .args(["--initial-advertise-peer-urls", &peer_url])
            .args(["--initial-cluster", &peers.join(",")])
            .args(["--logger", "zap", "--log-level", "error"]);
        let directory = dir.path().join(format!("n{index}"));
        std::fs::create_dir(&directory)?;
        // etcd accepts clients only after joining the cluster, so spawn all members before waiting
        // for any.
        let server = BenchServer::spawn("etcd", command, &directory, client_port)
            .context("cannot start etcd, the reference; on Debian: apt-get install etcd-server")?;
        servers.push(server);
    }
    for server in &mut servers {
        server.wait_until_listening()?;
    }
    Ok(EtcdCluster { servers, _dir: dir })
}

impl EtcdCluster {
    /// Connects all clients, spread evenly over the servers.
    pub(super) async fn clients(&self) -> anyhow::Result<Vec<EtcdConnection>> {
        let mut clients = Vec::new();
        for index in 0..CLIENTS {
            let port = self.servers[index % NODES].port;
            clients.push(EtcdConnection::open(port).await?);
        }
        Ok(clients)
    }
}

/// One client's gRPC connection.
pub(super) struct EtcdConnection {
    sender: SendRequest<Full<Bytes>>,
    _task: JoinSet<hyper::Result<()>>,
}

impl EtcdConnection {
    async fn open(port: u16) -> anyhow::Result<Self> {
        let stream = TcpStream::connect(("127.0.0.1", port)).await?;
        stream.set_nodelay(true)?;
        let (sender, connection) =
            http2::handshake(TokioExecutor::new(), TokioIo::new(stream)).await?;
        let mut task = JoinSet::new();
        task.spawn(connection);
        Ok(Self {
            sender,
            _task: task,
        })
    }
}

impl PutClient for EtcdConnection {
    async fn put(&mut self, key: &str, number: u64) -> anyhow::Result<()> {
        // etcdserverpb.PutRequest: key = 1, value = 2.
        let mut message = Vec::new();
        encode_field(&mut message, 1, key.as_bytes());
        encode_field(&mut message, 2, &document(number));
        self.call("Put", &message).await?;
        Ok(())
    }
}

impl EtcdConnection {
    /// Repeatedly fetches the first `limit` documents under `prefix` and returns each latency in
    /// milliseconds.
    pub(super) async fn list(
        &mut self,
        prefix: &str,
        limit: u8,
        repetitions: usize,
    ) -> anyhow::Result<Vec<f64>> {
        // etcdserverpb.RangeRequest: key = 1, range_end = 2, limit = 3.
        let mut message = Vec::new();
        encode_field(&mut message, 1, prefix.as_bytes());
        let mut range_end = prefix.as_bytes().to_vec();
        if let Some(last) = range_end.last_mut() {
            *last += 1;
        }
        encode_field(&mut message, 2, &range_end);
        message.extend([3 << 3, limit & 0x7f | 0x80, limit >> 7]);
        let mut latencies = Vec::new();
        for _ in 0..repetitions {
            let started = Instant::now();
            let response = self.call("Range", &message).await?;
            latencies.push(started.elapsed().as_secs_f64() * 1e3);
            let min_bytes = usize::from(limit) * super::DOCUMENT_BYTES;
            ensure!(
                response.len() > min_bytes,
                "etcd returned only {} bytes",
                response.len()
            );
        }
        Ok(latencies)
    }

    async fn call(&mut self, method: &str, message: &[u8]) -> anyhow::Result<Bytes> {
        let mut body = vec![0];
        body.extend(u32::try_from(message.len())?.to_be_bytes());
        body.extend(message);
        let request = Request::post(format!("http://127.0.0.1/etcdserverpb.KV/{method}"))
            .header("content-type", "application/grpc")
            .header("te", "trailers")
            .body(Full::new(Bytes::from(body)))?;
        self.sender.ready().await?;
        let response = self.sender.send_request(request).await?;
        let (head, body) = response.into_parts();
        let body = body.collect().await?;
        let status = |headers: &HeaderMap| headers.get("grpc-status").cloned();
        let status = body.trailers().and_then(status).or(status(&head.headers));
        ensure!(
            status.as_ref().is_some_and(|status| status == "0"),
            "etcd returned gRPC status {status:?}"
        );
        Ok(body.to_bytes())
    }
}

/// Appends a length-delimited Protobuf field.
fn encode_field(message: &mut Vec<u8>, field_number: u8, value: &[u8]) {
    message.push(field_number << 3 | 2);
    let mut length = value.len();
    while length >= 0x80 {
        message.push(length as u8 | 0x80);
        length >>= 7;
    }
    message.push(length as u8);
    message.extend_from_slice(value);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encodes_tag_length_and_value() {
        let mut message = Vec::new();
        encode_field(&mut message, 1, b"ab");
        encode_field(&mut message, 2, &[7; 300]);
        assert_eq!(message[..4], [0x0a, 2, b'a', b'b']);
        assert_eq!(message[4..8], [0x12, 0xac, 0x02, 7]);
        assert_eq!(message.len(), 307);
    }
}
