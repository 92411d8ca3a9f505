//! Webhooks of 1 KiB from `wrk`: the cluster buffer against one node and against the NATS buffer.

use serde_json::{Value, json};

use super::{
    CLUSTER, ClusterBench, NODES, ONE_NODE, api, haproxy, load::new_series, nats::NatsCluster,
    receiver::Receiver,
};
use crate::{case::BenchCase, report::print_line, tool, wrk::Wrk};

/// Name of the subject with the NATS buffer.
const NATS_BUFFER: &str = "nats-buffer";

pub(super) async fn run(bench: &mut ClusterBench<'_>) -> anyhow::Result<()> {
    let (receiver, wrk) = (
        Receiver::start().await?,
        Wrk::new(bench.report.fresh_dir()?)?,
    );
    let nats = tool::find("HERMOD_NATS_SERVER")
        .map(|executable| NatsCluster::start(&executable, bench.report.fresh_dir()?, ""))
        .transpose()?;
    let (single, cluster) = (bench.deploy(1).await?, bench.deploy(NODES).await?);
    let (single_proxy, cluster_proxy) = (haproxy::start(&single)?, haproxy::start(&cluster)?);
    // Each subject is a workflow of the same name.
    api::create(&single, &api::bundle(ONE_NODE, "file", &receiver)).await?;
    api::create(&cluster, &api::bundle(CLUSTER, "cluster", &receiver)).await?;
    let mut subjects = vec![
        (ONE_NODE, &single, single_proxy.port),
        (CLUSTER, &cluster, cluster_proxy.port),
    ];
    if let Some(nats) = &nats {
        api::create(&cluster, &nats_bundle(nats, &receiver)).await?;
        subjects.push((NATS_BUFFER, &cluster, cluster_proxy.port));
    } else {
        print_line("`HERMOD_NATS_SERVER` is not set; skipping `nats-buffer`")?;
    }
    let routes = [
        ("webhooks", "webhooks-nats", false),
        ("direct", "direct-nats", true),
    ];
    for (workload, nats_workload, is_direct) in routes {
        let mut case = BenchCase::new(workload, "requests/s", ONE_NODE);
        let mut nats_case = BenchCase::new(nats_workload, "requests/s", NATS_BUFFER);
        for _ in 0..bench.options.runs {
            for &(subject, deployment, proxy_port) in &subjects {
                let owner = &deployment.nodes[api::wait_for_owner(deployment, subject).await?];
                let port = if is_direct {
                    owner.server.port
                } else {
                    proxy_port
                };
                let rate =
                    measure(&wrk, &receiver, (port, subject), bench.window().as_secs()).await?;
                case.sample(subject, rate);
                if subject != ONE_NODE {
                    nats_case.sample(subject, rate);
                }
            }
        }
        bench.report.add(&case)?;
        if nats.is_some() {
            bench.report.add(&nats_case)?;
        }
    }
    Ok(())
}

/// Warms a workflow up for a second, and returns its rate once its messages have arrived.
pub(super) async fn measure(
    wrk: &Wrk,
    receiver: &Receiver,
    (port, workflow): (u16, &str),
    seconds: u64,
) -> anyhow::Result<f64> {
    let (path, mut rate) = (api::webhook_path(workflow), 0.0);
    for seconds in [1, seconds] {
        let series = new_series();
        let result = wrk.run(port, ("POST", &path), seconds, &series)?;
        if result.failed > 0 {
            print_line(&format!(
                "{} requests to `{workflow}` failed",
                result.failed
            ))?;
        }
        receiver.verify(&series, result.acknowledged).await?;
        rate = result.rate;
    }
    Ok(rate)
}

fn nats_bundle(nats: &NatsCluster, receiver: &Receiver) -> Value {
    let mut bundle = api::bundle(NATS_BUFFER, "nats", receiver);
    bundle["workflow"]["acknowledge"] = "replicated".into();
    bundle["workflow"]["buffer"] = json!({"type": "nats", "sink_id": "nats", "replicas": NODES});
    let config = json!({"url": nats.urls().join(","), "subject": "hermod.buffer"});
    bundle["sinks"] = json!([bundle["sinks"][0], {"id": "nats", "type": "nats", "config": config}]);
    bundle
}
