//! Converts NATS messages to Hermod messages.

use async_nats::{
    HeaderMap, Subject,
    jetstream::{message::StreamMessage, stream::Stream},
};
use bytes::Bytes;
use hermod_sdk::{ConnectorError, Message, Text};

use crate::nats::{headers, position::NatsStreamPosition};

/// Builds a message with the subject as its table and key, because NATS orders messages by subject
/// and users expect that order.
pub(crate) fn message(
    id: impl Into<Text>,
    subject: &Subject,
    payload: Bytes,
    headers: Option<&HeaderMap>,
) -> Message {
    let subject = Text::from(subject.to_string());
    let key = subject.as_bytes().clone();
    let message = Message::new(id, payload).with_table(subject).with_key(key);
    match headers {
        Some(headers) => headers::apply(message, headers),
        None => message,
    }
}

/// Returns a message ID that is stable across reads and unique, even among streams that reuse a
/// name.
pub(crate) fn message_id(stream: &str, position: NatsStreamPosition) -> String {
    format!("{stream}-{:x}-{}", position.created_ms, position.sequence)
}

/// Reads the last few messages of a stream without creating a consumer.
pub(crate) async fn sample(
    stream: &Stream,
    messages: usize,
) -> Result<Vec<Message>, ConnectorError> {
    let info = stream.cached_info();
    let (first, last) = (info.state.first_sequence, info.state.last_sequence);
    let mut samples = Vec::new();
    // Some messages may have been deleted, so try a bounded number of extra sequences.
    let candidates = (first.max(1)..=last).rev().take(4 * messages);
    for sequence in candidates {
        if samples.len() == messages {
            break;
        }
        let Ok(raw) = stream.get_raw_message(sequence).await else {
            continue;
        };
        let StreamMessage {
            subject,
            headers,
            payload,
            time,
            ..
        } = raw;
        let id = message_id(&info.config.name, NatsStreamPosition::new(info, sequence));
        let mut message = message(id, &subject, payload, Some(&headers));
        message.event_time_ms = Some((time.unix_timestamp_nanos() / 1_000_000) as i64);
        samples.push(message);
    }
    samples.reverse();
    Ok(samples)
}
