//! The stored copy of a version that runs because its successor cannot start (I16).

use hermod_storage::{ObjectKey, ObjectKind};
use serde::{Deserialize, Serialize};

/// Key prefix of the internal setting; the workflow's ID follows.
pub(crate) const PREFIX: &str = ".running-version/";

#[derive(Serialize, Deserialize)]
pub(crate) struct RunningVersion {
    pub(crate) version: u64,
    /// JSON with encrypted secrets.
    pub(crate) bundle: String,
}

pub(crate) fn key(workflow: &str) -> ObjectKey {
    ObjectKey::new(ObjectKind::Setting, format!("{PREFIX}{workflow}"))
}
