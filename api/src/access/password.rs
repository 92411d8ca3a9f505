//! Argon2id password hashing, with bounded concurrency and off the request threads.

use std::{sync::Arc, time::Duration};

use argon2::{
    Argon2,
    password_hash::{PasswordHasher, PasswordVerifier, phc},
};
use hermod_storage::registry::PasswordHash;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Maximum number of concurrent hashes. Each takes 19 MiB and tens of milliseconds of CPU time.
const MAX_CONCURRENT_HASHES: usize = 2;

/// How long a login waits for a hashing permit.
const PERMIT_TIMEOUT: Duration = Duration::from_secs(5);

/// Minimum password length, in characters. Source: NIST SP 800-63B, plus a margin.
pub(crate) const MIN_PASSWORD_CHARS: usize = 12;

/// Maximum password length, in bytes. Bounds the cost of hashing.
pub(crate) const MAX_PASSWORD_BYTES: usize = 256;

/// An error validating or hashing a password.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PasswordError {
    /// The password is too short or too long.
    #[error(
        "the password must be at least {MIN_PASSWORD_CHARS} characters and at most {MAX_PASSWORD_BYTES} bytes long"
    )]
    Length,
    /// The password is the same as the username.
    #[error("the password must not be the same as the username")]
    Name,
    /// Too many logins are waiting for a hashing permit.
    #[error("too many concurrent logins")]
    Busy,
    /// Hashing failed, or the system random number generator is unavailable.
    #[error("cannot hash the password")]
    Failed,
}

/// Validates and hashes a password.
///
/// Blocks for tens of milliseconds, so do not call it on a request thread.
///
/// # Errors
/// Returns [`PasswordError`] if the password is invalid or cannot be hashed.
pub fn hash_password(username: &str, password: &str) -> Result<PasswordHash, PasswordError> {
    validate(username, password)?;
    hash(password)
}

fn validate(username: &str, password: &str) -> Result<(), PasswordError> {
    if password.chars().count() < MIN_PASSWORD_CHARS || password.len() > MAX_PASSWORD_BYTES {
        return Err(PasswordError::Length);
    }
    if password.eq_ignore_ascii_case(username) {
        return Err(PasswordError::Name);
    }
    Ok(())
}

fn hash(password: &str) -> Result<PasswordHash, PasswordError> {
    // The defaults are argon2id with 19 MiB, two passes, one lane, and a random salt. Source: OWASP password storage.
    let hash = Argon2::default().hash_password(password.as_bytes());
    let hash: phc::PasswordHash = hash.map_err(|_| PasswordError::Failed)?;
    Ok(PasswordHash::new(hash.to_string()))
}

fn verify(password: &str, phc: &str) -> bool {
    phc::PasswordHash::new(phc).is_ok_and(|hash| {
        Argon2::default()
            .verify_password(password.as_bytes(), &hash)
            .is_ok()
    })
}

/// Hashes and verifies passwords with bounded concurrency.
pub(crate) struct PasswordService {
    permits: Arc<Semaphore>,
    /// A hash to verify against when the user does not exist, so that timing does not reveal which
    /// users exist.
    dummy_hash: PasswordHash,
}

impl PasswordService {
    /// Creates the service. Blocks for tens of milliseconds.
    pub(crate) fn new() -> Result<Self, PasswordError> {
        Ok(Self {
            permits: Arc::new(Semaphore::new(MAX_CONCURRENT_HASHES)),
            dummy_hash: hash("a password that nobody has")?,
        })
    }

    /// Validates and hashes a password.
    pub(crate) async fn hash(
        &self,
        username: &str,
        password: &str,
    ) -> Result<PasswordHash, PasswordError> {
        validate(username, password)?;
        let (permit, password) = (self.acquire_permit().await?, password.to_owned());
        run_blocking(permit, move || hash(&password)).await?
    }

    /// Returns whether a password matches the stored hash. Without a hash, takes the same time and
    /// returns `false`.
    pub(crate) async fn verify(
        &self,
        password: &str,
        stored: Option<&PasswordHash>,
    ) -> Result<bool, PasswordError> {
        if password.len() > MAX_PASSWORD_BYTES {
            return Ok(false);
        }
        let (permit, password) = (self.acquire_permit().await?, password.to_owned());
        let phc = stored.unwrap_or(&self.dummy_hash).phc().to_owned();
        let matches = run_blocking(permit, move || verify(&password, &phc)).await?;
        Ok(matches && stored.is_some())
    }

    /// I9: bounds the memory and CPU used for hashing.
    async fn acquire_permit(&self) -> Result<OwnedSemaphorePermit, PasswordError> {
        match tokio::time::timeout(PERMIT_TIMEOUT, self.permits.clone().acquire_owned()).await {
            Ok(Ok(permit)) => Ok(permit),
            _ => Err(PasswordError::Busy),
        }
    }
}

async fn run_blocking<T: Send + 'static>(
    permit: OwnedSemaphorePermit,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, PasswordError> {
    let work = move || {
        let _permit = permit;
        work()
    };
    let result = tokio::task::spawn_blocking(work).await;
    result.map_err(|_| PasswordError::Failed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn password_matches_only_its_own_hash() {
        let passwords = PasswordService::new().unwrap();
        let hash = passwords.hash("ann", "correct horse").await.unwrap();
        assert!(hash.phc().starts_with("$argon2id$v=19$m=19456,t=2,p=1$"));
        assert!(
            passwords
                .verify("correct horse", Some(&hash))
                .await
                .unwrap()
        );
        assert!(
            !passwords
                .verify("correct house", Some(&hash))
                .await
                .unwrap()
        );
        assert!(
            !passwords
                .verify("a password that nobody has", None)
                .await
                .unwrap()
        );
        assert_eq!(
            passwords.hash("ann", "short").await,
            Err(PasswordError::Length)
        );
        assert_eq!(
            passwords.hash("administrator", "Administrator").await,
            Err(PasswordError::Name)
        );
    }
}
