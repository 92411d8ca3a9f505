//! Entry point for pushed messages. A request succeeds only once I1 holds.

use std::{
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicU8, Ordering},
    },
    time::Duration,
};

use hermod_sdk::{ErrorCause, Message, PushProtocol, PushSource, StepOutput, Text};
use hermod_wal::{AppendError, Log};
use tokio_util::{
    sync::CancellationToken,
    task::{TaskTracker, task_tracker::TaskTrackerToken},
};

use super::{
    idempotency::{
        IdempotencyStore, KeyClaim, KeyLookupError,
        fingerprint::{self, RequestKeys},
    },
    stamp::IngestStamper,
};
use crate::{
    buffer::{WorkflowBuffer, progress::DeliveryProgress, shortage::CapacityShortage},
    dead_letter::coordinator::ReplayCoordinator,
    observe::fault::Fault,
    observe::status::WorkflowStatusReporter,
    plan::AcknowledgmentLevel,
    primitives::mutex::Mutex,
    storage::log::LogError,
};

/// How long a request waits for buffer capacity before it is rejected.
const CAPACITY_WAIT: Duration = Duration::from_secs(2);

/// How long a sender should wait before retrying when the buffer is full.
const RETRY_AFTER: Duration = Duration::from_secs(2);

/// Reason why pushed messages were not acknowledged.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SubmitError {
    /// The buffer is full; nothing was stored (I8).
    #[error("the buffer is full. Try again later")]
    Full {
        /// How long to wait before retrying.
        retry_after: Duration,
    },
    /// The workflow is stopping; nothing was stored.
    #[error("the workflow is stopping")]
    Draining,
    /// The workflow is not accepting messages; nothing was stored.
    #[error("the workflow is not running: {reason}")]
    NotRunning {
        /// Why it is not running.
        reason: String,
    },
    /// A message is too large for the log; nothing was stored.
    #[error("the message is too large: {reason}")]
    TooLarge {
        /// The message size and the limit.
        reason: String,
    },
    /// The messages may or may not have been stored; resend them with the same ID (I7).
    #[error("the outcome is unknown. Resend the messages with the same ID")]
    Unknown,
}

/// A cheaply cloneable handle for pushing messages into a workflow.
#[derive(Clone)]
pub struct Ingress {
    shared: Arc<IngressShared>,
}

pub(crate) struct IngressShared {
    pub(crate) protocol: PushProtocol,
    pub(crate) source: Arc<dyn PushSource>,
    /// ID of the source step, if the workflow has several sources.
    pub(crate) source_step: Option<Text>,
    pub(crate) level: AcknowledgmentLevel,
    pub(crate) buffer: WorkflowBuffer,
    pub(crate) progress: Arc<DeliveryProgress>,
    pub(crate) stamper: IngestStamper,
    /// `None` if repeated requests are stored again.
    pub(crate) idempotency: Option<Arc<IdempotencyStore>>,
    pub(crate) gate: IngressGate,
    pub(crate) replay_coordinator: Arc<ReplayCoordinator>,
    pub(crate) backpressure: BackpressureReporter,
    /// Canceled when the workflow has stopped.
    pub(crate) stopped: CancellationToken,
}

/// Reports in the workflow status that senders are being rejected, until capacity is available
/// again (I8).
pub(crate) struct BackpressureReporter {
    status: WorkflowStatusReporter,
    /// ID of the source step, if the workflow has several sources.
    source_step: Text,
    /// The current shortage, and the buffer's first sequence number when it started.
    shortage: Mutex<Option<(CapacityShortage, u64)>>,
}

impl BackpressureReporter {
    pub(crate) fn new(status: WorkflowStatusReporter, source_step: Text) -> Self {
        Self {
            status,
            source_step,
            shortage: Mutex::default(),
        }
    }

    fn report(&self, shortage: CapacityShortage, buffer: &WorkflowBuffer) {
        let mut current = self.shortage.lock();
        *current = Some((shortage, buffer.bounds().0));
        let reason = Fault::new(
            ErrorCause::NoSpace,
            format!("rejecting senders: {shortage}"),
        );
        self.status.set_input_error(&self.source_step, Some(reason));
    }

    /// Clears the status if capacity is available again. This needs polling, because rejected
    /// senders may never retry.
    fn refresh(&self, buffer: &WorkflowBuffer) {
        let mut current = self.shortage.lock();
        if current.is_some_and(|(shortage, first)| shortage.is_resolved(buffer, first)) {
            *current = None;
            self.status.set_input_error(&self.source_step, None);
        }
    }
}

/// Admits requests and tracks those in flight.
pub(crate) struct IngressGate {
    state: AtomicU8,
    in_flight: TaskTracker,
}

