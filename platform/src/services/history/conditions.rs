//! Decides which events a workflow's state stands for.

use std::collections::HashMap;

use hermod_engine::{Fault, OngoingFault, Workflow};
use hermod_history::{HistoryEvent, HistoryEventKind, WorkflowCounterSample};
use hermod_sdk::ErrorCause;

/// Dead letters that are no further apart than this belong to one event.
const BURST_GAP_MS: u64 = 60_000;

/// Returns an ongoing event for each thing that blocks a workflow.
pub(super) fn of(
    workflow: &Workflow,
    sample: &WorkflowCounterSample,
    now_ms: u64,
) -> Vec<HistoryEvent> {
    let faults = workflow.faults();
    let lacks_space =
        |fault: &&Fault| fault.cause == ErrorCause::NoSpace && !fault.is_from_connector();
    let mut events = Vec::new();

    let source_fault = faults.source.as_ref().map(|fault| &fault.latest);
    let shortage = faults.workflow.iter().chain(source_fault).find(lacks_space);
    if let Some(fault) = shortage {
        let mut event = condition(HistoryEventKind::NoRoom, now_ms, fault);
        event.waiting = sample.sinks.iter().map(|sink| sink.waiting).max();
        events.push(event);
    }
    if let Some(fault) = faults
        .source
        .iter()
        .find(|fault| !lacks_space(&&fault.latest))
    {
        events.push(outage(HistoryEventKind::SourceAway, fault).part(&sample.source));
    }

    for (sink, fault) in sample.sinks.iter().zip(&faults.sinks) {
        // A sink that rejects a message is not away.
        if let Some(fault) = fault.iter().find(|fault| !fault.latest.is_rejection()) {
            let mut event = outage(HistoryEventKind::SinkAway, fault).part(&sink.id);
            event.waiting = Some(sink.waiting);
            events.push(event);
        }
    }

    events
        .into_iter()
        .map(|event| event.of(&sample.id))
        .collect()
}

fn condition(kind: HistoryEventKind, since_ms: u64, fault: &Fault) -> HistoryEvent {
    let mut event = HistoryEvent::since(since_ms, kind).with_reason(fault.text.as_str());
    event.cause = Some(fault.cause);
    event
}

fn outage(kind: HistoryEventKind, fault: &OngoingFault) -> HistoryEvent {
    let mut event = condition(kind, fault.since_ms.cast_unsigned(), &fault.latest);
    event.failures = Some(fault.failures);
    event
}

/// Groups each workflow's new dead letters into events.
#[derive(Debug, Default)]
pub(super) struct DeadLetterBursts {
    /// By workflow and epoch: the dead letters that are counted, and the latest event.
    runs: HashMap<(String, u64), (u64, HistoryEvent)>,
}

impl DeadLetterBursts {
    /// Returns the event that a workflow's new dead letters start or extend, if it has any.
    pub(super) fn observe(
        &mut self,
        workflow: &Workflow,
        sample: &WorkflowCounterSample,
        now_ms: u64,
    ) -> Option<HistoryEvent> {
        let run = (sample.id.clone(), sample.epoch);
        let previous = self.runs.get(&run);
        let counted = previous.map_or(0, |(counted, _)| *counted);
        let added = sample
            .dead_letters
            .checked_sub(counted)
            .filter(|added| *added > 0)?;

        let mut event = match previous {
            Some((_, event)) if event.until_ms >= Some(now_ms.saturating_sub(BURST_GAP_MS)) => {
                event.clone()
            }
            _ => first_of_burst(workflow, now_ms),
        };
        event.until_ms = Some(now_ms);
        *event.messages.get_or_insert(0) += added;

        self.runs.insert(run, (sample.dead_letters, event.clone()));
        Some(event)
    }

    /// Forgets a run that has ended.
    pub(super) fn forget(&mut self, sample: &WorkflowCounterSample) {
        self.runs.remove(&(sample.id.clone(), sample.epoch));
    }
}

fn first_of_burst(workflow: &Workflow, now_ms: u64) -> HistoryEvent {
    let event = HistoryEvent::at(now_ms, HistoryEventKind::DeadLettered).of(workflow.id());
    let steps = workflow.counts().nodes.into_iter();
    let latest = steps
        .filter_map(|step| Some((step.id, step.last_error?)))
        .max_by_key(|(_, error)| error.time_ms);

    match latest {
        Some((step, error)) => event.part(&step).with_reason(error.reason),
        None => event,
    }
}
