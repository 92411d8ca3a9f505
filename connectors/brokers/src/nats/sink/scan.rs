//! Reads back the messages that a stream holds for a subject, oldest first.

use std::time::Duration;

use async_nats::jetstream::{
    consumer::{AckPolicy, Consumer, DeliverPolicy, pull},
    stream::RetentionPolicy,
};
use async_trait::async_trait;
use bytes::Bytes;
use futures_util::StreamExt as _;
use hermod_sdk::{ConnectorError, ErrorKind, TargetScan};

use super::NatsOptions;
use crate::nats::{
    client::{NatsConnection, find_stream_name},
    error,
};

/// Number of messages fetched at a time.
const FETCH_SIZE: u64 = 500;

/// A scan over the stored messages of a subject.
pub(crate) struct NatsSubjectScan {
    connection: NatsConnection,
    /// `None` if no stream is bound to the subject yet.
    consumer: Option<Consumer<pull::Config>>,
    remaining: u64,
}

impl NatsSubjectScan {
    pub(crate) async fn open(options: &NatsOptions) -> Result<Self, ConnectorError> {
        let invalid = |message: String| ConnectorError::new(ErrorKind::Invalid, message);
        let route = options.route()?;
        let subject = route.fixed().ok_or_else(|| {
            let message =
                "the sink publishes to multiple subjects, so its messages cannot be read back";
            invalid(message.to_owned()).with_remedy("set a fixed `subject`")
        })?;
        let connection = NatsConnection::open(&options.access).await?;
        let context = connection.jetstream(&options.access, options.domain.as_deref());
        let lookup = async {
            let Some(name) = find_stream_name(&context, subject).await? else {
                return Ok(None);
            };
            let stream = context.get_stream(&name).await;
            let stream = stream.map_err(|error| error::stream_error(&name, &error))?;
            if stream.cached_info().config.retention != RetentionPolicy::Limits {
                let message =
                    format!("stream `{name}` deletes consumed messages, so it cannot be read back");
                return Err(
                    invalid(message).with_remedy("use a stream created with `--retention limits`")
                );
            }
            let config = pull::Config {
                deliver_policy: DeliverPolicy::All,
                filter_subject: subject.to_owned(),
                ack_policy: AckPolicy::None,
                memory_storage: true,
                inactive_threshold: Duration::from_secs(30),
                ..pull::Config::default()
            };
            let consumer = stream.create_consumer(config).await;
            let consumer = consumer.map_err(|error| error::consumer_error(&name, &error))?;
            Ok(Some(consumer))
        };
        let consumer = connection.run(lookup).await?;
        let pending = consumer
            .as_ref()
            .map(|created| created.cached_info().num_pending);
        Ok(Self {
            connection,
            consumer,
            remaining: pending.unwrap_or(0),
        })
    }
}

#[async_trait]
impl TargetScan for NatsSubjectScan {
    async fn next(&mut self) -> Result<Vec<Bytes>, ConnectorError> {
        let Some(consumer) = self.consumer.as_ref().filter(|_| self.remaining > 0) else {
            return Ok(Vec::new());
        };
        // Request the exact count, since the server does not always signal that there are no more
        // messages.
        let count = self.remaining.min(FETCH_SIZE);
        let fetch = async {
            let fetched = consumer.fetch().max_messages(count as usize).messages();
            let mut messages = fetched
                .await
                .map_err(|error| error::request_error(&error))?;
            let mut payloads = Vec::new();
            while let Some(message) = messages.next().await {
                let message = message.map_err(|error| error::request_error(&*error))?;
                payloads.push(message.message.payload);
            }
            Ok(payloads)
        };
        let payloads = self.connection.run(fetch).await?;
        // Messages that the stream has discarded in the meantime will not arrive.
        self.remaining = if payloads.is_empty() {
            0
        } else {
            self.remaining - count
        };
        Ok(payloads)
    }
}
