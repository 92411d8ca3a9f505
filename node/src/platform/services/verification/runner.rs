//! Runs one verification on this node, and saves its checkpoints.

use std::{collections::HashSet, sync::Arc, time::Duration};

use async_trait::async_trait;
use hermod_api::platform::verification;
use hermod_engine::{TableVerification, VerificationVerdict, Workflow};
use hermod_sdk::SourceCommand;
use hermod_storage::{ObjectKind, registry::RegistryError};
use hermod_verify::{
    Pipeline, PipelineStatus, SharedVerification, TableComparison, TableOutcome, VerificationState,
};
use tokio::time::timeout;

use crate::platform::{
    context::PlatformContext,
    services::{handler::send_source_command, plans::build_plan, tables::record_verifications},
};

/// Interval between checkpoints. It is also how soon a cancellation is noticed.
const SAVE_INTERVAL: Duration = Duration::from_secs(2);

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
        let message = "the workflow is not valid; validate it to see why";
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
    let mut recorded = HashSet::new();
    let mut work = Box::pin(hermod_verify::verify(plan, pipeline, shared.clone()));
    loop {
        let has_ended = timeout(SAVE_INTERVAL, &mut work).await.is_ok();
        if epoch() != first_epoch {
            return Ok(());
        }
        let current = shared.snapshot();
        // Before the checkpoint, so that whoever sees the outcome also sees the table's status.
        let (ended, results): (Vec<usize>, Vec<_>) = current
            .tables
            .iter()
            .enumerate()
            .filter(|(index, _)| !recorded.contains(index))
            .filter_map(|(index, table)| Some((index, verdict(table)?)))
            .unzip();
        if results.is_empty()
            || record_verifications(context, workflow, results)
                .await
                .is_ok()
        {
            recorded.extend(ended);
        }
        version = registry
            .commit(verification::save(&current, Some(version)))
            .await?;
        if has_ended {
            let (rows, differences) = (current.rows, current.differences);
            tracing::info!(workflow, outcome = ?current.outcome, rows, differences, "verification ended");
            return Ok(());
        }
    }
}

/// Converts a comparison for the table's status, where a difference marks it as diverged (I12).
fn verdict(table: &TableComparison) -> Option<(String, TableVerification)> {
    let verdict = match table.outcome {
        TableOutcome::Equal => VerificationVerdict::Equal,
        TableOutcome::Different => VerificationVerdict::Different,
        TableOutcome::Inconclusive => VerificationVerdict::Inconclusive,
        TableOutcome::Pending | TableOutcome::Running | TableOutcome::Skipped => return None,
    };
    let mut result =
        TableVerification::new(&table.sink, verdict, table.started_ms?, table.ended_ms?);
    (result.rows, result.differences) = (table.rows, table.difference_count());
    Some((table.table.clone(), result))
}

struct NodePipeline {
    context: Arc<PlatformContext>,
    workflow: String,
}

impl NodePipeline {
    /// Returns whether the workflow is known to be stopped or completed, on every node.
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

    async fn command(&self, command: SourceCommand) -> Result<(), String> {
        let result = send_source_command(&self.context, &self.workflow, command).await;
        result.map_err(|error| error.message)
    }
}
