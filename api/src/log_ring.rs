//! An in-memory buffer of the node's recent log lines, served over the API.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use hermod_model::operations::LogLine;
use hermod_sdk::ErrorCause;
use tokio::sync::watch;

/// Maximum size of a log message, in bytes. Longer messages are truncated.
const MAX_MESSAGE_BYTES: usize = 4 << 10;

/// A bounded ring buffer of log lines (I9). Clones share the same buffer.
#[derive(Clone, Debug)]
pub struct LogRing {
    inner: Arc<LogRingInner>,
}

#[derive(Debug)]
struct LogRingInner {
    lines: Mutex<LogRingEntries>,
    next_sequence: watch::Sender<u64>,
    capacity: usize,
}

#[derive(Debug, Default)]
struct LogRingEntries {
    /// Each line with the message that replaces its own for a Viewer.
    entries: VecDeque<(LogLine, String)>,
    /// The same for lines from other nodes, which must not evict those of this one.
    remote: VecDeque<(LogLine, String)>,
    next_sequence: u64,
}

/// What a reader gets to see.
#[derive(Clone, Copy)]
pub(crate) struct LogView {
    pub(crate) may_see_payloads: bool,
    pub(crate) has_all_nodes: bool,
}

pub(crate) struct LogPage {
    pub(crate) lines: Vec<LogLine>,
    pub(crate) next: u64,
    /// How many lines were evicted, or are beyond the limit.
    pub(crate) missed: u64,
}

impl LogRing {
    /// Creates an empty ring that holds up to `capacity` lines.
    pub fn new(capacity: usize) -> Self {
        Self {
            inner: Arc::new(LogRingInner {
                lines: Mutex::default(),
                next_sequence: watch::Sender::new(0),
                capacity: capacity.max(1),
            }),
        }
    }

    /// Appends a line and assigns its sequence number, evicting the oldest line if the ring is
    /// full. Viewers do not see its message.
    pub fn push(&self, line: LogLine) {
        self.push_with_summary(line, ErrorCause::Unknown.summary().to_owned());
    }

    /// Like [`push`](Self::push), with the message that Viewers see. It must not quote a message's
    /// data (I10).
    pub fn push_with_summary(&self, line: LogLine, summary: String) {
        self.append(line, summary, false);
    }

    /// Appends the lines that another node has [exported](Self::export).
    #[doc(hidden)]
    pub fn import(&self, node: &str, lines: Vec<(LogLine, String)>) {
        for (mut line, summary) in lines {
            line.message = format!("[{node}] {}", line.message);
            self.append(line, format!("[{node}] {summary}"), true);
        }
    }

    /// Returns this node's first lines at or after `sequence`, each with its summary.
    #[doc(hidden)]
    pub fn export(&self, sequence: u64, limit: usize) -> Vec<(LogLine, String)> {
        self.lines()
            .entries
            .iter()
            .filter(|(line, _)| line.sequence >= sequence)
            .take(limit)
            .cloned()
            .collect()
    }

    fn append(&self, mut line: LogLine, mut summary: String, is_remote: bool) {
        summary.truncate(summary.floor_char_boundary(MAX_MESSAGE_BYTES));
        let end = line.message.floor_char_boundary(MAX_MESSAGE_BYTES);
        line.message.truncate(end);
        let mut lines = self.lines();
        line.sequence = lines.next_sequence;
        lines.next_sequence += 1;
        let entries = if is_remote {
            &mut lines.remote
        } else {
            &mut lines.entries
        };
        if entries.len() == self.inner.capacity {
            entries.pop_front();
        }
        entries.push_back((line, summary));
        let next = lines.next_sequence;
        drop(lines);
        self.inner.next_sequence.send_replace(next);
    }

    /// Returns the latest `limit` lines at or after `sequence`, and the next sequence number.
    pub fn since(&self, sequence: u64, limit: usize) -> (Vec<LogLine>, u64) {
        let page = self.read(
            sequence,
            limit,
            LogView {
                may_see_payloads: true,
                has_all_nodes: false,
            },
        );
        (page.lines, page.next)
    }

    /// Like [`since`](Self::since), for one reader.
    pub(crate) fn read(&self, sequence: u64, limit: usize, view: LogView) -> LogPage {
        let lines = self.lines();
        let mut matching: Vec<_> = lines
            .remote
            .iter()
            .filter(|(line, _)| line.sequence >= sequence)
            .collect();
        let hidden = if view.has_all_nodes {
            0
        } else {
            std::mem::take(&mut matching).len()
        };
        matching.extend(
            lines
                .entries
                .iter()
                .filter(|(line, _)| line.sequence >= sequence),
        );
        matching.sort_by_key(|(line, _)| line.sequence);

        let shown: Vec<LogLine> = matching[matching.len().saturating_sub(limit)..]
            .iter()
            .map(|(line, summary)| {
                let mut line = line.clone();
                if !view.may_see_payloads {
                    line.message.clone_from(summary);
                }
                line
            })
            .collect();
        LogPage {
            missed: lines
                .next_sequence
                .saturating_sub(sequence)
                .saturating_sub((hidden + shown.len()) as u64),
            lines: shown,
            next: lines.next_sequence,
        }
    }

    /// Returns the sequence number of the next line.
    pub fn next(&self) -> u64 {
        self.lines().next_sequence
    }

    /// Waits until a line at or after `sequence` exists.
    ///
    /// # Cancel safety
    /// Cancel-safe: it consumes nothing.
    pub async fn reached(&self, sequence: u64) {
        let mut next = self.inner.next_sequence.subscribe();
        // The ring owns the sender, so the channel cannot be closed.
        if next.wait_for(|next| *next > sequence).await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    fn lines(&self) -> MutexGuard<'_, LogRingEntries> {
        self.inner
            .lines
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::LogLevel;

    fn line(message: &str) -> LogLine {
        LogLine {
            sequence: 0,
            at_ms: 0,
            level: LogLevel::Info,
            target: "test".to_owned(),
            workflow: None,
            message: message.to_owned(),
        }
    }

    #[tokio::test]
    async fn i9_evicts_oldest_lines() {
        let ring = LogRing::new(2);
        for text in ["a", "b", "c"] {
            ring.push(line(text));
        }
        let (lines, next) = ring.since(0, 10);
        let texts: Vec<_> = lines.iter().map(|line| &*line.message).collect();
        assert_eq!((texts, next), (vec!["b", "c"], 3));
        assert_eq!(ring.since(2, 10).0.len(), 1);
        assert_eq!(ring.since(0, 1).0[0].message, "c");
        ring.reached(2).await;
        ring.push(line(&"ä".repeat(MAX_MESSAGE_BYTES)));
        assert_eq!(ring.since(3, 1).0[0].message.len(), MAX_MESSAGE_BYTES);
    }
}
