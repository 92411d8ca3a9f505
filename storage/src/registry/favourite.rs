//! Users' favorites: one document per user, not audited.

use std::collections::{BTreeMap, BTreeSet};

use super::{ATTEMPTS_MAX, MetadataRegistry, RegistryError, encode, unchanged};
use crate::{ObjectKey, ObjectKind, ObjectPrecondition, StoreTransaction};

/// Maximum number of favorites per user.
pub const FAVOURITES_MAX: usize = 500;

/// The IDs of a user's favorites, by kind name.
pub type Favourites = BTreeMap<String, BTreeSet<String>>;

pub(super) fn key(user: &str) -> ObjectKey {
    ObjectKey::new(ObjectKind::Setting, format!(".favourites/{user}"))
}

impl MetadataRegistry {
    /// Returns a user's favorites. The objects may have been deleted since.
    pub async fn favourites(&self, user: &str) -> Result<Favourites, RegistryError> {
        let object = self.object(&key(user)).await?;
        object
            .as_ref()
            .map_or_else(|| Ok(Favourites::new()), super::decode)
    }

    /// Adds or removes a favorite for a user.
    ///
    /// # Errors
    /// [`RegistryError::Limit`] if the user has too many favorites (I9), [`RegistryError::Missing`]
    /// if the user does not exist.
    pub async fn mark(
        &self,
        user: &str,
        target: &ObjectKey,
        is_favorite: bool,
    ) -> Result<(), RegistryError> {
        let (key, user_key) = (key(user), ObjectKey::new(ObjectKind::User, user));
        for _ in 0..ATTEMPTS_MAX {
            let existing = self.store.get(&key, crate::ReadConsistency::Latest).await?;
            let mut favorites: Favourites = match &existing {
                Some(object) => super::decode(object)?,
                None => Favourites::new(),
            };
            let ids = favorites
                .entry(target.kind.as_str().to_owned())
                .or_default();
            let changed = if is_favorite {
                ids.insert(target.id.to_string())
            } else {
                ids.remove(&*target.id)
            };
            if !changed {
                return Ok(());
            }
            if favorites.values().map(BTreeSet::len).sum::<usize>() > FAVOURITES_MAX {
                return Err(RegistryError::Limit {
                    what: "favorites per user",
                    limit: FAVOURITES_MAX,
                });
            }
            let precondition = unchanged(existing.as_ref());
            let transaction = StoreTransaction::new()
                .check(user_key.clone(), ObjectPrecondition::Present)
                .put(key.clone(), precondition, encode(&favorites));
            match self.commit(transaction).await {
                // Do not leave favorites behind for a user who was deleted concurrently.
                Err(RegistryError::Conflict { key, .. }) if key == user_key => {
                    return Err(RegistryError::Missing(key));
                }
                Err(RegistryError::Conflict { .. }) => {}
                result => return result.map(drop),
            }
        }
        Err(RegistryError::Contended(key))
    }
}
