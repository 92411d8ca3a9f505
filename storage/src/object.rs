//! Versioned documents.

use std::fmt;

use bytes::Bytes;
use bytestring::ByteString;
use serde::{Deserialize, Serialize};

/// A position in the store's history. It increases with every operation that changes something.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Revision(pub u64);

impl fmt::Display for Revision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

macro_rules! kinds {
    ($($(#[$doc:meta])* $name:ident = $number:literal, $text:literal;)*) => {
        /// The kind of an object. The numbers are stored on disk and sent between nodes, and must
        /// never be reused.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(into = "u16", try_from = "u16")]
        #[repr(u16)]
        pub enum ObjectKind {
            $($(#[$doc])* $name = $number,)*
        }

        impl ObjectKind {
            /// All kinds, ordered by number.
            pub const ALL: &[Self] = &[$(Self::$name,)*];

            /// Returns the name used in URLs and tables.
            pub const fn as_str(self) -> &'static str {
                match self {
                    $(Self::$name => $text,)*
                }
            }

            /// Looks up a kind by name, if this version knows it.
            pub(crate) fn named(name: &str) -> Option<Self> {
                Self::ALL.iter().copied().find(|kind| kind.as_str() == name)
            }
        }

        impl TryFrom<u16> for ObjectKind {
            type Error = UnknownKind;

            fn try_from(number: u16) -> Result<Self, UnknownKind> {
                match number {
                    $($number => Ok(Self::$name),)*
                    other => Err(UnknownKind(other)),
                }
            }
        }
    };
}

kinds! {
    /// A workflow, with its graph and desired state.
    Workflow = 1, "workflow";
    /// An immutable version of a workflow. Its ID is the workflow's ID, `/`, and ten digits.
    WorkflowVersion = 2, "workflow_version";
    /// A source's configuration.
    Source = 3, "source";
    /// A sink's configuration.
    Sink = 4, "sink";
    /// A process that runs workflows.
    Worker = 5, "worker";
    /// A user.
    User = 6, "user";
    /// An API token; only its hash is stored.
    Token = 7, "token";
    /// A browser session; only its token's hash is stored.
    Session = 8, "session";
    /// A platform setting.
    Setting = 9, "setting";
    /// The source position that a takeover resumes from.
    Checkpoint = 10, "checkpoint";
    /// A node's last report on a durable stream on its disk, kept so that it can be shown while the
    /// node is down.
    Backlog = 11, "backlog";
    /// A stream that an operator has declared lost.
    Barred = 12, "barred";
    /// A workflow's last status, as reported by its owner.
    Status = 13, "status";
    /// A bulk dead-letter job and its progress.
    Job = 14, "job";
    /// A user's draft of a workflow. Its ID is the user's ID, `/`, and the workflow's ID.
    Draft = 15, "draft";
    /// A schema that workflows can reference, with its owner and compatibility level.
    Schema = 16, "schema";
    /// An immutable version of a schema. Its ID is the schema's ID, `/`, and ten digits.
    SchemaVersion = 17, "schema_version";
}

/// An unknown kind number, written by a newer version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown object kind {0}; it was written by a newer version")]
pub struct UnknownKind(u16);

impl From<ObjectKind> for u16 {
    fn from(kind: ObjectKind) -> Self {
        kind as Self
    }
}

impl fmt::Display for ObjectKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// Identifies an object.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ObjectKey {
    /// The object's kind.
    pub kind: ObjectKind,
    /// The ID, unique within the kind: any string of 1 to
    /// [`NAME_BYTES_MAX`](crate::limits::NAME_BYTES_MAX) bytes.
    pub id: ByteString,
}

impl ObjectKey {
    /// Creates a key.
    pub fn new(kind: ObjectKind, id: impl Into<ByteString>) -> Self {
        Self {
            kind,
            id: id.into(),
        }
    }
}

impl fmt::Display for ObjectKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.kind, self.id)
    }
}

/// The current state of an object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreObject {
    /// The object's key.
    pub key: ObjectKey,
    /// The revision of the last write. No two writes share one.
    pub version: Revision,
    /// Creation time, in store time (milliseconds since the Unix epoch).
    pub created_ms: u64,
    /// Time of the last write, in store time (milliseconds since the Unix epoch).
    pub changed_ms: u64,
    /// The object's contents. Opaque to the store.
    pub document: Bytes,
}
