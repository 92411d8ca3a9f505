//! The cost of many idempotency keys in the cluster buffer.

use std::time::Instant;

use anyhow::ensure;
use serde_json::json;

use super::{
    CLUSTER, ClusterBench, NODES, api,
    failover::{self, Fault},
    haproxy,
    load::LoadPlan,
    receiver::Receiver,
    usage,
};
use crate::{case::BenchCase, deployment::Deployment};

/// Room for the keys of the failover rounds, which would otherwise allow the oldest to be evicted.
const SPARE_KEYS: u64 = 50_000;

pub(super) async fn run(bench: &mut ClusterBench<'_>) -> anyhow::Result<()> {
    let count = bench.size("KEYS", [10_000, 1_000_000, 10_000_000])?;
    let (receiver, mut cluster) = (Receiver::start().await?, bench.deploy(NODES).await?);
    let proxy = haproxy::start(&cluster)?;
    let mut bundle = api::bundle(CLUSTER, "cluster", &receiver);
    bundle["workflow"]["idempotency"] = json!({"max_keys": count + SPARE_KEYS});
    api::create(&cluster, &bundle).await?;
    measure_rate(bench, &cluster, &receiver, false).await?;
    let owner = &cluster.nodes[api::wait_for_owner(&cluster, CLUSTER).await?];
    let memory_before = usage::resident_mb(owner)?;

    let mut plan = LoadPlan {
        connections: 256,
        message_bytes: 64,
        has_keys: true,
        requests: count,
        ..LoadPlan::new(owner.server.port, CLUSTER)
    };
    let started = Instant::now();
    plan.clone()
        .start()
        .finish()
        .await?
        .verify(&receiver)
        .await?;
    bench.add_values("keys", "keys", &[(CLUSTER, count as f64)])?;
    bench.add_values(
        "keys-fill",
        "keys/s",
        &[(CLUSTER, count as f64 / started.elapsed().as_secs_f64())],
    )?;
    let memory_filled = usage::resident_mb(owner)?;

    let mut gaps_ms = Vec::new();
    for _ in 0..bench.options.runs {
        let outcome = failover::run_round(&mut cluster, proxy.port, Fault::Kill).await?;
        outcome.verify(&receiver).await?;
        gaps_ms.push(outcome.longest_gap.as_secs_f64() * 1e3);
    }
    bench.add_failover_times("keys-sigkill", &gaps_ms)?;
    let owner = &cluster.nodes[api::wait_for_owner(&cluster, CLUSTER).await?];
    let memory = [
        ("no-keys", memory_before),
        ("filled", memory_filled),
        ("next-owner", usage::resident_mb(owner)?),
    ];
    bench.add_values("keys-memory", "MB", &memory)?;
    plan.port = owner.server.port;
    verify_deduplication(&plan, &receiver).await?;

    let mut case = BenchCase::new("keys-ingest", "requests/s", "no-keys");
    for _ in 0..bench.options.runs {
        case.sample(
            "no-keys",
            measure_rate(bench, &cluster, &receiver, false).await?,
        );
        case.sample(
            "keys",
            measure_rate(bench, &cluster, &receiver, true).await?,
        );
    }
    bench.report.add(&case)
}

/// Sends 1 KiB webhooks to the owner, and returns their rate once they have arrived.
async fn measure_rate(
    bench: &ClusterBench<'_>,
    cluster: &Deployment,
    receiver: &Receiver,
    has_keys: bool,
) -> anyhow::Result<f64> {
    let owner = &cluster.nodes[api::wait_for_owner(cluster, CLUSTER).await?];
    let load = LoadPlan {
        has_keys,
        ..LoadPlan::new(owner.server.port, CLUSTER)
    }
    .start();
    let rate = load.rate(bench.window()).await;
    load.stop().await?.verify(receiver).await?;
    Ok(rate)
}

/// Repeats the first and the last request of a finished plan, and fails if either is delivered again.
async fn verify_deduplication(plan: &LoadPlan, receiver: &Receiver) -> anyhow::Result<()> {
    let mut connection = None;
    for (age, number) in [("oldest", 0), ("newest", plan.requests - 1)] {
        let delivered = receiver.total(&plan.series);
        plan.send(&mut connection, number).await?;
        // I4: a stored repeat would arrive before this later message.
        let marker = LoadPlan::new(plan.port, CLUSTER);
        marker.send(&mut connection, 0).await?;
        receiver.verify(&marker.series, 1).await?;
        ensure!(
            receiver.total(&plan.series) == delivered,
            "the request with the {age} key was stored again"
        );
    }
    Ok(())
}
