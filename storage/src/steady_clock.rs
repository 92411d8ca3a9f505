//! A clock that is set explicitly, and otherwise ignores the wall clock.

use std::time::Duration;

/// Milliseconds since the Unix epoch, extrapolated from one reading with `CLOCK_BOOTTIME`, which
/// cannot be stepped and keeps running during suspend (I5).
#[derive(Clone, Copy, Debug)]
pub(crate) struct SteadyClock {
    reading_ms: u64,
    read_at: Duration,
}

impl SteadyClock {
    /// Returns a clock that reads `reading_ms` now.
    pub(crate) fn starting_at(reading_ms: u64) -> Self {
        Self {
            reading_ms,
            read_at: boot_time(),
        }
    }

    pub(crate) fn now_ms(&self) -> u64 {
        self.reading_ms + boot_time().saturating_sub(self.read_at).as_millis() as u64
    }

    /// Sets the clock, unless that would set it back.
    pub(crate) fn advance_to(&mut self, reading_ms: u64) {
        if reading_ms > self.now_ms() {
            *self = Self::starting_at(reading_ms);
        }
    }
}

fn boot_time() -> Duration {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::Boottime);
    Duration::try_from(time).unwrap_or_default()
}
