//! Inspects and verifies a log without opening it: read-only and without taking its lock.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use crate::disk::{Disk, NativeDisk};
use crate::error::LogOpenError;
use crate::format::contents::LogStreamContents;
use crate::format::file_name::LogFileName;
use crate::format::relocation::RecordLocation;
use crate::format::table::{SegmentTable, StreamRecordGap};
use crate::format::{SegmentHeader, SegmentHeaderStatus, TABLE_OFFSET, VERSION};
use crate::offline::fragments::{StreamFragmentMap, add_segment};
use crate::offline::{OfflineSegment, OfflineSegmentIter, list_log_files, open_segment};
use crate::recover::damage::{DamagedSegmentPart, LogDamage};
use crate::recover::listing::LogDirListing;
use crate::recover::recover;
use crate::recover::replay::LogReplay;
use crate::segment::index::SegmentIndex;
use crate::seq::SeqRange;
use crate::{Seq, StreamId};

/// The contents of a log directory, as the next open would find them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogInspection {
    /// Directory of the log.
    pub dir: PathBuf,
    /// The format version that this release writes.
    pub format: u16,
    /// Segments, oldest first.
    pub segments: Vec<SegmentInfo>,
    /// Number of spare files.
    pub spares: usize,
    /// Total size of the spare files.
    pub spare_bytes: u64,
    /// Whether the log was closed cleanly.
    pub clean: bool,
    /// Size of the torn tail, in bytes.
    pub torn_bytes: u64,
    /// Streams, ordered by ID.
    pub streams: Vec<LogStreamSummary>,
    /// Registers, as name and value size in bytes.
    pub registers: Vec<(String, usize)>,
    /// Damage found. For segments other than the newest, only the headers are read.
    pub damage: Vec<LogDamage>,
}

/// Summary of one segment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SegmentInfo {
    /// The segment number.
    pub number: u64,
    /// File size in bytes.
    pub bytes: u64,
    /// Size of the table of streams and registers, in bytes.
    pub table_bytes: u64,
    /// Number of the segment's first batch.
    pub first_batch: u64,
    /// Whether the header is readable.
    pub readable: bool,
    /// Whether the table is readable.
    pub table_readable: bool,
    /// Size of the segment's retained records, including their headers. Only counted by
    /// verification; otherwise `None`.
    pub live_bytes: Option<u64>,
}

/// Summary of one stream.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogStreamSummary {
    /// The stream ID.
    pub id: StreamId,
    /// The stream name.
    pub name: String,
    /// The first record. Earlier ones were trimmed.
    pub first: Seq,
    /// Sequence number of the next record.
    pub next: Seq,
    /// Number of retained records: the expected count after inspection, and the count found intact
    /// after verification.
    pub records: u64,
    /// Number of records already marked as lost to earlier damage. Their sequence numbers stay
    /// assigned.
    pub lost: u64,
    /// Size of the retained records, including their headers. Only counted by verification;
    /// otherwise `None`.
    pub bytes: Option<u64>,
}

/// The result of reading and checking every byte of a log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogVerification {
    /// The contents of the directory, with `streams` reflecting the records actually found.
    pub inspection: LogInspection,
    /// Number of batches read.
    pub batches: u64,
    /// Number of records read, including trimmed ones.
    pub records: u64,
    /// All damage, with the exact records lost (I6), including trimmed ones.
    pub damage: Vec<LogDamage>,
    /// Whether no damage was found.
    pub healthy: bool,
}

/// Inspects a log's segment headers and its newest segment. Changes nothing and takes no lock.
///
/// If the log is running, the result may not be a consistent snapshot, and a batch that is being
/// written may be reported as `torn`.
pub fn inspect(dir: impl AsRef<Path>) -> Result<LogInspection, LogOpenError> {
    inspect_on(&NativeDisk, dir.as_ref())
}

/// Reads and checks every byte of a log. Changes nothing and takes no lock.
pub fn verify(dir: impl AsRef<Path>) -> Result<LogVerification, LogOpenError> {
    let dir = dir.as_ref();
    for _ in 0..3 {
        let listing = list_log_files(&NativeDisk, dir)?;
        let verification = verify_on(&NativeDisk, dir)?;
        // A running log may have moved or trimmed the missing records, in which case verification
        // starts over.
        if verification.healthy
            || list_log_files(&NativeDisk, dir)?
                .live
                .keys()
                .eq(listing.live.keys())
        {
            return Ok(verification);
        }
    }
    verify_on(&NativeDisk, dir)
}

pub(crate) fn inspect_on(disk: &dyn Disk, dir: &Path) -> Result<LogInspection, LogOpenError> {
    Ok(inspect_with_state(disk, dir)?.0)
}

