//! `hermod workflow`: manages workflows on a server.

mod backlog;
mod change;
mod diff;
pub(super) mod edit;
mod export;
mod lag;
mod migrate;
pub(super) mod preview;
mod remedy;
mod rollback;
mod status;
mod tables;
mod wait;

pub(super) use change::{base_etag, validate_bundle as validate};

use std::path::PathBuf;

use self::preview::{PreviewArgs, WorkflowAction};
use clap::{Args, Subcommand};
use hermod_host::{
    client::ApiClient,
    console::output::{self, cell},
    error::{CommandError, ProcessExit},
};
use hermod_model::{
    operations::{StateName, TargetLossDecision},
    resources::{DeletionObstacles, UnpagedList, WorkflowVersionView, WorkflowView},
};
use reqwest::Method;
use serde::Deserialize;
use serde_json::json;

use super::ClientArgs;

const AFTER_HELP: &str = "FILE is a workflow, or a bundle with its sources and sinks (*.json, *.yaml, *.yml, `-` for \
 standard input). The output\n\
 of `show --output json` includes the version that was read, and `update` fails if the workflow \
 has changed since then.\n\n\
 Examples:\n  \
 hermod workflow list\n  \
 hermod workflow create -f orders.yaml --start\n  \
 hermod workflow status orders --watch\n  \
 hermod workflow unblock orders crm\n  \
 hermod workflow tables orders --diverged\n  \
 hermod workflow snapshot orders public.customers\n  \
 hermod workflow wait orders --timeout 10m\n  \
 hermod workflow show orders > orders.json; vi orders.json; hermod workflow update -f \
 orders.json --message 'more retries'\n  \
 hermod workflow diff orders 3; hermod workflow rollback orders 3\n  \
 hermod workflow migrate orders --buffer cluster\n  \
 hermod workflow export orders > bundle.json";

/// List, create, update, start and stop workflows on a server
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct WorkflowArgs {
    #[command(flatten)]
    client: ClientArgs,
    #[command(subcommand)]
    action: WorkflowCommand,
}

#[derive(Subcommand)]
enum WorkflowCommand {
    /// List workflows
    List {
        /// Only workflows whose ID or name contains this text
        #[arg(long, value_name = "TEXT")]
        search: Option<String>,
    },
    /// Show a workflow's definition, or an earlier version of it
    Show {
        #[command(flatten)]
        named: WorkflowIdArg,
        /// Version number
        #[arg(long, value_name = "N")]
        version: Option<u64>,
    },
    /// Create a workflow, together with the sources and sinks in its file
    Create(change::WorkflowCreateArgs),
    /// Save a new version of a workflow
    Update(change::WorkflowUpdateArgs),
    /// Delete a stopped workflow
    Delete {
        #[command(flatten)]
        named: WorkflowIdArg,
        /// Discard its remaining messages and dead letters
        #[arg(long)]
        discard: bool,
        #[command(flatten)]
        preview: PreviewArgs,
    },
    /// Start a workflow
    Start(WorkflowIdArg),
    /// Stop a workflow. Messages not delivered within a few seconds wait for its next start
    Stop {
        #[command(flatten)]
        named: WorkflowIdArg,
        /// Deliver the whole backlog first, however long that takes
        #[arg(long)]
        drain: bool,
    },
    /// Pause delivery to sinks; their messages wait in the buffer
    Pause(backlog::WorkflowPauseArgs),
    /// Resume paused sinks
    Resume(backlog::WorkflowPauseArgs),
    /// Skip a sink's backlog; those messages are never delivered to it
    Skip(backlog::WorkflowSkipArgs),
    /// Send retained messages through the workflow again
    Resend(backlog::WorkflowResendArgs),
    /// Apply the current steps to messages accepted by an earlier version
    ApplyToBacklog(backlog::ApplyToBacklogArgs),
    /// Show the status of one workflow or of all workflows
    Status(StatusSelection),
    /// Unblock a sink by moving the blocking message to the dead-letter queue
    Unblock(remedy::UnblockArgs),
    /// Redeliver the messages that a sink's target lost in a restore or failover
    Heal(remedy::SinkRemedyArgs),
    /// Resume a sink without the messages its target lost, or clear a recorded loss
    AcceptLoss(remedy::SinkRemedyArgs),
    /// Resume a source that failed with a gap, skipping the missing changes. Marks any tables as
    /// diverged
    AcceptGap(remedy::AcceptGapArgs),
    /// Show each table's phase, rows, lag, last schema change, last verification and divergence
    Tables(tables::WorkflowTablesArgs),
    /// Re-snapshot tables while changes keep streaming. In most databases, this first empties the
    /// target tables
    Snapshot(tables::WorkflowSnapshotArgs),
    /// Wait until the sinks catch up with the source, then advance their sequences. Fails if a
    /// table is diverged, unverified, paused or not captured
    Wait(wait::WorkflowWaitArgs),
    /// Validate a saved workflow, or validate a file against the server's connectors, sources and
    /// sinks
    Validate(change::WorkflowValidateArgs),
    /// List the retained versions, newest first
    Versions(WorkflowIdArg),
    /// Show the differences between two versions, including their sources and sinks
    Diff(diff::WorkflowDiffArgs),
    /// Restore an earlier version as a new version, with its sources and sinks
    Rollback(rollback::WorkflowRollbackArgs),
    /// Move a workflow to another buffer with its backlog and dead letters, and wait until it runs
    /// there
    Migrate(migrate::WorkflowMigrateArgs),
    /// Print a workflow with its sources and sinks as one document, with secrets redacted
    Export(export::WorkflowExportArgs),
}

