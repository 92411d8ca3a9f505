//! The faults that make nodes slow, and what the cluster must achieve under each.

use std::time::Duration;

use super::{
    FaultKind, TestedBuffer,
    progress::{DEADLINE_MS, ProgressGoal},
};

/// What is slow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Slowdown {
    /// Each sync takes this long.
    Syncs(Duration),
    /// The node gets a tenth of a core.
    Cpu,
    /// Cluster traffic takes this long in each direction.
    Links(Duration),
}

impl FaultKind {
    pub(super) fn slowdown(self) -> Option<Slowdown> {
        Some(match self {
            Self::SlowSync => Slowdown::Syncs(Duration::from_secs(1)),
            Self::SlowSyncAll => Slowdown::Syncs(Duration::from_millis(300)),
            Self::StalledSyncAll => Slowdown::Syncs(Duration::from_secs(5)),
            Self::SlowCpu | Self::SlowCpuAll => Slowdown::Cpu,
            Self::SlowLinks => Slowdown::Links(Duration::from_millis(20)),
            _ => return None,
        })
    }

    /// Returns the goal of a fault that is a slowdown.
    pub(super) fn progress_goal(self, buffer: TestedBuffer, victim: &str) -> ProgressGoal<'_> {
        match self {
            Self::StalledSyncAll => ProgressGoal::Recovery,
            Self::SlowSync if buffer == TestedBuffer::Cluster => {
                ProgressGoal::Handover { from: victim }
            }
            Self::SlowSync | Self::SlowCpu => ProgressGoal::Service,
            Self::SlowCpuAll => ProgressGoal::Continuity {
                wait_ms_max: DEADLINE_MS,
            },
            // A request takes only a few syncs and round trips.
            _ => ProgressGoal::Continuity { wait_ms_max: 5000 },
        }
    }
}
