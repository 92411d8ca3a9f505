//! Rescues the messages in a copy of a replicated log whose group has continued without them (I6).
//!
//! The group has reused their sequence numbers, so they become an orphaned backlog in the node's own
//! log, under a new stream name. Dead letters also move there, and from there to their owner.

use std::ops::Range;

use async_trait::async_trait;
use bytes::Bytes;
use hermod_model::control::SalvageReport;
use hermod_wal::{Batch, Log, LogStreamInfo, Seq};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::Engine;
use crate::{
    buffer::{
        migration::{self, MigrationError},
        orphaned::{self, BufferBacklog},
        parking::ParkedStream,
    },
    dead_letter::DeadLetterQueue,
    storage::{
        cursor::StoredCursor,
        held, kept, keys,
        log::{DataLog, LogError},
        parked,
    },
};

/// Identifies a record and its contents.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordDigest {
    seq: u64,
    digest: [u8; 32],
}

impl RecordDigest {
    /// Describes the first record of a stream at or after `from`, if there is one.
    pub async fn read(log: &Log, stream: &str, from: u64) -> Result<Option<Self>, MigrationError> {
        let stored = stored_range(log, stream);
        let seq = from.max(stored.start);
        if seq >= stored.end {
            return Ok(None);
        }

        let records = read(log, stream, seq).await?;
        Ok(Some(Self {
            seq,
            digest: Sha256::digest(&records[0]).into(),
        }))
    }
}

/// The log with which the group has continued.
#[async_trait]
pub trait SurvivingLog: Sync {
    /// See [`RecordDigest::read`].
    async fn digest(&self, stream: &str, from: u64)
    -> Result<Option<RecordDigest>, MigrationError>;
}

/// Moves the undelivered messages and open dead letters of `copy` to the node's log, except for
/// those that `surviving` is known to have. It can be repeated with a fresh copy.
pub async fn salvage(
    engine: &Engine,
    copy: &Log,
    surviving: &dyn SurvivingLog,
) -> Result<SalvageReport, MigrationError> {
    let no_log = || MigrationError::Source("the node has no log".to_owned());
    let target = engine.log().ok_or_else(no_log)?;
    let mut report = SalvageReport::default();

    for mut backlog in orphaned::backlogs(copy) {
        let shared = shared_end(copy, surviving, &backlog.stream).await?;
        let mut others = unshared_parked(copy, surviving, &backlog.stream, shared).await?;
        let mut kept = kept::streams(copy, &backlog.stream);
        // They precede the buffer's stream, so they are shared if its first record is.
        let is_shared = shared > stored_range(copy, &backlog.stream).start;
        for stream in kept.iter_mut().filter(|_| !is_shared) {
            stream.first = Seq(shared_end(copy, surviving, &stream.name).await?);
        }
        kept.retain(|stream| !is_shared && stream.first < stream.next);

        let buffered = backlog.cursor.max(shared)..backlog.end;
        if kept.is_empty() {
            backlog.cursor = buffered.start;
        }
        others.extend(kept);

        let messages = buffered.end.saturating_sub(buffered.start)
            + others
                .iter()
                .map(|stream| stream.next.0 - stream.first.0)
                .sum::<u64>();
        if messages > 0 {
            copy_backlog(copy, &target, &backlog, buffered, &others).await?;
        }
        report.messages += messages;
        report.held += held::total(copy, &backlog.scope);
        report.dead_letters +=
            move_dead_letters(engine, copy, surviving, &backlog.workflow).await?;
    }
    Ok(report)
}

