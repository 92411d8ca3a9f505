//! A record that waits for its turn: what is always known about it, and its message if that is in memory.

use std::sync::Arc;

use hermod_sdk::{Message, fingerprint};
use tokio::time::Instant;

use crate::{delivery::reload::digest_of, storage::settled::RecordId};

pub(in crate::delivery) use crate::plan::KEYLESS;

/// The queue of the barriers. It never exists together with another.
pub(in crate::delivery) const BARRIERS: u64 = 1;

#[derive(Clone)]
pub(super) struct QueuedRecord {
    pub(super) ticket: RecordTicket,
    pub(super) body: Body,
    pub(super) rejections: u32,
}

#[derive(Clone)]
pub(super) enum Body {
    Loaded(Arc<Message>),
    /// It is made again from the log when its turn comes, and must then have this digest.
    Stored(u64),
}

#[derive(Clone, Copy, Debug)]
pub(super) struct RecordTicket {
    pub(super) id: RecordId,
    pub(super) key: u64,
    pub(super) era: KeyEra,
    pub(super) bytes: usize,
    pub(super) arrived: Instant,
    /// Records with the same value must not share a batch, because the sink may accept the later
    /// one alone.
    pub(super) conflict: Option<u64>,
    pub(super) reload: Reload,
    /// Whether its message counts toward the limits of the queues. Otherwise it is loaded only for a task.
    pub(super) is_cached: bool,
    pub(super) trouble: Trouble,
    /// Whether it was in a batch that keeps crashing the process.
    pub(super) is_isolated: bool,
    /// Whether it was in a batch that an operator chose to evict a message from.
    pub(super) is_chosen: bool,
}

/// When a message may leave memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reload {
    Always,
    /// The buffer or the steps may not give the same message again, but parking stores it.
    OnceParked,
    Never,
}

/// Why a record has a request to itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Trouble {
    None,
    TableEvent,
    /// It failed by itself in an earlier run.
    Blamed,
}

/// What a record's key was computed from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct KeyEra {
    /// Where the edit begins that accepted it. Another may give a message another key.
    pub(super) version: u64,
    /// Whether it is an event that lacks its key, and may therefore belong to any (I4).
    pub(super) lacks_key: bool,
}

impl RecordTicket {
    /// Returns whether its message is cached, and cannot be dropped.
    pub(super) fn is_pinned(&self) -> bool {
        self.is_cached && self.reload != Reload::Always
    }
}

impl QueuedRecord {
    pub(super) fn message(&self) -> Option<&Message> {
        match &self.body {
            Body::Loaded(message) => Some(message),
            Body::Stored(_) => None,
        }
    }

    pub(super) fn digest(&self) -> u64 {
        match &self.body {
            Body::Loaded(message) => digest_of([&**message]),
            Body::Stored(digest) => *digest,
        }
    }

    pub(super) fn is_table_event(&self) -> bool {
        self.ticket.trouble == Trouble::TableEvent
    }

    /// Drops the message, if it can be made again. Returns whether it was cached.
    pub(super) fn unload(&mut self) -> bool {
        if self.ticket.reload != Reload::Always {
            return false;
        }
        self.body = Body::Stored(self.digest());
        std::mem::take(&mut self.ticket.is_cached)
    }

    /// Notes that the record has left the limits of the queues for a parked stream.
    pub(super) fn mark_parked(&mut self) {
        self.ticket.is_cached = false;
        if self.ticket.reload == Reload::OnceParked {
            self.ticket.reload = Reload::Always;
        }
    }

    #[cfg(test)]
    pub(super) fn for_test(seq: u64, key: u64) -> Self {
        let ticket = RecordTicket {
            id: RecordId { seq, part: 0 },
            key,
            era: KeyEra::default(),
            bytes: 100,
            arrived: Instant::now(),
            conflict: None,
            reload: Reload::Always,
            is_cached: true,
            trouble: Trouble::None,
            is_isolated: false,
            is_chosen: false,
        };
        let body = Body::Loaded(Arc::new(Message::new(seq.to_string(), "{}")));
        Self {
            ticket,
            body,
            rejections: 0,
        }
    }
}

/// Returns a queue that a record has to itself.
pub(in crate::delivery) fn own_queue(id: RecordId) -> u64 {
    fingerprint(
        [id.seq, id.part as u64]
            .map(u64::to_le_bytes)
            .as_flattened(),
    )
}
