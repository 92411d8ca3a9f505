//! Finds the output that a fix or a replay has for a sink which has already passed the message (I16).
//!
//! A sink does not go back, and the sinks that evaluate the message cannot tell "filtered" from "belongs
//! to another sink". So they also run the steps of the others, and store what those have missed as dead
//! letters. That is durable before their own cursors pass the message.

use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use hermod_sdk::{Message, SinkRecord, Text};
use tokio::time::timeout;

use super::{
    ChunkEvaluator, EvaluatorContext, GraphVersion, GraphVersions, failures::FailedMessage,
};
use crate::{
    buffer::{BufferEntry, former_steps::RouteAge},
    dead_letter::NewerRowPolicy,
    delivery::reload::payload_hash,
    graph::{FailureCause, SinkSet, StepFailure},
    primitives::{mutex::Mutex, stop::StopReason},
    storage::envelope::ReplayTarget,
};

/// The former steps may be those that the fix has replaced because they hang.
const FORMER_STEPS_TIMEOUT: Duration = Duration::from_secs(30);

/// How many dead letters are remembered, so that a second lagging sink does not repeat them (I9).
const REPORTED_MAX: usize = 100_000;

const REASON: &str =
    "a fix or a replay has routed the message to this sink, which had already passed it";
const ROW_ADVICE: &str = "; its row may have a newer value, so a replay needs `--overwrite`";

/// What the evaluators of a run know about the messages that sinks have passed.
#[derive(Default)]
pub(crate) struct Rerouting {
    updates: Vec<BacklogUpdate>,
    /// By sink.
    routes: Vec<Option<RouteAge>>,
    /// The sinks in which an old message could overwrite a newer row.
    row_sinks: SinkSet,
    reported: Mutex<BTreeSet<(u64, usize)>>,
}

/// An update of the backlog's steps.
pub(crate) struct BacklogUpdate {
    /// The steps that it has replaced, unless they can no longer run.
    pub(crate) former: Option<GraphVersions>,
    pub(crate) has_timed_out: AtomicBool,
    /// By sink, the messages that it had passed, in ascending order.
    pub(crate) passed: Vec<Vec<Range<u64>>>,
    /// By sink, the oldest of those that it had parked.
    pub(crate) parked_from: Vec<Option<u64>>,
    /// The sinks whose choice of messages may differ from that of the former steps.
    pub(crate) changed: SinkSet,
}

/// A message that may belong to other sinks than those that evaluate it.
#[derive(Clone)]
pub(super) struct RerouteCandidate {
    entry: BufferEntry,
    /// The sinks that it is meant for, and that have yet to get it.
    pending: SinkSet,
    /// The sinks that have passed it.
    others: SinkSet,
    /// The update at which they had. A replay has none.
    update: Option<usize>,
}

/// What the steps have made of some messages, by sequence number and sink.
#[derive(Default)]
struct Rehearsal {
    outputs: BTreeMap<(u64, usize), Vec<Message>>,
    failures: BTreeMap<u64, Vec<FailedMessage>>,
}

impl Rerouting {
    pub(crate) fn new(
        updates: Vec<BacklogUpdate>,
        routes: Vec<Option<RouteAge>>,
        row_sinks: SinkSet,
    ) -> Self {
        Self {
            updates,
            routes,
            row_sinks,
            reported: Mutex::default(),
        }
    }

    /// Returns the versions that updates have replaced, or `None` if some can no longer run.
    pub(crate) fn replaced_versions(&self) -> Option<Vec<&GraphVersion>> {
        let mut versions: Vec<&GraphVersion> = Vec::new();
        for update in &self.updates {
            versions.extend(update.former.as_ref()?.since(0).iter().map(Arc::as_ref));
        }
        Some(versions)
    }

    /// Returns whether [`candidates`](Self::candidates) may find any.
    pub(super) fn may_concern(&self, entries: &[BufferEntry]) -> bool {
        self.routes.len() > 1
            && entries.iter().any(|entry| {
                let mut updates = self.updates.iter();
                step_replay(entry).is_some()
                    || updates.any(|update| update.passed_by(entry.seq).intersects(update.changed))
            })
    }

