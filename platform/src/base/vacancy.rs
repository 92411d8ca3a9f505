//! Whether a node is giving up its workflows because it is about to be removed.

use std::{
    sync::{Mutex, PoisonError},
    time::Duration,
};

use tokio::time::Instant;

/// Ends by itself, so that the node returns to work if its removal is refused or abandoned.
#[derive(Default)]
pub(crate) struct NodeVacancy {
    until: Mutex<Option<Instant>>,
}

impl NodeVacancy {
    /// Longer than a removal waits, and than the change of membership then takes.
    const DURATION: Duration = Duration::from_secs(30);

    pub(crate) fn begin(&self) {
        *self.until.lock().unwrap_or_else(PoisonError::into_inner) =
            Some(Instant::now() + Self::DURATION);
    }

    pub(crate) fn is_active(&self) -> bool {
        self.until
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .is_some_and(|until| Instant::now() < until)
    }
}
