//! Compares a three-node Raft metadata store with three-node etcd. All nodes run on this machine
//! and write to disk independently.
//!
//! 64 clients, spread evenly over the nodes, each put 256-byte documents under their own key, one
//! at a time. A put counts once it is acknowledged, which happens after a majority has synced it.
//! Hermod's nodes use their cluster transport (mutual TLS over loopback). etcd's nodes use
//! plaintext and are called over gRPC with one connection per client. The benchmark fails unless
//! every key holds its last acknowledged value.
//!
//! - `commit`: calls Hermod's store interface in process.
//! - `http`: calls the API of three processes with one connection per client. Each put updates a
//!   source, including the version check, validation, authorization and audit log entry.
//! - `list`: p99 latency of fetching a page of 200 out of 1,000 workflows, against the same number
//!   of documents in etcd.

mod cluster;
mod etcd;
mod nodes;

use std::{
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use anyhow::{Context as _, anyhow};
use tokio::task::JoinSet;

use crate::{
    binary,
    case::{BenchCase, p99},
    options::BenchOptions,
    report::BenchReport,
};

const ETCD: &str = "etcd";
const NODES: usize = 3;
const CLIENTS: usize = 64;
const DOCUMENT_BYTES: usize = 256;

/// Runs the workloads.
pub(crate) fn run(options: &BenchOptions, report: &mut BenchReport) -> anyhow::Result<()> {
    let binary = binary::find()?;
    for workload in ["commit", "http"] {
        if options.is_selected(workload) {
            bench_puts(workload, &binary, options, report)?;
        }
    }
    if options.is_selected("list") {
        bench_lists(&binary, options, report)?;
    }
    Ok(())
}

fn bench_puts(
    workload: &'static str,
    binary: &Path,
    options: &BenchOptions,
    report: &mut BenchReport,
) -> anyhow::Result<()> {
    let (warm_up, window) = (Duration::from_secs(1), options.pick(2, 10));
    let window = Duration::from_secs(window);
    let mut case = BenchCase::new(workload, "commits/s", ETCD);
    for _ in 0..options.runs {
        let servers = etcd::start(report.fresh_dir()?)?;
        let rate = runtime()?.block_on(async {
            let clients = servers.clients().await?;
            Ok::<_, anyhow::Error>(run_load(clients, warm_up, window).await?.rate)
        })?;
        case.sample(ETCD, rate);
        drop(servers);
        let dir = report.fresh_dir()?;
        let rate = runtime()?.block_on(async {
            if workload == "http" {
                let nodes = nodes::start(dir, binary).await?;
                let result = run_load(nodes.clients().await?, warm_up, window).await?;
                nodes.check(result.clients).await?;
                return Ok(result.rate);
            }
            let cluster = cluster::start(dir.path()).await?;
            let result = run_load(cluster.clients(), warm_up, window).await?;
            cluster.check(&result.last_acknowledged).await?;
            cluster.close().await;
            Ok::<_, anyhow::Error>(result.rate)
        })?;
        case.sample("hermod", rate);
    }
    report.add(&case)
}

fn bench_lists(
    binary: &Path,
    options: &BenchOptions,
    report: &mut BenchReport,
) -> anyhow::Result<()> {
    let mut case = BenchCase::new("list", "ms p99", ETCD);
    let (count, repetitions) = (1000, options.pick(100, 1000));
    let servers = etcd::start(report.fresh_dir()?)?;
    let dir = report.fresh_dir()?;
    runtime()?.block_on(async {
        let mut client = servers.clients().await?.remove(0);
        for index in 0..count {
            let key = format!("workflow-{index:04}");
            client.put(&key, 0).await?;
        }
        let nodes = nodes::start(dir, binary).await?;
        nodes.import(count).await?;
        for _ in 0..options.runs {
            case.sample(ETCD, p99(client.list("workflow-", 200, repetitions).await?));
            case.sample("hermod", p99(nodes.list(repetitions, count).await?));
        }
        Ok::<_, anyhow::Error>(())
    })?;
    report.add(&case)
}

fn runtime() -> anyhow::Result<tokio::runtime::Runtime> {
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    runtime
        .enable_all()
        .build()
        .context("cannot create the Tokio runtime")
}

/// A client that writes documents to one node.
trait PutClient: Send + 'static {
    /// Writes the document with sequence number `number` and waits for the acknowledgment.
    fn put(&mut self, key: &str, number: u64) -> impl Future<Output = anyhow::Result<()>> + Send;
}

/// Result of a write load.
struct PutLoadResult<C> {
    clients: Vec<C>,
    /// Acknowledged puts per second.
    rate: f64,
    /// Sequence number of each client's last acknowledged put.
    last_acknowledged: Vec<u64>,
}

/// Has every client put documents sequentially and counts those acknowledged within `window`.
async fn run_load<C: PutClient>(
    clients: Vec<C>,
    warm_up: Duration,
    window: Duration,
) -> anyhow::Result<PutLoadResult<C>> {
    let completed = Arc::new(AtomicU64::new(0));
    let window_start = Instant::now() + warm_up;
    let window_end = window_start + window;
    let mut last_acknowledged = vec![0; clients.len()];
    let mut finished_clients: Vec<_> = clients.iter().map(|_| None).collect();
    let mut tasks = JoinSet::new();
    for (index, mut client) in clients.into_iter().enumerate() {
        let completed = Arc::clone(&completed);
        tasks.spawn(async move {
            let mut number = 0;
            loop {
                client.put(&key(index), number + 1).await?;
                number += 1;
                let now = Instant::now();
                if now > window_end {
                    return Ok::<_, anyhow::Error>((index, number, client));
                }
                if now >= window_start {
                    completed.fetch_add(1, Ordering::Relaxed);
                }
            }
        });
    }
    while let Some(joined) = tasks.join_next().await {
        let (index, number, client) =
            joined.map_err(|error| anyhow!("a client panicked: {error}"))??;
        last_acknowledged[index] = number;
        finished_clients[index] = Some(client);
    }
    let rate = completed.load(Ordering::Relaxed) as f64 / window.as_secs_f64();
    let clients = finished_clients.into_iter().flatten().collect();
    Ok(PutLoadResult {
        clients,
        rate,
        last_acknowledged,
    })
}

fn key(client: usize) -> String {
    format!("client-{client:02}")
}

fn document(number: u64) -> Vec<u8> {
    let mut document = format!(r#"{{"number": {number}, "fill": ""#).into_bytes();
    document.resize(DOCUMENT_BYTES - 2, b'.');
    document.extend_from_slice(b"\"}");
    document
}
