//! The lookups that an evaluator has in progress. They continue while it passes messages on.

use std::{
    collections::HashSet,
    ops::Range,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use hermod_sdk::{ConnectorError, LookupResult, Text, fingerprint};
use tokio::{
    task::JoinSet,
    time::{Instant, timeout_at},
};

use crate::{
    graph::{CompiledGraph, LookupObserver, LookupResults, MissingLookupKey},
    observe::status::WorkflowStatusReporter,
    primitives::{panics, retry_log::RetryLog, stop::StopReason},
};

/// How long a message that has its results waits for those of the following messages.
const LINGER: Duration = Duration::from_millis(250);

/// Missing keys, grouped by step.
type KeysByStep = [(usize, Vec<MissingLookupKey>)];

pub(super) struct LookupFetches {
    tasks: JoinSet<Result<FetchedKeys, StopReason>>,
    /// The step and key of each result that is awaited.
    pending: HashSet<(usize, Box<[u8]>)>,
    status: Arc<FetchStatus>,
    /// Results are fetched and kept for these messages, which have one graph version.
    pub(super) seqs: Range<u64>,
}

struct FetchedKeys {
    step: usize,
    keys: Vec<MissingLookupKey>,
    results: Vec<LookupResult>,
}

impl LookupFetches {
    pub(super) fn new(status: WorkflowStatusReporter, workflow: Text) -> Self {
        Self {
            tasks: JoinSet::new(),
            pending: HashSet::new(),
            status: Arc::new(FetchStatus {
                reporter: status,
                workflow,
                retry_log: RetryLog::default(),
                failing: Mutex::new(0),
            }),
            seqs: 0..0,
        }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.pending.is_empty()
    }

    /// Cancels all requests.
    pub(super) fn clear(&mut self) {
        if !self.is_idle() {
            self.tasks = JoinSet::new();
            self.pending.clear();
        }
        self.seqs = 0..0;
    }

    pub(super) fn has_requested(&self, keys: &KeysByStep) -> bool {
        ids_of(keys).all(|id| self.pending.contains(&id))
    }

    /// Requests the keys that have not been requested yet.
    pub(super) fn request(
        &mut self,
        graph: &CompiledGraph,
        step: usize,
        mut keys: Vec<MissingLookupKey>,
    ) -> Result<(), StopReason> {
        let Some(lookup) = graph.lookup(step) else {
            return Ok(());
        };
        let id = &graph.steps()[step].id;
        let source = lookup.source();
        let client = lookup.client().map_err(|reason| {
            StopReason::failed(format!(
                "step `{id}` cannot query source `{source}`: {reason}"
            ))
        })?;
        let context = Text::from(format!(
            "step `{id}` cannot get a response from source `{source}`"
        ));
        let component = Text::from(format!("the lookup in step `{id}`"));

        keys.retain(|missing| self.pending.insert((step, missing.key.clone())));
        for keys in keys.chunks(client.keys_per_request()) {
            let keys = keys.to_vec();
            let client = client.clone();
            let source = source.clone();
            let component = component.clone();
            let mut observer = FetchObserver {
                status: self.status.clone(),
                context: context.clone(),
                has_failed: false,
            };

            let fetch = Box::pin(async move {
                let values: Vec<_> = keys.iter().map(|missing| missing.values.clone()).collect();
                let found = client
                    .find(fingerprint(&keys[0].key), &values, &mut observer)
                    .await;
                let results = found.map_err(|error| {
                    StopReason::failed(format!("{}: {}", observer.context, error.report()))
                })?;
                if results.len() != keys.len() {
                    return Err(StopReason::failed(format!(
                        "source `{source}` returned {} results for {} keys",
                        results.len(),
                        keys.len()
                    )));
                }
                Ok(FetchedKeys {
                    step,
                    keys,
                    results,
                })
            });
            self.tasks
                .spawn(async move { panics::supervise(&component, fetch).await });
        }
        Ok(())
    }

    /// Stores results as they arrive, until the `needed` ones are there and the others are too, or
    /// have had their time.
    pub(super) async fn wait_for(
        &mut self,
        needed: &KeysByStep,
        graph: &CompiledGraph,
        results: &mut LookupResults,
    ) -> Result<(), StopReason> {
        let mut needed: HashSet<_> = ids_of(needed).collect();
        let deadline = Instant::now() + LINGER;
        loop {
            let joined = if needed.is_empty() {
                timeout_at(deadline, self.tasks.join_next())
                    .await
                    .ok()
                    .flatten()
            } else {
                self.tasks.join_next().await
            };
            let Some(joined) = joined else { return Ok(()) };

            let fetched = joined.map_err(|_| StopReason::Cancelled)??;
            for (missing, result) in fetched.keys.into_iter().zip(fetched.results) {
                let id = (fetched.step, missing.key.clone());
                self.pending.remove(&id);
                needed.remove(&id);
                if let Some(lookup) = graph.lookup(fetched.step) {
                    lookup.store_result(fetched.step, missing, result, results);
                }
            }
        }
    }
}

fn ids_of(keys: &KeysByStep) -> impl Iterator<Item = (usize, Box<[u8]>)> {
    keys.iter()
        .flat_map(|(step, keys)| keys.iter().map(move |missing| (*step, missing.key.clone())))
}

/// Shows a failure in the workflow's status for as long as any request is being retried.
struct FetchStatus {
    reporter: WorkflowStatusReporter,
    workflow: Text,
    retry_log: RetryLog,
    failing: Mutex<usize>,
}

/// Reports the failures of one request.
struct FetchObserver {
    status: Arc<FetchStatus>,
    context: Text,
    has_failed: bool,
}

impl LookupObserver for FetchObserver {
    fn on_failure(&mut self, error: &ConnectorError) {
        let status = &self.status;
        let reason = format!("{} yet: {}", self.context, error.report());
        if let Some(attempts) = status.retry_log.record(&reason) {
            tracing::warn!(workflow = %status.workflow, kind = error.kind_name(), attempts, reason, "dependency unavailable; retrying");
        }

        let mut failing = status
            .failing
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        *failing += usize::from(!self.has_failed);
        self.has_failed = true;
        status.reporter.set_passing_reason(Some(reason));
    }
}

impl Drop for FetchObserver {
    fn drop(&mut self) {
        if self.has_failed {
            let mut failing = self
                .status
                .failing
                .lock()
                .unwrap_or_else(PoisonError::into_inner);
            *failing -= 1;
            if *failing == 0 {
                self.status.reporter.set_passing_reason(None);
            }
        }
    }
}
