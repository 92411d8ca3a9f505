//! Three members of the metadata store, which supplies the leases that workflows need beside their
//! buffer groups. Their files are real, but their syncs take simulated time.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::PathBuf,
    sync::{Arc, Mutex, Weak},
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::FutureExt as _;
use hermod_storage::{
    RaftOptions, RaftStore, Store as _, StoreRole,
    channel::{RpcChannel, RpcError, RpcHandler as _, RpcRequest},
};
use tempfile::TempDir;
use tokio::{runtime::Handle, task::JoinHandle, time::sleep};

use super::{
    Slowness,
    clock::{self, SimClock, millis, now, secs},
    process::Process,
    scheduler::run_threads,
};

/// The delay of each request and each response.
const LINK_DELAY: Duration = millis(20);

/// How long a sync takes, by member directory.
static SYNC_TIMES: Mutex<BTreeMap<PathBuf, Duration>> = Mutex::new(BTreeMap::new());

/// Blocks for as long as a sync of this file descriptor takes.
pub(super) fn wait_for_sync(file: i32) {
    let path = fs::read_link(format!("/proc/self/fd/{file}")).unwrap();
    let started = now();
    clock::block_until(|| {
        let times = SYNC_TIMES.lock().unwrap();
        let time = path.ancestors().find_map(|dir| times.get(dir));
        started + time.copied().unwrap_or_default()
    });
}

pub(crate) struct StoreCluster {
    pub(crate) stores: Vec<Arc<RaftStore>>,
    processes: Vec<Process>,
    network: Arc<Mutex<StoreNetwork>>,
    clock: SimClock,
    dir: TempDir,
}

impl StoreCluster {
    /// Starts the members, and waits until they have a leader.
    pub(crate) fn ready() -> Self {
        let mut cluster = Self {
            clock: SimClock::acquire(hermod_testkit::sweep_seeds(1).start),
            stores: Vec::new(),
            processes: (0..3).map(Process::new).collect(),
            network: Arc::default(),
            dir: tempfile::tempdir().unwrap(),
        };
        for node in 0..3 {
            cluster.open(node);
        }

        for node in 0..3 {
            let store = Arc::clone(&cluster.stores[node]);
            cluster.run_on(node, async move { store.ready().await.unwrap() });
        }
        cluster.run_for(secs(1));
        cluster
    }

    fn open(&mut self, node: usize) {
        let channel = Arc::new(StoreEndpoint {
            node,
            network: Arc::clone(&self.network),
        });
        let options = RaftOptions {
            address: Some(node.to_string()),
            founders: (0..3)
                .map(|node| (node.to_string(), node.to_string()))
                .collect(),
            ..RaftOptions::new(self.dir_of(node), node.to_string(), channel)
        };
        let store = self.run_on(node, RaftStore::open(options)).unwrap();

        let runtime = self.processes[node].runtime.handle().clone();
        let member = (runtime, Arc::downgrade(&store));
        self.network.lock().unwrap().members.push(member);
        self.stores.push(store);
    }

    fn dir_of(&self, node: usize) -> PathBuf {
        self.dir
            .path()
            .canonicalize()
            .unwrap()
            .join(node.to_string())
    }

    /// Returns the leader, followed by the other members.
    pub(crate) fn roles(&self) -> [usize; 3] {
        let leader = (0..3)
            .filter(|node| self.stores[*node].health().role == StoreRole::Leader)
            .max_by_key(|node| self.stores[*node].status().term)
            .unwrap();
        [leader, (leader + 1) % 3, (leader + 2) % 3]
    }

    pub(crate) fn term(&self) -> u64 {
        self.stores
            .iter()
            .map(|store| store.status().term)
            .max()
            .unwrap()
    }

    pub(crate) fn slow_down(&mut self, node: usize, slowness: Slowness) {
        self.processes[node].is_throttled = slowness.is_throttled;
        SYNC_TIMES
            .lock()
            .unwrap()
            .insert(self.dir_of(node), slowness.sync_time);
        clock::wake_blocked();
    }

    /// Makes all calls from and to a member fail.
    pub(crate) fn isolate(&self, node: usize) {
        self.network.lock().unwrap().isolated.insert(node);
    }

    pub(crate) fn heal(&mut self) {
        self.network.lock().unwrap().isolated.clear();
        for node in 0..3 {
            self.slow_down(node, Slowness::NONE);
        }
    }

    pub(crate) fn spawn<T: Send + 'static>(
        &self,
        node: usize,
        task: impl Future<Output = T> + Send + 'static,
    ) -> JoinHandle<T> {
        self.processes[node].runtime.spawn(task)
    }

    /// Runs the cluster until a task on one of its members has finished.
    pub(crate) fn run_on<T: Send + 'static>(
        &mut self,
        node: usize,
        task: impl Future<Output = T> + Send + 'static,
    ) -> T {
        let task = self.spawn(node, task);
        let deadline = now() + secs(60);
        while !task.is_finished() {
            assert!(now() < deadline, "I14: a task makes no progress");
            self.run_for(clock::TICK);
        }
        task.now_or_never().unwrap().unwrap()
    }

    pub(crate) fn run_for(&mut self, time: Duration) {
        let end = now() + time;
        while now() < end {
            self.clock.tick();
            while self.processes.iter_mut().any(Process::drive) || run_threads() {}
        }
    }
}

impl Drop for StoreCluster {
    fn drop(&mut self) {
        // Dropping a member waits for its syncs.
        self.heal();
    }
}

#[derive(Default)]
struct StoreNetwork {
    members: Vec<(Handle, Weak<RaftStore>)>,
    isolated: BTreeSet<usize>,
}

struct StoreEndpoint {
    node: usize,
    network: Arc<Mutex<StoreNetwork>>,
}

impl StoreEndpoint {
    fn route(&self, to: usize) -> Option<(Handle, Arc<RaftStore>)> {
        let network = self.network.lock().unwrap();
        if network.isolated.contains(&self.node) || network.isolated.contains(&to) {
            return None;
        }
        let (runtime, store) = network.members.get(to)?;
        Some((runtime.clone(), store.upgrade()?))
    }
}

#[async_trait]
impl RpcChannel for StoreEndpoint {
    async fn call(
        &self,
        address: &str,
        call: RpcRequest,
        timeout: Duration,
    ) -> Result<Bytes, RpcError> {
        let address = address.to_owned();
        let Some((runtime, store)) = self.route(address.parse().unwrap()) else {
            let reason = "connection refused".to_owned();
            return Err(RpcError::Unreachable { address, reason });
        };

        sleep(LINK_DELAY).await;
        let response = runtime
            .spawn(async move { store.handle(call, timeout).await })
            .await
            .unwrap();
        sleep(LINK_DELAY).await;
        response.map_err(|reason| RpcError::Refused { address, reason })
    }
}
