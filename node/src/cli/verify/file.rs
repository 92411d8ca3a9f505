//! Verifies a workflow document in this process. If `hermod run` is running it on the data
//! directory, that node reports its progress and executes repairs.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use async_trait::async_trait;
use hermod_api::ErrorCode;
use hermod_engine::WorkflowPlan;
use hermod_host::{
    admin::control::{ControlRequest, send_request},
    bundle,
    config::NodeConfig,
    console::progress::{ProgressDisplay, REFRESH_INTERVAL},
    error::{CommandError, ProcessExit},
    node,
};
use hermod_sdk::SourceCommand;
use hermod_verify::{
    Pipeline, PipelineStatus, SharedVerification, Verification, VerificationOptions,
};
use tokio::time::timeout;

use super::progress;

pub(super) fn run(
    config: &NodeConfig,
    file: &Path,
    options: VerificationOptions,
    finish: impl FnOnce(&Verification) -> Result<ProcessExit, CommandError>,
) -> Result<ProcessExit, CommandError> {
    let Some((_, document)) = bundle::load_validated(&[file.to_owned()])?.pop() else {
        return Err(CommandError::new(
            ErrorCode::Document,
            ErrorCode::Document.title(),
        ));
    };
    let plan = document.checked.plan;
    node::block_on(async { finish(&compare(&config.data_dir, plan, options).await) })
}

/// Verifies a plan whose data directory is `directory`, and shows the progress.
pub(in crate::cli) async fn compare(
    directory: &Path,
    plan: WorkflowPlan,
    options: VerificationOptions,
) -> Verification {
    let shared = SharedVerification::new(Verification::new(
        "local".to_owned(),
        &plan.id,
        options,
        "cli",
    ));
    let mut pipeline = LocalPipeline {
        directory: directory.to_owned(),
        workflow: plan.id.to_string(),
        was_running: true,
    };
    pipeline.was_running = pipeline.ask("", "").await.is_some();

    let mut display = ProgressDisplay::new(false);
    let mut work = Box::pin(hermod_verify::verify(
        plan,
        Arc::new(pipeline),
        shared.clone(),
    ));
    while timeout(REFRESH_INTERVAL, &mut work).await.is_err() {
        progress::show(&mut display, &shared.snapshot());
    }

    let mut ended = shared.snapshot();
    ended.hide_checkpoints();
    ended
}

struct LocalPipeline {
    directory: PathBuf,
    workflow: String,
    /// Whether a node was running the workflow when the verification started.
    was_running: bool,
}

impl LocalPipeline {
    async fn ask(&self, sink: &str, table: &str) -> Option<PipelineStatus> {
        let request = ControlRequest::DeliveryStatus {
            workflow: self.workflow.clone(),
            sink: sink.to_owned(),
            table: table.to_owned(),
        };
        serde_json::from_value(send_request(&self.directory, &request).await.ok()?).ok()
    }
}

#[async_trait]
impl Pipeline for LocalPipeline {
    async fn status(&self, sink: &str, table: &str) -> PipelineStatus {
        match self.ask(sink, table).await {
            Some(status) => status,
            None if self.was_running => PipelineStatus::Unavailable,
            None => PipelineStatus::Stopped,
        }
    }

    async fn command(&self, command: SourceCommand) -> Result<(), String> {
        let workflow = self.workflow.clone();
        let request = ControlRequest::CommandSource { workflow, command };
        let response = send_request(&self.directory, &request).await;
        response.map(drop).map_err(|error| error.message)
    }
}
