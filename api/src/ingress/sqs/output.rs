//! Writes the results of SQS's actions.

use std::{collections::BTreeMap, time::Duration};

use hermod_engine::{QueueDepth, internal::ReceivedMessage};
use md5::{Digest, Md5};
use percent_encoding::{AsciiSet, CONTROLS, percent_encode};
use serde::Serialize;
use serde_json::json;
use sha2::Sha256;

use super::{ACCOUNT, action::SqsInput, error::SqsError};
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

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct ReceiveOutput<'a> {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    messages: Vec<SqsMessage<'a>>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct SqsMessage<'a> {
    message_id: &'a str,
    receipt_handle: &'a str,
    body: &'a str,
    #[serde(rename = "MD5OfBody")]
    body_digest: String,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    attributes: BTreeMap<&'static str, String>,
    #[serde(
        rename = "MD5OfMessageAttributes",
        skip_serializing_if = "Option::is_none"
    )]
    attribute_digest: Option<String>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    message_attributes: BTreeMap<&'a str, TextAttribute<'a>>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct TextAttribute<'a> {
    data_type: &'static str,
    string_value: &'a str,
}

#[derive(Default, Serialize)]
#[serde(rename_all = "PascalCase")]
struct BatchOutput<'a> {
    successful: Vec<SuccessfulEntry<'a>>,
    failed: Vec<FailedEntry<'a>>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct SuccessfulEntry<'a> {
    id: &'a str,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct FailedEntry<'a> {
    id: &'a str,
    sender_fault: bool,
    code: String,
    message: String,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct ListOutput {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    queue_urls: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    next_token: Option<String>,
}

type SystemAttribute = (&'static str, fn(&ReceivedMessage) -> String);

const SYSTEM_ATTRIBUTES: [SystemAttribute; 6] = [
    ("ApproximateFirstReceiveTimestamp", |it| {
        it.first_received_ms.to_string()
    }),
    ("ApproximateReceiveCount", |it| it.receives.to_string()),
    ("MessageDeduplicationId", |it| it.queue_id.clone()),
    ("MessageGroupId", |it| {
        group_id(it.key.as_deref().unwrap_or_default())
    }),
    ("SentTimestamp", |it| it.ingest_ms.to_string()),
    ("SequenceNumber", |it| it.seq.to_string()),
];

pub(super) fn encode(output: &impl Serialize) -> Vec<u8> {
    encode_with_capacity(output, 256)
}

fn encode_with_capacity(output: &impl Serialize, bytes: usize) -> Vec<u8> {
    let mut body = Vec::with_capacity(bytes);
    serde_json::to_writer(&mut body, output).expect("all keys are text");
    body
}

pub(super) fn messages(messages: &[ReceivedMessage], input: &SqsInput) -> Vec<u8> {
    let bytes: usize = messages
        .iter()
        .map(|one| one.body.len() * 5 / 4 + 512)
        .sum();
    let messages = messages.iter().map(|one| message(one, input)).collect();
    encode_with_capacity(&ReceiveOutput { messages }, bytes)
}

fn message<'a>(message: &'a ReceivedMessage, input: &SqsInput) -> SqsMessage<'a> {
    let attributes = SYSTEM_ATTRIBUTES
        .into_iter()
        .filter(|(name, _)| {
            selects(&input.attribute_names, name)
                || selects(&input.message_system_attribute_names, name)
        })
        .map(|(name, value_of)| (name, value_of(message)));
    let own: BTreeMap<&str, TextAttribute<'_>> = (message.attributes.iter())
        .filter(|(name, _)| selects(&input.message_attribute_names, name))
        .map(|(name, value)| {
            (
                &**name,
                TextAttribute {
                    data_type: "String",
                    string_value: value,
                },
            )
        })
        .collect();

    SqsMessage {
        message_id: &message.queue_id,
        receipt_handle: &message.receipt,
        body: &message.body,
        body_digest: hex_encode(&Md5::digest(message.body.as_bytes())),
        attributes: attributes.collect(),
        attribute_digest: (!own.is_empty()).then(|| attribute_digest(&own)),
        message_attributes: own,
    }
}

pub(super) fn batch(
    results: impl Iterator<Item = Result<(), SqsError>>,
    input: &SqsInput,
) -> Vec<u8> {
    let mut output = BatchOutput::default();
    for (entry, result) in input.entries.iter().zip(results) {
        let id = &entry.id;
        match result {
            Ok(()) => output.successful.push(SuccessfulEntry { id }),
            Err(error) => output.failed.push(FailedEntry {
                id,
                sender_fault: true,
                code: error.code().query_name,
                message: error.to_string(),
            }),
        }
    }
    encode(&output)
}

pub(super) fn queues(queue_urls: Vec<String>, next_token: Option<String>) -> Vec<u8> {
    encode(&ListOutput {
        queue_urls,
        next_token,
    })
}

pub(super) fn attributes(
    queue: &str,
    depth: QueueDepth,
    visibility: Duration,
    input: &SqsInput,
) -> Result<Vec<u8>, SqsError> {
    let mut attributes = BTreeMap::from([
        ("ApproximateNumberOfMessages", depth.waiting.to_string()),
        ("ApproximateNumberOfMessagesDelayed", "0".to_owned()),
        (
            "ApproximateNumberOfMessagesNotVisible",
            depth.in_flight.to_string(),
        ),
        ("DelaySeconds", "0".to_owned()),
        ("FifoQueue", "true".to_owned()),
        ("QueueArn", format!("arn:aws:sqs:hermod:{ACCOUNT}:{queue}")),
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
    Ok(encode(&json!({"Attributes": attributes})))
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

fn attribute_digest(attributes: &BTreeMap<&str, TextAttribute<'_>>) -> String {
    const STRING_VALUE: u8 = 1;
    let add_text = |digest: &mut Md5, text: &str| {
        digest.update((text.len() as u32).to_be_bytes());
        digest.update(text);
    };

    let mut digest = Md5::new();
    for (name, value) in attributes {
        add_text(&mut digest, name);
        add_text(&mut digest, value.data_type);
        digest.update([STRING_VALUE]);
        add_text(&mut digest, value.string_value);
    }
    hex_encode(&digest.finalize())
}