    /// Selects from the entries that some sinks are about to evaluate.
    pub(super) fn candidates(
        &self,
        cx: &EvaluatorContext,
        entries: &[BufferEntry],
        sinks: SinkSet,
    ) -> Vec<RerouteCandidate> {
        let mut candidates = Vec::new();
        if !self.may_concern(entries) {
            return candidates;
        }

        let all = SinkSet::all(cx.sinks.len());
        for entry in entries {
            let seq = entry.seq;
            let unskipped = all.filter(|sink| seq >= cx.flows[sink].skip_until());
            let Some((_, addressed)) = cx.route(entry, all) else {
                continue;
            };
            let pending = cx.unsettled(seq, sinks.intersection(addressed).intersection(unskipped));
            if pending.is_empty() || entry.message.table_event().is_some() {
                continue;
            }

            let mut add = |pending: SinkSet, others: SinkSet, update: Option<usize>| {
                let others = others.intersection(unskipped);
                if !others.is_empty() {
                    candidates.push(RerouteCandidate {
                        entry: entry.clone(),
                        pending,
                        others,
                        update,
                    });
                }
            };
            let mut unseen = addressed.without(pending);
            for (index, update) in self.updates.iter().enumerate() {
                let passed = update.passed_by(seq).intersection(unseen);
                unseen = unseen.without(passed);
                add(pending, passed.intersection(update.changed), Some(index));
            }
            if let Some(target) = step_replay(entry) {
                let time_ms = entry.message.ingest_time_ms;
                let others = all.without(addressed).filter(|sink| {
                    self.routes[sink]
                        .is_some_and(|age| age.may_choose_anew(time_ms, target.is_edited()))
                });
                add(addressed, others, None);
            }
        }
        candidates
    }

    /// Returns what the other sinks have missed of the candidates below `end`.
    pub(super) async fn find_missed(
        &self,
        cx: &EvaluatorContext,
        mut candidates: Vec<RerouteCandidate>,
        end: u64,
    ) -> Result<Vec<FailedMessage>, StopReason> {
        candidates.retain(|candidate| candidate.entry.seq < end);
        candidates.sort_by_key(|candidate| candidate.update);

        let mut missed = Vec::new();
        for group in candidates.chunk_by(|a, b| a.update == b.update) {
            let mut now = Rehearsal::of(cx, &cx.versions, group).await?;
            let mut group = group.to_vec();
            group.retain(|candidate| now.count(candidate.entry.seq, candidate.others) > 0);
            let Some(first) = group.first() else { continue };

            // The message may have moved to the pending sinks with one update, and away with another.
            let mut former = None;
            let mut has_lost = HashSet::new();
            let mut doubted = BTreeMap::<u64, SinkSet>::new();
            for (index, update) in self
                .updates
                .iter()
                .enumerate()
                .filter(|_| first.update.is_some())
            {
                let Some(then) = update.rehearse(cx, &group).await? else {
                    continue;
                };
                for RerouteCandidate {
                    entry,
                    pending,
                    others,
                    ..
                } in &group
                {
                    // A sink that had parked the message may have dropped it under these later steps.
                    if let Some(passed_at) = first.update.filter(|passed_at| *passed_at < index) {
                        let parked = self.updates[passed_at].parked_by(entry.seq, *others);
                        let sinks = doubted.entry(entry.seq).or_default();
                        *sinks = sinks.union(
                            parked.filter(|sink| then.count(entry.seq, SinkSet::of(sink)) == 0),
                        );
                    }
                    if now.count(entry.seq, *pending) < then.count(entry.seq, *pending) {
                        has_lost.insert(entry.seq);
                    }
                }
                if first.update == Some(index) {
                    former = Some((update, then));
                }
            }

            for candidate in &group {
                let former = former.as_ref().map(|(update, then)| (*update, then));
                let seq = candidate.entry.seq;
                let lost = has_lost
                    .contains(&seq)
                    .then(|| doubted.get(&seq).copied().unwrap_or_default());
                candidate.keep_missed(&mut now, former, lost);
                self.report(cx, candidate, &mut now, &mut missed);
            }
        }
        Ok(missed)
    }

