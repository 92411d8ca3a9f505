//! Tells what became of messages at each sink, from the outcome ledger, the cursors and the
//! dead-letter queue.

use std::collections::BTreeMap;

use hermod_model::operations::outcome::{DeliveryOutcome, MessageOutcome, SinkOutcome};
use hermod_sdk::Text;
use hermod_wal::Log;

use super::pipeline::Workflow;
use crate::{
    buffer::{
        orphaned::stream_of,
        outcomes::{OutcomeLedger, RunSink, SinkEvidence},
    },
    dead_letter::{DeadLetterQueue, DeadLetterState},
    storage::{cursor::StoredCursor, keys, parked},
};

/// Names the workflow version that a run belongs to.
pub fn set_run_version(workflow: &Workflow, version: u64) {
    workflow.progress().outcomes().set_version(version);
    workflow.progress().notify_moved();
}

/// Returns the outcomes of messages whose sequence numbers were seen in `epoch`.
pub fn run_outcomes(workflow: &Workflow, epoch: u64, seqs: &[u64]) -> Vec<MessageOutcome> {
    if !workflow.has_buffer_of(epoch) {
        return unknown(seqs);
    }
    let sinks = workflow
        .execution_plan()
        .sinks
        .iter()
        .map(|sink| sink.id.clone());
    let reader = OutcomeReader {
        cursors: sinks.clone().zip(workflow.progress().cursors()).collect(),
        has_finished: &|sink, seq, _| {
            let index = sinks.clone().position(|id| id == *sink)?;
            workflow.progress().has_finished(index, seq)
        },
        ledger: workflow.progress().outcomes(),
        dead_letters: workflow.dead_letters(),
        end: workflow.next_seq(),
    };
    seqs.iter().map(|seq| reader.message(*seq)).collect()
}

/// Like [`run_outcomes`], for a workflow that is not running on this node.
pub fn stored_outcomes(log: &Log, workflow: &str, epoch: u64, seqs: &[u64]) -> Vec<MessageOutcome> {
    let buffer = stream_of(log, workflow).filter(|(name, _)| {
        let latest = crate::storage::epoch::latest(log, workflow);
        keys::first_epoch_of(name).is_some_and(|first| (first..=latest).contains(&epoch))
    });
    let Some((name, stream)) = buffer else {
        return unknown(seqs);
    };

    let end = log.bounds(stream).map_or(0, |bounds| bounds.next.0);
    let prefix = keys::cursors(workflow);
    let cursors = log
        .registers(&prefix)
        .into_iter()
        .filter_map(|(key, value)| {
            let cursor = StoredCursor::from_bytes(&value)?;
            Some((Text::from(key.strip_prefix(&prefix)?), cursor.next))
        });
    let reader = OutcomeReader {
        cursors: cursors.collect(),
        has_finished: &|sink, seq, cursor| {
            let oldest = parked::oldest(log, workflow, sink);
            let may_be_parked = oldest.is_some_and(|oldest| (oldest..cursor).contains(&seq));
            (!may_be_parked).then_some(seq < cursor)
        },
        ledger: &OutcomeLedger::load(log, workflow, &name, end),
        dead_letters: DeadLetterQueue::open(log, workflow),
        end,
    };
    seqs.iter().map(|seq| reader.message(*seq)).collect()
}

fn unknown(seqs: &[u64]) -> Vec<MessageOutcome> {
    seqs.iter().copied().map(MessageOutcome::unknown).collect()
}

struct OutcomeReader<'a> {
    cursors: BTreeMap<Text, u64>,
    /// Whether a sink is done with a message, given its cursor. `None` if the message may be parked.
    has_finished: &'a dyn Fn(&Text, u64, u64) -> Option<bool>,
    ledger: &'a OutcomeLedger,
    dead_letters: Option<DeadLetterQueue>,
    end: u64,
}

impl OutcomeReader<'_> {
    fn message(&self, seq: u64) -> MessageOutcome {
        if seq >= self.end {
            return MessageOutcome::unknown(seq);
        }
        let run = self.ledger.run_of(seq);
        let version = run.as_ref().and_then(|run| run.version);
        let sinks = run.map_or_else(|| self.current_sinks(), |run| run.sinks);

        let outcomes = sinks
            .iter()
            .filter(|sink| sink.feeds.is_none())
            .map(|sink| {
                let direct = self.at_sink(&sink.id, seq);
                if direct.outcome == DeliveryOutcome::Filtered {
                    self.through_step(&sinks, &sink.id, seq).unwrap_or(direct)
                } else {
                    direct
                }
            });
        MessageOutcome {
            seq,
            version,
            sinks: outcomes.collect(),
        }
    }

    fn current_sinks(&self) -> Vec<RunSink> {
        if let Some(run) = self.ledger.run_of(u64::MAX) {
            return run.sinks;
        }
        self.cursors
            .keys()
            .cloned()
            .map(|id| RunSink { id, feeds: None })
            .collect()
    }

    /// Returns the outcome of a message that went to a stateful step upstream of a sink.
    fn through_step(&self, sinks: &[RunSink], sink: &Text, seq: u64) -> Option<SinkOutcome> {
        let at_step = sinks
            .iter()
            .filter(|step| step.feeds.as_ref().is_some_and(|fed| fed.contains(sink)))
            .map(|step| self.at_sink(&step.id, seq))
            .find(|at_step| at_step.outcome != DeliveryOutcome::Filtered)?;
        Some(SinkOutcome {
            sink: sink.to_string(),
            outcome: match at_step.outcome {
                DeliveryOutcome::Delivered => DeliveryOutcome::Unknown,
                other => other,
            },
            ahead: at_step.ahead,
            dead_letter: at_step.dead_letter,
            step: (at_step.outcome == DeliveryOutcome::Delivered).then_some(at_step.sink),
        })
    }

    fn at_sink(&self, sink: &Text, seq: u64) -> SinkOutcome {
        // Read first: whatever a sink is done with is in the ledger by then.
        let cursor = self.cursors.get(sink).copied();
        let has_finished =
            cursor.map_or(Some(true), |cursor| (self.has_finished)(sink, seq, cursor));
        let ahead = cursor.and_then(|cursor| seq.checked_sub(cursor));
        let mut dead_letter = None;
        let outcome = match self.ledger.evidence(sink, seq) {
            SinkEvidence::DeadLettered(numbers) => {
                let state = |number: u64| self.dead_letters.as_ref()?.state_of(number);
                dead_letter = numbers
                    .iter()
                    .copied()
                    .find(|number| state(*number) == Some(DeadLetterState::Open));
                if numbers
                    .iter()
                    .all(|number| state(*number) == Some(DeadLetterState::Replayed))
                {
                    DeliveryOutcome::Replayed
                } else {
                    DeliveryOutcome::DeadLettered
                }
            }
            SinkEvidence::Filtered => DeliveryOutcome::Filtered,
            SinkEvidence::Skipped => DeliveryOutcome::Skipped,
            _ if has_finished == Some(false) => DeliveryOutcome::Pending,
            _ if has_finished.is_none() => DeliveryOutcome::Unknown,
            // I3: the cursor has passed the message, and every other reason for that is recorded.
            SinkEvidence::Routed => DeliveryOutcome::Delivered,
            SinkEvidence::Missing => DeliveryOutcome::Unknown,
        };
        SinkOutcome {
            sink: sink.to_string(),
            outcome,
            ahead: ahead.filter(|_| outcome == DeliveryOutcome::Pending),
            dead_letter,
            step: None,
        }
    }
}
