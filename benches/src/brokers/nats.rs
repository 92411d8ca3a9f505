//! Compares the NATS JetStream connectors with `nats bench`.

use std::{path::Path, process::Command};

use hermod_testkit::NatsTestServer;
use serde_json::json;

use super::{
    BrokerBench, connector,
    tool::{find, parse_rate, run as run_tool},
};
use crate::{case::BenchCase, records::RECORD_BYTES, report::BenchReport};

const REFERENCE: &str = "nats bench";

/// The sink's limit on unacknowledged messages.
const IN_FLIGHT: &str = "4096";

/// The NATS CLI. The Makefile provides its path.
struct NatsCli<'a> {
    program: String,
    server: &'a NatsTestServer,
    home: &'a Path,
}

impl NatsCli<'_> {
    fn run(&self, arguments: &[&str]) -> anyhow::Result<String> {
        let mut command = Command::new(&self.program);
        // Keeps the CLI from reading and writing the user's settings.
        command
            .env("HOME", self.home)
            .env("XDG_CONFIG_HOME", self.home);
        command.args(["--server", &self.server.url()]);
        run_tool(command.args(arguments))
    }

    fn create_stream(&self, stream: &str) -> anyhow::Result<()> {
        let output = self.run(&[
            "stream",
            "add",
            stream,
            "--subjects",
            stream,
            "--storage",
            "file",
            "--defaults",
        ]);
        output.map(drop)
    }

    fn measure(&self, mode: &[&str], stream: &str, count: &str) -> anyhow::Result<f64> {
        let size = RECORD_BYTES.to_string();
        let mut arguments = vec!["bench", "js"];
        arguments.extend_from_slice(mode);
        arguments.extend(["--stream", stream, "--msgs", count, "--size", &size]);
        arguments.push("--no-progress");
        parse_rate(&self.run(&arguments)?, "stats: ", " msgs/sec")
    }
}

pub(super) fn run(bench: &BrokerBench<'_>, report: &mut BenchReport) -> anyhow::Result<()> {
    let Some(program) = find("HERMOD_NATS") else {
        return Ok(());
    };
    let count = bench.options.pick(50_000, 300_000);
    let (server, home) = (NatsTestServer::start(), report.fresh_dir()?);
    let tool = NatsCli {
        program,
        server: &server,
        home: home.path(),
    };
    let mut sinks = BenchCase::new("nats-sink", "messages/s", REFERENCE);
    let mut sources = BenchCase::new("nats-source", "messages/s", REFERENCE);
    for run in 0..bench.options.runs {
        let (theirs, ours) = (format!("theirs-{run}"), format!("ours-{run}"));
        tool.create_stream(&theirs)?;
        tool.create_stream(&ours)?;
        let number = count.to_string();
        let mode = ["pub", "async", &theirs, "--batch", IN_FLIGHT, "--dedup"];
        sinks.sample(REFERENCE, tool.measure(&mode, &theirs, &number)?);
        let config = json!({"url": server.url(), "subject": ours});
        let rate = connector::write(bench.runtime, "nats", &config, count)?;
        sinks.sample("hermod", rate);

        let rate = tool.measure(&["ordered", "--batch", IN_FLIGHT], &ours, &number)?;
        sources.sample(REFERENCE, rate);
        let config = json!({"url": server.url(), "stream": ours});
        let rate = connector::read(bench.runtime, "nats", &config, count)?;
        sources.sample("hermod", rate);
    }
    report.add(&sinks)?;
    report.add(&sources)
}
