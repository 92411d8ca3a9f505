//! Initial setup: creates the first administrator.

use hermod_storage::internal::AuditKind;
use hermod_storage::registry::{self, AccessRole, MetadataRegistry, SetupToken, User};

use super::{generate_token, hash_token};
use crate::access::{PasswordError, hash_password};

/// How long a setup token is valid, in milliseconds.
const SETUP_TOKEN_TTL_MS: u64 = 60 * 60 * 1000;

/// The outcome of requesting a setup token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SetupOffer {
    /// The platform already has an administrator.
    Done,
    /// A new single-use token that can create the first administrator within one hour. It is shown
    /// to the operator, and only its hash is stored.
    Made {
        /// The token.
        token: String,
    },
    /// A token issued by another node or an earlier run is still valid.
    Pending {
        /// Expiry time, in milliseconds since the Unix epoch.
        until_ms: u64,
    },
}

/// Creates a setup token, unless setup is complete or a valid token exists.
///
/// `replace` replaces a valid token, for operators who have lost it.
///
/// # Errors
/// Propagates errors from the metadata store.
pub async fn offer_setup(
    registry: &MetadataRegistry,
    replace: bool,
) -> Result<SetupOffer, registry::RegistryError> {
    let token = generate_token().map_err(|_| registry::RegistryError::Invalid {
        reason: "the system random number generator is unavailable".into(),
    })?;
    let now_ms = registry.store().now_ms();
    let stored = SetupToken {
        hash: hash_token(&token),
        expires_ms: now_ms + SETUP_TOKEN_TTL_MS,
    };
    match registry.offer_setup(&stored, replace).await {
        Ok(_) => Ok(SetupOffer::Made { token }),
        Err(registry::RegistryError::SetUp) => Ok(SetupOffer::Done),
        Err(registry::RegistryError::Conflict { .. }) => {
            let existing = registry.setup_token().await?;
            Ok(SetupOffer::Pending {
                until_ms: existing.map_or(now_ms, |token| token.expires_ms),
            })
        }
        Err(error) => Err(error),
    }
}

/// An error creating the first administrator.
#[derive(Debug, thiserror::Error)]
pub enum FirstAdministratorError {
    /// The password is invalid.
    #[error(transparent)]
    Password(#[from] PasswordError),
    /// The username is invalid.
    #[error(
        "a username must be 1 to 64 characters long and contain only lowercase letters, digits, \
     `.`, `_`, `-` and `@`"
    )]
    Name,
    /// The registry operation failed.
    #[error(transparent)]
    Registry(#[from] registry::RegistryError),
}

/// Creates the first administrator without a setup token, for callers with access to the node's
/// control socket.
///
/// Hashing the password blocks the polling thread for tens of milliseconds.
///
/// # Errors
/// Returns [`FirstAdministratorError`] if setup is already complete, or the username or password is
/// invalid.
pub async fn create_first_administrator(
    registry: &MetadataRegistry,
    username: &str,
    password: &str,
) -> Result<(), FirstAdministratorError> {
    if !is_username(username) {
        return Err(FirstAdministratorError::Name);
    }
    let user = administrator(
        username,
        "",
        hash_password(username, password)?,
        registry.store().now_ms(),
    );
    let audit = AuditKind::PlatformSetup.of_node();
    registry.create_first_administrator(&user, &audit).await?;
    Ok(())
}

/// Builds the user record for an administrator.
pub(crate) fn administrator(
    username: &str,
    full_name: &str,
    password: registry::PasswordHash,
    now_ms: u64,
) -> User {
    User {
        username: username.to_owned(),
        full_name: full_name.to_owned(),
        email: String::new(),
        role: AccessRole::Administrator,
        disabled: false,
        password,
        password_changed_ms: now_ms,
    }
}

/// Returns whether `text` is a valid username.
pub(crate) fn is_username(text: &str) -> bool {
    User::is_valid_name(text)
}
