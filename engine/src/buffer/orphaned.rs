//! Buffers fenced by another owner. They are renamed and drained later, or discarded.
//!
//! Everything tied to the sequence numbers of one buffer stream is stored under a *scope*: the
//! workflow ID for the active buffer, and `{workflow}~{instance}` for an orphaned one. IDs never
//! contain `~`.

use hermod_wal::{Batch, Log, StreamId};

use super::former_offsets;
use crate::{
    plan::AcknowledgmentLevel,
    storage::{
        cursor::StoredCursor, epoch, held, kept, keys, log::stored_number, parked, row_schemas,
    },
};

/// A buffer stream, either active or orphaned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BufferBacklog {
    /// ID of the workflow.
    pub workflow: String,
    /// Scope under which the buffer is stored. For the active buffer, this is the workflow ID.
    pub scope: String,
    /// Name of the stream.
    pub stream: String,
    /// Epoch of the buffer's last owner.
    pub epoch: u64,
    /// First sequence number that at least one sink has not passed.
    pub cursor: u64,
    /// Sequence number of the next message.
    pub end: u64,
}

impl BufferBacklog {
    /// Returns whether another owner has fenced the buffer.
    pub fn is_orphaned(&self) -> bool {
        self.scope != self.workflow
    }

    /// Returns the number of messages waiting for at least one sink.
    pub fn messages(&self) -> u64 {
        self.end.saturating_sub(self.cursor)
    }
}

/// Lists all buffer streams in the log, including orphaned ones.
pub(crate) fn backlogs(log: &Log) -> Vec<BufferBacklog> {
    let registers = log.registers(keys::BUFFERS);
    let scopes = registers
        .iter()
        .filter_map(|(name, _)| name.strip_prefix(keys::BUFFERS));
    scopes.filter_map(|scope| backlog(log, scope)).collect()
}

/// Returns the buffer of a scope, if there is one.
pub(crate) fn backlog(log: &Log, scope: &str) -> Option<BufferBacklog> {
    let (stream, id) = stream_of(log, scope)?;
    let bounds = log.bounds(id)?;
    let first = kept::lowest_cursor(log, &stream, bounds.first.0);
    let prefix = keys::cursors(scope);
    let cursors = log
        .registers(&prefix)
        .into_iter()
        .filter_map(|(name, bytes)| {
            let cursor =
                StoredCursor::from_bytes(&bytes).filter(|cursor| *cursor.stream == *stream)?;
            let parked = parked::oldest(log, scope, name.strip_prefix(&prefix)?);
            Some(cursor.next.max(first).min(parked.unwrap_or(u64::MAX)))
        });
    let cursor = cursors.min().unwrap_or(bounds.first.0);
    Some(BufferBacklog {
        workflow: workflow_of(scope).to_owned(),
        scope: scope.to_owned(),
        stream,
        epoch: epoch::latest(log, scope),
        cursor,
        end: bounds.durable.0,
    })
}

/// Returns the number of messages in a workflow's backlog or held by its steps.
pub(crate) fn undelivered(log: &Log, workflow: &str) -> u64 {
    backlog(log, workflow).map_or(0, |backlog| backlog.messages()) + held::total(log, workflow)
}

/// Returns whether a sink has settled messages ahead of its cursor, or may have under a former ID.
pub(crate) fn may_have_settled(log: &Log, scope: &str, sink: &str) -> bool {
    let is_new = log.register(&keys::cursor(scope, sink)).is_none();
    log.register(&keys::settled(scope, sink)).is_some()
        || (is_new && !log.registers(&keys::settled(scope, "")).is_empty())
}

pub(crate) fn stream_of(log: &Log, scope: &str) -> Option<(String, StreamId)> {
    let name = log.register(&keys::buffer(scope))?;
    let name = String::from_utf8(name.to_vec()).ok()?;
    let id = log.find_stream(&name)?;
    Some((name, id))
}

/// Returns whether the workflow's data in the log predates this node's current ownership.
///
/// Data whose epoch was not issued by a store is this node's own history and stays in use.
pub(crate) fn is_fenced(log: &Log, workflow: &str, store: &str, first_owned_epoch: u64) -> bool {
    let latest = epoch::latest(log, workflow);
    match log.register(&keys::store(workflow)) {
        Some(stored) if stored == store.as_bytes() => latest < first_owned_epoch,
        Some(_) => true,
        None => false,
    }
}

/// What happened to a fenced buffer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FencedBufferOutcome {
    /// There was no buffer, or it had no backlog.
    Nothing,
    /// The buffer was dropped, because at level `delivered` the source still has its backlog.
    Discarded {
        /// Number of messages that were dropped.
        messages: u64,
    },
    /// The buffer is orphaned until it is drained. Applies at level `durable`, and at `delivered`
    /// if it holds replayed dead letters, which no source has.
    Stranded(BufferBacklog),
}

/// Returns the scope that a buffer stream has once it is orphaned.
pub fn orphan_scope(workflow: &str, stream: &str) -> String {
    let instance = stream.rsplit('/').next().unwrap_or_default();
    format!("{workflow}~{instance}")
}

