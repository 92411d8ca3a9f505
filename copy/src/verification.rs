//! Verifies a workflow in this process. If a node is running it on the data directory, that node
//! reports its progress and executes repairs.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use async_trait::async_trait;
use hermod_api::ErrorCode;
use hermod_engine::WorkflowPlan;
use hermod_host::{
    admin::control::{ControlRequest, send_request},
    console::progress::REFRESH_INTERVAL,
    error::CommandError,
};
use hermod_sdk::SourceCommand;
use hermod_verify::{
    Pipeline, PipelineStatus, SharedVerification, Verification, VerificationOptions,
};
use tokio::time::timeout;

/// Receives the state of a running verification. It is dropped when that ends.
pub type VerificationObserver = Box<dyn FnMut(&Verification) + Send>;

/// Fails if an error has kept a verification from reaching an outcome.
pub fn ensure_verification_ran(verification: &Verification) -> Result<(), CommandError> {
    let (None, Some(message)) = (verification.outcome, &verification.message) else {
        return Ok(());
    };
    let message = format!("cannot verify `{}`: {message}", verification.workflow);
    let error = CommandError::new(ErrorCode::WorkflowFailed, message);
    Err(error.with_hint("fix the cause and verify again"))
}

/// Verifies a plan whose data directory is `directory`.
pub async fn verify_locally(
    directory: &Path,
    plan: WorkflowPlan,
    options: VerificationOptions,
    mut observer: VerificationObserver,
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

    let mut work = Box::pin(hermod_verify::verify(
        plan,
        Arc::new(pipeline),
        shared.clone(),
    ));
    while timeout(REFRESH_INTERVAL, &mut work).await.is_err() {
        observer(&shared.snapshot());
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
