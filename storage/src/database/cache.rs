//! In-memory cache of the store's objects. It serves frequent reads and stays readable while the
//! database is unreachable.

use std::sync::{PoisonError, RwLock};

use crate::{MetadataState, ObjectKey, ObjectRange, StoreObject, state::rows::StoreRows as _};

/// The state of the objects affected by a range of changes. `None` means deleted.
#[derive(Debug, Default)]
pub(crate) struct ObjectCacheUpdate {
    /// Sequence number of the first change covered. `to` is the exclusive end.
    pub(crate) from: u64,
    pub(crate) to: u64,
    pub(crate) objects: Vec<(ObjectKey, Option<StoreObject>)>,
}

#[derive(Debug)]
pub(crate) struct DatabaseObjectCache(RwLock<ObjectCacheState>);

#[derive(Debug, Default)]
struct ObjectCacheState {
    objects: MetadataState,
    /// Sequence number of the first change not yet applied.
    next_change: u64,
}

impl DatabaseObjectCache {
    pub(crate) fn new(objects: MetadataState, next_change: u64) -> Self {
        Self(RwLock::new(ObjectCacheState {
            objects,
            next_change,
        }))
    }

    pub(crate) fn next_change(&self) -> u64 {
        self.0
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            .next_change
    }

    /// Applies an update. Returns `false` if there is a gap before it.
    ///
    /// The writer and the poller may deliver updates out of order. Each update holds its objects as
    /// of its last change, so the later one wins.
    pub(crate) fn apply(&self, update: ObjectCacheUpdate) -> bool {
        let mut cached = self.0.write().unwrap_or_else(PoisonError::into_inner);
        if update.from > cached.next_change {
            return false;
        }
        if update.to > cached.next_change {
            cached.next_change = update.to;
            for (key, object) in update.objects {
                match object {
                    Some(object) => cached.objects.put_object(object),
                    None => cached.objects.remove_object(&key),
                }
            }
        }
        true
    }

    /// Replaces all objects, unless the cache is already at least as recent.
    pub(crate) fn reset(&self, objects: MetadataState, next_change: u64) {
        let mut cached = self.0.write().unwrap_or_else(PoisonError::into_inner);
        if next_change > cached.next_change {
            *cached = ObjectCacheState {
                objects,
                next_change,
            };
        }
    }

    /// Returns a cheap clone of the objects.
    fn objects(&self) -> MetadataState {
        let cached = self.0.read().unwrap_or_else(PoisonError::into_inner);
        cached.objects.clone()
    }

    pub(crate) fn get(&self, key: &ObjectKey) -> Option<StoreObject> {
        self.objects().get(key).cloned()
    }

    pub(crate) fn list(&self, range: &ObjectRange) -> Vec<StoreObject> {
        self.objects().list(range)
    }
}