/// Returns the workflow that a scope belongs to.
pub(crate) fn workflow_of(scope: &str) -> &str {
    scope.split('~').next().unwrap_or(scope)
}

/// Returns whether the source would provide a whole backlog again.
pub(crate) fn is_still_at_source(log: &Log, backlog: &BufferBacklog) -> bool {
    // I3: a replayed dead letter exists nowhere else.
    let has_replays = replayed_end(log, &backlog.scope) > backlog.cursor;
    is_level_delivered(log, &backlog.scope) && !has_replays
}

/// Decides what to do with a fenced buffer.
pub(crate) fn classify(log: &Log, workflow: &str) -> FencedBufferOutcome {
    let Some(buffer) = backlog(log, workflow) else {
        return FencedBufferOutcome::Nothing;
    };
    match buffer.messages() {
        0 => FencedBufferOutcome::Nothing,
        messages if is_still_at_source(log, &buffer) => FencedBufferOutcome::Discarded { messages },
        _ => {
            let scope = orphan_scope(workflow, &buffer.stream);
            FencedBufferOutcome::Stranded(BufferBacklog { scope, ..buffer })
        }
    }
}

/// Returns whether a buffer was written at level `delivered`, so that the source still has
/// everything except replayed dead letters.
pub(crate) fn is_level_delivered(log: &Log, scope: &str) -> bool {
    let level = log.register(&keys::level(scope));
    level.is_some_and(|level| level == AcknowledgmentLevel::Delivered.as_str().as_bytes())
}

/// Returns the sequence number after the last replayed or resent message in a buffer.
pub(crate) fn replayed_end(log: &Log, scope: &str) -> u64 {
    stored_number(log, &keys::replayed(scope)).unwrap_or(0)
}

/// Adds to `batch` the changes that orphan or discard a fenced buffer.
pub(crate) fn retire(log: &Log, workflow: &str, outcome: &FencedBufferOutcome, batch: &mut Batch) {
    former_offsets::leave_all(log, workflow, batch);
    for (name, _) in log.registers(&keys::positions(workflow)) {
        // The store's position is newer than that of a fenced owner.
        batch.unset(&name);
    }
    if *outcome != FencedBufferOutcome::Nothing && is_level_delivered(log, workflow) {
        // I1: the backlog is dropped, so the retries of its senders must be stored again.
        let streams = keys::key_streams(workflow);
        for stream in streams.iter().filter_map(|name| log.find_stream(name)) {
            batch.remove(stream);
        }
        batch.unset(&keys::key_manifest(workflow));
    }
    let FencedBufferOutcome::Stranded(BufferBacklog { scope, .. }) = outcome else {
        return remove_buffer(log, workflow, batch);
    };
    for name in registers(log, workflow) {
        let value = log.register(&name).unwrap_or_default();
        batch.set(&keys::rescoped(&name, workflow, scope), &value);
        batch.unset(&name);
    }
}

/// Adds to `batch` the removal of a buffer and all of its associated data.
pub(crate) fn remove_buffer(log: &Log, scope: &str, batch: &mut Batch) {
    if let Some((name, stream)) = stream_of(log, scope) {
        row_schemas::remove_all(log, &name, batch);
        for other in log.streams() {
            if keys::accompanies(&other.name, &name) {
                batch.remove(other.id);
            }
        }
        batch.remove(stream);
    }
    let state_prefix = keys::operator_states(scope);
    for stream in log.streams() {
        if stream.name.starts_with(&state_prefix) {
            batch.remove(stream.id);
        }
    }
    for name in registers(log, scope) {
        batch.unset(&name);
    }
}

/// Returns the registers tied to the sequence numbers of a scope's buffer.
fn registers(log: &Log, scope: &str) -> Vec<String> {
    let fixed_names = [
        keys::buffer(scope),
        keys::epoch(scope),
        keys::key_history(scope),
        keys::backlog_update(scope),
        keys::followed_order(scope),
        keys::level(scope),
        keys::pending_replays(scope),
        keys::replayed(scope),
        keys::resend_job(scope),
        keys::retention(scope),
        keys::source_keys(scope),
        keys::store(scope),
        keys::stored_headers(scope),
    ];
    let mut names: Vec<String> = fixed_names
        .into_iter()
        .filter(|name| log.register(name).is_some())
        .collect();
    let prefixes = [
        keys::confirmed(scope, ""),
        keys::cursors(scope),
        keys::former_steps(scope),
        keys::written_steps(scope),
        keys::graphs(scope),
        keys::held_by(scope, ""),
        keys::outcomes(scope, ""),
        keys::oldest_parked(scope, ""),
        keys::failure_clocks(scope, ""),
        keys::receipts(scope, ""),
        keys::waiting(scope),
        keys::settled(scope, ""),
        keys::sink_watermarks(scope),
    ];
    for prefix in prefixes {
        names.extend(log.registers(&prefix).into_iter().map(|(name, _)| name));
    }
    names
}
