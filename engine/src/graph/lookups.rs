//! Lookup results that are available to steps during evaluation.
//!
//! Evaluation never blocks. A step that lacks a result records the key here. The evaluator then
//! fetches all missing keys at once and evaluates again.

mod cache;
mod client;

use std::collections::HashMap;

use hermod_sdk::{LookupResult, Text, TransformError};
use serde_json::Value;

pub(super) use cache::{LookupCacheLimits, LookupResultCache};
pub(crate) use client::{LookupClient, LookupObserver};

/// Maximum bytes of results to hold. Beyond this, they are cleared between messages (I9).
const BYTES_MAX: usize = 32 << 20;

/// Maximum bytes of results for one message and the messages derived from it (I9).
const BYTES_PER_MESSAGE_MAX: usize = 256 << 20;

/// Terminates each value in a key. This byte never occurs in UTF-8.
const VALUE_TERMINATOR: u8 = 0xff;

/// The result of looking up a key. Cheap to clone.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum KeyLookupOutcome {
    Found(std::sync::Arc<Value>),
    NotFound,
    /// The key cannot be looked up, for the given reason.
    Rejected(Text),
}

impl KeyLookupOutcome {
    pub(crate) fn from_result(result: LookupResult) -> Self {
        match result {
            LookupResult::Found(value) => Self::Found(value.into()),
            LookupResult::Refused(reason) => Self::Rejected(reason.into()),
            // Treat result kinds added later as not found.
            _ => Self::NotFound,
        }
    }

    /// Returns the approximate size in bytes.
    fn size(&self) -> usize {
        match self {
            Self::Found(value) => value.to_string().len(),
            Self::NotFound => 0,
            Self::Rejected(reason) => reason.len(),
        }
    }
}

/// A key that has not been looked up yet.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct MissingLookupKey {
    pub(crate) key: Box<[u8]>,
    /// The key's values, as passed to the source.
    pub(crate) values: Vec<Value>,
}

/// The lookup results that one evaluator has, and the keys that it still needs.
#[derive(Debug, Default)]
pub(crate) struct LookupResults {
    /// Results per step. They stay until cleared, regardless of cache eviction; otherwise a message
    /// with many keys might never have all of them at once.
    results: HashMap<usize, HashMap<Box<[u8]>, KeyLookupOutcome>>,
    bytes: usize,
    missing: HashMap<usize, Vec<MissingLookupKey>>,
    /// Whether no lookup source is available.
    is_offline: bool,
    // Kept between messages only to reuse the allocation.
    key: Vec<u8>,
}

impl LookupResults {
    /// Creates an instance for evaluation without lookup sources, in which a missing result fails
    /// the step.
    pub(crate) fn offline() -> Self {
        Self {
            is_offline: true,
            ..Self::default()
        }
    }

    /// Returns the result for a key, or `None` if it must be fetched first.
    pub(super) fn get(
        &mut self,
        step: usize,
        values: &[&Value],
        cache: &LookupResultCache,
    ) -> Result<Option<KeyLookupOutcome>, TransformError> {
        encode_key(values, &mut self.key);
        let key = &*self.key;
        if !self.results.is_empty()
            && let Some(result) = self.results.get(&step).and_then(|results| results.get(key))
        {
            return Ok(Some(result.clone()));
        }
        if self.is_offline {
            let values: Vec<String> = values.iter().map(ToString::to_string).collect();
            let message = format!(
                "no lookup result for `{}`: sources are not queried here. Provide the result \
                 under `answers` in the test",
                values.join("`, `")
            );
            return Err(TransformError::new(message));
        }
        if let Some(result) = cache.get(key) {
            return Ok(Some(result));
        }
        let missing = self.missing.entry(step).or_default();
        // Duplicate keys within a message are usually adjacent. The rest are removed before
        // fetching.
        if missing.last().is_none_or(|last| *last.key != *key) {
            missing.push(MissingLookupKey {
                key: key.into(),
                values: values.iter().map(|value| (*value).clone()).collect(),
            });
        }
        Ok(None)
    }

    /// Returns whether any key is waiting to be fetched.
    pub(crate) fn has_missing(&self) -> bool {
        !self.missing.is_empty()
    }

    /// Returns the number of missing keys, possibly including duplicates.
    pub(crate) fn missing_count(&self) -> usize {
        self.missing.values().map(Vec::len).sum()
    }

