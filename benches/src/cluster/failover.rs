//! The longest time without a 200 when the owner is killed or frozen.

use std::time::{Duration, Instant};

use anyhow::ensure;
use rustix::process::Signal;
use tokio::time::sleep;

use super::{
    CLUSTER, ClusterBench, FAILOVER_LIMIT_MS, NODES, api, haproxy,
    load::{Failures, Load, LoadOutcome, LoadPlan},
    receiver::Receiver,
};
use crate::{
    case::{BenchCase, p99},
    deployment::{Deployment, wait_for},
};

/// Time between two requests. It does not depend on responses, like that of independent senders.
const REQUEST_INTERVAL: Duration = Duration::from_millis(10);

/// Enough connections to keep that pace while no request is answered for eight seconds.
const CONNECTIONS: usize = 800;

/// What happens to the owner.
#[derive(Clone, Copy)]
pub(super) enum Fault {
    Kill,
    Freeze,
}

pub(super) async fn run(bench: &mut ClusterBench<'_>) -> anyhow::Result<()> {
    let rounds = bench.size("ROUNDS", [2, 100, 100])?;
    let (receiver, mut cluster) = (Receiver::start().await?, bench.deploy(NODES).await?);
    let proxy = haproxy::start(&cluster)?;
    api::create(&cluster, &api::bundle(CLUSTER, "cluster", &receiver)).await?;
    for (fault, [gap_name, p99_name, failed_name]) in [
        (Fault::Kill, ["sigkill", "sigkill-p99", "sigkill-failed"]),
        (Fault::Freeze, ["sigstop", "sigstop-p99", "sigstop-failed"]),
    ] {
        let (mut gaps_ms, mut failures) = (Vec::new(), Failures::default());
        let mut failed = BenchCase::new(failed_name, "per round", CLUSTER);
        for _ in 0..rounds {
            let outcome = run_round(&mut cluster, proxy.port, fault).await?;
            outcome.verify(&receiver).await?;
            gaps_ms.push(outcome.longest_gap.as_secs_f64() * 1e3);
            failed.sample(CLUSTER, outcome.failures.total() as f64);
            failures.merge(outcome.failures);
        }
        bench.add_failover_times(gap_name, &gaps_ms)?;
        bench.add_values(
            p99_name,
            "ms",
            &[("limit", FAILOVER_LIMIT_MS), (CLUSTER, p99(gaps_ms))],
        )?;
        bench.report.add(&failed)?;
        failures.print()?;
    }
    Ok(())
}

/// Injects a fault under load with idempotency keys, and brings the node back once requests succeed
/// again.
pub(super) async fn run_round(
    cluster: &mut Deployment,
    proxy_port: u16,
    fault: Fault,
) -> anyhow::Result<LoadOutcome> {
    api::wait_for_owner(cluster, CLUSTER).await?;
    let plan = LoadPlan {
        connections: CONNECTIONS,
        has_keys: true,
        interval: REQUEST_INTERVAL,
        ..LoadPlan::new(proxy_port, CLUSTER)
    };
    let load = plan.start();
    wait_for_success(&load).await?;
    // The random part varies the fault's position between two heartbeats and two health checks.
    sleep(haproxy::RISE_TIME + Duration::from_millis(rand::random_range(0..500))).await;
    let owner = api::wait_for_owner(cluster, CLUSTER).await?;
    let server = &mut cluster.nodes[owner].server;
    match fault {
        Fault::Kill => server.kill()?,
        Fault::Freeze => {
            server.signal(Signal::STOP)?;
            // The signal takes effect asynchronously.
            sleep(Duration::from_millis(100)).await;
        }
    }
    wait_for_success(&load).await?;
    let outcome = load.stop().await?;
    match fault {
        Fault::Kill => cluster.restart(owner)?,
        Fault::Freeze => cluster.nodes[owner].server.signal(Signal::CONT)?,
    }
    cluster.wait_until_ready(owner).await?;
    Ok(outcome)
}

/// Waits until a request that starts from now on is acknowledged.
async fn wait_for_success(load: &Load) -> anyhow::Result<()> {
    let now = Instant::now();
    wait_for("a successful request", async || {
        ensure!(load.has_succeeded_since(now), "none returned 200");
        Ok(())
    })
    .await
}
