//! Runs one verification on this node, and saves its checkpoints.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use hermod_api::platform::{PlatformError, verification};
use hermod_engine::{TableVerification, Workflow, internal::has_unsaved_marks};
use hermod_sdk::SourceCommand;
use hermod_storage::{ObjectKind, registry::RegistryError};
use hermod_verify::{Pipeline, PipelineStatus, SharedVerification, VerificationState};
use tokio::time::{sleep, timeout};

use super::recorder::{ResultRecorder, TableStatusWriter};
use crate::{
    context::PlatformContext,
    scheduler::plans::build_plan,
    services::{
        handler::send_source_command,
        tables::{StatusChange, record_verifications},
    },
};

/// Interval between checkpoints. It is also how soon a cancellation is noticed.
const SAVE_INTERVAL: Duration = Duration::from_secs(2);

/// Interval between attempts to record the results of a verification that has compared everything.
const RECORD_RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Continues a workflow's verification until it ends, is cancelled or taken over, or the workflow
/// restarts, perhaps with other steps.
pub(super) async fn run(
    context: &Arc<PlatformContext>,
    workflow: &str,
) -> Result<(), RegistryError> {
    let registry = context.registry();
    let stored = verification::load(registry, workflow).await?;
    let Some((mut current, version)) =
        stored.filter(|(stored, _)| stored.state == VerificationState::Running)
    else {
        return Ok(());
    };
    let epoch = || {
        context
            .engine
            .workflow(workflow)
            .as_ref()
            .map(Workflow::epoch)
    };
    let (first_epoch, bundle) = (epoch(), registry.bundle(workflow).await?);
    let plan = build_plan(context, bundle);
    current.node = Some(context.name.clone());
    if plan.is_none() {
        let message = "the workflow is not valid. Validate it to see why";
        current.end(VerificationState::Failed, Some(message.to_owned()));
    }
    let mut version = registry
        .commit(verification::save(&current, Some(version)))
        .await?;
    let Some(plan) = plan else { return Ok(()) };
    let pipeline = Arc::new(NodePipeline {
        context: context.clone(),
        workflow: workflow.to_owned(),
    });
    // A verification clears only marks that are older than it. Edits of a completed copy have no
    // run to mark them, so this does.
    drop(record_verifications(context, workflow, Vec::new()).await);

    let shared = SharedVerification::new(current);
    let mut recorder = ResultRecorder::default();
    let mut work = Box::pin(hermod_verify::verify(
        plan,
        pipeline.clone(),
        shared.clone(),
    ));
    let mut has_compared = false;
    loop {
        if has_compared {
            sleep(RECORD_RETRY_INTERVAL).await;
        } else {
            has_compared = timeout(SAVE_INTERVAL, &mut work).await.is_ok();
        }
        if epoch() != first_epoch {
            return Ok(());
        }

        // Before the checkpoint, so that whoever sees the outcome also sees the table's status.
        let mut current = shared.snapshot();
        recorder.record(&mut current, &*pipeline).await;
        version = registry
            .commit(verification::save(&current, Some(version)))
            .await?;
        if current.state != VerificationState::Running {
            let (rows, differences) = (current.rows, current.differences);
            let outcome = serde_json::json!(current.outcome);
            let outcome = outcome.as_str();
            tracing::info!(workflow, outcome, rows, differences, "verification ended");
            return Ok(());
        }
    }
}

struct NodePipeline {
    context: Arc<PlatformContext>,
    workflow: String,
}

#[async_trait]
impl TableStatusWriter for NodePipeline {
    async fn record(
        &self,
        results: Vec<(String, TableVerification)>,
    ) -> Result<StatusChange, PlatformError> {
        record_verifications(&self.context, &self.workflow, results).await
    }

    fn has_unsaved_marks(&self) -> bool {
        let workflow = self.context.engine.workflow(&self.workflow);
        workflow.as_ref().is_some_and(has_unsaved_marks)
    }

    async fn is_at_rest(&self) -> bool {
        let (registry, id) = (self.context.registry(), &self.workflow);
        let workflow = registry.find(ObjectKind::Workflow, id).await;
        if workflow.is_ok_and(|workflow| workflow.is_some_and(|workflow| !workflow.is("active"))) {
            return true;
        }
        let status = registry.find(ObjectKind::Status, id).await;
        status.is_ok_and(|status| {
            status.is_some_and(|status| status.text("state") == Some("completed"))
        })
    }
}

#[async_trait]
impl Pipeline for NodePipeline {
    async fn status(&self, sink: &str, table: &str) -> PipelineStatus {
        let workflow = self.context.engine.workflow(&self.workflow);
        match workflow.map(|workflow| PipelineStatus::of(&workflow, sink, table)) {
            Some(running @ PipelineStatus::Running(_)) => running,
            // A workflow also stops here when it restarts or moves to another node.
            _ if self.is_at_rest().await => PipelineStatus::Stopped,
            _ => PipelineStatus::Unavailable,
        }
    }

    async fn has_failed(&self) -> bool {
        let status = self
            .context
            .registry()
            .find(ObjectKind::Status, &self.workflow)
            .await;
        status
            .is_ok_and(|status| status.is_some_and(|status| status.text("state") == Some("failed")))
    }

    async fn command(&self, command: SourceCommand) -> Result<(), String> {
        let result = send_source_command(&self.context, &self.workflow, command).await;
        result.map_err(|error| error.message)
    }
}
