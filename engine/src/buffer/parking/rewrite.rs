//! Replaces the records of a key with those that other steps make of its messages.
//!
//! They go to a second stream, and removing the first is the commit point. Until then,
//! [`recovery`](super::recovery) drops the second. No record of the lot may be loaded.

use std::ops::Range;

use hermod_wal::{AppendError, Batch, LogReadLimit};

use super::{
    ParkedRead, ParkedReadError, ParkedStream, ParkingLot, queue::ParkedQueue, write::encode_within,
};
use crate::storage::{
    log::{DataLog, LogError},
    parked::ParkedRecord,
};

const READ_LIMIT: LogReadLimit = LogReadLimit {
    records: 1024,
    bytes: 1 << 20,
};

pub(crate) struct KeyRewrite {
    key: u64,
    old: ParkedStream,
    unread: Range<u64>,
    new: Option<ParkedQueue>,
}

impl KeyRewrite {
    /// Returns the next old records, or `None` at the end.
    pub(crate) async fn read(&mut self) -> Result<Option<ParkedRead>, ParkedReadError> {
        if self.unread.is_empty() {
            return Ok(None);
        }

        let stream = self.old.clone();
        let from = self.unread.start;
        match tokio::task::spawn_blocking(move || stream.read(from, READ_LIMIT)).await? {
            Ok(records) => {
                self.unread.start += records.len() as u64;
                Ok(Some(ParkedRead::Records(records)))
            }
            Err(ParkedReadError::Damaged(lost)) => {
                self.unread.start = lost.to;
                Ok(Some(ParkedRead::Lost(lost)))
            }
            Err(error) => Err(error),
        }
    }
}

impl ParkingLot {
    /// Returns a rewrite for each key that the latest backlog update has yet to reach.
    pub(crate) fn due_rewrites(&self) -> Vec<KeyRewrite> {
        self.queues
            .iter()
            .filter(|(_, queue)| queue.backlog_update < self.backlog_update)
            .map(|(key, queue)| KeyRewrite {
                key: *key,
                old: queue.stream.clone(),
                unread: queue.unread.clone(),
                new: None,
            })
            .collect()
    }

    /// Appends new records durably.
    pub(crate) async fn rewrite(
        &self,
        rewrite: &mut KeyRewrite,
        records: Vec<ParkedRecord>,
    ) -> Result<(), LogError> {
        let log = DataLog::new(self.buffer.log().clone());
        let bytes_max = log.log().batch_bytes_max() / 2;
        let mut records = records.into_iter().peekable();

        while let Some(first) = records.peek() {
            let queue = if let Some(queue) = &mut rewrite.new {
                queue
            } else {
                let stream = self.create_stream()?;
                let positions = stream.positions();
                rewrite
                    .new
                    .insert(ParkedQueue::new(stream, positions, first))
            };

            let mut bytes = Vec::new();
            let mut spans = Vec::new();
            while let Some(record) = records
                .next_if(|next| bytes.is_empty() || bytes.len() + next.message.size() < bytes_max)
            {
                queue.last = record.id;
                queue.unread.end += 1;
                spans.push(encode_within(record, bytes_max, &mut bytes));
            }

            let build_batch = |is_reserved: bool| {
                let mut batch = Batch::with_capacity(bytes.len());
                for span in &spans {
                    batch.append(queue.stream.id, &bytes[span.clone()]);
                }
                if is_reserved {
                    batch.reserved();
                }
                batch
            };
            match log.append(|| build_batch(false)).await {
                // I9: a full quota must not prevent the fix that frees it.
                Err(LogError::Full(AppendError::StreamFull { .. })) => {
                    log.append(|| build_batch(true)).await?;
                }
                result => result?,
            }
        }
        Ok(())
    }

    /// Leaves a key with its old records.
    pub(crate) async fn cancel_rewrite(&self, rewrite: KeyRewrite) -> Result<(), LogError> {
        match rewrite.new {
            Some(queue) => self.remove_stream(&queue.stream).await,
            None => Ok(()),
        }
    }

    async fn remove_stream(&self, stream: &ParkedStream) -> Result<(), LogError> {
        DataLog::new(self.buffer.log().clone())
            .append(|| {
                let mut batch = Batch::new();
                batch.remove(stream.id);
                batch.reserved();
                batch
            })
            .await
    }

    /// Commits a rewrite. `finished_replays` are the replayed dead letters that have no new record.
    pub(crate) async fn finish_rewrite(
        &mut self,
        rewrite: KeyRewrite,
        finished_replays: Vec<u64>,
    ) -> Result<(), LogError> {
        self.remove_stream(&rewrite.old).await?;

        self.queues.remove(&rewrite.key);
        self.queues
            .extend(rewrite.new.map(|queue| (rewrite.key, queue)));
        self.unpublished.finished_replays.extend(finished_replays);
        self.is_changed = true;
        Ok(())
    }
}
