//! Consumers that work off a backlog from a `queue` sink, and how soon a waiting one gets a message.

mod consumer;
mod references;

use std::{
    collections::HashSet,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use anyhow::{Context as _, ensure};
use http::{Method, StatusCode};
use serde_json::json;
use tokio::task::JoinSet;

use self::consumer::QueueConsumer;
use crate::{
    binary,
    case::{BenchCase, median, p99},
    cluster::{
        api,
        jetstream::{JETSTREAM, JetStream},
    },
    deployment::Deployment,
    http_client::HttpConnection,
    options::BenchOptions,
    report::BenchReport,
};

const QUEUE: &str = "queue";
const SECRET: &str = "the-secret-of-the-bench";
const KEYS: usize = 1_000;
const CONSUMERS: usize = 16;
const BATCH: usize = 10;
const UNCONFIRMED: &str = "jetstream-unconfirmed";
const LATENCY_SAMPLES: usize = 200;
const LATENCY_LIMIT_MS: f64 = 10.0;

pub(crate) fn run(options: &BenchOptions, report: &mut BenchReport) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;

    for (workload, latency, nodes) in [
        ("one-node", "one-node-wake", 1),
        ("three-nodes", "three-nodes-wake", 3),
    ] {
        if options.is_selected(workload) {
            runtime.block_on(measure(options, report, [workload, latency], nodes))?;
        }
    }
    if options.is_selected("postponed") {
        runtime.block_on(measure_postponed(options, report))?;
    }
    Ok(())
}

/// Starts a workflow with a queue, and returns the nodes' ports too.
async fn deploy(report: &mut BenchReport, nodes: usize) -> anyhow::Result<(Deployment, Vec<u16>)> {
    let deployment = Deployment::start(report.fresh_dir()?, &binary::find()?, nodes).await?;
    let buffer = if nodes == 1 { "file" } else { "cluster" };
    let mut bundle = api::bundle_with_sink(
        QUEUE,
        buffer,
        ("queue", &json!({"name": QUEUE, "secret": SECRET})),
    );
    bundle["workflow"]["shard_key"] = "customer".into();
    api::create(&deployment, &bundle).await?;
    api::wait_for_owner(&deployment, QUEUE).await?;
    let ports: Vec<u16> = deployment
        .nodes
        .iter()
        .map(|node| node.server.port)
        .collect();
    Ok((deployment, ports))
}

/// Compares a queue in which many messages are postponed with one in which none is.
async fn measure_postponed(options: &BenchOptions, report: &mut BenchReport) -> anyhow::Result<()> {
    let count: usize = options.pick(8_000, 80_000);
    let postponed: usize = options.pick(10_000, 100_000);
    let (_plain, plain_ports) = deploy(report, 1).await?;
    let (_deployment, ports) = deploy(report, 1).await?;

    fill(ports[0], postponed, |number| KEYS + number).await?;
    let mut consumer = QueueConsumer::open(ports[0]).await?;
    let mut hidden: usize = 0;
    while hidden < postponed {
        let messages = consumer.receive(500).await?;
        ensure!(
            !messages.is_empty(),
            "the queue has stopped after {hidden} messages"
        );
        consumer.postpone(&messages).await?;
        hidden += messages.len();
    }

    let mut rates = BenchCase::new("postponed", "messages/s", "none-postponed");
    for _ in 0..options.runs {
        for (subject, ports) in [("none-postponed", &plain_ports), ("hermod", &ports)] {
            fill(ports[0], count, |number| number % KEYS).await?;
            rates.sample(subject, work_off(ports, count).await?);
        }
    }
    report.add(&rates)
}

