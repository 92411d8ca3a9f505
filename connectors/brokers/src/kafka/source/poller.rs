//! The polling task.
//!
//! The group evicts a member that stops polling, so under backpressure the task keeps polling with
//! its partitions paused.

use std::{
    collections::VecDeque,
    sync::Arc,
    time::{Duration, Instant},
};

use hermod_sdk::{ConnectorError, ErrorKind, SourceGauge, SourceReport, internal::Opaque};
use krafka::{
    CloseOptions, ConsumerRecord, GroupMembershipOperation, KrafkaError, consumer::Consumer,
};
use tokio::sync::{
    mpsc::{Sender, error::TrySendError},
    watch,
};

use super::{
    group::KafkaGroupMember,
    position::KafkaPartitionKey,
    range,
    subscription::{DISCOVERY_INTERVAL, KafkaSubscription},
};
use crate::kafka::error::connector_error;

/// Poll timeout.
const POLL_TIMEOUT: Duration = Duration::from_millis(500);
/// Poll timeout under backpressure.
const PAUSED_POLL_TIMEOUT: Duration = Duration::from_millis(20);
/// Interval between offset commits and status reports.
const COMMIT_INTERVAL: Duration = Duration::from_secs(1);
/// How long to tolerate errors that the library considers retriable.
const RETRIABLE_ERROR_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout for leaving the group.
const LEAVE_GROUP_TIMEOUT: Duration = Duration::from_secs(3);

/// Consecutive records of one partition.
pub(crate) struct PartitionRecords {
    pub(crate) partition: KafkaPartitionKey,
    pub(crate) records: VecDeque<ConsumerRecord>,
}

/// One item from the task. The first error is the last item.
pub(crate) type KafkaFetchResult = Result<Vec<PartitionRecords>, ConnectorError>;

pub(crate) struct KafkaPollTask {
    consumer: Arc<Opaque<Consumer>>,
    member: KafkaGroupMember,
    subscription: KafkaSubscription,
    sender: Sender<KafkaFetchResult>,
    /// Fetched records that do not fit in the channel yet.
    pending: VecDeque<Vec<PartitionRecords>>,
    is_paused: bool,
    /// When the task started, until the first assignment has been checked.
    joining_since: Option<Instant>,
}

impl KafkaPollTask {
    pub(crate) fn new(
        consumer: Arc<Opaque<Consumer>>,
        member: KafkaGroupMember,
        subscription: KafkaSubscription,
        sender: Sender<KafkaFetchResult>,
    ) -> Self {
        Self {
            consumer,
            member,
            subscription,
            sender,
            pending: VecDeque::new(),
            is_paused: false,
            joining_since: Some(Instant::now()),
        }
    }

    /// Runs until an error occurs or the receiver is dropped, then commits and leaves the group.
    pub(crate) async fn run(
        mut self,
        shutdown: watch::Receiver<bool>,
        report: watch::Sender<SourceReport>,
    ) {
        let result = self.poll_loop(&shutdown, &report).await;
        self.member.partitions().close();
        self.member.commit().await;
        let options = CloseOptions::new()
            .timeout(LEAVE_GROUP_TIMEOUT)
            .group_membership_operation(GroupMembershipOperation::LeaveGroup);
        if let Err(error) = self.consumer.close_with(options).await {
            tracing::debug!(%error, "failed to leave the consumer group");
        }
        if let Err(error) = result {
            // The receiver may already be gone.
            self.sender.send(Err(error)).await.ok();
        }
    }

    async fn poll_loop(
        &mut self,
        shutdown: &watch::Receiver<bool>,
        report: &watch::Sender<SourceReport>,
    ) -> Result<(), ConnectorError> {
        let (mut last_commit, mut failing_since) = (Instant::now(), None);
        while !*shutdown.borrow() && self.forward() {
            if last_commit.elapsed() > COMMIT_INTERVAL {
                last_commit = Instant::now();
                self.member.commit().await;
                report.send_replace(self.report().await);
            }
            self.follow_subscription().await?;
            self.set_paused(!self.pending.is_empty()).await;
            let wait = if self.is_paused {
                PAUSED_POLL_TIMEOUT
            } else {
                POLL_TIMEOUT
            };
            let polled = self.consumer.poll(wait).await;
            if let Some(error) = self.member.take_failure() {
                return Err(error);
            }
            match polled {
                Ok(records) => {
                    failing_since = None;
                    if !records.is_empty() {
                        let runs = group_by_partition(records);
                        self.check_topic_ids(&runs).await?;
                        self.pending.push_back(runs);
                        // Partitions assigned in the meantime are not paused yet.
                        self.is_paused = false;
                    }
                }
                Err(KrafkaError::Wakeup) => {}
                Err(KrafkaError::NoOffset { partitions }) => {
                    return Err(self.missing_offset_error(partitions).await);
                }
                Err(error) => {
                    let first_failure = failing_since.get_or_insert_with(Instant::now);
                    if !error.is_retriable() || first_failure.elapsed() > RETRIABLE_ERROR_TIMEOUT {
                        return Err(connector_error(&error));
                    }
                    tokio::time::sleep(PAUSED_POLL_TIMEOUT).await;
                }
            }
        }
        Ok(())
    }

