//! Queue lookup, creation and inspection.

use hermod_sdk::{ConfigProblems, ConnectorError, ErrorKind};
use lapin::{
    Queue,
    options::QueueDeclareOptions,
    types::{AMQPValue, FieldTable, ShortString},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    client::AmqpClient,
    error::{self, code},
};

/// A RabbitMQ queue type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AmqpQueueKind {
    Classic,
    Quorum,
    Stream,
}

impl AmqpQueueKind {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Classic => "classic",
            Self::Quorum => "quorum",
            Self::Stream => "stream",
        }
    }

    fn arguments(self) -> FieldTable {
        let mut arguments = FieldTable::default();
        let name = AMQPValue::LongString(self.name().into());
        arguments.insert("x-queue-type".into(), name);
        arguments
    }
}

/// Converts a name into an AMQP short string.
pub(crate) fn short_string(text: &str) -> Result<ShortString, String> {
    let too_long = |_| format!("`{text}` is longer than the 255 bytes that AMQP allows");
    let short = ShortString::try_new(text).map_err(too_long)?;
    if text.contains('\0') {
        return Err("contains a NUL byte, which AMQP does not allow".to_owned());
    }
    Ok(short)
}

/// Validates a queue or stream name and records any problem.
pub(crate) fn check_name(pointer: &str, name: &str, problems: &mut ConfigProblems) {
    if name.is_empty() {
        problems.add(pointer, "is empty");
    } else if let Err(message) = short_string(name) {
        problems.add(pointer, message);
    }
}

/// Like [`short_string`], for names that were already validated with the configuration.
pub(crate) fn validated_name(text: &str) -> Result<ShortString, ConnectorError> {
    short_string(text).map_err(|message| ConnectorError::new(ErrorKind::Invalid, message))
}

/// Looks up a queue. Returns `None` if it does not exist.
pub(crate) async fn find(
    connection: &AmqpClient,
    name: &ShortString,
) -> Result<Option<Queue>, ConnectorError> {
    let options = QueueDeclareOptions {
        passive: true,
        ..QueueDeclareOptions::default()
    };
    // Use a separate channel, because the broker closes it if the queue does not exist.
    let channel = connection.channel().await?;
    let operation = format!("looking up `{name}`");
    let mut is_missing = false;
    let lookup = async {
        let declare = channel.queue_declare(name.clone(), options, FieldTable::default());
        declare.await.inspect_err(|error| {
            let amqp_error = error::server_error(error);
            is_missing =
                amqp_error.is_some_and(|amqp_error| amqp_error.get_id() == code::NOT_FOUND);
        })
    };
    match connection.request(&operation, lookup).await {
        Ok(queue) => Ok(Some(queue)),
        Err(_) if is_missing => Ok(None),
        Err(error) => Err(error),
    }
}

/// Creates a durable queue if it does not exist.
pub(crate) async fn ensure(
    connection: &AmqpClient,
    name: &ShortString,
    kind: AmqpQueueKind,
) -> Result<(), ConnectorError> {
    if find(connection, name).await?.is_some() {
        return Ok(());
    }
    let channel = connection.channel().await?;
    let options = QueueDeclareOptions::durable();
    let declare = channel.queue_declare(name.clone(), options, kind.arguments());
    let declared = connection
        .request(&format!("creating `{name}`"), declare)
        .await?;
    tracing::info!(
        queue = declared.name().as_str(),
        kind = kind.name(),
        "created queue"
    );
    Ok(())
}

/// Properties of an existing queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct AmqpQueueInfo {
    pub(crate) kind: Option<AmqpQueueKind>,
    /// Whether the queue has no arguments other than its type, such as a dead-letter exchange.
    pub(crate) has_no_extra_arguments: bool,
}

/// Determines the type of a queue. AMQP has no query for this, but redeclaring the queue with
/// another type produces an error that names the actual one.
pub(crate) async fn inspect(
    connection: &AmqpClient,
    name: &ShortString,
) -> Result<AmqpQueueInfo, ConnectorError> {
    let channel = connection.channel().await?;
    let options = QueueDeclareOptions::durable();
    let requested = AmqpQueueKind::Quorum;
    let mut reply_text = String::new();
    let declare = async {
        let declared = channel.queue_declare(name.clone(), options, requested.arguments());
        declared.await.inspect_err(|error| {
            if let Some(amqp_error) = error::server_error(error) {
                amqp_error
                    .get_message()
                    .as_str()
                    .clone_into(&mut reply_text);
            }
        })
    };
    let result = connection
        .request(&format!("inspecting `{name}`"), declare)
        .await;
    if reply_text.is_empty() {
        result?;
        return Ok(AmqpQueueInfo {
            kind: Some(requested),
            has_no_extra_arguments: true,
        });
    }
    Ok(AmqpQueueInfo {
        kind: parse_queue_kind(&reply_text),
        has_no_extra_arguments: false,
    })
}

/// Extracts the queue type from the broker's "inequivalent arg" error.
fn parse_queue_kind(reply_text: &str) -> Option<AmqpQueueKind> {
    let (_, rest) = reply_text.split_once("inequivalent arg 'x-queue-type'")?;
    let (_, current) = rest.split_once("but current is ")?;
    Some(if current.contains("stream") {
        AmqpQueueKind::Stream
    } else if current.contains("quorum") {
        AmqpQueueKind::Quorum
    } else {
        AmqpQueueKind::Classic
    })
}

/// The type of queue to create.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum RabbitmqQueueType {
    /// A replicated queue. Messages are confirmed once a majority of its nodes have written them to
    /// disk.
    Quorum,
    /// A queue on a single node.
    Classic,
}

impl RabbitmqQueueType {
    pub(crate) fn kind(self) -> AmqpQueueKind {
        match self {
            Self::Quorum => AmqpQueueKind::Quorum,
            Self::Classic => AmqpQueueKind::Classic,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_queue_type_from_broker_error() {
        let reply_text = |current: &str| {
            format!(
                "PRECONDITION_FAILED - inequivalent arg 'x-queue-type' for queue 'q' in vhost '/': received the value 'quorum' of type 'longstr' but current is {current}"
            )
        };
        assert_eq!(
            parse_queue_kind(&reply_text("none")),
            Some(AmqpQueueKind::Classic)
        );
        let stream = reply_text("the value 'stream' of type 'longstr'");
        assert_eq!(parse_queue_kind(&stream), Some(AmqpQueueKind::Stream));
        let other = "PRECONDITION_FAILED - inequivalent arg 'durable' for queue 'q' in vhost '/'";
        assert_eq!(parse_queue_kind(other), None);
    }
}
