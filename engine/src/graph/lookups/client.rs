//! Sends a step's lookups through a request pool, and retries each request by itself (I14).

use std::{sync::Arc, time::Duration};

use hermod_sdk::{ConnectorError, ErrorPolicy, Lookup, LookupResult};
use serde_json::Value;
use tokio::time::{Instant, sleep_until};

use crate::primitives::{
    backoff::Backoff,
    request_pool::{
        AttemptKind, PoolOptions, REQUESTS_MAX, RetryHistory, shared::SharedRequestPool,
    },
};

const RETRY_INTERVAL: Duration = Duration::from_millis(100);
const RETRY_INTERVAL_MAX: Duration = Duration::from_secs(30);

/// The most queries in flight to a source that answers many keys at once.
const QUERIES_MAX: usize = 4;

/// Learns of the failures that are retried.
pub(crate) trait LookupObserver: Send {
    fn on_failure(&mut self, error: &ConnectorError);
}

/// The connection of a lookup step to its source, shared by all evaluators.
pub(crate) struct LookupClient {
    lookup: Arc<dyn Lookup>,
    pool: SharedRequestPool,
    keys_per_request: usize,
}

impl LookupClient {
    pub(in crate::graph) fn new(lookup: Arc<dyn Lookup>, rate_limit: Option<u64>) -> Self {
        let is_adaptive = lookup.requests_each_key();
        let (requests_max, keys_per_request) = if is_adaptive {
            (REQUESTS_MAX, 1)
        } else {
            (
                QUERIES_MAX,
                rate_limit.map_or(usize::MAX, |rate| rate.max(1) as usize),
            )
        };

        let pool = SharedRequestPool::new(PoolOptions {
            requests_max,
            is_adaptive,
            rate_limit,
            pause_max: RETRY_INTERVAL_MAX,
        });
        Self {
            lookup,
            pool,
            keys_per_request,
        }
    }

    pub(crate) fn keys_per_request(&self) -> usize {
        self.keys_per_request
    }

    pub(in crate::graph) fn decimal_comma(&self) -> Option<bool> {
        self.lookup.decimal_comma()
    }

    /// Retries a request until it has a final answer, so that an outage creates no dead letters.
    /// `id` tells it from other requests.
    ///
    /// # Errors
    /// Returns an error that must stop the workflow.
    pub(crate) async fn find(
        &self,
        id: u64,
        keys: &[Vec<Value>],
        observer: &mut dyn LookupObserver,
    ) -> Result<Vec<LookupResult>, ConnectorError> {
        let mut history = RetryHistory::new(Backoff::new(RETRY_INTERVAL, RETRY_INTERVAL_MAX));
        let mut kind = AttemptKind::First;
        loop {
            let permit = self.pool.acquire(kind, keys.len()).await;
            let started = Instant::now();
            let result = self.lookup.find(keys).await;
            let now = Instant::now();

            let error = match result {
                Ok(results) => {
                    permit.finish(|pool| pool.record_success(started, now));
                    return Ok(results);
                }
                Err(error) => error,
            };
            let due = match error.kind().policy() {
                ErrorPolicy::Stop => return Err(error),
                ErrorPolicy::DeadLetter => {
                    permit.finish(|pool| pool.record_rejection(now));
                    return Ok(vec![LookupResult::Refused(error.report()); keys.len()]);
                }
                ErrorPolicy::Pause => permit.finish(|pool| {
                    pool.record_failure(id, &mut history, (&error).into(), started, now)
                }),
            };

            observer.on_failure(&error);
            sleep_until(due).await;
            kind = AttemptKind::Retry;
        }
    }
}
