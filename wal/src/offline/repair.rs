//! Repairs a damaged log by copying its intact records to a new directory.

use std::fs;
use std::io;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::disk::{Disk, NativeDisk};
use crate::error::{LogOpenError, LogRepairError};
use crate::format::file_name::LOCK;
use crate::format::table::{SegmentTable, StreamTableEntry};
use crate::offline::dump::{OfflineLogReader, StreamDumpItem};
use crate::offline::list_log_files;
use crate::recover::damage::LostRecordRange;
use crate::recover::recover;
use crate::seq::SeqRange;
use crate::{AppendError, AppendTicket, Batch, Log, LogOptions, StreamId, verify};

/// Target size of each batch written to the copy.
const BATCH_BYTES: usize = 1 << 20;

/// The result of a repair.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogRepairReport {
    /// Directory of the copy.
    pub dir: PathBuf,
    /// Number of streams copied.
    pub streams: usize,
    /// Number of records copied.
    pub records: u64,
    /// Number of registers copied.
    pub registers: usize,
    /// The lost records. The copy has gaps at their sequence numbers and reports them to readers.
    pub lost: Vec<LostRecordRange>,
}

/// Copies everything readable from a log to a new directory, preserving sequence numbers and
/// registers. The original is not modified and must not be open.
///
/// # Durability
/// On return, the copy is durable and verified. Until then its path is `to` with `.partial` appended.
pub fn repair(
    from: impl AsRef<Path>,
    to: impl AsRef<Path>,
) -> Result<LogRepairReport, LogRepairError> {
    let (from, to) = (from.as_ref(), to.as_ref());
    let lock_path = from.join(LOCK);
    let lock = match NativeDisk.lock(&lock_path) {
        Ok(Some(lock)) => Some(lock),
        Ok(None) => {
            let dir = from.to_owned();
            return Err(LogOpenError::Locked { dir }.into());
        }
        // A read-only directory cannot have a writer. If the directory is missing, `list_log_files` reports that below.
        Err(error) if is_read_only_or_missing(&error) => None,
        Err(error) => return Err(LogOpenError::io(&lock_path)(error).into()),
    };
    let partial = partial_path(to);
    for dir in [to, &partial] {
        if dir.exists() {
            let dir = dir.to_owned();
            return Err(LogRepairError::Exists { dir });
        }
    }
    let listing = list_log_files(&NativeDisk, from)?;
    let recovered = recover(&NativeDisk, from, &listing)?;
    let mut reader = OfflineLogReader::new(&NativeDisk, from, &listing, &recovered, None)?;
    let largest_segment = listing.live.values().copied().max().unwrap_or(0);
    let mut options = LogOptions::new(&partial);
    options.segment_bytes = options
        .segment_bytes
        .max(u32::try_from(largest_segment).unwrap_or(u32::MAX));
    options.reserve_bytes = 0;
    let log = Log::open_with_table(
        &options,
        Arc::new(NativeDisk),
        Some(initial_table(&recovered.table)),
    )?;
    let mut writer = RepairWriter {
        log: &log,
        batch: Batch::with_capacity(BATCH_BYTES),
        records: 0,
        lost: Vec::new(),
        error: None,
    };
    for (id, entry) in &recovered.table.streams {
        let mut visit = |item| writer.push(*id, &entry.name, item);
        if reader
            .walk(*id, entry.contents.extent(), &mut visit)?
            .is_break()
        {
            break;
        }
    }
    writer.flush();
    let (records, lost, write_error) = (writer.records, writer.lost, writer.error);
    write_error.map_or(Ok(()), Err)?;
    log.close()?;
    drop((log, lock));
    if !verify(&partial)?.healthy {
        return Err(LogRepairError::Unhealthy { dir: partial });
    }
    publish(&partial, to).map_err(LogOpenError::io(to))?;
    Ok(LogRepairReport {
        dir: to.to_owned(),
        streams: recovered.table.streams.len(),
        records,
        registers: recovered.table.registers.len(),
        lost,
    })
}

fn is_read_only_or_missing(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::ReadOnlyFilesystem
            | io::ErrorKind::PermissionDenied
            | io::ErrorKind::NotFound
    )
}

fn partial_path(to: &Path) -> PathBuf {
    let mut name = to.as_os_str().to_owned();
    name.push(".partial");
    name.into()
}

/// Durably renames the copy to its final name.
fn publish(partial: &Path, to: &Path) -> io::Result<()> {
    fs::rename(partial, to)?;
    let parent = to.parent().filter(|parent| !parent.as_os_str().is_empty());
    NativeDisk.sync_dir(parent.unwrap_or(Path::new(".")))
}

/// Returns the copy's initial table: all registers, and all streams empty at their first sequence
/// number.
fn initial_table(table: &SegmentTable) -> SegmentTable {
    let streams = table.streams.iter().map(|(id, entry)| {
        let mut empty = StreamTableEntry::new(Arc::clone(&entry.name));
        empty.contents.start(entry.contents.first);
        empty.lowest_next = entry.contents.first;
        (*id, empty)
    });
    SegmentTable {
        next_id: table.next_id,
        streams: streams.collect(),
        registers: table.registers.clone(),
    }
}

/// Batches records and writes them to the copy.
struct RepairWriter<'a> {
    log: &'a Log,
    batch: Batch,
    records: u64,
    lost: Vec<LostRecordRange>,
    error: Option<LogRepairError>,
}

impl RepairWriter<'_> {
    fn push(&mut self, stream: StreamId, name: &str, item: StreamDumpItem) -> ControlFlow<()> {
        match item {
            StreamDumpItem::Record(record) => {
                self.records += 1;
                self.batch.append(stream, &record.payload);
            }
            StreamDumpItem::Lost { from, to } => {
                let records = SeqRange {
                    first: from,
                    next: to,
                };
                self.batch.mark_lost(stream, records, 0);
                self.lost.push(LostRecordRange {
                    stream,
                    name: name.to_owned(),
                    from,
                    to,
                });
            }
        }
        if self.batch.bytes() >= BATCH_BYTES {
            self.flush();
        }
        match self.error {
            Some(_) => ControlFlow::Break(()),
            None => ControlFlow::Continue(()),
        }
    }

    fn flush(&mut self) {
        let batch = std::mem::replace(&mut self.batch, Batch::with_capacity(BATCH_BYTES));
        let result = self.log.append(batch).and_then(AppendTicket::wait);
        if let Err(error) = result {
            self.error.get_or_insert(match error {
                AppendError::Full => LogRepairError::NoRoom,
                error => LogRepairError::Append(error),
            });
        }
    }
}
