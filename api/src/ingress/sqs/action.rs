//! Reads the actions of SQS and their parameters.

use std::{collections::HashSet, ops::RangeInclusive, time::Duration};

use hermod_engine::internal::{QueueRequest, ReceiptUpdate, ReceiveOptions, VISIBILITY_MAX};
use hyper::HeaderMap;
use serde::Deserialize;

use super::error::SqsError;

/// The most messages in a response, and entries in a batch (I9). SQS itself allows ten.
const BATCH_MAX: usize = 500;

const WAIT_SECONDS_MAX: u64 = 20;
const ENTRY_ID_BYTES_MAX: usize = 80;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum SqsAction {
    Receive,
    Delete,
    DeleteBatch,
    ChangeVisibility,
    ChangeVisibilityBatch,
    GetUrl,
    GetAttributes,
}

impl SqsAction {
    pub(super) fn of(headers: &HeaderMap) -> Option<Self> {
        Some(
            match headers
                .get("x-amz-target")?
                .to_str()
                .ok()?
                .strip_prefix("AmazonSQS.")?
            {
                "ReceiveMessage" => Self::Receive,
                "DeleteMessage" => Self::Delete,
                "DeleteMessageBatch" => Self::DeleteBatch,
                "ChangeMessageVisibility" => Self::ChangeVisibility,
                "ChangeMessageVisibilityBatch" => Self::ChangeVisibilityBatch,
                "GetQueueUrl" => Self::GetUrl,
                "GetQueueAttributes" => Self::GetAttributes,
                _ => return None,
            },
        )
    }

    pub(super) fn is_batch(self) -> bool {
        matches!(self, Self::DeleteBatch | Self::ChangeVisibilityBatch)
    }
}

/// The parameters of all actions. As in SQS, unknown ones are ignored.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(super) struct SqsInput {
    queue_name: Option<String>,
    queue_url: Option<String>,
    max_number_of_messages: Option<i64>,
    visibility_timeout: Option<i64>,
    wait_time_seconds: Option<i64>,
    receipt_handle: Option<String>,
    pub(super) entries: Vec<SqsBatchEntry>,
    pub(super) attribute_names: Vec<String>,
    pub(super) message_system_attribute_names: Vec<String>,
    pub(super) message_attribute_names: Vec<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct SqsBatchEntry {
    pub(super) id: String,
    receipt_handle: String,
    visibility_timeout: Option<i64>,
}

impl SqsInput {
    pub(super) fn parse(body: &[u8]) -> Result<Self, SqsError> {
        serde_json::from_slice(body).map_err(|error| {
            SqsError::InvalidParameterValue(format!("the body is invalid: {error}"))
        })
    }

    /// Returns the name of the queue. Only the end of its URL counts, so that any node takes it.
    pub(super) fn queue(&self, action: SqsAction) -> Result<&str, SqsError> {
        if action == SqsAction::GetUrl {
            return self
                .queue_name
                .as_deref()
                .ok_or(SqsError::MissingParameter("QueueName"));
        }

        self.queue_url
            .as_deref()
            .and_then(|url| url.rsplit('/').find(|segment| !segment.is_empty()))
            .ok_or(SqsError::MissingParameter("QueueUrl"))
    }

    /// Returns `None` if the action does not concern the queue's messages.
    pub(super) fn request(&self, action: SqsAction) -> Result<Option<QueueRequest>, SqsError> {
        Ok(Some(match action {
            SqsAction::GetUrl => return Ok(None),
            SqsAction::GetAttributes => QueueRequest::Describe,
            SqsAction::Receive => QueueRequest::Receive(ReceiveOptions {
                messages: within(
                    "MaxNumberOfMessages",
                    self.max_number_of_messages.unwrap_or(1),
                    1..=BATCH_MAX as u64,
                )? as usize,
                visibility: self.visibility_timeout.map(visibility).transpose()?,
                wait: Duration::from_secs(within(
                    "WaitTimeSeconds",
                    self.wait_time_seconds.unwrap_or(0),
                    0..=WAIT_SECONDS_MAX,
                )?),
            }),
            SqsAction::Delete | SqsAction::ChangeVisibility => {
                let receipt = self
                    .receipt_handle
                    .as_deref()
                    .ok_or(SqsError::MissingParameter("ReceiptHandle"))?;
                QueueRequest::Update(vec![update(action, receipt, self.visibility_timeout)?])
            }
            SqsAction::DeleteBatch | SqsAction::ChangeVisibilityBatch => {
                self.check_entries()?;
                QueueRequest::Update(
                    self.entries
                        .iter()
                        .map(|entry| {
                            update(action, &entry.receipt_handle, entry.visibility_timeout)
                        })
                        .collect::<Result<_, _>>()?,
                )
            }
        }))
    }

    fn check_entries(&self) -> Result<(), SqsError> {
        if self.entries.is_empty() {
            return Err(SqsError::EmptyBatch);
        }
        if self.entries.len() > BATCH_MAX {
            return Err(SqsError::TooManyEntries(BATCH_MAX));
        }

        let mut ids = HashSet::new();
        for SqsBatchEntry { id, .. } in &self.entries {
            if !(1..=ENTRY_ID_BYTES_MAX).contains(&id.len())
                || !id
                    .chars()
                    .all(|c| c.is_ascii_alphanumeric() || "-_".contains(c))
            {
                return Err(SqsError::InvalidEntryId);
            }
            if !ids.insert(id) {
                return Err(SqsError::RepeatedEntryId);
            }
        }
        Ok(())
    }
}

fn update(
    action: SqsAction,
    receipt: &str,
    seconds: Option<i64>,
) -> Result<ReceiptUpdate, SqsError> {
    Ok(ReceiptUpdate {
        receipt: receipt.to_owned(),
        visibility: match action {
            SqsAction::Delete | SqsAction::DeleteBatch => None,
            _ => Some(visibility(
                seconds.ok_or(SqsError::MissingParameter("VisibilityTimeout"))?,
            )?),
        },
    })
}

fn visibility(seconds: i64) -> Result<Duration, SqsError> {
    within("VisibilityTimeout", seconds, 0..=VISIBILITY_MAX.as_secs()).map(Duration::from_secs)
}

fn within(name: &str, value: i64, range: RangeInclusive<u64>) -> Result<u64, SqsError> {
    u64::try_from(value)
        .ok()
        .filter(|value| range.contains(value))
        .ok_or_else(|| {
            SqsError::InvalidParameterValue(format!(
                "`{name}` must be between {} and {}",
                range.start(),
                range.end()
            ))
        })
}
