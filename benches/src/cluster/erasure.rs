//! Webhooks on one node with a small memory budget, frequent erasure, and a backlog in another
//! workflow. The reference is a node with default settings and no backlog.

use super::{ClusterBench, api, load::LoadPlan, receiver::Receiver, webhooks};
use crate::{case::BenchCase, deployment::Deployment, records::RECORD_BYTES, wrk::Wrk};

const DEFAULTS: &str = "defaults";
const ERASING: &str = "erasing";
const ERASING_FLAGS: &[&str] = &["--erase-after=1m", "--memory-budget=512MiB"];

/// The names of the workflows.
const MEASURED: &str = "measured";
const WAITING: &str = "waiting";

/// Messages per request while the backlog is built.
const BATCH: u64 = 64;

pub(super) async fn run(bench: &mut ClusterBench<'_>) -> anyhow::Result<()> {
    let backlog_bytes = bench.size("BACKLOG_MB", [50, 2000, 2000])? * 1_000_000;
    let slow_receiver = Receiver::start().await?;
    slow_receiver.set_throttled(true);

    // One node runs at a time, so that erasure does not slow the reference down.
    let mut case = BenchCase::new("erasure", "requests/s", DEFAULTS);
    for _ in 0..bench.options.runs {
        let node = bench.deploy(1).await?;
        case.sample(DEFAULTS, measure(bench, node).await?);

        let directory = bench.report.fresh_dir()?;
        let node = Deployment::start_with(directory, &bench.binary, 1, ERASING_FLAGS).await?;
        build_backlog(&node, &slow_receiver, backlog_bytes).await?;
        case.sample(ERASING, measure(bench, node).await?);
    }
    bench.report.add(&case)
}

async fn build_backlog(node: &Deployment, receiver: &Receiver, bytes: u64) -> anyhow::Result<()> {
    let mut bundle = api::bundle(WAITING, "file", receiver);
    api::accept_batches(&mut bundle);
    bundle["workflow"]["buffer"]["bytes"] = (bytes * 2).into();
    api::create(node, &bundle).await?;
    api::wait_for_owner(node, WAITING).await?;

    let plan = LoadPlan {
        connections: 16,
        messages_per_request: BATCH,
        requests: bytes / RECORD_BYTES as u64 / BATCH,
        ..LoadPlan::new(node.nodes[0].server.port, WAITING)
    };
    plan.start().finish().await.map(drop)
}

/// Returns the rate over the time of two erasure passes.
async fn measure(bench: &ClusterBench<'_>, node: Deployment) -> anyhow::Result<f64> {
    let receiver = Receiver::start().await?;
    api::create(&node, &api::bundle(MEASURED, "file", &receiver)).await?;
    api::wait_for_owner(&node, MEASURED).await?;

    let wrk = Wrk::new(bench.report.fresh_dir()?)?;
    let webhook = (node.nodes[0].server.port, MEASURED);
    webhooks::measure(&wrk, &receiver, webhook, bench.options.pick(1, 30)).await
}
