//! Connection tests for a workflow's source and sinks before they start.
//!
//! All connectors are probed concurrently, each until it responds. A sink starts as soon as it
//! responds. The source is read once it and at least one sink respond, so an unreachable sink does
//! not block the others.

use std::{collections::BTreeMap, future::Future, sync::Arc, time::Duration};

use hermod_sdk::{ConnectorError, ErrorPolicy, SinkFactory, SourceFactory, Text};
use tokio::{sync::watch, time::Instant};

use crate::{
    observe::fault::Fault,
    observe::status::WorkflowStatusReporter,
    primitives::{backoff::Backoff, retry_log::RetryLog},
};

/// Timeout of a single probe.
const PROBE_TIMEOUT: Duration = Duration::from_secs(10);

/// The startup probes of one workflow.
#[derive(Clone)]
pub(crate) struct StartupProbes {
    workflow: Text,
    status: WorkflowStatusReporter,
    drain: watch::Receiver<Option<Instant>>,
    results: Arc<watch::Sender<StartupProbeResults>>,
}

/// The connectors that have responded so far.
#[derive(Clone, Debug, Default)]
struct StartupProbeResults {
    is_source_ready: bool,
    ready_sinks: usize,
    // Last error of each connector that has not responded yet.
    failures: BTreeMap<String, Fault>,
}

/// The connector being probed.
#[derive(Clone, Copy)]
enum StartupProbeTarget<'a> {
    Source(&'a str),
    Sink(usize, &'a str),
}

impl StartupProbes {
    /// Creates the probes. They give up when `drain` requests a shutdown.
    pub(crate) fn new(
        workflow: Text,
        status: WorkflowStatusReporter,
        drain: watch::Receiver<Option<Instant>>,
    ) -> Self {
        Self {
            workflow,
            status,
            drain,
            results: Arc::new(watch::Sender::new(StartupProbeResults::default())),
        }
    }

    /// Waits until the source and at least one sink respond. Returns `false` if stopped.
    pub(crate) async fn wait_for_source(&self, id: &str, source: &dyn SourceFactory) -> bool {
        let probe = || async {
            match source.probe().await {
                // Retrying cannot help. Opening the source at its position either succeeds or
                // reports the actual error.
                Err(error) if error.kind().policy() == ErrorPolicy::Stop => Ok(()),
                result => result,
            }
        };
        self.probe_until_ok(StartupProbeTarget::Source(id), probe)
            .await
            && self.wait_until(|results| results.ready_sinks > 0).await
    }

    /// Waits until a sink responds. Returns `false` if stopped.
    pub(crate) async fn wait_for_sink(
        &self,
        index: usize,
        id: &str,
        sink: &dyn SinkFactory,
    ) -> bool {
        self.probe_until_ok(StartupProbeTarget::Sink(index, id), || sink.probe())
            .await
    }

    /// Waits until `sinks` sinks respond, and the source too if `source` is set. Returns `false` if
    /// stopped.
    pub(crate) async fn wait_until_ready(&self, source: bool, sinks: usize) -> bool {
        self.wait_until(|results| {
            results.ready_sinks >= sinks && (results.is_source_ready || !source)
        })
        .await
    }

    async fn wait_until(&self, is_ready: impl Fn(&StartupProbeResults) -> bool) -> bool {
        let mut results = self.results.subscribe();
        tokio::select! {
            result = results.wait_for(is_ready) => result.is_ok(),
            () = drain_requested(self.drain.clone()) => false,
        }
    }

    async fn probe_until_ok<F>(&self, target: StartupProbeTarget<'_>, probe: impl Fn() -> F) -> bool
    where
        F: Future<Output = Result<(), ConnectorError>>,
    {
        let mut backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(15));
        let retry_log = RetryLog::default();
        loop {
            // A concurrent stop waits for the result, so that a reachable sink still receives the
            // buffered messages.
            let result = with_timeout(probe()).await;
            self.record(target, result.as_ref().err().map(Fault::from), &retry_log);
            let Err(error) = result else {
                return true;
            };

            let requested = error.retry_after().unwrap_or_default();
            tokio::select! {
                () = tokio::time::sleep(backoff.next_delay().max(requested)) => {}
                () = drain_requested(self.drain.clone()) => return false,
            }
        }
    }

    /// Publishes a probe result in the workflow status.
    fn record(&self, target: StartupProbeTarget<'_>, failure: Option<Fault>, retry_log: &RetryLog) {
        let name = match target {
            StartupProbeTarget::Source(id) => format!("source `{id}`"),
            StartupProbeTarget::Sink(_, id) => format!("sink `{id}`"),
        };

        // The status comes first, so that whoever reacts to the log line finds the failure there.
        match target {
            StartupProbeTarget::Source(_) => self.status.set_source_error(failure.clone()),
            StartupProbeTarget::Sink(index, _) => {
                self.status.set_sink_error(index, failure.clone());
            }
        }
        let failure = failure.map(|failure| failure.within(&name));
        if let Some(failure) = &failure
            && let Some(attempts) = retry_log.record(&failure.text)
        {
            tracing::warn!(
                name: "connection test failed",
                workflow = %self.workflow, kind = failure.kind_name(), attempts,
                error = failure.text, cause = failure.cause.name(),
                "connection test failed; retrying"
            );
        }

        let mut reason = None;
        self.results.send_modify(|results| {
            match (failure, target) {
                (Some(failure), _) => drop(results.failures.insert(name, failure)),
                (None, StartupProbeTarget::Source(_)) => {
                    results.is_source_ready = true;
                    results.failures.remove(&name);
                }
                (None, StartupProbeTarget::Sink(..)) => {
                    results.ready_sinks += 1;
                    results.failures.remove(&name);
                }
            }
            reason = results
                .failures
                .values()
                .cloned()
                .reduce(|mut first, next| {
                    first.text += &format!("; {}", next.text);
                    first
                });
        });
        self.status.set_probing_reason(reason);
    }
}

/// Waits until a drain is requested.
pub(crate) async fn drain_requested(mut drain: watch::Receiver<Option<Instant>>) {
    // The sender lives as long as the workflow, so the wait cannot fail.
    let _closed = drain.wait_for(Option::is_some).await.is_err();
}

async fn with_timeout(
    probe: impl Future<Output = Result<(), ConnectorError>>,
) -> Result<(), ConnectorError> {
    let result = tokio::time::timeout(PROBE_TIMEOUT, probe).await;
    result.unwrap_or_else(|_| {
        let message = format!("no response within {} s", PROBE_TIMEOUT.as_secs());
        Err(ConnectorError::new(
            hermod_sdk::ErrorKind::Unavailable,
            message,
        ))
    })
}

#[cfg(test)]
mod tests {
    use std::{cell::Cell, future::ready};

    use hermod_sdk::ErrorKind;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn throttled_probe_waits_as_long_as_the_service_asks() {
        let (_drain, draining) = watch::channel(None);
        let probes = StartupProbes::new("w".into(), WorkflowStatusReporter::new(0), draining);
        let wait = Duration::from_millis(4500);
        let error = ConnectorError::new(ErrorKind::Throttled, "slow down").with_retry_after(wait);
        let result = Cell::new(Err(error));
        let started = Instant::now();

        let probing = probes.probe_until_ok(StartupProbeTarget::Source("s"), || {
            ready(result.replace(Ok(())))
        });

        assert!(probing.await);
        assert!(started.elapsed() >= wait);
    }
}
