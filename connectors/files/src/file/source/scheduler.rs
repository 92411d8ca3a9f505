//! Tracks all files of a source, detects new data and schedules their reads.

use std::{
    cmp::Reverse,
    collections::VecDeque,
    time::{Duration, Instant},
};

use hermod_sdk::{ConnectorError, Text};

use super::{
    ReadMode,
    batch::FileReadBatch,
    checkpoints::FileCheckpoints,
    follower::{FileFollower, FileReadContext, FileReadOutcome},
    identity::{SourceFileIdentity, TIMESTAMP_GRANULARITY, now_ns},
    watermarks::{FileWatermark, FileWatermarks},
};

mod reconcile;

/// Maximum number of idle files that are kept open.
const OPEN_MAX: usize = 16;
/// Extra delay between scans for each file beyond the first thousand.
const SCAN_DELAY_PER_FILE: Duration = Duration::from_micros(50);
const SCAN_DELAY_THRESHOLD_FILES: usize = 1000;
/// How long one of several files is skipped after a read error, unless it changes.
const FAILURE_BACKOFF: Duration = Duration::from_mins(1);
/// How long to wait for the rest of an unterminated last line, as a multiple of `rotate_wait_ms`.
const PARTIAL_LINE_WAIT_FACTOR: u64 = 5;

/// Budget for file entries within the 64 KiB limit of a position.
const POSITION_BYTES: usize = 56 << 10;
/// Maximum number of files stored with a full fingerprint.
const CHECKPOINTS_MAX: usize = 32;
const CHECKPOINT_BYTES: usize = 400;
const SERIES_BYTES: usize = 21;
const EXTENT_BYTES: usize = 48;
const FORMAT_BYTES: usize = 120;

/// The followers of all files, and their read schedule.
pub(super) struct FileScheduler {
    // In discovery order.
    files: Vec<TrackedFile>,
    // Files with new data, in read order. `live` holds files that are being tailed. `backlog` holds
    // files not yet read up to their size at discovery, which are read one at a time.
    live: VecDeque<usize>,
    backlog: VecDeque<usize>,
    // Which of the two queues was served last.
    was_live: bool,
    turns: u64,
    scanned_at: Option<Instant>,
    watermarks: FileWatermarks,
    // Files of the current round (see [`FileWatermarks`]) that were unread at scan time, each with
    // the name of the previous file in name order, and the index of its follower.
    round: VecDeque<(Option<Text>, Option<usize>)>,
    // The last name in that round.
    round_last_name: Option<Text>,
    // Files whose names sort before this one count as read when first discovered.
    sorted_before: Option<Text>,
}

struct TrackedFile {
    follower: FileFollower,
    // Sequence number of its last turn, or 0 if it has had none.
    turn: u64,
    // The file's size at discovery.
    backlog_end: u64,
    // Whether it has been read up to that size.
    is_tailing: bool,
    // Its size at the last scan, and whether that has changed since discovery.
    bytes: u64,
    has_grown: bool,
    // When the file stopped appearing under any matching name.
    gone_since: Option<Instant>,
    // Whether there is nothing to read until the file reappears.
    is_missing: bool,
    // The file's metadata hash (inode, length, mtime) at the last scan, and that hash and the time at the last read error.
    stamp: u32,
    failed: Option<(u32, Instant)>,
}

/// Whether a file has data to read.
#[derive(Clone, Copy, PartialEq, Eq)]
enum FileActivity {
    Idle,
    /// Only an unterminated last line, which may still grow.
    PartialLine,
    NewData,
}

impl FileActivity {
    /// Returns `when_caught_up` if the file is caught up, and new data otherwise.
    fn new(is_caught_up: bool, when_caught_up: Self) -> Self {
        if is_caught_up {
            when_caught_up
        } else {
            Self::NewData
        }
    }
}

impl TrackedFile {
    fn new(follower: FileFollower) -> Self {
        Self {
            follower,
            turn: 0,
            backlog_end: 0,
            is_tailing: false,
            bytes: 0,
            has_grown: false,
            gone_since: None,
            is_missing: false,
            stamp: 0,
            failed: None,
        }
    }

