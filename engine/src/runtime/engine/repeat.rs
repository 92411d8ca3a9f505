//! Makes a workflow that has no metadata store read its source from the start again.

use hermod_wal::{Batch, Log};

use crate::{
    buffer::{migration, orphaned},
    dead_letter::DeadLetterQueue,
    storage::{
        keys,
        log::{DataLog, LogError, stored_number},
    },
};

/// What earlier runs of a workflow have left in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EarlierRuns {
    /// Messages in the buffer or held by steps.
    pub undelivered: u64,
    /// Open dead letters.
    pub dead_letters: u64,
    /// How often the workflow was told to start over.
    pub repeats: u64,
}

impl EarlierRuns {
    /// Reads them from the log.
    pub fn of(log: &Log, workflow: &str) -> Self {
        Self {
            undelivered: orphaned::undelivered(log, workflow),
            dead_letters: DeadLetterQueue::open(log, workflow).map_or(0, |queue| queue.count()),
            repeats: repeats(log, workflow),
        }
    }
}

/// What a workflow forgets when it starts over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RepeatScope {
    /// Its source positions, and the state of its steps and tables. Messages that steps hold are lost.
    Progress,
    /// Its backlog and dead letters too.
    Everything,
}

/// Makes the next run of a stopped workflow start over. That run gets a new generation of positions,
/// so no offset that a transactional sink has committed covers its messages.
///
/// # Errors
/// Fails, and changes nothing, if the log rejects the write.
pub async fn start_over(log: &Log, workflow: &str, scope: RepeatScope) -> Result<(), LogError> {
    let count = repeats(log, workflow) + 1;
    let data_log = DataLog::new(log.clone());
    let write = data_log.write(|batch| {
        match scope {
            RepeatScope::Progress => remove_progress(log, workflow, batch),
            RepeatScope::Everything => migration::remove_workflow(log, workflow, batch),
        }
        batch.set(&keys::repeats(workflow), &count.to_le_bytes());
    });
    write.await
}

fn repeats(log: &Log, workflow: &str) -> u64 {
    stored_number(log, &keys::repeats(workflow)).unwrap_or(0)
}

fn remove_progress(log: &Log, workflow: &str, batch: &mut Batch) {
    let prefixes = [
        keys::positions(workflow),
        keys::table_status(workflow),
        keys::held_by(workflow, ""),
    ];
    for (name, _) in prefixes.iter().flat_map(|prefix| log.registers(prefix)) {
        batch.unset(&name);
    }

    let states = keys::operator_states(workflow);
    for stream in log.streams() {
        if stream.name.starts_with(&states) {
            batch.remove(stream.id);
        }
    }
}
