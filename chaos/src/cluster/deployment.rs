//! The cluster under test, with its load balancer, database and network.

use std::{
    fs,
    io::Write as _,
    net::SocketAddr,
    os::unix::fs::OpenOptionsExt as _,
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::{Context as _, ensure};
use serde_json::Value;

use super::{
    ClusterTestOptions, FaultKind, NODES, OPERATION_TIMEOUT, TestedBuffer,
    balancer::LoadBalancer,
    client::{self, ChaosApiClient},
    database::{self, SinkDatabase},
    network::ChaosNetwork,
    node::{ChaosNode, ClusterNodeSettings},
    workflows,
};

/// All components of a run. Fields are dropped in declaration order, so processes stop before their
/// network is removed.
pub(super) struct ChaosCluster {
    /// The members, and a spare if the membership changes during the run.
    pub(super) nodes: Vec<ChaosNode>,
    /// Indexes of the nodes that are members.
    pub(super) members: Vec<usize>,
    pub(super) balancer: LoadBalancer,
    pub(super) database: Arc<dyn SinkDatabase>,
    pub(super) network: ChaosNetwork,
    pub(super) settings: ClusterNodeSettings,
    pub(super) buffer: TestedBuffer,
    pub(super) token: String,
}

impl ChaosCluster {
    pub(super) fn start(options: &ClusterTestOptions, dir: &Path) -> anyhow::Result<Self> {
        let faults = &options.faults;
        let node_count = NODES + usize::from(faults.contains(&FaultKind::Membership));
        let network = if faults.iter().any(|fault| fault.needs_own_networks()) {
            ChaosNetwork::namespaces(node_count)?
        } else {
            ChaosNetwork::Loopback
        };
        let mut nodes = (0..node_count)
            .map(|index| ChaosNode::allocate(dir, index, &network, faults))
            .collect::<anyhow::Result<Vec<_>>>()?;
        let peers: Vec<String> = nodes[..NODES].iter().map(ChaosNode::peer).collect();
        let settings = ClusterNodeSettings {
            program: fs::canonicalize(&options.program)
                .with_context(|| format!("cannot find `{}`", options.program.display()))?,
            lease_ttl: options.lease_ttl,
            secret: dir.join("cluster.secret"),
            peers: peers.join(","),
        };
        write_secret_file(&settings.secret)?;
        let database = database::start(options.servers, network.host_address(), dir)?;
        for node in &mut nodes[..NODES] {
            node.start(&settings, &network)?;
        }
        for node in &mut nodes[..NODES] {
            node.wait_ready()?;
        }
        let addresses: Vec<SocketAddr> = nodes.iter().map(ChaosNode::address).collect();
        let balancer = LoadBalancer::start(options, dir, &addresses)?;
        let password_file = dir.join("admin.password");
        let password = write_secret_file(&password_file)?;
        let password_file = password_file.to_string_lossy();
        nodes[0].run_command(&settings, &["setup", "--password-file", &password_file])?;
        let token = client::create_token(nodes[0].address(), &password)?;
        let cluster = Self {
            nodes,
            members: (0..NODES).collect(),
            balancer,
            database,
            network,
            settings,
            buffer: options.buffer,
            token,
        };
        let mut client = cluster.node_client(0).with_timeout(OPERATION_TIMEOUT);
        workflows::create(&mut client, &*cluster.database, options)?;
        Ok(cluster)
    }

    /// Returns a client connected directly to one node.
    pub(super) fn node_client(&self, node: usize) -> ChaosApiClient {
        ChaosApiClient::new(self.nodes[node].address(), &self.token)
    }

    /// Returns a client that goes through the load balancer.
    pub(super) fn balanced_client(&self) -> ChaosApiClient {
        ChaosApiClient::new(self.balancer.route(), &self.token)
    }

    pub(super) fn start_node(&mut self, node: usize) -> anyhow::Result<()> {
        self.nodes[node].start(&self.settings, &self.network)
    }

    /// Fails if a node has exited by itself.
    pub(super) fn ensure_running(&mut self) -> anyhow::Result<()> {
        self.nodes
            .iter_mut()
            .try_for_each(ChaosNode::ensure_running)
    }

    pub(super) fn wait_ready(&mut self) -> anyhow::Result<()> {
        let mut members = self.members.iter();
        members.try_for_each(|member| self.nodes[*member].wait_ready())
    }

    /// Removes a stopped node from the cluster and deletes its data.
    pub(super) fn remove_member(&mut self, node: usize) -> anyhow::Result<()> {
        self.nodes[node].wipe()?;
        self.members.retain(|member| *member != node);
        self.retry("cannot remove the node", |cluster| {
            let name = &cluster.nodes[node].name;
            let survivor = &cluster.nodes[cluster.members[0]];
            let members = survivor.run_command(&cluster.settings, &["cluster", "status"])?;
            // An earlier attempt may have taken effect although it failed.
            if members
                .lines()
                .any(|line| line.starts_with(&format!("{name} ")))
            {
                survivor.run_command(&cluster.settings, &["cluster", "remove", name])?;
            }
            Ok(())
        })
    }

    /// Lets a node without data join the cluster.
    pub(super) fn add_member(&mut self, node: usize) -> anyhow::Result<()> {
        let seed = self.nodes[self.members[0]].cluster_address();
        self.nodes[node].join_through(seed);
        self.start_node(node)?;
        self.members.push(node);
        self.nodes[node].wait_ready()
    }

    /// Waits until every buffer group has three voters that respond. Before that, another fault
    /// would be a second failure, which three nodes cannot tolerate.
    pub(super) fn wait_until_replicated(&mut self) -> anyhow::Result<()> {
        if self.buffer != TestedBuffer::Cluster {
            return Ok(());
        }
        self.retry(
            "the buffer groups did not regain three replicas",
            |cluster| {
                let groups = cluster
                    .balanced_client()
                    .get("/api/cluster/buffer-groups")?;
                let is_in_sync =
                    |replica: &Value| replica["voter"] == true && replica["lag"].is_u64();
                let is_replicated = |group: &Value| {
                    let replicas = group["replicas"].as_array().map_or(&[][..], Vec::as_slice);
                    group["state"] == "healthy"
                        && replicas.len() == NODES
                        && replicas.iter().all(is_in_sync)
                };
                let list = groups["data"].as_array().map_or(&[][..], Vec::as_slice);
                ensure!(
                    !list.is_empty() && list.iter().all(is_replicated),
                    "{groups}"
                );
                Ok(())
            },
        )
    }

    /// Repeats an attempt until it succeeds, a node exits, or time runs out.
    pub(super) fn retry<T>(
        &mut self,
        failure: &'static str,
        attempt: impl Fn(&Self) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        let started = Instant::now();
        loop {
            self.ensure_running()?;
            match attempt(self) {
                Err(_) if started.elapsed() < OPERATION_TIMEOUT => {}
                outcome => return outcome.context(failure),
            }
            std::thread::sleep(Duration::from_millis(200));
        }
    }
}

/// Writes a random secret to a file that only its owner can read, and returns the secret.
fn write_secret_file(path: &Path) -> anyhow::Result<String> {
    let secret = format!("{:032x}", rand::random::<u128>());
    let mut options = fs::OpenOptions::new();
    let mut file = options
        .create_new(true)
        .write(true)
        .mode(0o600)
        .open(path)?;
    writeln!(file, "{secret}")?;
    Ok(secret)
}
