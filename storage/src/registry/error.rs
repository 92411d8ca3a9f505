//! Registry errors.

use bytestring::ByteString;

use super::named_connection::object_name;
use crate::{ObjectKey, ObjectKind, Revision, StoreError};

/// Error returned by registry operations. No variant contains a document (I10).
#[non_exhaustive]
#[derive(Debug, thiserror::Error)]
pub enum RegistryError {
    /// The underlying store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The object does not exist.
    #[error("there is no {}", describe(.0))]
    Missing(ObjectKey),
    /// An object's precondition does not hold.
    #[error("precondition failed for `{key}`")]
    Conflict {
        /// The object's key.
        key: ObjectKey,
        /// The current version; `None` if the object does not exist.
        found: Option<Revision>,
    },
    /// Every attempt conflicted with a concurrent change.
    #[error("too many concurrent changes to `{0}`")]
    Contended(ObjectKey),
    /// A workflow references a source or sink that does not exist.
    #[error("the workflow references {}, which does not exist", describe(.0))]
    Dangling(ObjectKey),
    /// The object is referenced by workflows.
    #[error("{} is used by {}", describe(.key), format_ids(.workflows))]
    InUse {
        /// The object's key.
        key: ObjectKey,
        /// The IDs of the workflows.
        workflows: Vec<String>,
    },
    /// The workflow is active.
    #[error("workflow `{id}` is active. Stop it first")]
    Active {
        /// The workflow's ID.
        id: String,
    },
    /// The change would leave the platform without an administrator.
    #[error("`{user}` is the last administrator")]
    LastAdministrator {
        /// The username.
        user: String,
    },
    /// The first administrator has already been created.
    #[error("the platform is already set up")]
    SetUp,
    /// The setup token is wrong, already used or expired.
    #[error("the setup token is not valid")]
    SetupToken,
    /// The caller may not make this change.
    #[error("{reason}")]
    Denied {
        /// The reason.
        reason: String,
    },
    /// There are more objects than one response can hold.
    #[error("there are too many objects of kind `{kind}`")]
    TooMany {
        /// The kind of object.
        kind: ObjectKind,
    },
    /// A registry limit was reached.
    #[error("{what}: at most {limit}")]
    Limit {
        /// What is limited.
        what: &'static str,
        /// The limit.
        limit: usize,
    },
    /// The store is full.
    #[error("{what} is full")]
    Full {
        /// Which part of the store is full.
        what: ByteString,
    },
    /// The change exceeds a limit of the store.
    #[error("{reason}")]
    Invalid {
        /// What is wrong.
        reason: ByteString,
    },
    /// An object's document is corrupt.
    #[error("the document of `{key}` cannot be read: line {line}, column {column}")]
    Damaged {
        /// The object's key.
        key: ObjectKey,
        /// The line of the error.
        line: usize,
        /// The column of the error.
        column: usize,
    },
}

fn describe(key: &ObjectKey) -> String {
    let (kind, id) = object_name(key);
    format!("{kind} `{id}`")
}

fn format_ids(ids: &[String]) -> String {
    const SHOWN: usize = 5;
    let mut text = ids
        .iter()
        .take(SHOWN)
        .map(|id| format!("`{id}`"))
        .collect::<Vec<_>>()
        .join(", ");
    if ids.len() > SHOWN {
        text.push_str(&format!(" and {} more", ids.len() - SHOWN));
    }
    text
}
