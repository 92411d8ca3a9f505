//! A secret for verifying incoming requests that is reloaded when its file is rotated.

use std::{
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use hermod_sdk::{ConnectorError, ErrorKind, Secret};

/// How long a value is cached before its file is read again, so that a revoked secret stops
/// working.
const MAX_AGE: Duration = Duration::from_secs(1);

/// A value derived from a secret, such as a signing key.
pub struct RotatingSecret<T> {
    secret: Secret,
    derive: fn(&str) -> Result<T, ConnectorError>,
    /// The current value and the time when the secret was last resolved.
    current: Mutex<(Arc<T>, Instant)>,
}

impl<T> RotatingSecret<T> {
    /// Resolves the secret. `name` identifies it in errors.
    ///
    /// # Errors
    /// Fails if the secret cannot be resolved or is empty.
    pub fn open(
        secret: &Secret,
        name: &str,
        derive: fn(&str) -> Result<T, ConnectorError>,
    ) -> Result<Self, ConnectorError> {
        let text = secret.resolve()?;
        // An empty secret would let anyone authenticate.
        if text.is_empty() {
            return Err(ConnectorError::new(
                ErrorKind::ACTION_REQUIRED,
                format!("{name} is empty"),
            ));
        }
        Ok(Self {
            secret: secret.clone(),
            derive,
            current: Mutex::new((Arc::new(derive(&text)?), Instant::now())),
        })
    }

    /// Returns the value that the most recent request was verified with.
    pub fn current(&self) -> Arc<T> {
        Arc::clone(&self.lock().0)
    }

    /// Verifies a request. On failure, resolves the secret again and retries once.
    pub fn verify<E>(&self, check: impl Fn(&T) -> Result<(), E>) -> Result<(), E> {
        let (value, resolved_at) = self.lock().clone();
        if self.secret.literal().is_some() {
            return check(&value);
        }
        if resolved_at.elapsed() < MAX_AGE && check(&value).is_ok() {
            return Ok(());
        }
        check(&self.reload())
    }

    /// Resolves the secret again. A missing or empty file is assumed to be mid-rotation, so the
    /// previous value stays in use.
    fn reload(&self) -> Arc<T> {
        let text = self.secret.resolve().ok().filter(|text| !text.is_empty());
        let reloaded = text.and_then(|text| (self.derive)(&text).ok());
        let mut current = self.lock();
        if let Some(reloaded) = reloaded {
            current.0 = Arc::new(reloaded);
        }
        current.1 = Instant::now();
        Arc::clone(&current.0)
    }

    fn lock(&self) -> MutexGuard<'_, (Arc<T>, Instant)> {
        self.current.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rotated_secret_applies_immediately_and_old_one_expires() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let write = |text: &str| std::fs::write(file.path(), text).unwrap();
        write("one");
        let reference = Secret::new(format!("${{file:{}}}", file.path().display()));
        let secret = RotatingSecret::open(&reference, "key", |text| Ok(text.to_owned())).unwrap();
        let accepts = |presented: &str| {
            secret
                .verify(|key| (key == presented).then_some(()).ok_or(()))
                .is_ok()
        };
        assert!(accepts("one") && !accepts("two"));
        write("two");
        assert!(accepts("two") && !accepts("one"));
        write("");
        assert!(!accepts("") && accepts("two"));
        write("three");
        secret.current.lock().unwrap().1 -= MAX_AGE;
        assert!(!accepts("two"));
    }
}
