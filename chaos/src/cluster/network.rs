//! Networking for the nodes: the loopback interface, or one network namespace per node.
//!
//! Namespaces require root and the `ip` and `nft` tools. The bridge that connects them is in this
//! process's namespace, along with the load balancer and the database, so a node can be partitioned
//! from just its peers.

use std::{net::Ipv4Addr, process::Command};

use anyhow::{Context as _, bail};

/// The kind of network partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PartitionKind {
    /// Isolated from its peers but still connected to the load balancer and the database. This is
    /// the most dangerous case, because the node can still write.
    Peers,
    /// Isolated from everything.
    All,
    /// One-way partition: the node's packets reach its peers, but it receives none from them.
    Inbound,
    /// Isolated from only the peer with this index.
    Link(usize),
}

/// The network of a run.
pub(super) enum ChaosNetwork {
    Loopback,
    Namespaces(BridgedNamespaces),
}

/// Network namespaces joined by a bridge. They are deleted on drop.
pub(super) struct BridgedNamespaces {
    /// Prefix of all names. Interface names are limited to 15 characters.
    prefix: String,
    subnet: [u8; 2],
    nodes: usize,
}

impl ChaosNetwork {
    /// Creates one namespace per node.
    pub(super) fn namespaces(nodes: usize) -> anyhow::Result<Self> {
        let id = std::process::id();
        let namespaces = BridgedNamespaces {
            prefix: format!("hc{}", id % 100_000),
            // A rarely used part of 10.0.0.0/8.
            subnet: [231, (id % 250) as u8],
            nodes,
        };
        namespaces.create().context(
            "cannot create network namespaces; partitions require root, `ip` (iproute2) and `nft` (nftables)",
        )?;
        Ok(Self::Namespaces(namespaces))
    }

    /// Returns a node's address.
    pub(super) fn node_address(&self, index: usize) -> Ipv4Addr {
        match self {
            Self::Loopback => Ipv4Addr::LOCALHOST,
            Self::Namespaces(namespaces) => namespaces.address(index as u8 + 1),
        }
    }

    /// Returns the address at which nodes reach services on the host.
    pub(super) fn host_address(&self) -> Ipv4Addr {
        match self {
            Self::Loopback => Ipv4Addr::LOCALHOST,
            Self::Namespaces(namespaces) => namespaces.address(254),
        }
    }

    /// Returns a command that runs `program` in a node's network.
    pub(super) fn command(&self, index: usize, program: &std::path::Path) -> Command {
        match self {
            Self::Loopback => Command::new(program),
            Self::Namespaces(namespaces) => {
                // `ip netns exec` replaces itself with the command, so the child's PID is the
                // node's.
                let mut command = Command::new("ip");
                command
                    .args(["netns", "exec", &namespaces.name(index)])
                    .arg(program);
                command
            }
        }
    }

    /// Partitions a node.
    pub(super) fn partition(&self, index: usize, partition: PartitionKind) -> anyhow::Result<()> {
        let Self::Namespaces(namespaces) = self else {
            bail!("cannot partition a node on the loopback interface");
        };
        let peers: Vec<String> = (0..namespaces.nodes)
            .filter(|peer| match partition {
                PartitionKind::Link(other) => *peer == other,
                _ => *peer != index,
            })
            .map(|peer| namespaces.address(peer as u8 + 1).to_string())
            .collect();
        let peers = peers.join(", ");
        let input_rule = match partition {
            PartitionKind::All => "ip saddr != 127.0.0.0/8 drop".to_owned(),
            PartitionKind::Peers | PartitionKind::Inbound | PartitionKind::Link(_) => {
                format!("ip saddr {{ {peers} }} drop")
            }
        };
        let output_rule = match partition {
            PartitionKind::All => "ip daddr != 127.0.0.0/8 drop".to_owned(),
            PartitionKind::Peers | PartitionKind::Link(_) => format!("ip daddr {{ {peers} }} drop"),
            PartitionKind::Inbound => String::new(),
        };
        let rules = format!(
            "table ip chaos {{\n chain hears {{ type filter hook input priority 0; {input_rule}; }}\n \
             chain speaks {{ type filter hook output priority 0; {}; }}\n}}\n",
            if output_rule.is_empty() {
                "accept"
            } else {
                &output_rule
            }
        );
        run(
            "ip",
            &["netns", "exec", &namespaces.name(index), "nft", "-f", "-"],
            &rules,
        )
    }

    /// Removes a node's partition.
    pub(super) fn heal(&self, index: usize) -> anyhow::Result<()> {
        let Self::Namespaces(namespaces) = self else {
            return Ok(());
        };
        let delete = ["netns", "exec", &namespaces.name(index), "nft", "-f", "-"];
        run("ip", &delete, "delete table ip chaos\n")
    }
}

impl BridgedNamespaces {
    fn name(&self, index: usize) -> String {
        format!("{}n{}", self.prefix, index + 1)
    }

    fn address(&self, host: u8) -> Ipv4Addr {
        let [a, b] = self.subnet;
        Ipv4Addr::new(10, a, b, host)
    }

    fn create(&self) -> anyhow::Result<()> {
        let bridge = format!("{}b", self.prefix);
        let mut script = format!(
            "link add {bridge} type bridge\nlink set {bridge} up\naddr add {}/24 dev {bridge}\n",
            self.address(254)
        );
        for index in 0..self.nodes {
            let (name, address) = (self.name(index), self.address(index as u8 + 1));
            script += &format!(
                "netns add {name}\nlink add {name} type veth peer name eth0 netns {name}\n\
                 link set {name} master {bridge} up\n"
            );
            script += &format!(
                "-n {name} addr add {address}/24 dev eth0\n-n {name} link set eth0 up\n-n {name} link set lo up\n"
            );
        }
        // One invocation per line, because `ip -batch` cannot switch namespaces.
        for line in script.lines() {
            let words: Vec<&str> = line.split_whitespace().collect();
            run("ip", &words, "")?;
        }
        Ok(())
    }
}

impl Drop for BridgedNamespaces {
    fn drop(&mut self) {
        for index in 0..self.nodes {
            run("ip", &["netns", "del", &self.name(index)], "").ok();
        }
        run("ip", &["link", "del", &format!("{}b", self.prefix)], "").ok();
    }
}

fn run(program: &str, arguments: &[&str], input: &str) -> anyhow::Result<()> {
    super::process::run(Command::new(program).args(arguments), input).map(drop)
}
