//! The series from which a run's totals are read.

use prometheus::{Histogram, IntCounter};

use super::metrics::EngineMetrics;
use crate::plan::ExecutionPlan;

/// Handles to a run's series. Looking one up by its labels would create it again after its workflow
/// has been deleted.
pub(crate) struct RunSeries {
    /// Failures of each stage.
    pub(crate) errors: [IntCounter; 3],
    pub(crate) duration: Histogram,
    pub(crate) filtered: IntCounter,
    /// Failed writes of each sink.
    pub(crate) write_errors: Vec<IntCounter>,
}

impl RunSeries {
    pub(crate) fn new(metrics: &EngineMetrics, plan: &ExecutionPlan) -> Self {
        let workflow = &*plan.id;
        let source = &*plan.source.id;
        Self {
            errors: ["read", "transform", "sink"]
                .map(|stage| metrics.errors.with_label_values(&[workflow, source, stage])),
            duration: metrics.duration.with_label_values(&[workflow]),
            filtered: metrics.filtered.with_label_values(&[workflow]),
            write_errors: plan
                .sinks
                .iter()
                .map(|sink| {
                    metrics
                        .sink_write_errors
                        .with_label_values(&[workflow, &*sink.id])
                })
                .collect(),
        }
    }
}
