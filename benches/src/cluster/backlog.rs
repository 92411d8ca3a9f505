//! A large backlog: a replacement node catches up on it, and a new owner continues to deliver it.

use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use tokio::time::sleep;

use super::{
    CLUSTER, ClusterBench, NODES,
    api::{self, RaftTerms},
    haproxy,
    load::{LoadOutcome, LoadPlan},
    receiver::Receiver,
    usage,
};
use crate::{
    deployment::{Deployment, wait_for},
    records::RECORD_BYTES,
};

/// Messages per request while the backlog is built.
const BATCH: u64 = 64;

/// Space for the messages that arrive during the catch-up. It bounds the disk use if that is slow.
const HEADROOM_BYTES: u64 = 2_500_000_000;

const CATCH_UP_TIMEOUT: Duration = Duration::from_mins(10);

pub(super) async fn run(bench: &mut ClusterBench<'_>) -> anyhow::Result<()> {
    let bytes = bench.size("BACKLOG_MB", [100, 3000, 3000])? * 1_000_000;
    let (receiver, mut cluster) = (Receiver::start().await?, bench.deploy(NODES).await?);
    let mut bundle = api::bundle(CLUSTER, "cluster", &receiver);
    api::accept_batches(&mut bundle);
    bundle["workflow"]["buffer"]["bytes"] = (bytes + HEADROOM_BYTES).into();
    api::create(&cluster, &bundle).await?;
    receiver.set_throttled(true);
    let mut outcomes = fill(&cluster, &receiver, bytes).await?;
    if bench.options.is_selected("catch-up") {
        outcomes.push(measure_catch_up(bench, &mut cluster).await?);
    }
    if bench.options.is_selected("backlog") {
        let mut times_ms = Vec::new();
        for _ in 0..bench.options.runs {
            times_ms.push(
                measure_takeover(&mut cluster, &receiver)
                    .await?
                    .as_secs_f64()
                    * 1e3,
            );
        }
        bench.add_failover_times("backlog", &times_ms)?;
    }
    receiver.set_throttled(false);
    for outcome in outcomes {
        outcome.verify(&receiver).await?;
    }
    Ok(())
}

/// Sends messages until about `bytes` of them are waiting.
async fn fill(
    cluster: &Deployment,
    receiver: &Receiver,
    bytes: u64,
) -> anyhow::Result<Vec<LoadOutcome>> {
    let owner = &cluster.nodes[api::wait_for_owner(cluster, CLUSTER).await?];
    let send = |messages: u64| {
        let plan = LoadPlan {
            connections: 16,
            messages_per_request: BATCH,
            requests: messages.div_ceil(BATCH),
            ..LoadPlan::new(owner.server.port, CLUSTER)
        };
        plan.start().finish()
    };
    let first = send(bytes / RECORD_BYTES as u64).await?;
    let replacements = send(receiver.total(&first.series)).await?;
    Ok(vec![first, replacements])
}

/// Replaces a follower with an empty node under full load.
async fn measure_catch_up(
    bench: &mut ClusterBench<'_>,
    cluster: &mut Deployment,
) -> anyhow::Result<LoadOutcome> {
    let leader = api::wait_for_owner(cluster, CLUSTER).await?;
    let replaced = (leader + 1) % NODES;
    let proxy = haproxy::start(cluster)?;
    let load = LoadPlan::new(proxy.port, CLUSTER).start();
    let rate_before = load.rate(bench.window()).await;
    let memory_before = usage::resident_mb(&cluster.nodes[leader])?;
    cluster.remove(replaced).await?;
    // The removed node may have led the metadata store, so earlier elections do not count.
    let terms = RaftTerms::read(cluster, leader).await?;
    let (acknowledged, started) = (load.acknowledged(), Instant::now());
    cluster.restart(replaced)?;
    let (mut leader_peak, mut replacement_peak) = (0.0, 0.0);
    loop {
        sleep(Duration::from_millis(200)).await;
        leader_peak = usage::resident_mb(&cluster.nodes[leader])?.max(leader_peak);
        replacement_peak = usage::resident_mb(&cluster.nodes[replaced])?.max(replacement_peak);
        // Only the new node's own view rules out a status from before the removal.
        match api::check_replicated(cluster, replaced).await {
            Ok(()) => break,
            Err(error) => ensure!(
                started.elapsed() < CATCH_UP_TIMEOUT,
                "the new node did not catch up: {error:#}"
            ),
        }
    }
    let seconds = started.elapsed().as_secs_f64();
    let rate_during = (load.acknowledged() - acknowledged) as f64 / seconds;
    let elections = RaftTerms::read(cluster, leader)
        .await?
        .elections_since(terms);
    let disk = [("leader", leader), ("replacement", replaced)]
        .map(|(subject, node)| (subject, usage::disk_mb(&cluster.nodes[node])));
    let outcome = load.stop().await?;
    bench.add_values("catch-up", "s", &[(CLUSTER, seconds)])?;
    bench.add_values(
        "catch-up-ingest",
        "requests/s",
        &[("before", rate_before), ("during", rate_during)],
    )?;
    let memory = [
        ("leader-before", memory_before),
        ("leader", leader_peak),
        ("replacement", replacement_peak),
    ];
    bench.add_values("catch-up-memory", "MB", &memory)?;
    bench.add_values("catch-up-disk", "MB", &disk)?;
    bench.add_elections("catch-up-elections", elections)?;
    outcome.failures.print()?;
    Ok(outcome)
}

/// Kills the owner, and returns the time until its successor delivers a message.
async fn measure_takeover(
    cluster: &mut Deployment,
    receiver: &Receiver,
) -> anyhow::Result<Duration> {
    let owner = api::wait_for_owner(cluster, CLUSTER).await?;
    let killed = Instant::now();
    cluster.nodes[owner].server.kill()?;
    let delivered = wait_for("the backlog to flow again", async || {
        receiver
            .first_delivery_after(killed)
            .context("nothing was delivered")
    })
    .await?;
    cluster.restart(owner)?;
    cluster.wait_until_ready(owner).await?;
    Ok(delivered - killed)
}
