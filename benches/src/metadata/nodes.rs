//! A cluster of three Hermod processes, called over the HTTP API.

use std::{
    fs,
    path::Path,
    process::Command,
    time::{Duration, Instant},
};

use anyhow::{Context as _, bail, ensure};
use bytes::Bytes;
use http::{Method, Request, StatusCode, header};
use http_body_util::{BodyExt as _, Full};
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::{net::TcpStream, task::JoinSet};

use super::{CLIENTS, NODES, PutClient, key};
use crate::server::{BenchServer, free_port};

/// Time allowed for the nodes to become ready.
const READY_TIMEOUT: Duration = Duration::from_secs(30);

/// A running cluster of processes. Fields are dropped in declaration order.
pub(super) struct ProcessCluster {
    servers: Vec<BenchServer>,
    token: String,
    _dir: TempDir,
}

/// Starts a cluster with the default settings and creates its administrator.
pub(super) async fn start(dir: TempDir, binary: &Path) -> anyhow::Result<ProcessCluster> {
    let mut peers = Vec::new();
    for index in 0..NODES {
        peers.push(format!("n{index}=127.0.0.1:{}", free_port()?));
    }
    fs::write(
        dir.path().join("secret"),
        "the secret of the bench's cluster",
    )?;
    fs::write(dir.path().join("password"), "a password for the bench")?;
    let mut servers = Vec::new();
    for (index, peer) in peers.iter().enumerate() {
        let (name, listen) = peer
            .split_once('=')
            .context("a peer must have the form `name=address`")?;
        let (port, node_dir) = (free_port()?, dir.path().join(format!("n{index}")));
        fs::create_dir(&node_dir)?;
        let mut command = Command::new(binary);
        command
            .args(["--mode=standalone", "--node-name", name, "--grpc-port=off"])
            .args(["--cluster-listen", listen, "--peers", &peers.join(",")])
            .args(["--cluster-secret-file", "../secret", "--log=warn"])
            .args(["--port", &port.to_string()]);
        servers.push(BenchServer::spawn("hermod", command, &node_dir, port)?);
    }
    for server in &mut servers {
        server.wait_until_listening()?;
        wait_until_ready(server.port).await?;
    }
    let run_cli = |arguments: &[&str], port: u16| {
        let mut command = Command::new(binary);
        command
            .args(arguments)
            .args(["--password-file", "../password"])
            .current_dir(dir.path().join("n0"))
            .env("XDG_CONFIG_HOME", dir.path())
            .env("HERMOD_SERVER", format!("http://127.0.0.1:{port}"));
        let output = command.output()?;
        let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
        ensure!(output.status.success(), "`hermod {arguments:?}`: {stderr}");
        Ok(())
    };
    let port = servers[0].port;
    run_cli(&["setup"], port)?;
    run_cli(&["login", "--user", "admin"], port)?;
    let client_config = fs::read_to_string(dir.path().join("hermod/client.toml"))?;
    let token = client_config.lines().find_map(|line| {
        let value = line.strip_prefix("token = ")?;
        Some(value.trim_matches('"').to_owned())
    });
    Ok(ProcessCluster {
        servers,
        token: token.context("`hermod login` stored no token")?,
        _dir: dir,
    })
}

