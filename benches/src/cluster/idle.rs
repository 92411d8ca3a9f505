//! CPU and memory of idle workflows, with the cluster buffer and on one node.

use std::{
    fs,
    time::{Duration, Instant},
};

use anyhow::ensure;
use serde_json::json;
use tokio::time::sleep;

use super::{CLUSTER, ClusterBench, NODES, ONE_NODE, api, load::LoadPlan, usage};
use crate::{
    case::BenchCase,
    deployment::{Deployment, wait_for},
};

pub(super) async fn run(bench: &mut ClusterBench<'_>) -> anyhow::Result<()> {
    let count = bench.size("WORKFLOWS", [30, 1000, 1000])?;
    let (single, cluster) = (bench.deploy(1).await?, bench.deploy(NODES).await?);
    start_workflows(&single, "file", count).await?;
    start_workflows(&cluster, "cluster", count).await?;
    wait_for("three replicas", async || {
        api::check_replicated(&cluster, 0).await
    })
    .await?;
    sleep(Duration::from_secs(bench.options.pick(2, 10))).await;
    let mut cpu = BenchCase::new("idle-cpu", "% of a core", ONE_NODE);
    let mut memory = BenchCase::new("idle-memory", "MB", ONE_NODE);
    for _ in 0..bench.options.runs {
        for (subject, deployment) in [(ONE_NODE, &single), (CLUSTER, &cluster)] {
            cpu.sample(
                subject,
                busiest_cpu_percent(deployment, bench.window()).await?,
            );
            memory.sample(subject, usage::largest(deployment, usage::resident_mb)?);
        }
    }
    bench.report.add(&cpu)?;
    bench.report.add(&memory)
}

/// Starts workflows that write to files, and passes one message through each.
async fn start_workflows(deployment: &Deployment, buffer: &str, count: u64) -> anyhow::Result<()> {
    let first_node = &deployment.nodes[0];
    let dir = first_node.dir.canonicalize()?;
    let workflows: Vec<_> = (0..count).map(|number| format!("idle-{number}")).collect();
    for id in &workflows {
        let config = json!({"filename": dir.join(id)});
        api::create(
            deployment,
            &api::bundle_with_sink(id, buffer, ("file", &config)),
        )
        .await?;
    }
    let (mut connection, mut expected) = (None, Vec::new());
    for id in &workflows {
        let plan = LoadPlan::new(first_node.server.port, id);
        plan.send(&mut connection, 0).await?;
        expected.push((dir.join(id), format!("\"{}-0\"", plan.series)));
    }
    for (file, message_id) in expected {
        wait_for("an acknowledged message", async || {
            ensure!(
                fs::read_to_string(&file)?.contains(&message_id),
                "it is not in `{}`",
                file.display()
            );
            Ok(())
        })
        .await?;
    }
    Ok(())
}

async fn busiest_cpu_percent(deployment: &Deployment, window: Duration) -> anyhow::Result<f64> {
    let read = || -> anyhow::Result<Vec<f64>> {
        deployment.nodes.iter().map(usage::cpu_seconds).collect()
    };
    let (before, started) = (read()?, Instant::now());
    sleep(window).await;
    let used = read()?
        .into_iter()
        .zip(before)
        .map(|(after, before)| after - before);
    Ok(used.fold(0.0, f64::max) / started.elapsed().as_secs_f64() * 100.0)
}
