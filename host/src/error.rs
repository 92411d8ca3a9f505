//! Command errors and exit statuses, as shown to the user.

mod passwords;

use std::{borrow::Cow, fmt, process::ExitCode};

use hermod_api::ErrorCode;
use serde_json::{Value, json};

pub use passwords::hide_passwords;

/// The exit status of the process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProcessExit {
    /// 0: success.
    Success,
    /// 1: a runtime failure.
    Failed,
    /// 2: invalid input or configuration.
    InvalidInput,
    /// 3: a verification found differences.
    Different,
    /// 4: a verification could not compare every table.
    Inconclusive,
    /// 128 plus the signal number: shutdown was forced by a second signal.
    Forced(u8),
}

impl ProcessExit {
    /// Returns `Success` if the condition holds, and otherwise `Failed`.
    pub fn success_if(condition: bool) -> Self {
        if condition {
            Self::Success
        } else {
            Self::Failed
        }
    }

    pub(crate) fn code(self) -> u8 {
        match self {
            Self::Success => 0,
            Self::Failed => 1,
            Self::InvalidInput => 2,
            Self::Different => 3,
            Self::Inconclusive => 4,
            Self::Forced(signal) => 128 + signal,
        }
    }
}

impl From<ProcessExit> for ExitCode {
    fn from(exit: ProcessExit) -> Self {
        exit.code().into()
    }
}

/// One item of an error report, in human-readable and machine-readable form.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ErrorDetail {
    /// A one-line description.
    pub text: String,
    /// The same as a JSON object. `pointer` holds the location, if there is one.
    pub value: Value,
}

impl ErrorDetail {
    /// Creates a detail for the value at a JSON pointer.
    pub fn at(pointer: impl Into<String>, text: impl Into<String>) -> Self {
        let (pointer, text) = (pointer.into(), text.into());
        let value = json!({"pointer": pointer, "message": text});
        Self { text, value }
    }
}

impl fmt::Display for ErrorDetail {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// The error that a command fails with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommandError {
    /// The error code.
    pub code: ErrorCode,
    /// A one-line description.
    pub message: String,
    /// Further details, one line each.
    pub details: Vec<ErrorDetail>,
    /// A hint that overrides the code's default one.
    pub hint: Option<Cow<'static, str>>,
    /// The facts that a server sent with its error.
    pub fields: Box<Value>,
    /// Whether the error has already been logged.
    pub logged: bool,
}

impl CommandError {
    /// Creates an error.
    pub fn new(code: ErrorCode, message: impl fmt::Display) -> Self {
        Self {
            code,
            message: message.to_string(),
            details: Vec::new(),
            hint: None,
            fields: Box::default(),
            logged: false,
        }
    }

    /// Sets the detail lines.
    #[must_use]
    pub fn with_details(mut self, details: Vec<ErrorDetail>) -> Self {
        self.details = details;
        self
    }

    /// Overrides the code's default hint.
    #[must_use]
    pub fn with_hint(mut self, hint: impl Into<Cow<'static, str>>) -> Self {
        self.hint = Some(hint.into());
        self
    }

    /// Returns the hint that suggests a fix.
    pub fn hint(&self) -> &str {
        self.hint.as_deref().unwrap_or_else(|| self.code.hint())
    }

    /// Returns the exit status for this error.
    pub fn exit(&self) -> ProcessExit {
        match self.code {
            ErrorCode::Configuration
            | ErrorCode::Document
            | ErrorCode::DirectoryLocked
            | ErrorCode::DirectoryNewer
            | ErrorCode::DirectoryUnusable
            | ErrorCode::PortInUse
            | ErrorCode::AddressUnusable
            | ErrorCode::Mode
            | ErrorCode::NoSuchWorkflow
            | ErrorCode::PathTaken
            | ErrorCode::StoreMismatch
            | ErrorCode::Invalid
            | ErrorCode::Malformed
            | ErrorCode::NoSuchObject => ProcessExit::InvalidInput,
            _ => ProcessExit::Failed,
        }
    }
}

impl fmt::Display for CommandError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "error {}: {}", self.code.text(), self.message)?;
        for line in &self.details {
            write!(f, "\n  {line}")?;
        }
        write!(f, "\n  hint: {}", self.hint())?;
        write!(f, "\n  more: hermod explain {}", self.code.text())
    }
}

impl std::error::Error for CommandError {}
