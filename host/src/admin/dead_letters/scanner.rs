//! Sequential scans over dead letters.

use hermod_api::platform::{PlatformError, PlatformErrorKind};
use hermod_engine::{DeadLetter, DeadLetterError, DeadLetterQueue};

/// Maximum number of dead letters read or changed at once.
pub(super) const CHUNK: usize = 500;

/// Scans dead letters in order, skipping unreadable records.
pub(super) struct DeadLetterScanner<'a> {
    dead_letters: &'a DeadLetterQueue,
    next: u64,
    end: u64,
    list: fn(&DeadLetterQueue, u64, usize) -> Result<Vec<DeadLetter>, DeadLetterError>,
    /// Records that cannot be read (I6).
    pub(super) damaged: Vec<String>,
}

impl<'a> DeadLetterScanner<'a> {
    pub(super) fn new(dead_letters: &'a DeadLetterQueue, from: u64) -> Self {
        Self::range(dead_letters, from, dead_letters.bounds().1)
    }

    /// Creates a scanner over the sequence numbers `from..end`.
    pub(super) fn range(dead_letters: &'a DeadLetterQueue, from: u64, end: u64) -> Self {
        Self {
            dead_letters,
            next: from.max(dead_letters.bounds().0),
            end,
            list: DeadLetterQueue::list,
            damaged: Vec::new(),
        }
    }

    /// Skips loading the messages, which is much faster.
    pub(super) fn without_messages(self) -> Self {
        Self {
            list: DeadLetterQueue::list_failures,
            ..self
        }
    }

    /// Returns the next sequence number to read.
    pub(super) fn position(&self) -> u64 {
        self.next
    }

    /// Returns up to `limit` further dead letters; empty at the end.
    pub(super) fn read(&mut self, limit: usize) -> Result<Vec<DeadLetter>, PlatformError> {
        while self.next < self.end {
            let remaining = usize::try_from(self.end - self.next).unwrap_or(usize::MAX);
            match (self.list)(self.dead_letters, self.next, limit.min(remaining).max(1)) {
                Ok(mut chunk) => {
                    // The numbers have gaps where closed dead letters were removed.
                    chunk.retain(|dead_letter| dead_letter.seq < self.end);
                    let Some(last) = chunk.last() else { break };
                    self.next = last.seq + 1;
                    return Ok(chunk);
                }
                // I6: report the corrupt record and continue with the rest.
                Err(DeadLetterError::Damaged { seq, reason }) if seq < self.end => {
                    self.damaged.push(format!("dead letter {seq}: {reason}"));
                    self.next = self.next.max(seq) + 1;
                }
                Err(DeadLetterError::Damaged { .. }) => break,
                Err(error) => return Err(api_error(&error)),
            }
        }
        Ok(Vec::new())
    }
}

/// Converts a dead-letter error to an API error.
pub(super) fn api_error(error: &DeadLetterError) -> PlatformError {
    let kind = match error {
        DeadLetterError::Missing { .. } => PlatformErrorKind::Missing,
        DeadLetterError::Closed { .. }
        | DeadLetterError::Lost { .. }
        | DeadLetterError::NoSink { .. }
        | DeadLetterError::NeedsRunning { .. } => PlatformErrorKind::Conflict,
        DeadLetterError::Damaged { .. } | DeadLetterError::Log(_) => PlatformErrorKind::Unavailable,
    };
    PlatformError::new(kind, error.to_string())
}