/// Show the health and lag of one workflow or of all workflows
#[derive(Args)]
#[command(after_help = "Examples:\n  hermod status\n  hermod status orders --watch")]
pub(super) struct StatusArgs {
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    selection: StatusSelection,
}

impl StatusArgs {
    pub(super) fn run(&self) -> Result<ProcessExit, CommandError> {
        self.selection.run(&self.client, &self.client.client()?)?;
        Ok(ProcessExit::Success)
    }
}

#[derive(Args)]
struct StatusSelection {
    /// Workflow ID [default: all workflows]
    #[arg(value_name = "ID")]
    id: Option<String>,
    /// Keep printing status changes until Ctrl-C
    #[arg(long)]
    watch: bool,
}

impl StatusSelection {
    fn run(&self, client_args: &ClientArgs, client: &ApiClient) -> Result<(), CommandError> {
        if self.watch {
            status::watch(client_args, client, self.id.as_deref())
        } else {
            status::show(client_args, client, self.id.as_deref())
        }
    }
}

#[derive(Args)]
struct WorkflowIdArg {
    /// Workflow ID
    #[arg(value_name = "ID")]
    id: String,
}

/// The path of a document.
#[derive(Args)]
struct WorkflowFileArg {
    /// Workflow document (*.json, *.yaml, *.yml, `-` for standard input)
    #[arg(short, long, value_name = "FILE")]
    file: PathBuf,
}

