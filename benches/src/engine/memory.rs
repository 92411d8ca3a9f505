//! An in-memory source that emits prepared messages, and a sink that discards them.

use std::{
    future::ready,
    pin::Pin,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use anyhow::Context as _;
use async_trait::async_trait;
use hermod_sdk::{
    Batch, ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability, DeliveryGuarantee,
    Message, Position, PositionError, ReadLimit, ReadOutcome, Sink, SinkContext, SinkDurability,
    SinkFactory, SinkWriteResult, Source, SourceBatch, SourceContext, SourceFactory, TypedPosition,
};
use serde::{Deserialize, Serialize};

type BenchConnectorFuture<'a, T> =
    Pin<Box<dyn Future<Output = Result<T, ConnectorError>> + Send + 'a>>;

/// Source position: the number of messages read.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct MessageIndex(pub(crate) u64);

impl TypedPosition for MessageIndex {
    const VERSION: u16 = 1;

    fn covers(&self, other: &Self) -> bool {
        self.0 >= other.0
    }
}

/// Connector spec shared by the benchmark source and sink.
pub(crate) const SPEC: ConnectorSpec = ConnectorSpec {
    kind: "bench",
    title: "Bench",
    summary: "Emits or discards benchmark messages.",
    stability: ConnectorStability::Experimental,
    locality: ConnectorLocality::Any,
    confirms: SinkDurability::Durable,
    repeats: DeliveryGuarantee::AtLeastOnce,
    rereadable: true,
    partial: false,
};

/// Determines when a source ends.
#[derive(Clone, Copy, Debug)]
pub(crate) enum SourceLimit {
    /// After this many messages.
    Messages(u64),
    /// After the source has been open for this long.
    Time(Duration),
}

/// Factory for a finite source that limits its number of unacknowledged messages.
pub(crate) struct MemorySourceFactory {
    messages: Arc<Vec<Message>>,
    limit: SourceLimit,
    max_in_flight: u64,
    counts: Arc<SourceCounters>,
    opened_at: OnceLock<Instant>,
}

#[derive(Default)]
struct SourceCounters {
    emitted: AtomicU64,
    acknowledged: AtomicU64,
}

impl MemorySourceFactory {
    pub(crate) fn new(messages: Arc<Vec<Message>>, limit: SourceLimit, max_in_flight: u64) -> Self {
        let (counts, opened_at) = (Arc::default(), OnceLock::new());
        Self {
            messages,
            limit,
            max_in_flight,
            counts,
            opened_at,
        }
    }

    /// Opens the source at the first message.
    pub(crate) fn source(&self) -> impl Source + 'static {
        MemorySource {
            messages: self.messages.clone(),
            next: 0,
            limit: self.limit,
            opened_at: *self.opened_at.get_or_init(Instant::now),
            max_in_flight: self.max_in_flight,
            counts: self.counts.clone(),
        }
    }

    pub(crate) fn emitted(&self) -> u64 {
        self.counts.emitted.load(Ordering::Acquire)
    }

    pub(crate) fn acknowledged(&self) -> u64 {
        self.counts.acknowledged.load(Ordering::Acquire)
    }

    /// Returns when the source was opened.
    pub(crate) fn opened_at(&self) -> anyhow::Result<Instant> {
        self.opened_at
            .get()
            .copied()
            .context("the source was never opened")
    }
}

impl SourceFactory for MemorySourceFactory {
    fn open(
        &self,
        _: Option<Position>,
        _: SourceContext,
    ) -> BenchConnectorFuture<'_, Box<dyn Source>> {
        let source: Box<dyn Source> = Box::new(self.source());
        Box::pin(ready(Ok(source)))
    }

    fn probe(&self) -> BenchConnectorFuture<'_, ()> {
        Box::pin(ready(Ok(())))
    }

    fn covers(&self, position: &Position, other: &Position) -> Result<bool, PositionError> {
        position.covers::<MessageIndex>(other)
    }
}

struct MemorySource {
    messages: Arc<Vec<Message>>,
    next: u64,
    limit: SourceLimit,
    opened_at: Instant,
    max_in_flight: u64,
    counts: Arc<SourceCounters>,
}

impl MemorySource {
    /// Returns the number of remaining messages, or `u64::MAX` if it is unknown.
    fn remaining(&self) -> u64 {
        match self.limit {
            SourceLimit::Messages(count) => count - self.next,
            SourceLimit::Time(duration) if self.opened_at.elapsed() >= duration => 0,
            SourceLimit::Time(_) => u64::MAX,
        }
    }
}

#[async_trait]
impl Source for MemorySource {
    async fn read(&mut self, limit: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        let remaining = self.remaining();
        if remaining == 0 {
            return Ok(ReadOutcome::End);
        }
        let in_flight = self.next - self.counts.acknowledged.load(Ordering::Acquire);
        let capacity = self.max_in_flight - in_flight;
        if capacity == 0 {
            // Only an acknowledgment frees capacity, and it is delivered to this same source, so
            // the caller has to cancel this read first.
            std::future::pending::<()>().await;
        }
        let size = self.messages[0].size();
        let max_batch = limit.messages.min((limit.bytes / size).max(1)) as u64;
        // Emit the window in chunks as it frees up, so that one chunk is written while another is
        // synced.
        let chunk = (self.max_in_flight / 4).max(1);
        let end = self.next + max_batch.min(capacity).min(chunk).min(remaining);
        let message_at = |index: u64| self.messages[index as usize % self.messages.len()].clone();
        let messages = (self.next..end).map(message_at).collect();
        self.next = end;
        self.counts.emitted.store(end, Ordering::Release);
        Ok(ReadOutcome::Batch(SourceBatch {
            messages,
            position: Position::encode(1, &MessageIndex(end)),
        }))
    }

    async fn acknowledge(&mut self, position: &Position) -> Result<(), ConnectorError> {
        // A foreign position must not count as an acknowledgment. The final count check catches it.
        if let Ok(MessageIndex(index)) = position.decode() {
            self.counts.acknowledged.fetch_max(index, Ordering::Release);
        }
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }
}

/// Factory for a sink that counts messages and discards them.
#[derive(Default)]
pub(crate) struct NullSinkFactory {
    count: Arc<AtomicU64>,
}

impl NullSinkFactory {
    /// Returns the number of messages written.
    pub(crate) fn count(&self) -> u64 {
        self.count.load(Ordering::Acquire)
    }
}

impl SinkFactory for NullSinkFactory {
    fn spec(&self) -> ConnectorSpec {
        SPEC
    }

    fn repeats(&self) -> DeliveryGuarantee {
        SPEC.repeats
    }

    fn open(&self, _: SinkContext) -> BenchConnectorFuture<'_, Box<dyn Sink>> {
        let sink: Box<dyn Sink> = Box::new(CountingSink(self.count.clone()));
        Box::pin(ready(Ok(sink)))
    }

    fn probe(&self) -> BenchConnectorFuture<'_, ()> {
        Box::pin(ready(Ok(())))
    }
}

struct CountingSink(Arc<AtomicU64>);

#[async_trait]
impl Sink for CountingSink {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        self.0
            .fetch_add(batch.records.len() as u64, Ordering::Release);
        Ok(SinkWriteResult::All)
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }
}
