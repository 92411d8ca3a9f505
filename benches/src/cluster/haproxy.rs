//! HAProxy in front of a deployment, configured as the manual recommends.

use std::{fs, process::Command, time::Duration};

use anyhow::Context as _;
use hermod_testkit::free_port;

use crate::{deployment::Deployment, server::BenchServer, tool::find_executable};

const MANUAL: &str = include_str!("../../../docs/guides/run-in-production.md");

/// Time after which HAProxy has checked a node that has become ready.
pub(super) const RISE_TIME: Duration = Duration::from_secs(1);

/// Starts HAProxy.
pub(super) fn start(deployment: &Deployment) -> anyhow::Result<BenchServer> {
    let (port, dir) = (free_port(), &deployment.nodes[0].dir);
    let mut config = format!(
        "global\n    maxconn 4096\n{}listen hermod\n    bind 127.0.0.1:{port}\n    balance roundrobin\n",
        recommended_defaults()
            .context("`docs/guides/run-in-production.md` has no HAProxy configuration")?
    );
    for node in &deployment.nodes {
        config += &format!(
            "    server {} 127.0.0.1:{} check\n",
            node.name, node.server.port
        );
    }
    fs::write(dir.join("haproxy.cfg"), config)?;
    let executable = find_executable("haproxy")
        .context("`haproxy` is not installed; on Debian: apt-get install haproxy")?;
    let mut command = Command::new(executable);
    command.args(["-db", "-f", "haproxy.cfg"]);
    BenchServer::start("haproxy", command, dir, port)
}

/// Returns the `defaults` section of the configuration in the manual.
fn recommended_defaults() -> Option<&'static str> {
    let section = &MANUAL[MANUAL.find("defaults\n    mode http\n")?..];
    Some(&section[..section.find("listen hermod\n")?])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn manual_contains_the_configuration() {
        let defaults = recommended_defaults().unwrap();
        assert!(defaults.contains("option httpchk GET /readyz"));
        assert!(!defaults.contains("```"));
    }
}
