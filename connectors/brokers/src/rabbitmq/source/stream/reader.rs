//! Reads a stream in order and without gaps.

use std::{pin::Pin, sync::Arc, time::Duration};

use hermod_sdk::{
    ConnectorError, ErrorKind, Message, Position, ReadLimit, SourceBatch, SourceGauge,
    SourceReport, Text,
};
use tokio::time::{Instant, sleep_until};

use super::{
    RabbitmqLossPolicy,
    config::{RabbitmqStartFrom, RabbitmqStreamConfig},
    position::{FingerprintHistory, RabbitmqStreamPosition, StreamFingerprint, StreamPositionKind},
    seek::{RabbitmqStreamSeeker, StreamSeekResult, delivery_fingerprint, initial_position},
};
use crate::rabbitmq::{
    client::AmqpClient,
    consumer::{AmqpConsumer, AmqpDelivery},
    properties, target,
};

/// A seek in progress. It is stored in the reader so that it survives a canceled read.
type PendingStreamSeek =
    Pin<Box<dyn Future<Output = Result<StreamSeekResult, ConnectorError>> + Send>>;

pub(crate) struct RabbitmqStreamReader {
    connection: Arc<AmqpClient>,
    config: RabbitmqStreamConfig,
    consumer: AmqpConsumer,
    generation: u64,
    pub(crate) position_per_message: bool,
    stream_position: Option<StreamPositionKind>,
    history: FingerprintHistory,
    /// Expected offset of the next message.
    next_offset: Option<u64>,
    /// Whether the position must be stored even though no message has arrived.
    emit_initial_position: bool,
    pending_seek: Option<PendingStreamSeek>,
    /// The next message, if it did not fit into the previous read.
    peeked: Option<PendingStreamMessage>,
    /// Tag of the last processed delivery, if it has not been acknowledged yet.
    pending_ack: Option<u64>,
    /// The interruption that follows the last message, if any.
    interruption: Option<StreamInterruption>,
    /// When to resubscribe even though no error has occurred.
    idle_deadline: Instant,
    idle_timeout: Duration,
    skipped_offsets: u64,
    last_loss: Option<String>,
}

/// Idle time after which the reader resubscribes; it doubles each time. A restarted broker can
/// forget a consumer, which would then wait forever on a healthy connection.
const IDLE_TIMEOUT: Duration = Duration::from_secs(3);
/// Maximum interval between resubscriptions.
const MAX_IDLE_TIMEOUT: Duration = Duration::from_mins(1);

/// A decoded delivery that has not been emitted yet.
struct PendingStreamMessage {
    fingerprint: StreamFingerprint,
    tag: u64,
    message: Message,
}

/// The reason the current subscription cannot continue.
enum StreamInterruption {
    Failed(ConnectorError),
    /// One or more offsets were not delivered.
    Gap,
    /// Nothing arrived within the idle timeout.
    Idle,
}

async fn seek_stream(
    connection: Arc<AmqpClient>,
    config: RabbitmqStreamConfig,
    stream_position: Option<StreamPositionKind>,
    after_gap: bool,
) -> Result<StreamSeekResult, ConnectorError> {
    let seeker = RabbitmqStreamSeeker {
        connection: &connection,
        stream: config.stream()?,
        config: &config,
    };
    seeker.start(stream_position, after_gap).await
}

