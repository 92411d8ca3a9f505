//! Migrates a workflow to another buffer.

use std::{
    thread::sleep,
    time::{Duration, Instant},
};

use clap::Args;
use hermod_api::ErrorCode;
use hermod_host::{
    client::ApiClient,
    console::output::{self, cell},
    error::CommandError,
};
use reqwest::Method;
use serde_json::{Value, json};

use super::{ClientArgs, WorkflowIdArg};

const POLL_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Args)]
pub(super) struct WorkflowMigrateArgs {
    #[command(flatten)]
    named: WorkflowIdArg,
    /// The new buffer. A workflow can leave `cluster` only without a backlog or open dead letters
    #[arg(long, value_name = "TYPE", value_parser = ["cluster", "file"])]
    buffer: String,
    /// How long to wait for the workflow to run on the new buffer; the migration continues either
    /// way
    #[arg(long, value_name = "DURATION", default_value = "30m", value_parser = parse_timeout)]
    timeout: Duration,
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
        let (id, buffer) = (&self.named.id, &self.buffer);
        let request = client.request(Method::POST, &["workflows", id, "migrate"]);
        let saved = request.body(&json!({"buffer": buffer})).send()?.body;
        let workflow = self.wait(client, saved)?;
        client_args.print(&workflow, |workflow| {
            output::line(if workflow["active"] == true {
                let node = cell(&workflow["status"]["node"]);
                format!("workflow `{id}` uses the {buffer} buffer, on node `{node}`")
            } else {
                format!("workflow `{id}` is stopped, and uses the {buffer} buffer when it starts")
            });
            super::status::print_warning(&workflow["status"]);
        });
        Ok(())
    }

    /// Waits until the saved version runs on the new buffer or is stopped, and returns the workflow.
    fn wait(&self, client: &ApiClient, mut workflow: Value) -> Result<Value, CommandError> {
        let (id, started) = (&self.named.id, Instant::now());
        let version = workflow["version"].as_u64();
        loop {
            let status = &workflow["status"];
            let state = status["state"].as_str().unwrap_or("waiting");
            let is_current = status["version"].as_u64() >= version;
            let has_started = ["probing", "running", "draining", "completed"].contains(&state);
            let has_moved = is_current && has_started && status["buffer"]["type"] == *self.buffer;
            if has_moved || workflow["active"] != true {
                return Ok(workflow);
            }
            let problem = if is_current && state == "failed" {
                "has failed, and is being retried"
            } else if started.elapsed() >= self.timeout {
                "is not running on the new buffer yet"
            } else {
                sleep(POLL_INTERVAL);
                // Behind a load balancer, another node may not have the saved version yet.
                let latest = client.get(&["workflows", id])?.body;
                if latest["version"].as_u64() >= version {
                    workflow = latest;
                }
                continue;
            };
            let reason = status["reason"].as_str().unwrap_or(state);
            let message = format!("workflow `{id}` {problem}: {reason}");
            return Err(
                CommandError::new(ErrorCode::NodeUnavailable, message).with_hint(format!(
                    "follow the migration with `hermod workflow status {id} --watch`"
                )),
            );
        }
    }
}