    fn report(
        &self,
        cx: &EvaluatorContext,
        candidate: &RerouteCandidate,
        now: &mut Rehearsal,
        missed: &mut Vec<FailedMessage>,
    ) {
        let seq = candidate.entry.seq;
        let mut reported = self.reported.lock();
        let sinks = candidate
            .others
            .filter(|sink| now.count(seq, SinkSet::of(sink)) > 0 && reported.insert((seq, sink)));
        while reported.len() > REPORTED_MAX {
            reported.pop_first();
        }

        for mut failed in now.failures.remove(&seq).unwrap_or_default() {
            failed.failure.sinks = failed.failure.sinks.intersection(sinks);
            failed.is_rerouted = true;
            if !failed.failure.sinks.is_empty() {
                missed.push(failed);
            }
        }
        for sink in sinks.iter() {
            for message in now.outputs.remove(&(seq, sink)).unwrap_or_default() {
                missed.push(FailedMessage {
                    seq,
                    failure: self.missed_output(message, sink, &cx.sinks[sink]),
                    replay_of: None,
                    is_rerouted: true,
                });
            }
        }
    }

    fn missed_output(&self, mut message: Message, sink: usize, id: &Text) -> StepFailure {
        let mut reason = REASON.to_owned();
        if self.row_sinks.contains(sink) {
            // I12: nothing has watched its row since the sink passed it.
            NewerRowPolicy::Keep.mark(&mut message, id);
            reason.push_str(ROW_ADVICE);
        }
        StepFailure {
            step: id.clone(),
            reason,
            sinks: SinkSet::of(sink),
            message,
            is_raw: false,
            awaits_approval: false,
            cause: FailureCause::Rerouted,
        }
    }
}

/// Returns the target of a dead letter that is replayed through the steps.
fn step_replay(entry: &BufferEntry) -> Option<&ReplayTarget> {
    let replay = entry.replay.as_ref()?;
    let is_step_replay =
        replay.origin.is_some() && !matches!(replay.target, ReplayTarget::Sinks(_));
    is_step_replay.then_some(&replay.target)
}

impl BacklogUpdate {
    fn passed_by(&self, seq: u64) -> SinkSet {
        SinkSet::all(self.passed.len()).filter(|sink| {
            let ranges = &self.passed[sink];
            let next = ranges.get(ranges.partition_point(|range| range.end <= seq));
            next.is_some_and(|range| range.contains(&seq))
        })
    }

    /// Returns those of some sinks that may have parked a message.
    fn parked_by(&self, seq: u64, sinks: SinkSet) -> SinkSet {
        sinks.filter(|sink| self.parked_from[sink].is_some_and(|oldest| oldest <= seq))
    }

    /// Returns whether the former steps had a path to a sink.
    fn had_sink(&self, seq: u64, sink: usize) -> bool {
        let version = self.former.as_ref().and_then(|former| former.for_seq(seq));
        version.is_some_and(|version| {
            let mut steps = version.graph.steps().iter();
            steps.any(|step| step.sink == Some(sink))
        })
    }

    async fn rehearse(
        &self,
        cx: &EvaluatorContext,
        candidates: &[RerouteCandidate],
    ) -> Result<Option<Rehearsal>, StopReason> {
        let Some(former) = self
            .former
            .as_ref()
            .filter(|_| !self.has_timed_out.load(Relaxed))
        else {
            return Ok(None);
        };
        let rehearsal = timeout(FORMER_STEPS_TIMEOUT, Rehearsal::of(cx, former, candidates)).await;
        self.has_timed_out.fetch_or(rehearsal.is_err(), Relaxed);
        rehearsal.ok().transpose()
    }
}

