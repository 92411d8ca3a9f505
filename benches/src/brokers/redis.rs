//! Redis streams beside `redis-benchmark`, once with a server that syncs every second, and once with one that syncs before each answer.
//!
//! The server syncs after what it has read at once, 16 KiB of the tool's commands; what the sink sends is one command.

use std::process::Command;

use hermod_testkit::Redis;
use serde_json::json;

use super::{
    Bench, connector,
    tool::{figure, run as run_tool},
};
use crate::{case::Case, records::RECORD_BYTES, report::Report};

const REFERENCE: &str = "redis-benchmark";

/// Entries that the sink adds with one command, and about as many as the source asks for.
const AT_ONCE: usize = 800;

pub(super) fn run(bench: &Bench<'_>, report: &mut Report) -> anyhow::Result<()> {
    for (workload, sync) in [("redis-sink", "everysec"), ("redis-synced", "always")] {
        // It would begin to write its file anew in the middle of a measurement.
        let settings = [
            ("save", ""),
            ("appendonly", "yes"),
            ("appendfsync", sync),
            ("auto-aof-rewrite-percentage", "0"),
        ];
        let server = Redis::start_with(&settings);
        let mut sinks = Case::new(workload, "messages/s", REFERENCE);
        let mut sources = Case::new("redis-source", "messages/s", REFERENCE);
        for _ in 0..bench.pace.runs {
            write(bench, &server, &mut sinks)?;
            if sync == "everysec" {
                read(bench, &server, &mut sources)?;
            }
            server.cli(&["FLUSHALL"]);
        }
        report.add(&sinks)?;
        report.add(&sources)?;
    }
    Ok(())
}

fn count(bench: &Bench<'_>) -> usize {
    bench.pace.pick(50_000, 300_000)
}

fn write(bench: &Bench<'_>, server: &Redis, case: &mut Case) -> anyhow::Result<()> {
    let (count, payload) = (count(bench), "x".repeat(RECORD_BYTES));
    let id = "bench-0000000-0-00000000";
    let add = ["XADD", "theirs", "*", "id", id, "payload", &payload];
    case.sample(REFERENCE, ask(server, count, AT_ONCE, &add)?);
    // The last one writes as the tool does: without a key that remembers each message.
    for (subject, stream, remembers) in [("hermod", "ours", true), ("hermod-plain", "plain", false)]
    {
        let config = json!({"addr": server.address(), "stream": stream, "deduplicate": remembers});
        case.sample(
            subject,
            connector::write(bench.runtime, "redis", &config, count)?,
        );
    }
    Ok(())
}

fn read(bench: &Bench<'_>, server: &Redis, case: &mut Case) -> anyhow::Result<()> {
    let (count, at_once) = (count(bench), AT_ONCE.to_string());
    let question = ["XREAD", "COUNT", &at_once, "STREAMS", "plain", "0"];
    let answers = ask(server, count / AT_ONCE, 1, &question)?;
    case.sample(REFERENCE, answers * AT_ONCE as f64);
    let config = json!({"addr": server.address(), "stream": "plain"});
    case.sample(
        "hermod",
        connector::read(bench.runtime, "redis", &config, count)?,
    );
    Ok(())
}

/// Returns how many commands are answered in a second.
fn ask(server: &Redis, count: usize, pipeline: usize, ask: &[&str]) -> anyhow::Result<f64> {
    let (port, count, pipeline) = (
        server.port().to_string(),
        count.to_string(),
        pipeline.to_string(),
    );
    let mut command = Command::new("redis-benchmark");
    command.args(["-h", "127.0.0.1", "-p", &port, "-c", "1", "-n", &count]);
    command.args(["-P", &pipeline, "-q"]).args(ask);
    let said = run_tool(&mut command)?.replace('\r', "\n");
    figure(&said, ": ", " requests per second")
}
