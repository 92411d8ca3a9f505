//! Chaos test of three real nodes behind a load balancer. One node at a time is killed, paused or
//! partitioned while messages are pushed and generated and documents are updated.
//!
//! This process records the responses. The effects end up in a dedicated PostgreSQL server and in
//! the cluster's metadata store. Once all nodes have recovered and all backlogs have drained, the
//! two are compared. SIGKILL leaves the page cache intact, so this covers process crashes but not
//! machine failures.

use std::{
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::Context as _;
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use serde_json::json;

use crate::prove::RunDir;

mod balancer;
mod client;
mod database;
mod drain;
mod effects;
mod history;
mod nemesis;
mod network;
mod node;
mod process;
mod pushes;
mod registers;
mod report;
mod rounds;

#[doc(hidden)]
pub use crate::compat::cluster::*;
pub use nemesis::Nemesis;
pub use report::{ChaosReport, DurationSummary};

use balancer::LoadBalancer;
use client::ChaosApiClient;
use database::ChaosDatabase;
use history::RunClock;
use network::ChaosNetwork;
use node::{ChaosNode, ClusterNodeSettings};
use pushes::PushLoad;
use registers::RegisterLoad;
use rounds::RoundRunner;

const NODES: usize = 3;
const SENDERS: u32 = 8;
const KEYS: u32 = 32;
const WRITERS: u64 = 4;
const REGISTERS: usize = 4;

/// Messages per second from the generator source.
const GENERATED_RATE: u64 = 50;

/// Generous timeout for operations that a healthy cluster completes in milliseconds, allowing for a
/// heavily loaded machine.
const OPERATION_TIMEOUT: Duration = Duration::from_mins(1);

/// Options for a chaos run.
#[derive(Clone, Debug)]
pub struct ChaosOptions {
    /// Path of the node binary.
    pub program: PathBuf,
    /// The fault to inject.
    pub nemesis: Nemesis,
    /// Number of rounds, at least 1.
    pub rounds: u32,
    /// Seed for all random choices. `None` picks a random seed, which is included in the report.
    pub seed: Option<u64>,
    /// Lease TTL, at least 8 s.
    pub lease_ttl: Duration,
    /// Working directory, which must be empty or not exist. `None` uses a temporary directory,
    /// which is kept unless the run passes.
    pub dir: Option<PathBuf>,
}

/// Runs the test and returns its report. Progress goes to stderr.
///
/// # Errors
/// Fails if no verdict can be reached: a node does not start or exits unexpectedly, a workflow does
/// not recover, or a backlog never drains. A violated guarantee is not an error and is recorded in
/// the report; see [`ChaosReport::holds`].
pub fn run(options: &ChaosOptions) -> anyhow::Result<ChaosReport> {
    let dir = RunDir::create(options.dir.as_deref(), "hermod-chaos-")?;
    let run_dir = fs::canonicalize(dir.path())?;
    let seed = options.seed.unwrap_or_else(rand::random);
    match execute(options, &run_dir, seed) {
        Ok(report) => {
            if !report.holds() {
                eprintln!("the run's files are kept in `{}`", dir.keep().display());
            }
            Ok(report)
        }
        Err(error) => {
            let kept_dir = dir.keep();
            let kept_dir = kept_dir.display();
            Err(error.context(format!(
                "no verdict (seed {seed}); the run's files are kept in `{kept_dir}`"
            )))
        }
    }
}

fn execute(options: &ChaosOptions, dir: &Path, seed: u64) -> anyhow::Result<ChaosReport> {
    let mut rng = StdRng::seed_from_u64(seed);
    let clock = RunClock::start();
    let mut cluster = ChaosCluster::start(options, dir)?;
    let balancer = cluster.balancer.address();
    let pushes = PushLoad::start(balancer, clock, SENDERS, KEYS);
    let registers = RegisterLoad::start(
        balancer,
        &cluster.token,
        clock,
        WRITERS,
        REGISTERS,
        rng.random(),
    );
    let mut rounds = RoundRunner::new(&mut cluster, &pushes, &registers, clock);
    rounds.wait_until_busy()?;
    for round in 0..options.rounds {
        rounds
            .run_round(options.nemesis, &mut rng)
            .with_context(|| format!("round {}", round + 1))?;
    }
    let measurements = rounds.finish();
    let register_history = registers.finish()?;
    let push_history = pushes.finish()?;
    let mut report = drain::drain_and_verify(&mut cluster, &push_history, &register_history)?;
    if !report.holds() {
        cluster.database.dump(dir)?;
    }
    report.nemesis = options.nemesis.name();
    report.rounds = options.rounds;
    report.api_back_ms = DurationSummary::from_samples(measurements.api_recovery);
    report.workflow_back_ms = DurationSummary::from_samples(measurements.workflow_recovery);
    report.workflow_restarted_ms = DurationSummary::from_samples(measurements.workflow_restarted);
    report.api_gap_ms = DurationSummary::from_samples(measurements.api_gap);
    report.workflow_gap_ms = DurationSummary::from_samples(measurements.workflow_gap);
    report.victims = measurements.victims;
    report.seed = seed;
    report.duration_s = clock.now() / 1_000_000;
    Ok(report)
}

/// All components of a run. Fields are dropped in declaration order, so processes stop before their
/// network is removed.
struct ChaosCluster {
    nodes: Vec<ChaosNode>,
    balancer: LoadBalancer,
    database: ChaosDatabase,
    network: ChaosNetwork,
    settings: ClusterNodeSettings,
    token: String,
}

impl ChaosCluster {
    fn start(options: &ChaosOptions, dir: &Path) -> anyhow::Result<Self> {
        let network = if options.nemesis.needs_namespaces() {
            ChaosNetwork::namespaces(NODES)?
        } else {
            ChaosNetwork::Loopback
        };
        let mut nodes = (0..NODES)
            .map(|index| ChaosNode::allocate(dir, index, &network))
            .collect::<anyhow::Result<Vec<_>>>()?;
        let peers: Vec<String> = nodes.iter().map(ChaosNode::peer).collect();
        let settings = ClusterNodeSettings {
            program: fs::canonicalize(&options.program)
                .with_context(|| format!("cannot find `{}`", options.program.display()))?,
            lease_ttl: options.lease_ttl,
            secret: dir.join("cluster.secret"),
            peers: peers.join(","),
        };
        write_secret_file(&settings.secret)?;
        let database = ChaosDatabase::start(network.host_address(), &dir.join("postgres.log"))?;
        for node in &mut nodes {
            node.start(&settings, &network)?;
        }
        for node in &mut nodes {
            node.wait_ready()?;
        }
        let addresses: Vec<SocketAddr> = nodes.iter().map(ChaosNode::address).collect();
        let balancer = LoadBalancer::start(dir, &addresses)?;
        let password_file = dir.join("admin.password");
        let password = write_secret_file(&password_file)?;
        nodes[0].set_up(&settings, &password_file)?;
        let token = client::create_token(nodes[0].address(), &password)?;
        let cluster = Self {
            nodes,
            balancer,
            database,
            network,
            settings,
            token,
        };
        cluster.create_workflows()?;
        Ok(cluster)
    }

    /// Returns a client connected directly to one node.
    fn node_client(&self, node: usize) -> ChaosApiClient {
        ChaosApiClient::new(self.nodes[node].address(), &self.token)
    }

    /// Returns a client that goes through the load balancer.
    fn balanced_client(&self) -> ChaosApiClient {
        ChaosApiClient::new(self.balancer.address(), &self.token)
    }

    fn create_workflows(&self) -> anyhow::Result<()> {
        let mut client = self.node_client(0);
        client.post("/api/workflows/import", &self.pushed_bundle())?;
        client.post("/api/workflows/pushed/start", &json!({}))?;
        let started = std::time::Instant::now();
        // The sink creates its offset table when it opens, before any message is pushed.
        while !self.database.install_offset_trigger()? {
            anyhow::ensure!(
                started.elapsed() < OPERATION_TIMEOUT,
                "timed out waiting for the sink to open"
            );
            std::thread::sleep(Duration::from_millis(50));
        }
        client.post("/api/workflows/import", &self.generated_bundle())?;
        client.post("/api/workflows/generated/start", &json!({}))?;
        for register in 0..REGISTERS {
            let mut workflow =
                workflow(&registers::name(register), "delivered", "made", "generated");
            workflow["description"] = "0".into();
            client.post("/api/workflows", &workflow)?;
        }
        Ok(())
    }

    fn pushed_bundle(&self) -> serde_json::Value {
        json!({
            "workflow": workflow("pushed", "durable", "hook", "pushed"),
            "sources": [{"id": "hook", "type": "webhook", "config": {"path": "chaos", "key_field": "key"}}],
            "sinks": [self.sink("pushed", &["$id id", "key key", "n n"])],
        })
    }

    fn generated_bundle(&self) -> serde_json::Value {
        json!({
            "workflow": workflow("generated", "delivered", "made", "generated"),
            "sources": [{"id": "made", "type": "generator", "config": {"rate": GENERATED_RATE, "size": 100}}],
            "sinks": [self.sink("generated", &["$id id", "index n"])],
        })
    }

    /// Returns an insert-only sink. Existing rows are never replaced, so duplicates stay visible.
    fn sink(&self, table: &str, columns: &[&str]) -> serde_json::Value {
        let column = |text: &&str| {
            let (source_field, target_column) = text.split_once(' ').unwrap_or((text, text));
            json!({"source_field": source_field, "target_column": target_column})
        };
        let columns: Vec<_> = columns.iter().map(column).collect();
        json!({
            "id": table,
            "type": "postgres",
            "config": {
                "connection_string": self.database.url(),
                "table": table,
                "operation_mode": "insert",
                "columns": columns,
            },
        })
    }
}

fn workflow(id: &str, acknowledge: &str, source: &str, sink: &str) -> serde_json::Value {
    json!({
        "id": id,
        "name": id,
        "acknowledge": acknowledge,
        "nodes": [
            {"id": "in", "type": "source", "ref_id": source},
            {"id": "out", "type": "sink", "ref_id": sink},
        ],
        "edges": [{"id": "e1", "source_id": "in", "target_id": "out"}],
    })
}

/// Writes a random secret to a file that only its owner can read, and returns the secret.
fn write_secret_file(path: &Path) -> anyhow::Result<String> {
    use std::{io::Write as _, os::unix::fs::OpenOptionsExt as _};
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
