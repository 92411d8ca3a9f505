//! Probes the direct link to each peer, and answers their probes.

use std::{collections::HashSet, sync::Arc, time::Duration};

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::{StreamExt as _, stream::FuturesUnordered};
use hermod_storage::{
    channel::{RpcError, RpcHandler, RpcRequest},
    internal::Strain,
};
use tokio::time::{Instant, sleep, sleep_until};

use super::peers;
use crate::{
    base::{fitness::FitnessTable, node_id::hex, worker_record},
    context::PlatformContext,
    metadata::{
        links::{LinkReport, LinkTable, LinkedPeer, ProbeOutcome},
        mesh::PROBE_TOPIC,
    },
};

/// Interval between the probes of one peer.
const PROBE_INTERVAL: Duration = Duration::from_millis(250);

/// I9: with more peers than this, each is probed less often.
const PROBES_PER_INTERVAL: usize = 8;

const PROBE_TIMEOUT: Duration = Duration::from_millis(500);

/// The timeout on a link that is down. It is longer, so that a slow link does not stay down.
const RECOVERY_TIMEOUT: Duration = Duration::from_millis(1_500);

/// Interval between reads of the peers and their heartbeats.
const REFRESH_INTERVAL: Duration = Duration::from_secs(1);

/// Starts probing, on a node that has a cluster address.
pub(crate) fn spawn(context: &Arc<PlatformContext>) {
    let metadata = &context.metadata;
    if !metadata.has_peers() || metadata.is_remote() {
        return;
    }
    let handler = LinkProbeHandler {
        node: context.owner.node,
        links: metadata.links.clone(),
        fitness: metadata.fitness.clone(),
        strain: metadata.strain(),
    };
    metadata.router.route(&[PROBE_TOPIC], Arc::new(handler));

    let shared = context.clone();
    metadata
        .runtime
        .spawn(&context.tasks, "link probes", async move {
            tokio::select! {
                () = follow_peers(&shared) => {}
                () = probe_peers(&shared) => {}
                () = shared.tasks.cancelled().cancelled() => {}
            }
        });
}

async fn follow_peers(context: &PlatformContext) {
    loop {
        let peers = peers::all(context).await;
        let workers = context.registry().workers().await.unwrap_or_default();
        let linked = peers.into_iter().filter_map(|peer| {
            let node = Some(hex(peer.id));
            let worker = workers
                .iter()
                .map(|(_, worker)| worker)
                .filter(|worker| worker.node == node)
                .max_by_key(|worker| worker.seen_ms);
            (!worker.is_some_and(worker_record::is_remote)).then(|| LinkedPeer {
                id: peer.id,
                name: peer.name,
                address: peer.address,
                heartbeat: worker.and_then(|worker| worker.seen_ms),
            })
        });
        context
            .metadata
            .links
            .set_peers(linked.collect(), Instant::now());

        sleep(context.metadata.strain().pace(REFRESH_INTERVAL)).await;
    }
}

/// Keeps at most one probe in flight per peer, so that a silent peer delays no other's.
async fn probe_peers(context: &PlatformContext) {
    let mut probes = FuturesUnordered::new();
    let mut in_flight = HashSet::new();
    let mut next_round = Instant::now();
    loop {
        tokio::select! {
            Some(id) = probes.next() => {
                in_flight.remove(&id);
            }
            () = sleep_until(next_round) => {
                let peers = context.metadata.links.peers();
                let intervals = peers.len().div_ceil(PROBES_PER_INTERVAL).max(1);
                let interval = context.metadata.strain().pace(PROBE_INTERVAL);
                next_round = Instant::now() + interval * intervals as u32;
                for peer in peers {
                    if in_flight.insert(peer.id) {
                        probes.push(probe(context, peer));
                    }
                }
            }
        }
    }
}

/// Probes a peer, records the outcome, and returns the peer's ID.
async fn probe(context: &PlatformContext, peer: LinkedPeer) -> u64 {
    let metadata = &context.metadata;
    let call = RpcRequest {
        cluster: metadata.cluster(),
        from: context.owner.node,
        to: peer.id,
        topic: PROBE_TOPIC,
        body: Bytes::new(),
    };
    let usual_timeout = if metadata.links.is_down(peer.id) {
        RECOVERY_TIMEOUT
    } else {
        PROBE_TIMEOUT
    };
    let timeout = usual_timeout + metadata.strain().allowance();

    let probed_at = Instant::now();
    let outcome = match metadata.channel.call(&peer.address, call, timeout).await {
        Ok(body) => {
            serde_json::from_slice(&body).map_or(ProbeOutcome::Refused, ProbeOutcome::Report)
        }
        Err(RpcError::Refused { .. }) => ProbeOutcome::Refused,
        Err(RpcError::Unreachable { .. } | RpcError::Unknown { .. }) => ProbeOutcome::Failed,
    };

    if let ProbeOutcome::Report(report) = &outcome {
        record_health(context, peer.id, report);
    }
    metadata
        .links
        .record(peer.id, outcome, probed_at, Instant::now());
    peer.id
}

fn record_health(context: &PlatformContext, peer: u64, report: &LinkReport) {
    let metadata = &context.metadata;
    if let Some(fitness) = report.fitness {
        metadata.fitness.set_peer(peer, fitness);
    }

    // A starved node that does not vote must not delay the voters' failovers.
    if report.allowance_ms > 0
        && let Some(raft) = &metadata.raft
        && raft
            .status()
            .members
            .iter()
            .any(|member| member.id == peer && member.voter)
    {
        metadata
            .strain()
            .record_peer(Duration::from_millis(report.allowance_ms));
    }
}

struct LinkProbeHandler {
    node: u64,
    links: Arc<LinkTable>,
    fitness: Arc<FitnessTable>,
    strain: Arc<Strain>,
}

#[async_trait]
impl RpcHandler for LinkProbeHandler {
    async fn handle(&self, call: RpcRequest, _: Duration) -> Result<Bytes, String> {
        if call.to != self.node {
            return Err("the probe is for another node".to_owned());
        }

        let mut report = self.links.report(Instant::now());
        report.fitness = Some(self.fitness.own());
        report.allowance_ms = worker_record::millis(self.strain.own_allowance());
        serde_json::to_vec(&report)
            .map(Bytes::from)
            .map_err(|error| error.to_string())
    }
}
