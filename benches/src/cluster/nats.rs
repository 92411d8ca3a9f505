//! A three-node JetStream cluster.

use std::{fs, process::Command};

use hermod_testkit::free_port;
use tempfile::TempDir;

use super::NODES;
use crate::server::BenchServer;

/// Running servers. Fields are dropped in declaration order.
pub(super) struct NatsCluster {
    servers: Vec<BenchServer>,
    pub(super) dir: TempDir,
}

impl NatsCluster {
    /// Starts the servers `n1` to `n3`, with additional JetStream settings.
    pub(super) fn start(executable: &str, dir: TempDir, settings: &str) -> anyhow::Result<Self> {
        let route_ports = [(); NODES].map(|()| free_port());
        let routes = route_ports
            .map(|port| format!("nats://127.0.0.1:{port}"))
            .join(", ");
        let mut servers = Vec::new();
        for (number, route_port) in (1..).zip(route_ports) {
            let (port, server_dir) = (free_port(), dir.path().join(format!("n{number}")));
            let config = format!(
                "server_name: n{number}\nlisten: \"127.0.0.1:{port}\"\n\
                 jetstream {{\n store_dir: streams\n {settings}\n}}\n\
                 cluster {{ name: bench, listen: \"127.0.0.1:{route_port}\", routes: [{routes}] }}\n"
            );
            fs::create_dir(&server_dir)?;
            fs::write(server_dir.join("nats.conf"), config)?;
            let mut command = Command::new(executable);
            command.args(["-c", "nats.conf"]);
            servers.push(BenchServer::start("nats", command, &server_dir, port)?);
        }
        Ok(Self { servers, dir })
    }

    /// Returns the URL of each server.
    pub(super) fn urls(&self) -> Vec<String> {
        let ports = self.servers.iter().map(|server| server.port);
        ports
            .map(|port| format!("nats://127.0.0.1:{port}"))
            .collect()
    }
}
