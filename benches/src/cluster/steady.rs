//! Full load without faults, during which no leader should change.

use std::time::{Duration, Instant};

use tokio::time::sleep;

use super::{
    CLUSTER, ClusterBench, NODES,
    api::{self, RaftTerms},
    haproxy,
    load::LoadPlan,
    receiver::Receiver,
    usage,
};
use crate::report::print_line;

/// Bounds the disk use if the sink is slower than the senders.
const QUOTA_BYTES: u64 = 2 << 30;

pub(super) async fn run(bench: &mut ClusterBench<'_>) -> anyhow::Result<()> {
    let minutes = bench.size("MINUTES", [1, 1, 60])?;
    let minute = Duration::from_secs(bench.options.pick(5, 60));
    let (receiver, cluster) = (Receiver::start().await?, bench.deploy(NODES).await?);
    let proxy = haproxy::start(&cluster)?;
    let mut bundle = api::bundle(CLUSTER, "cluster", &receiver);
    bundle["workflow"]["buffer"]["bytes"] = QUOTA_BYTES.into();
    api::create(&cluster, &bundle).await?;
    api::wait_for_owner(&cluster, CLUSTER).await?;
    let terms = RaftTerms::read(&cluster, 0).await?;
    let (load, started) = (LoadPlan::new(proxy.port, CLUSTER).start(), Instant::now());
    let (mut memory, mut disk) = (Vec::new(), Vec::new());
    for elapsed in 1..=minutes {
        sleep(minute).await;
        let memory_mb = usage::largest(&cluster, usage::resident_mb)?;
        let disk_mb = usage::largest(&cluster, |node| Ok(usage::disk_mb(node)))?;
        let [(_, groups), (_, metadata)] =
            RaftTerms::read(&cluster, 0).await?.elections_since(terms);
        print_line(&format!(
            "minute {elapsed}: {} messages, {memory_mb:.0} MB of memory, {disk_mb:.0} MB on disk, {} elections",
            load.acknowledged(),
            groups + metadata
        ))?;
        memory.push(memory_mb);
        disk.push(disk_mb);
    }
    let rate = load.acknowledged() as f64 / started.elapsed().as_secs_f64();
    let outcome = load.stop().await?;
    let elections = RaftTerms::read(&cluster, 0).await?.elections_since(terms);
    bench.add_values("steady", "requests/s", &[(CLUSTER, rate)])?;
    bench.add_values(
        "steady-failed",
        "requests",
        &[(CLUSTER, outcome.failures.total() as f64)],
    )?;
    bench.add_elections("steady-elections", elections)?;
    for (workload, samples) in [("steady-memory", memory), ("steady-disk", disk)] {
        let values = [
            ("first-minute", samples[0]),
            ("end", samples[samples.len() - 1]),
        ];
        bench.add_values(workload, "MB", &values)?;
    }
    outcome.failures.print()?;
    outcome.verify(&receiver).await
}
