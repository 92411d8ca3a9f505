//! What consumers ask of a queue, whatever their protocol, and its answers.

use std::{num::NonZeroU64, time::Duration};

use hermod_sdk::Text;
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;

use crate::observe::flow::QueueDepth;

/// The longest visibility timeout.
pub const VISIBILITY_MAX: Duration = Duration::from_hours(12);

/// A consumer's request. It is safe to repeat after an unknown outcome.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum QueueRequest {
    /// Takes the first messages of some keys.
    Receive(ReceiveOptions),
    /// Ends or extends attempts.
    Update(Vec<ReceiptUpdate>),
    /// Counts the messages.
    Describe,
    /// Skips all messages.
    Purge,
}

/// How to receive.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct ReceiveOptions {
    /// The most messages to return.
    pub messages: usize,
    /// How long they stay hidden, if not for the queue's own timeout.
    pub visibility: Option<Duration>,
    /// How long to wait for the first.
    pub wait: Duration,
    /// Identifies the receive. Its repetition returns the same messages, unless one has changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attempt: Option<NonZeroU64>,
}

/// What to do with a received message.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ReceiptUpdate {
    /// The receipt that came with it.
    pub receipt: String,
    /// How long it stays hidden from now on. `None` deletes it.
    pub visibility: Option<Duration>,
}

/// The answer to the request of the same name. What it reports is durable (I1).
#[derive(Debug, Serialize, Deserialize)]
pub enum QueueResponse {
    /// The messages, in order for each key.
    Receive(Vec<ReceivedMessage>),
    /// The result of each update.
    Update(Vec<Result<(), ReceiptError>>),
    /// The counts, and the default visibility timeout.
    Describe(QueueDepth, Duration),
    /// No consumer gets the messages that the queue had.
    Purge,
}

/// A message that a consumer holds.
#[derive(Debug, Serialize, Deserialize)]
pub struct ReceivedMessage {
    /// Identifies it in the queue, across attempts.
    pub queue_id: String,
    /// Identifies this attempt.
    pub receipt: String,
    /// Its sequence number in the buffer.
    pub seq: u64,
    /// The message in the sink's format.
    pub body: Text,
    /// Its ordering key.
    pub key: Option<Vec<u8>>,
    /// Its ID, operation and table, by name.
    pub attributes: Vec<(Text, Text)>,
    /// When it entered the buffer.
    pub ingest_ms: i64,
    /// When it was first received.
    pub first_received_ms: i64,
    /// How often it was received, including this time.
    pub receives: u32,
}

/// Why a receipt changes nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ReceiptError {
    /// Another queue or buffer has issued it, or none.
    #[error("the receipt is not from this queue")]
    Foreign,
    /// A later attempt holds the message.
    #[error("the receipt has expired, and the message was received again")]
    Superseded,
    /// There is no visibility timeout to change.
    #[error("the message is deleted, or its visibility timeout has ended")]
    NotInFlight,
}

/// Why a request has no answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum QueueError {
    /// The request may succeed soon, and may have had an effect.
    #[error("the queue's workflow is not running at present, or cannot write to its log")]
    Unavailable,
    /// A user has stopped the workflow.
    #[error("the queue's workflow is stopped")]
    Stopped,
    /// A limit is reached (I9).
    #[error("too many polls are waiting")]
    TooManyPolls,
    /// The sink does not allow it.
    #[error("the queue cannot be purged, because its sink does not have `allow_purge: true`")]
    PurgeNotAllowed,
}

/// Dropping it means [`QueueError::Unavailable`].
pub(super) type QueueReply = oneshot::Sender<Result<QueueResponse, QueueError>>;

pub(super) type QueueCall = (QueueRequest, QueueReply);
