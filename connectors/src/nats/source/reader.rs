//! Reads a consumer, in order and without a hole.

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
    ConnectorError, ErrorKind, Gauge, Message, Position, ReadLimit, SourceBatch, SourceReport,
};

use super::{
    config::{NatsConfig, NatsLoss, NatsStart},
    message, recovery,
};
use crate::nats::{consumer, link::Link, place, place::NatsPlace};

/// Messages that the server sends ahead.
const AHEAD: usize = 4096;
/// Bytes that the server sends ahead, beside one message of the largest size (I9).
const AHEAD_BYTES: usize = 8 << 20;
/// After so long without a message it is looked whether the stream has gone on without us: if what we read is rare, our position
/// would stay where everything has long been thrown away.
const QUIET: Duration = Duration::from_secs(30);

pub(super) struct Reader {
    link: Link,
    stream: Stream<Info>,
    consumer: String,
    messages: pull::Stream,
    generation: u64,
    pub(super) marks_each: bool,
    config: NatsConfig,
    /// Whether messages that are missing between two others may be lost.
    sees_holes: bool,
    /// The last message that was read, or is none of ours.
    place: NatsPlace,
    /// How many the consumer has sent. Each has its number, so that one that was lost on the way is missed.
    delivered: u64,
    /// The next message, where it did not fit into the last read.
    held: Option<Taken>,
    /// Dead letters that come before whatever the consumer delivers.
    unreadable: VecDeque<Taken>,
    /// What has gone wrong behind the last message.
    failed: Option<ConnectorError>,
    /// Whether the position is to be stored though no message came.
    alone: bool,
    /// Where messages are acknowledged that the workflow has and may still lose.
    acks: VecDeque<(u64, Subject)>,
    /// How many wait in the stream behind the last message.
    behind: u64,
}

/// A message as it goes on, with its number.
struct Taken {
    sequence: u64,
    reply: Option<Subject>,
    message: Message,
    behind: u64,
}

impl Reader {
    pub(super) async fn open(
        link: Link,
        stream: Stream<Info>,
        config: &NatsConfig,
        name: String,
        position: Option<NatsPlace>,
        generation: u64,
    ) -> Result<Self, ConnectorError> {
        let info = stream.cached_info();
        let is_new = position.is_none() && config.start == NatsStart::New;
        let place = match position {
            Some(place) => found_again(place, info, config.on_loss)?,
            None if is_new => NatsPlace::new(info, info.state.last_sequence),
            None => NatsPlace::new(info, 0),
        };
        let filter = config.subject.as_deref();
        let unreadable = unreadable_after(&link, &stream, config, &name, place).await;
        // Other streams drop a message that no consumer waits for, so they are only passed once its dead letter is stored.
        let keeps_skipped = info.config.retention == RetentionPolicy::Limits;
        let skipped = unreadable.back().filter(|_| keeps_skipped);
        let last = skipped.map_or(place.sequence, |taken| taken.sequence);
        let making = consumer::make(&stream, &name, filter, last + 1);
        let consumer = link.run(making).await?;
        let pulling = consumer
            .stream()
            .max_messages_per_batch(AHEAD)
            .max_bytes_per_batch(AHEAD_BYTES + 2 * link.client.max_payload())
            // Without them nobody would notice that the consumer is gone.
            .heartbeat(Duration::from_secs(5))
            .messages();
        let messages = pulling.await.map_err(|error| stopped(&name, &error))?;
        Ok(Self {
            consumer: name,
            messages,
            generation,
            marks_each: true,
            config: config.clone(),
            sees_holes: filter.is_none() && place::keeps_all(info),
            place,
            delivered: 0,
            held: None,
            unreadable,
            failed: None,
            // Else a restart before the first message would begin behind what came in between.
            alone: is_new,
            acks: VecDeque::new(),
            behind: 0,
            link,
            stream,
        })
    }

    /// # Cancel safety
    /// What has come is kept for the next read.
    pub(super) async fn read(&mut self, limit: ReadLimit) -> Result<SourceBatch, ConnectorError> {
        if std::mem::take(&mut self.alone) {
            return self.batch(Vec::new());
        }
        while self.held.is_none() {
            match tokio::time::timeout(QUIET, self.next()).await {
                Ok(next) => self.held = next?.or_else(|| self.ready()),
                Err(_) => self.alone = self.has_gone_on().await?,
            }
            if self.held.is_none() && std::mem::take(&mut self.alone) {
                return self.batch(Vec::new());
            }
        }
        self.alone = false;
        self.explain_hole().await?;
        let (mut messages, mut bytes) = (Vec::new(), 0);
        while let Some(taken) = self.held.take() {
            bytes += taken.message.size();
            messages.push(self.pass(taken)?);
            self.held = self.ready();
            let fits = |next: &Taken| bytes + next.message.size() <= limit.bytes;
            let goes_on = messages.len() < limit.messages
                && self.held.as_ref().is_some_and(fits)
                && !self.is_behind_hole();
            if !goes_on {
                break;
            }
        }
        self.batch(messages)
    }

