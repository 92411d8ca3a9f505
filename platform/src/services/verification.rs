//! Runs the verifications that the metadata store asks for, and starts scheduled ones.
//!
//! A verification runs on the node that runs its workflow, and moves with it. That of a stopped
//! workflow runs where the workflow ran last or, if that node is gone, on any other.

mod recorder;
pub(super) mod runner;

use std::{collections::HashMap, sync::Arc, time::Duration};

use hermod_api::platform::verification::{self, SUMMARY_KEY_PREFIX};
use hermod_engine::{VerificationSchedule, WorkflowRunState};
use hermod_storage::StoreObject;
use hermod_storage::internal::AuditKind;
use hermod_verify::{Verification, VerificationOptions, VerificationState};
use prometheus::{IntGaugeVec, Opts};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use crate::context::PlatformContext;

/// Interval between polls of the store.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Maximum number of verifications that one node runs at a time (I9). Others wait.
const RUNNING_MAX: usize = 4;

/// How long a verification may go without a checkpoint before any node takes it over.
const ABANDONED_AFTER_MS: u64 = 45_000;

struct VerificationService {
    context: Arc<PlatformContext>,
    stop: CancellationToken,
    /// The workflows being verified here, each with a token that is cancelled when that ends.
    running: HashMap<String, CancellationToken>,
    /// When each scheduled workflow was first seen running here.
    scheduled_since_ms: HashMap<String, u64>,
    differences: IntGaugeVec,
    finished: IntGaugeVec,
}

/// Runs verifications until `stop` is cancelled.
pub(crate) async fn follow(context: Arc<PlatformContext>, stop: CancellationToken) {
    let gauge = |name: &str, help: &str| -> prometheus::Result<IntGaugeVec> {
        let gauge = IntGaugeVec::new(Opts::new(name, help), &["workflow_id"])?;
        context
            .engine
            .metrics()
            .registry()
            .register(Box::new(gauge.clone()))?;
        Ok(gauge)
    };
    let differences = gauge(
        "hermod_verify_differences",
        "Rows that differed in the latest verification",
    );
    let finished = gauge(
        "hermod_verify_finished_timestamp_seconds",
        "When the latest verification finished",
    );
    let (Ok(differences), Ok(finished)) = (differences, finished) else {
        return tracing::error!("cannot register the metrics of verifications");
    };
    let mut service = VerificationService {
        context,
        stop: stop.clone(),
        running: HashMap::new(),
        scheduled_since_ms: HashMap::new(),
        differences,
        finished,
    };
    let polls = async {
        loop {
            sleep(POLL_INTERVAL).await;
            service.poll().await;
        }
    };
    let _: Option<()> = stop.run_until_cancelled(polls).await;
}

impl VerificationService {
    async fn poll(&mut self) {
        let context = self.context.clone();
        let objects = context.local_settings(SUMMARY_KEY_PREFIX);
        let Ok(objects) = objects.await else { return };
        self.running.retain(|_, ended| !ended.is_cancelled());
        let mut latest = HashMap::new();
        for object in objects {
            if let Ok(summary) = serde_json::from_slice::<Verification>(&object.document) {
                latest.insert(summary.workflow.clone(), (summary, object));
            }
        }
        self.export(&latest);
        for (workflow, (summary, object)) in &latest {
            if summary.state == VerificationState::Running
                && self.running.len() < RUNNING_MAX
                && !self.running.contains_key(workflow)
                && self.should_run(summary, object).await
            {
                self.spawn(workflow);
            }
        }
        self.start_due(&latest).await;
    }

    /// The node that ran a verification exports its result.
    fn export(&self, latest: &HashMap<String, (Verification, StoreObject)>) {
        self.differences.reset();
        self.finished.reset();
        for (workflow, (summary, _)) in latest {
            if summary.node.as_ref() != Some(&self.context.name) {
                continue;
            }
            let labels = [workflow.as_str()];
            self.differences
                .with_label_values(&labels)
                .set(summary.differences as i64);
            if let Some(ended_ms) = summary.ended_ms.filter(|_| summary.outcome.is_some()) {
                self.finished
                    .with_label_values(&labels)
                    .set((ended_ms / 1000) as i64);
            }
        }
    }

    async fn should_run(&self, summary: &Verification, object: &StoreObject) -> bool {
        let (context, now_ms) = (&self.context, self.context.store().now_ms());
        let lease = context.lease(&summary.workflow).await;
        let owner = lease.as_ref().and_then(|lease| lease.live_owner(now_ms));
        if let Some(is_own) = owner.map(|owner| owner.node == context.owner.node) {
            return is_own;
        }
        let is_own = match &summary.node {
            Some(node) => *node == context.name,
            None => !context.runs_elsewhere(&summary.workflow).await,
        };
        is_own || now_ms > object.changed_ms + ABANDONED_AFTER_MS
    }

    fn spawn(&mut self, workflow: &str) {
        let (ended, workflow) = (CancellationToken::new(), workflow.to_owned());
        self.running.insert(workflow.clone(), ended.clone());
        let (context, stop) = (self.context.clone(), self.stop.clone());
        self.context.tasks.spawn("verification", async move {
            let _ended = ended.drop_guard();
            if let Some(Err(error)) = stop
                .run_until_cancelled(runner::run(&context, &workflow))
                .await
            {
                tracing::debug!(workflow, %error, "stopped verifying on this node");
            }
        });
    }

    /// Requests the verifications whose scheduled time has passed since the last one ended.
    async fn start_due(&mut self, latest: &HashMap<String, (Verification, StoreObject)>) {
        let now_ms = self.context.store().now_ms();
        let first_seen = std::mem::take(&mut self.scheduled_since_ms);
        for workflow in self.context.engine.workflows() {
            let (id, schedule) = (&**workflow.id(), VerificationSchedule::of(workflow.plan()));
            let Some(schedule) = schedule.filter(|_| workflow.state() == WorkflowRunState::Running)
            else {
                continue;
            };
            let first_seen_ms = first_seen.get(id).copied().unwrap_or(now_ms);
            self.scheduled_since_ms.insert(id.to_owned(), first_seen_ms);
            let last = latest.get(id);
            let since_ms = last.map_or(Some(first_seen_ms), |(summary, _)| summary.ended_ms);
            let due_ms = since_ms.and_then(|since_ms| schedule.next_ms(since_ms));
            if due_ms.is_none_or(|due_ms| now_ms < due_ms) {
                continue;
            }
            let mut options = VerificationOptions::default();
            (options.repair, options.rows_per_second) =
                (schedule.repair, Some(schedule.rows_per_second));
            let started = Verification::new(format!("scheduled-{now_ms}"), id, options, "schedule");
            let mut transaction =
                verification::save(&started, last.map(|(_, object)| object.version));
            if schedule.repair {
                // A repair writes to the targets.
                let audit = AuditKind::WorkflowVerify.of_node().with("repair", true);
                transaction = transaction.record(audit.draft_of("workflow", id));
            }
            if let Err(error) = self.context.registry().commit(transaction).await {
                tracing::debug!(workflow = id, %error, "cannot start the scheduled verification");
            }
        }
    }
}
