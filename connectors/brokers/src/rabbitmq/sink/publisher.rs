//! Publishes messages and waits for publisher confirms.
//!
//! Publishes are pipelined. When the broker nacks one, for example because the queue is full, it
//! may still have accepted later ones. Everything from the nacked message onward is therefore
//! retried, so that the last message for each key is the right one. The in-flight window then
//! shrinks to one and grows again with each ack. A new connection also starts with a window of one,
//! because a broker that has just started brings its streams online one at a time.

use std::collections::{HashMap, VecDeque};

use futures_util::future::BoxFuture;
use hermod_connectors_kit::outcome::{retry_outcome, write_result};
use hermod_sdk::{
    Batch, ConnectorError, ErrorKind, Message, OutputFormat, RecordOutcome, SinkWriteResult,
    internal::Opaque,
};
use lapin::{
    Channel, Confirmation,
    options::{BasicPublishOptions, ConfirmSelectOptions},
    types::ShortString,
};

use crate::rabbitmq::{
    client::AmqpClient,
    config::RabbitmqAccess,
    properties,
    target::{self, AmqpQueueKind, short_string},
};

/// Default maximum number of unconfirmed messages.
pub(crate) fn default_max_in_flight() -> usize {
    1000
}

/// Exchange and routing key that messages are published to.
#[derive(Clone, Debug)]
pub(crate) struct RabbitmqRoute {
    /// The empty name is the default exchange, which routes to the queue named by the routing key.
    pub(crate) exchange: ShortString,
    pub(crate) key: String,
    /// Whether the key is a literal queue name rather than a template.
    pub(crate) is_queue: bool,
}

/// Routing key placeholders that are filled from the message.
const PLACEHOLDERS: [&str; 4] = ["{database}", "{schema}", "{table}", "{operation}"];

impl RabbitmqRoute {
    pub(crate) fn is_fixed(&self) -> bool {
        self.is_queue
            || !PLACEHOLDERS
                .iter()
                .any(|placeholder| self.key.contains(placeholder))
    }

    /// Renders the routing key for a message, or returns the reason it cannot be rendered.
    fn key(&self, message: &Message) -> Result<ShortString, String> {
        if self.is_fixed() {
            return short_string(&self.key);
        }
        let values = [
            &*message.database,
            &*message.schema,
            &*message.table,
            message.operation.name(),
        ];
        let mut key = String::with_capacity(self.key.len() + 32);
        let mut rest = &self.key[..];
        while let Some(brace) = rest.find('{') {
            let (before, placeholder) = rest.split_at(brace);
            key.push_str(before);
            let mut substitutions = PLACEHOLDERS.iter().zip(values);
            match substitutions.find(|(name, _)| placeholder.starts_with(**name)) {
                Some((name, "")) => {
                    return Err(format!("the message has no {name} for its routing key"));
                }
                Some((name, value)) => {
                    key.push_str(value);
                    rest = &placeholder[name.len()..];
                }
                None => {
                    key.push('{');
                    rest = &placeholder[1..];
                }
            }
        }
        key.push_str(rest);
        short_string(&key).map_err(|reason| format!("the routing key {reason}"))
    }

    fn describe_unroutable(&self) -> String {
        if self.is_queue {
            format!("queue `{}` does not exist", self.key)
        } else {
            format!(
                "exchange `{}` has no queue bound for routing key `{}`",
                self.exchange, self.key
            )
        }
    }
}

pub(crate) struct RabbitmqPublisher {
    pub(crate) access: RabbitmqAccess,
    pub(crate) route: RabbitmqRoute,
    pub(crate) format: OutputFormat,
    /// Type of queue to create if the named queue does not exist.
    pub(crate) create: Option<AmqpQueueKind>,
    pub(crate) max_in_flight: usize,
    window: usize,
    session: Option<PublisherSession>,
}

struct PublisherSession {
    connection: AmqpClient,
    channel: Opaque<Channel>,
}

