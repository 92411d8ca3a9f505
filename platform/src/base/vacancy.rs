//! Whether a node is giving up its workflows because it is about to be removed.

use std::{sync::Mutex, time::Duration};

use tokio::time::Instant;

use super::mutex::lock;

/// Ends by itself, so that the node returns to work if its removal is refused or abandoned.
#[derive(Default)]
pub(crate) struct NodeVacancy {
    until: Mutex<Option<Instant>>,
}

impl NodeVacancy {
    /// Longer than a removal waits, and than the change of membership then takes.
    const DURATION: Duration = Duration::from_secs(30);

    pub(crate) fn begin(&self) {
        *lock(&self.until) = Some(Instant::now() + Self::DURATION);
    }

    pub(crate) fn is_active(&self) -> bool {
        lock(&self.until).is_some_and(|until| Instant::now() < until)
    }
}