pub(super) fn run(arguments: &WorkflowArgs) -> Result<ProcessExit, CommandError> {
    let (client_args, client) = (&arguments.client, arguments.client.client()?);
    match &arguments.action {
        WorkflowCommand::List { search } => {
            let workflows = client.list_all("workflows", search.as_deref())?;
            client_args.print_as(&json!(UnpagedList { data: workflows }), print_list)?;
        }
        WorkflowCommand::Show {
            named: id_arg,
            version: None,
        } => output::json(&client.get(&["workflows", &id_arg.id])?.body),
        WorkflowCommand::Show {
            named: id_arg,
            version: Some(version),
        } => {
            let path = ["workflows", &id_arg.id, "versions", &version.to_string()];
            output::json(&client.get(&path)?.body);
        }
        WorkflowCommand::Create(create) => create.run(client_args, &client)?,
        WorkflowCommand::Update(update) => update.run(client_args, &client)?,
        WorkflowCommand::Delete {
            named,
            discard,
            preview,
        } => {
            let action = WorkflowAction::new(&named.id, "delete", &[]);
            if preview.show(client_args, &client, &action)? {
                delete(client_args, &client, &named.id, *discard)?;
            }
        }
        WorkflowCommand::Start(id_arg) => {
            let response = client.post(&["workflows", &id_arg.id, "start"])?;
            client_args.print(&response.body, |_| {
                output::line(format!("requested start of workflow `{}`", id_arg.id));
            });
        }
        WorkflowCommand::Stop { named, drain } => stop(client_args, &client, &named.id, *drain)?,
        WorkflowCommand::Pause(sinks) => sinks.run(client_args, &client, "pause")?,
        WorkflowCommand::Resume(sinks) => sinks.run(client_args, &client, "resume")?,
        WorkflowCommand::Skip(skip) => skip.run(client_args, &client)?,
        WorkflowCommand::Resend(resend) => resend.run(client_args, &client)?,
        WorkflowCommand::ApplyToBacklog(apply) => apply.run(client_args, &client)?,
        WorkflowCommand::Status(selection) => selection.run(client_args, &client)?,
        WorkflowCommand::Unblock(unblock) => unblock.run(client_args, &client)?,
        WorkflowCommand::Heal(loss) => {
            loss.decide_loss(client_args, &client, TargetLossDecision::Heal)?;
        }
        WorkflowCommand::AcceptLoss(loss) => {
            loss.decide_loss(client_args, &client, TargetLossDecision::Accept)?;
        }
        WorkflowCommand::AcceptGap(gap) => gap.run(client_args, &client)?,
        WorkflowCommand::Tables(tables) => tables.run(client_args, &client)?,
        WorkflowCommand::Snapshot(snapshot) => snapshot.run(client_args, &client)?,
        WorkflowCommand::Wait(wait) => wait.run(client_args, &client)?,
        WorkflowCommand::Validate(validate) => return validate.run(client_args, &client),
        WorkflowCommand::Versions(id_arg) => {
            let response = client.get(&["workflows", &id_arg.id, "versions"])?;
            client_args.print_as(&response.body, print_versions)?;
        }
        WorkflowCommand::Diff(diff) => diff.run(client_args, &client)?,
        WorkflowCommand::Rollback(rollback) => rollback.run(client_args, &client)?,
        WorkflowCommand::Migrate(migrate) => migrate.run(client_args, &client)?,
        WorkflowCommand::Export(export) => export.run(&client)?,
    }
    Ok(ProcessExit::Success)
}

fn stop(
    client_args: &ClientArgs,
    client: &ApiClient,
    id: &str,
    drain: bool,
) -> Result<(), CommandError> {
    let response = client
        .request(Method::POST, &["workflows", id, "stop"])
        .query_if("drain", drain.then_some("true"))
        .send()?;
    let condition = if drain {
        ", once its backlog is delivered"
    } else {
        ""
    };
    client_args.print(&response.body, |_| {
        output::line(format!("requested stop of workflow `{id}`{condition}"));
    });
    Ok(())
}

fn delete(
    client_args: &ClientArgs,
    client: &ApiClient,
    id: &str,
    discard: bool,
) -> Result<(), CommandError> {
    client
        .remove(&["workflows", id], discard)
        .map_err(|failure| with_stop_hint(failure, id))?;
    client_args.print(&json!({"id": id, "deleted": true}), |_| {
        output::line(format!("deleted workflow `{id}`"));
    });
    Ok(())
}

fn print_list(workflows: &UnpagedList<WorkflowView<StateName>>) {
    let rows = workflows.data.iter().map(|workflow| {
        [
            cell(&workflow.id),
            cell(&workflow.name),
            cell(&workflow.active),
            status::state_label(
                workflow
                    .status
                    .as_ref()
                    .and_then(|status| status.state.as_deref()),
            ),
            cell(&workflow.version),
            cell(&workflow.owner),
            cell(&workflow.metadata.changed_at),
        ]
    });
    output::table(
        [
            "ID", "NAME", "ACTIVE", "STATE", "VERSION", "NODE", "CHANGED",
        ],
        rows,
    );
}

fn print_versions(versions: &UnpagedList<WorkflowVersionView>) {
    let rows = versions.data.iter().map(|version| {
        [
            cell(&version.version),
            cell(&version.saved_at),
            cell(&version.author),
            cell(&version.message),
        ]
    });
    output::table(["VERSION", "SAVED", "AUTHOR", "MESSAGE"], rows);
}

/// Adds the command that stops a workflow, if it could not be deleted because it is active.
fn with_stop_hint(failure: CommandError, id: &str) -> CommandError {
    let obstacles = DeletionObstacles::deserialize(&*failure.fields).unwrap_or_default();
    if obstacles.active {
        return failure.with_hint(format!("run `hermod workflow stop {id}`"));
    }
    failure
}
