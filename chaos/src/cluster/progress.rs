//! Judges whether a cluster made progress while it was slow (I14).

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use serde::Serialize;

use super::history::Micros;

#[cfg(test)]
mod tests;

/// The longest that a handover, a recovery or any pause may take.
pub(super) const DEADLINE_MS: u64 = 15_000;

/// What the cluster must achieve. Each goal includes [`Self::Recovery`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ProgressGoal<'a> {
    /// All workflows run again soon after the fault.
    Recovery,
    /// Messages are accepted and delivered during the fault, on any node.
    Service,
    /// Service, with the workflows leaving the slow node and staying away.
    Handover { from: &'a str },
    /// Service, with no restart and no failed request, and with a limit on the senders' wait.
    Continuity { wait_ms_max: u64 },
}

/// One run of a workflow. A restart changes at least one field.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct WorkflowRun {
    pub(super) node: String,
    pub(super) epoch: u64,
    pub(super) since_ms: u64,
}

/// One observation of a workflow.
#[derive(Clone, Debug)]
pub(super) struct WorkflowSample {
    pub(super) at: Micros,
    /// `None` if the workflow is not running, or if its status could not be read.
    pub(super) run: Option<WorkflowRun>,
    /// Rows in the sink's table.
    pub(super) rows: u64,
}

/// One request of a sender.
#[derive(Clone, Copy, Debug)]
pub(super) struct PushAttempt {
    pub(super) started_at: Micros,
    pub(super) ended_at: Micros,
    /// The HTTP status, or 0 if there was no response.
    pub(super) status: u16,
}

/// What was observed from just before a fault until the recovery.
#[derive(Debug, Default)]
pub(super) struct ProgressHistory {
    pub(super) injected_at: Micros,
    pub(super) cleared_at: Micros,
    /// The samples of each workflow, oldest first.
    pub(super) workflows: BTreeMap<&'static str, Vec<WorkflowSample>>,
    pub(super) attempts: Vec<PushAttempt>,
}

/// The progress of a cluster during one round of slowness.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct ProgressReport {
    /// The name of the fault.
    pub fault: &'static str,
    /// Names of the fields that miss the fault's goal.
    pub violations: Vec<&'static str>,
    /// How often a workflow was seen to have restarted or moved.
    pub restarts: u64,
    /// Requests that got a 200.
    pub accepted: u64,
    /// The other requests by HTTP status. Status 0 means no response.
    pub failed_requests: BTreeMap<u16, u64>,
    /// The slowest request or the longest time without a 200 during the fault, whichever is longer.
    pub longest_wait_ms: u64,
    /// Longest time during the fault in which one workflow delivered nothing.
    pub delivery_gap_ms: u64,
    /// Time from the fault until all workflows had left the slow node for good and a message was
    /// accepted. `None` if that did not happen during the fault, or was not required.
    pub handover_ms: Option<u64>,
    /// Time from the end of the fault until all workflows were in their final run and delivering,
    /// and a message was accepted. `None` if that did not happen.
    pub recovery_ms: Option<u64>,
}

impl ProgressHistory {
    pub(super) fn judge(&self, fault: &'static str, goal: ProgressGoal<'_>) -> ProgressReport {
        let mut responses = BTreeMap::new();
        for attempt in &self.attempts {
            *responses.entry(attempt.status).or_default() += 1;
        }

        let mut report = ProgressReport {
            fault,
            violations: Vec::new(),
            restarts: self.restarts(),
            accepted: responses.remove(&200).unwrap_or(0),
            failed_requests: responses,
            longest_wait_ms: self.longest_wait() / 1000,
            delivery_gap_ms: self.delivery_gap() / 1000,
            handover_ms: match goal {
                ProgressGoal::Handover { from } => self.handover(from).map(|time| time / 1000),
                _ => None,
            },
            recovery_ms: self.recovered_at().map(|at| (at - self.cleared_at) / 1000),
        };
        report.violations = report.misses(goal);
        report
    }

    /// Returns when the cluster had recovered. A run that ended again does not count.
    pub(super) fn recovered_at(&self) -> Option<Micros> {
        let mut running_at = self.cleared_at;
        let mut delivering_at = self.cleared_at;
        for samples in self.workflows.values() {
            let final_run = samples.last()?.run.as_ref()?;
            let mut later = samples.iter().filter(|sample| sample.at >= self.cleared_at);
            let running = later.find(|sample| sample.run.as_ref() == Some(final_run))?;
            let delivering = later.find(|sample| sample.rows > running.rows)?;

            running_at = running_at.max(running.at);
            delivering_at = delivering_at.max(delivering.at);
        }
        Some(self.first_accepted_after(running_at)?.max(delivering_at))
    }