    /// Starts a rebalance if the assignment may be out of date. The client library watches neither
    /// topics nor partitions, and a static member that restarts gets its former assignment back.
    async fn follow_subscription(&mut self) -> Result<(), ConnectorError> {
        let kafka = self.member.kafka();
        let partitions = self.member.partitions();
        let mut is_stale = self.subscription.refresh(kafka, partitions).await?;
        if is_stale {
            // The library assigns partitions from metadata that it caches for five minutes, and
            // has no other way to drop that cache.
            kafka.rebootstrap().await;
        }

        if let Some(started) = self.joining_since
            && self.consumer.group_metadata().await.is_some()
        {
            let assignment = self.consumer.assignment().await;
            if !assignment.is_empty() || started.elapsed() > DISCOVERY_INTERVAL {
                self.joining_since = None;
                if !self.subscription.is_covered_by(&assignment) {
                    // A rebalance interrupts every member, and is needless if others own the rest.
                    let shared = self.member.group_assignment(&assignment).await;
                    is_stale |= !self.subscription.is_covered_by(&shared);
                }
            }
        }
        if is_stale {
            // The library rejoins only if the list differs, so repeat a topic for a moment.
            for repeated in [1, 0] {
                let topics = self
                    .subscription
                    .topics()
                    .chain(self.subscription.topics().take(repeated));
                let subscribed = self.consumer.subscribe(topics.collect::<Vec<_>>()).await;
                subscribed.map_err(|error| connector_error(&error))?;
            }
        }
        Ok(())
    }

    /// Fails if records come from a recreated topic, which the library reads from the old offsets.
    async fn check_topic_ids(&self, runs: &[PartitionRecords]) -> Result<(), ConnectorError> {
        let cached = self.consumer.fetch_metadata(None).await;
        for topic in cached.map_err(|error| connector_error(&error))?.topics {
            if runs.iter().any(|run| *run.partition.0 == topic.name) {
                self.member
                    .partitions()
                    .check_topic_id(&topic.name, topic.topic_id)?;
            }
        }
        Ok(())
    }

    /// Forwards as many records as the channel accepts. Returns `false` if the receiver was
    /// dropped.
    fn forward(&mut self) -> bool {
        while let Some(runs) = self.pending.pop_front() {
            match self.sender.try_send(Ok(runs)) {
                Ok(()) => {}
                Err(TrySendError::Full(Ok(runs))) => {
                    self.pending.push_front(runs);
                    return true;
                }
                Err(_) => return false,
            }
        }
        !self.sender.is_closed()
    }

    async fn set_paused(&mut self, should_pause: bool) {
        if should_pause == self.is_paused {
            return;
        }
        for (topic, partitions) in self.consumer.assignment().await {
            if should_pause {
                self.consumer.pause(&topic, &partitions).await;
            } else {
                self.consumer.resume(&topic, &partitions).await;
            }
        }
        self.is_paused = should_pause;
    }

    /// Returns the error for partitions whose next records no longer exist on the cluster.
    async fn missing_offset_error(&self, partitions: Vec<(String, i32)>) -> ConnectorError {
        let keys = partitions
            .into_iter()
            .map(|(topic, partition)| (topic.into(), partition));
        let next_offsets = keys.filter_map(|key| {
            let next = self.member.partitions().next_offset(&key)?;
            Some((key, next))
        });
        let next_offsets: Vec<(KafkaPartitionKey, i64)> = next_offsets.collect();
        let gaps = match range::find_gaps(self.member.kafka(), &next_offsets).await {
            Ok(gaps) => gaps,
            Err(error) => return error,
        };
        for gaps in gaps {
            if let Err(error) = self.member.partitions().report_loss(gaps.description) {
                return error;
            }
        }
        // Reopening the source determines a new offset.
        let message = "a partition has no valid offset to resume from";
        ConnectorError::new(ErrorKind::Unavailable, message)
    }

    async fn report(&self) -> SourceReport {
        let mut report = SourceReport::default();
        let lags = self.consumer.lag().await;
        let lag: u64 = lags.values().filter_map(|partition| partition.lag).sum();
        report.phase = if self.subscription.topics().len() == 0 {
            "waiting for a topic that matches the pattern".into()
        } else if lags.is_empty() {
            "waiting for partition assignment".into()
        } else {
            "reading".into()
        };
        report.gauges = vec![
            SourceGauge::new("lag_records", lag as f64),
            SourceGauge::new("partitions", lags.len() as f64),
        ];
        let blocked = lags.iter().find(|(_, partition)| {
            partition.lag == Some(0) && partition.last_stable_offset < partition.high_watermark
        });
        let warning = blocked.map(|(key, _)| {
            format!(
                "`{}/{}` is blocked by another producer's open transaction",
                key.topic, key.partition
            )
        });
        report.warning = warning.or_else(|| self.member.partitions().last_loss());
        report
    }
}

/// Groups consecutive records by partition, preserving their order.
fn group_by_partition(records: Vec<ConsumerRecord>) -> Vec<PartitionRecords> {
    let mut runs: Vec<PartitionRecords> = Vec::new();
    for record in records {
        match runs.last_mut() {
            Some(run) if run.partition.1 == record.partition && run.partition.0 == record.topic => {
                run.records.push_back(record);
            }
            _ => runs.push(PartitionRecords {
                partition: (record.topic.clone(), record.partition),
                records: VecDeque::from([record]),
            }),
        }
    }
    runs
}