/// Returns the sequence number up to which both logs are known to have had the same records. Records
/// contain IDs and times, so if one is equal, it and all earlier ones precede the fork.
async fn shared_end(
    copy: &Log,
    surviving: &dyn SurvivingLog,
    stream: &str,
) -> Result<u64, MigrationError> {
    let mut unknown = stored_range(copy, stream);
    while !unknown.is_empty() {
        let middle = unknown.start.midpoint(unknown.end);
        if let Some(theirs) = surviving.digest(stream, middle).await?
            && RecordDigest::read(copy, stream, theirs.seq).await? == Some(theirs)
        {
            unknown.start = theirs.seq + 1;
        } else {
            unknown.end = middle;
        }
    }
    Ok(unknown.start)
}

/// Returns the parts of a buffer's parked streams that the surviving log is not known to have had.
async fn unshared_parked(
    copy: &Log,
    surviving: &dyn SurvivingLog,
    buffer: &str,
    shared_in_buffer: u64,
) -> Result<Vec<LogStreamInfo>, MigrationError> {
    let has_shared_messages = shared_in_buffer > stored_range(copy, buffer).start;
    let mut streams = parked::streams(copy, buffer);
    for stream in &mut streams {
        stream.first = Seq(if has_shared_messages {
            ParkedStream::new(copy, stream)
                .partition_point(|seq| seq < shared_in_buffer)
                .map_err(|error| MigrationError::Source(error.to_string()))?
        } else {
            shared_end(copy, surviving, &stream.name).await?
        });
    }
    streams.retain(|stream| stream.first < stream.next);
    Ok(streams)
}

/// `others` are its streams of parked and kept messages.
async fn copy_backlog(
    copy: &Log,
    target: &DataLog,
    backlog: &BufferBacklog,
    buffered: Range<u64>,
    others: &[LogStreamInfo],
) -> Result<(), MigrationError> {
    // Each attempt derives the same name, so transactional sinks recognize a repetition.
    let last = match others.first() {
        Some(stream) => read(copy, &stream.name, stream.next.0 - 1).await?,
        None => read(copy, &backlog.stream, backlog.end - 1).await?,
    };
    let instance = format!(
        "{:016x}-{}",
        hermod_sdk::fingerprint(&last[0]),
        backlog.epoch
    );
    let scope = format!("{}~{instance}", backlog.workflow);
    let name = keys::buffer_stream(&backlog.workflow, &instance);
    if orphaned::stream_of(target.log(), &scope).is_some() {
        return Ok(());
    }

    copy_stream(copy, &backlog.stream, buffered, target, &name).await?;
    for stream in others {
        let renamed = keys::accompanying(&stream.name, &backlog.stream, &name);
        copy_stream(
            copy,
            &stream.name,
            stream.first.0..stream.next.0,
            target,
            &renamed,
        )
        .await?;
    }

    // I4: without its journal, a queue would repeat a deleted message whose successors are compacted away.
    let journals = keys::queue_journals(&backlog.stream);
    for stream in copy.streams() {
        if stream.name.starts_with(&journals) {
            let renamed = keys::accompanying(&stream.name, &backlog.stream, &name);
            let seqs = stored_range(copy, &stream.name);
            copy_stream(copy, &stream.name, seqs, target, &renamed).await?;
        }
    }

    // The backlog exists only once it has its registers.
    let registers = target.write(|batch| copy_registers(copy, backlog, &scope, &name, batch));
    Ok(registers.await?)
}

async fn copy_stream(
    copy: &Log,
    original: &str,
    mut seqs: Range<u64>,
    target: &DataLog,
    name: &str,
) -> Result<(), MigrationError> {
    if let Some(incomplete) = target.log().find_stream(name) {
        target.write(|batch| batch.remove(incomplete)).await?;
    }
    let stream = target.log().stream(name).map_err(LogError::from)?;
    target
        .write(|batch| batch.start_at(stream, Seq(seqs.start)))
        .await?;

    while !seqs.is_empty() {
        let records = read(copy, original, seqs.start).await?;
        target
            .write(|batch| {
                for record in &records {
                    batch.append(stream, record);
                }
            })
            .await?;
        seqs.start += records.len() as u64;
    }
    Ok(())
}

