//! Creates workflows and reads the cluster's state through the HTTP API.

use anyhow::{Context as _, ensure};
use http::{Method, StatusCode};
use serde_json::{Value, json};

use super::{NODES, receiver::Receiver};
use crate::deployment::{Deployment, wait_for};

/// Returns the bundle of a workflow from the webhook `id` to the receiver, at level `durable`.
pub(super) fn bundle(id: &str, buffer: &str, receiver: &Receiver) -> Value {
    let sink_config = json!({"url": receiver.url(), "mode": "ndjson"});
    bundle_with_sink(id, buffer, ("http", &sink_config))
}

/// Returns a bundle like [`bundle`], with a sink of the given type and configuration.
pub(crate) fn bundle_with_sink(id: &str, buffer: &str, (kind, config): (&str, &Value)) -> Value {
    json!({
        "workflow": {
            "id": id, "name": id, "acknowledge": "durable", "buffer": {"type": buffer},
            "nodes": [
                {"id": "in", "type": "source", "ref_id": id},
                {"id": "out", "type": "sink", "ref_id": id},
            ],
            "edges": [{"id": "e1", "source_id": "in", "target_id": "out"}],
        },
        "sources": [{"id": id, "type": "webhook", "config": {"path": id}}],
        "sinks": [{"id": id, "type": kind, "config": config}],
    })
}

/// Makes a bundle's source accept several messages per request, one per line.
pub(super) fn accept_batches(bundle: &mut Value) {
    bundle["sources"][0]["decode"] = json!({"format": "json_lines"});
}

/// Returns the path of a workflow's webhook.
pub(crate) fn webhook_path(workflow: &str) -> String {
    format!("/api/webhooks/{workflow}")
}

/// Imports and starts a workflow, without waiting for it to run.
pub(crate) async fn create(deployment: &Deployment, bundle: &Value) -> anyhow::Result<()> {
    let id = bundle["workflow"]["id"]
        .as_str()
        .context("the workflow has no ID")?;
    post(deployment, "/api/workflows/import", bundle).await?;
    post(
        deployment,
        &format!("/api/workflows/{id}/start"),
        &json!({}),
    )
    .await
}

/// Posts a document. Repeats the request after a 503.
pub(super) async fn post(deployment: &Deployment, path: &str, body: &Value) -> anyhow::Result<()> {
    let response = wait_for(path, async || {
        let mut connection = deployment.connect(0).await?;
        let response = connection
            .send(Method::POST, path, None, body.to_string().into())
            .await?;
        let text = String::from_utf8_lossy(&response.body);
        ensure!(response.status != StatusCode::SERVICE_UNAVAILABLE, "{text}");
        Ok(response)
    })
    .await?;
    ensure!(
        response.status.is_success(),
        "`{path}` returned {}: {}",
        response.status,
        String::from_utf8_lossy(&response.body)
    );
    Ok(())
}

async fn get(deployment: &Deployment, node: usize, path: &str) -> anyhow::Result<Value> {
    let response = deployment.connect(node).await?.get(path).await?;
    Ok(serde_json::from_slice(
        &response.expect(StatusCode::OK)?.body,
    )?)
}

/// Returns a workflow's latest status.
pub(super) async fn status(deployment: &Deployment, workflow: &str) -> anyhow::Result<Value> {
    get(deployment, 0, &format!("/api/workflows/{workflow}/status")).await
}

async fn groups(deployment: &Deployment, node: usize) -> anyhow::Result<Vec<Value>> {
    let mut list = get(deployment, node, "/api/cluster/buffer-groups").await?;
    Ok(serde_json::from_value(list["data"].take())?)
}

/// Fails unless `node` sees three voters that are in sync in every buffer group.
pub(super) async fn check_replicated(deployment: &Deployment, node: usize) -> anyhow::Result<()> {
    let groups = groups(deployment, node).await?;
    ensure!(!groups.is_empty(), "there is no buffer group");
    for group in groups {
        let replicas = group["replicas"].as_array().into_iter().flatten();
        let voters = replicas.filter(|replica| replica["voter"] == true && replica["lag"].is_u64());
        ensure!(
            group["state"] == "healthy" && voters.count() == NODES,
            "{group}"
        );
    }
    Ok(())
}

/// Waits until a workflow runs, with all replicas in sync if it uses the cluster buffer. Returns the
/// index of its owner.
pub(crate) async fn wait_for_owner(
    deployment: &Deployment,
    workflow: &str,
) -> anyhow::Result<usize> {
    wait_for("the workflow to run", async || {
        let status = status(deployment, workflow).await?;
        ensure!(status["state"] == "running", "{status}");
        if status["buffer"]["type"] == "cluster" {
            check_replicated(deployment, 0).await?;
            // The status may still be that of the previous owner.
            let is_led_by_owner = |group: &Value| {
                group["group"] == status["buffer"]["group"] && group["leader"] == status["node"]
            };
            ensure!(
                groups(deployment, 0).await?.iter().any(is_led_by_owner),
                "{status}"
            );
        }
        let mut nodes = deployment.nodes.iter();
        let owner = nodes.position(|node| status["node"] == node.name.as_str());
        owner.with_context(|| format!("the status names no known node: {status}"))
    })
    .await
}

/// Raft terms. A term increases with every election, including failed ones and planned handovers.
#[derive(Clone, Copy)]
pub(super) struct RaftTerms {
    /// The sum over all buffer groups.
    buffer_groups: u64,
    metadata: u64,
}

impl RaftTerms {
    pub(super) async fn read(deployment: &Deployment, node: usize) -> anyhow::Result<Self> {
        wait_for("the Raft terms", async || {
            let term = |status: &Value| {
                let term = status["term"].as_u64();
                term.with_context(|| format!("the status has no term: {status}"))
            };
            let groups = groups(deployment, node).await?;
            Ok(Self {
                buffer_groups: groups.iter().map(term).sum::<anyhow::Result<_>>()?,
                metadata: term(&get(deployment, node, "/api/cluster").await?)?,
            })
        })
        .await
    }

    /// Returns the number of elections since `earlier`, as result values.
    pub(super) fn elections_since(self, earlier: Self) -> [(&'static str, f64); 2] {
        [
            (
                "buffer-groups",
                self.buffer_groups as f64 - earlier.buffer_groups as f64,
            ),
            ("metadata", self.metadata as f64 - earlier.metadata as f64),
        ]
    }
}
