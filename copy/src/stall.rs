//! Ends a copy on a failure that the engine would retry forever.

use std::time::{Duration, Instant};

use hermod_engine::Workflow;
use hermod_host::{
    error::CommandError,
    single_workflow::{SingleWorkflowNode, is_being_copied},
};

use super::{endpoint::CopyEndpoint, error::failed, request::CopyRequest};

/// How long a copy may fail without progress before it gives up.
pub(crate) const OUTAGE_MAX: Duration = Duration::from_mins(1);

/// The same for an error that is unlikely to pass, such as a missing privilege or a closed pipe.
const PERSISTENT_ERROR_MAX: Duration = Duration::from_secs(2);

/// A source that fails this often is reachable, since the retries of an outage soon slow down.
const SOURCE_FAILURES_MAX: u64 = 20;

/// Watches for failures since the last progress.
#[derive(Default)]
pub(crate) struct StallWatch {
    /// When the first of them was seen.
    failing_since: Option<Instant>,
    /// Number of the source's failures in this run before that, and at the last check.
    earlier_failures: u64,
    seen_failures: u64,
    /// The most tables that have been finished. One without rows is progress too.
    finished_tables: usize,
}

impl StallWatch {
    pub(crate) fn check(
        &mut self,
        node: &SingleWorkflowNode,
        request: &CopyRequest,
    ) -> Result<(), CommandError> {
        let finished = node
            .workflow
            .tables()
            .iter()
            .filter(|table| !is_being_copied(table))
            .count();
        if finished > self.finished_tables
            || self
                .failing_since
                .is_none_or(|since| node.monitor.idle_time() < since.elapsed())
        {
            self.finished_tables = self.finished_tables.max(finished);
            self.failing_since = None;
            self.earlier_failures = self.seen_failures;
        }

        for (cause, patience) in self.failures(&node.workflow, request) {
            if self
                .failing_since
                .get_or_insert_with(Instant::now)
                .elapsed()
                >= patience
            {
                return Err(failed(cause));
            }
        }
        Ok(())
    }

    /// Returns the present failures, each with the time for which it is tolerated.
    fn failures(&mut self, workflow: &Workflow, request: &CopyRequest) -> Vec<(String, Duration)> {
        let CopyRequest { from, to, .. } = request;
        let mut status = workflow.status();
        let mut failures = Vec::new();

        if let Some(error) = status.sinks.pop().and_then(|sink| sink.trouble) {
            let kind = workflow.sink_error_kinds().pop().flatten();
            failures.push((cannot_use(to, &error.reason), patience(to, kind)));
        }
        if let Some(error) = status.source.trouble {
            failures.push((
                cannot_use(from, &error.reason),
                patience(from, workflow.source_error_kind()),
            ));
        }

        // A source that opens and then fails has no error most of the time.
        if let Some(error) = workflow
            .source_failures()
            .filter(|error| error.failures > self.seen_failures)
        {
            self.seen_failures = error.failures;
            let is_persistent = error.failures - self.earlier_failures >= SOURCE_FAILURES_MAX;
            let patience = if is_persistent {
                PERSISTENT_ERROR_MAX
            } else {
                OUTAGE_MAX
            };
            failures.push((cannot_use(from, &error.reason), patience));
        }

        // With rows in the buffer, the source may only be waiting for a slow target (I14).
        if status.buffered == 0 {
            failures.extend(status.reason.map(|reason| (reason, OUTAGE_MAX)));
        }
        failures
    }
}

fn cannot_use(endpoint: &CopyEndpoint, reason: &str) -> String {
    format!("cannot use `{endpoint}`: {reason}")
}

fn patience(endpoint: &CopyEndpoint, kind: Option<&str>) -> Duration {
    if !endpoint.is_database() || matches!(kind, Some("auth" | "misconfigured")) {
        PERSISTENT_ERROR_MAX
    } else {
        OUTAGE_MAX
    }
}
