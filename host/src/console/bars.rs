//! The progress bars at the bottom of the terminal, which all other output must go above.

use std::{
    io::{self, Write},
    sync::OnceLock,
};

use indicatif::{MultiProgress, ProgressBar};

static BARS: OnceLock<MultiProgress> = OnceLock::new();

/// Adds a bar above the others. It disappears when it is dropped.
pub(super) fn add() -> ProgressBar {
    BARS.get_or_init(MultiProgress::new)
        .insert(0, ProgressBar::hidden())
}

/// Standard error. Each write must consist of whole lines.
pub(super) struct AboveBars;

impl Write for AboveBars {
    fn write(&mut self, lines: &[u8]) -> io::Result<usize> {
        match BARS.get() {
            Some(bars) => bars.suspend(|| io::stderr().write(lines)),
            None => io::stderr().write(lines),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
