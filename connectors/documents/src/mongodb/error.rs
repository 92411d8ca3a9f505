//! Classifies server errors and adds hints for fixing them.

use bson::{RawBsonRef, RawDocument};
use hermod_sdk::{ConnectorError, ErrorKind};

/// Maximum length of the server's error message to keep.
const MESSAGE_CHARS_MAX: usize = 500;

const LOGIN_HINT: &str = "check `user` and `password`, and that `auth_source` is the database in \
                          which the user is defined";

/// An error returned by the server.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct MongodbServerError {
    pub(crate) code: i32,
    /// The code's symbolic name; empty if the server does not send one.
    pub(crate) name: String,
    pub(crate) message: String,
    /// Whether the server labeled the error as retryable.
    pub(crate) has_retryable_label: bool,
}

/// The reason a command did not return a usable response.
#[derive(Debug)]
pub(crate) enum MongodbCommandError {
    /// The connection is unusable, and it is unknown whether the server ran the command.
    Connection(ConnectorError),
    /// The server returned an error.
    Server(MongodbServerError),
}

impl MongodbCommandError {
    /// Converts the error. `action` describes the operation that failed.
    pub(crate) fn into_connector_error(self, action: &str) -> ConnectorError {
        match self {
            Self::Connection(error) => error,
            Self::Server(server_error) => server_error.to_connector_error(action),
        }
    }
}

impl From<ConnectorError> for MongodbCommandError {
    fn from(error: ConnectorError) -> Self {
        Self::Connection(error)
    }
}

impl MongodbServerError {
    pub(crate) fn new<'a>(
        code: i32,
        name: &str,
        message: &str,
        mut labels: impl Iterator<Item = &'a str>,
    ) -> Self {
        let message = match message.char_indices().nth(MESSAGE_CHARS_MAX) {
            Some((end, _)) => format!("{}…", &message[..end]),
            None => message.to_owned(),
        };
        // Source: the MongoDB driver specifications "Retryable Writes" and "Change Streams".
        let has_retryable_label = labels.any(|label| {
            matches!(
                label,
                "RetryableWriteError"
                    | "SystemOverloadedError"
                    | "ResumableChangeStreamError"
                    | "TransientTransactionError"
            )
        });
        Self {
            code,
            name: name.to_owned(),
            message,
            has_retryable_label,
        }
    }

    /// Parses a write error or a write concern error.
    pub(crate) fn from_document(document: &RawDocument) -> Self {
        let text = |name: &str| document.get_str(name).unwrap_or_default();
        let code = get_number(document, "code").unwrap_or_default() as i32;
        Self::new(code, text("codeName"), text("errmsg"), std::iter::empty())
    }

    /// Returns whether the error is a transient server condition, so that a retry may succeed later
    /// or on another member.
    ///
    /// Source: MongoDB's `src/mongo/base/error_codes.yml`; the first two lines are the codes from
    /// the "Retryable Writes" specification.
    pub(crate) fn is_transient(&self) -> bool {
        self.has_retryable_label
            || matches!(
                self.code,
                6 | 7 | 89 | 91 | 189 | 262 | 9001 | 10107 | 11600 | 11602 | 13435 | 13436
                    // The primary has changed or is about to.
                    | 10058 | 133 | 150 | 234
                    // Lock contention, timeouts and lack of disk space.
                    | 24 | 46 | 50 | 112 | 202 | 225 | 246 | 14031
                    // Sharded data is being migrated.
                    | 63 | 13388 | 334 | 249 | 250 | 272 | 319 | 342 | 343 | 406 | 414
                    // Internal errors, killed operations, and lost connections between servers.
                    | 1 | 8 | 11601 | 237 | 279 | 281 | 290 | 317 | 355 | 358 | 384 | 407
                    // Write concerns, conflicting operations, and blocked writes.
                    | 64 | 79 | 100 | 117 | 134 | 175 | 239 | 251 | 267 | 314 | 371 | 412 | 12586 | 12587
                    // Overload and quotas; 16500 is the rate limit of Azure Cosmos DB.
                    | 146 | 261 | 264 | 365 | 402 | 433 | 12501 | 16500
            )
    }

    /// Converts the error. `action` describes the operation that failed.
    pub(crate) fn to_connector_error(&self, action: &str) -> ConnectorError {
        let (kind, hint) = match self.code {
            _ if self.is_transient() => (ErrorKind::Unavailable, ""),
            18 | 391 => (ErrorKind::ACTION_REQUIRED, LOGIN_HINT),
            13 | 8000 => (
                ErrorKind::ACTION_REQUIRED,
                "grant the user the required role: db.grantRolesToUser(\"USER\", [{role: \
                 \"readWrite\", db: \"DATABASE\"}])",
            ),
            59 | 115 | 238 => (
                ErrorKind::ACTION_REQUIRED,
                "the server does not support this command. Use MongoDB 4.4 or newer",
            ),
            73 => (
                ErrorKind::ACTION_REQUIRED,
                "check `database` and `collection`",
            ),
            _ => (ErrorKind::Rejected, ""),
        };
        let error = ConnectorError::new(kind, format!("{action} failed: {self}"))
            .denied_if(matches!(self.code, 13 | 18 | 391 | 8000));
        if hint.is_empty() {
            return error;
        }
        error.with_remedy(hint)
    }
}

