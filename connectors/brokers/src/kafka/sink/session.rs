//! A write session, which runs under a lease until the first failure.

use std::{
    sync::Arc,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use futures_util::future::BoxFuture;
use hermod_connectors_kit::{
    offset::LockedSqlOffset,
    outcome::{
        RejectedSqlRecord, TransactionProgress, batch_outcome, offset_to_commit, seq_group_start,
    },
};
use hermod_sdk::{
    Batch, CommittedOffset, ConnectorError, ErrorKind, Message, OutputFormat, RecordOutcome,
    SinkContext, SinkOwnership, SinkWriteResult, internal::Opaque,
};
use krafka::{Kafka, consumer::IsolationLevel};
use tokio::time::timeout;

use super::{
    KafkaSinkConfig,
    offset_store::{KafkaOffsetEntries, KafkaOffsetEntry},
    router::KafkaTopicRouter,
};
use crate::kafka::{
    client::{
        KafkaIdempotentProducer, KafkaProducer, KafkaTransactionalProducer, ProducerBatching,
        TopicRecord,
    },
    error::fenced_as_retryable,
    record::OutgoingKafkaRecord,
};

/// Expected time to read the offset topic if no open transaction blocks it.
const FAST_READ_TIMEOUT: Duration = Duration::from_secs(1);

/// Settings that are fixed while the sink is open.
pub(crate) struct KafkaSinkTarget {
    pub(crate) kafka: Arc<Opaque<Kafka>>,
    router: KafkaTopicRouter,
    pub(crate) offset_topic: Arc<str>,
    pub(crate) format: OutputFormat,
    pub(crate) compression: krafka::Compression,
    pub(crate) cx: SinkContext,
}

impl KafkaSinkTarget {
    pub(crate) fn new(
        kafka: Arc<Opaque<Kafka>>,
        config: &KafkaSinkConfig,
        cx: SinkContext,
    ) -> Result<Self, ConnectorError> {
        Ok(Self {
            router: KafkaTopicRouter::new(kafka.clone(), config)?,
            kafka,
            offset_topic: (&*config.token_topic).into(),
            format: config.format,
            compression: config.compression.into(),
            cx,
        })
    }

    /// Looks up the topics anew and returns the batching that they allow.
    async fn batching(&mut self) -> Result<ProducerBatching, ConnectorError> {
        Ok(ProducerBatching {
            compression: self.compression,
            max_bytes: self.router.refresh().await?,
        })
    }

    /// Converts a message to a record, or returns why its topic would reject it.
    async fn prepare(
        &mut self,
        message: &Message,
        now_ms: i64,
    ) -> Result<Result<TopicRecord, String>, ConnectorError> {
        Ok(self.router.route(message).await?.and_then(|topic| {
            let record = OutgoingKafkaRecord::from_message(message, self.format);
            match topic.limits.rejection_reason(&record, now_ms) {
                Some(reason) => Err(reason),
                None => Ok(topic_record(&topic.name, record)),
            }
        }))
    }

    /// Returns the transactional ID for a stream. The empty stream name stands for the sink's
    /// fence.
    fn transactional_id(&self, stream: &str) -> String {
        let SinkContext { workflow, sink, .. } = &self.cx;
        format!("hermod/{workflow}/{sink}/{stream}")
    }

    async fn read_offsets(&self) -> Result<KafkaOffsetEntries, ConnectorError> {
        self.read_offsets_with(IsolationLevel::ReadCommitted).await
    }

    async fn read_offsets_with(
        &self,
        isolation: IsolationLevel,
    ) -> Result<KafkaOffsetEntries, ConnectorError> {
        KafkaOffsetEntries::read(&self.kafka, &self.offset_topic, &self.cx, isolation).await
    }

    /// Reads the committed offsets before any producer is open. The open transaction of a crashed
    /// session blocks the read until the cluster aborts it, which takes a minute or more; taking
    /// over its transactional ID aborts it immediately.
    ///
    /// I5: this writes nothing. If the ID turns out to belong to a newer owner, that owner reclaims
    /// it.
    async fn read_initial_offsets(
        &self,
        batching: ProducerBatching,
    ) -> Result<KafkaOffsetEntries, ConnectorError> {
        if let Ok(entries) = timeout(FAST_READ_TIMEOUT, self.read_offsets()).await {
            return entries;
        }
        let entries = self
            .read_offsets_with(IsolationLevel::ReadUncommitted)
            .await?;
        let fence = (self.cx.tenure == SinkOwnership::Owner).then_some("");
        let own_streams = fence.into_iter().chain([&*self.cx.stream]);
        let own_streams = own_streams.filter(|stream| entries.get(stream).is_some());
        for stream in own_streams.chain(entries.stale_streams(&self.cx.stream, self.cx.epoch)) {
            let producer = KafkaTransactionalProducer::open(
                &self.kafka,
                batching,
                &self.transactional_id(stream),
            )
            .await?;
            producer.close().await;
        }
        self.read_offsets().await
    }
}

/// Writes batches until one fails. The next session reads the committed offset to find out what was
/// written.
pub(crate) struct KafkaSinkSession {
    writer: Box<dyn KafkaProducer>,

    /// The stream's committed offset; `None` if duplicates are allowed.
    committed: Option<LockedSqlOffset>,
}

impl KafkaSinkSession {
    /// Opens an at-least-once session.
    pub(crate) fn open_at_least_once(
        target: &mut KafkaSinkTarget,
    ) -> BoxFuture<'_, Result<Self, ConnectorError>> {
        Box::pin(async move {
            let batching = target.batching().await?;
            let writer = KafkaIdempotentProducer::open(&target.kafka, batching).await?;
            Ok(Self {
                writer: Box::new(writer),
                committed: None,
            })
        })
    }

    /// Opens an exactly-once session and returns the committed offset of each stream.
    ///
    /// I5: the fence is raised before taking over the IDs of other streams, and is checked again
    /// after taking our own. Whatever a stale owner does concurrently, it either sees the fence or
    /// loses its ID.
    pub(crate) fn open_exactly_once(
        target: &mut KafkaSinkTarget,
    ) -> BoxFuture<'_, Result<(Self, Vec<CommittedOffset>), ConnectorError>> {
        Box::pin(async move {
            let batching = target.batching().await?;
            let target = &*target;
            let (kafka, cx) = (&target.kafka, &target.cx);
            if cx.stream.is_empty() {
                let message = "the stream name must not be empty, because that name is reserved for the fence";
                return Err(ConnectorError::new(ErrorKind::Internal, message));
            }

            let entries = target.read_initial_offsets(batching).await?;
            entries.check_epoch(cx)?;
            let is_raised = entries.get("").is_some_and(|fence| fence.epoch >= cx.epoch);
            if cx.tenure == SinkOwnership::Owner && !is_raised {
                let fence =
                    KafkaTransactionalProducer::open(kafka, batching, &target.transactional_id(""))
                        .await?;
                let raise_fence = async {
                    // An owner that got there first is visible only once our producer is initialized.
                    target.read_offsets().await?.check_epoch(cx)?;
                    let record = KafkaOffsetEntry::new(cx.epoch, None, None).to_record(cx, "")?;
                    let result = fence
                        .write(vec![topic_record(&target.offset_topic, record)])
                        .await;
                    result.map_err(fenced_as_retryable)
                };
                let raise_fence = raise_fence.await;
                fence.close().await;
                raise_fence?;
            }
            let writer = KafkaTransactionalProducer::open(
                kafka,
                batching,
                &target.transactional_id(&cx.stream),
            )
            .await?;
            let entries = match claim_stream(target, batching, &writer).await {
                Ok(entries) => entries,
                Err(error) => {
                    writer.close().await;
                    return Err(error);
                }
            };
            let last = entries.get(&cx.stream).and_then(|entry| entry.last);
            let session = Self {
                writer: Box::new(writer),
                committed: Some(LockedSqlOffset { last }),
            };
            Ok((session, entries.committed()?))
        })
    }

    pub(crate) async fn write(
        &mut self,
        target: &mut KafkaSinkTarget,
        batch: &Batch,
    ) -> Result<SinkWriteResult, ConnectorError> {
        match self.committed {
            Some(committed) => self.write_exactly_once(target, batch, committed).await,
            None => self.write_at_least_once(target, batch).await,
        }
    }

    async fn write_exactly_once(
        &mut self,
        target: &mut KafkaSinkTarget,
        batch: &Batch,
        committed: LockedSqlOffset,
    ) -> Result<SinkWriteResult, ConnectorError> {
        let unwritten = committed.unwritten(batch);
        let now = now_ms();
        let (mut records, mut rejected) = (Vec::with_capacity(unwritten.len() + 1), None);
        for (index, record) in unwritten.iter().enumerate() {
            match target.prepare(&record.message, now).await? {
                Ok(record) => records.push(record),
                Err(reason) => {
                    records.truncate(seq_group_start(&unwritten, index));
                    rejected = Some(RejectedSqlRecord { index, reason });
                    break;
                }
            }
        }
        let progress = TransactionProgress {
            count: records.len(),
            rejected,
        };
        let Some((last, position)) = offset_to_commit(batch, committed.last, &unwritten, &progress)
        else {
            return Ok(batch_outcome(batch, committed.last, &progress));
        };
        let entry = KafkaOffsetEntry::new(target.cx.epoch, Some(last), position);
        let offset_record = entry.to_record(&target.cx, &target.cx.stream)?;
        records.push(topic_record(&target.offset_topic, offset_record));
        self.writer.write(records).await?;
        self.committed = Some(LockedSqlOffset { last: Some(last) });
        Ok(batch_outcome(batch, committed.last, &progress))
    }

    async fn write_at_least_once(
        &self,
        target: &mut KafkaSinkTarget,
        batch: &Batch,
    ) -> Result<SinkWriteResult, ConnectorError> {
        let now = now_ms();
        let mut reasons = Vec::with_capacity(batch.records.len());
        let mut records = Vec::with_capacity(batch.records.len());
        for record in &batch.records {
            let prepared = target.prepare(&record.message, now).await?;
            reasons.push(prepared.map(|record| records.push(record)).err());
        }
        let mut results = self.writer.write(records).await?.into_iter();
        let outcomes = reasons.into_iter().map(|reason| {
            let reason = reason.or_else(|| results.next().flatten());
            reason.map_or(RecordOutcome::Written, |reason| RecordOutcome::Rejected {
                reason,
            })
        });
        Ok(SinkWriteResult::Each(outcomes.collect()))
    }

    /// Resets the stream's committed offset to an earlier sequence number.
    pub(crate) fn rewind<'a>(
        &'a mut self,
        target: &'a KafkaSinkTarget,
        last: Option<u64>,
    ) -> BoxFuture<'a, Result<(), ConnectorError>> {
        Box::pin(async move {
            if self.committed.is_some() {
                let entry = KafkaOffsetEntry::new(target.cx.epoch, last, None);
                let record = entry.to_record(&target.cx, &target.cx.stream)?;
                self.writer
                    .write(vec![topic_record(&target.offset_topic, record)])
                    .await?;
                self.committed = Some(LockedSqlOffset { last });
            }
            Ok(())
        })
    }

    pub(crate) async fn close(&self) {
        self.writer.close().await;
    }
}

