//! Takes over a remote buffer and restores the files needed to open its log.

use std::{io, ops::Range, path::Path, time::Duration};

use bytes::Bytes;
use hermod_sdk::{
    ConnectorError, ErrorPolicy, RemoteLog, RemoteLogName, RemoteLogReader, SinkFactory,
};
use hermod_wal::disk::ReplicaRestorer;

use super::{entry::RemoteBufferEntry, segment_index::RemoteSegmentIndex};
use crate::primitives::backoff::Backoff;

/// Retry backoff while the remote buffer is unreachable.
const BACKOFF_MIN: Duration = Duration::from_millis(50);
const BACKOFF_MAX: Duration = Duration::from_secs(2);

/// How long to retry an unreachable remote buffer at workflow start before reporting the error.
const STARTUP_RETRY_TIMEOUT: Duration = Duration::from_secs(10);

/// Number of entries per read.
const ENTRIES_PER_READ: usize = 32;

/// A remote buffer that this process owns, and its locally restored state.
pub(super) struct RestoredRemoteBuffer {
    pub(super) remote_log: Box<dyn RemoteLog>,
    pub(super) index: RemoteSegmentIndex,
    /// Segments that exist only in the remote buffer.
    pub(super) remote_only: Range<u64>,
}

/// Takes over the remote buffer, retrying transient errors for a limited time.
pub(super) async fn restore(
    factory: &dyn SinkFactory,
    name: &RemoteLogName,
    dir: &Path,
) -> Result<RestoredRemoteBuffer, String> {
    let mut backoff = Backoff::new(BACKOFF_MIN, BACKOFF_MAX);
    let started = tokio::time::Instant::now();
    loop {
        let error = match restore_once(factory, name, dir).await {
            Ok(restored) => return Ok(restored),
            Err(RemoteRestoreError::Remote(error)) => error,
            Err(RemoteRestoreError::Local(reason)) => return Err(reason),
        };
        if error.kind().policy() != ErrorPolicy::Pause || started.elapsed() > STARTUP_RETRY_TIMEOUT
        {
            return Err(error.report());
        }
        tokio::time::sleep(backoff.next_delay()).await;
    }
}

enum RemoteRestoreError {
    Remote(ConnectorError),
    Local(String),
}

impl From<ConnectorError> for RemoteRestoreError {
    fn from(error: ConnectorError) -> Self {
        Self::Remote(error)
    }
}

async fn restore_once(
    factory: &dyn SinkFactory,
    name: &RemoteLogName,
    dir: &Path,
) -> Result<RestoredRemoteBuffer, RemoteRestoreError> {
    let mut remote_log = factory.journal(name).await?.ok_or_else(|| {
        let kind = factory.spec().kind;
        RemoteRestoreError::Local(format!(
            "a `{kind}` sink cannot serve as a remote buffer. Use `nats` or `kafka`"
        ))
    })?;
    let mut files = SegmentFileRestorer::new(dir)?;
    let remote_only = if let Some(reader) = remote_log.reader() {
        let end = remote_log.end().await?;
        files.restore_newest(reader, end).await?
    } else {
        loop {
            let entries = remote_log.read().await?;
            if entries.is_empty() {
                break 0..0;
            }
            files.apply(&entries)?;
        }
    };
    tracing::info!(
        workflow = %name.workflow, bytes = files.bytes, left = remote_only.end - remote_only.start,
        "took over the remote buffer; remaining segments are fetched on demand"
    );
    Ok(RestoredRemoteBuffer {
        remote_log,
        index: files.index,
        remote_only,
    })
}

/// Writes the log's local segment files.
struct SegmentFileRestorer<'a> {
    dir: &'a Path,
    restorer: ReplicaRestorer,
    index: RemoteSegmentIndex,
    bytes: usize,
    /// Capacity of the most recently created segment.
    capacity: u64,
}

impl<'a> SegmentFileRestorer<'a> {
    fn new(dir: &'a Path) -> Result<Self, RemoteRestoreError> {
        Ok(Self {
            restorer: ReplicaRestorer::begin(dir).map_err(|error| local_error(dir, &error))?,
            dir,
            index: RemoteSegmentIndex::default(),
            bytes: 0,
            capacity: 0,
        })
    }

    fn apply(&mut self, entries: &[(u64, Bytes)]) -> Result<(), RemoteRestoreError> {
        for (entry_offset, entry) in entries {
            let result = match RemoteBufferEntry::read(entry)? {
                RemoteBufferEntry::Begin { segment, capacity } => {
                    self.index.record(segment, *entry_offset);
                    self.capacity = capacity;
                    self.restorer.segment(segment, capacity)
                }
                RemoteBufferEntry::Write {
                    segment,
                    offset,
                    bytes,
                } => {
                    self.bytes += bytes.len();
                    self.restorer.write(segment, offset, &bytes)
                }
            };
            result.map_err(|error| local_error(self.dir, &error))?;
        }
        Ok(())
    }

    /// Restores the newest segment, which is needed to open the log. Returns the range of the other
    /// segments.
    async fn restore_newest(
        &mut self,
        mut reader: Box<dyn RemoteLogReader>,
        end: u64,
    ) -> Result<Range<u64>, RemoteRestoreError> {
        let reader = &mut *reader;
        let first = reader.read(0..end, 1).await?;
        let Some((first_offset, first)) = first.first() else {
            return Ok(0..0);
        };
        let oldest = match RemoteBufferEntry::read(first)? {
            RemoteBufferEntry::Begin { segment, .. } => segment,
            // The start of this segment was trimmed, so its remaining entries are unusable.
            RemoteBufferEntry::Write { segment, .. } => segment + 1,
        };
        let newest = last_segment(reader, *first_offset..end).await?;
        self.index.record(newest + 1, end);
        let mut next = self.index.find(reader, newest).await?.start;
        while next < end {
            let entries = reader.read(next..end, ENTRIES_PER_READ).await?;
            self.apply(&entries)?;
            next = entries.last().map_or(end, |(last, _)| last + 1);
        }
        let remote_only = oldest..newest.max(oldest);
        for segment in remote_only.clone() {
            let result = self.restorer.absent(segment, self.capacity);
            result.map_err(|error| local_error(self.dir, &error))?;
        }
        Ok(remote_only)
    }
}

fn local_error(dir: &Path, error: &io::Error) -> RemoteRestoreError {
    RemoteRestoreError::Local(format!("`{}`: {error}", dir.display()))
}

/// Returns the segment of the last entry in `range`.
async fn last_segment(
    reader: &mut dyn RemoteLogReader,
    range: Range<u64>,
) -> Result<u64, ConnectorError> {
    let (mut segment, mut lookback) = (0, 1);
    loop {
        // The tail may consist of takeover markers, which are not entries, so search backward.
        let from = range.end.saturating_sub(lookback).max(range.start);
        let mut next = from;
        while let Some((last, entry)) = reader.read(next..range.end, ENTRIES_PER_READ).await?.last()
        {
            segment = RemoteBufferEntry::read(entry)?.segment();
            next = last + 1;
        }
        if next > from || from == range.start {
            return Ok(segment);
        }
        lookback *= 2;
    }
}