    /// Takes the missing keys, grouped by step and deduplicated.
    pub(crate) fn take_missing(&mut self) -> Vec<(usize, Vec<MissingLookupKey>)> {
        let mut by_step: Vec<_> = self.missing.drain().collect();
        for (_, missing) in &mut by_step {
            let mut seen = std::collections::HashSet::new();
            missing.retain(|entry| seen.insert(entry.key.clone()));
        }
        by_step.sort_by_key(|(step, _)| *step);
        by_step
    }

    /// Stores and caches a fetched result.
    pub(super) fn insert_fetched(
        &mut self,
        step: usize,
        missing: MissingLookupKey,
        result: KeyLookupOutcome,
        cache: &LookupResultCache,
    ) {
        let size = result.size();
        cache.put(&missing.key, result.clone(), size);
        self.store(step, missing.key, result, size);
    }

    /// Stores a result provided by a test.
    pub(crate) fn insert_stub(&mut self, step: usize, values: &[&Value], result: KeyLookupOutcome) {
        let mut key = Vec::new();
        encode_key(values, &mut key);
        let size = result.size();
        self.store(step, key.into(), result, size);
    }

    fn store(&mut self, step: usize, key: Box<[u8]>, result: KeyLookupOutcome, size: usize) {
        self.bytes += size + key.len();
        let result = if self.bytes > BYTES_PER_MESSAGE_MAX {
            let max = BYTES_PER_MESSAGE_MAX >> 20;
            KeyLookupOutcome::Rejected(
                format!("the lookup results for this message exceed {max} MiB").into(),
            )
        } else {
            result
        };
        self.results.entry(step).or_default().insert(key, result);
    }

    /// Clears the results if they exceed the size limit. The cache keeps its entries.
    pub(crate) fn clear_if_full(&mut self) {
        if self.bytes > BYTES_MAX {
            self.clear();
        }
    }

    /// Clears all results.
    pub(crate) fn clear(&mut self) {
        self.results.clear();
        self.bytes = 0;
    }
}

/// Encodes a key so that distinct keys have distinct bytes.
fn encode_key(values: &[&Value], key: &mut Vec<u8>) {
    key.clear();
    for value in values {
        match value {
            Value::String(text) => {
                key.push(b't');
                key.extend_from_slice(text.as_bytes());
            }
            Value::Number(number) => {
                key.push(b'n');
                key.extend_from_slice(number.as_str().as_bytes());
            }
            Value::Bool(flag) => key.push(if *flag { b'1' } else { b'0' }),
            other => {
                key.push(b'j');
                key.extend_from_slice(other.to_string().as_bytes());
            }
        }
        key.push(VALUE_TERMINATOR);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use serde_json::json;

    use super::*;

    fn cache() -> LookupResultCache {
        LookupResultCache::new(LookupCacheLimits {
            entries: 4,
            ttl: Duration::from_mins(5),
            miss_ttl: Duration::from_secs(1),
        })
    }

    fn found(value: Value) -> KeyLookupOutcome {
        KeyLookupOutcome::from_result(LookupResult::Found(value))
    }

    #[test]
    fn keys_differ_by_type_and_value_boundaries() {
        let (cache, mut results) = (cache(), LookupResults::default());
        let keys = [
            vec![json!(1)],
            vec![json!("1")],
            vec![json!(true)],
            vec![json!("a"), json!("b")],
            vec![json!("ab"), json!("")],
            vec![json!("it's \"one\"; -- ")],
        ];
        for key in keys.iter().chain(&keys) {
            let key: Vec<&Value> = key.iter().collect();
            assert_eq!(results.get(7, &key, &cache), Ok(None));
        }
        assert!(results.has_missing());
        let missing = results.take_missing();
        assert!(!results.has_missing());
        let [(7, missing)] = &missing[..] else {
            panic!("{missing:?}");
        };
        let values: Vec<_> = missing.iter().map(|entry| entry.values.clone()).collect();
        assert_eq!(values, keys, "each key once, in order");
    }

    #[test]
    fn fetched_results_survive_cache_eviction() {
        let (cache, mut results) = (cache(), LookupResults::default());
        let keys: Vec<Value> = (0..100).map(Value::from).collect();
        for key in &keys {
            assert_eq!(results.get(0, &[key], &cache), Ok(None));
        }
        for (_, missing) in results.take_missing() {
            for entry in missing {
                let result = found(entry.values[0].clone());
                results.insert_fetched(0, entry, result, &cache);
            }
        }
        for key in &keys {
            assert_eq!(results.get(0, &[key], &cache), Ok(Some(found(key.clone()))));
        }
        results.clear();
        let cached = keys
            .iter()
            .filter(|key| results.get(0, &[key], &cache) != Ok(None));
        assert!(cached.count() <= 4);
    }
}
