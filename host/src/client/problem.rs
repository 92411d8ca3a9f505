//! Converts API error responses to user-facing failures.

use std::error::Error;

use hermod_api::{ErrorCode, platform::DocumentDiagnostic};
use hermod_model::{decode::decode, resources::ProblemDetails};
use reqwest::{
    StatusCode,
    header::{HeaderMap, RETRY_AFTER},
};
use serde_json::{Value, json};

use super::ServerAddress;
use crate::{
    bundle::{FileFinding, FileFindingSeverity, ParsedDocument},
    error::{CommandError, ErrorDetail},
};

/// The location of a request body within a file.
#[derive(Clone)]
pub struct RequestBodyOrigin<'a> {
    /// The file.
    document: &'a ParsedDocument,
    /// JSON pointer to the request body within the file.
    pointer: String,
    /// The pointer prefix under which the request wraps the file's document.
    wrapper: &'static str,
}

impl<'a> RequestBodyOrigin<'a> {
    /// Creates an origin for a body that is the value at a pointer in the file.
    pub fn at(document: &'a ParsedDocument, pointer: impl Into<String>) -> Self {
        Self {
            document,
            pointer: pointer.into(),
            wrapper: "",
        }
    }

    /// Records that the request wraps the file's document in an object, for example under
    /// `/workflow`.
    #[must_use]
    pub fn wrapped_in(mut self, wrapper: &'static str) -> Self {
        self.wrapper = wrapper;
        self
    }

    /// Maps a problem to its location in the file.
    pub fn finding(&self, problem: &DocumentDiagnostic) -> FileFinding {
        let pointer = problem.pointer.strip_prefix(self.wrapper);
        let pointer = pointer.unwrap_or(&problem.pointer);
        let severity = FileFindingSeverity::new(problem.warning);
        let pointer = format!("{}{pointer}", self.pointer);
        self.document
            .finding_at(severity, &pointer, &problem.message)
    }
}

/// An error response from the server.
pub(super) struct ServerErrorResponse<'a> {
    pub(super) server: &'a ServerAddress,
    pub(super) status: StatusCode,
    pub(super) headers: &'a HeaderMap,
    pub(super) body: Value,
}

impl ServerErrorResponse<'_> {
    /// Converts the response to a failure with the server's code, message and details.
    pub(super) fn into_failure(self, origin: Option<&RequestBodyOrigin<'_>>) -> CommandError {
        // Queues answer in the protocol of SQS.
        if let Some(message) = self.body["message"].as_str()
            && self.body["__type"].is_string()
        {
            let code = if self.status.is_server_error() {
                ErrorCode::Control
            } else {
                ErrorCode::Configuration
            };
            return CommandError::new(code, message);
        }

        let problem = decode::<ProblemDetails>(&self.body).map(|decoded| decoded.value);
        let Some(ProblemDetails {
            code,
            detail: mut message,
            errors,
            fields,
            ..
        }) = problem.ok().filter(|problem| !problem.code.is_empty())
        else {
            return unexpected_response(self.server, self.status);
        };
        let retry_after = self.headers.get(RETRY_AFTER);
        if let Some(seconds) = retry_after.and_then(|retry_after| retry_after.to_str().ok()) {
            message += &format!(". Retry in {seconds} s");
        }
        let details = errors.iter().map(|problem| detail(problem, origin));
        let details = details.collect();
        let known_code = ErrorCode::ALL
            .iter()
            .find(|candidate| candidate.text() == code);
        let Some(known_code) = known_code.copied() else {
            let message = format!("`{}` returned {code}: {message}", self.server);
            return CommandError::new(ErrorCode::Control, message)
                .with_details(details)
                .with_hint("use a `hermod` binary that matches the server's version");
        };
        if known_code == ErrorCode::NoSuchObject {
            message += &format!(" (server `{}`)", self.server);
        }
        let mut failure = CommandError::new(known_code, message).with_details(details);
        *failure.fields = fields.into();
        match hint(known_code) {
            Some(hint) => failure.with_hint(hint),
            None => failure,
        }
    }
}

/// Returns a CLI-specific hint for errors whose API message is aimed at programs.
fn hint(code: ErrorCode) -> Option<&'static str> {
    Some(match code {
        ErrorCode::SignIn => {
            "run `hermod login`, or set HERMOD_TOKEN to an API token that is not revoked or expired"
        }
        ErrorCode::Stale => "fetch the object again, review the changes, and resubmit yours",
        ErrorCode::Invalid => {
            "fix the listed errors; `hermod connectors TYPE` shows a connector's options"
        }
        ErrorCode::NotFound => {
            "check the URL (`--server`); `hermod run` has no API, and an older node may lack this endpoint"
        }
        ErrorCode::StoreUnavailable | ErrorCode::NodeUnavailable => {
            "try again shortly; `hermod worker list` shows which nodes are up"
        }
        ErrorCode::Conflict => "resolve the conflict described above, then run the command again",
        ErrorCode::NoSuchObject => {
            "check the ID with the matching `list` command, such as `hermod workflow list`; IDs are case-sensitive"
        }
        ErrorCode::TooManyAttempts => "wait for the indicated time, then try again",
        _ => return None,
    })
}

fn detail(problem: &DocumentDiagnostic, origin: Option<&RequestBodyOrigin<'_>>) -> ErrorDetail {
    if let Some(origin) = origin {
        return ErrorDetail::from(&origin.finding(problem));
    }
    let text = match problem.pointer.as_str() {
        "" => problem.message.clone(),
        pointer => format!("{pointer}: {}", problem.message),
    };
    ErrorDetail {
        value: json!(problem),
        text,
    }
}

/// Creates a failure for a response that did not come from a Hermod node.
pub(super) fn unexpected_response(server: &ServerAddress, status: StatusCode) -> CommandError {
    if matches!(
        status,
        StatusCode::BAD_GATEWAY | StatusCode::SERVICE_UNAVAILABLE
    ) {
        let message = format!("the proxy at `{server}` reaches no node that is ready ({status})");
        return CommandError::new(ErrorCode::Control, message)
            .with_hint("run `hermod cluster status --data-dir DIR` on a node's machine");
    }

    let message = format!(
        "unexpected response from `{server}` ({status}); it does not appear to be a Hermod node"
    );
    CommandError::new(ErrorCode::Control, message)
        .with_hint("check the URL (`--server`, HERMOD_SERVER) and any proxy in front of the node")
}

/// Returns the root cause of an error. The outer errors only repeat the URL.
pub(super) fn root_cause(error: &reqwest::Error) -> String {
    if error.is_timeout() {
        return "the request timed out".to_owned();
    }
    let mut inner: &dyn Error = error;
    while let Some(next) = inner.source() {
        inner = next;
    }
    inner.to_string()
}