impl RerouteCandidate {
    /// Removes from `now` what the other sinks have received, or were never meant to. If the pending
    /// sinks get less of the message than they once would have, `lost` has the others that may not have received it.
    fn keep_missed(
        &self,
        now: &mut Rehearsal,
        former: Option<(&BacklogUpdate, &Rehearsal)>,
        lost: Option<SinkSet>,
    ) {
        let seq = self.entry.seq;
        let kept = now.count(seq, self.pending);
        let Some((update, former)) = former else {
            // Nothing says what they have received. A message that has no other place is kept in doubt.
            if kept > 0 {
                now.remove(seq, self.others);
            }
            return;
        };

        let has_lost = lost.is_some();
        let mut moved = former.payloads(seq, self.pending);
        for payload in now.payloads(seq, self.pending) {
            moved.remove(&payload);
        }
        for sink in self.others.without(lost.unwrap_or_default()).iter() {
            let only = SinkSet::of(sink);
            let had = former.count(seq, only);
            // A new sink starts at the end, so it gets only what would be lost otherwise.
            if had == 0 && (has_lost || update.had_sink(seq, sink)) {
                continue;
            }

            // Of a split message, it may have missed some parts.
            let has_gained = has_lost && now.count(seq, only) > had;
            let received = former.payloads(seq, only);
            let mut outputs = now.outputs.remove(&(seq, sink)).unwrap_or_default();
            outputs.retain(|output| {
                let payload = payload_hash(output);
                !received.contains(&payload) && (has_gained || moved.contains(&payload))
            });
            now.remove(seq, only);
            now.outputs.insert((seq, sink), outputs);
        }
    }
}

impl Rehearsal {
    async fn of(
        cx: &EvaluatorContext,
        versions: &GraphVersions,
        candidates: &[RerouteCandidate],
    ) -> Result<Self, StopReason> {
        let mut sinks = SinkSet::default();
        let mut entries = Vec::with_capacity(candidates.len());
        for candidate in candidates {
            sinks = sinks.union(candidate.pending).union(candidate.others);
            let mut entry = candidate.entry.clone();
            if let Some(replay) = &mut entry.replay {
                replay.target = match replay.target {
                    ReplayTarget::Decoder(_) => ReplayTarget::Decoder(cx.sinks.to_vec()),
                    _ => ReplayTarget::Graph(cx.sinks.to_vec()),
                };
            }
            entries.push(entry);
        }

        let mut evaluator = ChunkEvaluator::new(cx.with_versions(versions));
        let mut rehearsal = Self::default();
        while !entries.is_empty() {
            let later = entries.split_off(evaluator.chunk_len(&entries));
            let (chunk, failures) = evaluator.run_steps(entries, sinks).await?;
            for (sink, records) in chunk.records.into_iter().enumerate() {
                for SinkRecord { seq, message } in records {
                    rehearsal
                        .outputs
                        .entry((seq, sink))
                        .or_default()
                        .push(message);
                }
            }
            for failed in failures {
                rehearsal
                    .failures
                    .entry(failed.seq)
                    .or_default()
                    .push(failed);
            }
            entries = chunk.rest;
            entries.extend(later);
        }
        Ok(rehearsal)
    }

    fn outputs(&self, seq: u64, sinks: SinkSet) -> impl Iterator<Item = &Message> {
        sinks
            .iter()
            .filter_map(move |sink| self.outputs.get(&(seq, sink)))
            .flatten()
    }

    /// Returns how many outputs and failures a message has for some sinks.
    fn count(&self, seq: u64, sinks: SinkSet) -> usize {
        let failures = self.failures.get(&seq).into_iter().flatten();
        let failed: usize = failures
            .map(|failed| failed.failure.sinks.intersection(sinks).iter().count())
            .sum();
        self.outputs(seq, sinks).count() + failed
    }

    fn payloads(&self, seq: u64, sinks: SinkSet) -> HashSet<u64> {
        self.outputs(seq, sinks).map(payload_hash).collect()
    }

    fn remove(&mut self, seq: u64, sinks: SinkSet) {
        for sink in sinks.iter() {
            self.outputs.remove(&(seq, sink));
        }
        for failed in self.failures.get_mut(&seq).into_iter().flatten() {
            failed.failure.sinks = failed.failure.sinks.without(sinks);
        }
    }
}
