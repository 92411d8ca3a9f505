//! Compares the broker sinks and sources with each broker's own benchmark tool, using 1 KiB
//! messages and a single local server.
//!
//! | workload | reference |
//! |---|---|
//! | `kafka-sink` | `kafka-producer-perf-test` with `acks=all` and the sink's batch settings |
//! | `kafka-source` | `kafka-consumer-perf-test` |
//! | `nats-sink` | `nats bench js pub async` with the same in-flight limit and an ID per message |
//! | `nats-source` | `nats bench js ordered` |
//! | `redis-sink`, `redis-synced` | `redis-benchmark -P` with the same `XADD` |
//! | `redis-source` | `redis-benchmark` with the same `XREAD` |
//! | `rabbit-sink` | RabbitMQ's `PerfTest` with persistent, confirmed messages and the same in-flight limit |
//! | `rabbit-source` | `PerfTest` with the same prefetch |
//!
//! The rates that the tools report exclude their startup time, so the connectors are timed from the
//! first message.

mod kafka;
mod nats;
mod rabbitmq;
mod redis;

use crate::{options::BenchOptions, report::BenchReport};

/// Runs the workloads for all four brokers.
pub(crate) fn run(options: &BenchOptions, report: &mut BenchReport) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()?;
    let benches = [
        (
            "kafka",
            kafka::run as fn(&BrokerBench<'_>, &mut BenchReport) -> _,
        ),
        ("nats", nats::run),
        ("redis", redis::run),
        ("rabbit", rabbitmq::run),
    ];
    for (server, bench) in benches {
        let context = BrokerBench {
            options,
            runtime: &runtime,
        };
        if context.is_selected(server) {
            bench(&context, report)?;
        }
    }
    Ok(())
}

/// Context shared by the broker benchmarks.
struct BrokerBench<'a> {
    options: &'a BenchOptions,
    runtime: &'a tokio::runtime::Runtime,
}

impl BrokerBench<'_> {
    /// Returns whether any workload for `server` is selected.
    fn is_selected(&self, server: &str) -> bool {
        let only = self.options.only.as_deref();
        only.is_none_or(|only| only.split('-').next() == Some(server))
    }
}