    /// Returns whether the file recently failed to read and is unchanged since.
    fn is_backing_off(&mut self, identity: &SourceFileIdentity) -> bool {
        self.stamp = identity.stamp();
        self.failed.is_some_and(|(stamp, failed_at)| {
            stamp == self.stamp && failed_at.elapsed() < FAILURE_BACKOFF
        })
    }

    /// Returns the file's activity. `is_final` means that a file which has not grown since
    /// discovery is assumed to be complete.
    fn activity(&mut self, identity: &SourceFileIdentity, is_final: bool) -> FileActivity {
        let previous_bytes = std::mem::replace(&mut self.bytes, identity.bytes);
        let is_same_size = previous_bytes == identity.bytes;
        self.has_grown |= self.is_tailing && !is_same_size && previous_bytes != 0;
        let is_caught_up = self.follower.is_caught_up(identity);
        if self.follower.offset() >= identity.bytes {
            return FileActivity::new(is_caught_up, FileActivity::Idle);
        }
        if self.is_tailing && is_same_size && is_final && !self.has_grown {
            self.follower.mark_complete();
            return FileActivity::NewData;
        }
        FileActivity::new(is_caught_up, FileActivity::PartialLine)
    }

    /// Returns whether the entry is kept only in case its file is restored.
    fn is_tombstone(&self) -> bool {
        self.is_missing && self.gone_since.is_some()
    }
}

impl FileScheduler {
    pub(super) fn new(start: Option<FileCheckpoints>) -> Self {
        let start = start.unwrap_or_default();
        let extents = start.extents.into_iter();
        let extents = extents.map(|(name, extent)| FileFollower::from_read_prefix(name, extent));
        // The most recently read files are stored first.
        let checkpoints = start
            .files
            .into_iter()
            .rev()
            .map(FileFollower::from_checkpoint);
        let mut files: Vec<TrackedFile> =
            extents.chain(checkpoints).map(TrackedFile::new).collect();
        let turns = files.len() as u64;
        for (entry, turn) in files.iter_mut().zip(1..) {
            entry.turn = turn;
        }
        Self {
            files,
            live: VecDeque::new(),
            backlog: VecDeque::new(),
            was_live: false,
            turns,
            scanned_at: None,
            watermarks: FileWatermarks::new(start.watermarks),
            round: VecDeque::new(),
            round_last_name: None,
            sorted_before: start.sorted_before,
        }
    }

    /// Returns the number of tracked files.
    pub(super) fn len(&self) -> usize {
        self.files.len()
    }

    /// Returns whether no file is known to have new data.
    pub(super) fn is_idle(&self) -> bool {
        self.live.is_empty() && self.backlog.is_empty()
    }

    /// Returns whether at least one file has no read error.
    pub(super) fn has_healthy_file(&self) -> bool {
        self.files.iter().any(|entry| entry.failed.is_none())
    }

    /// Returns whether no file is present.
    pub(super) fn is_missing(&self) -> bool {
        let is_present = |entry: &TrackedFile| !entry.is_missing && entry.gone_since.is_none();
        !self.files.iter().any(is_present)
    }

    /// Scans for new files and new data, unless the last scan was too recent.
    pub(super) fn scan(&mut self, context: &FileReadContext) -> Result<(), ConnectorError> {
        let excess_files = self.files.len().saturating_sub(SCAN_DELAY_THRESHOLD_FILES) as u32;
        let delay = match context.config.mode {
            _ if !self.is_idle() => {
                SCAN_DELAY_PER_FILE * excess_files
                    + Duration::from_millis(context.config.poll_interval_ms)
            }
            ReadMode::Follow => SCAN_DELAY_PER_FILE * excess_files,
            ReadMode::Once => Duration::ZERO,
        };
        if self
            .scanned_at
            .is_some_and(|scanned_at| scanned_at.elapsed() < delay)
        {
            return Ok(());
        }
        match context.directory.single_name() {
            Some(name) => self.scan_single_file(name, context.config.mode),
            None => self.scan_directory(context)?,
        }
        self.scanned_at = Some(Instant::now());
        Ok(())
    }

