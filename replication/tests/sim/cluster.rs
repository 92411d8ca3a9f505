//! The simulated cluster: its nodes, the loop that drives them, and the checks made at each step.

use std::{cell::LazyCell, collections::BTreeMap, path::PathBuf, sync::Arc, time::Duration};

use futures_util::FutureExt as _;
use hermod_replication::{
    BufferGroup, GroupId, GroupMember, GroupSession, GroupStatus, ReplicaHost, ReplicaHostOptions,
    ReplicationError,
};
use hermod_wal::disk::SimDisk;
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};

use super::{
    SEGMENT_BYTES, Slowness,
    clock::{SimClock, millis, now, secs},
    disk::NodeDisk,
    model::GroupModel,
    network::SimNetwork,
    process::{DesiredVoters, Process, reconcile},
    scheduler::run_threads,
};

/// The shape of a cluster.
#[derive(Clone, Copy)]
pub(crate) struct ClusterOptions {
    pub(crate) seed: u64,
    /// The first three found the groups.
    pub(crate) nodes: usize,
    pub(crate) groups: usize,
    pub(crate) segment_bytes: u32,
    pub(crate) scrub_interval: Option<Duration>,
}

impl Default for ClusterOptions {
    fn default() -> Self {
        Self {
            seed: hermod_testkit::sweep_seeds(1).start,
            nodes: 3,
            groups: 1,
            segment_bytes: SEGMENT_BYTES,
            scrub_interval: None,
        }
    }
}

/// How a node stops.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Shutdown {
    /// The page cache survives.
    Kill,
    /// Any part of the unsynced data is lost.
    PowerLoss,
    /// The disk is replaced by an empty one.
    Wipe,
}

struct Node {
    disk: NodeDisk,
    process: Option<Process>,
    member: GroupMember,
}

/// A cluster and its clients. Methods without a group parameter refer to the first group.
pub(crate) struct Cluster {
    options: ClusterOptions,
    nodes: Vec<Node>,
    founders: Vec<GroupMember>,
    desired: DesiredVoters,
    rng: StdRng,
    pub(crate) network: SimNetwork,
    pub(crate) models: Vec<GroupModel>,
    /// The interval between batches to each open session; `None` writes nothing.
    pub(crate) write_interval: Option<Duration>,
    /// Whether the whole log is read and checked at the start of each session.
    pub(crate) verifies_sessions: bool,
    clock: SimClock,
}

impl Cluster {
    /// Starts three nodes, and waits until node 0 leads and has acknowledged some batches.
    pub(crate) fn ready() -> Self {
        Self::ready_with(ClusterOptions::default())
    }

    pub(crate) fn ready_with(options: ClusterOptions) -> Self {
        let mut cluster = Self::new(options);
        cluster.wait_for_writes(5);
        assert_eq!(cluster.leader(), Some(0), "the first founder leads");
        cluster
    }

    /// Starts the nodes and the load.
    pub(crate) fn new(options: ClusterOptions) -> Self {
        let mut rng = StdRng::seed_from_u64(options.seed);
        let new_node = |node| Node {
            disk: NodeDisk::new(SimDisk::new(rng.random())),
            process: None,
            member: GroupMember { replica: 0, node },
        };
        let mut cluster = Self {
            clock: SimClock::acquire(options.seed),
            options,
            nodes: (0..options.nodes as u64).map(new_node).collect(),
            founders: Vec::new(),
            desired: Arc::default(),
            network: SimNetwork::new(rng.random(), options.nodes),
            rng,
            models: (0..options.groups).map(|_| GroupModel::default()).collect(),
            write_interval: Some(millis(100)),
            verifies_sessions: true,
        };
        for node in cluster.all() {
            cluster.open_host(node).unwrap();
        }
        let founders: Vec<_> = cluster.all().take(3).collect();
        cluster.set_voters(&founders);
        cluster.founders = cluster.desired_voters();
        cluster.all().for_each(|node| cluster.start_groups(node));
        cluster
    }

    pub(crate) fn all(&self) -> std::ops::Range<usize> {
        0..self.nodes.len()
    }

    pub(crate) fn disk(&self, node: usize) -> &NodeDisk {
        &self.nodes[node].disk
    }

    pub(crate) fn member(&self, node: usize) -> GroupMember {
        self.nodes[node].member
    }

