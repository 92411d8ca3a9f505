//! Finds where to resume in a stream by checking the stored position against the stream's contents.
//!
//! When a consumer requests an offset that does not exist, the broker silently clamps it to the
//! nearest end of the stream.

use std::time::Duration;

use hermod_sdk::{ConnectorError, ErrorKind};
use lapin::types::{AMQPValue, ShortString};

use super::{
    config::{RabbitmqLossPolicy, RabbitmqStartFrom, RabbitmqStreamConfig},
    position::{StreamFingerprint, StreamPositionKind},
};
use crate::rabbitmq::{
    client::AmqpClient,
    consumer::{AmqpConsumeSettings, AmqpConsumer, AmqpDelivery},
    properties,
};

/// Maximum time to wait for a message that is known to be in the stream.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(5);

/// An offset specification for a stream consumer.
#[derive(Clone, Copy, Debug)]
enum StreamOffsetSpec {
    First,
    /// The last chunk of messages.
    Last,
    At(u64),
    Since(u64),
}

impl From<StreamOffsetSpec> for AMQPValue {
    fn from(offset: StreamOffsetSpec) -> Self {
        match offset {
            StreamOffsetSpec::First => Self::LongString("first".into()),
            StreamOffsetSpec::Last => Self::LongString("last".into()),
            StreamOffsetSpec::At(offset) => Self::LongLongInt(offset as i64),
            StreamOffsetSpec::Since(time) => Self::Timestamp(time),
        }
    }
}

/// A consumer attached at the offset where reading resumes.
pub(crate) struct StreamSeekResult {
    pub(crate) consumer: AmqpConsumer,
    /// Expected offset of the first message. `None` accepts whatever the stream delivers first.
    pub(crate) next: Option<u64>,
    /// Describes the lost messages if the source continues despite a loss.
    pub(crate) lost: Option<String>,
    /// Number of skipped offsets that hold no message readable over AMQP.
    pub(crate) skipped: u64,
}

/// Seeks within one stream.
pub(crate) struct RabbitmqStreamSeeker<'a> {
    pub(crate) connection: &'a AmqpClient,
    pub(crate) config: &'a RabbitmqStreamConfig,
    pub(crate) stream: ShortString,
}

/// The result of checking a stored position against the stream.
enum StreamResumePoint {
    /// Offset of the next message, which may not have been published yet.
    Next(u64),
    /// The broker lost messages that had already been read. The contents after this offset are
    /// unknown.
    Truncated(u64),
    /// Messages after the position are gone, for the given reason.
    Lost(String),
}

