//! Tracks the preload of a table. A check that waited for its lock would also keep it from being
//! committed.

use std::sync::{
    Arc, Weak,
    atomic::{AtomicBool, Ordering},
};

use hermod_sdk::internal::{BlockPreload, PreloadedBlocks};

/// The preload of one table, if it has one.
#[derive(Clone, Default)]
pub(crate) struct TablePreload(Weak<PreloadMark>);

/// Exists as long as its preload.
#[derive(Default)]
pub(crate) struct PreloadMark {
    locks_table: AtomicBool,
}

impl TablePreload {
    pub(crate) fn exists(&self) -> bool {
        self.0.strong_count() > 0
    }

    /// Returns whether a finished preload has kept all other clients out since it began.
    pub(crate) fn locks_table(&self) -> bool {
        self.0
            .upgrade()
            .is_some_and(|mark| mark.locks_table.load(Ordering::Acquire))
    }

    pub(crate) fn begin(&mut self) -> Arc<PreloadMark> {
        let mark = Arc::default();
        self.0 = Arc::downgrade(&mark);
        mark
    }
}

impl PreloadMark {
    pub(crate) fn attach_to(self: Arc<Self>, preload: BlockPreload) -> BlockPreload {
        Box::pin(async move {
            let PreloadedBlocks {
                locks_table,
                transaction,
            } = preload.await?;
            self.locks_table.store(locks_table, Ordering::Release);
            Some(PreloadedBlocks {
                locks_table,
                transaction: Box::new((transaction, self)),
            })
        })
    }
}
