//! Finds the replays that an earlier run appended to a buffer but did not deliver.
//!
//! Their dead letters are closed, yet newer messages with their keys may precede them in the
//! backlog, and must keep waiting (I4).

use std::ops::Range;

use bytes::Bytes;
use hermod_sdk::Message;
use hermod_wal::{Batch, Log, LogReadError, LogReadLimit, Seq};

use super::DeadLetterQueue;
use crate::{
    buffer::{
        kept::scan,
        orphaned,
        parking::{ParkedReadError, ParkedStream},
    },
    storage::{
        envelope::{self, MessageEnvelope, ReplayOf, ReplayTarget},
        kept, keys, parked,
        sink_renames::{SinkRenames, readdress},
    },
};

const READ_LIMIT: LogReadLimit = LogReadLimit {
    records: 4096,
    bytes: 4 << 20,
};

/// Returns a range of the backlog that includes all its replays, unless it has none.
pub(crate) fn range(log: &Log, scope: &str) -> Option<Range<u64>> {
    let value = log.register(&keys::pending_replays(scope))?;
    let (start, end) = (value.first_chunk()?, value.last_chunk()?);
    let backlog = orphaned::backlog(log, scope)?;
    let start = u64::from_le_bytes(*start).max(backlog.cursor);
    let end = u64::from_le_bytes(*end).min(backlog.end);
    (start < end).then_some(start..end)
}

pub(super) fn record(batch: &mut Batch, scope: &str, range: Range<u64>) {
    let value = [range.start.to_le_bytes(), range.end.to_le_bytes()];
    batch.set(&keys::pending_replays(scope), value.as_flattened());
}

impl DeadLetterQueue {
    /// Returns the sequence number after the last undelivered replay in the workflow's buffer, unless
    /// it has none.
    pub fn pending_replays_end(&self) -> Option<u64> {
        range(self.log.log(), &self.workflow).map(|range| range.end)
    }

    /// Returns whether no dead letter is open, and a buffer has no undelivered replay.
    pub(crate) fn is_settled(&self, scope: &str) -> bool {
        let (first, end) = self.bounds();
        first == end && range(self.log.log(), scope).is_none()
    }

    /// Adds the undelivered replays of a buffer to the key queues. Blocks on disk I/O.
    pub(crate) fn index_pending_replays(&self, scope: &str) -> Result<(), ParkedReadError> {
        self.visit_pending_replays(scope, |origin, seq, target, message| {
            if let ReplayTarget::Sinks(sinks) = target {
                self.key_queues.load_replay(origin, seq, sinks, message);
            }
        })
    }

    /// Passes each undelivered replay to `visit`, with its sequence number and its target. Blocks on
    /// disk I/O.
    pub(crate) fn visit_pending_replays(
        &self,
        scope: &str,
        mut visit: impl FnMut(ReplayOf, u64, &ReplayTarget, &Message),
    ) -> Result<(), ParkedReadError> {
        let log = self.log.log();
        let Some((range, (name, stream))) = range(log, scope).zip(orphaned::stream_of(log, scope))
        else {
            return Ok(());
        };

        let renames = SinkRenames::read(log, &self.workflow);
        for info in parked::streams(log, &name) {
            let sink = renames.of_parked(parked::sink_of(&info));
            let target = ReplayTarget::Sinks(vec![sink.to_owned().into()]);
            let parked = ParkedStream::new(log, &info);
            let mut next = parked.partition_point(|seq| seq < range.start)?;
            while let Some((position, records)) = parked.read_undamaged(next, READ_LIMIT)?
                && records[0].seq < range.end
            {
                next = position + records.len() as u64;
                for record in records {
                    if let Some(origin) = record.replay_of {
                        for output in &record.outputs {
                            visit(origin, record.seq, &target, output);
                        }
                    }
                }
            }
        }

        let mut visit_stored = |seq: u64, bytes: &Bytes| {
            // A replay carries its row schema, so it needs no lookup.
            if let Ok(MessageEnvelope {
                mut message,
                replay: Some(mut replay),
            }) = envelope::decode(bytes, &|_| None)
                && let Some(origin) = replay.origin
            {
                readdress(replay.target.sinks_mut(), &mut message, |id| {
                    renames.of_replay(id, &name, seq)
                });
                visit(origin, seq, &replay.target, &message);
            }
        };
        for info in kept::streams(log, &name) {
            scan(log, &info, |record| {
                if let Some(record) = record.filter(|record| range.contains(&record.seq)) {
                    visit_stored(record.seq, &record.envelope);
                }
                Ok(())
            })?;
        }

        let mut reader = log.reader(stream, Seq(range.start));
        while reader.position().0 < range.end {
            let records = match reader.read(READ_LIMIT) {
                Ok(records) if records.is_empty() => break,
                Ok(records) => records,
                // The sinks report damage when they get there.
                Err(LogReadError::Damaged { to, .. } | LogReadError::Trimmed { first: to }) => {
                    reader.seek(to);
                    continue;
                }
                Err(error) => return Err(error.into()),
            };
            for record in records {
                visit_stored(record.seq.0, &record.payload);
            }
        }
        Ok(())
    }
}
