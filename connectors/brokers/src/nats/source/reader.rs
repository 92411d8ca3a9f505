//! Reads from a consumer in order and without gaps.

use std::{collections::VecDeque, time::Duration};

use async_nats::{
    Subject,
    jetstream::{
        self,
        consumer::pull::{self, MessagesError},
        stream::{Info, RetentionPolicy, Stream},
    },
};
use bytes::Bytes;
use futures_util::{FutureExt as _, StreamExt as _};
use hermod_sdk::{
    ConnectorError, ErrorKind, Message, Position, ReadLimit, SourceBatch, SourceContext,
    SourceGauge, SourceReport,
};

use super::{
    config::{NatsConfig, NatsLossPolicy, NatsStart},
    consumer, message, recovery,
};
use crate::nats::{
    client::NatsConnection,
    position::{self, NatsStreamPosition},
};

/// Maximum number of messages prefetched.
const PREFETCH_MESSAGES: usize = 4096;
/// Maximum number of bytes prefetched, in addition to one message of the maximum size (I9).
const PREFETCH_BYTES: usize = 8 << 20;
/// After this long without a message, check whether the stream has advanced. With a rarely used
/// subject, the position would otherwise fall behind the stream's retention.
const IDLE_CHECK_INTERVAL: Duration = Duration::from_secs(30);

/// How long to wait for a message that the stream should have.
const FIRST_MESSAGE_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) struct JetStreamReader {
    connection: NatsConnection,
    stream: Stream<Info>,
    consumer_name: String,
    messages: pull::Stream,
    generation: u64,
    pub(crate) position_per_message: bool,
    config: NatsConfig,
    /// Whether a gap in the sequence numbers can indicate data loss.
    detects_gaps: bool,
    /// The last message that was read or filtered out.
    cursor: NatsStreamPosition,
    /// Number of deliveries so far. Deliveries are numbered, which reveals any lost in transit.
    delivered: u64,
    /// The next message, if it did not fit in the last read.
    lookahead: Option<JetStreamDelivery>,
    /// Dead letters to emit before any delivery from the consumer.
    unreadable: VecDeque<JetStreamDelivery>,
    /// An error to return after the messages that preceded it.
    deferred_error: Option<ConnectorError>,
    /// Whether to emit a position even though no message arrived.
    emit_position: bool,
    /// Reply subjects of messages that were handed to the workflow but are not yet safe to
    /// acknowledge.
    pending_acks: VecDeque<(u64, Subject)>,
    /// Number of messages pending in the stream after the last one read.
    num_pending: u64,
}

/// A converted message with its stream sequence.
struct JetStreamDelivery {
    sequence: u64,
    reply: Option<Subject>,
    message: Message,
    num_pending: u64,
}

impl JetStreamReader {
    pub(crate) async fn open(
        connection: NatsConnection,
        stream: Stream<Info>,
        config: &NatsConfig,
        cx: &SourceContext,
        position: Option<NatsStreamPosition>,
        on_loss: NatsLossPolicy,
    ) -> Result<Self, ConnectorError> {
        let name = config.consumer_name(cx);
        let info = stream.cached_info();
        let is_new = position.is_none() && config.start == NatsStart::New;
        let cursor = match position {
            Some(cursor) => resume_position(cursor, info, on_loss)?,
            None if is_new => NatsStreamPosition::new(info, info.state.last_sequence),
            None => NatsStreamPosition::new(info, 0),
        };
        let filter = config.subject.as_deref();
        let unreadable = unreadable_after(&connection, &stream, config, &name, cursor).await;
        // Only streams with limits retention keep a skipped message. Others drop messages that no
        // consumer wants, so they skip a message only after its dead letter is stored.
        let keeps_skipped = info.config.retention == RetentionPolicy::Limits;
        let skipped = unreadable.back().filter(|_| keeps_skipped);
        let last = skipped.map_or(cursor.sequence, |received| received.sequence);
        let create = consumer::recreate(&stream, &name, filter, last + 1);
        let consumer = connection.run(create).await?;
        let pull = consumer
            .stream()
            .max_messages_per_batch(PREFETCH_MESSAGES)
            .max_bytes_per_batch(PREFETCH_BYTES + 2 * connection.client.max_payload())
            // Heartbeats are the only way to notice a deleted consumer.
            .heartbeat(Duration::from_secs(5))
            .messages();
        let messages = pull.await.map_err(|error| read_error(&name, &error))?;
        Ok(Self {
            consumer_name: name,
            messages,
            generation: cx.generation,
            position_per_message: true,
            config: config.clone(),
            detects_gaps: filter.is_none() && position::removes_oldest_only(info),
            cursor,
            delivered: 0,
            lookahead: None,
            unreadable,
            deferred_error: None,
            // Otherwise, a restart before the first message would skip everything published in
            // between.
            emit_position: is_new || on_loss != config.on_loss,
            pending_acks: VecDeque::new(),
            num_pending: 0,
            connection,
            stream,
        })
    }

