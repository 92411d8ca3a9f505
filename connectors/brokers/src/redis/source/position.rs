//! Source position for a Redis stream.

use hermod_sdk::TypedPosition;
use serde::{Deserialize, Serialize};

use crate::redis::entry::RedisEntryId;

/// A position in one stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct RedisStreamPosition(pub(crate) RedisPositionKind);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum RedisPositionKind {
    /// After an entry, when reading without a consumer group.
    Entry {
        id: RedisEntryId,
        /// Number of entries ever added up to and including this one, if known.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        number: Option<u64>,
    },
    /// After an entry delivered by a consumer group during one session.
    Given {
        group: String,
        /// Identifies the session. It changes each time the source is opened.
        #[serde(rename = "opening")]
        session_id: u64,
        /// Number of entries received from this stream during the session.
        count: u64,
        id: RedisEntryId,
    },
}

impl TypedPosition for RedisStreamPosition {
    const VERSION: u16 = 1;

    fn covers(&self, other: &Self) -> bool {
        match (&self.0, &other.0) {
            (RedisPositionKind::Entry { id, .. }, RedisPositionKind::Entry { id: other, .. }) => {
                id >= other
            }
            (
                RedisPositionKind::Given {
                    session_id, count, ..
                },
                RedisPositionKind::Given {
                    session_id: other_session_id,
                    count: other_count,
                    ..
                },
            ) => session_id == other_session_id && count >= other_count,
            _ => false,
        }
    }
}
