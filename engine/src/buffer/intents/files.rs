//! The two files of one sink's intent log. `docs/formats/intents.md` specifies them.
//!
//! Intents are appended to the newer file. Once the stored cursor has passed all that are in the
//! older one, that is emptied and the two change roles. Intents are thus dropped oldest first, so one
//! that a later one has overridden never comes back. Appends are not synced, because they only have
//! to outlive the process.

use std::{
    fs::File,
    io::{self, Read},
    mem,
    os::unix::fs::FileExt,
    sync::Arc,
};

use hermod_sdk::internal::IntentLog;

use crate::primitives::{directory::OpenDirectory, mutex::Mutex};

const FORMAT: u8 = 1;

/// I9: the size at which the files change roles even though the cursor is not being stored. It
/// is enough for about 450,000 lines of a `file` sink.
const FILE_BYTES_MAX: u64 = 16 << 20;

/// The intent log of one sink. Its failures never stop the sink, which only loses its protection
/// against duplicates (I8).
#[derive(Debug)]
pub(crate) struct IntentFiles {
    directory: Arc<OpenDirectory>,
    names: [String; 2],
    state: Mutex<IntentState>,
}

#[derive(Debug)]
struct IntentState {
    stored_cursor: u64,
    /// `None` until the intents are read, and after a failure that emptying did not repair.
    files: Option<FilePair>,
    /// Whether the last append failed, which has been logged.
    is_failing: bool,
}

#[derive(Debug)]
struct FilePair {
    older: FrameFile,
    newer: FrameFile,
    next_number: u64,
}

#[derive(Debug)]
struct FrameFile {
    file: File,
    bytes: u64,
    /// The highest sequence number in its frames.
    last_seq: u64,
}

/// An intent as it is stored.
#[derive(Debug, PartialEq, Eq)]
struct IntentFrame {
    /// Orders the frames of both files.
    number: u64,
    last_seq: u64,
    intent: Vec<u8>,
}

impl IntentFiles {
    pub(super) fn new(directory: Arc<OpenDirectory>, stem: &str, stored_cursor: u64) -> Self {
        let state = IntentState {
            stored_cursor,
            files: None,
            is_failing: false,
        };
        Self {
            directory,
            names: [0, 1].map(|number| format!("{stem}.{number}")),
            state: Mutex::new(state),
        }
    }

    /// Drops intents for messages before the stored cursor.
    pub(super) fn trim(&self, stored_cursor: u64) {
        let mut state = self.state.lock();
        state.stored_cursor = stored_cursor;
        self.update(&mut state, |files| files.trim(stored_cursor));
    }

    fn update(
        &self,
        state: &mut IntentState,
        change: impl FnOnce(&mut FilePair) -> io::Result<()>,
    ) {
        if let Some(Err(error)) = state.files.as_mut().map(change) {
            self.abandon(state, &error);
        }
    }

    fn abandon(&self, state: &mut IntentState, error: &io::Error) {
        self.warn(error);
        state.files = None;
        for name in &self.names {
            drop(self.directory.remove(name));
        }
    }

    fn warn(&self, error: &io::Error) {
        tracing::warn!(
            path = %self.directory.path_of(&self.names[0]).display(), %error,
            "cannot record a sink's writes; after a kill, it may write its last messages again"
        );
    }
}

impl IntentLog for IntentFiles {
    fn read(&self) -> Vec<Vec<u8>> {
        let mut state = self.state.lock();
        let (files, frames) = match FilePair::open(&self.directory, &self.names) {
            Ok(opened) => opened,
            Err(error) => {
                self.abandon(&mut state, &error);
                return Vec::new();
            }
        };

        let cursor = state.stored_cursor;
        state.files = Some(files);
        self.update(&mut state, |files| files.trim(cursor));

        frames
            .into_iter()
            .skip_while(|frame| frame.last_seq < cursor)
            .map(|frame| frame.intent)
            .collect()
    }

    fn append(&self, last_seq: u64, intent: &[u8]) {
        let mut state = self.state.lock();
        let Some(files) = &mut state.files else {
            return;
        };

        let result = files.append(last_seq, intent);
        let was_failing = mem::replace(&mut state.is_failing, result.is_err());
        if let Err(error) = result {
            if !was_failing {
                self.warn(&error);
            }
            self.update(&mut state, FilePair::clear);
        }
    }

