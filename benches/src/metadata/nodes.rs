//! A cluster of three Hermod processes, called over the HTTP API.

use std::{path::Path, time::Instant};

use anyhow::ensure;
use http::{Method, StatusCode, header};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::{CLIENTS, NODES, PutClient, key};
use crate::{deployment::Deployment, http_client::HttpConnection};

/// A running cluster of processes.
pub(super) struct ProcessCluster(Deployment);

/// Starts a cluster with the default settings.
pub(super) async fn start(dir: TempDir, binary: &Path) -> anyhow::Result<ProcessCluster> {
    Ok(ProcessCluster(Deployment::start(dir, binary, NODES).await?))
}

impl ProcessCluster {
    /// Creates the sources to be updated and connects all clients, spread evenly over the nodes.
    pub(super) async fn clients(&self) -> anyhow::Result<Vec<SourceClient>> {
        let mut clients = Vec::new();
        for index in 0..CLIENTS {
            let mut client = self.0.connect(index % NODES).await?;
            let body = source(&key(index), "first").to_string();
            let path = "/api/sources";
            let response = client.send(Method::POST, path, None, body.into()).await?;
            let etag = response
                .expect(StatusCode::CREATED)?
                .etag
                .unwrap_or_default();
            clients.push(SourceClient {
                connection: client,
                etag,
            });
        }
        Ok(clients)
    }

    /// Checks on a different node that every source is at its last acknowledged version.
    pub(super) async fn check(&self, clients: Vec<SourceClient>) -> anyhow::Result<()> {
        for (index, client) in clients.into_iter().enumerate() {
            let mut verifier = self.0.connect((index + 1) % NODES).await?;
            let path = format!("/api/sources/{}", key(index));
            let response = verifier.get(&path).await?;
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
        let mut connection = self.0.connect(0).await?;
        for number in 0..count {
            let (path, body) = ("/api/workflows/import", workflow(number).to_string());
            let response = connection
                .send(Method::POST, path, None, body.into())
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
            let mut client = self.0.connect(index % NODES).await?;
            let started = Instant::now();
            let path = "/api/workflows?limit=200";
            let response = client.get(path).await?;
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

/// A client that updates one source.
pub(super) struct SourceClient {
    connection: HttpConnection,
    /// ETag of the last acknowledged write.
    etag: String,
}

impl PutClient for SourceClient {
    async fn put(&mut self, key: &str, number: u64) -> anyhow::Result<()> {
        let path = format!("/api/sources/{key}");
        let body = source(key, &number.to_string()).to_string();
        let condition = Some((header::IF_MATCH, self.etag.as_str()));
        let response = self
            .connection
            .send(Method::PUT, &path, condition, body.into())
            .await?;
        self.etag = response.expect(StatusCode::OK)?.etag.unwrap_or_default();
        Ok(())
    }
}
