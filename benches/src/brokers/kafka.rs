//! Compares the Kafka connectors with Kafka's performance tools.

use hermod_testkit::KafkaTestBroker;
use serde_json::json;

use super::BrokerBench;
use crate::{
    case::BenchCase, connector, records::RECORD_BYTES, report::BenchReport, tool::parse_rate,
};

const PRODUCER: &str = "producer-perf-test";
const CONSUMER: &str = "consumer-perf-test";

/// The producer settings that the sink uses.
const SETTINGS: [&str; 4] = [
    "acks=all",
    "batch.size=262144",
    "linger.ms=5",
    "buffer.memory=67108864",
];

pub(super) fn run(bench: &BrokerBench<'_>, report: &mut BenchReport) -> anyhow::Result<()> {
    let count = bench.options.pick(50_000, 300_000);
    let server = KafkaTestBroker::start_fast();
    let brokers = json!([server.address()]);
    let mut sink_case = BenchCase::new("kafka-sink", "messages/s", PRODUCER);
    let mut source_case = BenchCase::new("kafka-source", "messages/s", CONSUMER);
    for run in 0..bench.options.runs {
        let topic = |prefix: &str| {
            let name = format!("{prefix}-{run}");
            server.create(&name, 1, &[]);
            name
        };
        sink_case.sample(PRODUCER, produce(&server, &topic("theirs"), count)?);
        let (transactional, idempotent) = (topic("ours"), topic("apart"));
        let config = json!({"brokers": brokers, "topic": transactional});
        let rate = connector::write(bench.runtime, "kafka", &config, count)?;
        sink_case.sample("hermod", rate);
        // Without transactions, like the reference tool.
        let config = json!({"brokers": brokers, "topic": idempotent, "exactly_once": false});
        let rate = connector::write(bench.runtime, "kafka", &config, count)?;
        sink_case.sample("hermod-apart", rate);

        source_case.sample(CONSUMER, consume(&server, &idempotent, count)?);
        let config = json!({"brokers": brokers, "topics": [idempotent]});
        let rate = connector::read(bench.runtime, "kafka", &config, count)?;
        source_case.sample("hermod", rate);
    }
    report.add(&sink_case)?;
    report.add(&source_case)
}

/// Runs the producer tool. It first sends `count / 4` records to warm up the JIT compiler.
fn produce(server: &KafkaTestBroker, topic: &str, count: usize) -> anyhow::Result<f64> {
    let (size, warm_up) = (RECORD_BYTES.to_string(), count / 4);
    let (total, warm_up) = ((count + warm_up).to_string(), warm_up.to_string());
    let mut arguments = vec!["--topic", topic, "--num-records", &total];
    arguments.extend(["--warmup-records", &warm_up, "--record-size", &size]);
    arguments.extend(["--throughput", "-1", "--command-property"]);
    arguments.extend(SETTINGS);
    let output = server.tool("org.apache.kafka.tools.ProducerPerformance", &arguments);
    parse_rate(&output, "steady state records sent, ", " records/sec")
}

/// Runs the consumer tool. The last output column is the message rate after partition assignment.
fn consume(server: &KafkaTestBroker, topic: &str, count: usize) -> anyhow::Result<f64> {
    let count = count.to_string();
    let arguments = ["--topic", topic, "--num-records", &count, "--hide-header"];
    let output = server.tool("org.apache.kafka.tools.ConsumerPerformance", &arguments);
    parse_rate(&format!("{}\n", output.trim_end()), ", ", "")
}
