//! Chooses the fault, its victim and its duration.

use std::time::Duration;

use anyhow::anyhow;
use rand::{RngExt as _, rngs::StdRng};

use super::{NODES, TestedBuffer, network::PartitionKind, slowdown::Slowdown};

/// A kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FaultKind {
    /// Kills a node with SIGKILL, then restarts it.
    Kill,
    /// Pauses a node with SIGSTOP, then sends SIGCONT.
    Pause,
    /// Partitions a node from its peers, or from everything.
    Partition,
    /// Kills a node and deletes its data. It is removed from the cluster and joins under a new ID.
    Wipe,
    /// Stalls a node's disk repeatedly.
    SlowDisk,
    /// Fills a node's disk, then frees the space.
    FullDisk,
    /// Kills all nodes at once and discards everything that they had not synced.
    PowerLoss,
    /// Adds a fourth node, then stops and removes one of the others.
    Membership,
    /// Stops each node with SIGTERM and restarts it, one at a time.
    RollingRestart,
    /// Cuts the link between two nodes that both reach the third, and then kills one of the two.
    CutLink,
    /// Makes each sync of one node take 1 s.
    SlowSync,
    /// Makes each sync of every node take 300 ms.
    SlowSyncAll,
    /// Makes each sync of every node take 5 s.
    StalledSyncAll,
    /// Limits one node to a tenth of a core.
    SlowCpu,
    /// Limits every node to a tenth of a core.
    SlowCpuAll,
    /// Delays the traffic between nodes by 20 ms in each direction.
    SlowLinks,
    /// Takes the sink's database back to a backup, from which the log must heal it.
    RestoreTarget,
}

impl FaultKind {
    const FAILURES: [Self; 11] = [
        Self::Kill,
        Self::Pause,
        Self::Partition,
        Self::Wipe,
        Self::SlowDisk,
        Self::FullDisk,
        Self::PowerLoss,
        Self::Membership,
        Self::RollingRestart,
        Self::CutLink,
        Self::RestoreTarget,
    ];

    const SLOWDOWNS: [Self; 6] = [
        Self::SlowSync,
        Self::SlowSyncAll,
        Self::StalledSyncAll,
        Self::SlowCpu,
        Self::SlowCpuAll,
        Self::SlowLinks,
    ];

    /// The failures that do not require root.
    pub(super) const UNPRIVILEGED: [Self; 6] = [
        Self::Kill,
        Self::Pause,
        Self::Wipe,
        Self::Membership,
        Self::RollingRestart,
        Self::RestoreTarget,
    ];

    /// Returns the name used on the command line and in reports.
    pub fn name(self) -> &'static str {
        match self {
            Self::Kill => "kill",
            Self::Pause => "pause",
            Self::Partition => "partition",
            Self::Wipe => "wipe",
            Self::SlowDisk => "slow-disk",
            Self::FullDisk => "full-disk",
            Self::PowerLoss => "power-loss",
            Self::Membership => "membership",
            Self::RollingRestart => "rolling-restart",
            Self::CutLink => "cut-link",
            Self::SlowSync => "slow-sync",
            Self::SlowSyncAll => "slow-sync-all",
            Self::StalledSyncAll => "stalled-sync-all",
            Self::SlowCpu => "slow-cpu",
            Self::SlowCpuAll => "slow-cpu-all",
            Self::SlowLinks => "slow-links",
            Self::RestoreTarget => "restore-target",
        }
    }

    /// Parses comma-separated names. `mix` stands for `kill,pause,partition`, `slow` for the
    /// slowdowns, and `all` for every other fault that `buffer` should tolerate.
    pub fn parse_list(text: &str, buffer: TestedBuffer) -> anyhow::Result<Vec<Self>> {
        let mut faults = Vec::new();
        for name in text.split(',').map(str::trim) {
            let failures = Self::FAILURES.into_iter();
            let known = failures.clone().chain(Self::SLOWDOWNS);
            match name {
                "mix" => faults.extend([Self::Kill, Self::Pause, Self::Partition]),
                "slow" => faults.extend(Self::SLOWDOWNS),
                "all" => faults.extend(failures.filter(|fault| fault.is_tolerated_by(buffer))),
                _ => faults.push(
                    known
                        .clone()
                        .find(|fault| fault.name() == name)
                        .ok_or_else(|| {
                            let names = known.map(Self::name).collect::<Vec<_>>().join("`, `");
                            anyhow!(
                                "unknown fault `{name}`; expected `{names}`, `mix`, `slow` or `all`"
                            )
                        })?,
                ),
            }
        }
        Ok(faults)
    }

    pub(super) fn is_tolerated_by(self, buffer: TestedBuffer) -> bool {
        buffer == TestedBuffer::Cluster
            || !matches!(self, Self::Wipe | Self::Membership | Self::RestoreTarget)
    }

    pub(super) fn needs_root(self) -> bool {
        self.needs_own_networks()
            || self.needs_own_disks()
            || self.slowdown() == Some(Slowdown::Cpu)
    }

    /// Returns whether each node needs its own network namespace.
    pub(super) fn needs_own_networks(self) -> bool {
        matches!(self, Self::Partition | Self::CutLink)
    }

    /// Returns whether each node needs its own file system.
    pub(super) fn needs_own_disks(self) -> bool {
        matches!(self, Self::SlowDisk | Self::FullDisk | Self::PowerLoss)
    }

    pub(super) fn affects_all_nodes(self) -> bool {
        matches!(
            self,
            Self::PowerLoss
                | Self::RollingRestart
                | Self::SlowSyncAll
                | Self::StalledSyncAll
                | Self::SlowCpuAll
                | Self::SlowLinks
                | Self::RestoreTarget
        )
    }
}

