//! Consumer group membership and rebalance handling.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::{Arc, Mutex, PoisonError, Weak},
    time::Duration,
};

use futures_util::future::BoxFuture;
use hermod_sdk::{ConnectorError, ErrorKind, SourceContext, internal::Opaque};
use krafka::{
    Kafka, KrafkaError,
    admin::{
        DeleteConsumerGroupsOptions, DescribeConsumerGroupsOptions,
        ListConsumerGroupOffsetsOptions, ListOffsetsOptions, OffsetSpec,
    },
    consumer::{
        AutoOffsetReset, Consumer, ConsumerRebalanceListener, IsolationLevel, OffsetAndMetadata,
        PartitionAssignmentStrategy, TopicPartition,
    },
    error::ErrorCode,
};

use super::{
    config::{KafkaSourceConfig, KafkaStart},
    partitions::KafkaPartitionTracker,
    position::KafkaPartitionKey,
    range,
    start::{KnownPartitionOffsets, PartitionStart},
};
use crate::kafka::error::connector_error;

/// Time without a heartbeat after which the group reassigns a member's partitions.
const SESSION_TIMEOUT: Duration = Duration::from_secs(15);
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(3);
/// Maximum size of a fetch response, in total and per partition.
const FETCH_BYTES: i32 = 8 << 20;
const PARTITION_BYTES: i32 = 1 << 20;
/// Maximum number of records per poll.
const MAX_POLL_RECORDS: i32 = 4096;

/// A consumer group member.
#[derive(Clone)]
pub(crate) struct KafkaGroupMember(Arc<GroupMemberInner>);

struct GroupMemberInner {
    kafka: Arc<Opaque<Kafka>>,
    group: String,
    /// Metadata that identifies our offset commits.
    commit_metadata: String,
    start: KafkaStart,
    partitions: Arc<KafkaPartitionTracker>,
    consumer: Mutex<Weak<Opaque<Consumer>>>,
    /// The member ID under which the current partitions were assigned.
    member_id: Mutex<Option<String>>,
    failure: Mutex<Option<ConnectorError>>,
}

impl KafkaGroupMember {
    pub(crate) fn new(
        kafka: Arc<Opaque<Kafka>>,
        config: &KafkaSourceConfig,
        cx: &SourceContext,
        partitions: Arc<KafkaPartitionTracker>,
    ) -> Self {
        Self(Arc::new(GroupMemberInner {
            kafka,
            group: config.group(cx),
            commit_metadata: format!("hermod {}/{}", cx.workflow, cx.source),
            start: config.start,
            partitions,
            consumer: Mutex::default(),
            member_id: Mutex::default(),
            failure: Mutex::default(),
        }))
    }

