//! The window between two watermarks in the stream, during which a chunk of a table is read.
//!
//! For rows that change inside the window, the stream's version supersedes the chunk's. Source:
//! Andreakis and Papapanagiotou, "DBLog: A Watermark Based Change-Data-Capture Framework", 2020.

use std::collections::{HashMap, HashSet, VecDeque};

use hermod_sdk::{Message, RowMetadata};

use crate::source::{catalog::visibility::InvisibleXids, codec::pgoutput};

/// Prefix of Hermod's logical messages.
pub(crate) const PREFIX: &str = "hermod";
/// Number of recent transaction IDs to track. A transaction that waits for a synchronous standby
/// can be in the stream long before it becomes visible.
const RECENT_XIDS_MAX: usize = 1 << 16;

/// Maximum size of the keys tracked in one window. If more keys change, the chunk is read again.
const BYTES_MAX: usize = 32 << 20;
/// Approximate overhead per tracked key.
const ENTRY_BYTES: usize = 64;

/// The low or high watermark around a chunk read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PgWatermarkKind {
    Low,
    High,
}

/// Formats the content of a watermark. The run ID distinguishes it from the watermarks of other
/// sources on the same database.
pub(crate) fn watermark_content(run_id: &str, number: u64, kind: PgWatermarkKind) -> String {
    let kind = match kind {
        PgWatermarkKind::Low => "low",
        PgWatermarkKind::High => "high",
    };
    format!("{kind} {number} {run_id}")
}

/// The changes streamed between two watermarks.
#[derive(Debug, Default)]
pub(crate) struct PgChunkWindow {
    table: u32,
    /// Keys changed in the window, each with the columns that none of its changes carried
    /// (unchanged TOAST values). The chunk's values for those columns are current, and sinks may
    /// not have them yet.
    touched: HashMap<Box<[u8]>, Vec<u16>>,
    /// Approximate size of those keys.
    bytes: usize,
    /// Whether the table was truncated or altered, which invalidates the chunk.
    is_invalidated: bool,
    /// Transactions that committed before the low watermark.
    earlier_xids: HashSet<u32>,
}

impl PgChunkWindow {
    /// Returns which part of a chunk row to emit.
    pub(crate) fn disposition(&self, key: &[u8]) -> ChunkRowDisposition<'_> {
        match self.touched.get(key) {
            None => ChunkRowDisposition::Whole,
            Some(columns) if columns.is_empty() => ChunkRowDisposition::Nothing,
            Some(columns) => ChunkRowDisposition::Columns(columns),
        }
    }

    pub(crate) fn has_changes(&self) -> bool {
        !self.touched.is_empty()
    }

    /// Returns whether the chunk is consistent with its position in the stream. It is not if it
    /// missed a transaction that committed before the low watermark but was not yet visible.
    pub(crate) fn is_consistent(&self, invisible: &InvisibleXids) -> bool {
        !self.is_invalidated && !self.earlier_xids.iter().any(|id| invisible.contains(*id))
    }

    fn touch(&mut self, key: &[u8], omitted: &[u16]) {
        if self.is_invalidated {
            return;
        }
        if let Some(columns) = self.touched.get_mut(key) {
            columns.retain(|column| omitted.contains(column));
            return;
        }
        self.bytes += key.len() + 2 * omitted.len() + ENTRY_BYTES;
        if self.bytes > BYTES_MAX {
            (self.is_invalidated, self.touched) = (true, HashMap::new());
            return;
        }
        // Copy the key: it is a slice of a buffer shared by many messages, and would keep the whole
        // buffer alive.
        self.touched.insert(key.into(), omitted.to_vec());
    }
}

/// Which part of a chunk row to emit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ChunkRowDisposition<'a> {
    /// The whole row: it is the latest known version.
    Whole,
    /// Only these columns; the stream had newer values for the others.
    Columns(&'a [u16]),
    /// Nothing; the stream superseded the whole row.
    Nothing,
}

/// The effect of a watermark.
#[derive(Debug)]
pub(crate) enum WatermarkEvent {
    Opened,
    Closed(PgChunkWindow),
}

/// Tracks watermarks in the stream and the changes between them.
#[derive(Debug, Default)]
pub(crate) struct PgWatermarkTracker {
    run_id: String,
    /// Number and table of the chunk being read.
    expected: Option<(u64, u32)>,
    open: Option<PgChunkWindow>,
    recent_xids: VecDeque<u32>,
}

impl PgWatermarkTracker {
    pub(crate) fn new(run_id: String) -> Self {
        Self {
            run_id,
            ..Self::default()
        }
    }

    /// Expects the watermarks of the given chunk.
    pub(crate) fn expect(&mut self, number: u64, table: u32) {
        self.expected = Some((number, table));
        self.open = None;
    }

    /// Handles a logical message, which may be a watermark.
    pub(crate) fn handle_message(
        &mut self,
        logical_message: pgoutput::LogicalMessageBody<'_>,
    ) -> Option<WatermarkEvent> {
        let (number, table) = self.expected?;
        let is_watermark = |kind| {
            logical_message.content == watermark_content(&self.run_id, number, kind).as_bytes()
        };
        if logical_message.prefix != PREFIX {
            return None;
        }
        if is_watermark(PgWatermarkKind::Low) {
            self.open = Some(PgChunkWindow {
                table,
                earlier_xids: self.recent_xids.iter().copied().collect(),
                ..PgChunkWindow::default()
            });
            return Some(WatermarkEvent::Opened);
        }
        if is_watermark(PgWatermarkKind::High) {
            self.expected = None;
            return self.open.take().map(WatermarkEvent::Closed);
        }
        None
    }