/// Takes over the stream with its producer, and returns the offsets of all streams.
async fn claim_stream(
    target: &KafkaSinkTarget,
    batching: ProducerBatching,
    writer: &KafkaTransactionalProducer,
) -> Result<KafkaOffsetEntries, ConnectorError> {
    let cx = &target.cx;
    let mut entries = target.read_offsets().await?;
    let own_entry = entries.get(&cx.stream);
    if own_entry.is_none_or(|own_entry| own_entry.epoch < cx.epoch) {
        let entry = KafkaOffsetEntry {
            epoch: cx.epoch,
            ..own_entry.cloned().unwrap_or_default()
        };
        entries.check_epoch(cx)?;
        let record = entry.to_record(cx, &cx.stream)?;
        let records = vec![topic_record(&target.offset_topic, record)];
        writer.write(records).await.map_err(fenced_as_retryable)?;
        entries = target.read_offsets().await?;
    }
    entries.check_epoch(cx)?;
    if cx.tenure == SinkOwnership::Owner {
        for stream in entries.stale_streams(&cx.stream, cx.epoch) {
            let stale_producer = KafkaTransactionalProducer::open(
                &target.kafka,
                batching,
                &target.transactional_id(stream),
            )
            .await?;
            stale_producer.close().await;
        }
    }
    Ok(entries)
}

fn topic_record(topic: &Arc<str>, record: OutgoingKafkaRecord) -> TopicRecord {
    TopicRecord {
        topic: Arc::clone(topic),
        record,
    }
}

/// Returns the current time in milliseconds since the Unix epoch.
fn now_ms() -> i64 {
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH);
    since_epoch.map_or(0, |since_epoch| since_epoch.as_millis() as i64)
}