/// Resolves to the broker's ack or nack for one message.
type PendingConfirm = BoxFuture<'static, lapin::Result<Confirmation>>;

/// State of a batch that is being published.
struct PublishProgress<'a> {
    batch: &'a Batch,
    outcomes: Vec<RecordOutcome>,
    unconfirmed: VecDeque<(usize, PendingConfirm)>,
    /// Reply text of each returned message, by message ID. A return arrives with the next confirm,
    /// which may belong to another message.
    returned: HashMap<String, String>,
    /// Index of the first message that must be retried, and the reason.
    first_retry: Option<(usize, String)>,
}

impl RabbitmqPublisher {
    pub(crate) fn new(
        access: RabbitmqAccess,
        route: RabbitmqRoute,
        format: OutputFormat,
        create: Option<AmqpQueueKind>,
        max_in_flight: usize,
    ) -> Self {
        Self {
            access,
            route,
            format,
            create,
            max_in_flight,
            window: 1,
            session: None,
        }
    }

    /// Connects unless already connected.
    pub(crate) async fn ensure_connected(&mut self) -> Result<(), ConnectorError> {
        if self.session.is_none() {
            self.session = Some(self.connect().await?);
        }
        Ok(())
    }

    async fn connect(&mut self) -> Result<PublisherSession, ConnectorError> {
        self.window = 1;
        let connection = AmqpClient::open(&self.access).await?;
        if let Some(kind) = self.create {
            target::ensure(&connection, &target::validated_name(&self.route.key)?, kind).await?;
        }
        let channel = connection.channel().await?;
        let enable_confirms = channel.confirm_select(ConfirmSelectOptions::default());
        connection
            .request("enabling publisher confirms", enable_confirms)
            .await?;
        Ok(PublisherSession {
            connection,
            channel,
        })
    }

    pub(crate) async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        // I4: take the session out, so that a connection is never reused after a failed or canceled
        // write.
        let session = match self.session.take() {
            Some(session) => session,
            None => self.connect().await?,
        };
        let result = self.send(&session, batch).await?;
        self.session = Some(session);
        Ok(result)
    }

    async fn send(
        &mut self,
        session: &PublisherSession,
        batch: &Batch,
    ) -> Result<SinkWriteResult, ConnectorError> {
        let mut progress = PublishProgress {
            batch,
            outcomes: vec![RecordOutcome::Written; batch.records.len()],
            unconfirmed: VecDeque::new(),
            returned: HashMap::new(),
            first_retry: None,
        };
        for (index, record) in batch.records.iter().enumerate() {
            while progress.unconfirmed.len() >= self.window {
                self.confirm(session, &mut progress).await?;
            }
            if progress.first_retry.is_some()
                || self.route.is_fixed() && !progress.returned.is_empty()
            {
                break;
            }
            match self.publish(session, &record.message).await {
                Ok(Ok(confirm)) => progress.unconfirmed.push_back((index, confirm)),
                Ok(Err(reason)) => progress.outcomes[index] = RecordOutcome::Rejected { reason },
                Err(error) => return Err(progress.channel_error(session).await.unwrap_or(error)),
            }
        }
        while !progress.unconfirmed.is_empty() {
            self.confirm(session, &mut progress).await?;
        }
        progress.finish(&self.route)
    }

    async fn publish(
        &self,
        session: &PublisherSession,
        message: &Message,
    ) -> Result<Result<PendingConfirm, String>, ConnectorError> {
        let prepared = properties::from_message(message);
        let prepared = prepared.and_then(|props| Ok((props, self.route.key(message)?)));
        let (properties, key) = match prepared {
            Ok(prepared) => prepared,
            Err(reason) => return Ok(Err(reason)),
        };
        let options = BasicPublishOptions {
            mandatory: true,
            ..BasicPublishOptions::default()
        };
        let body = self.format.body(message);
        let exchange = self.route.exchange.clone();
        let publish = session
            .channel
            .basic_publish(exchange, key, options, &body, properties);
        let confirm = session
            .connection
            .request("publishing a message", publish)
            .await?;
        Ok(Ok(Box::pin(confirm)))
    }

    /// Waits for the confirm of the oldest unconfirmed message.
    async fn confirm(
        &mut self,
        session: &PublisherSession,
        progress: &mut PublishProgress<'_>,
    ) -> Result<(), ConnectorError> {
        let Some((index, confirm)) = progress.unconfirmed.pop_front() else {
            return Ok(());
        };
        let returned = match session
            .connection
            .request("waiting for a publisher confirm", confirm)
            .await?
        {
            Confirmation::Ack(returned) => {
                self.window = (self.window + 1).min(self.max_in_flight);
                returned
            }
            Confirmation::Nack(returned) => {
                self.window = 1;
                let reason =
                    "the queue is not accepting messages: it is full or its nodes are down";
                progress.retry_from(index, reason.to_owned());
                returned
            }
            Confirmation::NotRequested => {
                let message = "a message was published without publisher confirms";
                return Err(ConnectorError::new(ErrorKind::Unavailable, message));
            }
        };
        if let Some(returned) = returned {
            let id = properties::id(&returned.delivery.properties).unwrap_or_default();
            let reason = returned.reply_text.as_str();
            progress.returned.insert(id.to_owned(), reason.to_owned());
            self.window = 1;
        }
        Ok(())
    }

    pub(crate) async fn close(&mut self) {
        if let Some(session) = self.session.take() {
            session.connection.close().await;
        }
    }
}

