//! The way through dead letters in order.

use hermod_api::platform::{Error, ErrorKind};
use hermod_engine::{DeadLetter, DeadLetterError, DeadLetters};

/// Most dead letters that are read or changed at once.
pub(super) const CHUNK: usize = 500;

/// Walks dead letters in order, past records that cannot be read.
pub(super) struct Walk<'a> {
    letters: &'a DeadLetters,
    next: u64,
    end: u64,
    list: fn(&DeadLetters, u64, usize) -> Result<Vec<DeadLetter>, DeadLetterError>,
    /// Records that cannot be read (I6).
    pub(super) damaged: Vec<String>,
}

impl<'a> Walk<'a> {
    pub(super) fn new(letters: &'a DeadLetters, from: u64) -> Self {
        Self::until(letters, from, letters.bounds().1)
    }

    /// Walks from one number to before another.
    pub(super) fn until(letters: &'a DeadLetters, from: u64, end: u64) -> Self {
        Self {
            letters,
            next: from.max(letters.bounds().0),
            end,
            list: DeadLetters::list,
            damaged: Vec::new(),
        }
    }

    /// Leaves the messages empty, which is much quicker.
    pub(super) fn without_messages(self) -> Self {
        Self {
            list: DeadLetters::list_failures,
            ..self
        }
    }

    /// Returns the number where it goes on.
    pub(super) fn at(&self) -> u64 {
        self.next
    }

    /// Returns the next ones, up to a limit; empty at the end.
    pub(super) fn read(&mut self, limit: usize) -> Result<Vec<DeadLetter>, Error> {
        while self.next < self.end {
            let left = usize::try_from(self.end - self.next).unwrap_or(usize::MAX);
            match (self.list)(self.letters, self.next, limit.min(left).max(1)) {
                Ok(found) => {
                    let Some(last) = found.last() else { break };
                    self.next = last.seq + 1;
                    return Ok(found);
                }
                // I6: named, and the rest is served.
                Err(DeadLetterError::Damaged { seq, reason }) if seq <= self.next => {
                    self.damaged.push(format!("dead letter {seq}: {reason}"));
                    self.next = self.next.max(seq) + 1;
                }
                Err(DeadLetterError::Damaged { seq, .. }) => {
                    let sound = usize::try_from(seq - self.next).unwrap_or(1);
                    let found = (self.list)(self.letters, self.next, sound)
                        .map_err(|error| refused(&error))?;
                    self.next = seq;
                    if !found.is_empty() {
                        return Ok(found);
                    }
                }
                Err(error) => return Err(refused(&error)),
            }
        }
        Ok(Vec::new())
    }
}

/// Returns a refusal in the API's words.
pub(super) fn refused(error: &DeadLetterError) -> Error {
    let kind = match error {
        DeadLetterError::Missing { .. } => ErrorKind::Missing,
        DeadLetterError::Closed { .. }
        | DeadLetterError::Lost { .. }
        | DeadLetterError::NoSink { .. }
        | DeadLetterError::NeedsRunning { .. } => ErrorKind::Conflict,
        DeadLetterError::Damaged { .. } | DeadLetterError::Log(_) => ErrorKind::Unavailable,
    };
    Error::new(kind, error.to_string())
}
