//! Compares the engine's output with the model's prediction.

use std::collections::{BTreeMap, BTreeSet};

use hermod_engine::{DeadLetter, DeadLetterOrigin};

use super::{
    expected::{ExpectedArrival, ExpectedOutput, ModelMessage},
    graph::ModelStepKind,
    run::ModelScenario,
    sink::tally,
};

/// Message counts by ID, payload, and actual or intended destination.
type MessageTally = BTreeMap<(String, String, String), usize>;

pub(super) struct ModelComparison<'a> {
    pub(super) scenario: &'a ModelScenario,
    pub(super) expected: &'a ExpectedOutput,
    /// Whether the workflow crashed during the run, in which case duplicates are allowed.
    pub(super) has_crashed: bool,
}

impl ModelComparison<'_> {
    /// Checks the output once the source has ended.
    pub(super) fn check_delivery(&self, dead_letters: &[DeadLetter]) -> Result<(), String> {
        let (mut written, mut rejected) = (Vec::new(), Vec::new());
        for (sink_index, (step, id)) in self.scenario.graph.sinks().enumerate() {
            let behavior = self.scenario.behaviors[sink_index];
            let arrivals = &self.expected.arrivals[step];
            let rejected_origins = arrivals
                .iter()
                .filter(|entry| behavior.rejects(&entry.message.id));
            let rejected_origins: BTreeSet<_> =
                rejected_origins.map(|entry| entry.origin).collect();
            for entry in arrivals {
                // If the sink rejects whole records, all messages derived from the same input are
                // rejected together.
                let is_rejected = if behavior.rejects_whole_batch {
                    rejected_origins.contains(&entry.origin)
                } else {
                    behavior.rejects(&entry.message.id)
                };
                let bucket = if is_rejected {
                    &mut rejected
                } else {
                    &mut written
                };
                bucket.push(tally_key(&entry.message, id));
            }
            self.check_order(sink_index, arrivals)?;
        }
        let nodes = &self.scenario.graph.nodes;
        let failed = self.expected.dead_letters.iter();
        let failed = failed
            .map(|dead_letter| tally_key(&dead_letter.message, &nodes[dead_letter.terminal].id));
        let may_repeat = |sink: &str| self.has_crashed || self.lost_response(sink);
        let actual = self.written(&vec![0; self.scenario.targets.len()]);
        compare_tallies("written", &tally(written), &actual, may_repeat)?;
        let expected = tally(rejected.into_iter().chain(failed));
        let actual = tally(dead_letters.iter().flat_map(dead_letter_keys));
        compare_tallies("dead letters", &expected, &actual, |_| self.has_crashed)
    }

    /// Checks the output after dead letters were replayed to sinks that no longer reject anything.
    /// `before` is the number of messages each sink had before the replay.
    pub(super) fn check_replay(
        &self,
        (old, new): (&[DeadLetter], &[DeadLetter]),
        before: &[usize],
    ) -> Result<(), String> {
        let graph = &self.scenario.graph;
        let (mut written, mut failed) = (Vec::new(), Vec::new());
        for dead_letter in old
            .iter()
            .filter(|dead_letter| self.is_replayed(dead_letter))
        {
            if matches!(dead_letter.origin, DeadLetterOrigin::Sink(_)) {
                written.extend(dead_letter_keys(dead_letter));
                continue;
            }
            let (step, message) = self
                .resume_point(dead_letter)
                .ok_or("a dead letter matches no message")?;
            let mut replayed = ExpectedOutput::new(graph);
            graph.propagate((step, ""), message, (0, 0), &mut replayed);
            let is_target = |terminal: usize| {
                let mut sinks = dead_letter.sinks.iter();
                sinks.any(|sink| **sink == *graph.nodes[terminal].id)
            };
            for (terminal, arrivals) in replayed.arrivals.iter().enumerate() {
                let arrivals = arrivals.iter().filter(|_| is_target(terminal));
                written.extend(
                    arrivals.map(|entry| tally_key(&entry.message, &graph.nodes[terminal].id)),
                );
            }
            let dead_letters = replayed
                .dead_letters
                .iter()
                .filter(|entry| is_target(entry.terminal));
            failed.extend(
                dead_letters
                    .map(|entry| tally_key(&entry.message, &graph.nodes[entry.terminal].id)),
            );
        }
        let actual = self.written(before);
        let may_repeat = |sink: &str| self.lost_response(sink);
        compare_tallies("written after replay", &tally(written), &actual, may_repeat)?;
        let first_new_seq = old.last().map_or(0, |dead_letter| dead_letter.seq + 1);
        let new = new
            .iter()
            .filter(|dead_letter| dead_letter.seq >= first_new_seq);
        let new = tally(new.flat_map(dead_letter_keys));
        compare_tallies("dead letters after replay", &tally(failed), &new, |_| false)
    }

    /// Returns the step after which a replayed dead letter resumes, and the message that resumes
    /// there.
    fn resume_point(&self, dead_letter: &DeadLetter) -> Option<(usize, &ModelMessage)> {
        let (id, text) = (&dead_letter.message.id, dead_letter.message.payload.bytes());
        let Some(outlet) = dead_letter.message.resume_point() else {
            let mut messages = self.scenario.messages.iter();
            return Some((0, messages.find(|message| *message.id == **id)?));
        };
        let mut pending = self.expected.awaiting_approval.iter();
        let (step, message) = pending.find(|(step, message)| {
            *self.scenario.graph.nodes[*step].id == *outlet.node
                && *message.id == **id
                && message.payload().as_bytes() == &*text
        })?;
        Some((*step, message))
    }

    /// Returns whether a dead letter is replayed. It must target only sinks, because stateful
    /// operators have finished by then.
    pub(super) fn is_replayed(&self, dead_letter: &DeadLetter) -> bool {
        let is_sink = |id: &str| self.scenario.graph.sinks().any(|(_, sink)| sink == id);
        let is_resumable = dead_letter.message.resume_point().is_none()
            || matches!(dead_letter.origin, DeadLetterOrigin::Sink(_))
            || self.resume_point(dead_letter).is_some();
        is_resumable && dead_letter.sinks.iter().all(|sink| is_sink(sink))
    }

    /// Returns whether a response from the sink was lost.
    fn lost_response(&self, sink: &str) -> bool {
        let mut sinks = self.scenario.graph.sinks().zip(&self.scenario.targets);
        sinks.any(|((_, id), target)| id == sink && target.lost_response())
    }

    /// Tallies what the sinks received, skipping the first `before` messages of each.
    fn written(&self, before: &[usize]) -> MessageTally {
        let sinks = self.scenario.graph.sinks().zip(&self.scenario.targets);
        let received = sinks.zip(before).flat_map(|(((_, id), target), before)| {
            let received = target.received().into_iter().skip(*before);
            received.map(|entry| (entry.id, entry.payload, id.to_owned()))
        });
        tally(received)
    }

    /// I4: first deliveries to a sink are in log order, or in per-key order.
    fn check_order(&self, sink: usize, arrivals: &[ExpectedArrival]) -> Result<(), String> {
        let Some(first) = arrivals.first() else {
            return Ok(());
        };
        let node = first.origin.0;
        let behavior = self.scenario.behaviors[sink];
        let is_per_key = behavior.partial || behavior.lanes > 1;
        let is_deterministic = matches!(
            self.scenario.graph.nodes[node].kind,
            ModelStepKind::Source | ModelStepKind::Count { .. } | ModelStepKind::Deduplicate { .. }
        );
        if !is_deterministic || arrivals.iter().any(|entry| entry.origin.0 != node) {
            return Ok(());
        }
        let offsets: BTreeMap<_, _> = arrivals
            .iter()
            .rev()
            .map(|entry| (&*entry.message.id, entry.origin.1))
            .collect();
        let (mut latest, mut seen) = (BTreeMap::new(), BTreeSet::new());
        for entry in self.scenario.targets[sink].received() {
            let Some(offset) = offsets
                .get(&*entry.id)
                .filter(|_| seen.insert(entry.id.clone()))
            else {
                continue;
            };
            let key = if is_per_key { entry.key } else { String::new() };
            let before = latest.insert(key, *offset);
            if before.is_some_and(|before| before > *offset) {
                return Err(format!(
                    "sink{sink} received `{}` after later messages",
                    entry.id
                ));
            }
        }
        Ok(())
    }
}

