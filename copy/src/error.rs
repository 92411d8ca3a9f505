//! The errors of `hermod copy`.

use std::{borrow::Cow, fmt::Display};

use hermod_api::ErrorCode;
use hermod_host::error::{CommandError, ErrorDetail};
use hermod_sdk::ConnectorError;

/// What to do about a target table that has somebody else's rows.
pub(crate) const FOREIGN_ROWS_HINT: &str = "rename or empty that table and run the command again, \
    or add `--replace` to delete the rows of all target tables and start over";

/// The command cannot be carried out as given, and has changed nothing.
pub(crate) fn refused(message: impl Display, hint: impl Into<Cow<'static, str>>) -> CommandError {
    CommandError::new(ErrorCode::Configuration, message).with_hint(hint)
}

/// The copy failed, or is incomplete.
pub(crate) fn failed(message: impl Display) -> CommandError {
    CommandError::new(ErrorCode::WorkflowFailed, message).with_hint(
        "fix the cause and run the command again. Set a connector's option with \
         `--from-option KEY=VALUE` or `--to-option KEY=VALUE`",
    )
}

pub(crate) fn details(lines: impl IntoIterator<Item = String>) -> Vec<ErrorDetail> {
    lines
        .into_iter()
        .map(|line| ErrorDetail::at("", line))
        .collect()
}

/// Attributes a connector's error to one side of the copy.
pub(crate) trait ConnectorResult<T> {
    fn at_source(self) -> Result<T, CommandError>;
    fn at_target(self) -> Result<T, CommandError>;
}

impl<T> ConnectorResult<T> for Result<T, ConnectorError> {
    fn at_source(self) -> Result<T, CommandError> {
        self.map_err(|error| failed(format!("source: {}", error.report())))
    }

    fn at_target(self) -> Result<T, CommandError> {
        self.map_err(|error| failed(format!("target: {}", error.report())))
    }
}
