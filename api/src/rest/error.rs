//! Maps errors to HTTP problem responses.

use std::time::Duration;

use hermod_storage::{StoreError, StoreErrorKind, registry};
use hyper::StatusCode;

use super::{dto::DeletionObstacles, etag::etag, secret::PrepareSecretsError};
use crate::{
    ErrorCode,
    access::PasswordError,
    diagnostic::DocumentDiagnostic,
    http::problem::HttpProblem,
    platform::{self, PlatformErrorKind},
};

/// Default `Retry-After`, for errors that do not specify one.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// Returns a 404 for an object that does not exist.
pub(crate) fn not_found(detail: impl Into<String>) -> HttpProblem {
    HttpProblem::new(ErrorCode::NoSuchObject, StatusCode::NOT_FOUND, detail)
}

/// Returns a 409 for a request that conflicts with the current state.
pub(crate) fn conflict(detail: impl Into<String>) -> HttpProblem {
    HttpProblem::new(ErrorCode::Conflict, StatusCode::CONFLICT, detail)
}

/// Returns a 401 for a request without valid credentials.
pub(crate) fn unauthenticated() -> HttpProblem {
    let detail = "a valid session or API token is required";
    HttpProblem::new(ErrorCode::SignIn, StatusCode::UNAUTHORIZED, detail)
}

/// Returns a 403 for a caller who lacks permission.
pub(crate) fn forbidden(detail: impl Into<String>) -> HttpProblem {
    HttpProblem::new(ErrorCode::Forbidden, StatusCode::FORBIDDEN, detail)
}

/// Returns a 400 for a malformed request.
pub(crate) fn malformed(detail: impl Into<String>) -> HttpProblem {
    HttpProblem::new(ErrorCode::Malformed, StatusCode::BAD_REQUEST, detail)
}

/// Returns a 422 with a document's validation errors.
pub(crate) fn invalid(errors: Vec<DocumentDiagnostic>) -> HttpProblem {
    let detail = match errors.len() {
        1 => "1 value is invalid".to_owned(),
        count => format!("{count} values are invalid"),
    };
    HttpProblem::new(ErrorCode::Invalid, StatusCode::UNPROCESSABLE_ENTITY, detail).errors(errors)
}

/// Returns a 422 for a single invalid value.
pub(crate) fn invalid_at(pointer: &str, message: impl Into<String>) -> HttpProblem {
    invalid(vec![error_at(pointer, message)])
}

/// Fails with a 422 unless there are no errors.
pub(crate) fn reject_if_any(errors: Vec<DocumentDiagnostic>) -> Result<(), HttpProblem> {
    if errors.is_empty() {
        Ok(())
    } else {
        Err(invalid(errors))
    }
}

/// Returns the diagnostic for an invalid value.
pub(crate) fn error_at(
    pointer: impl Into<String>,
    message: impl Into<String>,
) -> DocumentDiagnostic {
    DocumentDiagnostic {
        pointer: pointer.into(),
        message: message.into(),
        warning: false,
    }
}

/// Returns a 503 for something that this node cannot do at present.
pub(crate) fn node_unavailable(detail: impl Into<String>) -> HttpProblem {
    let status = StatusCode::SERVICE_UNAVAILABLE;
    HttpProblem::new(ErrorCode::NodeUnavailable, status, detail)
}

/// Returns a 503 for a failure of the random number generator.
pub(crate) fn random_unavailable() -> HttpProblem {
    node_unavailable("the system random number generator is unavailable")
}

/// Maps a failed `If-Match` precondition to 412, or to 404 if the object no longer exists.
pub(crate) fn precondition_failed(error: registry::RegistryError) -> HttpProblem {
    match error {
        registry::RegistryError::Conflict {
            key,
            found: Some(current_version),
        } => {
            let status = StatusCode::PRECONDITION_FAILED;
            let detail = format!(
                "`{key}` has been modified; its current version is {}",
                etag(current_version)
            );
            HttpProblem::new(ErrorCode::Stale, status, detail).etag(etag(current_version))
        }
        registry::RegistryError::Conflict { key, found: None } => {
            registry::RegistryError::Missing(key).into()
        }
        other => other.into(),
    }
}