    fn clear(&self) {
        self.update(&mut self.state.lock(), FilePair::clear);
    }
}

impl FilePair {
    /// Opens or creates the files, and returns their frames in order.
    fn open(
        directory: &OpenDirectory,
        names: &[String; 2],
    ) -> io::Result<(Self, Vec<IntentFrame>)> {
        let mut opened = [
            FrameFile::load(directory.open_or_create(&names[0])?)?,
            FrameFile::load(directory.open_or_create(&names[1])?)?,
        ];
        opened.sort_by_key(|(_, frames)| frames.first().map(|frame| frame.number));

        let [(older, mut frames), (newer, newer_frames)] = opened;
        frames.extend(newer_frames);
        let files = Self {
            older,
            newer,
            next_number: frames.last().map_or(0, |frame| frame.number + 1),
        };
        Ok((files, frames))
    }

    fn append(&mut self, last_seq: u64, intent: &[u8]) -> io::Result<()> {
        if self.newer.bytes >= FILE_BYTES_MAX {
            self.drop_older()?;
        }

        let frame = IntentFrame::encode(self.next_number, last_seq, intent);
        self.newer.file.write_all_at(&frame, self.newer.bytes)?;
        self.newer.bytes += frame.len() as u64;
        self.newer.last_seq = self.newer.last_seq.max(last_seq);
        self.next_number += 1;
        Ok(())
    }

    fn trim(&mut self, stored_cursor: u64) -> io::Result<()> {
        for _ in 0..2 {
            if self.older.bytes == 0 || self.older.last_seq < stored_cursor {
                self.drop_older()?;
            }
        }
        Ok(())
    }

    fn drop_older(&mut self) -> io::Result<()> {
        if self.older.bytes > 0 {
            self.older.empty()?;
        }
        mem::swap(&mut self.older, &mut self.newer);
        Ok(())
    }

    /// Empties both files durably, so that a withdrawn intent cannot return after a power loss.
    fn clear(&mut self) -> io::Result<()> {
        for file in [&mut self.older, &mut self.newer] {
            file.empty()?;
            file.file.sync_data()?;
        }
        Ok(())
    }
}

impl FrameFile {
    /// Reads the file, and cuts it off at the first frame that is not intact.
    fn load(mut file: File) -> io::Result<(Self, Vec<IntentFrame>)> {
        let mut contents = Vec::new();
        file.read_to_end(&mut contents)?;

        let mut frames = Vec::new();
        let mut rest = &contents[..];
        while let Some((frame, after)) = IntentFrame::decode(rest) {
            frames.push(frame);
            rest = after;
        }

        let bytes = (contents.len() - rest.len()) as u64;
        if !rest.is_empty() {
            file.set_len(bytes)?;
        }
        let opened = Self {
            file,
            bytes,
            last_seq: frames.iter().map(|frame| frame.last_seq).max().unwrap_or(0),
        };
        Ok((opened, frames))
    }

    fn empty(&mut self) -> io::Result<()> {
        self.file.set_len(0)?;
        self.bytes = 0;
        self.last_seq = 0;
        Ok(())
    }
}

impl IntentFrame {
    fn encode(number: u64, last_seq: u64, intent: &[u8]) -> Vec<u8> {
        let mut bytes = [
            &[0; 4][..],
            &[FORMAT],
            &number.to_le_bytes(),
            &last_seq.to_le_bytes(),
            &(intent.len() as u64).to_le_bytes(),
            intent,
        ]
        .concat();
        let checksum = crc32fast::hash(&bytes[4..]);
        bytes[..4].copy_from_slice(&checksum.to_le_bytes());
        bytes
    }

