//! The health of a workflow, by which lists are filtered and sorted.
//!
//! The UI derives the same health from live statuses. Both are tested against
//! `ui/src/status/health-cases.json`.

use crate::platform::{ConnectorOutageStatus, WorkflowState, extended::ExtendedWorkflowStatus};

/// A status older than this says nothing about the present.
const STALE_MS: u64 = 10_000;

/// An outage shorter than this may be transient.
const RETRY_MS: u64 = 5_000;

/// A workflow's health, ordered with the most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum WorkflowHealth {
    Failed,
    Stalled,
    Diverged,
    Unknown,
    Retrying,
    Waiting,
    /// It would be running or completed, but it has open dead letters, or its latest version cannot start.
    Degraded,
    Starting,
    /// It is running, whether or not messages arrive.
    Running,
    Completed,
    Stopped,
}

impl WorkflowHealth {
    /// Determines the health. `is_active` says whether the workflow should be running.
    pub(super) fn of(
        is_active: bool,
        status: Option<&ExtendedWorkflowStatus>,
        now_ms: u64,
    ) -> Self {
        let not_running = if is_active {
            Self::Waiting
        } else {
            Self::Stopped
        };
        let Some(status) = status else {
            return not_running;
        };

        let is_stale = now_ms.saturating_sub(status.at_ms) > STALE_MS;
        let health = match status.state {
            WorkflowState::Failed => Self::Failed,
            WorkflowState::Stopped => not_running,
            WorkflowState::Completed => Self::Completed,
            WorkflowState::Unknown => Self::Unknown,
            _ if is_stale => Self::Unknown,
            WorkflowState::Waiting => Self::Waiting,
            WorkflowState::Probing | WorkflowState::Running | WorkflowState::Draining => {
                Self::of_started(status, now_ms)
            }
        };

        match health {
            Self::Running | Self::Completed if has_diverged(status) => Self::Diverged,
            Self::Running | Self::Completed if has_dead_letters(status) => Self::Degraded,
            Self::Running | Self::Starting if has_pending_version(status) => Self::Degraded,
            _ => health,
        }
    }

    fn of_started(status: &ExtendedWorkflowStatus, now_ms: u64) -> Self {
        let of_outage = |outage: &ConnectorOutageStatus| {
            if now_ms.saturating_sub(outage.blocked_since_ms) < RETRY_MS {
                Self::Retrying
            } else {
                Self::Stalled
            }
        };

        let sinks = &status.sinks;
        let latest_sink_outage = sinks
            .iter()
            .filter_map(|sink| sink.trouble.as_ref())
            .max_by_key(|outage| outage.blocked_since_ms);
        if let Some(outage) = latest_sink_outage
            && sinks.iter().all(|sink| sink.trouble.is_some())
        {
            return of_outage(outage);
        }
        if let Some(source) = &status.source
            && let Some(outage) = &source.trouble
        {
            return of_outage(outage);
        }
        if latest_sink_outage.is_some() {
            return Self::Retrying;
        }

        let has_reason = status.reason.is_some();
        match status.state {
            WorkflowState::Probing if has_reason => Self::Retrying,
            WorkflowState::Probing | WorkflowState::Draining => Self::Starting,
            // A running workflow with a reason is waiting for disk space.
            _ if has_reason || sinks.iter().any(|sink| sink.more.paused) => Self::Waiting,
            _ => Self::Running,
        }
    }

    /// Returns whether a user should look at the workflow. Dead letters and diverged tables count
    /// even while it is stopped.
    pub(super) fn needs_attention(self, status: Option<&ExtendedWorkflowStatus>) -> bool {
        self <= Self::Degraded
            || status.is_some_and(|status| {
                has_dead_letters(status) || has_diverged(status) || status.is_behind()
            })
    }

    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Failed => "failed",
            Self::Stalled => "stalled",
            Self::Diverged => "diverged",
            Self::Unknown => "unknown",
            Self::Retrying => "retrying",
            Self::Waiting => "waiting",
            Self::Degraded => "degraded",
            Self::Starting => "starting",
            Self::Running => "running",
            Self::Completed => "completed",
            Self::Stopped => "stopped",
        }
    }
}

fn has_dead_letters(status: &ExtendedWorkflowStatus) -> bool {
    status.dead_letters.is_some_and(|count| count > 0)
}

fn has_pending_version(status: &ExtendedWorkflowStatus) -> bool {
    let source = status.source.as_ref();
    source.is_some_and(|source| source.more.pending_version.is_some())
}

fn has_diverged(status: &ExtendedWorkflowStatus) -> bool {
    let source = status.source.as_ref();
    let tables = source.and_then(|source| source.more.tables.as_ref());
    tables.is_some_and(|tables| tables.diverged > 0) || status.open_target_losses().next().is_some()
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;

    use super::*;

    #[derive(Deserialize)]
    struct HealthCase {
        name: String,
        active: bool,
        now_ms: u64,
        status: Option<ExtendedWorkflowStatus>,
        health: String,
        attention: bool,
    }

    #[test]
    fn health_agrees_with_the_ui() {
        let json = include_str!("../../../../ui/src/status/health-cases.json");
        let cases: Vec<HealthCase> = serde_json::from_str(json).unwrap();

        for case in cases {
            let status = case.status.as_ref();
            let health = WorkflowHealth::of(case.active, status, case.now_ms);
            assert_eq!(
                (health.as_str(), health.needs_attention(status)),
                (&*case.health, case.attention),
                "{}",
                case.name
            );
        }
    }
}
