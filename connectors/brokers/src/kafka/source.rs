//! The `kafka` source: a consumer group member that tracks its own position.
//!
//! [`poller`] polls in a separate task, so that the member stays alive while the log is full.
//! [`partitions`] is the partition state shared by the source and that task, [`group`] handles
//! rebalances, [`start`] chooses the offset at which a partition starts, and [`range`] checks that
//! the offset still exists.

mod check;
mod config;
mod group;
mod partitions;
mod pattern;
mod poller;
mod position;
mod range;
mod sample;
mod start;
mod subscription;

use std::{collections::VecDeque, sync::Arc, time::Duration};

use async_trait::async_trait;
use hermod_sdk::{
    ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability, Dataset,
    DeliveryGuarantee, ErrorKind, GapRemedy, Message, Position, PreflightFinding, ReadLimit,
    ReadOutcome, SinkDurability, Source, SourceBatch, SourceCapabilities, SourceConnector,
    SourceContext, SourceReport, Text,
    internal::{InputLocator, Opaque, OwnOutput},
};
use krafka::consumer::Consumer;
use tokio::{
    sync::{
        mpsc::{Receiver, channel},
        watch,
    },
    task::JoinSet,
    time::timeout,
};

use super::{
    preflight,
    record::{estimated_message_size, record_to_message},
    topic::describe,
};
use config::default_group_id;
use group::KafkaGroupMember;
use partitions::KafkaPartitionTracker;
use poller::{KafkaFetchResult, KafkaPollTask, PartitionRecords};
use subscription::KafkaSubscription;

pub use config::{KafkaLossPolicy, KafkaSourceConfig, KafkaStart};
pub use position::KafkaOffset;

/// Number of fetch results that may be queued for the reader.
const FETCH_QUEUE_CAPACITY: usize = 4;
/// Time allowed for the task to commit and leave the group.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);

/// Reads Apache Kafka topics as a member of a consumer group.
pub struct KafkaSource {
    consumer: Arc<Opaque<Consumer>>,
    fetched: Receiver<KafkaFetchResult>,
    ready: VecDeque<PartitionRecords>,
    partitions: Arc<KafkaPartitionTracker>,
    generation: u64,
    position_per_message: bool,
    report: watch::Receiver<SourceReport>,
    /// Signals the task to stop.
    shutdown: watch::Sender<bool>,
    tasks: JoinSet<()>,
}

impl KafkaSource {
    async fn start(
        config: &KafkaSourceConfig,
        position: Option<Position>,
        cx: &SourceContext,
        accepts_gap: bool,
    ) -> Result<Self, ConnectorError> {
        let stored = position.as_ref().map(position::decode).transpose()?;
        let kafka = config.access().connect().await?;
        let partitions = KafkaPartitionTracker::new(stored.unwrap_or_default(), config.on_loss);
        partitions.lock().accepts_gap = accepts_gap;
        let subscription = KafkaSubscription::open(&kafka, config, &partitions).await?;
        let partitions = Arc::new(partitions);
        let member = KafkaGroupMember::new(kafka, config, cx, Arc::clone(&partitions));
        let consumer = member.join(subscription.topics(), cx).await?;
        let (sender, receiver) = channel(FETCH_QUEUE_CAPACITY);
        let (shutdown, shutdown_rx) = watch::channel(false);
        // A source whose first report is empty is not asked for reports again.
        let mut initial = SourceReport::default();
        initial.phase = "joining the consumer group".into();
        let (report_tx, report) = watch::channel(initial);
        let mut tasks = JoinSet::new();
        let poller = KafkaPollTask::new(Arc::clone(&consumer), member, subscription, sender);
        tasks.spawn(poller.run(shutdown_rx, report_tx));
        Ok(Self {
            consumer,
            fetched: receiver,
            ready: VecDeque::new(),
            partitions,
            generation: cx.generation,
            position_per_message: false,
            report,
            shutdown,
            tasks,
        })
    }

