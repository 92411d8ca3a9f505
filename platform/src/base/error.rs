//! Builds the errors of the API and of commands, and converts metadata store errors to them.

use std::fmt::Display;

use hermod_api::{
    ErrorCode,
    platform::{PlatformError, PlatformErrorKind},
};
use hermod_host::error::CommandError;
use hermod_storage::{StoreError, StoreErrorKind, registry};

pub(crate) fn from_store_error(error: &StoreError) -> PlatformError {
    let kind = match error.kind() {
        StoreErrorKind::Invalid => PlatformErrorKind::Conflict,
        StoreErrorKind::Unknown => PlatformErrorKind::Unknown,
        _ => PlatformErrorKind::Unavailable,
    };
    let mut converted = PlatformError::new(kind, error.to_string());
    converted.retry_after = error.retry_after();
    converted
}

pub(crate) fn from_registry_error(error: &registry::RegistryError) -> PlatformError {
    match error {
        registry::RegistryError::Store(error) => from_store_error(error),
        other => unavailable(other),
    }
}

pub(crate) fn conflict(message: impl Display) -> PlatformError {
    PlatformError::new(PlatformErrorKind::Conflict, message.to_string())
}

pub(crate) fn invalid(message: impl Display) -> PlatformError {
    PlatformError::new(PlatformErrorKind::Invalid, message.to_string())
}

pub(crate) fn unavailable(message: impl Display) -> PlatformError {
    PlatformError::new(PlatformErrorKind::Unavailable, message.to_string())
}

pub(crate) fn not_running() -> PlatformError {
    conflict("the workflow is not running")
}

pub(crate) fn store_failure(error: impl Display) -> CommandError {
    CommandError::new(ErrorCode::Store, error)
}
