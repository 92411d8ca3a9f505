//! The errors of SQS, with the codes and statuses of its service model.

use hermod_engine::internal::{QueueError, ReceiptError};
use hyper::StatusCode;

#[derive(Clone, Debug, thiserror::Error)]
pub(super) enum SqsError {
    #[error(
        "sign the request with SigV4 and the queue's secret, or send the secret as a bearer token"
    )]
    InvalidSecurity,
    #[error("the secret is wrong, or a proxy has changed a signed header such as `Host`")]
    SignatureDoesNotMatch,
    #[error("the signature's time is more than 15 minutes from the server's")]
    RequestExpired,
    #[error("no queue has this name and this secret")]
    QueueDoesNotExist,
    #[error(
        "Hermod supports ReceiveMessage, DeleteMessage, ChangeMessageVisibility, their batch forms, GetQueueUrl, GetQueueAttributes, ListQueues and PurgeQueue, in the JSON protocol"
    )]
    UnsupportedOperation,
    #[error("the request must contain `{0}`")]
    MissingParameter(&'static str),
    #[error("{0}")]
    InvalidParameterValue(String),
    #[error("a queue has no attribute `{0}`")]
    InvalidAttributeName(String),
    #[error("the batch has no entries")]
    EmptyBatch,
    #[error("a batch may have {0} entries")]
    TooManyEntries(usize),
    #[error("the ID of an entry must have 1 to 80 letters, digits, hyphens or underscores")]
    InvalidEntryId,
    #[error("two entries have the same ID")]
    RepeatedEntryId,
    #[error(transparent)]
    Receipt(#[from] ReceiptError),
    #[error(transparent)]
    Queue(#[from] QueueError),
}

pub(super) struct SqsErrorCode {
    pub(super) status: StatusCode,
    pub(super) name: &'static str,
    /// The name in the older query protocol, which clients still report.
    pub(super) query_name: String,
}

impl SqsError {
    /// Returns whether the caller is not allowed to do what it asked for.
    pub(super) fn is_refusal(&self) -> bool {
        matches!(
            self,
            Self::InvalidSecurity
                | Self::SignatureDoesNotMatch
                | Self::RequestExpired
                | Self::QueueDoesNotExist
                | Self::Queue(QueueError::PurgeNotAllowed)
        )
    }

    pub(super) fn code(&self) -> SqsErrorCode {
        let plain = |status: StatusCode, name: &'static str| SqsErrorCode {
            status,
            name,
            query_name: name.to_owned(),
        };
        let prefixed = |name: &'static str| SqsErrorCode {
            status: StatusCode::BAD_REQUEST,
            name,
            query_name: format!("AWS.SimpleQueueService.{name}"),
        };

        match self {
            Self::InvalidSecurity => plain(StatusCode::FORBIDDEN, "InvalidSecurity"),
            Self::SignatureDoesNotMatch => plain(StatusCode::FORBIDDEN, "SignatureDoesNotMatch"),
            Self::RequestExpired => plain(StatusCode::FORBIDDEN, "RequestExpired"),
            Self::QueueDoesNotExist => SqsErrorCode {
                name: "QueueDoesNotExist",
                ..prefixed("NonExistentQueue")
            },
            Self::UnsupportedOperation => prefixed("UnsupportedOperation"),
            Self::MissingParameter(_) => plain(StatusCode::BAD_REQUEST, "MissingParameter"),
            Self::InvalidParameterValue(_) => {
                plain(StatusCode::BAD_REQUEST, "InvalidParameterValue")
            }
            Self::InvalidAttributeName(_) => plain(StatusCode::BAD_REQUEST, "InvalidAttributeName"),
            Self::EmptyBatch => prefixed("EmptyBatchRequest"),
            Self::TooManyEntries(_) => prefixed("TooManyEntriesInBatchRequest"),
            Self::InvalidEntryId => prefixed("InvalidBatchEntryId"),
            Self::RepeatedEntryId => prefixed("BatchEntryIdsNotDistinct"),
            Self::Receipt(ReceiptError::NotInFlight) => prefixed("MessageNotInflight"),
            Self::Receipt(_) => plain(StatusCode::NOT_FOUND, "ReceiptHandleIsInvalid"),
            Self::Queue(QueueError::TooManyPolls) => {
                plain(StatusCode::FORBIDDEN, "RequestThrottled")
            }
            Self::Queue(QueueError::PurgeNotAllowed) => SqsErrorCode {
                name: "AccessDeniedException",
                ..plain(StatusCode::FORBIDDEN, "AccessDenied")
            },
            Self::Queue(_) => plain(StatusCode::SERVICE_UNAVAILABLE, "ServiceUnavailable"),
        }
    }
}
