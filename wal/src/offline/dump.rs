//! Reads streams without opening the log: read-only and without taking its lock.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use crate::disk::{Disk, DiskFile, NativeDisk};
use crate::error::LogOpenError;
use crate::format::file_name::LogFileName;
use crate::format::table::SegmentTable;
use crate::format::{SegmentHeader, SegmentHeaderStatus};
use crate::offline::fragments::{StreamFragment, StreamFragmentMap, add_segment};
use crate::offline::{OfflineSegment, OfflineSegmentIter, list_log_files, open_segment};
use crate::read::record::{LogReadLimit, LogStreamRecord, RecordReadRequest};
use crate::read::view::{ReadAheadChunk, RunReadError, SegmentFileView};
use crate::recover::listing::LogDirListing;
use crate::recover::{RecoveredLog, recover};
use crate::segment::index::SegmentIndex;
use crate::seq::SeqRange;
use crate::{Seq, StreamId};

/// Limit for each read from a run.
const LIMIT: LogReadLimit = LogReadLimit {
    records: 1024,
    bytes: 1 << 20,
};

/// One item of a stream dump.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum StreamDumpItem {
    /// A record.
    Record(LogStreamRecord),
    /// Records lost to damage (I6).
    Lost {
        /// The first lost record.
        from: Seq,
        /// The first record after the loss.
        to: Seq,
    },
}

/// Reads a stream's records in order starting at `from`, passing each to `visit` until it returns
/// `Break`. Changes nothing and takes no lock.
///
/// If the log is running, the output may not be a consistent snapshot.
///
/// # Errors
/// [`LogOpenError::UnknownStream`] if there is no stream with that name.
pub fn dump(
    dir: impl AsRef<Path>,
    stream: &str,
    from: Seq,
    mut visit: impl FnMut(StreamDumpItem) -> ControlFlow<()>,
) -> Result<(), LogOpenError> {
    let (dir, mut from) = (dir.as_ref(), from);
    for is_last_attempt in [false, false, false, false, true] {
        let listing = list_log_files(&NativeDisk, dir)?;
        let recovered = recover(&NativeDisk, dir, &listing)?;
        let mut streams = recovered.table.streams.iter();
        let Some((id, entry)) = streams.find(|(_, entry)| *entry.name == *stream) else {
            return Err(LogOpenError::UnknownStream {
                dir: dir.to_owned(),
                name: stream.to_owned(),
            });
        };
        let extent = SeqRange {
            first: entry.contents.first.max(from),
            next: entry.contents.next,
        };
        let mut log_changed = false;
        let mut on_item = |item| {
            match &item {
                StreamDumpItem::Record(record) => from = record.seq.next(),
                // A running log may have moved or trimmed the records in the meantime, so rescan
                // from here.
                StreamDumpItem::Lost {
                    from: lost_from, ..
                } if !is_last_attempt && segments_changed(dir, &listing) => {
                    (from, log_changed) = (*lost_from, true);
                    return ControlFlow::Break(());
                }
                StreamDumpItem::Lost { to, .. } => from = *to,
            }
            visit(item)
        };
        let mut reader = OfflineLogReader::new(
            &NativeDisk,
            dir,
            &listing,
            &recovered,
            Some((*id, extent.first)),
        )?;
        let result = reader.walk(*id, extent, &mut on_item).map(drop);
        if !log_changed {
            return result;
        }
    }
    Ok(())
}

/// Returns whether a running log has created or reclaimed segments since they were listed.
fn segments_changed(dir: &Path, listing: &LogDirListing) -> bool {
    list_log_files(&NativeDisk, dir)
        .is_ok_and(|current| !current.live.keys().eq(listing.live.keys()))
}

/// A reader for a log that this process has not opened.
pub(crate) struct OfflineLogReader<'a> {
    disk: &'a dyn Disk,
    dir: &'a Path,
    /// The location of each stream's records.
    fragments: BTreeMap<StreamId, StreamFragmentMap>,
    /// The most recently read segment.
    current: Option<ReadableSegment>,
}