    fn scan_single_file(&mut self, name: &Text, mode: ReadMode) {
        // The position may come from an earlier configuration that had a pattern.
        self.files.retain(|entry| entry.follower.name == *name);
        self.files.truncate(1);
        if self.files.is_empty() {
            self.files
                .push(TrackedFile::new(FileFollower::new(name.clone())));
        }
        let is_done = mode == ReadMode::Once && self.files[0].is_tailing;
        if self.is_idle() && !is_done {
            self.backlog.push_back(0);
        }
    }

    fn scan_directory(&mut self, context: &FileReadContext) -> Result<(), ConnectorError> {
        let (mut started_ns, mut scanned) = (now_ns(), context.directory.files()?);
        let is_fresh = |file: &SourceFileIdentity| {
            file.ctime_ns > started_ns - TIMESTAMP_GRANULARITY.as_nanos() as i128
        };
        if scanned.len() > SCAN_DELAY_THRESHOLD_FILES
            && scanned.iter().any(|(_, file)| is_fresh(file))
        {
            // A position cannot list this many files, so wait one clock tick to ensure that
            // timestamps separate the unlisted ones from later files.
            std::thread::sleep(TIMESTAMP_GRANULARITY);
            (started_ns, scanned) = (now_ns(), context.directory.files()?);
        }
        super::outline::check_file_count(scanned.len(), &context.config)?;
        let order = self.reconcile(context, &mut scanned)?;
        self.enqueue(context, &scanned, &order, started_ns);
        Ok(())
    }

    /// Queues the files that have new data. `order` maps each discovered file to its follower.
    fn enqueue(
        &mut self,
        context: &FileReadContext,
        scanned: &[(Text, SourceFileIdentity)],
        order: &[Option<usize>],
        started_ns: i128,
    ) {
        let is_once = context.config.mode == ReadMode::Once;
        let last_index = self.files.len().saturating_sub(1);
        let wait_ns =
            i128::from(PARTIAL_LINE_WAIT_FACTOR * context.config.rotate_wait_ms) * 1_000_000;
        // The remainder of a file that was renamed or deleted is read before the file that replaced it.
        let entries = self.files.iter().enumerate();
        let unlinked = entries.filter(|(_, entry)| entry.gone_since.is_some() && !entry.is_missing);
        let mut live: Vec<usize> = unlinked.map(|(index, _)| index).collect();
        let (mut backlog, mut grown, mut unread) = (Vec::new(), Vec::new(), Vec::new());
        for (rank, (&index, (_, file))) in order.iter().zip(scanned).enumerate() {
            let Some(index) = index else {
                unread.push((rank, *file));
                continue;
            };
            let entry = &mut self.files[index];
            // A file that has not grown since discovery and is followed by newer files is assumed
            // to be complete.
            let is_final = index < last_index && started_ns - file.modified_ns >= wait_ns;
            entry.is_tailing |= !is_once && entry.follower.is_caught_up(file);
            if entry.is_backing_off(file) && !is_once {
                unread.push((rank, *file));
                continue;
            }
            let activity = match entry.activity(file, is_final) {
                FileActivity::PartialLine if is_once => FileActivity::NewData,
                activity => activity,
            };
            if activity == FileActivity::Idle {
                continue;
            }
            if entry.is_tailing || activity == FileActivity::PartialLine {
                grown.push(*file);
            } else {
                unread.push((rank, *file));
            }
            if activity == FileActivity::NewData && !entry.is_tailing {
                entry.backlog_end = entry.backlog_end.max(file.bytes);
                backlog.push(index);
            } else if activity == FileActivity::NewData && !is_once {
                live.push(index);
            }
        }
        let until_ns = self.watermarks.advance(started_ns, &grown, &unread);
        let name_at = |rank: usize| scanned.get(rank).map(|(name, _)| name.clone());
        let in_round = unread.iter().filter(|(_, file)| file.ctime_ns <= until_ns);
        let in_round =
            in_round.map(|&(rank, _)| (rank.checked_sub(1).and_then(name_at), order[rank]));
        self.round = in_round.collect();
        self.round_last_name = scanned
            .last()
            .filter(|_| !unread.is_empty())
            .map(|(name_at, _)| name_at.clone());
        live.sort_by_key(|&index| self.files[index].turn);
        // Finish a partly read file before starting the next.
        backlog.sort_by_key(|&index| self.files[index].follower.offset() == 0);
        (self.live, self.backlog) = (live.into(), backlog.into());
    }