impl RabbitmqStreamSeeker<'_> {
    /// Starts consuming after a position, or at the configured start. `after_gap` indicates that
    /// the offsets following the position were not delivered.
    pub(crate) async fn start(
        &self,
        position: Option<StreamPositionKind>,
        after_gap: bool,
    ) -> Result<StreamSeekResult, ConnectorError> {
        let mut lost = None;
        let mut skipped = 0;
        let (offset, next) = match position {
            None => (StreamOffsetSpec::First, None),
            Some(StreamPositionKind::Since(time)) => (StreamOffsetSpec::Since(time), None),
            Some(StreamPositionKind::Behind { last, earlier }) => {
                match self.resume_after(last, &earlier, after_gap).await? {
                    StreamResumePoint::Next(next) => {
                        skipped = next - last.offset - 1;
                        (StreamOffsetSpec::At(next), Some(next))
                    }
                    StreamResumePoint::Truncated(last_intact) => {
                        let stream = &self.stream;
                        let description = format!(
                            "the broker lost messages of stream `{stream}` after offset \
                             {last_intact}, which had been read up to offset {}; reading the \
                             messages that are now at those offsets",
                            last.offset
                        );
                        tracing::warn!("{description}");
                        lost = Some(description);
                        (StreamOffsetSpec::At(last_intact + 1), Some(last_intact + 1))
                    }
                    StreamResumePoint::Lost(description) => {
                        lost = Some(self.handle_loss(description)?);
                        (StreamOffsetSpec::First, None)
                    }
                }
            }
        };
        Ok(StreamSeekResult {
            consumer: self.consume(offset, self.config.prefetch).await?,
            next,
            lost,
            skipped,
        })
    }

    async fn consume(
        &self,
        offset: StreamOffsetSpec,
        prefetch: u16,
    ) -> Result<AmqpConsumer, ConnectorError> {
        let consume_options = AmqpConsumeSettings {
            queue: self.stream.clone(),
            exclusive: false,
            prefetch,
            offset: Some(offset.into()),
        };
        AmqpConsumer::open(self.connection, &consume_options).await
    }

    /// Returns the offset and checksum of the first message delivered when consuming from `offset`.
    async fn peek(&self, offset: u64) -> Result<Option<StreamFingerprint>, ConnectorError> {
        let mut consumer = self.consume(StreamOffsetSpec::At(offset), 1).await?;
        let received = consumer
            .recv_timeout(self.connection, DELIVERY_TIMEOUT)
            .await?;
        consumer.close(self.connection).await?;
        let fingerprint =
            received.map(|delivery| delivery_fingerprint(&delivery, self.stream.as_str()));
        fingerprint.transpose()
    }

    /// Locates the last message read and determines what follows it.
    async fn resume_after(
        &self,
        last: StreamFingerprint,
        earlier: &[StreamFingerprint],
        after_gap: bool,
    ) -> Result<StreamResumePoint, ConnectorError> {
        let (stream, last_offset) = (&self.stream, last.offset);
        let actual = match self.peek(last_offset).await? {
            Some(actual) if actual.offset >= last_offset => actual,
            _ => self.find_tail(last_offset).await?,
        };
        if actual.offset > last_offset {
            // Retention has discarded the last message read, and possibly later ones.
            let missing = actual.offset - last_offset - 1;
            return Ok(if missing == 0 {
                StreamResumePoint::Next(actual.offset)
            } else {
                StreamResumePoint::Lost(format!(
                    "{missing} messages in stream `{stream}` were discarded before they were \
                     read: the last offset read is {last_offset}, but the stream now starts at {}",
                    actual.offset
                ))
            });
        }
        if actual != last {
            return self.diagnose_mismatch(last, earlier, actual).await;
        }
        if !after_gap {
            return Ok(StreamResumePoint::Next(last_offset + 1));
        }
        // The broker still has the last message read, so any offsets missing after it were never
        // messages. They hold the broker's internal records.
        let next = self.peek(last_offset + 1).await?;
        Ok(StreamResumePoint::Next(
            next.map_or(last_offset + 1, |next| next.offset.max(last_offset + 1)),
        ))
    }

    /// Distinguishes a truncated stream from a recreated one.
    async fn diagnose_mismatch(
        &self,
        last: StreamFingerprint,
        earlier: &[StreamFingerprint],
        end: StreamFingerprint,
    ) -> Result<StreamResumePoint, ConnectorError> {
        for fingerprint in earlier
            .iter()
            .filter(|fingerprint| fingerprint.offset <= end.offset)
        {
            let actual = self.peek(fingerprint.offset).await?;
            if actual == Some(*fingerprint) {
                return Ok(StreamResumePoint::Truncated(fingerprint.offset));
            }
        }
        let (stream, read) = (&self.stream, last.offset);
        Ok(StreamResumePoint::Lost(if end.offset < read {
            format!(
                "stream `{stream}` was recreated: it ends at offset {}, but had been read up to offset {read}",
                end.offset
            )
        } else {
            format!(
                "stream `{stream}` was recreated: the message at offset {read} differs from the \
                 one that was read"
            )
        }))
    }

    /// Returns the last message in the stream, or the first one at or after `target_offset`.
    async fn find_tail(&self, target_offset: u64) -> Result<StreamFingerprint, ConnectorError> {
        let mut consumer = self
            .consume(StreamOffsetSpec::Last, self.config.prefetch)
            .await?;
        let mut last = None;
        while let Some(delivery) = consumer
            .recv_timeout(self.connection, DELIVERY_TIMEOUT)
            .await?
        {
            consumer.acknowledge(self.connection, delivery.tag).await?;
            let fingerprint = delivery_fingerprint(&delivery, self.stream.as_str())?;
            last = Some(fingerprint);
            if fingerprint.offset >= target_offset {
                break;
            }
        }
        consumer.close(self.connection).await?;
        last.ok_or_else(|| {
            let message = format!(
                "stream `{}` had been read up to offset {target_offset}, but now delivers no messages",
                self.stream
            );
            ConnectorError::new(ErrorKind::Unavailable, message)
        })
    }

    /// Applies `on_loss`: logs the loss or stops the source.
    fn handle_loss(&self, description: String) -> Result<String, ConnectorError> {
        match self.config.on_loss {
            RabbitmqLossPolicy::Stop => {
                let hint = "accept the gap, or set `on_loss` to `continue`, to resume with the remaining messages";
                Err(ConnectorError::gap(description).with_remedy(hint))
            }
            RabbitmqLossPolicy::Continue => {
                tracing::warn!("{description}");
                Ok(description)
            }
        }
    }

    /// Returns a few of the newest messages.
    pub(crate) async fn newest(&self, limit: usize) -> Result<Vec<AmqpDelivery>, ConnectorError> {
        /// Messages in the same chunk arrive together.
        const CHUNK_TIMEOUT: Duration = Duration::from_millis(500);
        let mut consumer = self
            .consume(StreamOffsetSpec::Last, self.config.prefetch)
            .await?;
        let mut newest = std::collections::VecDeque::new();
        while let Some(delivery) = consumer
            .recv_timeout(self.connection, CHUNK_TIMEOUT)
            .await?
        {
            consumer.acknowledge(self.connection, delivery.tag).await?;
            newest.push_back(delivery);
            if newest.len() > limit {
                newest.pop_front();
            }
        }
        consumer.close(self.connection).await?;
        Ok(newest.into())
    }
}

/// Returns the offset and checksum of a delivery.
pub(crate) fn delivery_fingerprint(
    delivery: &AmqpDelivery,
    stream: &str,
) -> Result<StreamFingerprint, ConnectorError> {
    let offset = properties::offset(&delivery.properties).ok_or_else(|| {
        let message = format!("a message from `{stream}` has no stream offset");
        ConnectorError::new(ErrorKind::Internal, message)
    })?;
    let checksum = crc32fast::hash(&delivery.data);
    Ok(StreamFingerprint { offset, checksum })
}

/// Returns the starting position for a source that has no stored position.
pub(crate) fn initial_position(start: RabbitmqStartFrom) -> Option<StreamPositionKind> {
    match start {
        RabbitmqStartFrom::Oldest => None,
        RabbitmqStartFrom::New => {
            let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
            Some(StreamPositionKind::Since(
                now.map_or(0, |now| now.as_secs()),
            ))
        }
    }
}