/// Inspects a log and also returns its table and file listing.
fn inspect_with_state(
    disk: &dyn Disk,
    dir: &Path,
) -> Result<(LogInspection, SegmentTable, LogDirListing), LogOpenError> {
    let listing = list_log_files(disk, dir)?;
    let recovered = recover(disk, dir, &listing)?;
    let mut damage = recovered.report.damage;
    let mut segments = Vec::new();
    for (number, bytes) in &listing.live {
        segments.extend(segment_info(disk, dir, (*number, *bytes), &mut damage)?);
    }
    let streams = recovered
        .table
        .streams
        .iter()
        .map(|(id, entry)| LogStreamSummary {
            id: *id,
            name: entry.name.to_string(),
            first: entry.contents.first,
            next: entry.contents.next,
            records: (entry.contents.next.0 - entry.contents.first.0)
                .saturating_sub(entry.relocations.lost_count()),
            lost: entry.relocations.lost_count(),
            bytes: None,
        });
    let registers = recovered.table.registers.iter();
    let inspection = LogInspection {
        dir: dir.to_owned(),
        format: VERSION as u16,
        segments,
        spares: listing.spares.len(),
        spare_bytes: listing.spares.iter().map(|(_, bytes)| bytes).sum(),
        clean: recovered.report.clean,
        torn_bytes: recovered.report.torn_bytes,
        streams: streams.collect(),
        registers: registers
            .map(|(name, value)| (name.to_string(), value.len()))
            .collect(),
        damage,
    };
    Ok((inspection, recovered.table, listing))
}

fn segment_info(
    disk: &dyn Disk,
    dir: &Path,
    (number, bytes): (u64, u64),
    damage: &mut Vec<LogDamage>,
) -> Result<Option<SegmentInfo>, LogOpenError> {
    let Some(OfflineSegment { preamble, .. }) = open_segment(disk, dir, number)? else {
        return Ok(None);
    };
    damage.extend(preamble.header_mismatch.map(|(offset, bytes)| LogDamage {
        segment: number,
        offset,
        bytes,
        part: DamagedSegmentPart::HeaderCopy,
        lost: Vec::new(),
    }));
    let mut info = SegmentInfo {
        number,
        bytes,
        table_bytes: 0,
        first_batch: 0,
        readable: false,
        table_readable: preamble.table.is_some(),
        live_bytes: None,
    };
    if let SegmentHeaderStatus::Valid(header) = preamble.header_status {
        info.table_bytes = u64::from(header.table_bytes);
        info.first_batch = header.first_frame;
        info.readable = true;
    }
    Ok(Some(info))
}

pub(crate) fn verify_on(disk: &dyn Disk, dir: &Path) -> Result<LogVerification, LogOpenError> {
    let (mut inspection, table, listing) = inspect_with_state(disk, dir)?;
    let mut verifier = LogVerifier {
        dir,
        segments: OfflineSegmentIter::new(disk, dir, &listing),
        previous: None,
        replay: LogReplay::new(),
        fragments: BTreeMap::new(),
        batches: 0,
        records: 0,
    };
    while let Some(entry) = verifier.segments.advance()? {
        let (number, bytes) = (entry.number, listing.live[&entry.number]);
        entry
            .truncations
            .apply_before(number, &mut verifier.fragments);
        if let Some(opened) = entry.opened {
            verifier.verify_segment(number, opened, entry.known_end, bytes)?;
        }
        entry
            .truncations
            .apply_after(number, &mut verifier.fragments);
        verifier.previous = Some(number);
    }
    count_live_records(&mut inspection, &verifier.fragments);
    verifier.report_missing(&table);
    let damage = verifier.replay.damage;
    Ok(LogVerification {
        inspection,
        batches: verifier.batches,
        records: verifier.records,
        healthy: damage.is_empty(),
        damage,
    })
}

/// A verification in progress.
struct LogVerifier<'a> {
    dir: &'a Path,
    segments: OfflineSegmentIter<'a>,
    /// The segment before the one being read.
    previous: Option<u64>,
    replay: LogReplay,
    /// The records found so far, by stream.
    fragments: BTreeMap<StreamId, StreamFragmentMap>,
    batches: u64,
    records: u64,
}

