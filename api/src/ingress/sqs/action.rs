//! Reads the actions of SQS and their parameters.

use std::{collections::HashSet, num::NonZeroU64, ops::RangeInclusive, time::Duration};

use hermod_engine::internal::{ReceiptUpdate, ReceiveOptions, VISIBILITY_MAX};
use hermod_sdk::fingerprint;
use hyper::HeaderMap;
use serde::Deserialize;

use super::error::SqsError;

/// The most messages in a response, and entries in a batch (I9). SQS itself allows ten.
const BATCH_MAX: usize = 500;

const PAGE_MAX: u64 = 1_000;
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
    List,
    Purge,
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
                "ListQueues" => Self::List,
                "PurgeQueue" => Self::Purge,
                _ => return None,
            },
        )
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
    receive_request_attempt_id: Option<String>,
    receipt_handle: Option<String>,
    queue_name_prefix: Option<String>,
    max_results: Option<i64>,
    next_token: Option<String>,
    pub(super) entries: Vec<SqsBatchEntry>,
    pub(super) attribute_names: Vec<String>,
    pub(super) message_system_attribute_names: Vec<String>,
    pub(super) message_attribute_names: Vec<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct SqsBatchEntry {
    pub(super) id: String,
    receipt_handle: Option<String>,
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

    pub(super) fn receive_options(&self) -> Result<ReceiveOptions, SqsError> {
        let messages = self.max_number_of_messages.unwrap_or(1);
        let wait = self.wait_time_seconds.unwrap_or(0);
        // Without an ID from the client, this node still needs one, because it may repeat the receive.
        let attempt = match self.receive_request_attempt_id.as_deref() {
            None | Some("") => rand::random(),
            Some(id) => fingerprint(id.as_bytes()),
        };

        Ok(ReceiveOptions {
            messages: within("MaxNumberOfMessages", messages, 1..=BATCH_MAX as u64)? as usize,
            visibility: self.visibility_timeout.map(visibility).transpose()?,
            wait: Duration::from_secs(within("WaitTimeSeconds", wait, 0..=WAIT_SECONDS_MAX)?),
            attempt: NonZeroU64::new(attempt),
        })
    }

    pub(super) fn update(&self, action: SqsAction) -> Result<ReceiptUpdate, SqsError> {
        update(
            action,
            self.receipt_handle.as_deref(),
            self.visibility_timeout,
        )
    }

    /// Returns what each entry of a batch asks for, or what is wrong with it.
    pub(super) fn updates(
        &self,
        action: SqsAction,
    ) -> Result<Vec<Result<ReceiptUpdate, SqsError>>, SqsError> {
        self.check_entries()?;
        Ok((self.entries.iter())
            .map(|entry| {
                update(
                    action,
                    entry.receipt_handle.as_deref(),
                    entry.visibility_timeout,
                )
            })
            .collect())
    }

    /// Keeps those of some sorted names that `ListQueues` asks for. Returns the token for the rest.
    pub(super) fn select_page(&self, names: &mut Vec<String>) -> Result<Option<String>, SqsError> {
        let prefix = self.queue_name_prefix.as_deref().unwrap_or_default();
        names.retain(|name| name.starts_with(prefix) && Some(name) >= self.next_token.as_ref());

        let Some(count) = self.max_results else {
            return Ok(None);
        };
        let count = within("MaxResults", count, 1..=PAGE_MAX)? as usize;
        Ok(names.drain(count.min(names.len())..).next())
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
    receipt: Option<&str>,
    seconds: Option<i64>,
) -> Result<ReceiptUpdate, SqsError> {
    Ok(ReceiptUpdate {
        receipt: receipt
            .ok_or(SqsError::MissingParameter("ReceiptHandle"))?
            .to_owned(),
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