const WAITING: u8 = 0;
const OPEN: u8 = 1;
const CLOSED: u8 = 2;

impl IngressGate {
    pub(crate) fn new(open: bool) -> Self {
        let state = AtomicU8::new(if open { OPEN } else { WAITING });
        Self {
            state,
            in_flight: TaskTracker::new(),
        }
    }

    pub(crate) fn open(&self) {
        // A gate that was closed stays so.
        let _was_closed = (self.state)
            .compare_exchange(WAITING, OPEN, Ordering::SeqCst, Ordering::SeqCst)
            .is_err();
    }

    fn enter(&self) -> Result<TaskTrackerToken, SubmitError> {
        // Take the token first, so that either this request sees a concurrent `close` or `close`
        // waits for it.
        let token = self.in_flight.token();
        match self.state.load(Ordering::SeqCst) {
            OPEN => Ok(token),
            WAITING => Err(SubmitError::NotRunning {
                reason: "its sinks are being tested. Try again".to_owned(),
            }),
            _ => Err(SubmitError::Draining),
        }
    }

    fn is_closed(&self) -> bool {
        self.state.load(Ordering::SeqCst) == CLOSED
    }

    /// Stops admitting requests and waits until none is about to append.
    pub(crate) async fn close(&self) {
        self.state.store(CLOSED, Ordering::SeqCst);
        self.in_flight.close();
        self.in_flight.wait().await;
    }
}

impl Ingress {
    pub(crate) fn new(shared: IngressShared) -> Self {
        Self {
            shared: Arc::new(shared),
        }
    }

    pub(crate) fn gate(&self) -> &IngressGate {
        &self.shared.gate
    }

    pub(crate) fn idempotency(&self) -> Option<&Arc<IdempotencyStore>> {
        self.shared.idempotency.as_ref()
    }

    /// Clears the backpressure status if capacity is available again.
    pub(crate) fn refresh_backpressure(&self) {
        self.shared.backpressure.refresh(&self.shared.buffer);
    }

    /// Reports the shortage and returns the error that rejects the messages.
    fn reject_as_full(&self, shortage: CapacityShortage) -> SubmitError {
        self.shared
            .backpressure
            .report(shortage, &self.shared.buffer);
        if let Some(store) = self.idempotency() {
            store.release_space();
        }
        SubmitError::Full {
            retry_after: RETRY_AFTER,
        }
    }

    fn submit_error(&self, error: &LogError, log: &Log) -> SubmitError {
        match error {
            LogError::Full(error) => {
                self.reject_as_full(CapacityShortage::from_append_error(error, log))
            }
            LogError::Failed(error @ AppendError::TooLarge { .. }) => SubmitError::TooLarge {
                reason: error.to_string(),
            },
            LogError::Failed(error) => SubmitError::NotRunning {
                reason: error.to_string(),
            },
        }
    }