    /// Takes the first message after an accepted gap, which grows until then if the stream is at its limit.
    pub(crate) async fn pass_gap(&mut self) -> Result<(), ConnectorError> {
        if self.detects_gaps
            && self.stream.cached_info().state.last_sequence > self.cursor.sequence
            && let Ok(first) = tokio::time::timeout(FIRST_MESSAGE_TIMEOUT, self.receive()).await
        {
            self.lookahead = first?;
        }
        self.check_gap(NatsLossPolicy::Continue).await
    }

    /// # Cancel safety
    /// Received messages are kept for the next read.
    pub(crate) async fn read(&mut self, limit: ReadLimit) -> Result<SourceBatch, ConnectorError> {
        if std::mem::take(&mut self.emit_position) {
            return self.batch(Vec::new());
        }
        while self.lookahead.is_none() {
            match tokio::time::timeout(IDLE_CHECK_INTERVAL, self.receive()).await {
                Ok(next) => self.lookahead = next?.or_else(|| self.try_receive()),
                Err(_) => self.emit_position = self.advance_if_idle().await?,
            }
            if self.lookahead.is_none() && std::mem::take(&mut self.emit_position) {
                return self.batch(Vec::new());
            }
        }
        self.emit_position = false;
        self.check_gap(self.config.on_loss).await?;
        let (mut messages, mut bytes) = (Vec::new(), 0);
        while let Some(received) = self.lookahead.take() {
            bytes += received.message.size();
            messages.push(self.emit(received)?);
            self.lookahead = self.try_receive();
            let fits = |next: &JetStreamDelivery| bytes + next.message.size() <= limit.bytes;
            let can_continue = messages.len() < limit.messages
                && self.lookahead.as_ref().is_some_and(fits)
                && !self.is_after_gap();
            if !can_continue {
                break;
            }
        }
        self.batch(messages)
    }

    fn emit(&mut self, received: JetStreamDelivery) -> Result<Message, ConnectorError> {
        self.cursor.sequence = received.sequence;
        self.num_pending = received.num_pending;
        if let Some(reply) = received.reply {
            if !self.is_work_queue() {
                // Acknowledgments are cumulative, so only a few reply subjects need to be kept.
                let is_near = |(last, _): &(u64, Subject)| received.sequence - last < 64;
                if self.pending_acks.len() > 1
                    && self.pending_acks.iter().nth_back(1).is_some_and(is_near)
                {
                    self.pending_acks.pop_back();
                }
            }
            self.pending_acks.push_back((received.sequence, reply));
        }
        let mut message = received.message;
        if self.position_per_message {
            message.position = Some(self.position()?);
        }
        Ok(message)
    }

    fn position(&self) -> Result<Position, ConnectorError> {
        Position::try_encode(self.generation, &self.cursor).map_err(|error| {
            ConnectorError::new(ErrorKind::Internal, "cannot encode the source position")
                .with_source(error)
        })
    }

    fn batch(&self, mut messages: Vec<Message>) -> Result<SourceBatch, ConnectorError> {
        let position = self.position()?;
        if let Some(last) = messages.last_mut() {
            last.position = Some(position.clone());
        }
        Ok(SourceBatch { messages, position })
    }