impl std::fmt::Display for MongodbServerError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self {
            code,
            name,
            message,
            ..
        } = self;
        let message = if message.is_empty() {
            "no reason given"
        } else {
            message
        };
        if name.is_empty() {
            return write!(f, "{message} (error {code})");
        }
        write!(f, "{message} (error {code}, {name})")
    }
}

/// Returns the error for a rejected login.
pub(crate) fn authentication_error(login: &str, reason: &str) -> ConnectorError {
    let message = format!("authentication failed for {login}: {reason}");
    ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
        .denied()
        .with_remedy(LOGIN_HINT)
}

/// Returns the first write error of a response, with the number of writes before it.
///
/// # Errors
/// Fails if the writes were applied but could be lost with the primary. Only a retry confirms them.
pub(crate) fn first_write_error(
    response: &RawDocument,
    action: &str,
) -> Result<Option<(usize, MongodbServerError)>, ConnectorError> {
    if let Ok(concern) = response.get_document("writeConcernError") {
        let message = format!(
            "{action}: the replica set did not acknowledge the write: {}",
            MongodbServerError::from_document(concern)
        );
        return Err(ConnectorError::new(ErrorKind::Unavailable, message));
    }
    let errors = response.get_array("writeErrors").ok();
    let mut errors = errors.into_iter().flatten().filter_map(Result::ok);
    Ok(errors.find_map(RawBsonRef::as_document).map(|error| {
        let written = get_number(error, "index").and_then(|index| usize::try_from(index).ok());
        let error = MongodbServerError::from_document(error);
        (written.unwrap_or_default(), error)
    }))
}

/// Returns a field as an integer, whichever numeric BSON type it has.
pub(crate) fn get_number(document: &RawDocument, name: &str) -> Option<i64> {
    match document.get(name).ok()?? {
        RawBsonRef::Int32(number) => Some(number.into()),
        RawBsonRef::Int64(number) => Some(number),
        RawBsonRef::Double(number) => Some(number as i64),
        RawBsonRef::Boolean(flag) => Some(flag.into()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_data_errors_reject_a_document() {
        let kind = |code| {
            MongodbServerError {
                code,
                ..MongodbServerError::default()
            }
            .to_connector_error("writing")
            .kind()
        };
        for code in [1, 24, 100, 112, 189, 365, 371, 433, 10107, 11601, 16500] {
            assert_eq!(kind(code), ErrorKind::Unavailable, "{code}");
        }
        for code in [13, 18, 391] {
            assert_eq!(kind(code), ErrorKind::ACTION_REQUIRED, "{code}");
        }
        for code in [2, 121, 11000] {
            assert_eq!(kind(code), ErrorKind::Rejected, "{code}");
        }
    }
}
