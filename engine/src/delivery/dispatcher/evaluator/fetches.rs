//! The lookups that an evaluator has in progress. They continue while it passes messages on.

use std::{
    collections::{HashMap, HashSet},
    ops::Range,
    sync::Arc,
    time::Duration,
};

use hermod_sdk::{ConnectorError, LookupResult, Text, fingerprint};
use tokio::{
    sync::watch,
    task::JoinSet,
    time::{Instant, timeout_at},
};

use crate::{
    graph::{CompiledGraph, LookupObserver, LookupResults, MissingLookupKey},
    observe::fault::Fault,
    observe::status::WorkflowStatusReporter,
    primitives::{panics, retry_log::RetryLog, stop::StopReason},
};

/// How long a message that has its results waits for those of the following messages.
const LINGER: Duration = Duration::from_millis(250);

/// How often the status says why a message is waiting. A shorter wait is routine.
const REPORT_INTERVAL: Duration = Duration::from_millis(500);

/// After this many of those intervals, a request counts as stuck even if it has not failed.
const STUCK_INTERVALS: u32 = 6;

/// A step, and one of its keys.
type KeyId = (usize, Box<[u8]>);

/// Missing keys, grouped by step.
pub(super) type KeysByStep = [(usize, Vec<MissingLookupKey>)];

#[derive(Default)]
pub(super) struct LookupFetches {
    tasks: JoinSet<Result<FetchedKeys, StopReason>>,
    /// Each awaited result, with the latest failure of its request.
    pending: HashMap<KeyId, watch::Receiver<Option<Fault>>>,
    retry_log: Arc<RetryLog>,
    /// Results are fetched and kept for these messages, which have one graph version.
    pub(super) seqs: Range<u64>,
}

struct FetchedKeys {
    step: usize,
    keys: Vec<MissingLookupKey>,
    results: Vec<LookupResult>,
}

impl LookupFetches {
    pub(super) fn is_idle(&self) -> bool {
        self.pending.is_empty()
    }

    /// Cancels all requests, and ends the range of messages.
    pub(super) fn clear(&mut self) {
        self.cancel();
        self.seqs = 0..0;
    }

    pub(super) fn cancel(&mut self) {
        if !self.is_idle() {
            self.tasks = JoinSet::new();
            self.pending.clear();
        }
    }

    pub(super) fn awaited_step(&self, keys: &KeysByStep) -> Option<usize> {
        ids_of(keys)
            .find(|id| self.pending.contains_key(id))
            .map(|(step, _)| step)
    }

    pub(super) fn has_requested(&self, keys: &KeysByStep) -> bool {
        ids_of(keys).all(|id| self.pending.contains_key(&id))
    }

    /// Requests the keys that have not been requested yet.
    pub(super) fn request(
        &mut self,
        workflow: &Text,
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

        let mut seen = HashSet::new();
        keys.retain(|missing| {
            let id = (step, missing.key.clone());
            !self.pending.contains_key(&id) && seen.insert(id)
        });
        for keys in keys.chunks(client.keys_per_request()) {
            let failure = watch::Sender::new(None);
            for missing in keys {
                self.pending
                    .insert((step, missing.key.clone()), failure.subscribe());
            }

            let keys = keys.to_vec();
            let client = client.clone();
            let source = source.clone();
            let component = component.clone();
            let mut observer = FetchObserver {
                workflow: workflow.clone(),
                retry_log: self.retry_log.clone(),
                context: context.clone(),
                failure,
            };

            let fetch = Box::pin(async move {
                let values: Vec<_> = keys.iter().map(|missing| missing.values.clone()).collect();
                let found = client
                    .find(fingerprint(&keys[0].key), &values, &mut observer)
                    .await;
                let results =
                    found.map_err(|error| StopReason::connector(&observer.context, &error))?;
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
    /// have had their time. Returns `false` if a needed one is still missing after a while.
    pub(super) async fn wait_for(
        &mut self,
        message_id: &str,
        needed: &KeysByStep,
        graph: &CompiledGraph,
        results: &mut LookupResults,
        report: &mut WaitReport,
    ) -> Result<bool, StopReason> {
        let mut needed: HashSet<_> = ids_of(needed)
            .filter(|id| self.pending.contains_key(id))
            .collect();
        let now = Instant::now();
        let deadline = if report.is_new() { now + LINGER } else { now };

        loop {
            let joined = if needed.is_empty() {
                timeout_at(deadline, self.tasks.join_next())
                    .await
                    .ok()
                    .flatten()
            } else if let Ok(joined) =
                timeout_at(now + REPORT_INTERVAL, self.tasks.join_next()).await
            {
                joined
            } else {
                let failure = needed
                    .iter()
                    .find_map(|id| self.pending.get(id)?.borrow().clone());
                report.update(message_id, failure);
                return Ok(false);
            };
            let Some(joined) = joined else {
                return Ok(true);
            };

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

fn ids_of(keys: &KeysByStep) -> impl Iterator<Item = KeyId> {
    keys.iter()
        .flat_map(|(step, keys)| keys.iter().map(move |missing| (*step, missing.key.clone())))
}

/// Shows in the workflow's status why a message is waiting, until it is dropped (I14).
pub(super) struct WaitReport {
    status: WorkflowStatusReporter,
    intervals: u32,
    is_shown: bool,
}

impl WaitReport {
    /// Begins the wait of one message.
    pub(super) fn begin(status: WorkflowStatusReporter) -> Self {
        Self {
            status,
            intervals: 0,
            is_shown: false,
        }
    }

    pub(super) fn is_new(&self) -> bool {
        self.intervals == 0
    }

    pub(super) fn is_stuck(&self) -> bool {
        self.is_shown || self.intervals >= STUCK_INTERVALS
    }

    /// Leaves out the key, which is part of a payload that no step may have masked yet.
    fn update(&mut self, message_id: &str, failure: Option<Fault>) {
        self.intervals = self.intervals.saturating_add(1);
        if let Some(mut failure) = failure {
            self.is_shown = true;
            failure.text +=
                &format!("; message `{message_id:.100}` and all later ones wait for it");
            self.status.set_passing_reason(Some(failure));
        }
    }
}

impl Drop for WaitReport {
    fn drop(&mut self) {
        if self.is_shown {
            self.status.set_passing_reason(None);
        }
    }
}

/// Logs the failures of one request, and keeps the latest.
struct FetchObserver {
    workflow: Text,
    retry_log: Arc<RetryLog>,
    context: Text,
    failure: watch::Sender<Option<Fault>>,
}

impl LookupObserver for FetchObserver {
    fn on_failure(&mut self, error: &ConnectorError) {
        let fault = Fault::from(error).within(format_args!("{} yet", self.context));
        if let Some(attempts) = self.retry_log.record(&fault.text) {
            tracing::warn!(
                name: "dependency unavailable",
                workflow = %self.workflow, kind = error.kind_name(), attempts, reason = fault.text,
                cause = fault.cause.name(), "dependency unavailable; retrying"
            );
        }
        self.failure.send_replace(Some(fault));
    }
}
