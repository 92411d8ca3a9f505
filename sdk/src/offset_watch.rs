//! Notices when a sink's target lacks what it had committed (I17).
//!
//! A transactional sink shows the watch every offset that it reads or commits. While the latest is below
//! the highest, the sink refuses to write, until the watch's owner [resets](OffsetWatch::reset) it.

use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::{ConnectorError, ErrorKind};

/// The offset of one sink in one stream. It outlives the sink's connections.
#[derive(Debug, Default)]
pub struct OffsetWatch(Mutex<WatchState>);

/// A target's offset that is below one that it had committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OffsetLoss {
    /// The last sequence number that the target has now.
    pub found: Option<u64>,
    /// The last that it had.
    pub confirmed: u64,
    /// Whether the offset's row has survived. Otherwise nothing says what the target still has.
    pub has_row: bool,
}

#[derive(Debug, Default)]
struct WatchState {
    confirmed: Option<u64>,
    loss: Option<OffsetLoss>,
    is_check_requested: bool,
}

impl OffsetWatch {
    /// Returns the highest sequence number that the target is known to have committed.
    pub fn confirmed(&self) -> Option<u64> {
        self.lock().confirmed
    }

    /// Returns what the target lacked when its offset was last read.
    pub fn loss(&self) -> Option<OffsetLoss> {
        self.lock().loss
    }

    /// Records the offset that a sink has found on opening, when it creates a missing row.
    pub fn observe_on_open(&self, found: Option<u64>) {
        self.lock().observe(found, found.is_some());
    }

    /// Records the offset in an existing row.
    ///
    /// # Errors
    /// Fails if the target has gone back. Nothing may be written then.
    pub fn observe(&self, found: Option<u64>) -> Result<(), ConnectorError> {
        let mut state = self.lock();
        let has_row = found.is_some() || state.loss.is_none_or(|loss| loss.has_row);
        state.observe(found, has_row);
        if state.loss.is_none() {
            return Ok(());
        }

        let message = "the target lacks messages that it had committed";
        Err(ConnectorError::new(ErrorKind::Unavailable, message))
    }

    /// Records a commit.
    pub fn confirm(&self, last: u64) {
        let mut state = self.lock();
        state.confirmed = state.confirmed.max(Some(last));
    }

    /// Lets the sink continue from an offset.
    pub fn reset(&self, confirmed: Option<u64>) {
        let mut state = self.lock();
        state.confirmed = confirmed;
        state.loss = None;
    }

    /// Makes the sink's next flush read the offset.
    pub fn request_check(&self) {
        self.lock().is_check_requested = true;
    }

    /// Returns whether a check has been requested since the last call.
    pub fn take_check_request(&self) -> bool {
        std::mem::take(&mut self.lock().is_check_requested)
    }

    fn lock(&self) -> MutexGuard<'_, WatchState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl WatchState {
    fn observe(&mut self, found: Option<u64>, has_row: bool) {
        self.loss = self
            .confirmed
            .filter(|confirmed| found < Some(*confirmed))
            .map(|confirmed| OffsetLoss {
                found,
                confirmed,
                has_row,
            });
        self.confirmed = self.confirmed.max(found);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i17_loss_lasts_until_a_reset_or_until_the_target_has_returned() {
        let watch = OffsetWatch::default();
        watch.confirm(9);
        assert!(watch.observe(Some(4)).is_err() && watch.observe(Some(4)).is_err());
        assert!(watch.observe(Some(9)).is_ok() && watch.loss().is_none());

        watch.observe_on_open(None);
        assert!(watch.observe(None).is_err());
        assert!(watch.loss().is_some_and(|loss| !loss.has_row));
        watch.reset(None);
        assert!(watch.observe(None).is_ok());
    }
}
