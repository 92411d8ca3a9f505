//! Runs the rounds: inject a fault, restore the cluster, and measure what the clients noticed.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use anyhow::{Context as _, anyhow, bail};

use super::{
    ChaosCluster, FaultKind, OPERATION_TIMEOUT, ProgressReport,
    defaults::{DefaultsLoad, DefaultsReport},
    history::{RecoveryTracker, RunClock},
    nemesis::{RoundPlan, VictimSelector},
    pushes::PushLoad,
    registers::RegisterLoad,
};

mod faults;
mod slowness;

/// How long the sink is blocked before a fault that should find a backlog, and again after it.
const BACKLOG_PERIOD: Duration = Duration::from_millis(800);

/// Measurements from all rounds.
#[derive(Default)]
pub(super) struct RoundMeasurements {
    pub(super) api_recovery: Vec<Duration>,
    pub(super) workflow_recovery: Vec<Duration>,
    pub(super) workflow_restarted: Vec<Duration>,
    pub(super) api_gap: Vec<Duration>,
    pub(super) workflow_gap: Vec<Duration>,
    pub(super) victims: BTreeMap<&'static str, u32>,
    pub(super) by_fault: BTreeMap<&'static str, FaultMeasurements>,
    pub(super) progress: Vec<ProgressReport>,
    pub(super) healed: u64,
    pub(super) defaults: Option<DefaultsReport>,
}

/// What the senders noticed of one kind of fault.
#[derive(Default)]
pub(super) struct FaultMeasurements {
    /// The longest time without a 200, per round.
    pub(super) gaps: Vec<Duration>,
    pub(super) failed_requests: u64,
}

/// Runs the rounds and collects their measurements.
pub(super) struct RoundRunner<'a> {
    cluster: &'a mut ChaosCluster,
    pushes: &'a PushLoad,
    registers: &'a RegisterLoad,
    defaults: Option<DefaultsLoad>,
    clock: RunClock,
    slowdown_duration: Duration,
    measurements: RoundMeasurements,
}

/// The target of a fault, and its roles just before it.
#[derive(Clone, Copy)]
struct Victim {
    node: usize,
    /// Whether it leads the metadata store.
    is_leader: bool,
    /// Whether it runs the push workflow.
    is_owner: bool,
}

impl Victim {
    fn role(self, fault: FaultKind) -> &'static str {
        match (self.is_leader, self.is_owner) {
            _ if fault.affects_all_nodes() => "all",
            (true, true) => "leader_and_owner",
            (true, false) => "leader",
            (false, true) => "owner",
            (false, false) => "neither",
        }
    }
}

/// Times from a fault to the first successful requests that started after it.
struct RecoveryTimes {
    api: Duration,
    workflow: Duration,
}

impl<'a> RoundRunner<'a> {
    pub(super) fn new(
        cluster: &'a mut ChaosCluster,
        pushes: &'a PushLoad,
        registers: &'a RegisterLoad,
        defaults: Option<DefaultsLoad>,
        clock: RunClock,
        slowdown_duration: Duration,
    ) -> Self {
        Self {
            cluster,
            pushes,
            registers,
            defaults,
            clock,
            slowdown_duration,
            measurements: RoundMeasurements::default(),
        }
    }

    pub(super) fn finish(self) -> RoundMeasurements {
        RoundMeasurements {
            defaults: self.defaults.as_ref().map(DefaultsLoad::report),
            ..self.measurements
        }
    }

    /// Waits until the cluster can tolerate a fault, and both pushes and register writes succeed.
    pub(super) fn wait_until_busy(&mut self) -> anyhow::Result<()> {
        self.cluster.wait_ready()?;
        self.cluster.wait_until_replicated()?;
        self.expect_recovery();
        self.wait_for_recovery().map(drop)
    }

