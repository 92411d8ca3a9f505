//! What goes wrong between us and a server, and what is to be done about it.

use std::{io, time::Duration};

use hermod_sdk::{ConnectorError, ErrorKind};

/// A failure of one session.
#[derive(Debug, thiserror::Error)]
pub(super) enum Failure {
    /// The connection broke.
    #[error("the connection to `{server}` broke")]
    Broken {
        server: String,
        #[source]
        source: io::Error,
    },
    /// The server refuses what was asked.
    #[error("`{server}` answers: {text} (error {code})")]
    Refused {
        server: String,
        code: u16,
        /// The error's SQLSTATE, whose first two signs are its class.
        state: [u8; 5],
        text: String,
    },
    /// The server said something that is no answer.
    #[error("`{server}` sent {what}")]
    Unreadable { server: String, what: &'static str },
    /// Nothing came.
    #[error("`{server}` did not answer within {} s", limit.as_secs_f32())]
    Late { server: String, limit: Duration },
    /// What is configured does not let us in.
    #[error("{0}")]
    Login(String),
}

impl Failure {
    /// Returns the number of the server's error.
    pub(super) fn code(&self) -> Option<u16> {
        match self {
            Self::Refused { code, .. } => Some(*code),
            _ => None,
        }
    }

    /// Source: MySQL 8.4 and MariaDB 10.11, lists of server errors.
    fn kind(&self) -> ErrorKind {
        let code = match self {
            Self::Refused { code, .. } => *code,
            Self::Login(_) => return ErrorKind::Auth,
            Self::Broken { source, .. } => return crate::connection::proxy::failure_kind(source),
            Self::Late { .. } | Self::Unreadable { .. } => {
                return ErrorKind::Unavailable;
            }
        };
        match code {
            // Too many connections, in all or of this account.
            1040 | 1203 | 1226 => ErrorKind::Throttled,
            // Wrong user, password, right, database or host; a password that has expired.
            1044 | 1045 | 1049 | 1129 | 1130 | 1142 | 1143 | 1227 | 1698 | 1820 | 1862 | 3118
            | 4151 => ErrorKind::Auth,
            // A statement of ours that the server cannot read.
            1064 => ErrorKind::Internal,
            _ => ErrorKind::Unavailable,
        }
    }
}

impl From<Failure> for ConnectorError {
    fn from(failure: Failure) -> Self {
        Self::new(failure.kind(), failure.to_string()).with_source(failure)
    }
}
