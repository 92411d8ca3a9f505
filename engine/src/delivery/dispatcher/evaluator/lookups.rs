//! Evaluates messages whose steps perform external lookups.
//!
//! Evaluation never blocks, and messages stay in order (I4). If a message lacks a lookup result,
//! its evaluation is rolled back, the following messages are scanned for the keys that they will
//! need, all keys are fetched in one batch, and the message is evaluated again. A result can lead
//! to another lookup, in which case this repeats.

use std::time::Instant;

use hermod_sdk::{ConnectorError, ErrorPolicy, Lookup, LookupResult, Message};
use serde_json::Value;

use super::{ChunkOutput, GraphEvaluator, TURN};
use crate::{
    buffer::BufferEntry,
    dead_letter::crash_guard::{CrashEvidence, GuardedAttempt},
    delivery::dispatcher::{
        GraphVersion,
        preparation::{DependencyOutage, OutageReporter},
    },
    graph::{CompiledGraph, GraphInput, GraphObserver, LookupResults, SinkSet},
    primitives::{panics, stop::StopReason},
};

/// Maximum number of keys per lookup batch. The keys of a single message can exceed it.
const KEYS_MAX: usize = 10_000;

impl GraphEvaluator {
    /// Evaluates an entry, fetching lookup results as needed. The entries that follow it are
    /// scanned for more keys.
    pub(super) async fn evaluate_with_lookups(
        &mut self,
        entry: BufferEntry,
        attempt: Option<&GuardedAttempt>,
        following: &[BufferEntry],
        version: &GraphVersion,
        enabled_sinks: SinkSet,
        output: &mut ChunkOutput<'_>,
    ) -> Result<(), StopReason> {
        self.out.lookups.clear_if_full();
        // Cloning is cheap: strings and bytes are reference-counted.
        while !execute(attempt, || {
            self.evaluate_one(entry.clone(), version, enabled_sinks, output)
        }) {
            self.look_ahead(following, version, enabled_sinks).await;
            let reporter = OutageReporter {
                status: &self.status,
                workflow: &self.workflow,
            };
            fetch_missing(&version.graph, &mut self.out.lookups, reporter).await?;
        }
        Ok(())
    }

    /// Collects the lookup keys that the following entries will need.
    async fn look_ahead(
        &mut self,
        following: &[BufferEntry],
        version: &GraphVersion,
        enabled_sinks: SinkSet,
    ) {
        let (filtered, mut slice_start) = (self.out.filtered, Instant::now());
        for entry in following {
            let entry_version = self.versions.for_seq(entry.seq);
            let is_same_version = entry_version
                .is_some_and(|entry_version| std::ptr::eq(&raw const **entry_version, version));
            if !is_same_version || self.out.lookups.missing_count() >= KEYS_MAX {
                break;
            }
            if let Some((is_raw, enabled_sinks)) = self.route(entry, enabled_sinks) {
                let attempt = match self.crash_watch.as_ref().zip(self.crash_key(entry)) {
                    // Never evaluate a message suspected of causing crashes out of turn.
                    Some((watch, key)) if watch.evidence(key).is_some() => continue,
                    Some((watch, key)) => Some(watch.attempt_now(CrashEvidence::none(key))),
                    None => None,
                };
                let input = GraphInput {
                    message: entry.message.clone(),
                    is_raw,
                };
                let (graph, out) = (&version.graph, &mut self.out);
                execute(attempt.as_ref(), || {
                    graph.enter(input, enabled_sinks, out, &mut NoopObserver);
                });
                self.out.undo(filtered);
            }
            if slice_start.elapsed() > TURN {
                tokio::task::yield_now().await;
                slice_start = Instant::now();
            }
        }
    }
}

fn execute<T>(attempt: Option<&GuardedAttempt>, work: impl FnOnce() -> T) -> T {
    match attempt {
        Some(attempt) => attempt.execute(work),
        None => work(),
    }
}

/// Fetches all missing results, retrying indefinitely so that an outage creates no dead letters.
async fn fetch_missing(
    graph: &CompiledGraph,
    cache: &mut LookupResults,
    reporter: OutageReporter<'_>,
) -> Result<(), StopReason> {
    for (step, request) in cache.take_missing() {
        let Some(lookup) = graph.lookup(step) else {
            continue;
        };
        let (id, source) = (&graph.steps()[step].id, lookup.source());
        let client = lookup.client().map_err(|reason| {
            StopReason::failed(format!(
                "step `{id}` cannot query source `{source}`: {reason}"
            ))
        })?;
        let keys: Vec<Vec<Value>> = request
            .iter()
            .map(|missing| missing.values.clone())
            .collect();
        let context = format!("step `{id}` cannot get a response from source `{source}`");
        let query = find_with_retry(&**client, &keys, &context, reporter);
        let results = panics::supervise(&format!("the lookup in step `{id}`"), query).await?;
        if results.len() != keys.len() {
            let (responses, keys) = (results.len(), keys.len());
            let message = format!("source `{source}` returned {responses} results for {keys} keys");
            return Err(StopReason::failed(message));
        }
        for (request, result) in request.into_iter().zip(results) {
            lookup.store_result(step, request, result, cache);
        }
    }
    Ok(())
}

async fn find_with_retry(
    client: &dyn Lookup,
    keys: &[Vec<Value>],
    context: &str,
    reporter: OutageReporter<'_>,
) -> Result<Vec<LookupResult>, StopReason> {
    let mut outage = DependencyOutage::new(context, reporter);
    loop {
        let error: ConnectorError = match client.find(keys).await {
            Ok(results) => {
                outage.end();
                return Ok(results);
            }
            Err(error) => error,
        };
        if error.kind().policy() == ErrorPolicy::DeadLetter {
            outage.end();
            let rejected = LookupResult::Refused(error.report());
            return Ok(vec![rejected; keys.len()]);
        }
        outage.wait(&error).await?;
    }
}

/// An observer that ignores all events, for evaluations that are rolled back.
struct NoopObserver;

impl GraphObserver for NoopObserver {
    fn on_input(&mut self, _: usize, _: &Message) {}
    fn on_error(&mut self, _: usize, _: &str) {}
    fn on_edge(&mut self, _: usize, _: usize, _: &Message) {}
}
