//! The stored formats that an engine may write. During a rolling upgrade, a gate stays closed until
//! every node that may take a workflow over can read what it guards.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

/// Something that an earlier release cannot read or continue.
#[derive(Clone, Copy)]
pub(crate) enum GatedFormat {
    /// Snapshot rows in blocks.
    Blocks,
    /// The pages of a position.
    PositionPages,
    /// A truncate that waits for the end of its snapshot.
    DeferredTruncates,
    /// Parked records.
    Parking,
    /// The packed keys of `deduplicate`.
    PackedKeys,
}

/// One gate per [`GatedFormat`], all open at first. Clones share them.
#[derive(Clone)]
pub(crate) struct FormatGates([Arc<AtomicBool>; GatedFormat::PackedKeys as usize + 1]);

impl FormatGates {
    pub(crate) fn open() -> Self {
        Self(std::array::from_fn(|_| Arc::new(AtomicBool::new(true))))
    }

    pub(crate) fn set(&self, format: GatedFormat, is_allowed: bool) {
        self.0[format as usize].store(is_allowed, Ordering::Relaxed);
    }

    /// Returns the flag that a writer checks before each use of a format.
    pub(super) fn flag(&self, format: GatedFormat) -> Arc<AtomicBool> {
        self.0[format as usize].clone()
    }
}
