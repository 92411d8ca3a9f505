//! Consumes a queue in order and deduplicates redeliveries.
//!
//! After a lost connection, the queue redelivers unacknowledged messages ahead of newer ones. That
//! order holds only once the previous consumer is gone: while the broker still considers it alive,
//! that consumer keeps its messages and the newer ones go to the next consumer.

use std::{
    collections::{HashMap, VecDeque},
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use hermod_sdk::{
    ConnectorError, ErrorKind, Message, Position, ReadLimit, SourceBatch, SourceGauge,
    SourceReport, Text,
};
use lapin::types::ShortString;
use tokio::time::{Instant, sleep, sleep_until};

use super::{
    config::RabbitmqQueueConfig,
    position::{DeliveryFingerprint, RabbitmqQueuePosition},
};
use crate::rabbitmq::{
    client::AmqpClient,
    consumer::{AmqpConsumeSettings, AmqpConsumer, AmqpDelivery},
    properties, target,
};

pub(crate) struct RabbitmqQueueReader {
    connection: AmqpClient,
    consumer: AmqpConsumer,
    queue: String,
    generation: u64,
    session_id: u64,
    /// Messages that the workflow received in an earlier session, with the count of each.
    already_received: HashMap<DeliveryFingerprint, usize>,
    /// Delivery tag of the last message that was emitted or skipped as a duplicate.
    tag: u64,
    /// Highest delivery tag acknowledged to the broker.
    acknowledged: u64,
    /// Emitted messages that may be redelivered, oldest first. Messages without an ID are left out
    /// because they cannot be told apart from identical ones.
    recent: VecDeque<(u64, DeliveryFingerprint)>,
    /// The next message, if it did not fit into the previous read.
    peeked: Option<PendingQueueMessage>,
    /// An error that occurred after the last message, to be returned by a later read.
    deferred_error: Option<ConnectorError>,
    prefetch: u16,
    /// When to check whether the queue has a backlog even though nothing was delivered.
    next_stall_check: Instant,
    /// Whether the previous check found such a backlog.
    maybe_stalled: bool,
    /// Number of redelivered messages that the workflow already had.
    duplicates: u64,
}

/// Idle time after which the queue is checked for a backlog. A restarted broker can forget a
/// consumer, which would then wait forever on a healthy connection.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);

/// A decoded delivery that has not been emitted yet.
struct PendingQueueMessage {
    tag: u64,
    fingerprint: Option<DeliveryFingerprint>,
    /// `None` if the workflow already has the message.
    message: Option<Message>,
}

impl RabbitmqQueueReader {
    pub(crate) async fn open(
        config: &RabbitmqQueueConfig,
        queue_position: Option<RabbitmqQueuePosition>,
        generation: u64,
    ) -> Result<Self, ConnectorError> {
        let queue = config.queue()?;
        let connection = AmqpClient::open(&config.access).await?;
        if let Some(create) = config.create {
            target::ensure(&connection, &queue, create.kind()).await?;
        }
        // I4: quorum queues do not support exclusive consumers.
        if !config.shared {
            wait_until_sole_consumer(&connection, &queue).await?;
        }
        let consume_options = AmqpConsumeSettings {
            queue,
            exclusive: !config.shared,
            prefetch: config.prefetch,
            offset: None,
        };
        let consumer = AmqpConsumer::open(&connection, &consume_options).await?;
        let mut already_received = HashMap::new();
        for fingerprint in queue_position
            .into_iter()
            .flat_map(|queue_position| queue_position.already_received)
        {
            *already_received.entry(fingerprint).or_default() += 1;
        }
        Ok(Self {
            connection,
            consumer,
            queue: config.queue_name.clone(),
            generation,
            session_id: new_session_id(),
            already_received,
            tag: 0,
            acknowledged: 0,
            recent: VecDeque::new(),
            peeked: None,
            deferred_error: None,
            prefetch: config.prefetch,
            next_stall_check: Instant::now() + IDLE_TIMEOUT,
            maybe_stalled: false,
            duplicates: 0,
        })
    }

    /// # Cancel safety
    /// Deliveries already received are kept for the next read.
    pub(crate) async fn read(&mut self, limit: ReadLimit) -> Result<SourceBatch, ConnectorError> {
        if self.peeked.is_none() {
            if let Some(error) = self.deferred_error.take() {
                return Err(error);
            }
            let delivery = loop {
                tokio::select! {
                    biased;
                    received = self.consumer.next(&self.connection) => break received?,
                    () = sleep_until(self.next_stall_check) => self.check_stalled().await?,
                }
            };
            self.next_stall_check = Instant::now() + IDLE_TIMEOUT;
            self.maybe_stalled = false;
            self.peeked = Some(self.decode(delivery));
        }
        let (mut messages, mut bytes) = (Vec::new(), 0);
        while let Some(pending) = self.peeked.take() {
            let size = pending.message.as_ref().map_or(0, Message::size);
            let is_full = messages.len() >= limit.messages || bytes + size > limit.bytes;
            if is_full && !messages.is_empty() {
                self.peeked = Some(pending);
                break;
            }
            bytes += size;
            messages.extend(self.emit(pending)?);
            self.peeked = self.try_next();
        }
        // If all deliveries were duplicates, the batch has only a position, so that they are
        // acknowledged again.
        let position = self.position(
            self.recent
                .iter()
                .map(|(_, fingerprint)| *fingerprint)
                .collect(),
        )?;
        if let Some(last) = messages.last_mut() {
            last.position = Some(position.clone());
        }
        Ok(SourceBatch { messages, position })
    }

    fn emit(&mut self, pending: PendingQueueMessage) -> Result<Option<Message>, ConnectorError> {
        self.tag = pending.tag;
        self.recent.extend(
            pending
                .fingerprint
                .map(|fingerprint| (pending.tag, fingerprint)),
        );
        let Some(mut message) = pending.message else {
            self.duplicates += 1;
            if self.duplicates.is_power_of_two() {
                tracing::info!(
                    count = self.duplicates,
                    "skipped redelivered messages that are already in the log"
                );
            }
            return Ok(None);
        };
        // Only the last message lists possible redeliveries, to avoid repeating the list in every
        // position.
        message.position = Some(self.position(Vec::new())?);
        Ok(Some(message))
    }

    fn position(
        &self,
        already_received: Vec<DeliveryFingerprint>,
    ) -> Result<Position, ConnectorError> {
        let queue_position = RabbitmqQueuePosition {
            session_id: self.session_id,
            tag: self.tag,
            already_received,
        };
        Position::try_encode(self.generation, &queue_position).map_err(|error| {
            ConnectorError::new(ErrorKind::Internal, "cannot encode the source position")
                .with_source(error)
        })
    }

    /// Detects a stalled consumer: the queue has a backlog but delivers nothing.
    async fn check_stalled(&mut self) -> Result<(), ConnectorError> {
        let queue = target::find(&self.connection, &target::validated_name(&self.queue)?).await?;
        let backlog = queue.map_or(0, |queue| queue.message_count());
        let has_credit = self.tag - self.acknowledged < u64::from(self.prefetch);
        let looks_stalled = backlog > 0 && has_credit;
        if looks_stalled && self.maybe_stalled {
            let message = format!(
                "queue `{}` has {backlog} messages but is not delivering any: the broker has \
                 lost track of this consumer",
                self.queue
            );
            return Err(ConnectorError::new(ErrorKind::Unavailable, message));
        }
        self.maybe_stalled = looks_stalled;
        self.next_stall_check = Instant::now() + IDLE_TIMEOUT;
        Ok(())
    }

    /// Returns the next message if one is available without waiting.
    fn try_next(&mut self) -> Option<PendingQueueMessage> {
        match self.consumer.try_recv()? {
            Ok(delivery) => Some(self.decode(delivery)),
            Err(error) => {
                self.deferred_error = Some(error);
                None
            }
        }
    }

    fn decode(&mut self, delivery: AmqpDelivery) -> PendingQueueMessage {
        let tag = delivery.tag;
        let id = properties::id(&delivery.properties);
        let fingerprint = id.map(|id| DeliveryFingerprint::new(id, &delivery.data));
        let remaining_duplicates = fingerprint.filter(|_| delivery.redelivered);
        let remaining_duplicates = remaining_duplicates
            .and_then(|fingerprint| self.already_received.get_mut(&fingerprint));
        if let Some(count) = remaining_duplicates.filter(|count| **count > 0) {
            *count -= 1;
            let message = None;
            return PendingQueueMessage {
                tag,
                fingerprint,
                message,
            };
        }
        let id = match id {
            Some(id) => Text::from(id.to_owned()),
            None => Text::from(format!("{}-{:x}-{tag}", self.queue, self.session_id)),
        };
        let message = Some(properties::message(delivery, id, &self.queue));
        PendingQueueMessage {
            tag,
            fingerprint,
            message,
        }
    }

    /// Acknowledges messages up to the given position, so that the queue can delete them.
    pub(crate) async fn acknowledge(
        &mut self,
        queue_position: &RabbitmqQueuePosition,
    ) -> Result<(), ConnectorError> {
        // Tags from an earlier session are not valid here; those messages are redelivered in this
        // one.
        if queue_position.session_id != self.session_id || queue_position.tag <= self.acknowledged {
            return Ok(());
        }
        self.connection.check()?;
        self.consumer
            .acknowledge(&self.connection, queue_position.tag)
            .await?;
        // Only the acknowledgments before this one are known to have reached the broker.
        let confirmed = self.acknowledged;
        while self
            .recent
            .front()
            .is_some_and(|(tag, _)| *tag <= confirmed)
        {
            self.recent.pop_front();
        }
        self.acknowledged = queue_position.tag;
        Ok(())
    }

    pub(crate) async fn close(&mut self) -> Result<(), ConnectorError> {
        // I4: closing makes the broker requeue unacknowledged messages in order. With `basic.nack`,
        // a quorum queue would put them at the back.
        if self.connection.check().is_ok() {
            self.connection.close().await;
        }
        Ok(())
    }

    pub(crate) fn report(&self) -> SourceReport {
        let mut report = SourceReport::default();
        report.phase = "reading".into();
        let unacknowledged = self.tag.saturating_sub(self.acknowledged);
        report.gauges = vec![
            SourceGauge::new("messages_unacknowledged", unacknowledged as f64),
            SourceGauge::new("messages_repeated", self.duplicates as f64),
        ];
        report
    }
}

/// Waits briefly for the queue to have no other consumers.
async fn wait_until_sole_consumer(
    connection: &AmqpClient,
    queue: &ShortString,
) -> Result<(), ConnectorError> {
    /// The broker notices a closed connection almost immediately.
    const MAX_ATTEMPTS: usize = 20;
    let mut other_consumers = 0;
    for _ in 0..MAX_ATTEMPTS {
        let declared = target::find(connection, queue).await?;
        let declared = declared.ok_or_else(|| super::queue_not_found(queue.as_str()))?;
        other_consumers = declared.consumer_count();
        if other_consumers == 0 {
            return Ok(());
        }
        sleep(Duration::from_millis(50)).await;
    }
    let message = format!(
        "queue `{queue}` still has other consumers ({other_consumers}), possibly from a connection that Hermod lost"
    );
    Err(ConnectorError::new(ErrorKind::Unavailable, message)
        .with_remedy("stop the other consumer, or set `shared` if message order does not matter"))
}

/// Returns an ID that distinguishes this session from earlier ones.
fn new_session_id() -> u64 {
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH);
    since_epoch.map_or(0, |since_epoch| since_epoch.as_nanos() as u64)
}