    fn pass(&mut self, taken: Taken) -> Result<Message, ConnectorError> {
        self.place.sequence = taken.sequence;
        self.behind = taken.behind;
        if let Some(reply) = taken.reply {
            if !self.is_queue() {
                // One stands for all before it, so a few are enough.
                let is_near = |(last, _): &(u64, Subject)| taken.sequence - last < 64;
                if self.acks.len() > 1 && self.acks.iter().nth_back(1).is_some_and(is_near) {
                    self.acks.pop_back();
                }
            }
            self.acks.push_back((taken.sequence, reply));
        }
        let mut message = taken.message;
        if self.marks_each {
            message.position = Some(self.position()?);
        }
        Ok(message)
    }

    fn position(&self) -> Result<Position, ConnectorError> {
        Position::try_encode(self.generation, &self.place).map_err(|error| {
            ConnectorError::new(ErrorKind::Internal, "a position cannot be written")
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

    /// Waits until a message comes, and returns it if it is new.
    ///
    /// # Cancel safety
    /// Nothing is waited for once a message has come.
    async fn next(&mut self) -> Result<Option<Taken>, ConnectorError> {
        if let Some(letter) = self.unreadable.pop_front() {
            return Ok(Some(letter));
        }
        if let Some(error) = self.failed.take() {
            return Err(error);
        }
        let come = tokio::select! {
            biased;
            come = self.messages.next() => come,
            trouble = self.link.trouble() => return Err(trouble),
        };
        self.take(come)
    }

    /// Returns the next message if it is here.
    fn ready(&mut self) -> Option<Taken> {
        if let Some(letter) = self.unreadable.pop_front() {
            return Some(letter);
        }
        while let Some(come) = self.messages.next().now_or_never() {
            match self.take(come) {
                Ok(None) => {}
                Ok(taken) => return taken,
                Err(error) => {
                    self.failed = Some(error);
                    return None;
                }
            }
        }
        None
    }

    /// Returns what has come, if it is new.
    fn take(
        &mut self,
        come: Option<Result<jetstream::Message, MessagesError>>,
    ) -> Result<Option<Taken>, ConnectorError> {
        let lost = |what: &str| {
            let message = format!("consumer `{}` {what}", self.consumer);
            ConnectorError::new(ErrorKind::Unavailable, message)
        };
        let come = come.ok_or_else(|| lost("has ended"))?;
        let come = come.map_err(|error| stopped(&self.consumer, &error))?;
        let info = come.info().map_err(|_| lost("sent what is no message"))?;
        // I4: the server would give again what was lost, but behind all that came since.
        if info.consumer_sequence != self.delivered + 1 {
            return Err(lost("has sent messages that did not arrive"));
        }
        self.delivered += 1;
        let (sequence, behind) = (info.stream_sequence, info.pending);
        let time_ms = info.published.unix_timestamp_nanos() / 1_000_000;
        let is_first = info.delivered == 1;
        // The message's own text shares a buffer with much else.
        let reply = come
            .reply
            .as_ref()
            .map(|reply| Subject::from(reply.to_string()));
        if sequence <= self.place.sequence {
            // The workflow has it. A queue has not been told so if Hermod ended before.
            if self.is_queue() && is_first {
                self.acks.extend(reply.map(|reply| (sequence, reply)));
                self.alone = true;
            }
            return Ok(None);
        }
        let place = NatsPlace {
            sequence,
            ..self.place
        };
        let id = message::id(&self.stream.cached_info().config.name, place);
        let come = come.message;
        let mut message = message::message(id, &come.subject, come.payload, come.headers.as_ref());
        message.event_time_ms = Some(time_ms as i64);
        Ok(Some(Taken {
            sequence,
            reply,
            message,
            behind,
        }))
    }

    /// Whether each message is acknowledged by itself.
    fn is_queue(&self) -> bool {
        consumer::is_queue(self.stream.cached_info())
    }

    fn is_behind_hole(&self) -> bool {
        let next = self.held.as_ref().map(|taken| taken.sequence);
        self.sees_holes && next.is_some_and(|next| next > self.place.sequence + 1)
    }

    /// Finds out whether messages before the next one were thrown away before they were read, or removed one by one.
    async fn explain_hole(&mut self) -> Result<(), ConnectorError> {
        if !self.is_behind_hole() {
            return Ok(());
        }
        let info = match self.info().await {
            Ok(info) => info,
            // An unreadable message further on may have broken the connection, and would do so after every reopening.
            Err(_) => super::find(&self.config).await?.2.cached_info().clone(),
        };
        self.place = found_again(self.place, &info, self.config.on_loss)?;
        if let Some(next) = &self.held {
            self.place.sequence = next.sequence - 1;
        }
        Ok(())
    }

    async fn info(&self) -> Result<Info, ConnectorError> {
        let asking = async {
            let info = self.stream.get_info().await;
            info.map_err(|error| stopped(&self.consumer, &error))
        };
        self.link.run(asking).await
    }

    /// Moves the position to the end of the stream, if nothing before that is ours. Returns whether it has moved.
    async fn has_gone_on(&mut self) -> Result<bool, ConnectorError> {
        // Asked first: what comes after it is behind it.
        let end = self.info().await?.state.last_sequence;
        let asking = async {
            let info = self.stream.consumer_info(&self.consumer).await;
            info.map_err(|error| stopped(&self.consumer, &error))
        };
        let consumer = self.link.run(asking).await?;
        let has_all =
            consumer.num_pending == 0 && consumer.delivered.stream_sequence <= self.place.sequence;
        let moves = has_all && end > self.place.sequence;
        if moves {
            self.place.sequence = end;
        }
        Ok(moves)
    }

    pub(super) async fn acknowledge(&mut self, sequence: u64) -> Result<(), ConnectorError> {
        let safe = self.acks.partition_point(|(number, _)| *number <= sequence);
        let skipped = if self.is_queue() {
            0
        } else {
            safe.saturating_sub(1)
        };
        for (_, reply) in self.acks.drain(..safe).skip(skipped) {
            let sending = self.link.client.publish(reply, Bytes::from_static(b"+ACK"));
            let sending = async {
                sending
                    .await
                    .map_err(|error| stopped(&self.consumer, &error))
            };
            self.link.run(sending).await?;
        }
        Ok(())
    }

    pub(super) async fn close(&mut self) -> Result<(), ConnectorError> {
        // What does not arrive comes again, and is known then.
        let flushing = async { self.link.client.flush().await.map_err(|e| stopped("", &e)) };
        self.link.run(flushing).await.ok();
        Ok(())
    }

    pub(super) fn report(&self) -> SourceReport {
        let mut report = SourceReport::default();
        report.phase = "reads".into();
        report
            .gauges
            .push(Gauge::new("messages_behind", self.behind as f64));
        report
    }
}

/// Returns the dead letters of the messages that broke the previous connection, if any did.
async fn unreadable_after(
    link: &Link,
    stream: &Stream<Info>,
    config: &NatsConfig,
    consumer: &str,
    place: NatsPlace,
) -> VecDeque<Taken> {
    let previous = link
        .run(async { Ok(stream.consumer_info(consumer).await) })
        .await;
    if !matches!(previous, Ok(Ok(previous)) if previous.num_ack_pending > 0) {
        return VecDeque::new();
    }
    let found = recovery::unreadable_after(config, stream.cached_info(), place).await;
    let found = found.unwrap_or_else(|error| {
        tracing::warn!(error = error.report(), "cannot check whether the next message is readable; an unreadable one would block the source");
        Vec::new()
    });
    let taken = |(sequence, message)| Taken {
        sequence,
        reply: None,
        message,
        behind: 0,
    };
    found.into_iter().map(taken).collect()
}

/// Returns from where to go on in a stream that is found again.
fn found_again(
    place: NatsPlace,
    info: &Info,
    on_loss: NatsLoss,
) -> Result<NatsPlace, ConnectorError> {
    let Err(lost) = place.check(info) else {
        return Ok(place);
    };
    if on_loss == NatsLoss::Stop {
        return Err(lost);
    }
    tracing::warn!("{lost}");
    let first = info.state.first_sequence;
    Ok(NatsPlace::new(info, first.saturating_sub(1)))
}

fn stopped(consumer: &str, error: &dyn std::error::Error) -> ConnectorError {
    let message = format!("consumer `{consumer}` cannot be read: {error}");
    ConnectorError::new(ErrorKind::Unavailable, message)
}
