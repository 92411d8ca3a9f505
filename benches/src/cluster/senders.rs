//! 64 senders of 1 KiB, spread over three nodes and delivered to a file, against JetStream.

use std::{
    fs::File,
    io::{BufRead as _, BufReader},
    thread,
};

use anyhow::ensure;
use serde_json::json;

use super::{
    CLUSTER, ClusterBench, NODES, api,
    jetstream::{JETSTREAM, JetStream, Publishers},
    load::new_series,
};
use crate::{
    case::BenchCase,
    deployment::{Deployment, wait_for},
    wrk::{Wrk, WrkResult},
};

const SENDERS: usize = 64;

pub(super) async fn run(bench: &mut ClusterBench<'_>) -> anyhow::Result<()> {
    let Some(jetstream) = JetStream::start(bench.report.fresh_dir()?)? else {
        return Ok(());
    };
    let publishers = Publishers {
        clients: SENDERS as u64,
        batch: None,
    };

    let cluster = bench.deploy(NODES).await?;
    let output = cluster.nodes[0].dir.canonicalize()?.join("delivered");
    let bundle = api::bundle_with_sink(CLUSTER, "cluster", ("file", &json!({"filename": output})));
    api::create(&cluster, &bundle).await?;
    api::wait_for_owner(&cluster, CLUSTER).await?;

    let mut case = BenchCase::new("senders", "requests/s", JETSTREAM);
    let mut results = send(bench, &cluster, 2)?;
    for run in 0..bench.options.runs {
        let rate = jetstream
            .measure(&format!("run-{run}"), publishers, bench.window())
            .await?;
        case.sample(JETSTREAM, rate);

        let of_run = send(bench, &cluster, bench.window().as_secs())?;
        case.sample(CLUSTER, of_run.iter().map(|result| result.rate).sum());
        results.extend(of_run);

        let acknowledged: u64 = results.iter().map(|result| result.acknowledged).sum();
        wait_for("the acknowledged messages", async || {
            let lines = BufReader::new(File::open(&output)?).split(b'\n').count() as u64;
            ensure!(lines >= acknowledged, "{lines} of {acknowledged} arrived");
            Ok(())
        })
        .await?;
    }
    bench.report.add(&case)
}

/// Sends to all nodes at once, and returns the result for each.
fn send(
    bench: &ClusterBench<'_>,
    cluster: &Deployment,
    seconds: u64,
) -> anyhow::Result<Vec<WrkResult>> {
    let path = &api::webhook_path(CLUSTER);
    thread::scope(|scope| {
        let mut runs = Vec::new();
        for (index, node) in cluster.nodes.iter().enumerate() {
            let mut wrk = Wrk::new(bench.report.fresh_dir()?)?;
            wrk.connections = (SENDERS + index) / NODES;
            runs.push(
                scope.spawn(move || {
                    wrk.run(node.server.port, ("POST", path), seconds, &new_series())
                }),
            );
        }
        runs.into_iter()
            .map(|run| run.join().expect("running `wrk` does not panic"))
            .collect()
    })
}
