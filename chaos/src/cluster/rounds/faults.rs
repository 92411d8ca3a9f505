//! Injects each kind of fault, and clears it again.

use std::{
    thread::sleep,
    time::{Duration, Instant},
};

use anyhow::{Context as _, ensure};
use rustix::process::Signal;
use serde_json::Value;

use super::{RoundRunner, Victim};
use crate::cluster::{ChaosCluster, FaultKind, nemesis::RoundPlan, network::PartitionKind};

/// How long a fault lasts beyond the lease TTL, so that takeover has happened before the node
/// returns.
const LEASE_MARGIN: Duration = Duration::from_secs(2);

/// Minimum duration of a slow or full disk.
const DISK_FAULT_DURATION: Duration = Duration::from_secs(6);

/// Time between stalls of a slow disk, and between refills of a full one.
const DISK_FAULT_INTERVAL: Duration = Duration::from_millis(200);

/// Padding of each message while a disk is full, which uses up space that the node has preallocated.
const FULL_DISK_PADDING_BYTES: usize = 32 << 10;

/// Returns whether a fault makes its victim unreachable without warning.
pub(super) fn interrupts_victim(fault: FaultKind) -> bool {
    matches!(
        fault,
        FaultKind::Kill
            | FaultKind::Pause
            | FaultKind::Partition
            | FaultKind::Wipe
            | FaultKind::CutLink
    )
}

