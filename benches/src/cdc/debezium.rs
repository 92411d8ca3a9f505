//! Runs Debezium in a separate JVM for comparison.

use std::{
    fs,
    path::Path,
    process::{Command, Stdio},
    time::Duration,
};

use anyhow::{Context as _, ensure};

use crate::server::BenchServer;

/// Environment variable with the classpath, set by the Makefile.
const CLASSPATH_VARIABLE: &str = "HERMOD_DEBEZIUM";

/// Debezium reads only one in this many rows. That is enough to measure its throughput, and all
/// rows would take many minutes.
const SAMPLE_DIVISOR: u64 = 5;

/// A local build of the Debezium runner.
pub(crate) struct DebeziumRunner {
    classpath: String,
}

impl DebeziumRunner {
    pub(crate) fn find() -> Option<Self> {
        let classpath = std::env::var(CLASSPATH_VARIABLE)
            .ok()
            .filter(|path| !path.is_empty())?;
        Some(Self { classpath })
    }

    /// Runs a connector in Kafka Connect, which writes its changes to the topics `bench.*`.
    pub(crate) fn connect(
        &self,
        dir: &Path,
        broker: &str,
        settings: &[(&str, String)],
    ) -> anyhow::Result<BenchServer> {
        let port = hermod_testkit::free_port();
        let converter = "org.apache.kafka.connect.json.JsonConverter";
        let worker = format!(
            "bootstrap.servers={broker}\nlisteners=http://127.0.0.1:{port}\n\
             key.converter={converter}\nvalue.converter={converter}\n\
             key.converter.schemas.enable=false\nvalue.converter.schemas.enable=false\n\
             offset.storage.file.filename=offsets\nplugin.discovery=service_load\n"
        );
        fs::write(dir.join("worker.properties"), worker)?;

        let mut connector = "name=bench\ntopic.prefix=bench\n".to_owned();
        for (name, value) in settings {
            connector.push_str(&format!("{name}={value}\n"));
        }
        fs::write(dir.join("connector.properties"), connector)?;

        let mut command = Command::new("java");
        command
            .args([
                "-cp",
                &self.classpath,
                "org.apache.kafka.connect.cli.ConnectStandalone",
            ])
            .args(["worker.properties", "connector.properties"]);
        BenchServer::start("debezium", command, dir, port)
    }

    /// Captures a fraction of `rows` changes and returns the changes per second.
    pub(super) fn rate(
        &self,
        dir: &Path,
        settings: &[(&str, String)],
        rows: u64,
    ) -> anyhow::Result<f64> {
        let sample_rows = rows / SAMPLE_DIVISOR;
        let elapsed = self.capture(dir, settings, sample_rows)?;
        Ok(sample_rows as f64 / elapsed.as_secs_f64())
    }

    /// Captures `count` changes and returns the time elapsed since the first. Resumes from the
    /// offset that the previous call stored in `dir`.
    pub(super) fn capture(
        &self,
        dir: &Path,
        settings: &[(&str, String)],
        count: u64,
    ) -> anyhow::Result<Duration> {
        let mut properties = format!(
            "name=bench\ntopic.prefix=bench\noffset.storage=org.apache.kafka.connect.storage.FileOffsetBackingStore\n\
             offset.storage.file.filename={0}/offsets\noffset.flush.interval.ms=1000\n\
             schema.history.internal=io.debezium.storage.file.history.FileSchemaHistory\n\
             schema.history.internal.file.filename={0}/history\n\
             converter.schemas.enable=false\n",
            dir.display()
        );
        for (name, value) in settings {
            properties.push_str(&format!("{name}={value}\n"));
        }
        let file = dir.join("peer.properties");
        fs::write(&file, properties)?;
        let output = Command::new("java")
            .args(["-cp", &self.classpath, "Peer"])
            .arg(&file)
            .arg(count.to_string())
            .stdin(Stdio::null())
            .output()
            .context("cannot run `java`")?;
        let stderr = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "Debezium failed: {stderr}");
        let seconds = String::from_utf8(output.stdout)?;
        let last_line = seconds.lines().last().unwrap_or_default();
        let seconds: f64 = last_line
            .parse()
            .with_context(|| format!("`{last_line}` is not a valid number of seconds"))?;
        Ok(Duration::from_secs_f64(seconds))
    }
}
