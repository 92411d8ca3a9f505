//! Finds the [`KeyMoves`] of parked messages in a task, because the steps can have slow lookups (I14).

use std::{collections::HashMap, sync::Arc};

use hermod_wal::LogReadLimit;
use tokio::{
    task::{JoinSet, spawn_blocking},
    time::timeout,
};

use super::moves::{KeyMoves, REHEARSAL_TIMEOUT, moved_from};
use crate::{
    buffer::parking::{ParkedReadError, ParkedStream, ParkingLot},
    delivery::{SinkDelivery, keyed::tickets::TicketIssuer, reload::ParkedEvaluator},
    primitives::stop::StopReason,
    storage::parked::ParkedRecord,
};

const SCAN_LIMIT: LogReadLimit = LogReadLimit {
    records: 256,
    bytes: 1 << 20,
};

pub(super) struct MoveSearch {
    delivery: Arc<SinkDelivery>,
    issuer: Arc<TicketIssuer>,
    /// The keys that wait for the task, each with the first sequence number to rehearse.
    due: HashMap<u64, u64>,
    /// From which sequence number on a message may depend on the result. `None` while it is idle.
    affected_from: Option<u64>,
    /// Has at most one task.
    task: JoinSet<Result<FoundMoves, StopReason>>,
}

#[derive(Default)]
pub(in crate::delivery::keyed) struct FoundMoves {
    pub(super) moves: KeyMoves,
    /// Whether some messages must precede those of all keys.
    pub(super) has_barriers: bool,
    pub(super) has_timed_out: bool,
}

impl MoveSearch {
    pub(super) fn new(delivery: Arc<SinkDelivery>, issuer: Arc<TicketIssuer>) -> Self {
        Self {
            delivery,
            issuer,
            due: HashMap::new(),
            affected_from: None,
            task: JoinSet::new(),
        }
    }

    pub(super) fn affected_from(&self) -> Option<u64> {
        self.affected_from
    }

    /// Notes a record that is parked, and with it the later ones of its key.
    pub(super) fn add(&mut self, record: &ParkedRecord, lot: &ParkingLot) {
        let evaluator = ParkedEvaluator {
            delivery: &self.delivery,
            backlog_update: lot.backlog_update(),
        };
        if let Some(from) = moved_from(evaluator, &self.issuer, record) {
            self.due.entry(record.key).or_insert(record.seq);
            self.affected_from = Some(self.affected_from.map_or(from, |other| other.min(from)));
        }
    }

    /// Starts on the keys that are due, unless it is busy.
    pub(super) fn start(&mut self, lot: &ParkingLot) {
        if !self.task.is_empty() {
            return;
        }
        if self.due.is_empty() {
            self.affected_from = None;
            return;
        }

        let streams: Vec<((ParkedStream, u64), u64)> = (self.due.drain())
            .filter_map(|(key, seq)| Some((lot.stream(key)?, seq)))
            .collect();
        let delivery = self.delivery.clone();
        let issuer = self.issuer.clone();
        let backlog_update = lot.backlog_update();
        self.task.spawn(async move {
            let evaluator = ParkedEvaluator {
                delivery: &delivery,
                backlog_update,
            };
            let mut found = FoundMoves::default();
            for (stream, seq) in streams {
                if !found.has_timed_out {
                    found.scan(evaluator, &issuer, stream, seq).await?;
                }
            }
            Ok(found)
        });
    }

    /// Waits for the task. Returns `None` if there is none.
    ///
    /// # Cancel safety
    /// No result is lost if the future is dropped.
    pub(super) async fn next(&mut self) -> Option<Result<FoundMoves, StopReason>> {
        let joined = self.task.join_next().await?;
        Some(joined.unwrap_or_else(|error| Err(ParkedReadError::from(error).into())))
    }
}

impl FoundMoves {
    /// Rehearses a key's records from a sequence number on, as far as they may have moved.
    async fn scan(
        &mut self,
        evaluator: ParkedEvaluator<'_>,
        issuer: &TicketIssuer,
        (stream, head): (ParkedStream, u64),
        first_seq: u64,
    ) -> Result<(), StopReason> {
        let searched = stream.clone();
        let start =
            spawn_blocking(move || searched.partition_point_from(head, |seq| seq < first_seq));
        let mut position = start.await.map_err(ParkedReadError::from)??;

        while let Some((first, records)) = stream.read_from(position, SCAN_LIMIT).await?
            && moved_from(evaluator, issuer, &records[0]).is_some()
        {
            position = first + records.len() as u64;
            let added = self.moves.add(evaluator, issuer, &records);
            let Ok(is_known) = timeout(REHEARSAL_TIMEOUT, added).await else {
                self.has_timed_out = true;
                break;
            };
            if !is_known? {
                self.has_barriers = true;
                break;
            }
        }
        Ok(())
    }
}