/// Selects the target node. Roles are resolved when the fault is injected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum VictimSelector {
    Leader,
    Owner,
    /// An index into the current members.
    Any(usize),
}

/// The randomly chosen parameters of one round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RoundPlan {
    pub(super) quiet_period: Duration,
    pub(super) victim: VictimSelector,
    pub(super) fault: FaultKind,
    pub(super) partition: PartitionKind,
    /// Whether the sink is blocked before the fault, so that the owner has a backlog.
    pub(super) has_backlog: bool,
    /// Whether a kill, pause or partition lasts only `extra_duration`, so that the node returns
    /// before or during the failover.
    pub(super) is_brief: bool,
    /// Time that the fault lasts beyond its required minimum.
    pub(super) extra_duration: Duration,
}

/// Plans rounds that go through all faults in random order, again and again.
pub(super) struct RoundPlanner {
    faults: Vec<FaultKind>,
    remaining: Vec<FaultKind>,
    planned: usize,
    rng: StdRng,
}

impl RoundPlanner {
    /// `faults` must not be empty.
    pub(super) fn new(faults: &[FaultKind], rng: StdRng) -> Self {
        Self {
            faults: faults.to_vec(),
            remaining: Vec::new(),
            planned: 0,
            rng,
        }
    }

    /// The first occurrence of each fault hits an owner with a backlog and outlasts the failover,
    /// so that even a short run covers the hardest case.
    pub(super) fn next_round(&mut self) -> RoundPlan {
        if self.remaining.is_empty() {
            self.remaining.clone_from(&self.faults);
        }
        let is_first_pass = self.planned < self.faults.len();
        self.planned += 1;
        let rng = &mut self.rng;
        let index = rng.random_range(0..self.remaining.len());
        RoundPlan {
            fault: self.remaining.swap_remove(index),
            quiet_period: Duration::from_millis(rng.random_range(200..1500)),
            victim: match rng.random_range(0..4) {
                _ if is_first_pass => VictimSelector::Owner,
                0 => VictimSelector::Leader,
                1 | 2 => VictimSelector::Owner,
                _ => VictimSelector::Any(rng.random_range(0..NODES)),
            },
            partition: match rng.random_range(0..4) {
                0 | 1 => PartitionKind::Peers,
                2 => PartitionKind::All,
                _ => PartitionKind::Inbound,
            },
            has_backlog: is_first_pass || rng.random_range(0..2) == 0,
            is_brief: !is_first_pass && rng.random_range(0..3) == 0,
            extra_duration: Duration::from_millis(rng.random_range(300..2500)),
        }
    }
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng as _;

    use super::*;

    fn plan(seed: u64) -> Vec<RoundPlan> {
        let mut planner = RoundPlanner::new(&FaultKind::FAILURES, StdRng::seed_from_u64(seed));
        (0..200).map(|_| planner.next_round()).collect()
    }

    #[test]
    fn rounds_are_deterministic_and_cover_all_victims_and_partitions() {
        let rounds = plan(3);
        assert_eq!(rounds, plan(3));
        assert_ne!(rounds, plan(4));
        for victim in [
            VictimSelector::Leader,
            VictimSelector::Owner,
            VictimSelector::Any(0),
            VictimSelector::Any(2),
        ] {
            let is_covered = rounds.iter().any(|round| round.victim == victim);
            assert!(is_covered, "{victim:?}");
        }
        for partition in [
            PartitionKind::Peers,
            PartitionKind::All,
            PartitionKind::Inbound,
        ] {
            let mut partitions = rounds
                .iter()
                .filter(|round| round.fault == FaultKind::Partition);
            assert!(
                partitions.any(|round| round.partition == partition),
                "{partition:?}"
            );
        }
    }

    #[test]
    fn first_pass_aims_every_fault_at_an_owner_with_a_backlog() {
        let first_pass = &plan(5)[..FaultKind::FAILURES.len()];
        for fault in FaultKind::FAILURES {
            let round = first_pass
                .iter()
                .find(|round| round.fault == fault)
                .unwrap();
            assert_eq!(round.victim, VictimSelector::Owner);
            assert!(round.has_backlog && !round.is_brief);
        }
    }

    #[test]
    fn all_omits_the_faults_that_the_buffer_cannot_survive() {
        let parse = FaultKind::parse_list;
        assert_eq!(
            parse("all", TestedBuffer::Cluster).unwrap(),
            FaultKind::FAILURES
        );
        assert!(
            !parse("all", TestedBuffer::File)
                .unwrap()
                .contains(&FaultKind::Wipe)
        );
        assert_eq!(
            parse("wipe, power-loss", TestedBuffer::Cluster).unwrap(),
            [FaultKind::Wipe, FaultKind::PowerLoss]
        );
        let error = parse("kill,", TestedBuffer::File).unwrap_err().to_string();
        assert!(error.contains("`slow-disk`"), "{error}");
    }
}
