//! The commands that act on a workflow's messages: pause, resume, skip, resend and apply-to-backlog.

use clap::Args;
use hermod_api::ErrorCode;
use hermod_host::{client::ApiClient, console::output, error::CommandError};
use hermod_model::{
    document::{StepRef, WorkflowRef},
    operations::{
        BufferedMessagePage, ResendJob, ResendJobRequest, ResendJobState, SkipBacklogRequest,
        extended::ExtendedWorkflowStatus, outcome::ResendStatus,
    },
    resources::WorkflowView,
};
use reqwest::Method;
use serde_json::{Value, json};

use super::{
    ClientArgs, WorkflowIdArg,
    preview::{PreviewArgs, WorkflowAction},
};
use crate::cli::audit::moment;

#[derive(Args)]
pub(super) struct WorkflowPauseArgs {
    #[command(flatten)]
    workflow: WorkflowIdArg,
    /// Sink IDs [default: all sinks]
    #[arg(value_name = "SINK")]
    sinks: Vec<String>,
}

impl WorkflowPauseArgs {
    /// `action` is `pause` or `resume`.
    pub(super) fn run(
        &self,
        client_args: &ClientArgs,
        client: &ApiClient,
        action: &str,
    ) -> Result<(), CommandError> {
        let id = self.workflow.id.as_str();
        let mut sinks = self.sinks.clone();
        if sinks.is_empty() {
            let workflow = client.get(&["workflows", id])?.body;
            let steps = WorkflowRef::from(&workflow).steps_of("sink");
            sinks.extend(steps.filter_map(StepRef::ref_id).map(str::to_owned));
        }

        for sink in &sinks {
            client.post(&["workflows", id, "sinks", sink, action])?;
        }
        client_args.print(
            &json!({"id": id, "sinks": sinks, "paused": action == "pause"}),
            |_| {
                for sink in &sinks {
                    output::line(format!("{action}d sink `{sink}`"));
                }
            },
        );
        Ok(())
    }
}

#[derive(Args)]
pub(super) struct WorkflowSkipArgs {
    #[command(flatten)]
    workflow: WorkflowIdArg,
    /// ID of a sink or stateful step
    #[arg(value_name = "SINK")]
    sink: String,
    #[command(flatten)]
    preview: PreviewArgs,
}

impl WorkflowSkipArgs {
    pub(super) fn run(
        &self,
        client_args: &ClientArgs,
        client: &ApiClient,
    ) -> Result<(), CommandError> {
        let id = self.workflow.id.as_str();
        let sink = &self.sink;
        let status: ExtendedWorkflowStatus = client.get(&["workflows", id, "status"])?.parse()?;
        let until = status.next.unwrap_or(0);
        let action = WorkflowAction::new(id, "skip", std::slice::from_ref(sink));
        if !self.preview.show(client_args, client, &action)? {
            return Ok(());
        }

        client.post_json(
            &["workflows", id, "sinks", sink, "skip"],
            &SkipBacklogRequest { until },
        )?;
        client_args.print(&json!({"id": id, "sink": sink, "until": until}), |_| {
            output::line(format!("sink `{sink}` continues with message {until}"));
        });
        Ok(())
    }
}

#[derive(Args)]
pub(super) struct WorkflowResendArgs {
    #[command(flatten)]
    workflow: WorkflowIdArg,
    /// Resend the messages after this date, timestamp or age
    #[arg(long, value_name = "WHEN", value_parser = moment, required_unless_present_any = ["all", "status", "cancel"])]
    since: Option<u64>,
    /// Only messages before this date, timestamp or age
    #[arg(long, value_name = "WHEN", value_parser = moment)]
    until: Option<u64>,
    /// Resend all retained messages
    #[arg(long, conflicts_with = "since")]
    all: bool,
    /// Only messages whose ID, key or payload contains this text
    #[arg(long, value_name = "TEXT")]
    contains: Option<String>,
    /// Only to this sink (repeatable)
    #[arg(long = "sink", value_name = "SINK")]
    sinks: Vec<String>,
    /// Show the progress of the latest resend
    #[arg(long, conflicts_with_all = ["since", "all", "cancel"])]
    status: bool,
    /// Cancel the running resend
    #[arg(long, conflicts_with_all = ["since", "all", "dry_run"])]
    cancel: bool,
    #[command(flatten)]
    preview: PreviewArgs,
}