    /// Returns whether both handles refer to the same ingress of the same run.
    pub fn is(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.shared, &other.shared)
    }

    /// Returns whether the workflow has stopped accepting messages because it is stopping or has
    /// stopped.
    pub fn is_closed(&self) -> bool {
        self.shared.gate.is_closed() || self.shared.stopped.is_cancelled()
    }

    /// Returns the protocol that the source is served over.
    pub fn protocol(&self) -> PushProtocol {
        self.shared.protocol
    }

    /// Returns the source, which authenticates and parses requests.
    pub fn source(&self) -> &Arc<dyn PushSource> {
        &self.shared.source
    }

    /// Sets each message's timestamp, and generates an ID if the sender provided none. Each message
    /// is stamped only once.
    pub fn stamp(&self, messages: &mut [Message]) {
        if let Some(store) = self.idempotency() {
            fingerprint::mark_keyed(messages, store.id_field());
        }
        self.shared.stamper.apply(messages);
    }

    /// Ingests messages and returns once they meet the workflow's acknowledgment level (I1).
    ///
    /// If the sender provided every ID, and the same messages were submitted together within the
    /// workflow's idempotency window, they are not stored again. Neither is a message with a known
    /// [event key](Message::set_event_keys).
    ///
    /// # Cancel safety
    /// If the future is dropped, the messages may or may not have been stored.
    pub async fn submit(&self, mut messages: Vec<Message>) -> Result<(), SubmitError> {
        if messages.is_empty() {
            return Ok(());
        }
        let IngressShared {
            level,
            progress,
            stopped,
            replay_coordinator,
            ..
        } = &*self.shared;
        replay_coordinator.wait_before_push().await;
        if stopped.is_cancelled() {
            return Err(SubmitError::NotRunning {
                reason: "it has stopped".to_owned(),
            });
        }
        self.stamp(&mut messages);
        let has_ids = fingerprint::take_mark(&mut messages);
        let keyed = self.idempotency().and_then(|store| {
            let keys = RequestKeys::of(self.protocol(), self.source().path(), &messages, has_ids);
            Some((store, keys?))
        });
        fingerprint::clear_event_keys(&mut messages);

        let seqs = match keyed {
            // Boxed, so that it does not enlarge the future of requests without a key.
            Some((store, keys)) => Box::pin(self.append_once(store, keys, messages)).await?,
            None => self.append(messages, Vec::new()).await?,
        };
        match level {
            AcknowledgmentLevel::Durable => Ok(()),
            AcknowledgmentLevel::Delivered => tokio::select! {
                biased;
                // I1: respond only after every sink has confirmed, or the dead letter is on disk.
                () = progress.wait_until_settled(seqs) => Ok(()),
                () = stopped.cancelled() => Err(SubmitError::Unknown),
            },
        }
    }

    /// Like [`Self::append`], but leaves out repeats, which may be anywhere in the buffer.
    async fn append_once(
        &self,
        store: &Arc<IdempotencyStore>,
        keys: RequestKeys,
        messages: Vec<Message>,
    ) -> Result<Range<u64>, SubmitError> {
        let selected = tokio::select! {
            biased;
            selected = store.select_new(keys, messages) => selected,
            () = self.shared.stopped.cancelled() => return Err(SubmitError::Draining),
        };
        let new = selected.map_err(|error| match error {
            KeyLookupError::Overloaded => self.reject_as_full(CapacityShortage::Throughput),
            KeyLookupError::Loading | KeyLookupError::Storage(_) => SubmitError::NotRunning {
                reason: error.to_string(),
            },
        })?;

        let appended = if new.messages.is_empty() {
            0..0
        } else {
            self.append(new.messages, new.claims).await?
        };
        Ok(match new.repeats_end {
            Some(repeats_end) => 0..repeats_end.max(appended.end),
            None => appended,
        })
    }

    /// Adds messages to the buffer, durably unless it is a ring. Returns their sequence numbers.
    async fn append(
        &self,
        mut messages: Vec<Message>,
        claims: Vec<KeyClaim>,
    ) -> Result<Range<u64>, SubmitError> {
        let admission = self.shared.gate.enter()?;
        if let Some(source_step) = &self.shared.source_step {
            for message in &mut messages {
                message.set_resume_point(Some(StepOutput::new(source_step.clone(), "")));
            }
        }
        let records = messages.len();
        let count = || self.shared.backpressure.status.count_read(records);
        let rows: usize = messages.iter().map(Message::row_count).sum();
        let seqs = |next: u64| next.saturating_sub(rows as u64)..next;
        let file = match &self.shared.buffer {
            WorkflowBuffer::File(file) => file,
            WorkflowBuffer::Ring(ring) => {
                let next_sequence = ring.try_push(messages).inspect(|_| count());
                return next_sequence
                    .map(seqs)
                    .map_err(|_| self.reject_as_full(CapacityShortage::Ring));
            }
        };
        // I1: respond only after the group commit is synced.
        let store = self.idempotency().filter(|_| !claims.is_empty());
        let (outcome, next_sequence) = if let Some(store) = store {
            let enqueued = self.wait_for_capacity(store.enqueue(claims, &messages), file.log());
            let (ticket, next_sequence) = enqueued.await?;
            drop(admission);
            (ticket.wait().await, next_sequence)
        } else {
            let enqueued = self.wait_for_capacity(file.enqueue_with(&messages, |_| {}), file.log());
            let (ticket, next_sequence) = enqueued.await?;
            drop(admission);
            (ticket.await.map(drop), next_sequence)
        };
        match outcome {
            Ok(()) => {
                count();
                Ok(seqs(next_sequence))
            }
            Err(AppendError::Full) => Err(self.reject_as_full(CapacityShortage::Log)),
            // I7: the outcome of a failed sync is unknown; the batch may reappear after a crash.
            Err(_) => Err(SubmitError::Unknown),
        }
    }

    /// Waits a limited time for the log to accept a batch.
    async fn wait_for_capacity<T>(
        &self,
        enqueue: impl Future<Output = Result<T, LogError>>,
        log: &Log,
    ) -> Result<T, SubmitError> {
        tokio::time::timeout(CAPACITY_WAIT, enqueue)
            .await
            .map_err(|_| self.reject_as_full(CapacityShortage::Throughput))?
            .map_err(|error| self.submit_error(&error, log))
    }
}