impl RoundRunner<'_> {
    /// Injects the round's fault, and returns once it is cleared.
    pub(super) fn inject(&mut self, round: RoundPlan, victim: Victim) -> anyhow::Result<()> {
        let node = victim.node;
        self.expect_recovery();
        match round.fault {
            FaultKind::Kill => {
                self.kill(round, node)?;
                self.cluster.start_node(node)
            }
            FaultKind::Wipe => {
                self.kill(round, node)?;
                self.cluster.remove_member(node)?;
                self.cluster.add_member(node)
            }
            FaultKind::Pause => {
                self.cluster.nodes[node].signal(Signal::STOP)?;
                self.outlast_lease(round);
                self.cluster.nodes[node].signal(Signal::CONT)
            }
            FaultKind::Partition => {
                self.cluster.network.partition(node, round.partition)?;
                self.outlast_lease(round);
                self.cluster.network.heal(node)
            }
            FaultKind::CutLink => self.cut_link(round, node),
            FaultKind::SlowDisk => self.slow_down_disk(round, node),
            FaultKind::FullDisk => self.fill_disk(round, node),
            FaultKind::PowerLoss => self.cut_power(),
            FaultKind::Membership => self.replace_member(round, node),
            FaultKind::RollingRestart => self.restart_each_node(node),
            FaultKind::RestoreTarget => self.restore_target(round),
            FaultKind::SlowSync
            | FaultKind::SlowSyncAll
            | FaultKind::StalledSyncAll
            | FaultKind::SlowCpu
            | FaultKind::SlowCpuAll
            | FaultKind::SlowLinks => self.slow_down(round.fault, node),
        }
    }

    fn kill(&mut self, round: RoundPlan, node: usize) -> anyhow::Result<()> {
        self.cluster.nodes[node].kill()?;
        self.expect_recovery();
        if !round.is_brief {
            self.wait_for(self.pushes.recovery(), "the workflow was not taken over")?;
        }
        sleep(round.extra_duration);
        self.pushes.retire_keys();
        Ok(())
    }

    /// Every node must go on serving, and must warn that losing the third node would be fatal.
    /// Losing an end of the link instead leaves two connected nodes, which must take over.
    fn cut_link(&mut self, round: RoundPlan, node: usize) -> anyhow::Result<()> {
        let mut others = self.cluster.members.clone();
        others.retain(|member| *member != node);
        let other = others[round.extra_duration.as_millis() as usize % others.len()];
        self.cluster
            .network
            .partition(node, PartitionKind::Link(other))?;

        self.cluster
            .retry("a node does not cope with a cut link", |cluster| {
                for member in &cluster.members {
                    let name = &cluster.nodes[*member].name;
                    let mut client = cluster.node_client(*member);
                    client.get("/readyz")?;
                    let status = client.get("/api/cluster")?;
                    ensure!(
                        status["survives"] == 0 && status["cut_links"][0].is_array(),
                        "`{name}` reports {status}"
                    );

                    // Only the owner can tell that the source does not accept this method.
                    let response = client.call("GET", "/api/webhooks/chaos", "", "")?;
                    ensure!(
                        response.status == 405,
                        "`{name}` responds with {}",
                        response.status
                    );
                }
                Ok(())
            })?;
        sleep(round.extra_duration);

        // The node must also be able to start while the link is cut.
        self.kill(round, node)?;
        self.cluster.start_node(node)?;
        self.cluster.nodes[node].wait_ready()?;
        self.cluster.network.heal(node)
    }

    /// The final comparison shows whether the healing was exact.
    fn restore_target(&mut self, round: RoundPlan) -> anyhow::Result<()> {
        let database = self.cluster.database.clone();
        let loss = |cluster: &ChaosCluster| -> anyhow::Result<Value> {
            let status = cluster
                .balanced_client()
                .get("/api/workflows/pushed/status")?;
            let mut sinks = status["sinks"].as_array().into_iter().flatten();
            let sink = sinks
                .find(|sink| sink["id"] == "pushed")
                .context("the sink has no status")?;
            Ok(sink["target_loss"].clone())
        };
        let earlier = self.cluster.retry("the workflow has no status", loss)?;

        database.back_up()?;
        sleep(round.extra_duration);
        self.cluster.retry("nothing was written after the backup", |_| {
            let newer = database.sql("SELECT 1 FROM pushed_in_commit_order WHERE seq > (SELECT max(last_row) FROM backup) LIMIT 1")?;
            ensure!(!newer.is_empty(), "the table is as in the backup");
            Ok(())
        })?;
        database.restore()?;

        let healed = self.cluster.retry("the target was not healed", |cluster| {
            let loss = loss(cluster)?;
            ensure!(
                loss["state"] == "healed" && loss["since_ms"] != earlier["since_ms"],
                "its loss is {loss}"
            );
            Ok(loss["messages"].as_u64().unwrap_or(0))
        })?;
        eprintln!("the target went back by {healed} messages, and was healed");
        self.measurements.healed += healed;
        Ok(())
    }

    fn outlast_lease(&self, round: RoundPlan) {
        self.expect_recovery();
        if !round.is_brief {
            sleep(self.cluster.settings.lease_ttl + LEASE_MARGIN);
        }
        sleep(round.extra_duration);
        self.pushes.retire_keys();
    }

    fn slow_down_disk(&self, round: RoundPlan, node: usize) -> anyhow::Result<()> {
        let disk = self.cluster.nodes[node].disk()?;
        let started = Instant::now();
        while started.elapsed() < DISK_FAULT_DURATION {
            disk.stall(round.extra_duration)?;
            sleep(DISK_FAULT_INTERVAL);
        }
        self.pushes.retire_keys();
        Ok(())
    }

    fn fill_disk(&self, round: RoundPlan, node: usize) -> anyhow::Result<()> {
        let disk = self.cluster.nodes[node].disk()?;
        self.pushes.set_padding(FULL_DISK_PADDING_BYTES);
        let started = Instant::now();
        while started.elapsed() < DISK_FAULT_DURATION + round.extra_duration {
            disk.fill()?;
            sleep(DISK_FAULT_INTERVAL);
        }
        self.pushes.set_padding(0);
        self.pushes.retire_keys();
        disk.free()
    }

    /// The nodes are paused first, so that none outlives another or sees its disk fail.
    fn cut_power(&mut self) -> anyhow::Result<()> {
        let members = self.cluster.members.clone();
        for node in &members {
            self.cluster.nodes[*node].signal(Signal::STOP)?;
        }
        for node in &members {
            self.cluster.nodes[*node].disk()?.cut_power()?;
        }
        for node in &members {
            self.cluster.nodes[*node].kill()?;
            self.cluster.nodes[*node].disk()?.restore_power()?;
        }
        self.expect_recovery();
        self.pushes.retire_keys();
        let mut members = members.into_iter();
        members.try_for_each(|node| self.cluster.start_node(node))
    }

    fn replace_member(&mut self, round: RoundPlan, node: usize) -> anyhow::Result<()> {
        let mut nodes = 0..self.cluster.nodes.len();
        let spare = nodes.find(|node| !self.cluster.members.contains(node));
        self.cluster
            .add_member(spare.context("there is no spare node")?)?;
        sleep(round.extra_duration);
        self.cluster.nodes[node].terminate()?;
        self.pushes.retire_keys();
        self.cluster.remove_member(node)
    }

    /// Like an orchestrator, stops the next node as soon as the previous one is ready.
    fn restart_each_node(&mut self, first: usize) -> anyhow::Result<()> {
        let mut members = self.cluster.members.clone();
        members.sort_by_key(|node| *node != first);
        for node in members {
            self.cluster.nodes[node].terminate()?;
            self.pushes.retire_keys();
            self.cluster.start_node(node)?;
            self.cluster.nodes[node].wait_ready()?;
        }
        Ok(())
    }
}
