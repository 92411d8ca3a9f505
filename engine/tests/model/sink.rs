//! Fault-injecting sinks that are slow, reject messages, hang, and lose responses.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use async_trait::async_trait;
use hermod_sdk::{
    Batch, ConnectorError, ConnectorSpec, DeliveryGuarantee, ErrorKind, RecordOutcome, RequestUnit,
    Sink, SinkCapabilities, SinkContext, SinkFactory, SinkWriteResult,
};
use rand::{RngExt as _, rngs::StdRng};

use crate::kit::{MemorySink, OpenFuture};

/// Configuration of a sink's behavior and faults.
#[derive(Clone, Copy, Debug)]
pub(super) struct SinkBehavior {
    /// Rejects about one in this many messages. 0 rejects none.
    pub(super) reject_one_in: u64,
    /// Whether one rejected message fails its entire batch.
    pub(super) rejects_whole_batch: bool,
    /// Whether the sink accepts messages that follow one it did not accept.
    pub(super) partial: bool,
    pub(super) lanes: u64,
    pub(super) requests: Option<RequestUnit>,
    /// Number of writes that get a fault injected.
    pub(super) faults: u32,
}

impl SinkBehavior {
    /// Returns whether the sink permanently rejects a message.
    pub(super) fn rejects(&self, id: &str) -> bool {
        let hash = id.bytes().fold(7_u64, |hash, byte| {
            hash.wrapping_mul(31).wrapping_add(byte.into())
        });
        self.reject_one_in > 0 && hash % self.reject_one_in == 0
    }
}

/// A message that a sink has received.
#[derive(Clone, Debug)]
pub(super) struct ReceivedRecord {
    pub(super) id: String,
    pub(super) key: String,
    pub(super) payload: String,
}

#[derive(Clone)]
pub(super) struct FaultyTarget(Arc<FaultyTargetState>);

struct FaultyTargetState {
    behavior: SinkBehavior,
    rng: Mutex<StdRng>,
    faults_left: Mutex<u32>,
    received: Mutex<Vec<ReceivedRecord>>,
    /// Whether writes may hang forever.
    may_hang: AtomicBool,
    /// Whether rejections are turned off.
    accepts_all: AtomicBool,
    /// Whether a response was lost, which causes duplicates.
    lost_response: AtomicBool,
}

impl FaultyTarget {
    pub(super) fn new(behavior: SinkBehavior, rng: StdRng) -> Self {
        Self(Arc::new(FaultyTargetState {
            behavior,
            rng: Mutex::new(rng),
            faults_left: Mutex::new(behavior.faults),
            received: Mutex::default(),
            may_hang: AtomicBool::default(),
            accepts_all: AtomicBool::default(),
            lost_response: AtomicBool::default(),
        }))
    }

    pub(super) fn set_may_hang(&self, may_hang: bool) {
        self.0.may_hang.store(may_hang, Ordering::SeqCst);
    }

    pub(super) fn stop_rejecting(&self) {
        self.0.accepts_all.store(true, Ordering::SeqCst);
    }

    pub(super) fn lost_response(&self) -> bool {
        self.0.lost_response.load(Ordering::SeqCst)
    }

    pub(super) fn received(&self) -> Vec<ReceivedRecord> {
        self.0.received.lock().unwrap().clone()
    }

