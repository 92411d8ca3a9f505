//! `hermod backlog`: manages the buffers on this node's disk, through the node running on the data
//! directory.

use clap::{Args, Subcommand};
use hermod_host::{
    admin::control::{self, ControlRequest},
    client::parse,
    config::NodeConfig,
    console::output::{self, CliOutputFormat},
    error::{CommandError, ProcessExit},
};
use hermod_model::control::{ChangedBacklog, LocalBacklog};
use hermod_platform::buffer_records::name_workflows;

use super::{OutputArgs, cluster_buffer::ReportedGroups};

const AFTER_HELP: &str = "When another node takes over a workflow, this node's `durable` buffer is orphaned. It is \
 drained automatically unless an\n\
 administrator has declared it lost, in which case it stays on disk until you release or discard \
 it.\n\n\
 Examples:\n  \
 hermod backlog list --data-dir /var/lib/hermod\n  \
 hermod backlog release buf/orders/1f…-17…    drain it anyway\n  \
 hermod backlog discard buf/orders/1f…-17…    delete it and its messages";

/// List, release or discard the backlogs on this node's disk
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct BacklogArgs {
    #[command(subcommand)]
    action: BacklogCommand,
}

#[derive(Subcommand)]
enum BacklogCommand {
    /// List backlogs
    List {
        #[command(flatten)]
        output: OutputArgs,
    },
    /// Deliver the messages of a backlog previously marked as lost
    Release(BacklogTargetArgs),
    /// Permanently delete a backlog that is orphaned or has no workflow
    Discard(BacklogTargetArgs),
}

#[derive(Args)]
struct BacklogTargetArgs {
    /// Stream name of the backlog
    #[arg(value_name = "STREAM")]
    stream: String,
    #[command(flatten)]
    output: OutputArgs,
}

pub(super) fn run(
    config: &NodeConfig,
    arguments: &BacklogArgs,
) -> Result<ProcessExit, CommandError> {
    let (request, output, verb) = match &arguments.action {
        BacklogCommand::List { output } => (ControlRequest::Backlogs, output, None),
        BacklogCommand::Release(target) => {
            let stream = target.stream.clone();
            (
                ControlRequest::ReleaseBacklog { stream },
                &target.output,
                Some("released"),
            )
        }
        BacklogCommand::Discard(target) => {
            let stream = target.stream.clone();
            (
                ControlRequest::DiscardBacklog { stream },
                &target.output,
                Some("discarded"),
            )
        }
    };
    let response = control::request_node(&config.data_dir, &request)?;
    match (output.output, verb) {
        (CliOutputFormat::Json, _) => output::json(&response),
        (CliOutputFormat::Table, None) => print(&parse::<Vec<LocalBacklog>>(&response)?),
        (CliOutputFormat::Table, Some(verb)) => {
            let ChangedBacklog { stream, messages } = parse(&response)?;
            output::line(format!("{verb} `{stream}` with {messages} messages"));
        }
    }
    if verb.is_none() {
        let replicated = ReportedGroups::request(&config.data_dir).workflows();
        if !replicated.is_empty() {
            output::error_line(format!(
                "not listed: the cluster buffer, which holds the data of {}. See \
                 `hermod workflow status`",
                name_workflows(&replicated)
            ));
        }
    }
    Ok(ProcessExit::Success)
}

fn print(backlogs: &[LocalBacklog]) {
    if backlogs.is_empty() {
        output::line("no backlogs on this node's disk");
        return;
    }
    let rows = backlogs.iter().map(|backlog| {
        let state = match backlog {
            LocalBacklog { barred: true, .. } => "declared lost",
            LocalBacklog {
                workflow_exists: Some(false),
                ..
            } => "no workflow",
            LocalBacklog {
                set_aside: true, ..
            } => "orphaned",
            _ => "in use",
        };
        [
            backlog.workflow.clone(),
            backlog.stream.clone(),
            backlog.messages.to_string(),
            state.to_owned(),
        ]
    });
    output::table(["WORKFLOW", "STREAM", "MESSAGES", "STATE"], rows);
}
