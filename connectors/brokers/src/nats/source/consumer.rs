//! Manages the server-side consumer. It is recreated from Hermod's stored position on every open,
//! so its own position is irrelevant.

use async_nats::jetstream::{
    Context, ErrorCode,
    consumer::{AckPolicy, Consumer, DeliverPolicy, pull},
    stream::{ConsumerErrorKind, Info, RetentionPolicy, Stream},
};
use hermod_connectors_kit::text::name;
use hermod_sdk::{ConnectorError, SourceContext};

use crate::nats::error;

/// Maximum name length that the server accepts. Source: `JSMaxNameLen` in nats-server.
const MAX_NAME_BYTES: usize = 255;

/// Returns a consumer name that is unique to this source.
pub(crate) fn default_name(cx: &SourceContext) -> String {
    name::unique_name(&[&cx.workflow, &cx.source], MAX_NAME_BYTES / 2)
}

/// Recreates the consumer `name`, starting at the given sequence.
pub(crate) async fn recreate(
    stream: &Stream<Info>,
    name: &str,
    filter: Option<&str>,
    start_sequence: u64,
) -> Result<Consumer<pull::Config>, ConnectorError> {
    let config = |name: &str| config(stream, name, filter, start_sequence);
    if stream.cached_info().config.retention != RetentionPolicy::Interest {
        remove(stream, name).await?;
        return create(stream, config(name)).await;
    }
    // An interest-based stream drops messages that no consumer wants, so a placeholder consumer
    // holds them in the meantime. A placeholder left by a crash has held them since then.
    let placeholder = placeholder_name(name);
    if stream.consumer_info(&placeholder).await.is_err() {
        create(stream, config(&placeholder)).await?;
    }
    remove(stream, name).await?;
    let consumer = create(stream, config(name)).await?;
    remove(stream, &placeholder).await?;
    Ok(consumer)
}

fn config(
    stream: &Stream<Info>,
    name: &str,
    filter: Option<&str>,
    start_sequence: u64,
) -> pull::Config {
    // A work queue delivers all of its messages and requires an explicit acknowledgment for each.
    let is_queue = is_work_queue(stream.cached_info());
    pull::Config {
        durable_name: Some(name.to_owned()),
        description: Some("Managed by Hermod; recreated whenever its workflow starts".to_owned()),
        deliver_policy: if is_queue {
            DeliverPolicy::All
        } else {
            DeliverPolicy::ByStartSequence { start_sequence }
        },
        ack_policy: if is_queue {
            AckPolicy::Explicit
        } else {
            AckPolicy::All
        },
        // Unacknowledged messages are already in Hermod, possibly waiting for an unreachable sink,
        // so redelivery would not help.
        ack_wait: std::time::Duration::from_hours(1),
        max_ack_pending: -1,
        filter_subject: filter.unwrap_or_default().to_owned(),
        ..pull::Config::default()
    }
}

/// Returns whether the stream deletes messages once they are acknowledged.
pub(crate) fn is_work_queue(info: &Info) -> bool {
    info.config.retention == RetentionPolicy::WorkQueue
}

async fn create(
    stream: &Stream<Info>,
    config: pull::Config,
) -> Result<Consumer<pull::Config>, ConnectorError> {
    let name = config.durable_name.clone().unwrap_or_default();
    let created = stream.create_consumer(config).await;
    created.map_err(|error| error::consumer_error(&name, &error))
}

/// Deletes a consumer. Succeeds if it does not exist.
pub(crate) async fn remove(stream: &Stream<Info>, name: &str) -> Result<(), ConnectorError> {
    match stream.delete_consumer(name).await {
        Err(error) if !is_missing(&error.kind()) => Err(error::consumer_error(name, &error)),
        _ => Ok(()),
    }
}

/// Deletes the consumers that a source created. Succeeds if they or their stream no longer exist.
pub(crate) async fn remove_all(
    context: &Context,
    stream: &str,
    name: String,
) -> Result<(), ConnectorError> {
    for name in [placeholder_name(&name), name] {
        let deleted = context.delete_consumer_from_stream(&name, stream).await;
        if let Err(error) = deleted
            && !is_missing(&error.kind())
        {
            return Err(error::consumer_error(&name, &error));
        }
    }
    Ok(())
}

fn placeholder_name(name: &str) -> String {
    format!("{name}-stand-in")
}

fn is_missing(kind: &ConsumerErrorKind) -> bool {
    let ConsumerErrorKind::JetStream(error) = kind else {
        return false;
    };
    let missing = [ErrorCode::CONSUMER_NOT_FOUND, ErrorCode::STREAM_NOT_FOUND];
    missing.contains(&error.error_code())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn consumer_names_are_unique_per_source() {
        let name = |workflow: &'static str| {
            default_name(&SourceContext {
                workflow: workflow.into(),
                source: "in".into(),
                generation: 1,
            })
        };
        assert_eq!(name("orders"), "hermod-orders-in");
        assert!(name("a.b").starts_with("hermod-a_b-in-"));
        assert_ne!(name("a.b"), name("a b"));
        assert!(!name("ä>*/").contains(['>', '*', '/', 'ä']));
    }
}