    /// Joins the group as a static member named after the source. A restarted consumer therefore
    /// replaces a crashed one immediately, and if two run at the same time, the older one is
    /// fenced.
    pub(crate) fn join<'a>(
        &'a self,
        topics: impl Iterator<Item = &'a String> + Send + 'a,
        cx: &'a SourceContext,
    ) -> BoxFuture<'a, Result<Arc<Opaque<Consumer>>, ConnectorError>> {
        Box::pin(async move {
            let consumer = self
                .0
                .kafka
                .consumer(&*self.0.group)
                .group_instance_id(sanitize_name(&format!(
                    "hermod.{}.{}",
                    cx.workflow, cx.source
                )))
                // The group uses the first assignor that all of its members support.
                .partition_assignment_strategies([
                    PartitionAssignmentStrategy::CooperativeSticky,
                    PartitionAssignmentStrategy::Range,
                    PartitionAssignmentStrategy::RoundRobin,
                ])
                .enable_auto_commit(false)
                .auto_offset_reset(AutoOffsetReset::None)
                .isolation_level(IsolationLevel::ReadCommitted)
                .session_timeout(SESSION_TIMEOUT)
                .heartbeat_interval(HEARTBEAT_INTERVAL)
                .fetch_max_bytes(FETCH_BYTES)
                .max_partition_fetch_bytes(PARTITION_BYTES)
                .max_poll_records(MAX_POLL_RECORDS)
                .metrics_push(false)
                .rebalance_listener(self.clone())
                .build()
                .await
                .map_err(|error| connector_error(&error))?;
            let consumer = Arc::new(Opaque::new(consumer));
            *lock(&self.0.consumer) = Arc::downgrade(&consumer);
            let subscribed = consumer.subscribe(topics).await;
            subscribed.map_err(|error| connector_error(&error))?;
            Ok(consumer)
        })
    }

    pub(crate) fn partitions(&self) -> &KafkaPartitionTracker {
        &self.0.partitions
    }

    pub(crate) fn kafka(&self) -> &Kafka {
        &self.0.kafka
    }

    /// Returns the partitions that all members together own of the topics in `own`. The result is
    /// empty if the group cannot be described.
    pub(crate) async fn group_assignment(
        &self,
        own: &HashMap<String, Vec<i32>>,
    ) -> HashMap<String, Vec<i32>> {
        let groups = self
            .0
            .kafka
            .admin()
            .describe_consumer_groups([&*self.0.group], DescribeConsumerGroupsOptions::default())
            .await
            .unwrap_or_default();
        let topics = groups
            .into_values()
            .flatten()
            .flat_map(|group| group.members)
            .flat_map(|member| member.assignment.unwrap_or_default());

        let mut assignment: HashMap<String, Vec<i32>> = HashMap::new();
        for topic in topics {
            if own.contains_key(&topic.topic_name) {
                assignment
                    .entry(topic.topic_name)
                    .or_default()
                    .extend(topic.partitions);
            }
        }
        assignment
    }

    /// Takes the error, if any, that occurred while starting newly assigned partitions.
    pub(crate) fn take_failure(&self) -> Option<ConnectorError> {
        lock(&self.0.failure).take()
    }

    /// Commits the acknowledged offsets to the group. A failed commit is retried with the next one.
    pub(crate) async fn commit(&self) {
        let Some(consumer) = lock(&self.0.consumer).upgrade() else {
            return;
        };
        if !self.has_same_member_id(&consumer).await {
            return;
        }
        let offsets = self.0.partitions.take_uncommitted();
        if offsets.is_empty() {
            return;
        }
        let offsets = offsets.into_iter().map(|((topic, partition), next)| {
            let offset = OffsetAndMetadata::with_metadata(next, &*self.0.commit_metadata);
            (TopicPartition::new(&*topic, partition), offset)
        });
        let committed = consumer.commit_offsets(offsets.collect::<Vec<_>>()).await;
        if let Err(error) = committed {
            tracing::debug!(%error, group = %self.0.group, "offset commit failed");
            self.0.partitions.mark_commit_failed();
        }
    }

    /// Returns whether we still have the member ID under which our partitions were assigned.
    ///
    /// An expired member rejoins under a new ID. If a commit or a rebalance discovers the expiry,
    /// the library silently keeps the partitions, although another member may have owned them in
    /// the meantime. All partitions must then be restarted.
    async fn has_same_member_id(&self, consumer: &Consumer) -> bool {
        let Some(metadata) = consumer.group_metadata().await else {
            return false;
        };
        let mut id = lock(&self.0.member_id);
        let is_current =
            id.get_or_insert_with(|| metadata.member_id().to_owned()) == metadata.member_id();
        if !is_current {
            let message = "the consumer's group membership expired, and its partitions may have been reassigned";
            let error = ConnectorError::new(ErrorKind::Unavailable, message);
            lock(&self.0.failure).get_or_insert(error);
        }
        is_current
    }

    /// Seeks newly assigned partitions to where reading left off.
    async fn start_partitions(&self, partitions: &[TopicPartition]) -> Result<(), ConnectorError> {
        let convert_error = |error| connector_error(&error);
        let admin = self.0.kafka.admin();
        let options = ListConsumerGroupOffsetsOptions::default();
        let listed = admin.list_consumer_group_offsets(&*self.0.group, options);
        let mut committed = BTreeMap::new();
        for (key, offset) in listed.await.map_err(convert_error)? {
            let offset = offset.map_err(convert_error)?;
            if let Some(next) = offset.offset.filter(|next| *next >= 0) {
                let is_ours = offset.metadata.as_deref() == Some(&*self.0.commit_metadata);
                committed.insert((key.topic, key.partition), (next, is_ours));
            }
        }
        let topics: BTreeSet<String> = committed.keys().map(|(topic, _)| topic.clone()).collect();
        let (mut starts, mut to_resolve) = (Vec::new(), Vec::new());
        // A static member may inherit partitions of a topic that is no longer configured.
        let is_subscribed = |key: &&TopicPartition| self.0.partitions.is_registered(&key.topic);
        for key in partitions.iter().filter(is_subscribed) {
            let assigned: KafkaPartitionKey = (key.topic.as_str().into(), key.partition);
            let (stored, read) = self.0.partitions.local_offsets(&assigned);
            let group_offset = committed.get(&(key.topic.clone(), key.partition));
            let group_offset = group_offset.filter(|_| !self.0.partitions.is_recreated(&key.topic));
            let offsets = KnownPartitionOffsets {
                stored,
                read,
                committed: group_offset.map(|(next, _)| *next),
                is_committed_by_us: group_offset.is_some_and(|(_, is_ours)| *is_ours),
                has_read_topic: topics.contains(&key.topic)
                    || self.0.partitions.has_read_topic(&key.topic),
            };
            match offsets.resolve(self.0.start) {
                PartitionStart::At(next) => starts.push((assigned, next)),
                PartitionStart::Oldest => to_resolve.push((key.clone(), OffsetSpec::Earliest)),
                PartitionStart::Newest => to_resolve.push((key.clone(), OffsetSpec::Latest)),
            }
        }
        for gap in range::find_gaps(&self.0.kafka, &starts).await? {
            self.0.partitions.report_loss(gap.description)?;
            let keys = starts.iter_mut();
            for (_, next) in keys.filter(|(key, _)| *key == gap.partition) {
                *next = gap.oldest;
            }
        }
        if !to_resolve.is_empty() {
            let options = ListOffsetsOptions::default().read_committed(true);
            for (key, offset) in admin
                .list_offsets(to_resolve, options)
                .await
                .map_err(convert_error)?
            {
                let next = offset.map_err(convert_error)?.offset;
                starts.push(((key.topic.as_str().into(), key.partition), next));
            }
        }
        let consumer = lock(&self.0.consumer).upgrade();
        if let Some(consumer) = consumer {
            let keys = starts.iter();
            let keys = keys.map(|((topic, partition), next)| {
                (TopicPartition::new(&**topic, *partition), *next)
            });
            let keys: Vec<_> = keys.collect();
            consumer.seek_many(keys).await.map_err(convert_error)?;
        }
        self.0.partitions.assign(starts);
        // Commit now, so that the partition's next owner does not treat it as never read.
        self.commit().await;
        Ok(())
    }
}

