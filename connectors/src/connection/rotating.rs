//! A secret that incoming requests are checked against, and that follows its file when that is rotated.

use std::{
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use hermod_sdk::{ConnectorError, ErrorKind, Secret};

/// How long a value is used before its file is read again, so that a revoked secret stops working.
const MAX_AGE: Duration = Duration::from_secs(1);

/// What is derived from a secret, such as a key for signatures.
pub(crate) struct RotatingSecret<T> {
    secret: Secret,
    derive: fn(&str) -> Result<T, ConnectorError>,
    /// The value in use, and when the secret was last resolved.
    current: Mutex<(Arc<T>, Instant)>,
}

impl<T> RotatingSecret<T> {
    /// Resolves a secret, which `name` describes in errors.
    ///
    /// # Errors
    /// If it cannot be resolved or is empty.
    pub(crate) fn open(
        secret: &Secret,
        name: &str,
        derive: fn(&str) -> Result<T, ConnectorError>,
    ) -> Result<Self, ConnectorError> {
        let text = secret.resolve()?;
        // An empty secret would let everybody in.
        if text.is_empty() {
            return Err(ConnectorError::new(
                ErrorKind::Auth,
                format!("{name} is empty"),
            ));
        }
        Ok(Self {
            secret: secret.clone(),
            derive,
            current: Mutex::new((Arc::new(derive(&text)?), Instant::now())),
        })
    }

    /// Checks a request. If that fails, the secret is resolved again and the request gets a second chance.
    pub(crate) fn verify<E>(&self, check: impl Fn(&T) -> Result<(), E>) -> Result<(), E> {
        let (value, resolved) = self
            .current
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone();
        if self.secret.literal().is_some() {
            return check(&value);
        }
        if resolved.elapsed() < MAX_AGE && check(&value).is_ok() {
            return Ok(());
        }
        check(&self.reload())
    }

    /// A file that is missing or empty is being replaced: the previous value stays in use.
    fn reload(&self) -> Arc<T> {
        let text = self.secret.resolve().ok().filter(|text| !text.is_empty());
        let fresh = text.and_then(|text| (self.derive)(&text).ok());
        let mut current = self.current.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(fresh) = fresh {
            current.0 = Arc::new(fresh);
        }
        current.1 = Instant::now();
        Arc::clone(&current.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rotated_secret_works_at_once_and_the_old_one_expires() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let write = |text: &str| std::fs::write(file.path(), text).unwrap();
        write("one");
        let reference = Secret::new(format!("${{file:{}}}", file.path().display()));
        let secret = RotatingSecret::open(&reference, "key", |text| Ok(text.to_owned())).unwrap();
        let admits = |shown: &str| {
            secret
                .verify(|key| (key == shown).then_some(()).ok_or(()))
                .is_ok()
        };
        assert!(admits("one") && !admits("two"));
        write("two");
        assert!(admits("two") && !admits("one"));
        write("");
        assert!(!admits("") && admits("two"));
        write("three");
        secret.current.lock().unwrap().1 -= MAX_AGE;
        assert!(!admits("two"));
    }
}
