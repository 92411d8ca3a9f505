//! Migrates a workflow to another buffer.

use std::{
    thread::sleep,
    time::{Duration, Instant},
};

use clap::{
    Args,
    builder::{PossibleValuesParser, TypedValueParser},
};
use hermod_api::ErrorCode;
use hermod_host::{
    client::{ApiClient, parse},
    console::output::{self, cell},
    error::CommandError,
};
use hermod_model::{
    document::WorkflowRef,
    operations::{MigrateRequest, MigrationTarget, WorkflowState},
    resources::{WorkflowVersionView, WorkflowView},
};
use serde_json::{Value, from_value};

use super::{ClientArgs, WorkflowIdArg};

const POLL_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Args)]
pub(super) struct WorkflowMigrateArgs {
    #[command(flatten)]
    named: WorkflowIdArg,
    /// The new buffer. A workflow can leave `cluster` only without a backlog or open dead letters
    #[arg(long, value_name = "TYPE", value_parser = buffer_parser())]
    buffer: MigrationTarget,
    /// How long to wait for the workflow to run on the new buffer; the migration continues either
    /// way
    #[arg(long, value_name = "DURATION", default_value = "30m", value_parser = parse_timeout)]
    timeout: Duration,
}

fn buffer_parser() -> impl TypedValueParser<Value = MigrationTarget> {
    PossibleValuesParser::new(["cluster", "file"]).try_map(|name| from_value(Value::String(name)))
}

pub(super) fn parse_timeout(text: &str) -> Result<Duration, String> {
    hermod_sdk::parse_duration(text).ok_or_else(|| "expected a duration such as `10m`".to_owned())
}

impl WorkflowMigrateArgs {
    pub(super) fn run(
        &self,
        client_args: &ClientArgs,
        client: &ApiClient,
    ) -> Result<(), CommandError> {
        let id = &self.named.id;
        let buffer = self.buffer.as_str();
        let body = MigrateRequest {
            buffer: self.buffer,
        };
        let saved = client.post_json(&["workflows", id, "migrate"], &body)?.body;
        let workflow = self.wait(client, saved)?;
        client_args.print_as(&workflow, |workflow: &WorkflowView| {
            let status = workflow.status.as_ref().map(|view| &view.status);
            output::line(if workflow.active {
                let node = cell(&status.and_then(|status| status.node.as_ref()));
                format!("workflow `{id}` uses the {buffer} buffer, on node `{node}`")
            } else {
                format!("workflow `{id}` is stopped, and uses the {buffer} buffer when it starts")
            });
            if let Some(status) = status {
                super::status::print_warning(status);
            }
            if let Some(view) = &workflow.status {
                super::status::warn_of_former_owners(client, id, view);
            }
        })
    }

    /// Waits until the saved version runs on the new buffer or is stopped, and returns the workflow.
    fn wait(&self, client: &ApiClient, mut response: Value) -> Result<Value, CommandError> {
        let (id, started) = (&self.named.id, Instant::now());
        let version = WorkflowRef::from(&response).version();
        loop {
            let workflow: WorkflowView = parse(&response)?;
            let status = workflow.status.as_ref().map(|view| &view.status);
            let buffer = workflow
                .status
                .as_ref()
                .and_then(|view| view.buffer.as_ref());
            let state = status.map_or(WorkflowState::Waiting, |status| status.state);
            let is_current = status.and_then(|status| status.version) >= version;
            let has_started = matches!(
                state,
                WorkflowState::Probing
                    | WorkflowState::Running
                    | WorkflowState::Draining
                    | WorkflowState::Completed
            );
            let has_moved = is_current
                && has_started
                && buffer.is_some_and(|buffer| buffer.kind == self.buffer.as_str());
            if has_moved || !workflow.active {
                return Ok(response);
            }

            let requested = WorkflowRef::from(&response).buffer().kind();
            if Some(workflow.version) > version && requested != Some(self.buffer.as_str()) {
                return Err(superseded(client, id, workflow.version)?);
            }

            let problem = if is_current && state == WorkflowState::Failed {
                "has failed, and is being retried"
            } else if started.elapsed() >= self.timeout {
                "is not running on the new buffer yet"
            } else {
                sleep(POLL_INTERVAL);
                // Behind a load balancer, another node may not have the saved version yet.
                let latest = client.get(&["workflows", id])?.body;
                if WorkflowRef::from(&latest).version() >= version {
                    response = latest;
                }
                continue;
            };
            let reason = status
                .and_then(|status| status.reason.clone())
                .unwrap_or_else(|| cell(&state));
            let message = format!("workflow `{id}` {problem}: {reason}");
            return Err(
                CommandError::new(ErrorCode::NodeUnavailable, message).with_hint(format!(
                    "follow the migration with `hermod workflow status {id} --watch`"
                )),
            );
        }
    }
}

/// Describes the later version that has undone a migration.
fn superseded(client: &ApiClient, id: &str, version: u64) -> Result<CommandError, CommandError> {
    let path = ["workflows", id, "versions", &version.to_string()];
    let saved: WorkflowVersionView = parse(&client.get(&path)?.body)?;
    let message = format!(
        "workflow `{id}` has not moved, because of its version {version}: {}",
        saved.message
    );
    Ok(CommandError::new(ErrorCode::Conflict, message))
}
