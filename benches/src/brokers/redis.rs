//! Compares the Redis Streams connectors with `redis-benchmark`, once with an fsync every second
//! and once with an fsync before each reply.
//!
//! The server syncs after each read from the socket. That covers 16 KiB of the tool's commands,
//! whereas the sink sends a batch as one command.

use std::process::Command;

use hermod_testkit::RedisTestServer;
use serde_json::json;

use super::BrokerBench;
use crate::{
    case::BenchCase,
    connector,
    records::RECORD_BYTES,
    report::BenchReport,
    tool::{parse_rate, run as run_tool},
};

const REFERENCE: &str = "redis-benchmark";

/// Entries that the sink adds per command. The source reads about the same number.
const BATCH_ENTRIES: usize = 800;

pub(super) fn run(bench: &BrokerBench<'_>, report: &mut BenchReport) -> anyhow::Result<()> {
    for (workload, fsync_policy) in [("redis-sink", "everysec"), ("redis-synced", "always")] {
        // Disables AOF rewrites, which would otherwise start in the middle of a measurement.
        let settings = [
            ("save", ""),
            ("appendonly", "yes"),
            ("appendfsync", fsync_policy),
            ("auto-aof-rewrite-percentage", "0"),
        ];
        let server = RedisTestServer::start_with(&settings);
        let mut sink_case = BenchCase::new(workload, "messages/s", REFERENCE);
        let mut source_case = BenchCase::new("redis-source", "messages/s", REFERENCE);
        for _ in 0..bench.options.runs {
            write(bench, &server, &mut sink_case)?;
            if fsync_policy == "everysec" {
                read(bench, &server, &mut source_case)?;
            }
            server.cli(&["FLUSHALL"]);
        }
        report.add(&sink_case)?;
        report.add(&source_case)?;
    }
    Ok(())
}

fn count(bench: &BrokerBench<'_>) -> usize {
    bench.options.pick(50_000, 300_000)
}

fn write(
    bench: &BrokerBench<'_>,
    server: &RedisTestServer,
    case: &mut BenchCase,
) -> anyhow::Result<()> {
    let (count, payload) = (count(bench), "x".repeat(RECORD_BYTES));
    let id = "bench-0000000-0-00000000";
    let xadd = ["XADD", "theirs", "*", "id", id, "payload", &payload];
    case.sample(
        REFERENCE,
        run_benchmark(server, count, BATCH_ENTRIES, &xadd)?,
    );
    // The second subject writes like the reference tool, without a deduplication key per message.
    for (subject, stream, deduplicate) in
        [("hermod", "ours", true), ("hermod-plain", "plain", false)]
    {
        let config =
            json!({"addr": server.address(), "stream": stream, "deduplicate": deduplicate});
        case.sample(
            subject,
            connector::write(bench.runtime, "redis", &config, count)?,
        );
    }
    Ok(())
}

fn read(
    bench: &BrokerBench<'_>,
    server: &RedisTestServer,
    case: &mut BenchCase,
) -> anyhow::Result<()> {
    let (count, batch_size) = (count(bench), BATCH_ENTRIES.to_string());
    let xread = ["XREAD", "COUNT", &batch_size, "STREAMS", "plain", "0"];
    let replies_per_second = run_benchmark(server, count / BATCH_ENTRIES, 1, &xread)?;
    case.sample(REFERENCE, replies_per_second * BATCH_ENTRIES as f64);
    let config = json!({"addr": server.address(), "stream": "plain"});
    case.sample(
        "hermod",
        connector::read(bench.runtime, "redis", &config, count)?,
    );
    Ok(())
}

/// Runs `redis-benchmark` and returns the commands per second.
fn run_benchmark(
    server: &RedisTestServer,
    count: usize,
    pipeline: usize,
    arguments: &[&str],
) -> anyhow::Result<f64> {
    let (port, count, pipeline) = (
        server.port().to_string(),
        count.to_string(),
        pipeline.to_string(),
    );
    let mut command = Command::new("redis-benchmark");
    command.args(["-h", "127.0.0.1", "-p", &port, "-c", "1", "-n", &count]);
    command.args(["-P", &pipeline, "-q"]).args(arguments);
    let output = run_tool(&mut command)?.replace('\r', "\n");
    parse_rate(&output, ": ", " requests per second")
}