    /// Reads from the next scheduled file.
    pub(super) fn read(
        &mut self,
        context: &FileReadContext,
        batch: &mut FileReadBatch,
    ) -> Result<(), ConnectorError> {
        let is_live = !self.live.is_empty() && (self.backlog.is_empty() || !self.was_live);
        let queue = if is_live {
            &mut self.live
        } else {
            &mut self.backlog
        };
        let Some(index) = queue.pop_front() else {
            return Ok(());
        };
        let exceeds_open_limit = self.files.len() > OPEN_MAX;
        let entry = &mut self.files[index];
        // After an error, the file is not queued again until the next scan.
        let outcome = entry.follower.read(context, batch);
        entry.failed = outcome.is_err().then(|| (entry.stamp, Instant::now()));
        let outcome = outcome?;
        if outcome != FileReadOutcome::Messages {
            entry.is_tailing = true;
            entry.is_missing = outcome == FileReadOutcome::Missing;
            if exceeds_open_limit && !entry.follower.is_rotating() {
                entry.follower.close()?;
            }
            return Ok(());
        }
        self.turns += 1;
        entry.turn = self.turns;
        if !batch.is_full() {
            queue.push_front(index);
            return Ok(());
        }
        self.was_live = is_live;
        let is_backlog =
            context.config.mode == ReadMode::Once || entry.follower.offset() < entry.backlog_end;
        if is_live {
            queue.push_back(index);
        } else if is_backlog {
            queue.push_front(index);
        } else {
            entry.is_tailing = true;
            self.live.push_back(index);
        }
        Ok(())
    }

    /// Returns the checkpoints of all files.
    pub(super) fn checkpoints(&mut self) -> Result<FileCheckpoints, ConnectorError> {
        let mut checkpoints = FileCheckpoints::default();
        let mut order: Vec<usize> = (0..self.files.len()).collect();
        order.sort_unstable_by_key(|&index| Reverse(self.files[index].turn));
        let mut remaining_bytes = POSITION_BYTES;
        for index in order {
            let follower = &mut self.files[index].follower;
            let name_bytes = json_len_max(&follower.name);
            if checkpoints.files.len() < CHECKPOINTS_MAX
                && let Some(checkpoint) = follower.checkpoint()?
            {
                let past_bytes = checkpoint.position.past.len() * SERIES_BYTES;
                remaining_bytes =
                    remaining_bytes.saturating_sub(CHECKPOINT_BYTES + name_bytes + past_bytes);
                checkpoints.files.push(checkpoint);
            } else if let Some(extent) = follower.extent()? {
                // Uncompressed files share one format entry, but each compressed file needs its
                // own.
                let format = extent.format.filter(|format| format.unpacked > 0);
                let bytes = EXTENT_BYTES + name_bytes + format.map_or(0, |_| FORMAT_BYTES);
                if remaining_bytes < bytes {
                    checkpoints.watermarks = self.current_watermarks();
                    break;
                }
                remaining_bytes -= bytes;
                checkpoints.extents.insert(follower.name.clone(), extent);
            }
        }
        Ok(checkpoints)
    }

    /// Returns the watermarks for the files that a position does not list.
    fn current_watermarks(&mut self) -> Vec<FileWatermark> {
        // A file with an unterminated last line does not count as read.
        let is_fully_read = |entry: &TrackedFile| entry.follower.offset() >= entry.bytes;
        let is_read = |index: Option<usize>| {
            let entry = index.and_then(|index| self.files.get(index));
            entry.is_some_and(|entry| entry.is_tailing && is_fully_read(entry))
        };
        while self.round.front().is_some_and(|(_, index)| is_read(*index)) {
            self.round.pop_front();
        }
        let read_through = match self.round.front() {
            Some((previous_name, _)) => previous_name.clone(),
            None => self.round_last_name.clone(),
        };
        self.watermarks.set_read_through(read_through);
        self.watermarks.stored()
    }
}

/// Returns an upper bound on the length of `name` as a JSON string.
fn json_len_max(name: &str) -> usize {
    let is_plain = |byte: u8| byte >= 0x20 && byte != b'"' && byte != b'\\';
    let bytes_per_char = if name.bytes().all(is_plain) { 1 } else { 6 };
    bytes_per_char * name.len()
}
