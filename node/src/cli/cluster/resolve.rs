//! `hermod cluster resolve`: ends a conflict between this node's data and the cluster's.

use std::path::Path;

use clap::{ArgGroup, Args};
use hermod_api::ErrorCode;
use hermod_host::{
    admin::control::{self, ControlRequest},
    client::parse,
    console::output,
    error::{CommandError, ProcessExit},
};
use hermod_model::control::ConflictResolution;

#[derive(Args)]
#[command(group(ArgGroup::new("resolution").required(true)))]
pub(super) struct ResolveArgs {
    /// The buffer group's number, or `metadata`
    #[arg(value_name = "GROUP")]
    group: String,
    /// Deliver the messages, possibly after newer ones
    #[arg(long, group = "resolution")]
    deliver: bool,
    /// Continue without the data
    #[arg(long, group = "resolution")]
    discard: bool,
}

pub(super) fn run(data_dir: &Path, arguments: &ResolveArgs) -> Result<ProcessExit, CommandError> {
    let request = match arguments.group.parse() {
        Ok(group) => ControlRequest::ResolveGroupConflict {
            group,
            deliver: arguments.deliver,
        },
        Err(_) if arguments.group == "metadata" && arguments.discard => {
            ControlRequest::DismissMetadataConflict
        }
        Err(_) => {
            let message = "expected a buffer group's number, or `metadata --discard`";
            return Err(CommandError::new(ErrorCode::Configuration, message));
        }
    };
    let resolution: ConflictResolution = parse(&control::request_node(data_dir, &request)?)?;

    if let Some(salvaged) = resolution.salvaged {
        output::line(format!(
            "recovered {} messages and {} dead letters; this node delivers the messages as an \
             orphaned backlog (`hermod backlog list`)",
            salvaged.messages, salvaged.dead_letters
        ));
    }
    if let Some(held @ 1..) = resolution.salvaged.map(|salvaged| salvaged.held) {
        output::error_line(format!(
            "warning: {held} messages that stateful steps held were not recovered"
        ));
    }
    for path in &resolution.kept {
        output::line(format!(
            "a copy remains in {path}. Delete it when you no longer need it"
        ));
    }
    output::line("the conflict is resolved");
    Ok(ProcessExit::Success)
}
