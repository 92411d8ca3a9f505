//! The servers under test.

use std::{
    collections::HashSet,
    fs::{self, File},
    io::{BufRead as _, BufReader},
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, Instant},
};

use anyhow::{Context as _, ensure};
use serde_json::json;
use tempfile::TempDir;

use crate::{
    server::{BenchServer, free_port},
    tool::find_executable,
};

/// Time allowed for the sink to write its backlog after the load ends.
const DRAIN_TIMEOUT: Duration = Duration::from_mins(1);

/// A server under test, with its request method, path and working directory.
pub(super) struct IngestSubject {
    pub(super) name: &'static str,
    pub(super) method: &'static str,
    pub(super) path: &'static str,
    // The first server receives the requests. Fields are dropped in declaration order.
    servers: Vec<BenchServer>,
    dir: TempDir,
}

impl IngestSubject {
    pub(super) fn port(&self) -> u16 {
        self.servers[0].port
    }
}

/// Hermod under test, with the path of its sink's output.
pub(super) struct HermodSubject {
    pub(super) subject: IngestSubject,
    output_path: PathBuf,
}

/// Starts nginx with one worker that reads and discards the body.
pub(super) fn nginx(dir: TempDir) -> anyhow::Result<IngestSubject> {
    let port = free_port()?;
    let root = dir.path().display();
    let config = format!(
        "daemon off;\nworker_processes 1;\npid {root}/nginx.pid;\nerror_log {root}/error.log;\n\
         events {{ worker_connections 1024; }}\nhttp {{\n access_log off;\n\
         keepalive_requests 1000000000;\n client_body_temp_path {root}/body;\n\
         proxy_temp_path {root}/proxy;\n fastcgi_temp_path {root}/fastcgi;\n\
         uwsgi_temp_path {root}/uwsgi;\n scgi_temp_path {root}/scgi;\n\
         server {{ listen 127.0.0.1:{port}; location / {{ return 200 \"ok\"; }} }}\n}}\n"
    );
    let file = dir.path().join("nginx.conf");
    fs::write(&file, config)?;
    let mut command = Command::new(find_executable("nginx").context(
        "`nginx`, the reference, is not installed; on Debian: apt-get install nginx-light",
    )?);
    command.arg("-c").arg(&file).arg("-p").arg(dir.path());
    let server = BenchServer::start("nginx", command, dir.path(), port)?;
    Ok(IngestSubject {
        name: "nginx",
        method: "POST",
        path: "/",
        servers: vec![server],
        dir,
    })
}

/// Returns whether both Redis and webdis are installed.
pub(super) fn redis_is_installed() -> bool {
    find_executable("redis-server").is_some() && find_executable("webdis").is_some()
}

/// Starts Redis with an fsync before each reply, behind webdis with two threads and eight
/// connections.
pub(super) fn redis(dir: TempDir) -> anyhow::Result<IngestSubject> {
    let (port, redis_port) = (free_port()?, free_port()?);
    let mut command = Command::new("redis-server");
    command
        .args([
            "--port",
            &redis_port.to_string(),
            "--bind",
            "127.0.0.1",
            "--save",
            "",
        ])
        .args(["--appendonly", "yes", "--appendfsync", "always", "--dir"])
        .arg(dir.path());
    let redis = BenchServer::start("redis", command, dir.path(), redis_port)?;
    let config = json!({
        "redis_host": "127.0.0.1", "redis_port": redis_port, "redis_auth": null,
        "http_host": "127.0.0.1", "http_port": port, "threads": 2, "pool_size": 8,
        "daemonize": false, "websockets": false, "database": 0, "verbosity": 0,
        "acl": [{"enabled": ["*"]}],
    });
    let file = dir.path().join("webdis.json");
    fs::write(&file, config.to_string())?;
    let mut command = Command::new("webdis");
    command.arg(&file);
    let webdis = BenchServer::start("webdis", command, dir.path(), port)?;
    Ok(IngestSubject {
        name: "redis",
        method: "PUT",
        path: "/XADD/s/*/d",
        servers: vec![webdis, redis],
        dir,
    })
}

/// Starts Hermod with a webhook source, a file sink and acknowledgment level `durable`.
pub(super) fn hermod(dir: TempDir, binary: &Path) -> anyhow::Result<HermodSubject> {
    let port = free_port()?;
    let output_path = dir.path().canonicalize()?.join("delivered.ndjson");
    let bundle = json!({
        "workflow": {
            "id": "bench", "name": "bench", "acknowledge": "durable",
            "nodes": [
                {"id": "in", "type": "source", "ref_id": "webhook"},
                {"id": "out", "type": "sink", "ref_id": "file"},
            ],
            "edges": [{"id": "e1", "source_id": "in", "target_id": "out"}],
        },
        "sources": [{"id": "webhook", "type": "webhook", "config": {"path": "bench"}}],
        "sinks": [{"id": "file", "type": "file", "config": {"filename": output_path}}],
    });
    fs::write(dir.path().join("bundle.json"), bundle.to_string())?;
    let mut command = Command::new(binary);
    command.args([
        "run",
        "bundle.json",
        "--data-dir",
        "data",
        "--port",
        &port.to_string(),
    ]);
    let server = BenchServer::start("hermod", command, dir.path(), port)?;
    let servers = vec![server];
    let path = "/api/webhooks/bench";
    let subject = IngestSubject {
        name: "hermod",
        method: "POST",
        path,
        servers,
        dir,
    };
    Ok(HermodSubject {
        subject,
        output_path,
    })
}

impl HermodSubject {
    /// Waits until the sink's file has `acknowledged` lines, shuts the node down gracefully, and
    /// returns the number of distinct messages in the file.
    pub(super) fn drain(&mut self, acknowledged: u64) -> anyhow::Result<u64> {
        let started = Instant::now();
        while line_count(&self.output_path)? < acknowledged && started.elapsed() < DRAIN_TIMEOUT {
            std::thread::sleep(Duration::from_millis(100));
        }
        let status = self.subject.servers[0].terminate()?;
        let log = self.subject.dir.path().join("hermod.log");
        ensure!(
            status.success(),
            "hermod failed with {status}: {}",
            fs::read_to_string(log).unwrap_or_default()
        );
        let mut ids = HashSet::new();
        for line in BufReader::new(File::open(&self.output_path)?).lines() {
            let line = line?;
            let id = line
                .strip_prefix(r#"{"id":""#)
                .and_then(|rest| rest.split_once('"'));
            let (id, _) =
                id.context("the sink's file contains a line that the load generator did not send")?;
            ids.insert(id.to_owned());
        }
        Ok(ids.len() as u64)
    }
}

/// Derives the line count from the file size, since all lines have the same length.
fn line_count(path: &Path) -> anyhow::Result<u64> {
    // 1 KiB of body plus a newline.
    Ok(fs::metadata(path)?.len() / 1025)
}