    pub(crate) fn is_running(&self, node: usize) -> bool {
        self.nodes[node].process.is_some()
    }

    pub(crate) fn host(&self, node: usize) -> Option<&Arc<ReplicaHost>> {
        self.nodes[node].process.as_ref()?.host.as_ref()
    }

    pub(crate) fn group(&self, node: usize, group: usize) -> Option<BufferGroup> {
        self.host(node)?.group(GroupId(group as u64))
    }

    /// Starts a node. If it has a new replica ID, that takes the place of the old one.
    pub(crate) fn start(&mut self, node: usize) {
        self.try_start(node).unwrap();
    }

    pub(crate) fn try_start(&mut self, node: usize) -> Result<(), ReplicationError> {
        self.open_host(node)?;
        self.start_groups(node);
        Ok(())
    }

    fn open_host(&mut self, node: usize) -> Result<(), ReplicationError> {
        assert!(!self.is_running(node));
        self.nodes[node].process = Some(Process::new(node));
        let network = Arc::new(self.network.clone());
        let dir = PathBuf::from("/buffer");
        let mut options = ReplicaHostOptions::new(dir, node as u64, network.clone(), network);
        options.disk = Arc::new(self.disk(node).clone());
        options.segment_bytes = self.options.segment_bytes;
        options.clock = now;
        options.scrub_interval = (self.options.scrub_interval).unwrap_or(options.scrub_interval);
        let opened = self.run_on(node, ReplicaHost::open(options));
        let host = opened.inspect_err(|_| self.nodes[node].process = None)?;
        let previous = std::mem::replace(&mut self.nodes[node].member, host.member());
        let mut desired = self.desired.lock().unwrap();
        if let Some(voter) = desired.iter_mut().find(|voter| **voter == previous) {
            *voter = host.member();
        }
        self.nodes[node].process.as_mut().unwrap().host = Some(Arc::new(host));
        Ok(())
    }

    fn start_groups(&self, node: usize) {
        let runtime = &self.nodes[node].process.as_ref().unwrap().runtime;
        let (host, _context) = (self.host(node).unwrap(), runtime.enter());
        for group in 0..self.options.groups {
            let group = host.start_group(GroupId(group as u64), &self.founders);
            runtime.spawn(reconcile(group, host.member(), Arc::clone(&self.desired)));
        }
    }

    /// Stops a node without warning. Its disk's faults end with it.
    pub(crate) fn stop(&mut self, node: usize, how: Shutdown) {
        let (node, seed) = (&mut self.nodes[node], self.rng.random());
        let survivor = match how {
            Shutdown::Kill => node.disk.sim.copy(),
            Shutdown::PowerLoss => node.disk.sim.crash(seed),
            Shutdown::Wipe => SimDisk::new(seed),
        };
        // The process winds down on the old disk, which nothing reads again.
        std::mem::replace(&mut node.disk, NodeDisk::new(survivor)).heal();
        node.process = None;
    }

    pub(crate) fn restart(&mut self, node: usize, how: Shutdown) {
        self.stop(node, how);
        self.start(node);
    }

    /// Starts a stopped node from an earlier copy of its disk.
    pub(crate) fn start_from(&mut self, node: usize, copy: SimDisk) {
        self.nodes[node].disk = NodeDisk::new(copy);
        self.start(node);
    }

    /// Freezes or thaws a node, as SIGSTOP and SIGCONT do.
    pub(crate) fn set_paused(&mut self, node: usize, is_paused: bool) {
        if let Some(process) = &mut self.nodes[node].process {
            process.is_paused = is_paused;
        }
    }

    /// Slows a node down, until [`heal`](Self::heal) or its next start.
    pub(crate) fn slow_down(&mut self, node: usize, slowness: Slowness) {
        self.disk(node).set_sync_time(slowness.sync_time);
        if let Some(process) = &mut self.nodes[node].process {
            process.is_throttled = slowness.is_throttled;
        }
    }

    /// Runs for a while, and checks that no session ends and no group pauses for long (I14).
    #[track_caller]
    pub(crate) fn assert_keeps_running(&mut self, time: Duration, longest_pause: Duration) {
        let sessions: Vec<_> = self.models.iter().map(|model| model.sessions).collect();
        let end = now() + time;
        while now() < end {
            let pause = self.wait_for_writes(1);
            for (model, sessions) in self.models.iter().zip(&sessions) {
                assert_eq!(model.sessions, *sessions, "I14: a session ended");
            }
            assert!(pause <= longest_pause, "I14: no progress for {pause:?}");
        }
    }

