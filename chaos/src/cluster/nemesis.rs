//! Chooses the fault, its victim and its duration.

use std::time::Duration;

use rand::{RngExt as _, rngs::StdRng};

use super::network::PartitionKind;

/// The kind of fault that a run injects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Nemesis {
    /// Kill the process with SIGKILL, then restart it.
    Kill,
    /// Pause the process with SIGSTOP for longer than the lease TTL, then send SIGCONT.
    Pause,
    /// Partition the node from its peers, or from everything, for longer than the lease TTL.
    Partition,
    /// Pick one of the other faults at random in each round.
    Mix,
}

impl Nemesis {
    /// Returns the name used on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Kill => "kill",
            Self::Pause => "pause",
            Self::Partition => "partition",
            Self::Mix => "mix",
        }
    }

    /// Returns whether each node needs its own network namespace.
    pub(super) fn needs_namespaces(self) -> bool {
        matches!(self, Self::Partition | Self::Mix)
    }
}

/// Selects the target node. Roles are resolved when the fault is injected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum VictimSelector {
    Leader,
    Owner,
    Any(usize),
}

/// The fault injected in one round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NodeFault {
    /// Kills the node. It either stays down until its work has been taken over or is restarted
    /// shortly after.
    Kill {
        until_taken_over: bool,
    },
    Pause,
    Partition(PartitionKind),
}

/// The randomly chosen parameters of one round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RoundPlan {
    pub(super) quiet_period: Duration,
    pub(super) victim: VictimSelector,
    pub(super) fault: NodeFault,
    /// Time that the fault lasts beyond its required minimum.
    pub(super) extra_duration: Duration,
}

impl RoundPlan {
    pub(super) fn sample(nemesis: Nemesis, nodes: usize, rng: &mut StdRng) -> Self {
        let millis = |min: u64, max: u64, rng: &mut StdRng| {
            Duration::from_millis(rng.random_range(min..max))
        };
        let quiet_period = millis(200, 1500, rng);
        let victim = match rng.random_range(0..4) {
            0 => VictimSelector::Leader,
            1 | 2 => VictimSelector::Owner,
            _ => VictimSelector::Any(rng.random_range(0..nodes)),
        };
        let fault_index = match nemesis {
            Nemesis::Kill => 0,
            Nemesis::Pause => 1,
            Nemesis::Partition => 2,
            Nemesis::Mix => rng.random_range(0..3),
        };
        let fault = match fault_index {
            0 => NodeFault::Kill {
                until_taken_over: rng.random_range(0..2) == 0,
            },
            1 => NodeFault::Pause,
            _ => NodeFault::Partition(match rng.random_range(0..4) {
                0 | 1 => PartitionKind::Peers,
                2 => PartitionKind::All,
                _ => PartitionKind::Inbound,
            }),
        };
        Self {
            quiet_period,
            victim,
            fault,
            extra_duration: millis(0, 2000, rng),
        }
    }
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng as _;

    use super::*;

    #[test]
    fn rounds_are_deterministic_and_cover_all_faults_and_victims() {
        let draw = |seed| {
            let mut rng = StdRng::seed_from_u64(seed);
            (0..200)
                .map(|_| RoundPlan::sample(Nemesis::Mix, 3, &mut rng))
                .collect::<Vec<_>>()
        };
        let rounds = draw(3);
        assert_eq!(rounds, draw(3));
        assert_ne!(rounds, draw(4));
        for victim in [
            VictimSelector::Leader,
            VictimSelector::Owner,
            VictimSelector::Any(0),
            VictimSelector::Any(2),
        ] {
            assert!(
                rounds.iter().any(|round| round.victim == victim),
                "{victim:?}"
            );
        }
        for partition in [
            PartitionKind::Peers,
            PartitionKind::All,
            PartitionKind::Inbound,
        ] {
            assert!(
                rounds
                    .iter()
                    .any(|round| round.fault == NodeFault::Partition(partition)),
                "{partition:?}"
            );
        }
        assert!(rounds.iter().any(|round| round.fault == NodeFault::Pause));
    }
}
