//! Converts metadata store errors to API errors.

use hermod_api::platform::{PlatformError, PlatformErrorKind};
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
        other => PlatformError::new(PlatformErrorKind::Unavailable, other.to_string()),
    }
}
