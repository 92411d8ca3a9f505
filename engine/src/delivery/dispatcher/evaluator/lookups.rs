//! Evaluates messages whose steps perform external lookups.
//!
//! Evaluation never blocks, and messages stay in order (I4). If a message lacks a lookup result,
//! its evaluation is rolled back, the following messages are scanned for the keys that they will
//! need, all keys are requested at once, and the message is evaluated again. A result can lead to
//! another lookup, in which case this repeats. If results are slow to arrive, the chunk ends early,
//! so that the messages that have theirs move on (I14).

use std::{collections::BTreeMap, time::Instant};

use super::{
    ChunkOutput, GraphEvaluator, TURN,
    fetches::{KeysByStep, WaitReport},
};
use crate::{
    buffer::BufferEntry,
    dead_letter::crash_guard::{CrashEvidence, GuardedAttempt},
    delivery::dispatcher::GraphVersion,
    graph::{GraphInput, SinkSet, Unobserved},
    primitives::stop::StopReason,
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
        if self.is_settled(entry.seq, enabled_sinks) {
            // I14: its lookups are not repeated, so this run cannot tell how it was routed.
            for (index, sink) in self.cx.sinks.iter().enumerate() {
                if enabled_sinks.contains(index) {
                    self.cx
                        .progress
                        .outcomes()
                        .record_uncertain(sink, entry.seq);
                }
            }
            return Ok(());
        }

        if !self.fetches.seqs.contains(&entry.seq) {
            self.clear_lookups();
            let last = following
                .iter()
                .take_while(|entry| self.has_version(entry, version))
                .last();
            self.fetches.seqs = entry.seq..last.unwrap_or(&entry).seq + 1;
        }
        self.out.lookups.clear_if_full();

        let mut sinks = enabled_sinks;
        // Cloning is cheap: strings and bytes are reference-counted.
        while !execute(attempt, || {
            self.evaluate_one(entry.clone(), version, sinks, output)
        }) {
            let needed = self.out.lookups.take_missing();
            let mut report = WaitReport::begin(self.cx.status.clone());

            loop {
                let waiting = sinks;
                // An eviction applies to the first step, which must not be one that has its result.
                let awaited = self.fetches.awaited_step(&needed);
                let steps = needed.iter().map(|(step, _)| *step);
                let others = steps.filter(|step| Some(*step) != awaited);
                for step in awaited.into_iter().chain(others) {
                    sinks = sinks.without(self.intervene(&entry, version, step, sinks, output));
                }
                if sinks != waiting {
                    break;
                }

                if report.is_new() {
                    self.request(&needed, following, version, sinks).await?;
                }
                self.out
                    .position
                    .set_step(self.fetches.awaited_step(&needed).unwrap_or(needed[0].0));
                let wait = self.fetches.wait_for(
                    &entry.message.id,
                    &needed,
                    &version.graph,
                    &mut self.out.lookups,
                    &mut report,
                );
                if wait.await? {
                    break;
                }

                if report.is_stuck() {
                    self.offer_eviction(Some(entry.seq), sinks);
                }
            }
            self.offer_eviction(None, enabled_sinks);
        }
        Ok(())
    }

    /// Requests the keys that an entry lacks, together with those of the following entries.
    async fn request(
        &mut self,
        needed: &KeysByStep,
        following: &[BufferEntry],
        version: &GraphVersion,
        sinks: SinkSet,
    ) -> Result<(), StopReason> {
        if self.fetches.has_requested(needed) {
            return Ok(());
        }

        self.look_ahead(following, version, sinks).await;
        let mut by_step: BTreeMap<_, _> = needed.iter().cloned().collect();
        for (step, keys) in self.out.lookups.take_missing() {
            by_step.entry(step).or_default().extend(keys);
        }
        for (step, keys) in by_step {
            self.fetches
                .request(&self.cx.workflow, &version.graph, step, keys)?;
        }
        Ok(())
    }

    /// Returns whether the first of the following entries lacks a result.
    pub(super) async fn would_wait(
        &mut self,
        following: &[BufferEntry],
        version: &GraphVersion,
        enabled_sinks: SinkSet,
    ) -> bool {
        self.look_ahead(&following[..following.len().min(1)], version, enabled_sinks)
            .await;
        !self.out.lookups.take_missing().is_empty()
    }

    pub(super) fn clear_lookups(&mut self) {
        self.out.lookups.clear();
        self.fetches.clear();
    }

    fn is_settled(&self, seq: u64, sinks: SinkSet) -> bool {
        !sinks.is_empty() && sinks.iter().all(|sink| self.settled[sink].contains(seq))
    }

    fn has_version(&self, entry: &BufferEntry, version: &GraphVersion) -> bool {
        self.cx
            .versions
            .for_seq(entry.seq)
            .is_some_and(|own| std::ptr::eq(&raw const **own, version))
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
            if !self.fetches.seqs.contains(&entry.seq)
                || self.out.lookups.missing_count() >= KEYS_MAX
            {
                break;
            }
            if !self.is_settled(entry.seq, enabled_sinks)
                && let Some((is_raw, enabled_sinks)) = self.cx.route(entry, enabled_sinks)
            {
                let attempt = match self.watch_of(entry) {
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
                    graph.enter(input, enabled_sinks, out, &mut Unobserved);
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