fn copy_registers(
    copy: &Log,
    backlog: &BufferBacklog,
    scope: &str,
    stream: &str,
    batch: &mut Batch,
) {
    let original = &backlog.scope;
    let unchanged = [
        keys::epoch,
        keys::followed_order,
        keys::key_history,
        keys::level,
        keys::replayed,
        keys::source_keys,
        keys::store,
        keys::stored_headers,
    ]
    .into_iter()
    .filter_map(|key| Some((key(original), copy.register(&key(original))?)))
    .chain(copy.registers(&keys::oldest_parked(original, "")))
    .chain(copy.registers(&keys::receipts(original, "")))
    .chain(copy.registers(&keys::former_steps(original)))
    .chain(copy.registers(&keys::graphs(original)));
    for (name, value) in unchanged {
        batch.set(&keys::rescoped(&name, original, scope), &value);
    }

    for (name, value) in copy.registers(&keys::row_schemas(&backlog.stream)) {
        batch.set(&name.replacen(&backlog.stream, stream, 1), &value);
    }

    for (name, value) in copy.registers(&keys::cursors(original)) {
        let stored = StoredCursor::from_bytes(&value);
        if let Some(mut cursor) = stored.filter(|cursor| *cursor.stream == *backlog.stream) {
            cursor.next = cursor.next.max(backlog.cursor);
            cursor.stream = stream.into();
            batch.set(&keys::rescoped(&name, original, scope), &cursor.to_bytes());
        }
    }
    batch.set(&keys::buffer(scope), stream.as_bytes());
}

async fn move_dead_letters(
    engine: &Engine,
    copy: &Log,
    surviving: &dyn SurvivingLog,
    workflow: &str,
) -> Result<u64, MigrationError> {
    let name = keys::dead_letter_stream(workflow);
    let Some(stream) = copy.find_stream(&name) else {
        return Ok(0);
    };
    let shared = shared_end(copy, surviving, &name).await?;
    // Kept dead letters precede the stream, so they are shared if its first record is.
    let shares_kept = shared > stored_range(copy, &name).start
        || shares_kept_streams(copy, surviving, workflow).await?;
    DataLog::new(copy.clone())
        .write(|batch| {
            batch.trim(stream, Seq(shared));
            if shares_kept {
                for (register, _) in copy.registers(&keys::kept_index(workflow, "")) {
                    batch.unset(&register);
                }
            }
        })
        .await?;

    let Some(queue) = DeadLetterQueue::open(copy, workflow) else {
        return Ok(0);
    };
    let count = queue.count();
    queue
        .hand_over(0, |chunk| engine.adopt_dead_letters(workflow, false, chunk))
        .await?;
    Ok(count)
}

/// Returns whether both logs have the same copies from the compaction of a dead-letter queue.
async fn shares_kept_streams(
    copy: &Log,
    surviving: &dyn SurvivingLog,
    workflow: &str,
) -> Result<bool, MigrationError> {
    for side in 0..2 {
        let name = keys::kept_dead_letters(workflow, side);
        if shared_end(copy, surviving, &name).await? < stored_range(copy, &name).end {
            return Ok(false);
        }
    }
    Ok(true)
}

fn stored_range(log: &Log, stream: &str) -> Range<u64> {
    let bounds = log
        .find_stream(stream)
        .and_then(|stream| log.bounds(stream));
    bounds.map_or(0..0, |bounds| bounds.first.0..bounds.durable.0)
}

/// Reads at least one record.
async fn read(log: &Log, stream: &str, from: u64) -> Result<Vec<Bytes>, MigrationError> {
    let log = log.clone();
    let name = stream.to_owned();
    let records = tokio::task::spawn_blocking(move || migration::read_records(&log, &name, from))
        .await
        .map_err(|error| MigrationError::Source(error.to_string()))??;

    if records.is_empty() {
        return Err(MigrationError::Source(format!("`{stream}` ends at {from}")));
    }
    Ok(records)
}
