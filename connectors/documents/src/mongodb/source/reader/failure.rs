//! Classifies the server's errors for a reader, which has no message to reject.

use hermod_sdk::{ConnectorError, ErrorKind};

use super::MongodbReader;
use crate::mongodb::{error::MongodbCommandError, source::history::HistoryBreak};

impl MongodbReader {
    /// Returns the error for changes that can no longer be read.
    pub(super) fn gap(&self, cause: HistoryBreak) -> ConnectorError {
        self.gap_because(match cause {
            HistoryBreak::Expired => "are no longer in the oplog, which has limited retention",
            HistoryBreak::Replaced => {
                "cannot be read, because the deployment was restored from a backup, rebuilt or replaced"
            }
        })
    }

    fn gap_because(&self, explanation: &str) -> ConnectorError {
        let name = self.scope.single().unwrap_or(&self.client.database);
        let since = self
            .position
            .time()
            .map_or_else(|| "the stored position".to_owned(), |time| time.to_string());
        ConnectorError::gap(format!(
            "changes to `{name}` since {since} {explanation}. Request a new snapshot, or set \
             `snapshot: when_needed`"
        ))
    }

    pub(super) fn classify(&self, failure: MongodbCommandError) -> ConnectorError {
        let server_error = match failure {
            MongodbCommandError::Connection(error) => return error,
            MongodbCommandError::Server(server_error) => server_error,
        };
        let name = self.scope.single().unwrap_or(&self.client.database);
        let unreadable = |kind, remedy: &str| {
            let message = format!("cannot read changes from `{name}`: {server_error}");
            ConnectorError::new(kind, message).with_remedy(remedy)
        };
        match server_error.code {
            // ChangeStreamHistoryLost, and its predecessor.
            286 | 40_576 => self.gap(HistoryBreak::Expired),
            // ChangeStreamFatalError.
            280 => self.gap_because(&format!("cannot be read: {server_error}")),
            40_573 => unreadable(
                ErrorKind::ACTION_REQUIRED,
                "change streams require a replica set. To convert a standalone server, set \
                 `replSetName` in its configuration and run rs.initiate()",
            ),
            // CommandNotSupportedOnView.
            166 => unreadable(
                ErrorKind::ACTION_REQUIRED,
                "views and time series collections have no change streams",
            ),
            // NoMatchingDocument.
            47 => unreadable(
                ErrorKind::ACTION_REQUIRED,
                "the change was made without `changeStreamPreAndPostImages`, or its images have \
                 expired. Set `images: lookup` until the source is past it",
            ),
            // BSONObjectTooLarge.
            10_334 => unreadable(
                ErrorKind::Corrupt,
                "upgrade to MongoDB 6.0.9, 7.0 or newer, which split large events",
            ),
            13 | 8000 => unreadable(
                ErrorKind::ACTION_REQUIRED,
                "grant the user the `read` role on the database",
            )
            .denied(),
            _ => match server_error.to_connector_error(&format!("reading `{name}`")) {
                error if error.kind() == ErrorKind::Rejected => {
                    ConnectorError::new(ErrorKind::Unavailable, error.report())
                }
                error => error,
            },
        }
    }
}