    pub(super) fn count(&self) -> usize {
        self.0.received.lock().unwrap().len()
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum WriteFault {
    None,
    Slow,
    Error(ErrorKind),
    LostResponse,
    Hang,
    /// Accepts only some of the messages.
    PartialWrite,
}

impl FaultyTargetState {
    fn next_fault(&self) -> WriteFault {
        let mut remaining = self.faults_left.lock().unwrap();
        let mut rng = self.rng.lock().unwrap();
        if *remaining == 0 || rng.random_bool(0.5) {
            return WriteFault::None;
        }
        *remaining -= 1;
        match rng.random_range(0..7) {
            0 => WriteFault::Slow,
            1 => WriteFault::Error(ErrorKind::Unavailable),
            2 => WriteFault::Error(ErrorKind::Throttled),
            3 => WriteFault::LostResponse,
            4 if self.may_hang.load(Ordering::SeqCst) => WriteFault::Hang,
            _ => WriteFault::PartialWrite,
        }
    }

    fn rejects(&self, id: &str) -> bool {
        !self.accepts_all.load(Ordering::SeqCst) && self.behavior.rejects(id)
    }

    /// Records the accepted messages of a batch and returns each message's outcome.
    fn write_batch(&self, batch: &Batch, partial_write: bool) -> Vec<RecordOutcome> {
        let mut outcomes = Vec::new();
        let mut is_blocked = false;
        for record in &batch.records {
            let message = &record.message;
            let is_deferred = partial_write && self.rng.lock().unwrap().random_bool(0.3);
            let outcome = if is_blocked || is_deferred {
                RecordOutcome::Retry {
                    reason: "not yet".to_owned(),
                    after: None,
                }
            } else if self.rejects(&message.id) {
                RecordOutcome::Rejected {
                    reason: "never".to_owned(),
                }
            } else {
                let key = message.key.as_deref().unwrap_or_default();
                self.received.lock().unwrap().push(ReceivedRecord {
                    id: message.id.to_string(),
                    key: String::from_utf8_lossy(key).into_owned(),
                    payload: String::from_utf8_lossy(&message.payload.bytes()).into_owned(),
                });
                RecordOutcome::Written
            };
            is_blocked |= outcome != RecordOutcome::Written && !self.behavior.partial;
            outcomes.push(outcome);
        }
        outcomes
    }
}

struct OpenFaultyTarget(Arc<FaultyTargetState>);

#[async_trait]
impl Sink for OpenFaultyTarget {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        let state = &self.0;
        let fault = state.next_fault();
        match fault {
            WriteFault::Slow => tokio::time::sleep(Duration::from_millis(40)).await,
            WriteFault::Hang => std::future::pending().await,
            WriteFault::Error(kind) => return Err(ConnectorError::new(kind, "away")),
            WriteFault::None | WriteFault::LostResponse | WriteFault::PartialWrite => {}
        }
        let mut records = batch.records.iter();
        if state.behavior.rejects_whole_batch
            && records.any(|record| state.rejects(&record.message.id))
        {
            return Err(ConnectorError::new(ErrorKind::Rejected, "one is bad"));
        }
        let outcomes = state.write_batch(batch, fault == WriteFault::PartialWrite);
        if fault == WriteFault::LostResponse {
            state.lost_response.store(true, Ordering::SeqCst);
            return Err(ConnectorError::new(ErrorKind::Unavailable, "no answer"));
        }
        Ok(SinkWriteResult::Each(outcomes))
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }
}

impl SinkFactory for FaultyTarget {
    fn spec(&self) -> ConnectorSpec {
        let partial = self.0.behavior.partial;
        let sink = MemorySink::new().with_spec(|spec| spec.partial = partial);
        sink.spec()
    }

    fn repeats(&self) -> DeliveryGuarantee {
        self.spec().repeats
    }

    fn terms(&self) -> SinkCapabilities {
        let capabilities = SinkCapabilities::new();
        if let Some(unit) = self.0.behavior.requests {
            capabilities.with_requests(unit)
        } else if self.0.behavior.lanes > 1 {
            capabilities.with_parallel_lanes()
        } else {
            capabilities
        }
    }

    fn open(&self, _: SinkContext) -> OpenFuture<'_, Box<dyn Sink>> {
        Box::pin(async {
            let sink: Box<dyn Sink> = Box::new(OpenFaultyTarget(self.0.clone()));
            Ok(sink)
        })
    }

    fn probe(&self) -> OpenFuture<'_, ()> {
        Box::pin(async { Ok(()) })
    }
}

/// Counts the occurrences of each distinct item.
pub(super) fn tally<T: Ord>(items: impl IntoIterator<Item = T>) -> BTreeMap<T, usize> {
    let mut counts = BTreeMap::new();
    for item in items {
        *counts.entry(item).or_default() += 1;
    }
    counts
}
