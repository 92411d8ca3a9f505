//! Keeps the buffer groups in line with the cluster: founds them, starts this node's replicas, and
//! has their leaders add and remove replicas as nodes come and go.

use std::{sync::Arc, time::Duration};

use hermod_engine::TaskGroup;
use hermod_replication::{BufferGroup, ReplicaHost};
use hermod_storage::{
    ObjectKind, ReadConsistency, StoreEvent, StoreWatch, registry::RegistryError,
};
use tokio::time::sleep;

use super::{
    ClusterBuffer, Topology, leadership,
    records::{self, GroupRecord},
};

/// Interval between reconciliations when no change is signaled.
const RECONCILE_INTERVAL: Duration = Duration::from_secs(1);

impl ClusterBuffer {
    /// In a cluster, opens the replica directory and publishes its ID. A single node does so only
    /// once a workflow needs it.
    pub(crate) async fn init(&self, has_peers: bool) {
        if has_peers
            && let Some(host) = self.open_host().await
            && let Err(error) = self.publish(host).await
        {
            tracing::debug!(%error, "cannot publish this node's replica ID; retrying");
        }
    }

    async fn publish(&self, host: &ReplicaHost) -> Result<(), RegistryError> {
        let member = host.member();
        if records::replicas(&self.registry).await?.get(&member.node) != Some(&member.replica) {
            records::publish_replica(&self.registry, member).await?;
        }
        Ok(())
    }

    /// Runs until the tasks are canceled.
    pub(crate) async fn run(self: Arc<Self>, tasks: TaskGroup) {
        let Some(raft) = self.raft.clone() else {
            return;
        };
        let buffer = self.clone();
        let stop = tasks.cancelled().clone();
        tasks.spawn("replica conflicts", async move {
            stop.run_until_cancelled(buffer.record_conflicts(&raft))
                .await;
        });

        if !self.has_worker {
            return;
        }
        let mut watch = self.registry.store().watch();
        let reconcile = async {
            loop {
                if let Err(error) = self.reconcile(&tasks).await {
                    tracing::debug!(%error, "cannot reconcile the buffer groups; retrying");
                }
                tokio::select! {
                    () = self.wake.notified() => {}
                    () = setting_changed(&mut watch) => {}
                    () = sleep(self.strain.pace(RECONCILE_INTERVAL)) => {}
                }
            }
        };
        tasks.cancelled().run_until_cancelled::<_>(reconcile).await;
    }

    async fn reconcile(self: &Arc<Self>, tasks: &TaskGroup) -> Result<(), RegistryError> {
        let groups = records::groups(&self.registry).await?;
        let required = self.state().required.clone();
        let is_in_use = self.host.initialized() || self.state().host_error.is_some();
        if groups.is_empty() && required.is_empty() && !is_in_use {
            return Ok(());
        }
        let Some(host) = self.open_host().await else {
            return Ok(());
        };
        for (number, record) in &groups {
            let group = self
                .runtime
                .enter(|| host.start_group(record.id, &record.founders));
            let previous = self.state().groups.insert(*number, group.clone());
            if previous.is_none_or(|previous| previous.id() != record.id) {
                let lead = leadership::run(self.clone(), *number, group, host.member());
                let stop = tasks.cancelled().clone();
                tasks.spawn("buffer group", async move {
                    stop.run_until_cancelled(Box::pin(lead)).await;
                });
            }
        }
        self.publish(host).await?;
        let topology = Topology::read(self).await?;
        for number in required
            .into_iter()
            .filter(|number| !groups.contains_key(number))
        {
            let founders = topology.founders(number);
            if founders.contains(&host.member()) {
                records::found_group(&self.registry, number, founders, None).await?;
            }
        }
        for (number, record) in &groups {
            let group = host.start_group(record.id, &record.founders);
            if is_beyond_quorum(&topology, &group, record) {
                self.recover(*number, &group, record).await?;
            }
        }
        Ok(())
    }

    /// Restores service in a group whose quorum is gone for good. That takes an operator's action,
    /// such as `hermod cluster recover` or deleting replica directories; an outage never does it.
    async fn recover(
        &self,
        number: usize,
        group: &BufferGroup,
        record: &GroupRecord,
    ) -> Result<(), RegistryError> {
        // This node's view of the cluster may be older than its view of the group.
        let store = self.registry.store();
        store.lease("", ReadConsistency::Latest).await?;
        let topology = Topology::read(self).await?;
        let hosts = topology.all_hosts();
        if group
            .is_best_survivor(&hosts, |member| topology.may_return(member))
            .await
        {
            tracing::error!(
                group = number,
                "the other replicas of a buffer group no longer exist; continuing from this one, \
                 without any messages that had not reached it"
            );
            group.recover_as_sole_voter();
        } else if is_beyond_quorum(&topology, group, record) && group.is_unknown_to(&hosts).await {
            let founders = topology.founders(number);
            records::found_group(&self.registry, number, founders, record.revision).await?;
            tracing::error!(
                group = number,
                "no replica of a buffer group exists any more; its backlog and dead letters are \
                 lost, and it starts empty"
            );
        }
        Ok(())
    }
}

/// Returns whether a majority of a group's voters, as far as this node knows them, cannot return.
fn is_beyond_quorum(topology: &Topology, group: &BufferGroup, record: &GroupRecord) -> bool {
    let mut voters = group.voters();
    if voters.is_empty() {
        voters.clone_from(&record.founders);
    }
    let remaining = voters.iter().filter(|voter| topology.may_return(**voter));
    remaining.count() <= voters.len() / 2 && !topology.all_hosts().is_empty()
}

async fn setting_changed(watch: &mut StoreWatch) {
    let is_setting = |event: &StoreEvent| match event {
        StoreEvent::Object { key, .. } => key.kind == ObjectKind::Setting,
        StoreEvent::Lease { .. } => false,
        StoreEvent::Lagged => true,
    };
    while !watch.changed().await.iter().any(is_setting) {}
}
