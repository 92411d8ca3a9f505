//! `hermod cluster`: manages cluster members through the node running on the data directory.

use std::path::Path;

use clap::{Args, Subcommand};
use hermod_api::ErrorCode;
use hermod_storage::RaftStore;
use serde_json::Value;

use super::OutputArgs;
use crate::{
    admin::control::{self, ControlRequest},
    config::NodeConfig,
    console::{
        output::{self, CliOutputFormat},
        shell,
    },
    data_dir::{DataDir, store_dir},
    error::{CommandError, ProcessExit},
    platform,
};

const AFTER_HELP: &str = "Examples:\n  \
 hermod cluster status --data-dir /var/lib/hermod\n  \
 hermod cluster remove node-2           before a node that lost its disk rejoins under the same \
 name\n  \
 hermod cluster promote node-4          make a non-voting worker a voter\n  \
 hermod cluster transfer-leader node-3  before stopping this node\n  \
 hermod cluster recover                 on the most up-to-date survivor, after losing a majority";

/// Show and change cluster membership through a running node
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct ClusterArgs {
    #[command(subcommand)]
    action: ClusterCommand,
}

#[derive(Subcommand)]
enum ClusterCommand {
    /// List members and the number of failures the cluster tolerates; exits with 1 if quorum is
    /// lost
    Status {
        #[command(flatten)]
        output: OutputArgs,
    },
    /// Remove a member; stop it first
    Remove {
        /// Member name
        #[arg(value_name = "NAME")]
        name: String,
        #[command(flatten)]
        output: OutputArgs,
    },
    /// Make a member a voter; nodes that join with `--mode=worker` are non-voting
    Promote {
        /// Member name
        #[arg(value_name = "NAME")]
        name: String,
        #[command(flatten)]
        output: OutputArgs,
    },
    /// Create a single-node cluster from this stopped node after the other members are permanently
    /// lost
    Recover,
    /// Transfer leadership to another member
    TransferLeader {
        /// Member name [default: the member with the least lag]
        #[arg(value_name = "NAME")]
        to: Option<String>,
        #[command(flatten)]
        output: OutputArgs,
    },
}

pub(super) fn run(
    config: &NodeConfig,
    arguments: &ClusterArgs,
) -> Result<ProcessExit, CommandError> {
    let (request, output) = match &arguments.action {
        ClusterCommand::Recover => return recover(&config.data_dir),
        ClusterCommand::Status { output } => (ControlRequest::Cluster, output),
        ClusterCommand::Remove { name, output } => {
            (ControlRequest::RemoveNode { name: name.clone() }, output)
        }
        ClusterCommand::Promote { name, output } => {
            (ControlRequest::Promote { name: name.clone() }, output)
        }
        ClusterCommand::TransferLeader { to, output } => {
            (ControlRequest::TransferLeader { to: to.clone() }, output)
        }
    };
    let response = control::request_node(&config.data_dir, &request)?;
    let is_quorum_lost = response["quorum_lost"] == true;
    match output.output {
        CliOutputFormat::Json => output::json(&response),
        CliOutputFormat::Table => print(&response),
    }
    if is_quorum_lost && matches!(arguments.action, ClusterCommand::Status { .. }) {
        return Ok(ProcessExit::Failed);
    }
    Ok(ProcessExit::Success)
}

/// Creates a single-node cluster from a surviving member and replaces that member's store with it.
fn recover(directory: &Path) -> Result<ProcessExit, CommandError> {
    let _lock = DataDir::open(directory).map_err(|error| {
        CommandError::from(error)
            .with_hint("stop this node first, and make sure that no other member is running")
    })?;
    let store = store_dir(directory);
    let recovered_path = shell::unused_path(&store, "recovered");
    let recovered = control::runtime()?.block_on(RaftStore::recover(&store, &recovered_path));
    let recovered = recovered.map_err(|error| {
        CommandError::new(ErrorCode::Store, format!("{:#}", anyhow::Error::new(error)))
            .with_hint("nothing was changed; try another surviving node")
    })?;
    let previous_path = platform::replace_directory(&store, &recovered_path)?;
    for (from, until) in &recovered.lost {
        output::line(format!("lost: entries {from} to {}", until - 1));
    }
    output::line(format!(
        "this node is now a single-node cluster. Start it, then rejoin the other nodes with \
         empty data directories (`--join`).\n\
         The previous store was moved to {}",
        previous_path.display()
    ));
    Ok(ProcessExit::Success)
}

fn print(response: &Value) {
    let members = response["members"].as_array().cloned().unwrap_or_default();
    let rows: Vec<_> = members
        .iter()
        .map(|member| {
            let role = match (&member["leader"], &member["voter"]) {
                (Value::Bool(true), _) => "leader",
                (_, Value::Bool(true)) => "follower",
                _ => "learner",
            };
            let silent_ms = member["silent_ms"].as_u64();
            [
                text(&member["name"]),
                text(&member["id"]),
                text(&member["address"]),
                role.to_owned(),
                silent_ms.map_or_else(|| "never".to_owned(), |silent| format!("{silent} ms ago")),
            ]
        })
        .collect();
    output::table(["NAME", "ID", "ADDRESS", "ROLE", "LAST SEEN"], &rows);
    output::line(format!(
        "cluster {}, term {}, applied {}, as seen by node `{}`",
        text(&response["cluster"]),
        response["term"],
        response["applied"],
        text(&response["node"]),
    ));
    for name in ["outlook", "advice"] {
        if let Some(line) = response[name].as_str() {
            output::line(line);
        }
    }
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}
