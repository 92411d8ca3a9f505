//! Gets past messages that the client library cannot parse (I13).
//!
//! NATS stores any bytes in subjects and headers, and async-nats drops the connection when it receives ones that it does not expect.
//! The JetStream API returns the same messages in base64. So when a source reopens with unacknowledged deliveries, it fetches the next
//! messages that way, and turns those that would break the connection again into dead letters.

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
use hermod_sdk::{ConnectorError, Message};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{config::NatsConfig, message};
use crate::{
    nats::{consumer, failure, link::Link, place::NatsPlace},
    unreadable::escaped,
};

/// Most bytes of consecutive unreadable messages that one opening collects (I9).
const RUN_BYTES_MAX: usize = 1 << 20;

/// Metadata of a dead letter: the header block as it was sent.
const ORIGINAL_HEADERS: &str = "nats_original_headers";

#[derive(Deserialize)]
struct GetResponse {
    message: RawMessage,
}

/// Returns the dead letters of the unreadable messages that directly follow `place`, with their sequence numbers.
pub(super) async fn unreadable_after(
    config: &NatsConfig,
    info: &Info,
    place: NatsPlace,
) -> Result<Vec<(u64, Message)>, ConnectorError> {
    // A request that the user may not make fails its whole connection.
    let link = Link::open(&config.access).await?;
    let context = link.jetstream(&config.access, config.domain.as_deref());
    let is_queue = consumer::is_queue(info);
    link.run(async {
        if is_queue && place.sequence > 0 {
            delete_if_unreadable(&context, config, place.sequence).await?;
        }
        let (mut found, mut bytes, mut sequence) = (Vec::new(), 0, place.sequence);
        while bytes < RUN_BYTES_MAX
            && let Some(raw) = first_from(&context, config, sequence + 1).await?
            && let Some(defect) = defect(&raw)
        {
            sequence = raw.sequence;
            let id = message::id(&config.stream, NatsPlace { sequence, ..place });
            let letter = dead_letter(id, &config.stream, &raw, defect);
            bytes += letter.size();
            found.push((sequence, letter));
            // The next opening deletes only the last message.
            if is_queue {
                break;
            }
        }
        Ok(found)
    })
    .await
}

/// A work queue redelivers a message until it is acknowledged, which an unreadable one cannot be. Its dead letter is in the log by now.
async fn delete_if_unreadable(
    context: &Context,
    config: &NatsConfig,
    sequence: u64,
) -> Result<(), ConnectorError> {
    let raw = first_from(context, config, sequence).await?;
    if raw.is_none_or(|raw| raw.sequence != sequence || defect(&raw).is_none()) {
        return Ok(());
    }
    let subject = format!("STREAM.MSG.DELETE.{}", config.stream);
    let request = json!({"seq": sequence, "no_erase": true});
    let response: Result<Response<Value>, _> = context.request(subject, &request).await;
    match response.map_err(|error| failure::silent(&error))? {
        Response::Ok(_) => Ok(()),
        Response::Err { error } => Err(failure::of_api("deleting an unreadable message", &error)),
    }
}

/// Returns the first message of the source's subjects at or after a sequence number.
async fn first_from(
    context: &Context,
    config: &NatsConfig,
    sequence: u64,
) -> Result<Option<RawMessage>, ConnectorError> {
    let subject = format!("STREAM.MSG.GET.{}", config.stream);
    let request =
        json!({"seq": sequence, "next_by_subj": config.subject.as_deref().unwrap_or(">")});
    let response: Result<Response<GetResponse>, _> = context.request(subject, &request).await;
    match response.map_err(|error| failure::silent(&error))? {
        Response::Ok(response) => Ok(Some(response.message)),
        Response::Err { error } if error.error_code() == ErrorCode::NO_MESSAGE_FOUND => Ok(None),
        Response::Err { error } => Err(failure::of_api("fetching the next message", &error)),
    }
}

/// Says why the library cannot parse a message. Source: `Connection::try_read_op` of async-nats 0.53.
fn defect(raw: &RawMessage) -> Option<&'static str> {
    // The server has replaced invalid bytes for its JSON response.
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
    (!is_valid).then_some("the name of one of its headers is not valid")
}

fn dead_letter(id: String, stream: &str, raw: &RawMessage, defect: &str) -> Message {
    let decoded = |text: &str| BASE64_STANDARD.decode(text).unwrap_or_default();
    let subject = raw.subject.clone().into();
    let mut letter = message::message(id, &subject, decoded(&raw.payload).into(), None);
    if let Some(headers) = &raw.headers {
        letter
            .metadata
            .set(ORIGINAL_HEADERS, escaped(&decoded(headers)));
    }
    let sequence = raw.sequence;
    letter.with_unreadable(format!(
        "message {sequence} of the stream `{stream}` cannot be read: {defect}"
    ))
}
