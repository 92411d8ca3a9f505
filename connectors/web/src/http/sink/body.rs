//! Encodes batches as request bodies, with the idempotency keys that receivers deduplicate on.

use std::borrow::Cow;

use bytes::Bytes;
use hermod_connectors_kit::outcome::retry_outcome;
use hermod_sdk::{
    Message, MessageMetadata, Operation, OutputFormat, RecordOutcome, SinkRecord, SinkWriteResult,
};
use serde_json::value::RawValue;
use sha2::{Digest as _, Sha256};

use super::shape::RequestContent;
use crate::http::HttpMode;

/// Returns what is sent for a message, and in which format.
///
/// A delete has no payload, and an empty body would not say which row is gone. Its old row alone
/// would look like an insert, unless the request itself says that it is a delete.
pub(super) fn representation(
    format: OutputFormat,
    content: RequestContent,
    message: &Message,
) -> (OutputFormat, Cow<'_, Message>) {
    let is_bare_delete = message.operation == Operation::Delete && message.payload.is_empty();
    if format != OutputFormat::Payload || !is_bare_delete {
        return (format, Cow::Borrowed(message));
    }

    match &message.before {
        Some(before) if content == RequestContent::DeletedRow => {
            let mut row = message.clone();
            row.payload = before.clone().into();
            (format, Cow::Owned(row))
        }
        _ => (OutputFormat::Json, Cow::Borrowed(message)),
    }
}

/// The request body for a batch.
pub(crate) struct BatchBody {
    pub(crate) bytes: Bytes,
    /// Number of messages in the body.
    pub(crate) count: usize,
    pub(crate) key: String,
    /// For each record of the batch, in order: the reason it was left out of the body, if it was.
    rejections: Vec<Option<String>>,
}

impl BatchBody {
    pub(super) fn encode(
        mode: HttpMode,
        format: OutputFormat,
        content: RequestContent,
        records: &[SinkRecord],
    ) -> Self {
        let mut bytes = Vec::new();
        let mut digest = Sha256::new();
        let mut rejections = Vec::with_capacity(records.len());
        let mut count = 0;
        if mode == HttpMode::JsonArray {
            bytes.push(b'[');
        }
        for record in records {
            let (format, message) = representation(format, content, &record.message);
            let encoded = match encode_message(mode, format, &message) {
                Ok(encoded) => encoded,
                Err(reason) => {
                    rejections.push(Some(reason));
                    continue;
                }
            };
            rejections.push(None);
            if mode == HttpMode::JsonArray && count > 0 {
                bytes.push(b',');
            }
            bytes.extend_from_slice(&encoded);
            if mode == HttpMode::Ndjson {
                bytes.push(b'\n');
            }
            digest.update((record.message.id.len() as u64).to_le_bytes());
            digest.update(record.message.id.as_bytes());
            count += 1;
        }
        if mode == HttpMode::JsonArray {
            bytes.push(b']');
        }
        Self {
            bytes: bytes.into(),
            count,
            key: hex(&digest.finalize()),
            rejections,
        }
    }

    /// Returns the messages that are in the body, in order.
    pub(crate) fn messages<'a>(&self, records: &'a [SinkRecord]) -> Vec<&'a Message> {
        records
            .iter()
            .zip(&self.rejections)
            .filter(|(_, rejection)| rejection.is_none())
            .map(|(record, _)| &record.message)
            .collect()
    }

    /// Merges the outcomes of the messages in the body with those of the messages that were left
    /// out.
    pub(crate) fn merge(self, result: SinkWriteResult) -> SinkWriteResult {
        if self.count == self.rejections.len() {
            return result;
        }
        let mut sent_outcomes = match result {
            SinkWriteResult::All => vec![RecordOutcome::Written; self.count],
            SinkWriteResult::Each(outcomes) => outcomes,
        }
        .into_iter();
        let merged = self
            .rejections
            .into_iter()
            .map(|rejection| match rejection {
                Some(reason) => RecordOutcome::Rejected { reason },
                None => sent_outcomes
                    .next()
                    .unwrap_or_else(|| retry_outcome("the sink has no result for this message")),
            });
        SinkWriteResult::Each(merged.collect())
    }
}

fn encode_message(
    mode: HttpMode,
    format: OutputFormat,
    message: &Message,
) -> Result<Bytes, String> {
    if mode == HttpMode::JsonArray && format == OutputFormat::Payload {
        let bytes = message.payload.bytes();
        return match serde_json::from_slice::<&RawValue>(&bytes) {
            Ok(_) => Ok(bytes),
            Err(_) => Err(
                "payload is not valid JSON and cannot be an array element. Use `format: json`"
                    .to_owned(),
            ),
        };
    }
    format.line(message).map_err(|error| error.to_string())
}

/// Returns the content type that the sender declared for the payload.
pub(crate) fn content_type(message: &Message) -> Option<&str> {
    /// The content type that `curl -d` sends for any data.
    const FORM: &str = "application/x-www-form-urlencoded";

    let metadata = &message.metadata;
    let declared = metadata.get(MessageMetadata::CONTENT_TYPE);
    // Other sources may copy the header under its original name.
    let declared = declared.or_else(|| metadata.get("content-type"))?;
    let payload = message.payload.bytes();
    let is_json = declared.starts_with(FORM)
        && matches!(payload.trim_ascii_start().first(), Some(b'{' | b'['))
        && serde_json::from_slice::<&RawValue>(&payload).is_ok();
    Some(if is_json {
        "application/json"
    } else {
        declared
    })
}

/// Returns a message ID as a valid header value, percent-encoding everything but printable ASCII.
pub(crate) fn idempotency_key(id: &str) -> String {
    let mut key = String::with_capacity(id.len());
    for byte in id.bytes() {
        if byte.is_ascii_graphic() && byte != b'%' {
            key.push(char::from(byte));
        } else {
            key.push('%');
            key.push_str(&hex(&[byte]).to_ascii_uppercase());
        }
    }
    key
}

fn hex(bytes: &[u8]) -> String {
    const DIGITS: &[u8; 16] = b"0123456789abcdef";
    let digit = |value: u8| char::from(DIGITS[usize::from(value)]);
    bytes
        .iter()
        .flat_map(|byte| [digit(byte >> 4), digit(byte & 15)])
        .collect()
}
