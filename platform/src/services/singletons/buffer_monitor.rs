//! Checks the buffer groups periodically, for metrics, alerts and the status of workflows.

use std::{sync::Arc, time::Duration};

use hermod_api::platform::{BufferGroupState, BufferGroupStatus};
use hermod_wal::LogWriteState;
use prometheus::{IntGauge, IntGaugeVec, Opts, Registry};
use tokio::time::sleep;

use crate::{cluster::buffer_groups, context::PlatformContext};

/// Interval between checks.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Monitors the cluster buffer from this node.
pub(super) struct BufferMonitor {
    context: Arc<PlatformContext>,
    groups: IntGauge,
    unavailable: IntGauge,
    under_replicated: IntGauge,
    full: IntGauge,
    damage: IntGauge,
    repairs: IntGauge,
    disk_bytes: IntGauge,
    quorum: IntGaugeVec,
    leader: IntGaugeVec,
    term: IntGaugeVec,
    replica_up: IntGaugeVec,
    replica_lag: IntGaugeVec,
}

fn gauge(registry: &Registry, name: &str, help: &str) -> prometheus::Result<IntGauge> {
    let gauge = IntGauge::with_opts(Opts::new(name, help))?;
    registry.register(Box::new(gauge.clone()))?;
    Ok(gauge)
}

fn to_gauge(value: impl TryInto<i64>) -> i64 {
    value.try_into().unwrap_or(i64::MAX)
}

impl BufferMonitor {
    /// Registers the metrics.
    pub(super) fn new(context: Arc<PlatformContext>) -> prometheus::Result<Self> {
        let registry = &context.engine.metrics().registry().clone();
        let labeled = |name: &str, help: &str, labels: &[&str]| {
            let gauges = IntGaugeVec::new(Opts::new(name, help), labels)?;
            registry.register(Box::new(gauges.clone()))?;
            Ok::<_, prometheus::Error>(gauges)
        };
        let by_group = |name, help| labeled(name, help, &["group"]);
        let by_replica = |name, help| labeled(name, help, &["group", "node"]);
        Ok(Self {
            context,
            groups: gauge(registry, "hermod_cluster_buffer_groups", "Buffer groups")?,
            unavailable: gauge(
                registry,
                "hermod_cluster_buffer_unavailable_groups",
                "Buffer groups without a leader or a quorum",
            )?,
            under_replicated: gauge(
                registry,
                "hermod_cluster_buffer_under_replicated_groups",
                "Buffer groups that work, with a replica down or far behind",
            )?,
            full: gauge(
                registry,
                "hermod_cluster_buffer_full_groups",
                "Buffer groups led by this node that are out of disk space (I8)",
            )?,
            damage: gauge(
                registry,
                "hermod_cluster_buffer_damage",
                "Corruptions in this node's replicas that could not be repaired (I6)",
            )?,
            repairs: gauge(
                registry,
                "hermod_cluster_buffer_repairs",
                "Segments and replicas that this node has restored from other nodes since it started",
            )?,
            disk_bytes: gauge(
                registry,
                "hermod_cluster_buffer_disk_bytes",
                "Disk space used by this node's replicas, in bytes",
            )?,
            quorum: by_group(
                "hermod_cluster_buffer_quorum",
                "Whether a majority of the voters responds",
            )?,
            leader: by_group(
                "hermod_cluster_buffer_leader",
                "Whether this node leads the group",
            )?,
            term: by_group(
                "hermod_cluster_buffer_term",
                "The Raft term, which increases with every election",
            )?,
            replica_up: by_replica(
                "hermod_cluster_buffer_replica_up",
                "Whether the replica responds",
            )?,
            replica_lag: by_replica(
                "hermod_cluster_buffer_replica_lag_entries",
                "Raft entries that the replica is behind the most advanced one",
            )?,
        })
    }

    /// Runs until the future is dropped.
    pub(super) async fn run(self) {
        let buffer = &self.context.cluster_buffer;
        loop {
            if let Ok(groups) = buffer_groups::all(&self.context).await {
                self.record_groups(&groups);
                buffer.set_observed(groups);
            }
            self.record_logs();
            self.disk_bytes.set(to_gauge(buffer.disk_bytes().await));
            sleep(self.context.metadata.strain().pace(CHECK_INTERVAL)).await;
        }
    }

    fn record_groups(&self, groups: &[BufferGroupStatus]) {
        let unavailable = groups.iter().filter(|group| !group.is_available());
        let under_replicated = groups
            .iter()
            .filter(|group| group.state == BufferGroupState::UnderReplicated);
        self.groups.set(to_gauge(groups.len()));
        self.unavailable.set(to_gauge(unavailable.count()));
        self.under_replicated
            .set(to_gauge(under_replicated.count()));
        // Series are removed one by one, so that a scrape never finds the others missing.
        for previous in self.context.cluster_buffer.observed() {
            let current = groups.iter().find(|group| group.group == previous.group);
            let number = previous.group.to_string();
            for replica in &previous.replicas {
                let mut replicas = current.into_iter().flat_map(|group| &group.replicas);
                let current = replicas.find(|current| current.node == replica.node);
                let labels = [&*number, &*replica.node];
                if current.is_none() {
                    drop(self.replica_up.remove_label_values(&labels));
                }
                if current.is_none_or(|current| current.lag.is_none()) {
                    drop(self.replica_lag.remove_label_values(&labels));
                }
            }
        }
        for group in groups {
            self.record_group(group);
        }
    }

    fn record_group(&self, group: &BufferGroupStatus) {
        let number = group.group.to_string();
        let set = |gauges: &IntGaugeVec, value| gauges.with_label_values(&[&*number]).set(value);
        let is_leader = group.leader.as_ref() == Some(&self.context.name);
        set(&self.quorum, group.quorum.into());
        set(&self.leader, is_leader.into());
        if let Some(term) = group.term {
            set(&self.term, to_gauge(term));
        }
        for replica in &group.replicas {
            let labels = [&*number, &*replica.node];
            let up = self.replica_up.with_label_values(&labels);
            up.set(replica.lag.is_some().into());
            if let Some(lag) = replica.lag {
                let gauge = self.replica_lag.with_label_values(&labels);
                gauge.set(to_gauge(lag));
            }
        }
    }

    fn record_logs(&self) {
        let logs = self.context.engine.cluster_logs();
        let full = logs
            .iter()
            .filter(|log| matches!(log.log().state(), LogWriteState::Full { .. }));
        let damage: u64 = logs.iter().map(|log| log.log().stats().damage).sum();
        self.full.set(to_gauge(full.count()));
        let replicas = self.context.cluster_buffer.repairs();
        let unrepaired: u64 = replicas.iter().map(|stats| stats.damaged_segments).sum();
        let repairs = replicas
            .iter()
            .map(|stats| stats.repaired_segments + stats.rebuilds);
        self.damage.set(to_gauge(damage + unrepaired));
        self.repairs.set(to_gauge(repairs.sum::<u64>()));
    }
}