impl PublishProgress<'_> {
    /// Returns the reason the broker closed the channel, which is reported on an earlier message's
    /// confirm.
    async fn channel_error(&mut self, session: &PublisherSession) -> Option<ConnectorError> {
        while let Some((_, confirm)) = self.unconfirmed.pop_front() {
            if let Err(error) = session
                .connection
                .request("publishing a message", confirm)
                .await
            {
                return Some(error);
            }
        }
        None
    }

    fn retry_from(&mut self, index: usize, reason: String) {
        if self
            .first_retry
            .as_ref()
            .is_none_or(|(first, _)| index < *first)
        {
            self.first_retry = Some((index, reason));
        }
    }

    /// Returns the outcome of the batch.
    fn finish(mut self, route: &RabbitmqRoute) -> Result<SinkWriteResult, ConnectorError> {
        if !self.returned.is_empty() {
            for (index, record) in self.batch.records.iter().enumerate() {
                let Some(reason) = self.returned.get(&*record.message.id) else {
                    continue;
                };
                if route.is_fixed() {
                    // A fixed route fails for every message until the queue is created.
                    self.retry_from(index, route.describe_unroutable());
                    break;
                }
                let reason = format!("the message is unroutable: {reason}");
                self.outcomes[index] = RecordOutcome::Rejected { reason };
            }
        }
        if let Some((first, reason)) = self.first_retry {
            if first == 0 {
                return Err(ConnectorError::new(ErrorKind::Unavailable, reason));
            }
            for outcome in &mut self.outcomes[first..] {
                if *outcome == RecordOutcome::Written {
                    *outcome = retry_outcome(reason.clone());
                }
            }
        }
        Ok(write_result(self.outcomes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn renders_routing_key_from_message() {
        let route = |key: &str| RabbitmqRoute {
            exchange: "x".into(),
            key: key.to_owned(),
            is_queue: false,
        };
        let message = Message::new("1", "{}").with_table("orders");
        let key = |text: &str| route(text).key(&message).map(|key| key.to_string());
        assert_eq!(key("cdc.{table}.{operation}").unwrap(), "cdc.orders.event");
        assert_eq!(key("{other}.{table}").unwrap(), "{other}.orders");
        assert!(key("{schema}.x").unwrap_err().contains("no {schema}"));
        assert!(route("{other}").is_fixed());
    }
}
