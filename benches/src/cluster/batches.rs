//! Batches of 1 KiB messages into the cluster buffer, against JetStream with three replicas that
//! sync every write.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use serde_json::json;
use tokio::time::sleep;

use super::{
    CLUSTER, ClusterBench, NODES, api,
    jetstream::{JETSTREAM, JetStream, Publishers},
    load::LoadPlan,
    receiver::{GENERATED_SERIES, Receiver},
};
use crate::{
    case::BenchCase,
    deployment::{Deployment, wait_for},
    records::RECORD_BYTES,
};

/// The subject that gets a batch over the network, and stores it as one record.
const WEBHOOK: &str = "cluster-webhook";

/// The subject that generates its batches, and stores each message as a record.
const GENERATOR: &str = "cluster-source";

/// Messages per batch. A client sends its next batch when the previous one is acknowledged.
const BATCH: u64 = 1000;

/// Batches in flight. Both numbers match a source reader, which keeps eight reads of 1 MiB in flight.
const CLIENTS: u64 = 8;

pub(super) async fn run(bench: &mut ClusterBench<'_>) -> anyhow::Result<()> {
    let Some(jetstream) = JetStream::start(bench.report.fresh_dir()?)? else {
        return Ok(());
    };
    let publishers = Publishers {
        clients: CLIENTS,
        batch: Some(BATCH),
    };
    let (receiver, cluster) = (Receiver::start().await?, bench.deploy(NODES).await?);
    let mut bundle = api::bundle(CLUSTER, "cluster", &receiver);
    api::accept_batches(&mut bundle);
    api::create(&cluster, &bundle).await?;
    let mut bundle = api::bundle(GENERATOR, "cluster", &receiver);
    bundle["sources"][0]["type"] = "generator".into();
    bundle["sources"][0]["config"] = json!({"rate": 0, "size": RECORD_BYTES, "keys": 0});
    api::post(&cluster, "/api/workflows/import", &bundle).await?;
    let mut case = BenchCase::new("batches", "messages/s", JETSTREAM);
    for run in 0..bench.options.runs {
        let stream = format!("run-{run}");
        case.sample(
            JETSTREAM,
            jetstream
                .measure(&stream, publishers, bench.window())
                .await?,
        );

        let owner = &cluster.nodes[api::wait_for_owner(&cluster, CLUSTER).await?];
        // The reference has no consumer.
        receiver.set_throttled(true);
        let plan = LoadPlan {
            connections: CLIENTS as usize,
            messages_per_request: BATCH,
            ..LoadPlan::new(owner.server.port, CLUSTER)
        };
        let load = plan.start();
        case.sample(WEBHOOK, load.rate(bench.window()).await);
        let outcome = load.stop().await?;
        receiver.set_throttled(false);
        outcome.verify(&receiver).await?;

        case.sample(
            GENERATOR,
            measure_generator(&cluster, &receiver, bench.window()).await?,
        );
    }
    bench.report.add(&case)
}

/// Runs the `generator` workflow at full speed, and returns the rate at which its messages are stored.
async fn measure_generator(
    cluster: &Deployment,
    receiver: &Receiver,
    window: Duration,
) -> anyhow::Result<f64> {
    receiver.set_throttled(true);
    let start = format!("/api/workflows/{GENERATOR}/start");
    api::post(cluster, &start, &json!({})).await?;
    api::wait_for_owner(cluster, GENERATOR).await?;
    sleep(Duration::from_secs(1)).await;
    let (first, first_ms) = progress(cluster, 0).await?;
    sleep(window).await;
    let (last, last_ms) = progress(cluster, first_ms).await?;
    let stop = format!("/api/workflows/{GENERATOR}/stop?drain=true");
    api::post(cluster, &stop, &json!({})).await?;
    receiver.set_throttled(false);
    // The source resumes where it stopped, so all repetitions form one series.
    receiver.verify(GENERATED_SERIES, last - 1).await?;
    wait_for("the workflow to drain", async || {
        let status = api::status(cluster, GENERATOR).await?;
        ensure!(status["state"] == "stopped", "{status}");
        Ok(())
    })
    .await?;
    Ok((last - first) as f64 / (last_ms - first_ms) as f64 * 1e3)
}

/// Returns the generator's next sequence number and the time of its status, which is after `after_ms`.
async fn progress(cluster: &Deployment, after_ms: u64) -> anyhow::Result<(u64, u64)> {
    wait_for("the generator's status", async || {
        let status = api::status(cluster, GENERATOR).await?;
        let next = status["next"].as_u64().filter(|next| *next > 0);
        let at_ms = status["at_ms"].as_u64().filter(|at_ms| *at_ms > after_ms);
        next.zip(at_ms).with_context(|| status.to_string())
    })
    .await
}
