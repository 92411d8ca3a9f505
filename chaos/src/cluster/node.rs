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

use super::{client::ChaosApiClient, network::ChaosNetwork, process::ChildServer};

/// Time allowed for a node to become ready on a machine that it shares with two others.
const READY_TIMEOUT: Duration = Duration::from_mins(1);

/// Settings shared by all nodes.
pub(super) struct ClusterNodeSettings {
    pub(super) program: PathBuf,
    pub(super) lease_ttl: Duration,
    pub(super) secret: PathBuf,
    /// Comma-separated `name=address` pairs of all nodes.
    pub(super) peers: String,
}

/// A node, whether or not its process is running.
pub(super) struct ChaosNode {
    pub(super) name: String,
    index: usize,
    dir: PathBuf,
    address: SocketAddr,
    cluster_address: SocketAddr,
    server: Option<ChildServer>,
}

impl ChaosNode {
    /// Allocates ports and a directory for a node, without starting it.
    pub(super) fn allocate(
        dir: &Path,
        index: usize,
        network: &ChaosNetwork,
    ) -> anyhow::Result<Self> {
        let name = format!("n{}", index + 1);
        let dir = dir.join(&name);
        fs::create_dir_all(&dir)?;
        let host = network.node_address(index);
        let port = crate::prove::node::free_port()?;
        let cluster_port = crate::prove::node::free_port()?;
        Ok(Self {
            name,
            index,
            dir,
            address: SocketAddr::from((host, port)),
            cluster_address: SocketAddr::from((host, cluster_port)),
            server: None,
        })
    }

    pub(super) fn address(&self) -> SocketAddr {
        self.address
    }

    pub(super) fn peer(&self) -> String {
        format!("{}={}", self.name, self.cluster_address)
    }

    pub(super) fn data_dir(&self) -> PathBuf {
        self.dir.join("data")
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
        self.server = Some(ChildServer::start(&mut command, &self.log())?);
        Ok(())
    }

    fn configuration(&self, settings: &ClusterNodeSettings) -> String {
        let lease_ttl = format!("{}s", settings.lease_ttl.as_secs());
        let text = [
            ("mode", "standalone"),
            ("node_name", &self.name),
            ("cluster_listen", &self.cluster_address.to_string()),
            ("peers", &settings.peers),
            (
                "cluster_secret_file",
                &settings.secret.display().to_string(),
            ),
            ("listen", &self.address.ip().to_string()),
            ("grpc_port", "off"),
            ("lease_ttl", &lease_ttl),
            ("data_dir", &self.data_dir().display().to_string()),
        ]
        .map(|(key, value)| format!("{key} = {}\n", json!(value)))
        .concat();
        format!("{text}port = {}\n", self.address.port())
    }

    /// Waits until the node reports that it is ready.
    pub(super) fn wait_ready(&mut self) -> anyhow::Result<Duration> {
        let started = Instant::now();
        loop {
            self.ensure_running()?;
            let mut client =
                ChaosApiClient::new(self.address, "").with_timeout(Duration::from_secs(2));
            if client
                .call("GET", "/readyz", "", "")
                .is_ok_and(|response| response.status == 200)
            {
                return Ok(started.elapsed());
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

    /// Sends a signal to pause or resume the process.
    pub(super) fn signal(&self, signal: Signal) -> anyhow::Result<()> {
        let server = self.server.as_ref().context("the node is not running")?;
        server.signal(signal)
    }

    /// Creates the `admin` user through the node's control socket.
    pub(super) fn set_up(
        &self,
        settings: &ClusterNodeSettings,
        password_file: &Path,
    ) -> anyhow::Result<()> {
        let mut command = Command::new(&settings.program);
        command
            .arg("setup")
            .arg("--password-file")
            .arg(password_file);
        command
            .arg("--data-dir")
            .arg(self.data_dir())
            .current_dir(&self.dir);
        super::process::run(&mut command, "").map(drop)
    }

    fn log(&self) -> PathBuf {
        self.dir.join("node.log")
    }
}
