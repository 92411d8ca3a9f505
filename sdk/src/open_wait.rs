//! Lets a source say what it waits for while it is being opened, when it has no report yet.

use std::sync::{Arc, Mutex, PoisonError};

tokio::task_local! {
    static CURRENT: OpenWait;
}

/// What the sources of one workflow wait for.
#[derive(Clone, Debug, Default)]
pub struct OpenWait(Arc<Mutex<Option<String>>>);

/// Describes a wait until it is dropped.
#[derive(Debug)]
pub struct OpenWaitGuard {
    wait: OpenWait,
    description: Option<String>,
}

impl OpenWait {
    /// Begins a wait of the source that is being opened.
    pub fn begin() -> OpenWaitGuard {
        OpenWaitGuard {
            wait: CURRENT.try_with(Self::clone).unwrap_or_default(),
            description: None,
        }
    }

    /// Collects the waits of the sources that a future opens.
    pub fn scope<F: Future>(self, future: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, future)
    }

    /// Returns the latest description of a wait that has not ended.
    pub fn description(&self) -> Option<String> {
        self.0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }
}

impl OpenWaitGuard {
    /// Says what the source waits for, and returns whether that is news.
    pub fn describe(&mut self, description: &str) -> bool {
        *self.wait.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(description.to_owned());
        self.description.replace(description.to_owned()).as_deref() != Some(description)
    }
}

impl Drop for OpenWaitGuard {
    fn drop(&mut self) {
        let mut current = self.wait.0.lock().unwrap_or_else(PoisonError::into_inner);
        if *current == self.description {
            *current = None;
        }
    }
}