    /// Waits for a delivery, and returns it unless it was already read.
    ///
    /// # Cancel safety
    /// There is no await point after a message is received.
    async fn receive(&mut self) -> Result<Option<JetStreamDelivery>, ConnectorError> {
        if let Some(dead_letter) = self.unreadable.pop_front() {
            return Ok(Some(dead_letter));
        }
        if let Some(error) = self.deferred_error.take() {
            return Err(error);
        }
        let delivery = tokio::select! {
            biased;
            delivery = self.messages.next() => delivery,
            fault = self.connection.wait_for_fault() => return Err(fault),
        };
        self.convert(delivery)
    }

    /// Returns the next message if one is already buffered.
    fn try_receive(&mut self) -> Option<JetStreamDelivery> {
        if let Some(dead_letter) = self.unreadable.pop_front() {
            return Some(dead_letter);
        }
        while let Some(delivery) = self.messages.next().now_or_never() {
            match self.convert(delivery) {
                Ok(None) => {}
                Ok(received) => return received,
                Err(error) => {
                    self.deferred_error = Some(error);
                    return None;
                }
            }
        }
        None
    }

    /// Converts a delivery, or returns `None` if the message was already read.
    fn convert(
        &mut self,
        delivery: Option<Result<jetstream::Message, MessagesError>>,
    ) -> Result<Option<JetStreamDelivery>, ConnectorError> {
        let consumer_error = |problem: &str| {
            let message = format!("consumer `{}` {problem}", self.consumer_name);
            ConnectorError::new(ErrorKind::Unavailable, message)
        };
        let delivery = delivery.ok_or_else(|| consumer_error("was closed"))?;
        let delivery = delivery.map_err(|error| read_error(&self.consumer_name, &error))?;
        let info = delivery
            .info()
            .map_err(|_| consumer_error("sent a message without JetStream metadata"))?;
        // I4: the server would redeliver lost messages, but out of order.
        if info.consumer_sequence != self.delivered + 1 {
            return Err(consumer_error("sent messages that were lost in transit"));
        }
        self.delivered += 1;
        let (sequence, num_pending) = (info.stream_sequence, info.pending);
        let time_ms = info.published.unix_timestamp_nanos() / 1_000_000;
        let is_first = info.delivered == 1;
        // Copy the subject so that it does not pin the shared receive buffer.
        let reply = delivery
            .reply
            .as_ref()
            .map(|reply| Subject::from(reply.to_string()));
        if sequence <= self.cursor.sequence {
            // The workflow already has it, but a work queue may not have been acknowledged before
            // Hermod stopped.
            if self.is_work_queue() && is_first {
                self.pending_acks
                    .extend(reply.map(|reply| (sequence, reply)));
                self.emit_position = true;
            }
            return Ok(None);
        }
        let cursor = NatsStreamPosition {
            sequence,
            ..self.cursor
        };
        let id = message::message_id(&self.stream.cached_info().config.name, cursor);
        let delivery = delivery.message;
        let mut message = message::message(
            id,
            &delivery.subject,
            delivery.payload,
            delivery.headers.as_ref(),
        );
        message.event_time_ms = Some(time_ms as i64);
        Ok(Some(JetStreamDelivery {
            sequence,
            reply,
            message,
            num_pending,
        }))
    }

    /// Returns whether each message must be acknowledged individually.
    fn is_work_queue(&self) -> bool {
        consumer::is_work_queue(self.stream.cached_info())
    }

    fn is_after_gap(&self) -> bool {
        let next = self.lookahead.as_ref().map(|received| received.sequence);
        self.detects_gaps && next.is_some_and(|next| next > self.cursor.sequence + 1)
    }

    /// Determines whether the messages missing before the next one expired unread or were deleted
    /// individually.
    async fn check_gap(&mut self, on_loss: NatsLossPolicy) -> Result<(), ConnectorError> {
        if !self.is_after_gap() {
            return Ok(());
        }
        let info = match self.stream_info().await {
            Ok(info) => info,
            // An unreadable message further ahead may have broken the connection, and would do so
            // after every reconnect.
            Err(_) => super::open_stream(&self.config)
                .await?
                .2
                .cached_info()
                .clone(),
        };
        self.cursor = resume_position(self.cursor, &info, on_loss)?;
        if let Some(next) = &self.lookahead {
            self.cursor.sequence = next.sequence - 1;
        }
        Ok(())
    }