impl From<registry::RegistryError> for HttpProblem {
    fn from(error: registry::RegistryError) -> Self {
        use registry::RegistryError;
        let detail = error.to_string();
        match error {
            RegistryError::Store(error) => error.into(),
            RegistryError::Missing(_) => not_found(detail),
            RegistryError::Conflict {
                key,
                found: current_version,
            } => conflict(match current_version {
                Some(_) => format!("`{key}` already exists"),
                None => format!("`{key}` no longer exists"),
            }),
            RegistryError::Active { .. } => conflict(detail).obstacles(&DeletionObstacles {
                active: true,
                ..DeletionObstacles::default()
            }),
            RegistryError::InUse { .. }
            | RegistryError::LastAdministrator { .. }
            | RegistryError::Limit { .. }
            | RegistryError::TooMany { .. } => conflict(detail),
            RegistryError::Denied { .. } => forbidden(detail),
            RegistryError::Contended(_) => unavailable(detail, None),
            RegistryError::Dangling(_) => invalid_at("", detail),
            RegistryError::SetUp => Self::new(ErrorCode::Setup, StatusCode::CONFLICT, detail),
            RegistryError::SetupToken => Self::new(ErrorCode::Setup, StatusCode::FORBIDDEN, detail),
            RegistryError::Full { .. } => Self::new(
                ErrorCode::StoreFull,
                StatusCode::INSUFFICIENT_STORAGE,
                detail,
            ),
            RegistryError::Invalid { .. } => Self::new(
                ErrorCode::BodyTooLarge,
                StatusCode::PAYLOAD_TOO_LARGE,
                detail,
            ),
            // The registry's error type is non-exhaustive.
            _ => {
                tracing::error!(
                    error = detail,
                    "cannot read an object from the metadata store"
                );
                Self::new(
                    ErrorCode::StoreDamaged,
                    StatusCode::INTERNAL_SERVER_ERROR,
                    detail,
                )
            }
        }
    }
}

fn unavailable(detail: String, retry_after: Option<Duration>) -> HttpProblem {
    HttpProblem::new(
        ErrorCode::StoreUnavailable,
        StatusCode::SERVICE_UNAVAILABLE,
        detail,
    )
    .retry_after(Some(retry_after.unwrap_or(RETRY_AFTER)))
}

impl From<StoreError> for HttpProblem {
    fn from(error: StoreError) -> Self {
        let detail = error.to_string();
        match error.kind() {
            StoreErrorKind::Unavailable => unavailable(detail, error.retry_after()),
            StoreErrorKind::Unknown => {
                Self::new(ErrorCode::StoreUnknown, StatusCode::GATEWAY_TIMEOUT, detail)
            }
            StoreErrorKind::Invalid => Self::new(
                ErrorCode::BodyTooLarge,
                StatusCode::PAYLOAD_TOO_LARGE,
                detail,
            ),
            // The store has stopped, or this is a new error kind. Either way, it is unusable on
            // this node.
            _ => unavailable(detail, None),
        }
    }
}

impl From<platform::PlatformError> for HttpProblem {
    fn from(error: platform::PlatformError) -> Self {
        match error.kind {
            PlatformErrorKind::Missing => not_found(error.message),
            PlatformErrorKind::Conflict => conflict(error.message),
            PlatformErrorKind::Invalid => invalid_at("", error.message),
            PlatformErrorKind::Unavailable => node_unavailable(error.message)
                .retry_after(Some(error.retry_after.unwrap_or(RETRY_AFTER))),
            PlatformErrorKind::Unknown => Self::new(
                ErrorCode::StoreUnknown,
                StatusCode::GATEWAY_TIMEOUT,
                error.message,
            ),
        }
    }
}

impl From<PrepareSecretsError> for HttpProblem {
    fn from(error: PrepareSecretsError) -> Self {
        match error {
            PrepareSecretsError::Invalid(problems) => invalid(problems),
            PrepareSecretsError::Platform(error) => error.into(),
        }
    }
}

/// Maps a password error to a problem. `pointer` locates the password in the request.
pub(crate) fn password_problem(error: PasswordError, pointer: &str) -> HttpProblem {
    match error {
        PasswordError::Length | PasswordError::Name => invalid_at(pointer, error.to_string()),
        PasswordError::Busy => node_unavailable(error.to_string()).retry_after(Some(RETRY_AFTER)),
        PasswordError::Failed => {
            tracing::error!("cannot hash password");
            let status = StatusCode::INTERNAL_SERVER_ERROR;
            HttpProblem::new(ErrorCode::StoreDamaged, status, error.to_string())
        }
    }
}

/// Filters out warnings.
pub(crate) fn errors_only(mut diagnostics: Vec<DocumentDiagnostic>) -> Vec<DocumentDiagnostic> {
    diagnostics.retain(|diagnostic| !diagnostic.warning);
    diagnostics
}

/// Responds with 422 and the problems of a configuration.
pub(crate) fn invalid_config(problems: &hermod_sdk::ConfigProblems) -> HttpProblem {
    let errors = problems
        .iter()
        .map(|problem| error_at(problem.pointer.clone(), problem.message.clone()));
    invalid(errors.collect())
}
