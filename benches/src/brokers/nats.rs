//! Compares the NATS JetStream connectors with `nats bench`.

use std::{path::Path, process::Command};

use hermod_testkit::NatsTestServer;
use serde_json::json;

use super::BrokerBench;
use crate::{
    case::BenchCase,
    connector,
    records::RECORD_BYTES,
    report::BenchReport,
    tool::{find, parse_rate, run as run_tool},
};

const REFERENCE: &str = "nats bench";

/// The sink's limit on unacknowledged messages.
const IN_FLIGHT: &str = "4096";

/// The NATS CLI. The Makefile provides its path.
struct NatsCli<'a> {
    executable: String,
    server: &'a NatsTestServer,
    home: &'a Path,
}

impl NatsCli<'_> {
    fn run(&self, arguments: &[&str]) -> anyhow::Result<String> {
        let mut command = Command::new(&self.executable);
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
    let Some(executable) = find("HERMOD_NATS") else {
        return Ok(());
    };
    let count = bench.options.pick(50_000, 300_000);
    let (server, home) = (NatsTestServer::start(), report.fresh_dir()?);
    let tool = NatsCli {
        executable,
        server: &server,
        home: home.path(),
    };
    let mut sink_case = BenchCase::new("nats-sink", "messages/s", REFERENCE);
    let mut source_case = BenchCase::new("nats-source", "messages/s", REFERENCE);
    for run in 0..bench.options.runs {
        let (reference_stream, hermod_stream) = (format!("theirs-{run}"), format!("ours-{run}"));
        tool.create_stream(&reference_stream)?;
        tool.create_stream(&hermod_stream)?;
        let count_arg = count.to_string();
        let mode = [
            "pub",
            "async",
            &reference_stream,
            "--batch",
            IN_FLIGHT,
            "--dedup",
        ];
        sink_case.sample(
            REFERENCE,
            tool.measure(&mode, &reference_stream, &count_arg)?,
        );
        let config = json!({"url": server.url(), "subject": hermod_stream});
        let rate = connector::write(bench.runtime, "nats", &config, count)?;
        sink_case.sample("hermod", rate);

        let rate = tool.measure(
            &["ordered", "--batch", IN_FLIGHT],
            &hermod_stream,
            &count_arg,
        )?;
        source_case.sample(REFERENCE, rate);
        let config = json!({"url": server.url(), "stream": hermod_stream});
        let rate = connector::read(bench.runtime, "nats", &config, count)?;
        source_case.sample("hermod", rate);
    }
    report.add(&sink_case)?;
    report.add(&source_case)
}
