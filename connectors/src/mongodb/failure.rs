//! What the errors of a server mean, and what a person can do about them.

use bson::{RawBsonRef, RawDocument};
use hermod_sdk::{ConnectorError, ErrorKind};

/// How much of the server's own words is kept.
const WORDS_CHARS_MAX: usize = 500;

/// An error that the server has answered with.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Refusal {
    pub(super) code: i32,
    /// The code in one word; empty where the server tells none.
    pub(super) name: String,
    pub(super) words: String,
    /// Whether the server says itself that another try may do.
    pub(super) is_passing: bool,
}

/// Why there is no answer to be used.
#[derive(Debug)]
pub(super) enum Trouble {
    /// The connection is of no use any more; whether the server has done what it was told is not known.
    Broken(ConnectorError),
    /// The server refuses.
    Refused(Refusal),
}

impl Trouble {
    /// Says what it means for whoever was `doing` something.
    pub(super) fn error(self, doing: &str) -> ConnectorError {
        match self {
            Self::Broken(error) => error,
            Self::Refused(refusal) => refusal.error(doing),
        }
    }
}

impl From<ConnectorError> for Trouble {
    fn from(error: ConnectorError) -> Self {
        Self::Broken(error)
    }
}

impl Refusal {
    /// Reads the error of a document, which stands there under the names that all errors have.
    pub(super) fn read(document: &RawDocument) -> Self {
        let text = |name: &str| document.get_str(name).unwrap_or_default();
        let words = text("errmsg");
        let words = match words.char_indices().nth(WORDS_CHARS_MAX) {
            Some((end, _)) => format!("{}…", &words[..end]),
            None => words.to_owned(),
        };
        let labels = document.get_array("errorLabels").ok();
        let mut labels = labels.into_iter().flatten().filter_map(Result::ok);
        let is_passing = labels.any(|label| {
            // Source: the specifications "Retryable Writes" and "Change Streams" of MongoDB's drivers.
            let label = label.as_str().unwrap_or_default();
            matches!(
                label,
                "RetryableWriteError"
                    | "SystemOverloadedError"
                    | "ResumableChangeStreamError"
                    | "TransientTransactionError"
            )
        });
        Self {
            code: number(document, "code").unwrap_or_default() as i32,
            name: text("codeName").to_owned(),
            words,
            is_passing,
        }
    }

    /// Returns whether the server is to blame, and will do what it is told later or elsewhere.
    ///
    /// Source: `src/mongo/base/error_codes.yml` of MongoDB; the first two lines are those of the specification "Retryable Writes".
    pub(super) fn is_passing(&self) -> bool {
        // FerretDB reports a violated unique index as an internal error.
        let is_internal = self.code == 1 && !self.words.contains("constraint");
        self.is_passing
            || is_internal
            || matches!(
                self.code,
                6 | 7 | 89 | 91 | 189 | 262 | 9001 | 10107 | 11600 | 11602 | 13435 | 13436
                    // It has changed hands, or is about to.
                    | 10058 | 133 | 150 | 234
                    // Locks, time and room are short.
                    | 24 | 46 | 50 | 112 | 202 | 225 | 246 | 14031
                    // What is sharded is on its way to another place.
                    | 63 | 13388 | 334 | 249 | 250 | 272 | 319 | 342 | 343 | 406 | 414
                    // Unknown errors, killed operations, and lost connections between servers.
                    | 8 | 11601 | 237 | 279 | 281 | 290 | 317 | 355 | 358 | 384 | 407
                    // Write concerns, conflicting operations, and blocked writes.
                    | 64 | 79 | 100 | 117 | 134 | 175 | 239 | 251 | 267 | 314 | 371 | 412 | 12586 | 12587
                    // Overload and quotas; 16500 is the rate limit of Azure Cosmos DB.
                    | 146 | 261 | 264 | 365 | 402 | 433 | 12501 | 16500
            )
    }

    /// Says what it means for whoever was `doing` something.
    pub(super) fn error(&self, doing: &str) -> ConnectorError {
        let (kind, mend) = match self.code {
            _ if self.is_passing() => (ErrorKind::Unavailable, ""),
            18 | 391 => (
                ErrorKind::Auth,
                "check `user` and `password`, and whether `auth_source` is the database that knows the user",
            ),
            13 | 8000 => (
                ErrorKind::Auth,
                "give the user the right: db.grantRolesToUser(\"USER\", [{role: \"readWrite\", db: \"DATABASE\"}])",
            ),
            59 | 115 | 238 => (
                ErrorKind::Auth,
                "the server does not know this; it must be MongoDB 4.4 or newer",
            ),
            73 => (ErrorKind::Auth, "check `database` and `collection`"),
            _ => (ErrorKind::Rejected, ""),
        };
        let error = ConnectorError::new(kind, format!("{doing} failed: {self}"));
        if mend.is_empty() {
            return error;
        }
        error.with_mend(mend)
    }
}

impl std::fmt::Display for Refusal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self {
            code, name, words, ..
        } = self;
        let words = if words.is_empty() {
            "no reason is given"
        } else {
            words
        };
        if name.is_empty() {
            return write!(f, "{words} (error {code})");
        }
        write!(f, "{words} (error {code}, {name})")
    }
}

/// Returns a number, whichever of the types for numbers it has.
pub(super) fn number(document: &RawDocument, name: &str) -> Option<i64> {
    match document.get(name).ok()?? {
        RawBsonRef::Int32(number) => Some(number.into()),
        RawBsonRef::Int64(number) => Some(number),
        RawBsonRef::Double(number) => Some(number as i64),
        RawBsonRef::Boolean(is) => Some(is.into()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_errors_in_the_data_reject_a_document() {
        let kind = |code| {
            Refusal {
                code,
                ..Refusal::default()
            }
            .error("writing")
            .kind()
        };
        for code in [1, 24, 100, 112, 189, 365, 371, 433, 10107, 11601, 16500] {
            assert_eq!(kind(code), ErrorKind::Unavailable, "{code}");
        }
        for code in [13, 18, 391] {
            assert_eq!(kind(code), ErrorKind::Auth, "{code}");
        }
        for code in [2, 121, 11000] {
            assert_eq!(kind(code), ErrorKind::Rejected, "{code}");
        }
    }
}
