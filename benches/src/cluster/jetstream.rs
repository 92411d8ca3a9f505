//! The reference: JetStream with three replicas that sync every write.

use std::{process::Command, time::Duration};

use anyhow::{Context as _, ensure};
use serde_json::Value;
use tempfile::TempDir;

use super::{NODES, nats::NatsCluster};
use crate::{deployment::wait_for, records::RECORD_BYTES, report::print_line, tool};

pub(crate) const JETSTREAM: &str = "jetstream";

const WARM_UP_MESSAGES: u64 = 16_000;

#[derive(Clone, Copy)]
pub(super) struct Publishers {
    pub(super) clients: u64,
    /// Batches go to the stream's leader. Without them, single messages go to all servers.
    pub(super) batch: Option<u64>,
}

/// The reference servers and the path of the NATS CLI.
pub(crate) struct JetStream {
    cli: String,
    servers: NatsCluster,
}

impl JetStream {
    /// Returns `None` if NATS is not installed.
    pub(crate) fn start(dir: TempDir) -> anyhow::Result<Option<Self>> {
        let Some((cli, server)) = tool::find("HERMOD_NATS").zip(tool::find("HERMOD_NATS_SERVER"))
        else {
            print_line("`HERMOD_NATS` or `HERMOD_NATS_SERVER` is not set; skipping the workload")?;
            return Ok(None);
        };
        let servers = NatsCluster::start(&server, dir, "sync_interval: always")?;
        Ok(Some(Self { cli, servers }))
    }

    /// Runs the NATS CLI against all servers.
    pub(crate) fn command(&self, arguments: &str) -> anyhow::Result<String> {
        self.run(&self.servers.urls().join(","), arguments)
    }

    pub(crate) fn url_of(&self, server: &str) -> Option<String> {
        (1..)
            .zip(self.servers.urls())
            .find_map(|(number, url)| (server == format!("n{number}")).then_some(url))
    }

    pub(crate) fn run(&self, url: &str, arguments: &str) -> anyhow::Result<String> {
        let mut command = Command::new(&self.cli);
        // Keeps the CLI from reading and writing the user's settings.
        let home = self.servers.dir.path();
        command.env("HOME", home).env("XDG_CONFIG_HOME", home);
        tool::run(command.args(["--server", url]).args(arguments.split(' ')))
    }

    /// Publishes to a new stream for about `window`, and returns the rate.
    pub(super) async fn measure(
        &self,
        stream: &str,
        Publishers { clients, batch }: Publishers,
        window: Duration,
    ) -> anyhow::Result<f64> {
        let urls = self.servers.urls();
        let info = || -> anyhow::Result<Value> {
            Ok(serde_json::from_str(
                &self.run(&urls[0], &format!("stream info {stream} --json"))?,
            )?)
        };
        let leader = wait_for("a JetStream stream", async || {
            let settings = format!("--storage=file --replicas={NODES} --defaults");
            self.run(
                &urls[0],
                &format!("stream add {stream} --subjects={stream} {settings}"),
            )?;
            let info = info()?;
            let leader = (1..)
                .zip(&urls)
                .find(|(number, _)| info["cluster"]["leader"] == format!("n{number}"));
            Ok(leader.context("the stream has no leader")?.1)
        })
        .await?;

        let (mode, url) = match batch {
            Some(batch) => (format!("async --batch={batch}"), leader.clone()),
            None => ("sync".to_owned(), urls.join(",")),
        };
        let publish = |count: u64| {
            let load = format!("--clients={clients} --msgs={count} --size={RECORD_BYTES}");
            let arguments = format!(
                "bench js pub {mode} {stream} --stream={stream} {load} --no-progress --timeout=60s"
            );
            tool::parse_rate(&self.run(&url, &arguments)?, "stats: ", " msgs/sec")
        };
        // The tool sends a fixed number of messages, so the warm-up also determines that number.
        let in_flight = clients * batch.unwrap_or(1);
        let estimate = publish(WARM_UP_MESSAGES)? * window.as_secs_f64();
        let count = (estimate as u64).max(1).next_multiple_of(in_flight);
        let rate = publish(count)?;
        let (sent, stored) = (
            count + WARM_UP_MESSAGES,
            info()?["state"]["messages"].take(),
        );
        ensure!(
            stored == sent,
            "JetStream stored {stored} of {sent} messages"
        );
        self.run(leader, &format!("stream rm {stream} --force"))?;
        Ok(rate)
    }
}
