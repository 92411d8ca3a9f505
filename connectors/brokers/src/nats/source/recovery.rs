//! Skips messages that the client library cannot parse (I13).
//!
//! NATS allows arbitrary bytes in subjects and headers, but async-nats drops the connection when it
//! receives unexpected ones. The JetStream API returns the same messages in base64. When a source
//! reopens with unacknowledged deliveries, it fetches the next messages through that API and
//! dead-letters those that would break the connection again.

use std::str::FromStr as _;

use async_nats::{
    HeaderName,
    jetstream::{
        Context, ErrorCode,
        response::Response,
        stream::{Info, RawMessage},
    },
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use hermod_connectors_kit::unreadable::escaped;
use hermod_sdk::{ConnectorError, Message};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{config::NatsConfig, consumer, message};
use crate::nats::{client::NatsConnection, error, position::NatsStreamPosition};

/// Maximum total size of the consecutive unreadable messages collected per open (I9).
const MAX_RECOVERED_BYTES: usize = 1 << 20;

/// Dead letter metadata key for the original header block.
const ORIGINAL_HEADERS: &str = "nats_original_headers";

#[derive(Deserialize)]
struct GetMessageReply {
    message: RawMessage,
}

/// Returns dead letters for the unreadable messages that directly follow the position, with their
/// sequence numbers.
pub(crate) async fn unreadable_after(
    config: &NatsConfig,
    info: &Info,
    position: NatsStreamPosition,
) -> Result<Vec<(u64, Message)>, ConnectorError> {
    // Use a separate connection, because a forbidden request fails the whole connection.
    let connection = NatsConnection::open(&config.access).await?;
    let context = connection.jetstream(&config.access, config.domain.as_deref());
    let is_queue = consumer::is_work_queue(info);
    connection
        .run(async {
            if is_queue && position.sequence > 0 {
                delete_if_unreadable(&context, config, position.sequence).await?;
            }
            let (mut dead_letters, mut bytes, mut sequence) = (Vec::new(), 0, position.sequence);
            while bytes < MAX_RECOVERED_BYTES
                && let Some(raw) = first_message_from(&context, config, sequence + 1).await?
                && let Some(defect) = find_defect(&raw)
            {
                sequence = raw.sequence;
                let id = message::message_id(
                    &config.stream,
                    NatsStreamPosition {
                        sequence,
                        ..position
                    },
                );
                let entry = dead_letter(id, &config.stream, &raw, defect);
                bytes += entry.size();
                dead_letters.push((sequence, entry));
                // The next open deletes only the last message.
                if is_queue {
                    break;
                }
            }
            Ok(dead_letters)
        })
        .await
}

/// Deletes a message from a work queue if it is unreadable. It cannot be acknowledged and would be
/// redelivered forever, and its dead letter is already in the log.
async fn delete_if_unreadable(
    context: &Context,
    config: &NatsConfig,
    sequence: u64,
) -> Result<(), ConnectorError> {
    let raw = first_message_from(context, config, sequence).await?;
    if raw.is_none_or(|raw| raw.sequence != sequence || find_defect(&raw).is_none()) {
        return Ok(());
    }
    let subject = format!("STREAM.MSG.DELETE.{}", config.stream);
    let request = json!({"seq": sequence, "no_erase": true});
    let response: Result<Response<Value>, _> = context.request(subject, &request).await;
    match response.map_err(|error| error::request_error(&error))? {
        Response::Ok(_) => Ok(()),
        Response::Err { error } => Err(error::api_error("deleting an unreadable message", &error)),
    }
}

/// Returns the first message matching the source's subject filter at or after a sequence number.
async fn first_message_from(
    context: &Context,
    config: &NatsConfig,
    sequence: u64,
) -> Result<Option<RawMessage>, ConnectorError> {
    let subject = format!("STREAM.MSG.GET.{}", config.stream);
    let request =
        json!({"seq": sequence, "next_by_subj": config.subject.as_deref().unwrap_or(">")});
    let response: Result<Response<GetMessageReply>, _> = context.request(subject, &request).await;
    match response.map_err(|error| error::request_error(&error))? {
        Response::Ok(response) => Ok(Some(response.message)),
        Response::Err { error } if error.error_code() == ErrorCode::NO_MESSAGE_FOUND => Ok(None),
        Response::Err { error } => Err(error::api_error("fetching the next message", &error)),
    }
}

/// Returns why the library cannot parse a message, if it cannot. Source: `Connection::try_read_op`
/// in async-nats 0.53.
fn find_defect(raw: &RawMessage) -> Option<&'static str> {
    // The server replaces invalid bytes in its JSON response.
    if raw.subject.contains(char::REPLACEMENT_CHARACTER) {
        return Some("its subject is not valid UTF-8");
    }
    let headers = BASE64_STANDARD.decode(raw.headers.as_ref()?).ok()?;
    if raw.subject.contains(char::is_whitespace) {
        return Some("its subject contains whitespace");
    }
    let Ok(headers) = str::from_utf8(&headers) else {
        return Some("one of its headers is not valid UTF-8");
    };
    let mut lines = headers.lines();
    if lines.next().map(str::trim_end) != Some("NATS/1.0") {
        return Some("its headers do not start with the line `NATS/1.0`");
    }
    let mut can_continue = false;
    let is_valid = lines.all(|line| {
        let is_continued = can_continue && line.starts_with(char::is_whitespace);
        can_continue = !line.is_empty();
        let name = line
            .split_once(':')
            .map(|(name, _)| HeaderName::from_str(name));
        line.is_empty() || is_continued || matches!(name, Some(Ok(_)))
    });
    (!is_valid).then_some("one of its headers has an invalid name")
}

fn dead_letter(id: String, stream: &str, raw: &RawMessage, defect: &str) -> Message {
    let decode = |text: &str| BASE64_STANDARD.decode(text).unwrap_or_default();
    let subject = raw.subject.clone().into();
    let mut entry = message::message(id, &subject, decode(&raw.payload).into(), None);
    if let Some(headers) = &raw.headers {
        entry
            .metadata
            .set(ORIGINAL_HEADERS, escaped(&decode(headers)));
    }
    let sequence = raw.sequence;
    entry.with_unreadable(format!(
        "cannot read message {sequence} of stream `{stream}`: {defect}"
    ))
}
