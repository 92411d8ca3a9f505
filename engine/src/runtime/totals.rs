//! Monotonic counters of a workflow run.

use prometheus::IntCounter;

use super::pipeline::Workflow;
use crate::observe::metrics::EngineMetrics;

/// Cumulative counters of a workflow. The difference between two readings is the activity in
/// between.
#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct WorkflowTotals {
    /// Messages ingested since the start of the run.
    pub taken: u64,
    /// Messages dead-lettered since the start of the run.
    pub dead_letters: u64,
    /// Source, step and sink failures since the start of the process.
    pub errors: u64,
    /// Total seconds from ingest to sink confirmation for the oldest message of each batch, since
    /// the start of the process.
    pub latency_seconds: f64,
    /// Number of batches included in `latency_seconds`.
    pub batches: u64,
    /// For each sink, in status order: messages delivered since the start of the run, and failed
    /// writes since the start of the process.
    pub sinks: Vec<(u64, u64)>,
    /// Messages that the sources have produced since the start of the run, without table events.
    pub read_records: u64,
    /// For each sink, in status order: messages delivered since the start of the run, without table
    /// events.
    pub delivered_records: Vec<u64>,
    /// Messages that were filtered out and reached no sink, since the start of the process.
    pub filtered: u64,
}

impl Workflow {
    /// Returns the workflow's cumulative counters.
    pub fn totals(&self, _metrics: &EngineMetrics) -> WorkflowTotals {
        let (first_seq, first_dead_letter) = self.start_seqs();
        let series = self.series();
        let sinks = series
            .write_errors
            .iter()
            .zip(self.delivered())
            .map(|(errors, delivered)| (delivered, errors.get()));
        let dead_letters = self.dead_letters();
        let next_dead_letter = dead_letters.map_or(0, |dead_letters| dead_letters.bounds().1);
        let (read_records, delivered_records) = self.record_counts();
        WorkflowTotals {
            taken: self.next_seq().saturating_sub(first_seq),
            dead_letters: next_dead_letter.saturating_sub(first_dead_letter),
            errors: series.errors.iter().map(IntCounter::get).sum(),
            latency_seconds: series.duration.get_sample_sum(),
            batches: series.duration.get_sample_count(),
            sinks: sinks.collect(),
            read_records,
            delivered_records,
            filtered: series.filtered.get(),
        }
    }
}
