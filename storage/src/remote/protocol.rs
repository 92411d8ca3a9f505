//! Wire protocol of the remote store.
//!
//! These types are exchanged between different versions of Hermod, so variants may only be appended
//! to an enum.

use std::time::Duration;

use bytestring::ByteString;
use serde::{Deserialize, Serialize};

use crate::{
    AuditEntry, AuditQuery, Lease, ObjectKey, ObjectKind, ObjectRange, OperationOutcome,
    ReadConsistency, Revision, StoreError, StoreErrorKind, StoreEvent, StoreObject, StoreOperation,
};

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum RemoteStoreRequest {
    Submit(Vec<StoreOperation>),
    /// Reads the latest version of an object.
    Get(ObjectKey),
    List(ObjectRange, ReadConsistency),
    Lease(ByteString, ReadConsistency),
    Leases(ReadConsistency),
    Entries(AuditQuery, ReadConsistency),
    /// Long-polls for changes after a feed position.
    Follow {
        session: u64,
        offset: u64,
        wait_ms: u64,
    },
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum RemoteStoreResponse {
    /// The results of the operations, and the feed position after them.
    Done {
        outcomes: Vec<OperationOutcome>,
        session: u64,
        offset: u64,
    },
    Object(Option<StoreObject>),
    /// A page of objects. `has_more` is set if the range continues.
    Objects {
        objects: Vec<StoreObject>,
        has_more: bool,
    },
    Lease(Option<Lease>),
    Leases(Vec<Lease>),
    Entries {
        entries: Vec<AuditEntry>,
        has_more: bool,
    },
    News(RemoteChangeBatch),
}

/// A batch of changes, up to a feed position.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct RemoteChangeBatch {
    pub(super) session: u64,
    pub(super) offset: u64,
    /// Whether the client cannot resume from its position and must reload everything.
    pub(super) lagged: bool,
    pub(super) events: Vec<StoreEvent>,
    /// The objects that the events refer to, as of the last event or later.
    pub(super) objects: Vec<(ObjectKey, Option<StoreObject>)>,
    /// Object kinds that the client may read.
    pub(super) kinds: Vec<ObjectKind>,
}

/// Status of the store, sent with every response.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct RemoteStoreStatus {
    pub(super) now_ms: u64,
    pub(super) revision: Revision,
    pub(super) entries: u64,
    pub(super) writable: bool,
    pub(super) reason: Option<String>,
    pub(super) age_ms: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct RemoteStoreReply {
    pub(super) status: RemoteStoreStatus,
    pub(super) result: Result<RemoteStoreResponse, WireStoreError>,
}

/// Wire form of a store error.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct WireStoreError {
    kind: WireStoreErrorKind,
    message: String,
    retry_after_ms: Option<u64>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
enum WireStoreErrorKind {
    Unavailable,
    Unknown,
    Invalid,
}

impl From<StoreError> for WireStoreError {
    fn from(error: StoreError) -> Self {
        let kind = match error.kind() {
            // The server is shutting down. Another node takes over, or the same one after a
            // restart.
            StoreErrorKind::Unavailable | StoreErrorKind::Stopped => {
                WireStoreErrorKind::Unavailable
            }
            StoreErrorKind::Unknown => WireStoreErrorKind::Unknown,
            StoreErrorKind::Invalid => WireStoreErrorKind::Invalid,
        };
        let retry_after = error.retry_after();
        Self {
            kind,
            message: error.to_string(),
            retry_after_ms: retry_after.map(|delay| delay.as_millis() as u64),
        }
    }
}

impl From<WireStoreError> for StoreError {
    fn from(error: WireStoreError) -> Self {
        match error.kind {
            WireStoreErrorKind::Unavailable => {
                let delay_ms = error.retry_after_ms.unwrap_or(1_000);
                Self::unavailable(error.message, Duration::from_millis(delay_ms))
            }
            WireStoreErrorKind::Unknown => Self::new(StoreErrorKind::Unknown, error.message),
            WireStoreErrorKind::Invalid => Self::new(StoreErrorKind::Invalid, error.message),
        }
    }
}