impl LogVerifier<'_> {
    fn verify_segment(
        &mut self,
        number: u64,
        OfflineSegment { file, preamble }: OfflineSegment,
        known_end: Option<u32>,
        bytes: u64,
    ) -> Result<(), LogOpenError> {
        let path = LogFileName::Live(number).path(self.dir);
        let SegmentHeaderStatus::Valid(header) = preamble.header_status else {
            self.replay
                .record_damage(number, (0, bytes), DamagedSegmentPart::Header, Vec::new());
            return Ok(());
        };
        if let Some(extent) = preamble.header_mismatch {
            // I6: nothing is lost yet, but damage to the remaining header copy would lose the
            // segment.
            self.replay
                .record_damage(number, extent, DamagedSegmentPart::HeaderCopy, Vec::new());
        }
        self.begin_segment(&header, preamble.table);
        let is_newest = self.segments.is_last();
        let replayed = self
            .replay
            .replay_segment(file.as_ref(), &header, known_end, is_newest)
            .map_err(LogOpenError::io(&path))?;
        if is_newest {
            self.replay.check_size(&header, bytes, &replayed);
        }
        self.batches += replayed.frames;
        self.records += replayed.records;
        let end = known_end.or(Some(replayed.end));
        let index =
            SegmentIndex::build(file.as_ref(), &header, end).map_err(LogOpenError::io(&path))?;
        add_segment(&mut self.fragments, number, &index, None);
        Ok(())
    }

    /// Reports missing records that no damage found so far accounts for: relocated records whose
    /// new location is lost.
    fn report_missing(&mut self, table: &SegmentTable) {
        let newest = self.previous.unwrap_or(0);
        for (id, entry) in &table.streams {
            for (records, location) in entry.relocations.split(entry.contents.extent()) {
                let segment = match location {
                    Some(RecordLocation::Lost(_)) => continue,
                    Some(RecordLocation::Segment(number)) => number,
                    None => newest,
                };
                let mut gaps = self.missing_ranges(*id, records);
                gaps.retain(|gap| !self.is_reported(gap));
                if !gaps.is_empty() {
                    self.replay.table = table.clone();
                    self.replay.record_lost(&gaps, segment, 0);
                }
            }
        }
    }

    /// Returns the ranges of a stream's records that no segment read so far contains.
    fn missing_ranges(&self, stream: StreamId, records: SeqRange) -> Vec<StreamRecordGap> {
        let empty = StreamFragmentMap::default();
        let fragments = self.fragments.get(&stream).unwrap_or(&empty);
        let missing = fragments.missing(records).into_iter();
        let gaps = missing.map(|missing| StreamRecordGap {
            stream,
            from: missing.first,
            to: missing.next,
        });
        gaps.collect()
    }

    fn is_reported(&self, gap: &StreamRecordGap) -> bool {
        let damage = self.replay.damage.iter();
        let mut lost = damage.flat_map(|damage| &damage.lost);
        lost.any(|lost| lost.stream == gap.stream && lost.from < gap.to && gap.from < lost.to)
    }

    /// Compares a segment's table with the result of replaying the earlier segments. Any difference
    /// was lost in those segments.
    fn begin_segment(&mut self, header: &SegmentHeader, table: Option<SegmentTable>) {
        if let Some(table) = table {
            if self
                .previous
                .is_some_and(|previous| previous != header.previous)
            {
                self.replay.record_damage(
                    header.previous,
                    (0, 0),
                    DamagedSegmentPart::File,
                    Vec::new(),
                );
            }
            if self.previous.is_some() {
                // Only the previous table may have been damaged, and not the records it described.
                let gaps = unreplayed_ranges(&self.replay.table, &table).into_iter();
                let gaps: Vec<_> = gaps
                    .flat_map(|(stream, records)| self.missing_ranges(stream, records))
                    .collect();
                self.replay.table = table;
                self.replay.record_lost(&gaps, header.previous, 0);
            } else {
                self.replay.table = table;
            }
        } else {
            let extent = (TABLE_OFFSET as u64, u64::from(header.table_bytes));
            self.replay
                .record_damage(header.number, extent, DamagedSegmentPart::Table, Vec::new());
            if self.previous.is_none() {
                self.replay.table = self.table_from_successor();
            }
        }
        self.replay.table.begin_segment();
    }

    /// Reconstructs a segment's table from the stream positions that the next segment's table
    /// records.
    fn table_from_successor(&self) -> SegmentTable {
        let mut table = self.segments.next_table().cloned().unwrap_or_default();
        for entry in table.streams.values_mut() {
            entry.contents = LogStreamContents::default();
            entry.contents.start(entry.lowest_next);
        }
        table
    }
}

/// Returns the records that a table says were appended but that the preceding replay did not
/// encounter.
fn unreplayed_ranges(
    replayed: &SegmentTable,
    recorded: &SegmentTable,
) -> Vec<(StreamId, SeqRange)> {
    let gaps = recorded.streams.iter().filter_map(|(id, entry)| {
        let replayed_entry = replayed
            .streams
            .get(id)
            .map_or(Seq::ZERO, |replayed_entry| replayed_entry.contents.next);
        let records = SeqRange {
            first: replayed_entry.max(entry.contents.first),
            next: entry.contents.next,
        };
        (!records.is_empty()).then_some((*id, records))
    });
    gaps.collect()
}

/// Counts the retained records per stream and per segment.
fn count_live_records(
    inspection: &mut LogInspection,
    fragments_by_stream: &BTreeMap<StreamId, StreamFragmentMap>,
) {
    let mut live_bytes: BTreeMap<u64, u64> = BTreeMap::new();
    for stream in &mut inspection.streams {
        let extent = SeqRange {
            first: stream.first,
            next: stream.next,
        };
        let (mut records, mut bytes) = (0, 0);
        let fragments = fragments_by_stream.get(&stream.id).into_iter();
        for (present, fragment) in fragments.flat_map(|fragments| fragments.within(extent)) {
            let count = present.next.0 - present.first.0;
            records += count;
            bytes += fragment.estimated_bytes(count);
            *live_bytes.entry(fragment.segment).or_default() += fragment.estimated_bytes(count);
        }
        (stream.records, stream.bytes) = (records, Some(bytes));
    }
    for segment in &mut inspection.segments {
        segment.live_bytes = Some(live_bytes.get(&segment.number).copied().unwrap_or_default());
    }
}
