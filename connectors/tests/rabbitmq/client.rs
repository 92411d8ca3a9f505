//! A direct AMQP client that declares, fills and lists queues for the tests.

use std::{
    sync::{
        LazyLock,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

use async_rs::TokioRuntime;
use futures_util::StreamExt as _;
use hermod_testkit::RabbitMqTestBroker;
use lapin::{
    BasicProperties, Channel, Confirmation, Connection, ConnectionProperties, PublisherConfirm,
    message::Delivery,
    options::{
        BasicAckOptions, BasicConsumeOptions, BasicPublishOptions, BasicQosOptions,
        ConfirmSelectOptions, QueueDeclareOptions, QueueDeleteOptions,
    },
    types::{AMQPValue, FieldTable},
};
use tokio::{runtime::Runtime, time::timeout};

use super::TIMEOUT;

/// Prefix of the messages that mark the end of a stream.
const END_MARKER: &str = "end of the list ";

pub(super) struct AmqpTestClient {
    url: String,
    connection: Connection,
    pub(super) channel: Channel,
}

async fn connect(url: &str) -> Connection {
    // Use a separate runtime, because the library's tasks outlive their connection and the contract
    // suite counts tasks.
    static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| Runtime::new().unwrap());
    let runtime = TokioRuntime::tokio_with_handle(RUNTIME.handle().clone());
    let properties = ConnectionProperties::default();
    let connection = Connection::connect_with_runtime(url, properties, runtime).await;
    connection.unwrap()
}

impl AmqpTestClient {
    pub(super) async fn connect(server: &RabbitMqTestBroker) -> Self {
        let url = server.url();
        let connection = connect(&url).await;
        let channel = connection.create_channel().await.unwrap();
        let confirming = channel.confirm_select(ConfirmSelectOptions::default());
        confirming.await.unwrap();
        Self {
            url,
            connection,
            channel,
        }
    }

    /// Declares a durable queue of the given type, with extra arguments.
    pub(super) async fn declare(
        &self,
        name: &str,
        kind: &str,
        extra_arguments: &[(&str, AMQPValue)],
    ) {
        let mut arguments = FieldTable::default();
        if kind != "classic" {
            arguments.insert("x-queue-type".into(), AMQPValue::LongString(kind.into()));
        }
        for (name, value) in extra_arguments {
            arguments.insert((*name).into(), value.clone());
        }
        let options = QueueDeclareOptions::durable();
        let declaring = self.channel.queue_declare(name.into(), options, arguments);
        declaring.await.unwrap();
    }

    pub(super) async fn delete(&self, name: &str) {
        let options = QueueDeleteOptions::default();
        let deleting = self.channel.queue_delete(name.into(), options);
        deleting.await.unwrap();
    }

    /// Publishes messages whose ID equals their payload, and waits for the confirms.
    pub(super) async fn send(&self, queue: &str, payloads: impl IntoIterator<Item = String>) {
        let message = |text: &str| BasicProperties::default().with_message_id(text.into());
        let mut payloads = payloads.into_iter();
        let Some(first) = payloads.next() else { return };
        // A restarted server returns messages for a stream until it has recovered that stream.
        let is_accepted = |confirmation| matches!(confirmation, Confirmation::Ack(None));
        loop {
            let confirm = self.publish(queue, first.as_bytes(), message(&first)).await;
            if is_accepted(confirm.await.unwrap()) {
                break;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        let mut confirms = Vec::new();
        for text in payloads {
            confirms.push(self.publish(queue, text.as_bytes(), message(&text)).await);
        }
        for confirm in confirms {
            assert!(
                is_accepted(confirm.await.unwrap()),
                "the server should accept the message"
            );
        }
    }

    pub(super) async fn publish(
        &self,
        queue: &str,
        body: &[u8],
        properties: BasicProperties,
    ) -> PublisherConfirm {
        let properties = properties.with_delivery_mode(2);
        let options = BasicPublishOptions {
            mandatory: true,
            ..BasicPublishOptions::default()
        };
        let sending =
            self.channel
                .basic_publish("".into(), queue.into(), options, body, properties);
        sending.await.unwrap()
    }

    /// Returns a queue's messages and leaves them in the queue, in order.
    pub(super) async fn list(&self, queue: &str) -> Vec<Delivery> {
        let options = QueueDeclareOptions {
            passive: true,
            ..QueueDeclareOptions::default()
        };
        let no_arguments = FieldTable::default();
        // Unacknowledged messages are requeued once the server notices that their consumers are
        // gone.
        let count = loop {
            let declaring = self
                .channel
                .queue_declare(queue.into(), options, no_arguments.clone());
            let queue_info = declaring.await.unwrap();
            if queue_info.consumer_count() == 0 {
                break queue_info.message_count();
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        };
        // After a restart, a quorum queue returns errors until its members have reconnected.
        let (connection, consumer) = loop {
            let connection = connect(&self.url).await;
            let channel = connection.create_channel().await.unwrap();
            let options = BasicConsumeOptions::default();
            let consuming =
                channel.basic_consume(queue.into(), "".into(), options, no_arguments.clone());
            match consuming.await {
                Ok(consumer) => break (connection, consumer),
                Err(_) => tokio::time::sleep(Duration::from_millis(100)).await,
            }
        };
        let deliveries = consumer.take(count as usize).map(Result::unwrap);
        let deliveries = timeout(TIMEOUT, deliveries.collect()).await;
        let deliveries = deliveries.expect("draining the queue timed out");
        connection.close(200, "".into()).await.unwrap();
        deliveries
    }

    /// Returns a stream's messages. Appends a marker message, which stays in the stream, to find
    /// the end.
    pub(super) async fn list_stream(&self, stream: &str) -> Vec<Delivery> {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let end = format!("{END_MARKER}{}", COUNT.fetch_add(1, Ordering::Relaxed));
        self.send(stream, [end.clone()]).await;
        let mut arguments = FieldTable::default();
        let first = AMQPValue::LongString("first".into());
        arguments.insert("x-stream-offset".into(), first);
        // A server that has just started does not know the stream's members yet.
        let mut consumer = loop {
            let channel = self.connection.create_channel().await.unwrap();
            let limiting = channel.basic_qos(1000, BasicQosOptions::default());
            limiting.await.unwrap();
            let options = BasicConsumeOptions::default();
            let extra_arguments = arguments.clone();
            let consuming =
                channel.basic_consume(stream.into(), "".into(), options, extra_arguments);
            match consuming.await {
                Ok(consumer) => break consumer,
                Err(_) => tokio::time::sleep(Duration::from_millis(100)).await,
            }
        };
        let mut deliveries = Vec::new();
        loop {
            let delivery = consumer.next().await.unwrap().unwrap();
            delivery.ack(BasicAckOptions::default()).await.unwrap();
            if delivery.data == end.as_bytes() {
                return deliveries;
            }
            if !delivery.data.starts_with(END_MARKER.as_bytes()) {
                deliveries.push(delivery);
            }
        }
    }
}