    /// Silently drops all messages from and to a node.
    pub(crate) fn isolate(&self, node: usize) {
        for other in self.all() {
            self.network.cut(node, other);
            self.network.cut(other, node);
        }
    }

    /// Ends all faults, and starts the nodes that are down.
    pub(crate) fn heal(&mut self) {
        self.network.heal();
        for node in self.all() {
            self.disk(node).heal();
            self.slow_down(node, Slowness::NONE);
            self.set_paused(node, false);
        }
        for node in self.all() {
            if !self.is_running(node) {
                self.start(node);
            }
        }
    }

    /// Sets the nodes that the leaders make the voters.
    pub(crate) fn set_voters(&self, nodes: &[usize]) {
        *self.desired.lock().unwrap() = nodes.iter().map(|node| self.member(*node)).collect();
    }

    pub(crate) fn desired_voters(&self) -> Vec<GroupMember> {
        self.desired.lock().unwrap().clone()
    }

    /// Returns whether each desired voter knows that they, and no others, are the voters.
    pub(crate) fn has_desired_voters(&self) -> bool {
        let mut desired = self.desired_voters();
        desired.sort();
        desired.iter().all(|voter| {
            (0..self.options.groups).all(|group| {
                let group = self.group(voter.node as usize, group);
                group.is_some_and(|group| group.voters() == desired)
            })
        })
    }

    /// Returns the open sessions of a group. A paused node does nothing under its session.
    fn open_sessions(&self, group: usize) -> Vec<(usize, GroupSession)> {
        let session = |node: usize| {
            let process = self.nodes[node].process.as_ref()?;
            let session = self.group(node, group)?.sessions().borrow().clone()?;
            (!process.is_paused && !session.ended.is_cancelled()).then_some((node, session))
        };
        self.all().filter_map(session).collect()
    }

    /// Returns the node that has the session.
    pub(crate) fn leader(&self) -> Option<usize> {
        self.open_sessions(0).pop().map(|(node, _)| node)
    }

    pub(crate) fn session(&self) -> Option<GroupSession> {
        self.open_sessions(0).pop().map(|(_, session)| session)
    }

    pub(crate) fn status(&mut self, node: usize) -> Result<GroupStatus, ReplicationError> {
        let group = self.group(node, 0).unwrap();
        self.run_on(node, async move { group.status().await })
    }

    pub(crate) fn hand_over(&mut self, from: usize, to: usize) -> Result<(), ReplicationError> {
        let (group, to) = (self.group(from, 0).unwrap(), self.member(to));
        self.run_on(from, async move { group.hand_over(to).await })
    }