impl RabbitmqStreamReader {
    /// `on_loss` applies to a gap at the start.
    pub(crate) async fn open(
        config: RabbitmqStreamConfig,
        position: Option<Position>,
        generation: u64,
        on_loss: RabbitmqLossPolicy,
    ) -> Result<Self, ConnectorError> {
        let stream_position = position
            .map(|position| position.decode::<RabbitmqStreamPosition>())
            .transpose()?;
        let connection = Arc::new(AmqpClient::open(&config.access).await?);
        if target::find(&connection, &config.stream()?)
            .await?
            .is_none()
        {
            return Err(super::stream_not_found(&config.stream_name));
        }
        let stored = stream_position.map(|RabbitmqStreamPosition(stream_position)| stream_position);
        let is_new = stored.is_none() && config.start == RabbitmqStartFrom::New;
        let stream_position = stored.or_else(|| initial_position(config.start));
        let start = seek_stream(
            Arc::clone(&connection),
            RabbitmqStreamConfig {
                on_loss,
                ..config.clone()
            },
            stream_position.clone(),
            false,
        )
        .await?;

        // After a loss, the stream has a message whose position follows at once.
        let has_no_gap_after_all = on_loss != config.on_loss && start.next.is_some();
        Ok(Self {
            connection,
            config,
            consumer: start.consumer,
            generation,
            position_per_message: true,
            // I2: store the starting point of `new` now, however late the first message arrives.
            emit_initial_position: is_new || has_no_gap_after_all,
            history: FingerprintHistory::from_position(stream_position.as_ref()),
            stream_position,
            next_offset: start.next,
            pending_seek: None,
            peeked: None,
            pending_ack: None,
            interruption: None,
            idle_deadline: Instant::now() + IDLE_TIMEOUT,
            idle_timeout: IDLE_TIMEOUT,
            skipped_offsets: 0,
            last_loss: start.lost,
        })
    }

    /// # Cancel safety
    /// Deliveries already received and any seek in progress are kept for the next read.
    pub(crate) async fn read(&mut self, limit: ReadLimit) -> Result<SourceBatch, ConnectorError> {
        if std::mem::take(&mut self.emit_initial_position) {
            let position = self.position()?;
            let messages = Vec::new();
            return Ok(SourceBatch { messages, position });
        }
        while self.peeked.is_none() {
            self.recover().await?;
            // Acknowledging grants the broker more credit. The ack has been sent even if this
            // future is dropped.
            if let Some(tag) = self.pending_ack.take() {
                self.consumer.acknowledge(&self.connection, tag).await?;
            }
            let received = tokio::select! {
                biased;
                received = self.consumer.next(&self.connection) => Some(received?),
                () = sleep_until(self.idle_deadline) => None,
            };
            if let Some(delivery) = received {
                self.idle_timeout = IDLE_TIMEOUT;
                self.accept(delivery)?;
            } else {
                self.idle_timeout = (2 * self.idle_timeout).min(MAX_IDLE_TIMEOUT);
                self.interruption = Some(StreamInterruption::Idle);
            }
            self.idle_deadline = Instant::now() + self.idle_timeout;
        }
        let (mut messages, mut bytes) = (Vec::new(), 0);
        while let Some(pending) = self.peeked.take() {
            let size = pending.message.size();
            let is_full = messages.len() >= limit.messages || bytes + size > limit.bytes;
            if is_full && !messages.is_empty() {
                self.peeked = Some(pending);
                break;
            }
            bytes += size;
            self.pending_ack = Some(pending.tag);
            self.history.record(pending.fingerprint);
            self.stream_position = Some(StreamPositionKind::Behind {
                last: pending.fingerprint,
                earlier: Vec::new(),
            });
            let mut message = pending.message;
            if self.position_per_message {
                message.position = Some(self.position()?);
            }
            messages.push(message);
            self.fill_peeked();
        }
        // Only the last message carries the history, which is too large to repeat in every
        // position.
        if let Some(StreamPositionKind::Behind { last, earlier }) = &mut self.stream_position {
            *earlier = self.history.before(last.offset);
        }
        let position = self.position()?;
        if let Some(last) = messages.last_mut() {
            last.position = Some(position.clone());
        }
        Ok(SourceBatch { messages, position })
    }

