//! Slows nodes down, and records the progress that the cluster makes meanwhile.

use std::{thread::sleep, time::Duration};

use anyhow::{Context as _, ensure};
use serde_json::Value;

use super::RoundRunner;
use crate::cluster::{
    FaultKind, OPERATION_TIMEOUT,
    client::ChaosApiClient,
    cpu_limit::CpuLimit,
    database::OUTPUT_TABLES,
    progress::{ProgressHistory, WorkflowRun, WorkflowSample},
    slowdown::Slowdown,
};

const SAMPLE_INTERVAL: Duration = Duration::from_millis(500);

/// Short enough that a node which does not respond leaves no long gap between the samples.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

/// How long the workflows must run undisturbed before and after a fault.
const STEADY_PERIOD: Duration = Duration::from_secs(5);

impl RoundRunner<'_> {
    /// Injects a slowdown, clears it, and judges the progress until the cluster has recovered.
    pub(super) fn slow_down(&mut self, fault: FaultKind, victim: usize) -> anyhow::Result<()> {
        let slowdown = fault.slowdown().context("the fault is no slowdown")?;
        let mut targets = self.cluster.members.clone();
        targets.retain(|node| fault.affects_all_nodes() || *node == victim);

        let observer = self.cluster.members.iter().find(|node| **node != victim);
        let mut client = self
            .cluster
            .node_client(*observer.context("there is no other node")?)
            .with_timeout(STATUS_TIMEOUT);
        let mut history = ProgressHistory::default();
        self.sample(&mut client, &mut history)?;

        // The requests so far belong to earlier rounds.
        history.attempts.clear();
        history.injected_at = self.clock.now();
        let cpu_limits = self.impose(slowdown, &targets)?;
        while self.clock.since(history.injected_at) < self.slowdown_duration {
            sleep(SAMPLE_INTERVAL);
            self.sample(&mut client, &mut history)?;
        }

        self.pushes.retire_keys();
        self.lift(slowdown, &targets, cpu_limits)?;
        self.sample_until_steady(&mut client, &mut history)?;

        let goal = fault.progress_goal(self.cluster.buffer, &self.cluster.nodes[victim].name);
        let report = history.judge(fault.name(), goal);
        eprintln!("{report}");
        self.measurements.progress.push(report);
        Ok(())
    }

    /// Waits until the workflows have stopped moving, so that no move is blamed on the next fault.
    pub(super) fn wait_until_steady(&mut self) -> anyhow::Result<()> {
        let mut history = ProgressHistory::default();
        self.sample_until_steady(&mut self.cluster.balanced_client(), &mut history)?;
        ensure!(
            history.recovered_at().is_some(),
            "the workflows do not run although the cluster is healthy"
        );
        Ok(())
    }

    fn impose(&self, slowdown: Slowdown, targets: &[usize]) -> anyhow::Result<Vec<CpuLimit>> {
        let mut cpu_limits = Vec::new();
        for target in targets {
            let node = &self.cluster.nodes[*target];
            match slowdown {
                Slowdown::Syncs(duration) => node.sync_delay()?.set(duration)?,
                Slowdown::Links(delay) => node.link_delay()?.set(delay),
                Slowdown::Cpu => cpu_limits.push(CpuLimit::impose(node.pid()?)?),
            }
        }
        Ok(cpu_limits)
    }

    fn lift(
        &self,
        slowdown: Slowdown,
        targets: &[usize],
        mut cpu_limits: Vec<CpuLimit>,
    ) -> anyhow::Result<()> {
        for target in targets {
            let node = &self.cluster.nodes[*target];
            match slowdown {
                Slowdown::Syncs(_) => node.sync_delay()?.clear()?,
                Slowdown::Links(_) => node.link_delay()?.set(Duration::ZERO),
                Slowdown::Cpu => cpu_limits.clear(),
            }
        }
        Ok(())
    }

    /// Marks the end of the fault, and samples until the recovery has lasted or time runs out.
    fn sample_until_steady(
        &mut self,
        client: &mut ChaosApiClient,
        history: &mut ProgressHistory,
    ) -> anyhow::Result<()> {
        history.cleared_at = self.clock.now();
        while self.clock.since(history.cleared_at) < OPERATION_TIMEOUT {
            self.sample(client, history)?;
            let recovered_at = history.recovered_at();
            if recovered_at.is_some_and(|at| self.clock.since(at) >= STEADY_PERIOD) {
                break;
            }
            sleep(SAMPLE_INTERVAL);
        }
        Ok(())
    }

    fn sample(
        &mut self,
        client: &mut ChaosApiClient,
        history: &mut ProgressHistory,
    ) -> anyhow::Result<()> {
        self.cluster.ensure_running()?;

        let counts = OUTPUT_TABLES.map(|table| format!("(SELECT count(*) FROM {table})"));
        let query = format!("SELECT {}", counts.join(", "));
        let row = self.cluster.database.sql(&query)?;

        for (workflow, rows) in OUTPUT_TABLES.into_iter().zip(row.trim().split('\t')) {
            let status = client.get(&format!("/api/workflows/{workflow}/status"));
            let sample = WorkflowSample {
                at: self.clock.now(),
                run: status.ok().as_ref().and_then(current_run),
                rows: rows.parse()?,
            };
            history.workflows.entry(workflow).or_default().push(sample);
        }

        history.attempts.extend(self.pushes.take_attempts());
        Ok(())
    }
}

fn current_run(status: &Value) -> Option<WorkflowRun> {
    if status["state"] != "running" {
        return None;
    }
    Some(WorkflowRun {
        node: status["node"].as_str()?.to_owned(),
        epoch: status["epoch"].as_u64()?,
        since_ms: status["since_ms"].as_u64()?,
    })
}