    /// Starts a task on a node.
    pub(crate) fn spawn<T: Send + 'static>(
        &self,
        node: usize,
        task: impl Future<Output = T> + Send + 'static,
    ) -> tokio::task::JoinHandle<T> {
        let process = self.nodes[node].process.as_ref().unwrap();
        process.runtime.spawn(task)
    }

    /// Runs the cluster until a task on one of its nodes has finished.
    pub(crate) fn run_on<T: Send + 'static>(
        &mut self,
        node: usize,
        task: impl Future<Output = T> + Send + 'static,
    ) -> T {
        let task = self.spawn(node, task);
        self.run_until("a task finishes", |_| task.is_finished());
        task.now_or_never().unwrap().unwrap()
    }

    pub(crate) fn run_for(&mut self, time: Duration) {
        let end = now() + time;
        while now() < end {
            self.step();
        }
    }

    /// Runs until a condition holds, and returns how long that took.
    #[track_caller]
    pub(crate) fn run_until(&mut self, what: &str, is_met: impl Fn(&Self) -> bool) -> Duration {
        let started = now();
        while !is_met(self) {
            assert!(
                now() <= started + secs(90),
                "timed out waiting until {what}"
            );
            self.step();
        }
        now().saturating_sub(started)
    }

    /// Runs until each group has acknowledged this many more batches.
    #[track_caller]
    pub(crate) fn wait_for_writes(&mut self, batches: u64) -> Duration {
        let models = self.models.iter();
        let targets: Vec<_> = models.map(|model| model.acknowledged + batches).collect();
        self.run_until("batches are acknowledged", |cluster| {
            let mut models = cluster.models.iter().zip(&targets);
            models.all(|(model, target)| model.acknowledged >= *target)
        })
    }

    /// Advances by one tick, and checks the invariants.
    fn step(&mut self) {
        self.clock.tick();
        self.settle();
        let is_write_due = (self.write_interval)
            .is_some_and(|interval| now().as_millis().is_multiple_of(interval.as_millis()));
        for group in 0..self.options.groups {
            let sessions = self.open_sessions(group);
            let leaders: Vec<_> = sessions
                .iter()
                .map(|(node, _)| *node)
                .filter(|node| !self.nodes[*node].process.as_ref().unwrap().is_frozen())
                .collect();
            assert!(leaders.len() <= 1, "I5: nodes {leaders:?} have sessions");
            let model = &mut self.models[group];
            model.collect();
            for (_, session) in &sessions {
                model.observe(session, self.verifies_sessions);
                if is_write_due {
                    model.write(session);
                }
            }
        }
    }

    /// Runs all nodes until nothing more can happen without time passing.
    fn settle(&mut self) {
        while self.drive_nodes() || run_threads() {}
    }

    fn drive_nodes(&mut self) -> bool {
        for (request, reply) in self.network.deliver() {
            if let Some(process) = &self.nodes[request.to as usize].process {
                process.serve(&self.network, request, reply);
            } else {
                let link = (request.to as usize, request.from as usize);
                let refused = Err("connection refused".to_owned());
                self.network.respond(link, refused, reply);
            }
        }
        let processes = self.nodes.iter_mut().flat_map(|node| &mut node.process);
        processes.fold(false, |was_busy, process| process.drive() | was_busy)
    }

    /// Returns the paths of a replica's segment files, oldest first.
    pub(crate) fn segments(&self, node: usize, group: usize) -> Vec<PathBuf> {
        let dir = format!("/buffer/group-{}-", GroupId(group as u64));
        let mut segments = self.disk(node).sim.segments();
        segments.retain(|path| path.to_str().unwrap().starts_with(&dir));
        segments
    }

    /// Returns the path of a replica's checkpoint.
    pub(crate) fn checkpoint(&self, node: usize, group: usize) -> PathBuf {
        let (group, replica) = (GroupId(group as u64), self.member(node).replica);
        format!("/buffer/group-{group}-{replica:016x}/checkpoint").into()
    }

    /// Returns whether the desired voters have the same segment files, byte for byte.
    fn has_identical_replicas(&self, group: usize) -> bool {
        let contents = |voter: &GroupMember| -> BTreeMap<_, _> {
            let disk = &self.disk(voter.node as usize).sim;
            let read = |path: PathBuf| (path.file_name().unwrap().to_owned(), disk.content(&path));
            let paths = self.segments(voter.node as usize, group);
            paths.into_iter().map(read).collect()
        };
        let count = |voter: &GroupMember| self.segments(voter.node as usize, group).len();
        let voters = self.desired_voters();
        let first = LazyCell::new(|| contents(&voters[0]));
        voters
            .windows(2)
            .all(|pair| count(&pair[0]) == count(&pair[1]))
            && voters[1..].iter().all(|voter| contents(voter) == *first)
    }

    /// Checks that the groups accept writes, reach the desired voters, end up with identical
    /// replicas, and have lost nothing.
    #[track_caller]
    pub(crate) fn assert_converges(&mut self) {
        self.run_until("the voters are as desired", Self::has_desired_voters);
        self.wait_for_writes(3);
        let write_interval = self.write_interval.take();
        for group in 0..self.options.groups {
            self.run_until("the replicas are identical", |cluster| {
                now().subsec_millis().is_multiple_of(500) && cluster.has_identical_replicas(group)
            });
            self.verify(group);
        }
        self.write_interval = write_interval;
    }

    /// Reads and checks a group's whole log.
    #[track_caller]
    pub(crate) fn verify(&mut self, group: usize) {
        for _ in 0..10 {
            self.run_until("there is a session", |cluster| {
                !cluster.open_sessions(group).is_empty()
            });
            let sessions = self.open_sessions(group);
            if (sessions.iter()).any(|(_, session)| self.models[group].verify(session)) {
                return;
            }
        }
        panic!("no session lasted long enough to be read");
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for node in self.nodes.drain(..) {
            // Dropping a process waits for its syncs.
            node.disk.heal();
        }
    }
}