async fn wait_until_ready(port: u16) -> anyhow::Result<()> {
    let started = Instant::now();
    loop {
        let mut connection = ApiConnection::open(port, "").await?;
        let response = connection.send(Method::GET, "/readyz", None, None).await?;
        if response.status == StatusCode::OK {
            return Ok(());
        }
        if started.elapsed() > READY_TIMEOUT {
            bail!(
                "a node did not become ready: {}",
                String::from_utf8_lossy(&response.body)
            );
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

impl ProcessCluster {
    /// Creates the sources to be updated and connects all clients, spread evenly over the nodes.
    pub(super) async fn clients(&self) -> anyhow::Result<Vec<ApiConnection>> {
        let mut clients = Vec::new();
        for index in 0..CLIENTS {
            let mut client =
                ApiConnection::open(self.servers[index % NODES].port, &self.token).await?;
            let body = source(&key(index), "first").to_string();
            let path = "/api/sources";
            let response = client.send(Method::POST, path, None, Some(body)).await?;
            client.etag = response
                .expect(StatusCode::CREATED)?
                .etag
                .unwrap_or_default();
            clients.push(client);
        }
        Ok(clients)
    }

    /// Checks on a different node that every source is at its last acknowledged version.
    pub(super) async fn check(&self, clients: Vec<ApiConnection>) -> anyhow::Result<()> {
        for (index, client) in clients.into_iter().enumerate() {
            let port = self.servers[(index + 1) % NODES].port;
            let mut verifier = ApiConnection::open(port, &self.token).await?;
            let path = format!("/api/sources/{}", key(index));
            let response = verifier.send(Method::GET, &path, None, None).await?;
            let etag = response.expect(StatusCode::OK)?.etag;
            ensure!(
                etag.as_ref() == Some(&client.etag),
                "{path} has ETag {etag:?}, but the last acknowledged ETag is {:?}",
                client.etag
            );
        }
        Ok(())
    }

    /// Imports `count` workflows.
    pub(super) async fn import(&self, count: usize) -> anyhow::Result<()> {
        let mut connection = ApiConnection::open(self.servers[0].port, &self.token).await?;
        for number in 0..count {
            let (path, body) = ("/api/workflows/import", workflow(number).to_string());
            let response = connection
                .send(Method::POST, path, None, Some(body))
                .await?;
            ensure!(
                response.status.is_success(),
                "{path} returned {}: {}",
                response.status,
                String::from_utf8_lossy(&response.body)
            );
        }
        Ok(())
    }

    /// Repeatedly fetches one page of workflows and returns each latency in milliseconds.
    pub(super) async fn list(&self, repetitions: usize, total: usize) -> anyhow::Result<Vec<f64>> {
        let mut latencies = Vec::new();
        for index in 0..repetitions {
            let mut client =
                ApiConnection::open(self.servers[index % NODES].port, &self.token).await?;
            let started = Instant::now();
            let path = "/api/workflows?limit=200";
            let response = client.send(Method::GET, path, None, None).await?;
            latencies.push(started.elapsed().as_secs_f64() * 1e3);
            let list: Value = serde_json::from_slice(&response.expect(StatusCode::OK)?.body)?;
            ensure!(
                list["total"] == total,
                "the list reports {} workflows, expected {total}",
                list["total"]
            );
        }
        Ok(latencies)
    }
}

/// Returns a source definition of about the same size as the etcd documents.
fn source(id: &str, name: &str) -> Value {
    let config = json!({"local_path": format!("/var/lib/bench/{}.ndjson", "x".repeat(115)), "format": "ndjson"});
    json!({"id": id, "name": name, "type": "file", "config": config})
}

fn workflow(number: usize) -> Value {
    let id = |kind: &str| format!("{kind}-{number:04}");
    let nodes = json!([
        {"id": "in", "type": "source", "ref_id": id("source")},
        {"id": "out", "type": "sink", "ref_id": id("sink")},
    ]);
    json!({
        "workflow": {
            "id": id("workflow"), "name": id("workflow"), "acknowledge": "durable", "nodes": nodes,
            "edges": [{"id": "e1", "source_id": "in", "target_id": "out"}],
        },
        "sources": [{"id": id("source"), "type": "webhook", "config": {"path": id("path")}}],
        "sinks": [{"id": id("sink"), "type": "file", "config": {"filename": id("/tmp/file")}}],
    })
}

/// One client's HTTP connection.
pub(super) struct ApiConnection {
    sender: SendRequest<Full<Bytes>>,
    token: String,
    /// ETag of the last acknowledged write.
    etag: String,
    _task: JoinSet<hyper::Result<()>>,
}

struct BenchApiResponse {
    status: StatusCode,
    etag: Option<String>,
    body: Bytes,
}

impl BenchApiResponse {
    fn expect(self, status: StatusCode) -> anyhow::Result<Self> {
        ensure!(
            self.status == status,
            "unexpected status {}: {}",
            self.status,
            String::from_utf8_lossy(&self.body)
        );
        Ok(self)
    }
}

impl ApiConnection {
    async fn open(port: u16, token: &str) -> anyhow::Result<Self> {
        let stream = TcpStream::connect(("127.0.0.1", port)).await?;
        stream.set_nodelay(true)?;
        let (sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
        let mut task = JoinSet::new();
        task.spawn(connection);
        Ok(Self {
            sender,
            token: token.to_owned(),
            etag: String::new(),
            _task: task,
        })
    }

    async fn send(
        &mut self,
        method: Method,
        path: &str,
        etag: Option<&str>,
        body: Option<String>,
    ) -> anyhow::Result<BenchApiResponse> {
        let mut request = Request::builder()
            .method(method)
            .uri(path)
            .header(header::HOST, "127.0.0.1")
            .header(header::CONTENT_TYPE, "application/json");
        if !self.token.is_empty() {
            let bearer = format!("Bearer {}", self.token);
            request = request.header(header::AUTHORIZATION, bearer);
        }
        if let Some(etag) = etag {
            request = request.header(header::IF_MATCH, etag);
        }
        let body = Full::new(Bytes::from(body.unwrap_or_default()));
        self.sender.ready().await?;
        let response = self.sender.send_request(request.body(body)?).await?;
        let (head, body) = response.into_parts();
        let etag = head.headers.get(header::ETAG);
        Ok(BenchApiResponse {
            status: head.status,
            etag: etag
                .map(|etag| etag.to_str().map(str::to_owned))
                .transpose()?,
            body: body.collect().await?.to_bytes(),
        })
    }
}

impl PutClient for ApiConnection {
    async fn put(&mut self, key: &str, number: u64) -> anyhow::Result<()> {
        let (path, etag) = (format!("/api/sources/{key}"), self.etag.clone());
        let body = source(key, &number.to_string()).to_string();
        let response = self
            .send(Method::PUT, &path, Some(&etag), Some(body))
            .await?;
        self.etag = response.expect(StatusCode::OK)?.etag.unwrap_or_default();
        Ok(())
    }
}
