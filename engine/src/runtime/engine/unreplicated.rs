//! Counts what the node's own log holds that no source and no other node has.

use std::collections::BTreeMap;

use hermod_model::operations::UnreplicatedData;
use hermod_wal::{Log, LogStreamInfo};

use super::Engine;
use crate::{
    buffer::orphaned::{self, BufferBacklog},
    storage::{keys, receipts::ReceiptRegister},
};

/// Returns what each workflow has in the node's own log, in the order of their IDs. The node's
/// name is left empty.
pub fn unreplicated_data(engine: &Engine) -> Vec<UnreplicatedData> {
    let Some(log) = &engine.inner.options.log else {
        return Vec::new();
    };

    let mut tally = Tally::default();
    for backlog in orphaned::backlogs(log) {
        let undelivered = being_drained(engine, &backlog).unwrap_or_else(|| backlog.messages());
        tally.add_buffer(log, &backlog, undelivered);
    }
    for stream in log.streams() {
        tally.add_stream(&stream);
    }
    for workflow in engine.workflows_with_local_dead_letters() {
        let queue = engine.local_dead_letters(&workflow);
        tally.of(&workflow).dead_letters = queue.map_or(0, |queue| queue.count());
    }

    let entries = tally.0.into_values();
    entries.filter(|data| !data.is_empty()).collect()
}

/// Returns how many messages of an orphaned backlog are undelivered, if it is being drained. The log alone
/// cannot tell them from those that have passed a failing key.
pub fn being_drained(engine: &Engine, backlog: &BufferBacklog) -> Option<u64> {
    let drain = engine.workflow(&backlog.scope);
    Some(drain.filter(|_| backlog.is_orphaned())?.status().buffered)
}

/// The counts so far, by workflow.
#[derive(Default)]
struct Tally(BTreeMap<String, UnreplicatedData>);

impl Tally {
    /// Returns the counts of a workflow, or of the one that an orphaned buffer belongs to.
    fn of(&mut self, scope: &str) -> &mut UnreplicatedData {
        let workflow = orphaned::workflow_of(scope);
        let data = self.0.entry(workflow.to_owned()).or_default();
        workflow.clone_into(&mut data.workflow);
        data
    }

    fn add_buffer(&mut self, log: &Log, backlog: &BufferBacklog, undelivered: u64) {
        let scope = &backlog.scope;
        let data = self.of(scope);
        if !orphaned::is_still_at_source(log, backlog) {
            data.backlog += undelivered;
        }

        if log.register(&keys::retention(scope)).is_some()
            && let Some(bounds) = log
                .find_stream(&backlog.stream)
                .and_then(|id| log.bounds(id))
        {
            data.retained += backlog.cursor.saturating_sub(bounds.first.0);
        }

        for (_, encoded) in log.registers(&keys::receipts(scope, "")) {
            data.receipts +=
                ReceiptRegister::decode(&encoded).map_or(0, |register| register.attempts());
        }
    }

    fn add_stream(&mut self, stream: &LogStreamInfo) {
        let records = stream.next.0 - stream.first.0;
        if let Some(workflow) = keys::parked_owner(&stream.name) {
            self.of(workflow).parked += records;
        } else if let Some((scope, _)) = keys::operator_of(&stream.name) {
            self.of(scope).operators += u64::from(records > 0);
        }
    }
}
