//! Fetch types shared by standalone and consumer group reads.

use std::{pin::Pin, time::Duration};

use futures_util::{
    FutureExt as _,
    future::{BoxFuture, MaybeDone, maybe_done},
};
use hermod_sdk::{ConnectorError, ReadLimit};

use super::config::RedisLossPolicy;
use crate::redis::entry::{RedisStreamEntry, unexpected_reply};

/// How long a blocking read waits for an entry before the streams are checked again.
pub(crate) const BLOCK_TIMEOUT: Duration = Duration::from_secs(5);

/// Number of entries to request before their typical size is known.
const INITIAL_COUNT: usize = 64;

/// A fetch in flight. It is stored in the source so that it survives a canceled read.
pub(crate) struct RedisPendingFetch<T> {
    request: MaybeDone<BoxFuture<'static, Result<T, ConnectorError>>>,
    /// Number of entries requested per stream.
    count: usize,
}

impl<T: Unpin> RedisPendingFetch<T> {
    /// Prepares a request, which is not sent until it is polled.
    pub(crate) fn new(
        count: usize,
        request: impl Future<Output = Result<T, ConnectorError>> + Send + 'static,
    ) -> Self {
        let request = maybe_done(request.boxed());
        Self { request, count }
    }

    /// Sends the request without waiting for the reply.
    pub(crate) fn start(mut self) -> Self {
        (&mut self.request).now_or_never();
        self
    }

    /// Waits for the reply.
    ///
    /// # Cancel safety
    /// Cancel safe: the call can be repeated.
    pub(crate) async fn wait(&mut self) -> Result<T, ConnectorError> {
        (&mut self.request).await;
        let result = Pin::new(&mut self.request).take_output();
        result.unwrap_or_else(|| Err(unexpected_reply()))
    }

    /// Returns whether any stream returned as many entries as requested, which suggests that it has
    /// more.
    pub(crate) fn is_full(&self, fetched: &FetchedRedisEntries) -> bool {
        fetched
            .iter()
            .any(|(_, entries)| entries.len() >= self.count)
    }
}

/// Fetched entries, by stream index.
pub(crate) type FetchedRedisEntries = Vec<(usize, Vec<RedisStreamEntry>)>;

/// Estimates the mean entry size so that a fetch fits in memory (I9).
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct EntrySizeEstimator {
    mean: Option<usize>,
}

impl EntrySizeEstimator {
    pub(crate) fn observe(&mut self, fetched: &FetchedRedisEntries) {
        let entries = fetched.iter().flat_map(|(_, entries)| entries);
        let (count, bytes) = entries.fold((0_usize, 0), |(count, bytes), entry| {
            (count + 1, bytes + entry.size())
        });
        let mean = usize::checked_div(bytes, count);
        self.mean = mean.or(self.mean);
    }

    /// Returns the `COUNT` to request, which the server applies to each stream separately.
    pub(crate) fn count(self, limit: ReadLimit, stream_count: usize) -> usize {
        let max_entries = match self.mean {
            Some(mean) => limit.bytes / mean.max(1),
            None => INITIAL_COUNT,
        };
        (max_entries.min(limit.messages) / stream_count.max(1)).max(1)
    }
}

/// Applies `on_loss`: logs the loss or stops the source.
pub(crate) fn handle_loss(
    loss: String,
    on_loss: RedisLossPolicy,
) -> Result<String, ConnectorError> {
    match on_loss {
        RedisLossPolicy::Stop => {
            let hint = "accept the gap, or set `on_loss` to `continue`, to resume with the remaining entries";
            Err(ConnectorError::gap(loss).with_remedy(hint))
        }
        RedisLossPolicy::Continue => {
            tracing::warn!("{loss}");
            Ok(loss)
        }
    }
}
