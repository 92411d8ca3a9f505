//! The report of a chaos run.

use std::{collections::BTreeMap, time::Duration};

use serde::Serialize;

use super::{
    ClusterTestOptions, ProgressReport, TestedBuffer, key_order::KeyOrderVerdict,
    rounds::RoundMeasurements,
};

/// Maximum number of examples that a report lists per kind of violation.
pub(super) const MAX_LISTED_IDS: usize = 20;

/// Summary of a set of durations, in milliseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct DurationSummary {
    /// Number of samples.
    pub n: usize,
    /// Median.
    pub p50: u64,
    /// 99th percentile.
    pub p99: u64,
    /// Maximum.
    pub max: u64,
}

impl DurationSummary {
    /// Summarizes the samples using nearest-rank percentiles.
    pub(super) fn from_samples(mut durations: Vec<Duration>) -> Self {
        durations.sort_unstable();
        let percentile = |percent: usize| {
            let rank = (durations.len() * percent).div_ceil(100).max(1);
            durations
                .get(rank - 1)
                .map_or(0, |time| time.as_millis() as u64)
        };
        Self {
            n: durations.len(),
            p50: percentile(50),
            p99: percentile(99),
            max: percentile(100),
        }
    }
}

/// The counts and times of a run that apply to every buffer.
#[derive(Clone, Debug, Serialize)]
pub struct ChaosReport {
    /// The kind of fault that was injected.
    pub nemesis: &'static str,
    /// Number of rounds.
    pub rounds: u32,
    /// Distinct messages pushed.
    pub sent: u64,
    /// Pushed messages that got a 200 response.
    pub acknowledged: u64,
    /// Distinct pushed messages in the table.
    pub delivered: u64,
    /// Acknowledged or generated messages that are in neither their table nor the dead-letter
    /// queue.
    pub lost: u64,
    /// IDs of the first lost messages.
    pub lost_ids: Vec<String>,
    /// Number of dead letters.
    pub dead_lettered: u64,
    /// Duplicate rows of pushed messages.
    pub duplicated: u64,
    /// Duplicates of pushed or generated messages that sender retries do not explain.
    pub duplicated_by_platform: u64,
    /// IDs of the first unexplained duplicates.
    pub duplicated_ids: Vec<String>,
    /// Generated messages in the table.
    pub generated: u64,
    /// Rows written under a superseded epoch.
    pub stale_effects: u64,
    /// Messages that appear after a later message with the same key in the same stream.
    pub inversions: u64,
    /// Rows that match no sent message.
    pub strangers: u64,
    /// Acknowledged metadata writes.
    pub metadata_writes: u64,
    /// Metadata writes that were lost, duplicated, reordered, or applied despite being rejected.
    pub metadata_violations: u64,
    /// Descriptions of the first metadata violations.
    pub metadata_faults: Vec<String>,
    /// Reads that missed an acknowledged write. This is allowed, because reads are served locally.
    pub stale_reads: u64,
    /// Time from a fault to the end of the first successful write that started after it.
    pub api_back_ms: DurationSummary,
    /// Time from a fault on the owner to the end of the first acknowledged push that started after
    /// it, in rounds where the owner stayed down.
    pub workflow_back_ms: DurationSummary,
    /// The same, in rounds where the owner returned at once.
    pub workflow_restarted_ms: DurationSummary,
    /// Longest gap without a successful write, per round.
    pub api_gap_ms: DurationSummary,
    /// Longest gap without an acknowledged push, per round in which the owner was the victim and
    /// stayed down. This is the best measure of downtime, because an owner partitioned only from
    /// its peers keeps working until its lease expires.
    pub workflow_gap_ms: DurationSummary,
    /// Push response counts by HTTP status. Status 0 means no response.
    pub push_answers: BTreeMap<u16, u64>,
    /// Write response counts by HTTP status. Status 0 means no response.
    pub write_answers: BTreeMap<u16, u64>,
    /// Number of rounds by the victim's role.
    pub victims: BTreeMap<&'static str, u32>,
    /// Seed for all random choices.
    pub seed: u64,
    /// Duration of the run, in seconds.
    pub duration_s: u64,
}

impl ChaosReport {
    /// Returns whether the cluster upheld the guarantees of every buffer.
    pub fn holds(&self) -> bool {
        self.checks().iter().all(|(_, count)| *count == 0)
    }