    fn handover(&self, slow_node: &str) -> Option<Micros> {
        let mut moved_at = self.injected_at;
        for samples in self.workflows.values() {
            let (first_elsewhere, _) = samples
                .iter()
                .rev()
                .filter(|sample| sample.at < self.cleared_at)
                .filter_map(|sample| Some((sample.at, sample.run.as_ref()?)))
                .take_while(|(_, run)| run.node != slow_node)
                .last()?;
            moved_at = moved_at.max(first_elsewhere);
        }

        let accepted_at = self.first_accepted_after(moved_at)?;
        (accepted_at <= self.cleared_at).then(|| accepted_at - self.injected_at)
    }

    fn restarts(&self) -> u64 {
        let per_workflow = self.workflows.values().map(|samples| {
            let runs: BTreeSet<_> = samples.iter().flat_map(|sample| &sample.run).collect();
            runs.len().saturating_sub(1) as u64
        });
        per_workflow.sum()
    }

    fn longest_wait(&self) -> Micros {
        let gap = self.longest_gap(self.accepted().map(|attempt| attempt.ended_at));
        self.attempts
            .iter()
            .map(|attempt| attempt.ended_at - attempt.started_at)
            .fold(gap, Micros::max)
    }

    fn delivery_gap(&self) -> Micros {
        let per_workflow = self.workflows.values().map(|samples| {
            let deliveries = samples
                .windows(2)
                .filter(|pair| pair[1].rows > pair[0].rows);
            self.longest_gap(deliveries.map(|pair| pair[1].at))
        });
        per_workflow.max().unwrap_or(0)
    }

    /// Returns the longest part of the fault that contains none of the events.
    fn longest_gap(&self, events: impl Iterator<Item = Micros>) -> Micros {
        let mut times: Vec<Micros> = events
            .filter(|at| (self.injected_at..self.cleared_at).contains(at))
            .chain([self.injected_at, self.cleared_at])
            .collect();
        times.sort_unstable();

        let gaps = times.windows(2).map(|pair| pair[1] - pair[0]);
        gaps.max().unwrap_or(0)
    }

    fn first_accepted_after(&self, time: Micros) -> Option<Micros> {
        self.accepted()
            .filter(|attempt| attempt.started_at >= time)
            .map(|attempt| attempt.ended_at)
            .min()
    }

    fn accepted(&self) -> impl Iterator<Item = &PushAttempt> {
        self.attempts.iter().filter(|attempt| attempt.status == 200)
    }
}

impl ProgressReport {
    fn misses(&self, goal: ProgressGoal<'_>) -> Vec<&'static str> {
        let is_late = |time: Option<u64>| time.is_none_or(|ms| ms > DEADLINE_MS);

        let mut checks = match goal {
            ProgressGoal::Recovery | ProgressGoal::Service => Vec::new(),
            ProgressGoal::Handover { .. } => vec![("handover_ms", is_late(self.handover_ms))],
            ProgressGoal::Continuity { .. } => vec![
                ("restarts", self.restarts > 0),
                ("failed_requests", !self.failed_requests.is_empty()),
            ],
        };
        if goal != ProgressGoal::Recovery {
            let wait_ms_max = match goal {
                ProgressGoal::Continuity { wait_ms_max } => wait_ms_max,
                _ => DEADLINE_MS,
            };
            checks.push(("longest_wait_ms", self.longest_wait_ms > wait_ms_max));
            checks.push(("delivery_gap_ms", self.delivery_gap_ms > DEADLINE_MS));
        }
        checks.push(("recovery_ms", is_late(self.recovery_ms)));

        checks
            .into_iter()
            .filter_map(|(name, is_missed)| is_missed.then_some(name))
            .collect()
    }
}

impl fmt::Display for ProgressReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}: {} restarts; {} accepted, other responses {:?}; senders waited up to {} ms; \
             delivery paused up to {} ms",
            self.fault,
            self.restarts,
            self.accepted,
            self.failed_requests,
            self.longest_wait_ms,
            self.delivery_gap_ms,
        )?;
        if let Some(ms) = self.handover_ms {
            write!(f, "; accepted on another node after {ms} ms")?;
        }
        if let Some(ms) = self.recovery_ms {
            write!(f, "; all running {ms} ms after the fault")?;
        }
        if !self.violations.is_empty() {
            write!(f, "; VIOLATED: {}", self.violations.join(", "))?;
        }
        Ok(())
    }
}
