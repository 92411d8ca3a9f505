//! Writes the results of SQS's actions.

use std::{collections::BTreeMap, time::Duration};

use hermod_engine::{
    QueueDepth,
    internal::{ReceiptError, ReceivedMessage},
};
use md5::{Digest, Md5};
use percent_encoding::{AsciiSet, CONTROLS, percent_encode};
use serde_json::{Map, Value, json};
use sha2::Sha256;

use super::{action::SqsInput, error::SqsError};
use crate::access::hex_encode;

const GROUP_ID_BYTES_MAX: usize = 128;
const GROUP_ID_ESCAPES: &AsciiSet = &CONTROLS.add(b' ').add(b'%');

/// The group of messages without a key. No escaped key looks like it.
const KEYLESS_GROUP: &str = "%none";

/// Attributes that a client may ask for, and that have no value here.
const ABSENT_ATTRIBUTES: [&str; 13] = [
    "ContentBasedDeduplication",
    "CreatedTimestamp",
    "DeduplicationScope",
    "FifoThroughputLimit",
    "KmsDataKeyReusePeriodSeconds",
    "KmsMasterKeyId",
    "LastModifiedTimestamp",
    "MaximumMessageSize",
    "MessageRetentionPeriod",
    "Policy",
    "RedriveAllowPolicy",
    "RedrivePolicy",
    "SqsManagedSseEnabled",
];

pub(super) fn messages(messages: &[ReceivedMessage], input: &SqsInput) -> Value {
    let mut output = json!({});
    if !messages.is_empty() {
        output["Messages"] = messages.iter().map(|one| message(one, input)).collect();
    }
    output
}

fn message(message: &ReceivedMessage, input: &SqsInput) -> Value {
    let mut output = json!({
        "MessageId": message.queue_id,
        "ReceiptHandle": message.receipt,
        "Body": &*message.body,
        "MD5OfBody": hex_encode(&Md5::digest(message.body.as_bytes())),
    });

    let system: Map<String, Value> = [
        (
            "ApproximateFirstReceiveTimestamp",
            message.first_received_ms.to_string(),
        ),
        ("ApproximateReceiveCount", message.receives.to_string()),
        ("MessageDeduplicationId", message.queue_id.clone()),
        (
            "MessageGroupId",
            group_id(message.key.as_deref().unwrap_or_default()),
        ),
        ("SentTimestamp", message.ingest_ms.to_string()),
        ("SequenceNumber", message.seq.to_string()),
    ]
    .into_iter()
    .filter(|(name, _)| {
        selects(&input.attribute_names, name)
            || selects(&input.message_system_attribute_names, name)
    })
    .map(|(name, value)| (name.to_owned(), value.into()))
    .collect();
    if !system.is_empty() {
        output["Attributes"] = system.into();
    }

    let own: BTreeMap<&str, &str> = message
        .attributes
        .iter()
        .map(|(name, value)| (&**name, &**value))
        .filter(|(name, _)| selects(&input.message_attribute_names, name))
        .collect();
    if !own.is_empty() {
        output["MD5OfMessageAttributes"] = attribute_digest(&own).into();
        output["MessageAttributes"] = own
            .into_iter()
            .map(|(name, value)| (name, json!({"DataType": "String", "StringValue": value})))
            .collect();
    }
    output
}

pub(super) fn batch(results: &[Result<(), ReceiptError>], input: &SqsInput) -> Value {
    let mut successful = Vec::new();
    let mut failed = Vec::new();
    for (entry, result) in input.entries.iter().zip(results) {
        match result.map_err(SqsError::from) {
            Ok(()) => successful.push(json!({"Id": entry.id})),
            Err(error) => failed.push(json!({
                "Id": entry.id,
                "SenderFault": true,
                "Code": error.code().query_name,
                "Message": error.to_string(),
            })),
        }
    }

    json!({"Successful": successful, "Failed": failed})
}

pub(super) fn attributes(
    queue: &str,
    depth: QueueDepth,
    visibility: Duration,
    input: &SqsInput,
) -> Result<Value, SqsError> {
    let mut attributes = BTreeMap::from([
        ("ApproximateNumberOfMessages", depth.waiting.to_string()),
        ("ApproximateNumberOfMessagesDelayed", "0".to_owned()),
        (
            "ApproximateNumberOfMessagesNotVisible",
            depth.in_flight.to_string(),
        ),
        ("DelaySeconds", "0".to_owned()),
        ("FifoQueue", "true".to_owned()),
        (
            "QueueArn",
            format!("arn:aws:sqs:hermod:000000000000:{queue}"),
        ),
        ("ReceiveMessageWaitTimeSeconds", "0".to_owned()),
        ("VisibilityTimeout", visibility.as_secs().to_string()),
    ]);

    let is_known = |name: &str| {
        name == "All" || attributes.contains_key(name) || ABSENT_ATTRIBUTES.contains(&name)
    };
    if let Some(name) = input.attribute_names.iter().find(|name| !is_known(name)) {
        return Err(SqsError::InvalidAttributeName(name.clone()));
    }

    attributes.retain(|name, _| selects(&input.attribute_names, name));
    Ok(json!({"Attributes": attributes}))
}

fn selects(patterns: &[String], name: &str) -> bool {
    patterns.iter().any(|pattern| {
        pattern == "All"
            || pattern == name
            || pattern
                .strip_suffix(".*")
                .is_some_and(|prefix| name.starts_with(prefix))
    })
}

/// Fits a key into SQS's 128 visible ASCII characters, so that different keys stay different.
fn group_id(key: &[u8]) -> String {
    let escaped = percent_encode(key, GROUP_ID_ESCAPES).to_string();
    match escaped.len() {
        0 => KEYLESS_GROUP.to_owned(),
        1..=GROUP_ID_BYTES_MAX => escaped,
        _ => format!("%sha256:{}", hex_encode(&Sha256::digest(key))),
    }
}

fn attribute_digest(attributes: &BTreeMap<&str, &str>) -> String {
    const STRING_VALUE: u8 = 1;
    let add_text = |digest: &mut Md5, text: &str| {
        digest.update((text.len() as u32).to_be_bytes());
        digest.update(text);
    };

    let mut digest = Md5::new();
    for (name, value) in attributes {
        add_text(&mut digest, name);
        add_text(&mut digest, "String");
        digest.update([STRING_VALUE]);
        add_text(&mut digest, value);
    }
    hex_encode(&digest.finalize())
}
