//! A record that a consumer holds is a request that is due again when its visibility timeout ends. So
//! its key stays busy, and it can be parked and skipped like any other.

use tokio::time::Instant;

use super::KeyScheduler;
use crate::{
    delivery::keyed::{queues::RequestSize, request::KeyedRequest},
    storage::settled::RecordId,
};

impl KeyScheduler {
    /// Takes the oldest record whose key is free.
    pub(in crate::delivery::keyed) fn take_oldest(&mut self, now: Instant) -> Option<KeyedRequest> {
        let records = self.queues.take(
            RequestSize {
                messages: 1,
                bytes: usize::MAX,
                keys: 1,
            },
            0.0,
            |_| false,
        );
        (!records.is_empty()).then(|| self.request_for(records, now))
    }

    /// Takes a record, if it is the first of a free key.
    pub(in crate::delivery::keyed) fn take_ready(
        &mut self,
        id: RecordId,
        now: Instant,
    ) -> Option<KeyedRequest> {
        let records = self.queues.take_ready(id)?;
        Some(self.request_for(records, now))
    }

    pub(in crate::delivery::keyed) fn hide(&mut self, request: KeyedRequest, until: Instant) {
        self.schedule(request, until);
    }

    pub(in crate::delivery::keyed) fn take_hidden(
        &mut self,
        id: RecordId,
        until: Instant,
    ) -> Option<KeyedRequest> {
        self.retries.remove(&(until, id))
    }

    /// Returns the hidden records by when they become visible, including those that already are.
    pub(in crate::delivery::keyed) fn hidden(&self) -> impl Iterator<Item = (Instant, RecordId)> {
        self.retries.keys().copied()
    }
}
