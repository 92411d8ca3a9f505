//! A cluster node: its directory, its addresses and its current process.

use std::{
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, Instant},
};

use anyhow::{Context as _, bail, ensure};
use rustix::process::Signal;
use serde_json::json;

use super::{
    FaultKind, OPERATION_TIMEOUT,
    disk::LoopDisk,
    link_delay::LinkDelay,
    network::ChaosNetwork,
    process::{self, ChildServer},
    slowdown::Slowdown,
    sync_delay::SyncDelay,
};
use crate::http;

/// Time allowed for a node to become ready on a machine that it shares with two others.
const READY_TIMEOUT: Duration = Duration::from_mins(1);

/// The lease TTL of a node that does not configure one.
const DEFAULT_LEASE_TTL: Duration = Duration::from_secs(10);

/// Settings shared by all nodes.
pub(super) struct ClusterNodeSettings {
    pub(super) program: PathBuf,
    pub(super) lease_ttl: Duration,
    pub(super) secret: PathBuf,
    /// Comma-separated `name=address` pairs of the founding members.
    pub(super) peers: String,
}

/// A node, whether or not its process is running.
pub(super) struct ChaosNode {
    pub(super) name: String,
    index: usize,
    dir: PathBuf,
    address: SocketAddr,
    cluster_listen: SocketAddr,
    /// The member to join through, if the node's data is not that of a founding member.
    join: Option<SocketAddr>,
    server: Option<ChildServer>,
    /// Dropped after the process that uses it.
    disk: Option<LoopDisk>,
    sync_delay: Option<SyncDelay>,
    link_delay: Option<LinkDelay>,
}

impl ChaosNode {
    /// Allocates ports and a directory for a node, without starting it.
    pub(super) fn allocate(
        dir: &Path,
        index: usize,
        network: &ChaosNetwork,
        faults: &[FaultKind],
    ) -> anyhow::Result<Self> {
        let name = format!("n{}", index + 1);
        let dir = dir.join(&name);
        fs::create_dir_all(&dir)?;
        let host = network.node_address(index);
        let port = crate::prove::node::free_port()?;
        let cluster_port = crate::prove::node::free_port()?;
        let cluster_listen = SocketAddr::from((host, cluster_port));

        let has_own_disk = faults.iter().any(|fault| fault.needs_own_disks());
        let has_slow_links = faults.contains(&FaultKind::SlowLinks);
        let has_slow_syncs = faults
            .iter()
            .any(|fault| matches!(fault.slowdown(), Some(Slowdown::Syncs(_))));
        Ok(Self {
            name,
            index,
            disk: has_own_disk.then(|| LoopDisk::create(&dir)).transpose()?,
            sync_delay: has_slow_syncs
                .then(|| SyncDelay::create(&dir))
                .transpose()?,
            link_delay: has_slow_links
                .then(|| LinkDelay::start(cluster_listen))
                .transpose()?,
            dir,
            address: SocketAddr::from((host, port)),
            cluster_listen,
            join: None,
            server: None,
        })
    }

    pub(super) fn address(&self) -> SocketAddr {
        self.address
    }

    pub(super) fn peer(&self) -> String {
        format!("{}={}", self.name, self.cluster_address())
    }

    pub(super) fn cluster_address(&self) -> SocketAddr {
        self.link_delay
            .as_ref()
            .map_or(self.cluster_listen, LinkDelay::address)
    }

    pub(super) fn pid(&self) -> anyhow::Result<u32> {
        let server = self.server.as_ref().context("the node is not running")?;
        Ok(server.pid())
    }

    pub(super) fn sync_delay(&self) -> anyhow::Result<&SyncDelay> {
        self.sync_delay
            .as_ref()
            .context("the node's syncs cannot be delayed")
    }

    pub(super) fn link_delay(&self) -> anyhow::Result<&LinkDelay> {
        self.link_delay.as_ref().context("the node has no relay")
    }

    pub(super) fn disk(&self) -> anyhow::Result<&LoopDisk> {
        self.disk
            .as_ref()
            .context("the node has no disk of its own")
    }

    fn data_dir(&self) -> PathBuf {
        let parent: &Path = self.disk.as_ref().map_or(&self.dir, LoopDisk::path);
        parent.join("data")
    }

    /// Deletes the data of the stopped node.
    pub(super) fn wipe(&self) -> anyhow::Result<()> {
        Ok(fs::remove_dir_all(self.data_dir())?)
    }

    /// Makes the node join an existing cluster instead of founding one.
    pub(super) fn join_through(&mut self, member: SocketAddr) {
        self.join = Some(member);
    }

