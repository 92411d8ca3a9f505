//! Compares the RabbitMQ connectors with `PerfTest` on quorum queues.

use std::process::Command;

use hermod_testkit::RabbitMqTestBroker;
use serde_json::json;

use super::BrokerBench;
use crate::{
    case::BenchCase,
    connector,
    records::RECORD_BYTES,
    report::BenchReport,
    tool::{find, parse_rate, run as run_tool},
};

const REFERENCE: &str = "PerfTest";

/// The connectors' default limit on in-flight messages.
const IN_FLIGHT: &str = "1000";

pub(super) fn run(bench: &BrokerBench<'_>, report: &mut BenchReport) -> anyhow::Result<()> {
    let Some(classpath) = find("HERMOD_PERF_TEST") else {
        return Ok(());
    };
    let count = bench.options.pick(30_000, 150_000);
    let server = RabbitMqTestBroker::start();
    let perf_test = |arguments: &[&str]| {
        let mut java = Command::new("java");
        java.args(["-cp", &classpath, "com.rabbitmq.perf.PerfTest"]);
        java.args(["--uri", &server.url(), "--quorum-queue"]);
        run_tool(java.args(arguments))
    };
    let mut sink_case = BenchCase::new("rabbit-sink", "messages/s", REFERENCE);
    let mut source_case = BenchCase::new("rabbit-source", "messages/s", REFERENCE);
    let (size, count_arg) = (RECORD_BYTES.to_string(), count.to_string());
    for run in 0..bench.options.runs {
        let (reference_queue, hermod_queue) = (format!("theirs-{run}"), format!("ours-{run}"));
        let mut arguments = vec!["--queue", &reference_queue, "--auto-delete", "false"];
        arguments.extend(["--producers", "1", "--consumers", "0"]);
        arguments.extend(["--pmessages", &count_arg, "--size", &size]);
        arguments.extend(["--flag", "persistent", "--flag", "mandatory"]);
        arguments.extend(["--confirm", IN_FLIGHT]);
        let output = perf_test(&arguments)?;
        sink_case.sample(
            REFERENCE,
            parse_rate(&output, "sending rate avg: ", " msg/s")?,
        );
        let config = json!({"url": server.url(), "queue_name": hermod_queue, "create": "quorum"});
        let rate = connector::write(bench.runtime, "rabbitmq_queue", &config, count)?;
        sink_case.sample("hermod", rate);

        let mut arguments = vec!["--queue", &reference_queue, "--auto-delete", "false"];
        arguments.extend(["--producers", "0", "--consumers", "1"]);
        arguments.extend(["--cmessages", &count_arg, "--qos", IN_FLIGHT]);
        arguments.extend(["--multi-ack-every", "100"]);
        let output = perf_test(&arguments)?;
        source_case.sample(
            REFERENCE,
            parse_rate(&output, "receiving rate avg: ", " msg/s")?,
        );
        let config = json!({"url": server.url(), "queue_name": hermod_queue});
        let rate = connector::read(bench.runtime, "rabbitmq_queue", &config, count)?;
        source_case.sample("hermod", rate);
    }
    report.add(&sink_case)?;
    report.add(&source_case)
}
