//! A consumer that yields deliveries in order until an error occurs.

use std::time::Duration;

use futures_util::{FutureExt as _, StreamExt as _, TryStreamExt as _, stream::BoxStream};
use hermod_sdk::{ConnectorError, ErrorKind, fingerprint, internal::Opaque};
use lapin::{
    BasicProperties, Channel, message,
    options::{BasicAckOptions, BasicConsumeOptions, BasicQosOptions},
    types::{AMQPValue, FieldTable, ShortString},
};
use tokio::time::{Instant, sleep_until, timeout};

use super::{
    client::{
        AmqpClient,
        sanitizer::{DeliveryDefect, MESSAGE_ID},
    },
    error,
};

/// Interval between connection checks while no message arrives.
const LIVENESS_INTERVAL: Duration = Duration::from_secs(1);

/// Default prefetch count: roughly the number of messages in one sync of the log.
pub(crate) fn default_prefetch() -> u16 {
    1000
}

/// Settings for consuming a queue or stream.
#[derive(Clone, Debug)]
pub(crate) struct AmqpConsumeSettings {
    pub(crate) queue: ShortString,
    /// Whether to consume exclusively, which fails while the queue has another consumer.
    pub(crate) exclusive: bool,
    /// Maximum number of unacknowledged messages.
    pub(crate) prefetch: u16,
    /// The starting offset for a stream; `None` for a queue.
    pub(crate) offset: Option<AMQPValue>,
}

/// A message delivered by the server.
#[derive(Debug, Default)]
pub(crate) struct AmqpDelivery {
    /// The delivery tag, unique within its channel.
    pub(crate) tag: u64,
    pub(crate) exchange: ShortString,
    pub(crate) routing_key: ShortString,
    /// Whether the message may have been delivered before.
    pub(crate) redelivered: bool,
    pub(crate) properties: BasicProperties,
    pub(crate) data: Vec<u8>,
    /// The fields that could not be decoded.
    pub(crate) defects: Vec<DeliveryDefect>,
}

impl AmqpDelivery {
    fn new(mut delivery: message::Delivery, defects: Vec<DeliveryDefect>) -> Self {
        let id = defects.iter().find(|defect| defect.field == MESSAGE_ID);
        if let Some(id) = id.and_then(|defect| defect.original.as_ref()) {
            // Distinct binary IDs must remain distinct.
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

/// A consumer on a dedicated channel.
pub(crate) struct AmqpConsumer {
    channel: Opaque<Channel>,
    consumer: BoxStream<'static, lapin::Result<AmqpDelivery>>,
    queue: ShortString,
    /// Time of the next connection check. It is stored here because read futures are frequently
    /// dropped and recreated.
    next_check: Instant,
}

impl AmqpConsumer {
    pub(crate) async fn open(
        connection: &AmqpClient,
        settings: &AmqpConsumeSettings,
    ) -> Result<Self, ConnectorError> {
        let queue = &settings.queue;
        let operation = format!("reading `{queue}`");
        let channel = connection.channel().await?;
        // Set the prefetch limit before consuming, or the server would send the whole queue.
        let set_prefetch = channel.basic_qos(settings.prefetch, BasicQosOptions::default());
        connection.request(&operation, set_prefetch).await?;
        let options = BasicConsumeOptions {
            exclusive: settings.exclusive,
            ..BasicConsumeOptions::default()
        };
        let mut arguments = FieldTable::default();
        // Each argument is rejected by the other queue type. Otherwise, consuming a stream as a
        // queue would silently skip its existing messages.
        match &settings.offset {
            Some(offset) => arguments.insert("x-stream-offset".into(), offset.clone()),
            None => arguments.insert("x-priority".into(), AMQPValue::LongInt(0)),
        };
        let consume = channel.basic_consume(queue.clone(), "".into(), options, arguments);
        let consumer = connection.request(&operation, consume).await?;
        let (log, channel_id) = (connection.defects.clone(), channel.id());
        let consumer = consumer.map_ok(move |delivery| {
            let defects = log.take(channel_id, delivery.delivery_tag);
            AmqpDelivery::new(delivery, defects)
        });
        Ok(Self {
            channel,
            consumer: consumer.boxed(),
            queue: queue.clone(),
            next_check: Instant::now() + LIVENESS_INTERVAL,
        })
    }

    /// Waits for the next message.
    ///
    /// # Cancel safety
    /// There is no await point after a message has been received.
    pub(crate) async fn next(
        &mut self,
        connection: &AmqpClient,
    ) -> Result<AmqpDelivery, ConnectorError> {
        loop {
            tokio::select! {
                biased;
                item = self.consumer.next() => return self.convert(item),
                () = sleep_until(self.next_check) => connection.check()?,
            }
            self.next_check = Instant::now() + LIVENESS_INTERVAL;
        }
    }

    /// Returns the next message if one is already buffered.
    pub(crate) fn try_recv(&mut self) -> Option<Result<AmqpDelivery, ConnectorError>> {
        let item = self.consumer.next().now_or_never()?;
        Some(self.convert(item))
    }

    fn convert(
        &self,
        item: Option<lapin::Result<AmqpDelivery>>,
    ) -> Result<AmqpDelivery, ConnectorError> {
        let operation = format!("reading `{}`", self.queue);
        match item {
            Some(Ok(delivery)) => Ok(delivery),
            Some(Err(error)) => Err(error::connector_error(&error, &operation)),
            None => {
                let message = format!(
                    "{operation} was canceled by the server: the queue was deleted or moved to another node"
                );
                Err(ConnectorError::new(ErrorKind::Unavailable, message))
            }
        }
    }

    /// Waits for the next message, with a timeout.
    pub(crate) async fn recv_timeout(
        &mut self,
        connection: &AmqpClient,
        limit: Duration,
    ) -> Result<Option<AmqpDelivery>, ConnectorError> {
        match timeout(limit, self.next(connection)).await {
            Ok(item) => item.map(Some),
            Err(_) => Ok(None),
        }
    }

    /// Acknowledges all deliveries up to and including `tag`.
    pub(crate) async fn acknowledge(
        &mut self,
        connection: &AmqpClient,
        tag: u64,
    ) -> Result<(), ConnectorError> {
        let options = BasicAckOptions { multiple: true };
        let operation = format!("acknowledging messages from `{}`", self.queue);
        connection
            .request(&operation, self.channel.basic_ack(tag, options))
            .await
    }

    /// Closes the consumer and its channel.
    pub(crate) async fn close(self, connection: &AmqpClient) -> Result<(), ConnectorError> {
        let operation = format!("reading `{}`", self.queue);
        connection
            .request(&operation, self.channel.close(200, "OK".into()))
            .await
    }
}