/// Deletes a source's dedicated consumer group.
pub(crate) async fn delete_group(kafka: &Kafka, group: &str) -> Result<(), ConnectorError> {
    let options = DeleteConsumerGroupsOptions::default();
    let deleted = kafka.admin().delete_consumer_groups([group], options).await;
    let deleted = deleted.map_err(|error| connector_error(&error))?;
    match deleted.into_values().next() {
        None
        | Some(
            Ok(())
            | Err(KrafkaError::Broker {
                code: ErrorCode::GroupIdNotFound,
                ..
            }),
        ) => Ok(()),
        Some(Err(error)) => Err(connector_error(&error)),
    }
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn partition_keys(partitions: &[TopicPartition]) -> Vec<KafkaPartitionKey> {
    let key = |partition: &TopicPartition| (partition.topic.as_str().into(), partition.partition);
    partitions.iter().map(key).collect()
}

/// Reduces a name to the characters that Kafka allows, adding a hash so that different names stay
/// distinct.
fn sanitize_name(name: &str) -> String {
    let is_legal = |character: char| character.is_ascii_alphanumeric() || "._-".contains(character);
    if name.chars().all(is_legal) && name.len() <= 200 {
        return name.to_owned();
    }
    let characters = name
        .chars()
        .filter(|character| is_legal(*character))
        .take(200);
    let hash = crc32fast::hash(name.as_bytes());
    format!("{}-{hash:08x}", characters.collect::<String>())
}

impl ConsumerRebalanceListener for KafkaGroupMember {
    async fn on_partitions_assigned(&self, partitions: &[TopicPartition]) {
        if partitions.is_empty() {
            return;
        }
        if let Err(error) = self.start_partitions(partitions).await {
            *lock(&self.0.failure) = Some(error);
        }
    }

    async fn on_partitions_revoked(&self, partitions: &[TopicPartition]) {
        let keys = partition_keys(partitions);
        self.0.partitions.drain(&keys).await;
        self.commit().await;
        self.0.partitions.unassign(&keys);
    }

    async fn on_partitions_lost(&self, partitions: &[TopicPartition]) {
        // Do not commit: another member may already own these partitions and be ahead of us.
        *lock(&self.0.member_id) = None;
        self.0.partitions.unassign(&partition_keys(partitions));
    }
}