    /// Runs one round. Its measurements start where those of the previous round ended, so that they
    /// also cover a workflow's return to a recovered node.
    pub(super) fn run_round(&mut self, number: u32, round: RoundPlan) -> anyhow::Result<()> {
        let now = self.clock.now();
        self.pushes.recovery().arm(now);
        self.registers.recovery().arm(now);
        let failed_before = self.pushes.failed_requests();
        if round.fault.slowdown().is_some() {
            self.wait_until_steady()?;
        }

        let victim = self.choose_victim(round.victim)?;
        let mut defaults = self.defaults.take();
        match &mut defaults {
            Some(load) => load.during(round.fault, || self.inject_with_backlog(round, victim))?,
            None => self.inject_with_backlog(round, victim)?,
        }
        let recovery = self.wait_for_recovery()?;
        self.wait_until_busy()?;
        std::thread::sleep(round.quiet_period);
        if let Some(load) = &mut defaults {
            load.check(self.cluster)?;
        }
        self.defaults = defaults;

        let now = self.clock.now();
        let gap = self.pushes.recovery().longest_gap(now);
        let failed_requests = self.pushes.failed_requests() - failed_before;
        let role = victim.role(round.fault);
        let measurements = &mut self.measurements;
        *measurements.victims.entry(role).or_default() += 1;
        measurements.api_recovery.push(recovery.api);
        let api_gap = self.registers.recovery().longest_gap(now);
        measurements.api_gap.push(api_gap);
        let is_owner_lost = victim.is_owner && faults::interrupts_victim(round.fault);
        if is_owner_lost && round.is_brief {
            measurements.workflow_restarted.push(recovery.workflow);
        } else if is_owner_lost {
            measurements.workflow_recovery.push(recovery.workflow);
            measurements.workflow_gap.push(gap);
        }
        let of_fault = measurements.by_fault.entry(round.fault.name()).or_default();
        of_fault.gaps.push(gap);
        of_fault.failed_requests += failed_requests;
        let target = if round.fault.affects_all_nodes() {
            "all nodes".to_owned()
        } else {
            format!("{} ({role})", self.cluster.nodes[victim.node].name)
        };
        eprintln!(
            "round {number}: {} on {target}; no 200 for {} ms, {failed_requests} failed requests; \
             {} acknowledged so far",
            round.fault.name(),
            gap.as_millis(),
            self.pushes.acknowledged(),
        );
        Ok(())
    }

    fn inject_with_backlog(&mut self, round: RoundPlan, victim: Victim) -> anyhow::Result<()> {
        if !round.has_backlog {
            return self.inject(round, victim);
        }
        let database = self.cluster.database.clone();
        std::thread::scope(|scope| {
            let blocker = scope.spawn(|| database.block_writes(2 * BACKLOG_PERIOD));
            std::thread::sleep(BACKLOG_PERIOD);
            self.inject(round, victim)?;
            let outcome = blocker.join();
            outcome.map_err(|_| anyhow!("the thread that blocks the sink panicked"))?
        })
    }

    fn choose_victim(&mut self, selector: VictimSelector) -> anyhow::Result<Victim> {
        self.cluster.retry("no leader or no owner", |cluster| {
            let mut client = cluster.balanced_client();
            let mut member_named_in = |path: &str, field: &str| {
                let document = client.get(path)?;
                let mut members = cluster.members.iter().copied();
                members
                    .find(|member| document[field] == cluster.nodes[*member].name)
                    .with_context(|| format!("`{path}` returned {document}"))
            };
            let leader = member_named_in("/api/cluster", "leader")?;
            let owner = member_named_in("/api/workflows/pushed", "owner")?;
            let node = match selector {
                VictimSelector::Leader => leader,
                VictimSelector::Owner => owner,
                VictimSelector::Any(index) => cluster.members[index],
            };
            Ok(Victim {
                node,
                is_leader: node == leader,
                is_owner: node == owner,
            })
        })
    }

    /// From now on, only a request that starts later counts as recovery.
    fn expect_recovery(&self) {
        let now = self.clock.now();
        self.pushes.recovery().expect_success_after(now);
        self.registers.recovery().expect_success_after(now);
    }

    fn wait_for_recovery(&mut self) -> anyhow::Result<RecoveryTimes> {
        Ok(RecoveryTimes {
            api: self.wait_for(self.registers.recovery(), "no document write succeeded")?,
            workflow: self.wait_for(self.pushes.recovery(), "no message was acknowledged")?,
        })
    }

    fn wait_for(&mut self, tracker: &RecoveryTracker, failure: &str) -> anyhow::Result<Duration> {
        let started = Instant::now();
        loop {
            self.cluster.ensure_running()?;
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