impl WorkflowResendArgs {
    pub(super) fn run(
        &self,
        client_args: &ClientArgs,
        client: &ApiClient,
    ) -> Result<(), CommandError> {
        let id = self.workflow.id.as_str();
        let path = ["workflows", id, "resend-job"];
        let response = if self.status {
            client.get(&path)?
        } else if self.cancel {
            client.post(&["workflows", id, "resend-job", "cancel"])?
        } else {
            let job = self.job(client)?;
            let action = WorkflowAction::new(id, "resend", &self.sinks);
            if !self.preview.show(client_args, client, &action)? {
                return Ok(());
            }
            client.post_json(&path, &job)?
        };

        client_args.print_as(&response.body, |status: &ResendStatus| {
            print_job(id, status.job.as_ref());
        })
    }

    /// Finds the sequence numbers of the time range in the owner's buffer.
    fn job(&self, client: &ApiClient) -> Result<ResendJobRequest, CommandError> {
        let id = self.workflow.id.as_str();
        let status: ExtendedWorkflowStatus = client.get(&["workflows", id, "status"])?.parse()?;
        let page: BufferedMessagePage = client
            .request(Method::GET, &["workflows", id, "messages"])
            .query("limit", 1)
            .query_if("node", status.node.as_deref())
            .query_if("from_ms", self.since.as_ref())
            .query_if("until_ms", self.until.as_ref())
            .send()?
            .parse()?;

        let first = page.parts.first().and_then(|part| part.first);
        let Some((newest, from)) = page.data.first().zip(first) else {
            return Err(CommandError::new(
                ErrorCode::Conflict,
                "the workflow retains no messages of that time",
            )
            .with_hint("delivered messages are retained only with the workflow's setting `keep`"));
        };
        Ok(ResendJobRequest {
            id: format!("cli-{}", status.at_ms),
            epoch: newest.epoch,
            from,
            until: newest.seq + 1,
            contains: self.contains.clone(),
            sinks: self.sinks.clone(),
        })
    }
}

fn print_job(workflow: &str, job: Option<&ResendJob>) {
    let Some(job) = job else {
        return output::line("no messages have been resent");
    };

    output::line(format!(
        "resend of messages {} until {} is {}: {} queued, {} no longer retained",
        job.request.from,
        job.end,
        output::cell(&job.state),
        job.sent,
        job.expired
    ));
    if job.state == ResendJobState::Running {
        output::line(format!(
            "follow it with `hermod workflow resend {workflow} --status`"
        ));
    }
}

#[derive(Args)]
pub(super) struct ApplyToBacklogArgs {
    #[command(flatten)]
    workflow: WorkflowIdArg,
    #[command(flatten)]
    preview: PreviewArgs,
}

impl ApplyToBacklogArgs {
    pub(super) fn run(
        &self,
        client_args: &ClientArgs,
        client: &ApiClient,
    ) -> Result<(), CommandError> {
        let id = self.workflow.id.as_str();
        let action = WorkflowAction::new(id, "apply_to_backlog", &[]);
        if self.preview.show(client_args, client, &action)? {
            let response = client.post(&["workflows", id, "apply-to-backlog"])?;
            client_args.print_as(&response.body, |saved: &WorkflowView<Value>| {
                output::line(format!(
                    "saved workflow `{id}` as version {}",
                    saved.version
                ));
            })?;
        }
        Ok(())
    }
}