    /// Resubscribes at the current position if reading was interrupted.
    async fn recover(&mut self) -> Result<(), ConnectorError> {
        match self.interruption.take() {
            Some(StreamInterruption::Failed(error)) => return Err(error),
            Some(interruption) => {
                let (connection, config) = (Arc::clone(&self.connection), self.config.clone());
                let after_gap = matches!(interruption, StreamInterruption::Gap);
                let stream_position = self.stream_position.clone();
                self.pending_seek = Some(Box::pin(seek_stream(
                    connection,
                    config,
                    stream_position,
                    after_gap,
                )));
            }
            None => {}
        }
        if let Some(seek) = &mut self.pending_seek {
            let result = seek.await;
            self.pending_seek = None;
            let result = result?;
            self.consumer = result.consumer;
            self.pending_ack = None;
            self.next_offset = result.next;
            self.skipped_offsets += result.skipped;
            self.last_loss = result.lost.or(self.last_loss.take());
        }
        Ok(())
    }

    fn position(&self) -> Result<Position, ConnectorError> {
        let encode_error =
            || ConnectorError::new(ErrorKind::Internal, "cannot encode the source position");
        let stream_position =
            RabbitmqStreamPosition(self.stream_position.clone().ok_or_else(encode_error)?);
        Position::try_encode(self.generation, &stream_position)
            .map_err(|error| encode_error().with_source(error))
    }

    /// Buffers the next message if one is available without waiting.
    fn fill_peeked(&mut self) {
        while self.peeked.is_none() && self.interruption.is_none() {
            let Some(received) = self.consumer.try_recv() else {
                return;
            };
            if let Err(error) = received.and_then(|delivery| self.accept(delivery)) {
                self.interruption = Some(StreamInterruption::Failed(error));
            }
        }
    }

    /// Buffers a delivery if it has the expected offset.
    fn accept(&mut self, delivery: AmqpDelivery) -> Result<(), ConnectorError> {
        let fingerprint = delivery_fingerprint(&delivery, &self.config.stream_name)?;
        let StreamFingerprint { offset, checksum } = fingerprint;
        let next = self.next_offset.unwrap_or(offset);
        if offset < next {
            // Delivered only because it shares a chunk with the requested offset.
            self.pending_ack = Some(delivery.tag);
            return Ok(());
        }
        if offset > next {
            self.interruption = Some(StreamInterruption::Gap);
            return Ok(());
        }
        self.next_offset = Some(offset + 1);
        let id = match properties::id(&delivery.properties) {
            Some(id) => Text::from(id.to_owned()),
            // The offset alone is not unique, because a recreated stream reuses offsets.
            None => Text::from(format!(
                "{}-{offset}-{checksum:08x}",
                self.config.stream_name
            )),
        };
        self.peeked = Some(PendingStreamMessage {
            fingerprint,
            tag: delivery.tag,
            message: properties::message(delivery, id, &self.config.stream_name),
        });
        Ok(())
    }

    pub(crate) async fn close(&mut self) {
        self.pending_seek = None;
        if self.connection.check().is_ok() {
            self.connection.close().await;
        }
    }

    pub(crate) fn report(&self) -> SourceReport {
        let mut report = SourceReport::default();
        report.phase = "reading".into();
        let skipped = SourceGauge::new("offsets_without_message", self.skipped_offsets as f64);
        report.gauges = vec![skipped];
        report.warning.clone_from(&self.last_loss);
        report
    }
}

/// Returns the newest messages of a stream.
pub(crate) async fn sample(
    config: &RabbitmqStreamConfig,
    messages: usize,
) -> Result<Vec<Message>, ConnectorError> {
    let connection = AmqpClient::open(&config.access).await?;
    let seeker = RabbitmqStreamSeeker {
        connection: &connection,
        config,
        stream: config.stream()?,
    };
    let newest = seeker.newest(messages).await;
    connection.close().await;
    let stream = &config.stream_name;
    let message = |delivery: AmqpDelivery| {
        let offset = delivery_fingerprint(&delivery, stream)?.offset;
        let id =
            properties::id(&delivery.properties).map_or_else(|| offset.to_string(), str::to_owned);
        Ok(properties::message(delivery, id.into(), stream))
    };
    newest?.into_iter().map(message).collect()
}
