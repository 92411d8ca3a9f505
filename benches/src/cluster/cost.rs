//! What the replicated log costs: the time of a lone request, and disk writes and CPU time per byte.

use std::{
    path::Path,
    time::{Duration, Instant},
};

use super::{CLUSTER, ClusterBench, NODES, ONE_NODE, senders::FileDelivery, usage};
use crate::{case::BenchCase, raw::PreallocatedFile, records::RECORD_BYTES};

/// Name of the subject that only writes a record and syncs it.
const SYNC: &str = "sync";

pub(super) async fn run_lone(bench: &mut ClusterBench<'_>) -> anyhow::Result<()> {
    let mut subjects = deploy(bench).await?;
    for (_, delivery) in &mut subjects {
        delivery.send(bench, 2).await?;
    }

    let mut case = BenchCase::new("lone", "ms", SYNC);
    for _ in 0..bench.options.runs {
        let dir = bench.report.fresh_dir()?;
        case.sample(SYNC, mean_sync_ms(dir.path())?);
        for (subject, delivery) in &mut subjects {
            let sent = delivery.send_alone(bench, bench.window().as_secs()).await?;
            case.sample(subject, 1000.0 / sent.rate);
        }
    }
    bench.report.add(&case)
}

pub(super) async fn run_per_byte(bench: &mut ClusterBench<'_>) -> anyhow::Result<()> {
    let mut subjects = deploy(bench).await?;
    for (_, delivery) in &mut subjects {
        delivery.warm_up(bench).await?;
    }

    let mut disk = BenchCase::new("disk", "bytes/byte", ONE_NODE);
    let mut cpu = BenchCase::new("cpu", "ns/byte", ONE_NODE);
    for _ in 0..bench.options.runs {
        for (subject, delivery) in &mut subjects {
            let before = Usage::of(delivery)?;
            let sent = delivery.send(bench, 2 * bench.window().as_secs()).await?;
            let after = Usage::of(delivery)?;

            let payload_bytes = sent.acknowledged as f64 * RECORD_BYTES as f64;
            disk.sample(
                subject,
                (after.written_bytes - before.written_bytes) as f64 / payload_bytes,
            );
            cpu.sample(
                subject,
                (after.cpu_seconds - before.cpu_seconds) * 1e9 / payload_bytes,
            );
        }
    }
    bench.report.add(&disk)?;
    bench.report.add(&cpu)
}

async fn deploy(bench: &ClusterBench<'_>) -> anyhow::Result<[(&'static str, FileDelivery); 2]> {
    Ok([
        (ONE_NODE, FileDelivery::start(bench.deploy(1).await?).await?),
        (
            CLUSTER,
            FileDelivery::start(bench.deploy(NODES).await?).await?,
        ),
    ])
}

fn mean_sync_ms(dir: &Path) -> anyhow::Result<f64> {
    let mut file = PreallocatedFile::with_size(dir, 16 << 20)?;
    let started = Instant::now();
    let mut syncs = 0;
    while started.elapsed() < Duration::from_secs(1) {
        file.write(&[1; RECORD_BYTES])?;
        file.sync()?;
        syncs += 1;
    }
    Ok(started.elapsed().as_secs_f64() * 1000.0 / f64::from(syncs))
}

/// Counters of the disk and of all nodes.
struct Usage {
    written_bytes: u64,
    cpu_seconds: f64,
}

impl Usage {
    fn of(delivery: &FileDelivery) -> anyhow::Result<Self> {
        let nodes = &delivery.deployment.nodes;
        Ok(Self {
            written_bytes: usage::device_written_bytes(&nodes[0].dir)?,
            cpu_seconds: nodes
                .iter()
                .map(usage::cpu_seconds)
                .sum::<anyhow::Result<f64>>()?,
        })
    }
}
