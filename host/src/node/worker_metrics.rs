//! Metrics of the worker's reconciliation loop, which starts and stops workflows to match the
//! desired state.

use prometheus::{HistogramOpts, HistogramVec, IntCounterVec, IntGaugeVec, Opts, Registry};

/// Histogram buckets for the duration of a reconciliation cycle, in seconds.
const DURATION_BUCKETS: [f64; 8] = [0.001, 0.01, 0.05, 0.1, 0.5, 1.0, 5.0, 30.0];

/// Metrics of this process's worker.
pub struct WorkerMetrics {
    duration: HistogramVec,
    errors: IntCounterVec,
    failed: IntGaugeVec,
    stranded: IntGaugeVec,
    worker: String,
}

impl WorkerMetrics {
    /// Creates and registers the metrics, initialized to 0.
    pub fn register(registry: &Registry, worker: &str) -> prometheus::Result<Self> {
        let duration = HistogramOpts::new(
            "hermod_worker_sync_duration_seconds",
            "Time taken to start the workflows that should be running",
        );
        let duration =
            HistogramVec::new(duration.buckets(DURATION_BUCKETS.to_vec()), &["worker_id"])?;
        let errors = Opts::new(
            "hermod_worker_sync_errors_total",
            "Workflows that could not be started",
        );
        let errors = IntCounterVec::new(errors, &["worker_id"])?;
        let failed = Opts::new(
            "hermod_worker_failed_workflows",
            "Failed workflows that are waiting to be restarted",
        );
        let failed = IntGaugeVec::new(failed, &["worker_id"])?;
        let stranded = Opts::new(
            "hermod_stranded_messages",
            "Acknowledged messages in orphaned backlogs anywhere in the cluster, as last reported",
        );
        let stranded = IntGaugeVec::new(stranded, &["workflow_id"])?;
        registry.register(Box::new(stranded.clone()))?;
        registry.register(Box::new(duration.clone()))?;
        registry.register(Box::new(errors.clone()))?;
        registry.register(Box::new(failed.clone()))?;
        duration.with_label_values(&[worker]);
        errors.with_label_values(&[worker]);
        failed.with_label_values(&[worker]);
        Ok(Self {
            duration,
            errors,
            failed,
            stranded,
            worker: worker.to_owned(),
        })
    }

    /// Times a cycle until the returned timer is dropped.
    pub fn cycle(&self) -> prometheus::HistogramTimer {
        self.duration
            .with_label_values(&[&*self.worker])
            .start_timer()
    }

    /// Returns the histogram of cycle durations, by worker.
    pub fn durations(&self) -> HistogramVec {
        self.duration.clone()
    }

    /// Returns the counter of workflows that could not be started, by worker.
    pub fn errors(&self) -> IntCounterVec {
        self.errors.clone()
    }

    /// Returns the gauge of messages in orphaned backlogs, by workflow.
    pub fn stranded(&self) -> IntGaugeVec {
        self.stranded.clone()
    }

    /// Returns the gauge of failed workflows, by worker.
    pub fn failed(&self) -> IntGaugeVec {
        self.failed.clone()
    }
}
