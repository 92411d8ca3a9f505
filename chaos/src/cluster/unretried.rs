//! A sender behind a load balancer that never retries, like that of a cloud. A planned restart must
//! fail none of its requests.

use std::{
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use anyhow::anyhow;
use serde_json::json;

use super::{
    OPERATION_TIMEOUT,
    balancer::{NodePool, Route},
    client::ChaosApiClient,
};

/// The nodes' `shutdown_delay`: twice the time after which the balancer takes a node out.
pub(super) const SHUTDOWN_DELAY: &str = "2s";

const WORKFLOW: &str = "unretried";
const SEND_INTERVAL: Duration = Duration::from_millis(50);
const CHECK_TIMEOUT: Duration = Duration::from_secs(5);

/// Counts the requests that it has sent, and those that failed.
pub(super) struct UnretriedSender {
    balancer: Arc<NodePool>,
    pub(super) sent: u64,
    pub(super) failed: u64,
}

impl UnretriedSender {
    /// Starts the balancer, and a workflow with default settings for the requests.
    pub(super) fn start(client: &mut ChaosApiClient, nodes: &[SocketAddr]) -> anyhow::Result<Self> {
        let bundle = json!({
            "workflow": {
                "id": WORKFLOW, "name": WORKFLOW, "edition": 3,
                "nodes": [
                    {"id": "in", "type": "source", "ref_id": WORKFLOW},
                    {"id": "out", "type": "sink", "ref_id": WORKFLOW},
                ],
                "edges": [{"id": "e1", "source_id": "in", "target_id": "out"}],
            },
            "sources": [{"id": WORKFLOW, "type": "webhook", "config": {"path": WORKFLOW}}],
            "sinks": [{"id": WORKFLOW, "type": "stdout", "config": {}}],
        });
        client.post("/api/workflows/import", &bundle)?;
        client.post(&format!("/api/workflows/{WORKFLOW}/start"), &json!({}))?;
        Ok(Self {
            balancer: NodePool::start(nodes, CHECK_TIMEOUT),
            sent: 0,
            failed: 0,
        })
    }

    /// Sends requests for as long as `restart` takes.
    pub(super) fn send_during(
        &mut self,
        restart: impl FnOnce() -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let is_over = AtomicBool::new(false);
        std::thread::scope(|scope| {
            let sender = scope.spawn(|| self.send_until(&is_over));
            let outcome = restart();
            is_over.store(true, Ordering::Release);
            sender.join().map_err(|_| anyhow!("the sender panicked"))?;
            outcome
        })
    }

    fn send_until(&mut self, is_over: &AtomicBool) {
        let route = Route::NoRetries(self.balancer.clone());
        let mut client = ChaosApiClient::new(route, "").with_timeout(OPERATION_TIMEOUT);
        let path = format!("/api/webhooks/{WORKFLOW}");
        while !is_over.load(Ordering::Acquire) {
            self.sent += 1;
            let status = client
                .call("POST", &path, "", "{}")
                .map(|response| response.status);
            if !matches!(status, Ok(200)) {
                self.failed += 1;
                eprintln!("a request failed during a planned restart: {status:?}");
            }
            std::thread::sleep(SEND_INTERVAL);
        }
    }
}
