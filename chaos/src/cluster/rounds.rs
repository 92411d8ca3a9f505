//! Runs the rounds: inject a fault, wait until the cluster works without the victim, then restore
//! it.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use anyhow::{bail, ensure};
use rand::rngs::StdRng;
use rustix::process::Signal;

use super::{
    ChaosCluster, NODES, OPERATION_TIMEOUT,
    history::{RecoveryTracker, RunClock},
    nemesis::{Nemesis, NodeFault, RoundPlan, VictimSelector},
    pushes::PushLoad,
    registers::RegisterLoad,
};

/// How long a fault lasts beyond the lease TTL, so that takeover has happened before the node
/// returns.
const LEASE_MARGIN: Duration = Duration::from_secs(2);

/// Measurements from all rounds.
#[derive(Default)]
pub(super) struct RoundMeasurements {
    pub(super) api_recovery: Vec<Duration>,
    pub(super) workflow_recovery: Vec<Duration>,
    pub(super) workflow_restarted: Vec<Duration>,
    pub(super) api_gap: Vec<Duration>,
    pub(super) workflow_gap: Vec<Duration>,
    pub(super) victims: BTreeMap<&'static str, u32>,
}

/// Runs the rounds and collects their measurements.
pub(super) struct RoundRunner<'a> {
    cluster: &'a mut ChaosCluster,
    pushes: &'a PushLoad,
    registers: &'a RegisterLoad,
    clock: RunClock,
    measurements: RoundMeasurements,
    completed: u32,
}

/// Indexes of the current Raft leader and workflow owner.
struct NodeRoles {
    leader: usize,
    owner: usize,
}

impl<'a> RoundRunner<'a> {
    pub(super) fn new(
        cluster: &'a mut ChaosCluster,
        pushes: &'a PushLoad,
        registers: &'a RegisterLoad,
        clock: RunClock,
    ) -> Self {
        Self {
            cluster,
            pushes,
            registers,
            clock,
            measurements: RoundMeasurements::default(),
            completed: 0,
        }
    }

    pub(super) fn finish(self) -> RoundMeasurements {
        self.measurements
    }

    /// Waits until both pushes and register writes succeed.
    pub(super) fn wait_until_busy(&mut self) -> anyhow::Result<()> {
        self.arm();
        self.wait_for(self.pushes.recovery(), "no message was acknowledged")?;
        self.wait_for(self.registers.recovery(), "no document write succeeded")?;
        Ok(())
    }

    /// Runs one round.
    pub(super) fn run_round(&mut self, nemesis: Nemesis, rng: &mut StdRng) -> anyhow::Result<()> {
        let round = RoundPlan::sample(nemesis, NODES, rng);
        std::thread::sleep(round.quiet_period);
        let roles = self.roles()?;
        let victim = match round.victim {
            VictimSelector::Leader => roles.leader,
            VictimSelector::Owner => roles.owner,
            VictimSelector::Any(index) => index,
        };
        let is_owner = victim == roles.owner;
        let is_leader = victim == roles.leader;
        self.count_victim(&roles, victim);

        self.inject_fault(round.fault, victim)?;
        self.arm();
        let restarted_immediately = matches!(
            round.fault,
            NodeFault::Kill {
                until_taken_over: false
            }
        );
        match round.fault {
            NodeFault::Kill { until_taken_over } => {
                if until_taken_over && is_owner {
                    self.wait_for(self.pushes.recovery(), "the workflow was not taken over")?;
                }
                std::thread::sleep(round.extra_duration);
            }
            NodeFault::Pause | NodeFault::Partition(_) => {
                let lease_ttl = self.cluster.settings.lease_ttl;
                std::thread::sleep(lease_ttl + LEASE_MARGIN + round.extra_duration);
            }
        }
        self.clear_fault(round.fault, victim)?;
        let api_recovery =
            self.wait_for(self.registers.recovery(), "no document write succeeded")?;
        let workflow_recovery =
            self.wait_for(self.pushes.recovery(), "no message was acknowledged")?;
        self.measurements.api_recovery.push(api_recovery);
        if is_owner && restarted_immediately {
            self.measurements.workflow_restarted.push(workflow_recovery);
        } else if is_owner {
            self.measurements.workflow_recovery.push(workflow_recovery);
        }
        let ready_time = self.cluster.nodes[victim].wait_ready()?;
        let now = self.clock.now();
        self.measurements
            .api_gap
            .push(self.registers.recovery().longest_gap(now));
        let gap = self.pushes.recovery().longest_gap(now);
        if is_owner && !restarted_immediately {
            self.measurements.workflow_gap.push(gap);
        }
        // Check that everything works with all three nodes back up.
        self.arm();
        self.wait_for(self.pushes.recovery(), "no message was acknowledged")?;
        self.wait_for(self.registers.recovery(), "no document write succeeded")?;
        self.completed += 1;
        eprintln!(
            "round {}: {:?} on n{}{}{}; API recovered in {} ms, pushes in {} ms (longest gap {} \
             ms), ready in {} ms; {} acknowledged",
            self.completed,
            round.fault,
            victim + 1,
            if is_owner { ", owner" } else { "" },
            if is_leader { ", leader" } else { "" },
            api_recovery.as_millis(),
            workflow_recovery.as_millis(),
            gap.as_millis(),
            ready_time.as_millis(),
            self.pushes.acknowledged(),
        );
        Ok(())
    }

