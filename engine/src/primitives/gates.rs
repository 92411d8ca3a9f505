//! The stored formats that an engine may write. During a rolling upgrade, a gate stays closed until
//! every node that may take a workflow over can read what it guards.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

/// Something that an earlier release cannot read or continue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GatedFormat {
    /// Snapshot rows in blocks.
    Blocks,
    /// The pages of a position.
    PositionPages,
    /// A truncate that waits for the end of its snapshot.
    DeferredTruncates,
    /// Parked records.
    Parking,
    /// Parked records that hold only their input, or that of a split message.
    ParkedInputs,
    /// A dead-letter queue that is compacted.
    KeptDeadLetters,
    /// The packed keys of `deduplicate`.
    PackedKeys,
    /// The journal of a queue.
    QueueJournal,
}

const FORMATS: [GatedFormat; 8] = [
    GatedFormat::Blocks,
    GatedFormat::PositionPages,
    GatedFormat::DeferredTruncates,
    GatedFormat::Parking,
    GatedFormat::ParkedInputs,
    GatedFormat::KeptDeadLetters,
    GatedFormat::PackedKeys,
    GatedFormat::QueueJournal,
];

/// One gate per [`GatedFormat`], all open at first. Clones share them.
#[derive(Clone)]
pub(crate) struct FormatGates([Arc<AtomicBool>; FORMATS.len()]);

impl FormatGates {
    pub(crate) fn open() -> Self {
        Self(std::array::from_fn(|_| Arc::new(AtomicBool::new(true))))
    }

    pub(crate) fn set(&self, is_allowed: impl Fn(GatedFormat) -> bool) {
        for format in FORMATS {
            self.0[format as usize].store(is_allowed(format), Ordering::Relaxed);
        }
    }

    pub(crate) fn is_open(&self, format: GatedFormat) -> bool {
        self.0[format as usize].load(Ordering::Relaxed)
    }

    /// Returns the flag that a writer checks before each use of a format.
    pub(crate) fn flag(&self, format: GatedFormat) -> Arc<AtomicBool> {
        self.0[format as usize].clone()
    }
}
