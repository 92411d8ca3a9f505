//! The tasks that write a sink's records, or their dead letters.

use std::{
    collections::HashMap,
    sync::{Arc, Weak},
};

use hermod_sdk::Sink;
use tokio::{
    task::{self, JoinError, JoinSet},
    time::Instant,
};

use super::{
    attempt::{self, TaskOutput},
    fetch::{FetchBudget, MessageFetch},
    record::QueuedRecord,
    request::{AbandonedRecords, KeyedRequest},
};
use crate::{
    buffer::parking::ParkingLot,
    delivery::SinkDelivery,
    primitives::{panics, stop::StopReason},
};

type TaskResult = Result<TaskOutput, StopReason>;

pub(super) struct RequestTasks {
    delivery: Arc<SinkDelivery>,
    budget: FetchBudget,
    running: JoinSet<TaskResult>,
    in_flight: HashMap<task::Id, InFlightRecords>,
}

/// Copies of the records that a task has, so that a request that hangs can be parked too.
pub(super) struct InFlightRecords {
    pub(super) records: Vec<QueuedRecord>,
    /// When their request was created.
    pub(super) created: Instant,
    pub(super) has_failed: bool,
    /// Alive while the task has yet to read messages from the buffer.
    reading: Weak<()>,
}

impl InFlightRecords {
    /// Returns whether the buffer must keep the records.
    pub(super) fn needs_buffer(&self) -> bool {
        self.reading.strong_count() > 0
    }
}

impl RequestTasks {
    pub(super) fn new(delivery: Arc<SinkDelivery>, bytes_max: usize) -> Self {
        Self {
            delivery,
            budget: FetchBudget::new(bytes_max),
            running: JoinSet::new(),
            in_flight: HashMap::new(),
        }
    }

    pub(super) fn in_flight(&self) -> impl Iterator<Item = &InFlightRecords> {
        self.in_flight.values()
    }

    pub(super) fn send(
        &mut self,
        mut request: KeyedRequest,
        writer: Option<Box<dyn Sink>>,
        lot: Option<&ParkingLot>,
        now: Instant,
    ) {
        let records = std::mem::take(&mut request.records);
        let has_failed = request.error.is_some();
        self.spawn(
            records,
            request.created,
            has_failed,
            lot,
            async move |delivery, records, has_loaded| {
                request.records = records;
                // Loading is not the service's latency.
                let started = if has_loaded { Instant::now() } else { now };
                attempt::send(&delivery, writer, request, started).await
            },
        );
    }

    pub(super) fn abandon(&mut self, mut abandoned: AbandonedRecords, lot: Option<&ParkingLot>) {
        let records = std::mem::take(&mut abandoned.records);
        self.spawn(
            records,
            Instant::now(),
            false,
            lot,
            async move |delivery, records, _| {
                abandoned.records = records;
                attempt::abandon(&delivery, abandoned).await
            },
        );
    }

    /// Waits until a task ends. Returns `None` if there is none.
    ///
    /// # Cancel safety
    /// No output is lost if the future is dropped.
    pub(super) async fn next(&mut self) -> Option<TaskResult> {
        let joined = self.running.join_next_with_id().await?;
        Some(self.forget(joined))
    }

    pub(super) fn try_next(&mut self) -> Option<TaskResult> {
        let joined = self.running.try_join_next_with_id()?;
        Some(self.forget(joined))
    }

    fn forget(&mut self, joined: Result<(task::Id, TaskResult), JoinError>) -> TaskResult {
        let (task, result) = joined.map_err(|_| StopReason::Cancelled)?;
        self.in_flight.remove(&task);
        result
    }

    /// Starts a task that loads the messages of its records, and then does its `work` with them.
    fn spawn<F: Future<Output = TaskResult> + Send>(
        &mut self,
        mut records: Vec<QueuedRecord>,
        created: Instant,
        has_failed: bool,
        lot: Option<&ParkingLot>,
        work: impl FnOnce(Arc<SinkDelivery>, Vec<QueuedRecord>, bool) -> F + Send + 'static,
    ) {
        let fetch = MessageFetch::new(lot, &records);
        let reading = fetch.reads_buffer().then(Arc::default);
        let copy = InFlightRecords {
            records: records.clone(),
            created,
            has_failed,
            reading: reading.as_ref().map_or_default(Arc::downgrade),
        };

        let sink = self.delivery.id.clone();
        let delivery = self.delivery.clone();
        let budget = self.budget.clone();
        let task = Box::pin(async move {
            let memory = budget.reserve(&records).await;
            if memory.is_some() {
                Box::pin(fetch.fill(&delivery, &mut records)).await?;
            }
            drop(reading);
            work(delivery, records, memory.is_some()).await
        });
        let handle = self.running.spawn(async move {
            // I13: a task that dies fails its workflow.
            let caught = panics::catch_async(task).await;
            caught.unwrap_or_else(|panic| Err(panic.stop(&format!("sink `{sink}`"))))
        });
        self.in_flight.insert(handle.id(), copy);
    }
}