fn tally_key(message: &ModelMessage, terminal: &str) -> (String, String, String) {
    (message.id.clone(), message.payload(), terminal.to_owned())
}

/// Returns a dead letter's tally key for each of its sinks.
fn dead_letter_keys(dead_letter: &DeadLetter) -> impl Iterator<Item = (String, String, String)> {
    let payload = String::from_utf8_lossy(&dead_letter.message.payload.bytes()).into_owned();
    let id = dead_letter.message.id.to_string();
    let sinks = dead_letter.sinks.iter();
    sinks.map(move |sink| (id.clone(), payload.clone(), sink.to_string()))
}

/// Compares two tallies and fails with the smallest difference, if any.
fn compare_tallies(
    label: &str,
    expected: &MessageTally,
    actual: &MessageTally,
    may_repeat: impl Fn(&str) -> bool,
) -> Result<(), String> {
    let keys: BTreeSet<_> = expected.keys().chain(actual.keys()).collect();
    let count = |counts: &MessageTally, entry: &_| counts.get(entry).copied().unwrap_or(0);
    let differs = |entry: &&(String, String, String)| {
        let (expected, actual) = (count(expected, *entry), count(actual, *entry));
        actual < expected || (actual > expected && !(expected > 0 && may_repeat(&entry.2)))
    };
    let differing = keys.into_iter().filter(differs);
    let Some(entry) = differing.min_by_key(|(id, payload, _)| (payload.len(), id.clone())) else {
        return Ok(());
    };
    let (expected, actual) = (count(expected, entry), count(actual, entry));
    let (id, payload, terminal) = entry;
    Err(format!(
        "{label}: `{terminal}` has `{id}` {actual} times instead of {expected}: {payload}"
    ))
}