    /// Starts the node's process.
    pub(super) fn start(
        &mut self,
        settings: &ClusterNodeSettings,
        network: &ChaosNetwork,
    ) -> anyhow::Result<()> {
        // Uses a config file instead of flags, so that the node of a preserved run can be restarted
        // without arguments.
        fs::write(self.dir.join("hermod.toml"), self.configuration(settings))?;
        let mut command = network.command(self.index, &settings.program);
        command.current_dir(&self.dir);
        // A release that lacks this key ignores the variable, but would refuse it in the file.
        command.env("HERMOD_SHUTDOWN_DELAY", super::unretried::SHUTDOWN_DELAY);
        if let Some(sync_delay) = &self.sync_delay {
            sync_delay.preload_into(&mut command);
        }

        self.server = Some(ChildServer::start(&mut command, &self.log())?);
        Ok(())
    }

    fn configuration(&self, settings: &ClusterNodeSettings) -> String {
        let lease_ttl = if settings.lease_ttl == DEFAULT_LEASE_TTL {
            String::new()
        } else {
            format!("lease_ttl = \"{}s\"\n", settings.lease_ttl.as_secs())
        };
        let (discovery_key, members) = match self.join {
            Some(member) => ("join", member.to_string()),
            None => ("peers", settings.peers.clone()),
        };
        let text = [
            ("mode", "standalone"),
            ("node_name", &self.name),
            ("cluster_listen", &self.cluster_listen.to_string()),
            ("cluster_address", &self.cluster_address().to_string()),
            (discovery_key, &members),
            (
                "cluster_secret_file",
                &settings.secret.display().to_string(),
            ),
            ("listen", &self.address.ip().to_string()),
            ("grpc_port", "off"),
            ("data_dir", &self.data_dir().display().to_string()),
        ]
        .map(|(key, value)| format!("{key} = {}\n", json!(value)))
        .concat();
        format!("{text}{lease_ttl}port = {}\n", self.address.port())
    }

    /// Waits until the node reports that it is ready.
    pub(super) fn wait_ready(&mut self) -> anyhow::Result<()> {
        let started = Instant::now();
        loop {
            self.ensure_running()?;
            if http::is_ready(self.address, Duration::from_secs(2)) {
                return Ok(());
            }
            ensure!(
                started.elapsed() < READY_TIMEOUT,
                "`{}` did not become ready; see `{}`",
                self.name,
                self.log().display()
            );
            std::thread::sleep(Duration::from_millis(50));
        }
    }

    /// Fails if the node should be running but has exited.
    pub(super) fn ensure_running(&mut self) -> anyhow::Result<()> {
        let log = self.log();
        let Some(server) = &mut self.server else {
            return Ok(());
        };
        if let Some(status) = server.exit_status()? {
            bail!(
                "`{}` exited unexpectedly ({status}); see `{}`",
                self.name,
                log.display()
            );
        }
        Ok(())
    }

    /// Kills the node.
    pub(super) fn kill(&mut self) -> anyhow::Result<()> {
        self.ensure_running()?;
        self.server
            .take()
            .context("the node is not running")?
            .kill()
    }

    /// Stops the node gracefully, and fails unless it exits with 0.
    pub(super) fn terminate(&mut self) -> anyhow::Result<()> {
        self.ensure_running()?;
        let mut server = self.server.take().context("the node is not running")?;
        server.signal(Signal::TERM)?;
        let started = Instant::now();
        let outcome = loop {
            match server.exit_status()? {
                Some(status) if status.success() => return Ok(()),
                Some(status) => break format!("failed ({status})"),
                None if started.elapsed() > OPERATION_TIMEOUT => break "did not exit".to_owned(),
                None => std::thread::sleep(Duration::from_millis(20)),
            }
        };
        let log = self.log();
        bail!(
            "`{}` {outcome} after SIGTERM; see `{}`",
            self.name,
            log.display()
        )
    }

    /// Sends a signal to pause or resume the process.
    pub(super) fn signal(&self, signal: Signal) -> anyhow::Result<()> {
        let server = self.server.as_ref().context("the node is not running")?;
        server.signal(signal)
    }

    /// Runs a command that talks to the node through its control socket, and returns its output.
    pub(super) fn run_command(
        &self,
        settings: &ClusterNodeSettings,
        arguments: &[&str],
    ) -> anyhow::Result<String> {
        let mut command = Command::new(&settings.program);
        command.args(arguments).current_dir(&self.dir);
        process::clear_settings(&mut command);
        process::run(command.arg("--data-dir").arg(self.data_dir()), "")
    }

    fn log(&self) -> PathBuf {
        self.dir.join("node.log")
    }
}