impl<'a> OfflineLogReader<'a> {
    /// Locates the records of all streams, or of one stream starting at a given record.
    pub(crate) fn new(
        disk: &'a dyn Disk,
        dir: &'a Path,
        listing: &LogDirListing,
        log_end: &RecoveredLog,
        only: Option<(StreamId, Seq)>,
    ) -> Result<Self, LogOpenError> {
        let mut fragments: BTreeMap<StreamId, StreamFragmentMap> = BTreeMap::new();
        let mut segments = OfflineSegmentIter::new(disk, dir, listing);
        while let Some(entry) = segments.advance()? {
            // If the next table is damaged, scan the segment itself.
            if let (Some(table), Some(only)) = (segments.next_table(), only)
                && ends_before(table, only)
            {
                continue;
            }
            entry.truncations.apply_before(entry.number, &mut fragments);
            if let Some(ReadableSegment { header, file }) =
                entry.opened.and_then(ReadableSegment::from_opened)
            {
                let end = if segments.is_last() {
                    log_end.last.as_ref().map(|last| last.end)
                } else {
                    entry.known_end
                };
                let path = LogFileName::Live(entry.number).path(dir);
                let index = SegmentIndex::build(file.as_ref(), &header, end)
                    .map_err(LogOpenError::io(path))?;
                add_segment(
                    &mut fragments,
                    entry.number,
                    &index,
                    only.map(|(stream, _)| stream),
                );
            }
            entry.truncations.apply_after(entry.number, &mut fragments);
        }
        Ok(Self {
            disk,
            dir,
            fragments,
            current: None,
        })
    }

    /// Passes a stream's records to `visit` and reports the gaps between them.
    pub(crate) fn walk(
        &mut self,
        stream: StreamId,
        extent: SeqRange,
        visit: &mut dyn FnMut(StreamDumpItem) -> ControlFlow<()>,
    ) -> Result<ControlFlow<()>, LogOpenError> {
        let mut next = extent.first;
        let fragments = self.fragments.remove(&stream).unwrap_or_default();
        for (records, fragment) in fragments.within(extent) {
            if report_lost(next, records.first, visit).is_break()
                || self.read(stream, fragment, records, visit)?.is_break()
            {
                return Ok(ControlFlow::Break(()));
            }
            next = records.next;
        }
        Ok(report_lost(next, extent.next, visit))
    }

    fn read(
        &mut self,
        stream: StreamId,
        fragment: &StreamFragment,
        records: SeqRange,
        visit: &mut dyn FnMut(StreamDumpItem) -> ControlFlow<()>,
    ) -> Result<ControlFlow<()>, LogOpenError> {
        let cached = self.current.take();
        let cached = cached.filter(|segment| segment.header.number == fragment.segment);
        let segment = match cached {
            Some(segment) => Some(segment),
            None => open_segment(self.disk, self.dir, fragment.segment)?
                .and_then(ReadableSegment::from_opened),
        };
        let Some(segment) = segment else {
            return Ok(report_lost(records.first, records.next, visit));
        };
        let view = SegmentFileView {
            number: fragment.segment,
            seed: segment.header.seed(),
            file: segment.file.as_ref(),
            sealed: false,
        };
        let (mut from, mut chunk) = (records.first, ReadAheadChunk::default());
        while from < records.next {
            let request = RecordReadRequest {
                stream,
                from,
                limit: LIMIT,
                durable_only: true,
            };
            let decoded = match view.read(request, &[fragment.run], records.next, &mut chunk) {
                Ok(decoded) => decoded,
                Err(RunReadError::Io(error)) => {
                    return Err(LogOpenError::io(
                        LogFileName::Live(fragment.segment).path(self.dir),
                    )(error));
                }
                // The run was intact a moment ago, so either a running log has recycled the file or
                // it has just been damaged.
                Err(RunReadError::Missing | RunReadError::Corrupt(_)) => {
                    return Ok(report_lost(from, records.next, visit));
                }
            };
            for record in decoded {
                from = record.seq.next();
                if visit(StreamDumpItem::Record(record)).is_break() {
                    return Ok(ControlFlow::Break(()));
                }
            }
        }
        self.current = Some(segment);
        Ok(ControlFlow::Continue(()))
    }
}

/// I6: reports missing records.
fn report_lost(
    from: Seq,
    to: Seq,
    visit: &mut dyn FnMut(StreamDumpItem) -> ControlFlow<()>,
) -> ControlFlow<()> {
    if from < to {
        visit(StreamDumpItem::Lost { from, to })
    } else {
        ControlFlow::Continue(())
    }
}

/// Returns whether a stream had no records at or after `from` when the segment with this table
/// started.
fn ends_before(table: &SegmentTable, (stream, from): (StreamId, Seq)) -> bool {
    let entry = table.streams.get(&stream);
    entry.is_none_or(|entry| entry.contents.next <= from)
}

/// A segment opened for reading.
struct ReadableSegment {
    header: SegmentHeader,
    file: Arc<dyn DiskFile>,
}

impl ReadableSegment {
    /// Returns `None` if the header is unreadable, which makes the whole segment unreadable.
    fn from_opened(OfflineSegment { file, preamble }: OfflineSegment) -> Option<Self> {
        match preamble.header_status {
            SegmentHeaderStatus::Valid(header) => Some(Self { header, file }),
            _ => None,
        }
    }
}
