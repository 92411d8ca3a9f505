//! What a consumer is given, in order, until something is wrong.

use std::time::Duration;

use futures_util::{FutureExt as _, StreamExt as _, TryStreamExt as _, stream::BoxStream};
use hermod_sdk::{ConnectorError, ErrorKind, fingerprint};
use lapin::{
    BasicProperties, Channel, message,
    options::{BasicAckOptions, BasicConsumeOptions, BasicQosOptions},
    types::{AMQPValue, FieldTable, ShortString},
};
use tokio::time::{Instant, sleep_until, timeout};

use super::{
    failure,
    held::Held,
    link::Link,
    sanitizer::{Defect, MESSAGE_ID},
};

/// While nothing comes, it is looked so often whether the connection is still there.
const LOOK: Duration = Duration::from_secs(1);

/// What the server sends ahead where nobody has said otherwise: about what one sync of the log takes.
pub(super) fn default_prefetch() -> u16 {
    1000
}

/// How a queue is read.
#[derive(Clone, Debug)]
pub(super) struct Manner {
    pub(super) queue: ShortString,
    /// Whether it is refused as long as somebody else reads the queue.
    pub(super) exclusive: bool,
    /// Most messages that the server sends ahead.
    pub(super) prefetch: u16,
    /// Where a stream is read from; nothing for a queue.
    pub(super) offset: Option<AMQPValue>,
}

/// A message as the server gives it.
#[derive(Debug, Default)]
pub(super) struct Delivery {
    /// Number of the delivery on its channel.
    pub(super) tag: u64,
    pub(super) exchange: ShortString,
    pub(super) routing_key: ShortString,
    /// Whether it may have come before.
    pub(super) redelivered: bool,
    pub(super) properties: BasicProperties,
    pub(super) data: Vec<u8>,
    /// The parts that could not be read.
    pub(super) defects: Vec<Defect>,
}

impl Delivery {
    fn new(mut delivery: message::Delivery, defects: Vec<Defect>) -> Self {
        let id = defects.iter().find(|defect| defect.field == MESSAGE_ID);
        if let Some(id) = id.and_then(|defect| defect.original.as_ref()) {
            // Different binary ids must stay different.
            let id = format!("{:016x}", fingerprint(id.as_bytes()));
            delivery.properties = delivery.properties.with_message_id(id.into());
        }
        Self {
            tag: delivery.delivery_tag,
            exchange: delivery.exchange,
            routing_key: delivery.routing_key,
            redelivered: delivery.redelivered,
            properties: delivery.properties,
            data: delivery.data,
            defects,
        }
    }
}

/// A consumer on a channel of its own.
pub(super) struct Feed {
    channel: Held<Channel>,
    consumer: BoxStream<'static, lapin::Result<Delivery>>,
    queue: ShortString,
    /// When the connection is looked at. It stays here, since reads are dropped and begun anew all the time.
    look: Instant,
}

impl Feed {
    pub(super) async fn open(link: &Link, manner: &Manner) -> Result<Self, ConnectorError> {
        let queue = &manner.queue;
        let doing = format!("reading `{queue}`");
        let channel = link.channel().await?;
        // Before anything is sent: without it the server would send all that there is.
        let limit = channel.basic_qos(manner.prefetch, BasicQosOptions::default());
        link.ask(&doing, limit).await?;
        let options = BasicConsumeOptions {
            exclusive: manner.exclusive,
            ..BasicConsumeOptions::default()
        };
        let mut arguments = FieldTable::default();
        // Each is refused by the other kind: who names a stream for a queue would miss what it has, and hear nothing.
        match &manner.offset {
            Some(offset) => arguments.insert("x-stream-offset".into(), offset.clone()),
            None => arguments.insert("x-priority".into(), AMQPValue::LongInt(0)),
        };
        let consuming = channel.basic_consume(queue.clone(), "".into(), options, arguments);
        let consumer = link.ask(&doing, consuming).await?;
        let (log, channel_id) = (link.defects.clone(), channel.id());
        let consumer = consumer.map_ok(move |delivery| {
            let defects = log.take(channel_id, delivery.delivery_tag);
            Delivery::new(delivery, defects)
        });
        Ok(Self {
            channel,
            consumer: consumer.boxed(),
            queue: queue.clone(),
            look: Instant::now() + LOOK,
        })
    }

    /// Waits for the next message.
    ///
    /// # Cancel safety
    /// Nothing is waited for once a message has come.
    pub(super) async fn next(&mut self, link: &Link) -> Result<Delivery, ConnectorError> {
        loop {
            tokio::select! {
                biased;
                come = self.consumer.next() => return self.take(come),
                () = sleep_until(self.look) => link.check()?,
            }
            self.look = Instant::now() + LOOK;
        }
    }

    /// Returns the next message if it is here.
    pub(super) fn ready(&mut self) -> Option<Result<Delivery, ConnectorError>> {
        let come = self.consumer.next().now_or_never()?;
        Some(self.take(come))
    }

    fn take(&self, come: Option<lapin::Result<Delivery>>) -> Result<Delivery, ConnectorError> {
        let doing = format!("reading `{}`", self.queue);
        match come {
            Some(Ok(delivery)) => Ok(delivery),
            Some(Err(error)) => Err(failure::error(&error, &doing)),
            None => {
                let message = format!(
                    "{doing} was ended by the server: the queue was removed, or has moved to another node"
                );
                Err(ConnectorError::new(ErrorKind::Unavailable, message))
            }
        }
    }

    /// Waits for the next message for a while.
    pub(super) async fn next_within(
        &mut self,
        link: &Link,
        limit: Duration,
    ) -> Result<Option<Delivery>, ConnectorError> {
        match timeout(limit, self.next(link)).await {
            Ok(come) => come.map(Some),
            Err(_) => Ok(None),
        }
    }

    /// Acknowledges everything up to a delivery.
    pub(super) async fn acknowledge(
        &mut self,
        link: &Link,
        tag: u64,
    ) -> Result<(), ConnectorError> {
        let options = BasicAckOptions { multiple: true };
        let doing = format!("acknowledging to `{}`", self.queue);
        link.ask(&doing, self.channel.basic_ack(tag, options)).await
    }

    /// Ends the consumer and its channel.
    pub(super) async fn end(self, link: &Link) -> Result<(), ConnectorError> {
        let doing = format!("reading `{}`", self.queue);
        link.ask(&doing, self.channel.close(200, "OK".into())).await
    }
}
