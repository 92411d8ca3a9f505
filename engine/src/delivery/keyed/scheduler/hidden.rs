//! A record that a consumer has received is kept like a request that backs off. So its key stays busy,
//! and it can be parked and skipped like any other. The queue knows when it is due.

use tokio::time::Instant;

use super::KeyScheduler;
use crate::{delivery::keyed::record::QueuedRecord, storage::settled::RecordId};

impl KeyScheduler {
    /// Keeps a record that was taken from its queue at the given time.
    pub(in crate::delivery::keyed) fn hide(&mut self, record: QueuedRecord, since: Instant) {
        let request = self.request_for(vec![record], since);
        self.schedule(request, self.created);
    }

    pub(in crate::delivery::keyed) fn take_hidden(&mut self, id: RecordId) -> Option<QueuedRecord> {
        self.retries.remove(&(self.created, id))?.records.pop()
    }

    /// Drops the message of such a record from memory, if it can be loaded again.
    pub(in crate::delivery::keyed) fn unload_hidden(&mut self, id: RecordId) {
        if let Some(request) = self.retries.get_mut(&(self.created, id)) {
            self.queues.unload(&mut request.records[0]);
            self.queues.shrink(request.first().key);
        }
    }
}