    /// Takes buffered records up to the limit. Returns `None` if they all belong to partitions that
    /// are no longer assigned.
    fn take_batch(&mut self, limit: ReadLimit) -> Result<Option<SourceBatch>, ConnectorError> {
        let (mut messages, mut bytes) = (Vec::new(), 0);
        let mut position: Option<Position> = None;
        let mut is_full = false;
        let mut partitions = self.partitions.lock();
        while !is_full && let Some(run) = self.ready.front_mut() {
            let Some(partition) = partitions.readable(&run.partition) else {
                self.ready.pop_front();
                continue;
            };
            let count_before = messages.len();
            while let Some(record) = run.records.front() {
                bytes += estimated_message_size(record);
                is_full = messages.len() >= limit.messages.max(1) || bytes > limit.bytes;
                if is_full && !messages.is_empty() {
                    break;
                }
                let Some(record) = run.records.pop_front() else {
                    break;
                };
                // After a rebalance a record may be buffered twice.
                if record.offset < partition.next {
                    continue;
                }
                partition.next = record.offset + 1;
                let mut message = record_to_message(record);
                if self.position_per_message {
                    message.position = Some(partition.position(self.generation, &run.partition)?);
                }
                messages.push(message);
            }
            if messages.len() > count_before {
                let partition_position = partition.position(self.generation, &run.partition)?;
                match &mut position {
                    Some(position) => position.merge(&partition_position),
                    None => position = Some(partition_position),
                }
            }
            if run.records.is_empty() {
                self.ready.pop_front();
            }
        }
        drop(partitions);
        let Some(position) = position else {
            return Ok(None);
        };
        if let Some(last) = messages.last_mut() {
            last.position.get_or_insert_with(|| position.clone());
        }
        Ok(Some(SourceBatch { messages, position }))
    }
}

#[async_trait]
impl Source for KafkaSource {
    /// # Cancel safety
    /// Received records are moved to `ready` without an intervening await and stay there until they
    /// are returned.
    async fn read(&mut self, limit: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        loop {
            if let Some(position) = self.partitions.take_position_changes(self.generation)? {
                let messages = Vec::new();
                return Ok(ReadOutcome::Batch(SourceBatch { messages, position }));
            }
            if let Some(batch) = self.take_batch(limit)? {
                return Ok(ReadOutcome::Batch(batch));
            }
            tokio::select! {
                biased;
                () = self.partitions.position_changed() => {}
                fetched = self.fetched.recv() => {
                    let left_group = || ConnectorError::new(ErrorKind::Unavailable, "the consumer has left its group");
                    self.ready = fetched.ok_or_else(left_group)??.into();
                }
            }
        }
    }

    fn mark_each(&mut self, enabled: bool) {
        self.position_per_message = enabled;
    }

    async fn acknowledge(&mut self, position: &Position) -> Result<(), ConnectorError> {
        self.partitions.acknowledge(position)
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.shutdown.send_replace(true);
        self.consumer.wakeup();
        self.fetched.close();
        while self.fetched.try_recv().is_ok() {}
        let tasks_finished = async { while self.tasks.join_next().await.is_some() {} };
        if timeout(SHUTDOWN_TIMEOUT, tasks_finished).await.is_err() {
            tracing::debug!(
                "timed out leaving the consumer group; the membership expires on its own"
            );
            self.tasks.shutdown().await;
        }
        Ok(())
    }

    fn report(&self) -> SourceReport {
        self.report.borrow().clone()
    }
}

#[async_trait]
impl SourceConnector for KafkaSource {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "kafka",
        title: "Apache Kafka",
        summary: "Reads topics as a consumer group member and commits offsets only for messages that are safely stored.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Durable,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: true,
        partial: false,
    };
    const VERIFIED: Option<&'static str> = Some("Apache Kafka 4.2 and 4.4");
    type Config = KafkaSourceConfig;
    type At = KafkaOffset;

    async fn open(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
    ) -> Result<Self, ConnectorError> {
        Self::start(&config, position, &cx, false).await
    }

    async fn open_after_gap(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
        _: GapRemedy,
    ) -> Result<Self, ConnectorError> {
        Self::start(&config, position, &cx, true).await
    }

    fn input_pattern(config: &Self::Config) -> Option<InputLocator> {
        pattern::locator(config)
    }

    fn skip_own_output(config: &mut Self::Config, own_output: &OwnOutput) {
        config.own_output = Some(own_output.clone());
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        let kafka = config.access().connect().await?;
        for topic in &config.topics {
            describe(&kafka, topic).await?;
        }
        Ok(())
    }

    fn terms(_: &Self::Config) -> SourceCapabilities {
        SourceCapabilities::of(&Self::SPEC)
            .with_partitions()
            .with_gap_remedies(&[GapRemedy::Accept])
    }

    async fn check(config: &Self::Config) -> Result<Vec<PreflightFinding>, ConnectorError> {
        check::source(config).await
    }

    async fn discover(config: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        let kafka = config.access().connect().await?;
        preflight::discover(&kafka).await
    }

    async fn sample(
        config: &Self::Config,
        dataset: &Dataset,
        messages: usize,
    ) -> Result<Vec<Message>, ConnectorError> {
        sample::read(config, &dataset.name, messages).await
    }

    fn traces(config: &Self::Config, cx: &SourceContext) -> Option<Text> {
        let has_dedicated_group = config.group_id.is_none();
        has_dedicated_group.then(|| format!("group `{}`", default_group_id(cx)).into())
    }

    async fn remove(config: &Self::Config, cx: &SourceContext) -> Result<(), ConnectorError> {
        let kafka = config.access().connect().await?;
        group::delete_group(&kafka, &default_group_id(cx)).await
    }
}