    /// Returns the first frame and the bytes after it.
    fn decode(bytes: &[u8]) -> Option<(Self, &[u8])> {
        let (checksum, checked) = bytes.split_first_chunk()?;
        let rest = checked.strip_prefix(&[FORMAT])?;
        let (number, rest) = rest.split_first_chunk()?;
        let (last_seq, rest) = rest.split_first_chunk()?;
        let (length, rest) = rest.split_first_chunk()?;
        let (intent, rest) = rest.split_at_checked(u64::from_le_bytes(*length) as usize)?;
        if crc32fast::hash(&checked[..checked.len() - rest.len()]) != u32::from_le_bytes(*checksum)
        {
            return None;
        }

        let frame = Self {
            number: u64::from_le_bytes(*number),
            last_seq: u64::from_le_bytes(*last_seq),
            intent: intent.to_vec(),
        };
        Some((frame, rest))
    }
}

#[cfg(test)]
mod tests {
    use tempfile::TempDir;

    use super::*;

    /// Opens the log as a new process would, and returns its intents too.
    fn reopen(directory: &TempDir, cursor: u64) -> (IntentFiles, Vec<Vec<u8>>) {
        let log = IntentFiles::new(OpenDirectory::new(directory.path()), "intents", cursor);
        let intents = log.read();
        (log, intents)
    }

    fn stored_bytes(log: &IntentFiles) -> u64 {
        let size = |name: &String| log.directory.read(name).unwrap().len() as u64;
        log.names.iter().map(size).sum()
    }

    #[test]
    fn frame_format_is_stable() {
        let golden = b"\x31\x88\xa8\xc2\x01\x02\0\0\0\0\0\0\0\x03\0\0\0\0\0\0\0\x01\0\0\0\0\0\0\0x";
        assert_eq!(IntentFrame::encode(2, 3, b"x"), golden);
        assert_eq!(IntentFrame::decode(golden).unwrap().0.intent, b"x");
    }

    #[test]
    fn keeps_intents_in_order_until_the_cursor_is_stored() {
        let directory = tempfile::tempdir().unwrap();
        let (log, _) = reopen(&directory, 0);
        for seq in 0..7 {
            log.append(seq, &[seq as u8]);
            log.trim(seq.saturating_sub(1));
        }
        drop(log);

        let (log, intents) = reopen(&directory, 5);
        assert_eq!(intents, [[5], [6]]);
        log.trim(7);
        assert_eq!(stored_bytes(&log), 0);
    }

    #[test]
    fn i3_an_intent_outlives_those_that_it_overrides() {
        let directory = tempfile::tempdir().unwrap();
        let (log, _) = reopen(&directory, 0);
        log.append(9, b"a");
        log.trim(1);
        log.append(4, b"b");
        log.trim(5);
        assert_eq!(reopen(&directory, 5).1, [b"a", b"b"]);
    }

    #[test]
    fn a_torn_frame_is_dropped_and_hides_no_later_one() {
        let directory = tempfile::tempdir().unwrap();
        let (log, _) = reopen(&directory, 0);
        log.append(1, b"a");
        log.append(2, b"b");
        let length = stored_bytes(&log);
        let state = log.state.lock();
        let newer = &state.files.as_ref().unwrap().newer;
        newer.file.write_all_at(b"?", length - 1).unwrap();

        let (log, intents) = reopen(&directory, 0);
        assert_eq!(intents, [b"a"]);
        log.append(2, b"c");
        assert_eq!(reopen(&directory, 0).1, [b"a", b"c"]);
    }

    #[test]
    fn i9_the_files_are_bounded_while_the_cursor_stands_still() {
        let directory = tempfile::tempdir().unwrap();
        let (log, _) = reopen(&directory, 0);
        let intent = vec![0; FILE_BYTES_MAX as usize];
        for seq in 0..3 {
            log.append(seq, &intent);
        }
        assert_eq!(stored_bytes(&log) / FILE_BYTES_MAX, 2);
    }

    #[test]
    fn i3_an_intent_that_cannot_be_stored_removes_the_earlier_ones() {
        let directory = tempfile::tempdir().unwrap();
        let (log, _) = reopen(&directory, 0);
        log.append(1, b"a");
        let read_only = File::open(log.directory.path_of(&log.names[0])).unwrap();
        log.state.lock().files.as_mut().unwrap().newer.file = read_only;

        log.append(1, b"b");
        assert!(reopen(&directory, 0).1.is_empty());
    }
}
