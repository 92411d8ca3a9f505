//! A TTL cache of lookup results, shared by all evaluators of a graph.

use std::{collections::HashMap, mem, time::Duration};

use hermod_sdk::internal::MemoryBudget;
use tokio::time::Instant;

use super::KeyLookupOutcome;
use crate::primitives::mutex::Mutex;

/// Maximum total size of keys and results, in bytes (I9).
const BYTES_MAX: usize = 64 << 20;

/// Capacity and expiry settings of a cache.
#[derive(Clone, Copy, Debug)]
pub(in crate::graph) struct LookupCacheLimits {
    /// Maximum number of results.
    pub(in crate::graph) entries: usize,
    /// Time to live of a hit.
    pub(in crate::graph) ttl: Duration,
    /// Time to live of a miss.
    pub(in crate::graph) miss_ttl: Duration,
}

/// Lookup results by key, in two generations. An entry is evicted if it is not accessed while half
/// of the cache is refilled.
pub(in crate::graph) struct LookupResultCache {
    limits: LookupCacheLimits,
    generations: Mutex<CacheGenerations>,
}

#[derive(Default)]
struct CacheGenerations {
    young: HashMap<Box<[u8]>, LookupCacheEntry>,
    young_bytes: usize,
    old: HashMap<Box<[u8]>, LookupCacheEntry>,
}

struct LookupCacheEntry {
    result: KeyLookupOutcome,
    size: usize,
    expires_at: Instant,
}

impl LookupResultCache {
    pub(in crate::graph) fn new(limits: LookupCacheLimits) -> Self {
        Self {
            limits,
            generations: Mutex::default(),
        }
    }

    /// Returns a result unless it has expired.
    pub(super) fn get(&self, key: &[u8]) -> Option<KeyLookupOutcome> {
        let now = Instant::now();
        let mut generations = self.generations.lock();
        if let Some(entry) = generations.young.get(key) {
            return (entry.expires_at > now).then(|| entry.result.clone());
        }
        let (key, entry) = generations.old.remove_entry(key)?;
        if entry.expires_at <= now {
            return None;
        }
        let result = entry.result.clone();
        self.insert(&mut generations, key, entry);
        Some(result)
    }

    pub(super) fn put(&self, key: &[u8], result: KeyLookupOutcome, size: usize) {
        let ttl = match result {
            KeyLookupOutcome::Found(_) => self.limits.ttl,
            KeyLookupOutcome::NotFound | KeyLookupOutcome::Rejected(_) => {
                self.limits.miss_ttl.min(self.limits.ttl)
            }
        };
        let size = size + key.len();
        if ttl.is_zero() || size > BYTES_MAX / 2 {
            return;
        }
        let entry = LookupCacheEntry {
            result,
            size,
            expires_at: Instant::now() + ttl,
        };
        let mut generations = self.generations.lock();
        generations.old.remove(key);
        self.insert(&mut generations, key.into(), entry);
    }

    fn insert(&self, generations: &mut CacheGenerations, key: Box<[u8]>, entry: LookupCacheEntry) {
        let generation_bytes = MemoryBudget::share(BYTES_MAX) / 2;
        let is_full = generations.young.len() >= self.limits.entries.div_ceil(2)
            || generations.young_bytes + entry.size > generation_bytes;
        if is_full {
            generations.old = mem::take(&mut generations.young);
            generations.young_bytes = 0;
        }
        generations.young_bytes += entry.size;
        if let Some(replaced) = generations.young.insert(key, entry) {
            generations.young_bytes -= replaced.size;
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn cache(entries: usize) -> LookupResultCache {
        LookupResultCache::new(LookupCacheLimits {
            entries,
            ttl: Duration::from_secs(10),
            miss_ttl: Duration::from_secs(1),
        })
    }

    fn found(number: u32) -> KeyLookupOutcome {
        KeyLookupOutcome::Found(json!(number).into())
    }

    #[tokio::test(start_paused = true)]
    async fn misses_expire_sooner_than_hits() {
        let cache = cache(10);
        cache.put(b"a", found(1), 1);
        cache.put(b"b", KeyLookupOutcome::NotFound, 0);
        assert_eq!(cache.get(b"b"), Some(KeyLookupOutcome::NotFound));
        tokio::time::advance(Duration::from_secs(1)).await;
        assert_eq!((cache.get(b"a"), cache.get(b"b")), (Some(found(1)), None));
        tokio::time::advance(Duration::from_secs(9)).await;
        assert_eq!(cache.get(b"a"), None);
    }

    #[test]
    fn bounds_entries_and_bytes_and_keeps_hot_keys() {
        let cache = cache(10);
        for number in 0..1000_u32 {
            cache.put(&number.to_be_bytes(), found(number), 1);
            assert_eq!(cache.get(&0_u32.to_be_bytes()), Some(found(0)));
            let generations = cache.generations.lock();
            assert!(generations.young.len() + generations.old.len() <= 10);
        }
        let large = BYTES_MAX / 4;
        for number in 0..10_u32 {
            cache.put(&number.to_be_bytes(), found(number), large);
        }
        let generations = cache.generations.lock();
        let entries = generations.young.values().chain(generations.old.values());
        assert!(entries.map(|entries| entries.size).sum::<usize>() <= BYTES_MAX);
    }
}