    /// Returns the fields that must be 0.
    fn checks(&self) -> Vec<(&'static str, u64)> {
        vec![
            ("lost", self.lost),
            ("duplicated_by_platform", self.duplicated_by_platform),
            ("stale_effects", self.stale_effects),
            ("inversions", self.inversions),
            ("strangers", self.strangers),
            ("metadata_violations", self.metadata_violations),
        ]
    }
}

/// What the senders noticed of one kind of fault.
#[derive(Clone, Copy, Debug, Serialize)]
#[non_exhaustive]
pub struct FaultSummary {
    /// Longest time without a 200, per round.
    pub gap_ms: DurationSummary,
    /// Requests that got no 200 within ten seconds, including retries.
    pub failed_requests: u64,
}

/// The result of a run.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct ClusterTestReport {
    /// Names of the fields that should be 0 and are not, and `progress` if a round missed its goal.
    pub violations: Vec<&'static str>,
    /// The buffer of the workflows.
    pub buffer: TestedBuffer,
    /// Rows that were committed after a newer value of their key, by any owner.
    pub regressions: u64,
    /// IDs of the first such rows.
    pub regression_ids: Vec<String>,
    /// Keys whose final value is older than their last acknowledged one.
    pub stale_keys: u64,
    /// Descriptions of the first such keys.
    pub stale_key_values: Vec<String>,
    /// The remaining counts and times.
    #[serde(flatten)]
    pub totals: ChaosReport,
    /// Downtime by kind of fault.
    pub faults: BTreeMap<&'static str, FaultSummary>,
    /// Messages that the target lost by being restored, and got again.
    pub healed: u64,
    /// The progress during each round of slowness.
    pub progress: Vec<ProgressReport>,
    /// What the consumers have seen, if the run had any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub queue: Option<super::QueueReport>,
    /// What became of the workflows with default settings, if the run had any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub defaults: Option<super::DefaultsReport>,
}

impl ClusterTestReport {
    pub(super) fn new(
        options: &ClusterTestOptions,
        mut totals: ChaosReport,
        key_order: KeyOrderVerdict,
        measurements: RoundMeasurements,
    ) -> Self {
        let summarize = DurationSummary::from_samples;
        totals.api_back_ms = summarize(measurements.api_recovery);
        totals.workflow_back_ms = summarize(measurements.workflow_recovery);
        totals.workflow_restarted_ms = summarize(measurements.workflow_restarted);
        totals.api_gap_ms = summarize(measurements.api_gap);
        totals.workflow_gap_ms = summarize(measurements.workflow_gap);
        totals.victims = measurements.victims;
        let faults = measurements.by_fault.into_iter().map(|(name, measured)| {
            let summary = FaultSummary {
                gap_ms: summarize(measured.gaps),
                failed_requests: measured.failed_requests,
            };
            (name, summary)
        });
        let regressions = key_order.regressions.len() as u64;
        let stale_keys = key_order.stale_keys.len() as u64;
        let mut checks = totals.checks();
        let missed_goals = measurements
            .progress
            .iter()
            .flat_map(|round| &round.violations);
        checks.push(("progress", missed_goals.count() as u64));
        if options.is_strict() {
            checks.extend([
                ("duplicated", totals.duplicated),
                ("regressions", regressions),
                ("stale_keys", stale_keys),
            ]);
        }
        let failed_checks = checks.into_iter().filter(|(_, count)| *count > 0);
        let first = |examples: Vec<String>| examples.into_iter().take(MAX_LISTED_IDS).collect();
        let of_defaults = measurements
            .defaults
            .into_iter()
            .flat_map(super::DefaultsReport::violations);
        Self {
            violations: failed_checks
                .map(|(name, _)| name)
                .chain(of_defaults)
                .collect(),
            buffer: options.buffer,
            regressions,
            regression_ids: first(key_order.regressions),
            stale_keys,
            stale_key_values: first(key_order.stale_keys),
            totals,
            faults: faults.collect(),
            healed: measurements.healed,
            progress: measurements.progress,
            queue: None,
            defaults: measurements.defaults,
        }
    }

    /// Returns whether the cluster upheld its guarantees.
    pub fn holds(&self) -> bool {
        self.violations.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_use_nearest_rank() {
        let summary =
            DurationSummary::from_samples((1..=200).rev().map(Duration::from_millis).collect());
        assert_eq!(
            (summary.p50, summary.p99, summary.max, summary.n),
            (100, 198, 200, 200)
        );
        let single = DurationSummary::from_samples(vec![Duration::from_millis(7)]);
        assert_eq!((single.p50, single.p99, single.max), (7, 7, 7));
        assert_eq!(
            DurationSummary::from_samples(vec![]),
            DurationSummary::default()
        );
    }
}