    async fn stream_info(&self) -> Result<Info, ConnectorError> {
        let request = async {
            let info = self.stream.get_info().await;
            info.map_err(|error| read_error(&self.consumer_name, &error))
        };
        self.connection.run(request).await
    }

    /// Advances the position to the end of the stream if no matching message is pending. Returns
    /// whether it moved.
    async fn advance_if_idle(&mut self) -> Result<bool, ConnectorError> {
        // Query the stream first, so that any message published afterward lies beyond `end`.
        let end = self.stream_info().await?.state.last_sequence;
        let request = async {
            let info = self.stream.consumer_info(&self.consumer_name).await;
            info.map_err(|error| read_error(&self.consumer_name, &error))
        };
        let consumer = self.connection.run(request).await?;
        let is_caught_up =
            consumer.num_pending == 0 && consumer.delivered.stream_sequence <= self.cursor.sequence;
        let advanced = is_caught_up && end > self.cursor.sequence;
        if advanced {
            self.cursor.sequence = end;
        }
        Ok(advanced)
    }

    pub(crate) async fn acknowledge(&mut self, sequence: u64) -> Result<(), ConnectorError> {
        let safe_count = self
            .pending_acks
            .partition_point(|(ack_sequence, _)| *ack_sequence <= sequence);
        let skipped = if self.is_work_queue() {
            0
        } else {
            safe_count.saturating_sub(1)
        };
        for (_, reply) in self.pending_acks.drain(..safe_count).skip(skipped) {
            let send = self
                .connection
                .client
                .publish(reply, Bytes::from_static(b"+ACK"));
            let send = async {
                send.await
                    .map_err(|error| read_error(&self.consumer_name, &error))
            };
            self.connection.run(send).await?;
        }
        Ok(())
    }

    pub(crate) async fn close(&mut self) -> Result<(), ConnectorError> {
        // If an acknowledgment is lost, the message is redelivered and recognized as already read.
        let flush = async {
            self.connection
                .client
                .flush()
                .await
                .map_err(|error| read_error("", &error))
        };
        self.connection.run(flush).await.ok();
        Ok(())
    }

    pub(crate) fn report(&self) -> SourceReport {
        let mut report = SourceReport::default();
        report.phase = "reading".into();
        report
            .gauges
            .push(SourceGauge::new("messages_behind", self.num_pending as f64));
        report
    }
}

/// Returns dead letters for any messages that broke the previous connection.
async fn unreadable_after(
    connection: &NatsConnection,
    stream: &Stream<Info>,
    config: &NatsConfig,
    consumer: &str,
    cursor: NatsStreamPosition,
) -> VecDeque<JetStreamDelivery> {
    let previous = connection
        .run(async { Ok(stream.consumer_info(consumer).await) })
        .await;
    if !matches!(previous, Ok(Ok(previous)) if previous.num_ack_pending > 0) {
        return VecDeque::new();
    }
    let dead_letters = recovery::unreadable_after(config, stream.cached_info(), cursor).await;
    let dead_letters = dead_letters.unwrap_or_else(|error| {
        tracing::warn!(error = error.report(), "cannot check whether the next message is readable; an unreadable one would block the source");
        Vec::new()
    });
    let to_delivery = |(sequence, message)| JetStreamDelivery {
        sequence,
        reply: None,
        message,
        num_pending: 0,
    };
    dead_letters.into_iter().map(to_delivery).collect()
}

/// Returns the position to resume from, applying the `on_loss` policy if messages are missing.
fn resume_position(
    cursor: NatsStreamPosition,
    info: &Info,
    on_loss: NatsLossPolicy,
) -> Result<NatsStreamPosition, ConnectorError> {
    let Err(gap) = cursor.check(info) else {
        return Ok(cursor);
    };
    if on_loss == NatsLossPolicy::Stop {
        return Err(gap);
    }
    tracing::warn!("{gap}");
    let first = info.state.first_sequence;
    Ok(NatsStreamPosition::new(info, first.saturating_sub(1)))
}

fn read_error(consumer: &str, error: &dyn std::error::Error) -> ConnectorError {
    let message = format!("cannot read from consumer `{consumer}`: {error}");
    ConnectorError::new(ErrorKind::Unavailable, message)
}
