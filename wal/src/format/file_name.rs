//! File names in a log directory.

use std::path::{Path, PathBuf};

const LIVE: &str = "segment-";
const SPARE: &str = "spare-";
const FILLING: &str = "filling-";
const DAMAGED: &str = "damaged-";
const INDEX: &str = "index-";
const SUFFIX: &str = ".wal";

/// Name of the lock file.
pub(crate) const LOCK: &str = "LOCK";

/// The role and number of a file in a log directory.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum LogFileName {
    /// A segment of the log.
    Live(u64),
    /// A file that is ready to be used as a segment.
    Spare(u64),
    /// A file that is being pre-filled.
    Filling(u64),
    /// A quarantined damaged segment (I6).
    Damaged(u64),
    /// A segment's index, which can be rebuilt.
    Index(u64),
}

impl LogFileName {
    pub(crate) fn parse(name: &str) -> Option<Self> {
        let stem = name.strip_suffix(SUFFIX)?;
        let number = |prefix| {
            stem.strip_prefix(prefix)
                .filter(|digits| digits.len() == 16)
                .and_then(|digits| u64::from_str_radix(digits, 16).ok())
        };
        number(LIVE)
            .map(Self::Live)
            .or_else(|| number(SPARE).map(Self::Spare))
            .or_else(|| number(FILLING).map(Self::Filling))
            .or_else(|| number(DAMAGED).map(Self::Damaged))
            .or_else(|| number(INDEX).map(Self::Index))
    }

    pub(crate) fn path(self, dir: &Path) -> PathBuf {
        let (prefix, number) = match self {
            Self::Live(number) => (LIVE, number),
            Self::Spare(number) => (SPARE, number),
            Self::Filling(number) => (FILLING, number),
            Self::Damaged(number) => (DAMAGED, number),
            Self::Index(number) => (INDEX, number),
        };
        dir.join(format!("{prefix}{number:016x}{SUFFIX}"))
    }
}