async fn measure(
    options: &BenchOptions,
    report: &mut BenchReport,
    [workload, latency]: [&'static str; 2],
    nodes: usize,
) -> anyhow::Result<()> {
    let Some(jetstream) = JetStream::start(report.fresh_dir()?)? else {
        return Ok(());
    };
    let rabbitmq = (nodes == 1).then(references::QuorumQueue::start).flatten();
    let count: usize = options.pick(8_000, 80_000);

    let (_deployment, ports) = deploy(report, nodes).await?;

    let mut rates = BenchCase::new(workload, "messages/s", JETSTREAM);
    for _ in 0..options.runs {
        for (subject, is_confirmed) in [(JETSTREAM, true), (UNCONFIRMED, false)] {
            let rate = references::pull_consumer(&jetstream, nodes, is_confirmed, count).await?;
            rates.sample(subject, rate);
        }
        if let Some(rabbitmq) = &rabbitmq {
            rates.sample("rabbitmq", rabbitmq.measure(count)?);
        }
        fill(ports[0], count, |number| number % KEYS).await?;
        rates.sample("hermod", work_off(&ports, count).await?);
    }
    report.add(&rates)?;

    let times = wake_times(&ports).await?;
    let mut case = BenchCase::new(latency, "ms", "limit");
    case.sample("limit", LATENCY_LIMIT_MS);
    case.sample("median", median(times.clone()));
    case.sample("p99", p99(times));
    report.add(&case)
}

async fn send(connection: &mut HttpConnection, key: usize) -> anyhow::Result<()> {
    let body = format!(r#"{{"customer":{key},"fill":"{}"}}"#, "x".repeat(1000));
    connection
        .send(Method::POST, &api::webhook_path(QUEUE), None, body.into())
        .await?
        .expect(StatusCode::OK)
        .map(drop)
}

async fn fill(port: u16, count: usize, key_of: fn(usize) -> usize) -> anyhow::Result<()> {
    const SENDERS: usize = 64;

    let mut senders = JoinSet::new();
    for first in 0..SENDERS {
        senders.spawn(async move {
            let mut connection = HttpConnection::open(port, "").await?;
            for number in (first..count).step_by(SENDERS) {
                send(&mut connection, key_of(number)).await?;
            }
            anyhow::Ok(())
        });
    }
    senders.join_all().await.into_iter().collect()
}

/// Returns the rate. It ends once every message is deleted, and fails if one comes twice.
async fn work_off(ports: &[u16], count: usize) -> anyhow::Result<f64> {
    let deleted = Arc::new(Mutex::new(HashSet::new()));
    let started = Instant::now();

    let mut consumers = JoinSet::new();
    for &port in ports.iter().cycle().take(CONSUMERS) {
        let deleted = deleted.clone();
        consumers.spawn(async move {
            let mut consumer = QueueConsumer::open(port).await?;
            let mut elapsed = Duration::ZERO;
            loop {
                let messages = consumer.receive(BATCH).await?;
                if messages.is_empty() {
                    return Ok(elapsed);
                }
                consumer.delete(&messages).await?;
                elapsed = started.elapsed();

                let mut deleted = deleted.lock().expect("no consumer panics");
                ensure!(
                    messages
                        .into_iter()
                        .all(|message| deleted.insert(message.message_id)),
                    "a message came twice"
                );
            }
        });
    }

    let times = consumers
        .join_all()
        .await
        .into_iter()
        .collect::<anyhow::Result<Vec<Duration>>>()?;
    ensure!(
        deleted.lock().expect("no consumer panics").len() == count,
        "messages are missing"
    );
    Ok(count as f64
        / times
            .iter()
            .max()
            .context("there are no consumers")?
            .as_secs_f64())
}

/// Returns the milliseconds from a webhook's 200 to the answer of a waiting poll, at each node in turn.
async fn wake_times(ports: &[u16]) -> anyhow::Result<Vec<f64>> {
    let mut sender = HttpConnection::open(ports[0], "").await?;
    let mut times = Vec::new();

    for (number, &port) in ports.iter().cycle().take(LATENCY_SAMPLES).enumerate() {
        let mut consumer = QueueConsumer::open(port).await?;
        let sending = async {
            tokio::time::sleep(Duration::from_millis(10)).await;
            send(&mut sender, number).await.map(|()| Instant::now())
        };
        let (acknowledged_at, messages) = tokio::try_join!(sending, consumer.receive(BATCH))?;

        times.push(acknowledged_at.elapsed().as_secs_f64() * 1000.0);
        consumer.delete(&messages).await?;
    }
    Ok(times)
}
