//! Replaces a key while it is in use.

use std::sync::{PoisonError, RwLockReadGuard, RwLockWriteGuard};

use super::StoreKey;

/// The keys that have been added to a key. None of them has a rotation of its own.
#[derive(Default)]
pub(super) struct KeyRotation {
    /// The key that encrypts instead.
    current: Option<StoreKey>,
    /// The other keys that can decrypt.
    accepted: Vec<StoreKey>,
}

impl StoreKey {
    /// Also decrypts what `other` has encrypted, from now on.
    pub fn accept(&self, other: &Self) {
        if self.find_by(|key| key == other).is_none() {
            self.rotation_mut().accepted.push(other.detached());
        }
    }

    /// Encrypts with `new` from now on. Earlier values can still be decrypted, and this key's
    /// [`mark`](Self::mark), fingerprint and raw bytes do not change.
    pub fn rotate_to(&self, new: &Self) {
        self.accept(new);
        self.rotation_mut().current = Some(new.detached());
    }

    /// Returns the key that encrypts new values, on its own.
    #[must_use]
    pub fn current(&self) -> Self {
        self.rotation().current.as_ref().unwrap_or(self).detached()
    }

    /// Returns this key or an accepted one by its fingerprint.
    pub fn find(&self, fingerprint: &str) -> Option<Self> {
        self.find_by(|key| key.fingerprint() == fingerprint)
    }

    pub(super) fn find_by(&self, matches: impl Fn(&Self) -> bool) -> Option<Self> {
        let rotation = self.rotation();
        let mut keys = std::iter::once(self).chain(&rotation.accepted);
        keys.find(|key| matches(key)).map(Self::detached)
    }

    fn detached(&self) -> Self {
        Self::new(self.bytes.clone())
    }

    fn rotation(&self) -> RwLockReadGuard<'_, KeyRotation> {
        self.rotation.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn rotation_mut(&self) -> RwLockWriteGuard<'_, KeyRotation> {
        self.rotation
            .write()
            .unwrap_or_else(PoisonError::into_inner)
    }
}
