//! The same backlog in other brokers, worked off by their own tools. Neither keeps keys in order.

use std::process::Command;

use anyhow::Context as _;
use hermod_testkit::RabbitMqTestBroker;
use serde_json::Value;

use super::{BATCH, CONSUMERS};
use crate::{cluster::jetstream::JetStream, deployment::wait_for, records::RECORD_BYTES, tool};

/// With `is_confirmed`, a consumer waits for the server's answer to each acknowledgment.
pub(super) async fn pull_consumer(
    jetstream: &JetStream,
    replicas: usize,
    is_confirmed: bool,
    count: usize,
) -> anyhow::Result<f64> {
    wait_for("a JetStream stream", async || {
        jetstream.command(&format!(
            "stream add queue --subjects=queue --storage=file --replicas={replicas} --defaults"
        ))
    })
    .await?;
    let load = format!("--stream=queue --msgs={count} --no-progress --timeout=60s");
    jetstream.command(&format!(
        "bench js pub async queue --size={RECORD_BYTES} {load}"
    ))?;

    let confirm = if is_confirmed {
        "--doubleack"
    } else {
        "--no-doubleack"
    };
    let fetch = format!("bench js fetch --clients={CONSUMERS} --batch={BATCH} {confirm} {load}");
    let output = if replicas == 1 {
        let info: Value = serde_json::from_str(&jetstream.command("stream info queue --json")?)?;
        let url = info["cluster"]["leader"]
            .as_str()
            .and_then(|leader| jetstream.url_of(leader))
            .context("the stream has no leader")?;
        jetstream.run(&url, &fetch)?
    } else {
        jetstream.command(&fetch)?
    };

    jetstream.command("stream rm queue --force")?;
    tool::parse_rate(&output, "stats: ", " msgs/sec")
}

pub(super) struct QuorumQueue {
    classpath: String,
    server: RabbitMqTestBroker,
}

impl QuorumQueue {
    /// Returns `None` if `PerfTest` is not installed.
    pub(super) fn start() -> Option<Self> {
        Some(Self {
            classpath: tool::find("HERMOD_PERF_TEST")?,
            server: RabbitMqTestBroker::start(),
        })
    }

    pub(super) fn measure(&self, count: usize) -> anyhow::Result<f64> {
        // A consumer that has had its share keeps what it has prefetched.
        let published = count + CONSUMERS * BATCH;
        self.perf_test(&format!("--producers 1 --consumers 0 --pmessages {published} --size {RECORD_BYTES} --flag persistent --confirm 1000"))?;

        let share = count / CONSUMERS;
        let output = self.perf_test(&format!("--producers 0 --consumers {CONSUMERS} --cmessages {share} --qos {BATCH} --multi-ack-every {BATCH} --time 60"))?;
        tool::parse_rate(&output, "receiving rate avg: ", " msg/s")
    }

    fn perf_test(&self, arguments: &str) -> anyhow::Result<String> {
        tool::run(
            Command::new("java")
                .args([
                    "-cp",
                    &self.classpath,
                    "com.rabbitmq.perf.PerfTest",
                    "--uri",
                    &self.server.url(),
                ])
                .args(["--quorum-queue", "--queue", "queue"])
                .args(arguments.split(' ')),
        )
    }
}