    pub(crate) fn commit(&mut self, transaction: u32) {
        if self.recent_xids.len() == RECENT_XIDS_MAX {
            self.recent_xids.pop_front();
        }
        self.recent_xids.push_back(transaction);
    }

    /// Records a streamed change.
    #[inline]
    pub(crate) fn touch(&mut self, table: u32, message: &Message) {
        if let Some(open) = &mut self.open
            && open.table == table
            && let Some(key) = &message.key
        {
            open.touch(key, message.row().map_or(&[][..], RowMetadata::unchanged));
        }
    }

    /// Returns whether the open window is consistent with a read, so far.
    pub(crate) fn is_consistent(&self, invisible: &InvisibleXids) -> bool {
        let open = self.open.as_ref();
        open.is_some_and(|open| open.is_consistent(invisible))
    }

    pub(crate) fn invalidate(&mut self, table: u32) {
        if let Some(open) = &mut self.open
            && open.table == table
        {
            open.is_invalidated = true;
        }
    }
}

#[cfg(test)]
mod tests {
    use hermod_sdk::{Column, ColumnKind, RowSchema};

    use super::*;

    fn send_watermark(
        tracker: &mut PgWatermarkTracker,
        kind: PgWatermarkKind,
    ) -> Option<PgChunkWindow> {
        let content = watermark_content("run", 7, kind);
        let event = tracker.handle_message(pgoutput::LogicalMessageBody {
            prefix: PREFIX,
            content: content.as_bytes(),
        });
        match event {
            Some(WatermarkEvent::Closed(window)) => Some(window),
            _ => None,
        }
    }

    fn change(key: &str, unchanged: &[u16]) -> Message {
        let column = |name: &str| Column::new(name, ColumnKind::Text);
        let shape = RowSchema::new(vec![column("id"), column("a"), column("b")]);
        let row = RowMetadata::new(shape).with_unchanged(unchanged.iter().copied());
        Message::new("1", "{}")
            .with_key(key.to_owned())
            .with_row(row)
    }

    #[test]
    fn streamed_changes_supersede_chunk_rows() {
        let mut tracker = PgWatermarkTracker::new("run".to_owned());
        tracker.expect(7, 1);
        tracker.touch(1, &change("before", &[]));
        assert!(send_watermark(&mut tracker, PgWatermarkKind::Low).is_none());
        tracker.touch(1, &change("a", &[]));
        tracker.touch(2, &change("b", &[]));
        let window = send_watermark(&mut tracker, PgWatermarkKind::High).unwrap();
        assert_eq!(window.disposition(b"a"), ChunkRowDisposition::Nothing);
        assert_eq!(window.disposition(b"b"), ChunkRowDisposition::Whole);
        assert_eq!(window.disposition(b"before"), ChunkRowDisposition::Whole);
    }

    #[test]
    fn unchanged_toast_values_come_from_chunk() {
        let mut tracker = PgWatermarkTracker::new("run".to_owned());
        tracker.expect(7, 1);
        send_watermark(&mut tracker, PgWatermarkKind::Low);
        tracker.touch(1, &change("a", &[1, 2]));
        tracker.touch(1, &change("a", &[2]));
        tracker.touch(1, &change("b", &[1]));
        tracker.touch(1, &change("b", &[]));
        let window = send_watermark(&mut tracker, PgWatermarkKind::High).unwrap();
        assert_eq!(window.disposition(b"a"), ChunkRowDisposition::Columns(&[2]));
        assert_eq!(window.disposition(b"b"), ChunkRowDisposition::Nothing);
    }

    #[test]
    fn chunk_that_missed_earlier_transaction_is_inconsistent() {
        let mut tracker = PgWatermarkTracker::new("run".to_owned());
        tracker.expect(7, 1);
        tracker.commit(100);
        send_watermark(&mut tracker, PgWatermarkKind::Low);
        tracker.commit(101);
        let window = send_watermark(&mut tracker, PgWatermarkKind::High).unwrap();
        assert!(window.is_consistent(&InvisibleXids::new(103, &[101, 102])));
        assert!(!window.is_consistent(&InvisibleXids::new(103, &[100])));
        // The transaction is waiting for a standby, and no later transaction has finished yet.
        assert!(!window.is_consistent(&InvisibleXids::new(100, &[])));
    }

    #[test]
    fn schema_change_invalidates_chunk() {
        let mut tracker = PgWatermarkTracker::new("run".to_owned());
        tracker.expect(7, 1);
        send_watermark(&mut tracker, PgWatermarkKind::Low);
        tracker.invalidate(2);
        tracker.invalidate(1);
        let window = send_watermark(&mut tracker, PgWatermarkKind::High).unwrap();
        assert!(!window.is_consistent(&InvisibleXids::new(103, &[])));
    }

    #[test]
    fn tracked_keys_are_bounded_and_do_not_retain_buffers() {
        let mut window = PgChunkWindow::default();
        let buffer = bytes::Bytes::from(vec![b'k'; 64 << 10]);
        window.touch(&buffer.slice(..8), &[]);
        // The window holds no reference to the buffer.
        assert!(buffer.try_into_mut().is_ok());
        assert_eq!(
            window.disposition(b"kkkkkkkk"),
            ChunkRowDisposition::Nothing
        );
        for number in 0..(BYTES_MAX / (4096 + ENTRY_BYTES)) as u64 {
            let mut key = [0; 4096];
            key[..8].copy_from_slice(&number.to_be_bytes());
            assert!(!window.is_invalidated);
            window.touch(&key, &[]);
        }
        window.touch(&[1; 8192], &[]);
        assert!(window.is_invalidated && window.touched.is_empty());
    }
}
