//! HAProxy in front of the nodes.

use std::{
    fmt::Write as _,
    fs,
    net::{Ipv4Addr, SocketAddr},
    path::Path,
    process::Command,
    time::Duration,
};

use anyhow::Context as _;

use crate::cluster::process::ChildServer;

/// A running HAProxy.
pub(in crate::cluster) struct Haproxy {
    _server: ChildServer,
    address: SocketAddr,
}

impl Haproxy {
    pub(super) fn start(
        dir: &Path,
        nodes: &[SocketAddr],
        check_timeout: Duration,
    ) -> anyhow::Result<Self> {
        let port = crate::prove::node::free_port()?;
        let path = dir.join("haproxy.cfg");
        fs::write(&path, haproxy_config(port, nodes, check_timeout))?;
        // Debian installs it in a directory that is not on every user's `PATH`.
        let binary = ["/usr/sbin/haproxy", "/usr/local/sbin/haproxy"]
            .into_iter()
            .find(|path| Path::new(path).exists())
            .unwrap_or("haproxy");
        let server = ChildServer::start(
            Command::new(binary).arg("-db").arg("-f").arg(&path),
            &dir.join("haproxy.log"),
        )
        .context(
            "cannot start HAProxy, the load balancer; on Debian, install the `haproxy` package",
        )?;
        Ok(Self {
            _server: server,
            address: SocketAddr::from((Ipv4Addr::LOCALHOST, port)),
        })
    }

    pub(super) fn address(&self) -> SocketAddr {
        self.address
    }
}

/// Returns the HAProxy configuration. Health checks run twice a second and two failures mark a node
/// down, so an unreachable node is removed within 1.5 s. Its sessions are then closed,
/// so that senders retry elsewhere. HAProxy retries only failed connections, because it cannot know
/// the outcome of a request that was sent.
fn haproxy_config(port: u16, nodes: &[SocketAddr], check_timeout: Duration) -> String {
    let check_ms = check_timeout.as_millis();
    let mut text = format!(
        "global\n    maxconn 4096\n\
         defaults\n    mode http\n    timeout connect 500ms\n    timeout client 60s\n    timeout server 35s\n    \
         timeout check {check_ms}ms\n    retries 3\n    option redispatch 1\n    retry-on conn-failure\n    \
         option httpchk GET /readyz?drain=404\n    http-check disable-on-404\n    \
         default-server inter 500ms fall 2 rise 1 on-marked-down shutdown-sessions\n\
         listen hermod\n    bind 127.0.0.1:{port}\n    balance roundrobin\n"
    );
    for (index, node) in nodes.iter().enumerate() {
        // Writing to a `String` cannot fail.
        writeln!(text, "    server n{} {node} check", index + 1).ok();
    }
    text
}