    fn count_victim(&mut self, roles: &NodeRoles, victim: usize) {
        let role = match (victim == roles.leader, victim == roles.owner) {
            (true, true) => "leader_and_owner",
            (true, false) => "leader",
            (false, true) => "owner",
            (false, false) => "neither",
        };
        *self.measurements.victims.entry(role).or_default() += 1;
    }

    fn inject_fault(&mut self, fault: NodeFault, victim: usize) -> anyhow::Result<()> {
        match fault {
            NodeFault::Kill { .. } => self.cluster.nodes[victim].kill(),
            NodeFault::Pause => self.cluster.nodes[victim].signal(Signal::STOP),
            NodeFault::Partition(partition) => self.cluster.network.partition(victim, partition),
        }
    }

    fn clear_fault(&mut self, fault: NodeFault, victim: usize) -> anyhow::Result<()> {
        let ChaosCluster {
            nodes,
            settings,
            network,
            ..
        } = &mut *self.cluster;
        match fault {
            NodeFault::Kill { .. } => nodes[victim].start(settings, network),
            NodeFault::Pause => nodes[victim].signal(Signal::CONT),
            NodeFault::Partition(_) => network.heal(victim),
        }
    }

    /// Queries the current leader and the owner of the push workflow.
    fn roles(&self) -> anyhow::Result<NodeRoles> {
        let started = Instant::now();
        loop {
            let mut client = self.cluster.balanced_client();
            let cluster = client.get_with_retry("/api/cluster", OPERATION_TIMEOUT)?;
            let workflow = client.get_with_retry("/api/workflows/pushed", OPERATION_TIMEOUT)?;
            let index = |name: Option<&str>| {
                let nodes = &self.cluster.nodes;
                nodes
                    .iter()
                    .position(|node| Some(node.name.as_str()) == name)
            };
            let (leader, owner) = (
                index(cluster["leader"].as_str()),
                index(workflow["owner"].as_str()),
            );
            if let (Some(leader), Some(owner)) = (leader, owner) {
                return Ok(NodeRoles { leader, owner });
            }
            ensure!(
                started.elapsed() < OPERATION_TIMEOUT,
                "timed out waiting for a leader and an owner: {cluster} {workflow}"
            );
            std::thread::sleep(Duration::from_millis(50));
        }
    }

    fn arm(&self) {
        let now = self.clock.now();
        self.pushes.recovery().arm(now);
        self.registers.recovery().arm(now);
    }

    fn wait_for(&mut self, tracker: &RecoveryTracker, failure: &str) -> anyhow::Result<Duration> {
        let started = Instant::now();
        loop {
            for node in &mut self.cluster.nodes {
                node.ensure_running()?;
            }
            if let Some(recovery_time) = tracker.recovery_time() {
                return Ok(recovery_time);
            }
            if started.elapsed() > OPERATION_TIMEOUT {
                let status = match self.cluster.balanced_client().get("/api/workflows/pushed") {
                    Ok(workflow) => workflow.to_string(),
                    Err(error) => format!("{error:#}"),
                };
                bail!(
                    "{failure} within {} s: {status}",
                    OPERATION_TIMEOUT.as_secs()
                );
            }
            std::thread::sleep(Duration::from_millis(5));
        }
    }
}
