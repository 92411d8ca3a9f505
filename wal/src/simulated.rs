//! Logs on a simulated disk.

use std::path::Path;
use std::sync::Arc;

use crate::disk::SimDisk;
use crate::offline::inspect::{inspect_on, verify_on};
use crate::{Log, LogInspection, LogOpenError, LogOptions, LogVerification};

impl SimDisk {
    /// Opens a log on this disk.
    pub fn open_log(&self, options: LogOptions) -> Result<Log, LogOpenError> {
        Log::open_on(options, Arc::new(self.clone()))
    }

    /// Inspects a log on this disk, like [`inspect`](crate::inspect).
    pub fn inspect(&self, dir: impl AsRef<Path>) -> Result<LogInspection, LogOpenError> {
        inspect_on(self, dir.as_ref())
    }

    /// Verifies a log on this disk, like [`verify`](crate::verify).
    pub fn verify(&self, dir: impl AsRef<Path>) -> Result<LogVerification, LogOpenError> {
        verify_on(self, dir.as_ref())
    }
}
