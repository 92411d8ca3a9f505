//! `hermod cluster`: manages cluster members through a server, or through the node running on the
//! data directory.

mod remote;
mod report;
mod resolve;

use std::{fs, path::Path};

use clap::{Args, Subcommand};
use hermod_api::ErrorCode;
use hermod_host::config::StoreType;
use hermod_host::{
    admin::control::{self, ControlRequest},
    client::ApiClient,
    config::NodeConfig,
    console::{
        output::{self, CliOutputFormat},
        shell,
    },
    data_dir::{DataDir, DataDirError, file_failure, store_dir},
    error::{CommandError, ProcessExit},
};
use hermod_model::operations::NodeRemoval;
use hermod_storage::{MetadataState, RaftRepairError, RaftStore, StoreArchive};
use report::ClusterReport;
use serde_json::Value;

use super::{OutputArgs, cluster_buffer::ReplicaSourceArgs, unasked_server};

const AFTER_HELP: &str = "Without `--server`, the command asks the node that runs on the data directory. If there is no \
 such directory, `status`\n\
 asks the server you are logged in to. A change through a server needs `--server` and an \
 Administrator.\n\n\
 Examples:\n  \
 hermod cluster status --server https://hermod.example.org\n  \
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
    /// Server URL, of any node or of their load balancer
    #[arg(long, value_name = "URL", global = true)]
    server: Option<String>,
    #[command(subcommand)]
    action: ClusterCommand,
}

#[derive(Subcommand)]
enum ClusterCommand {
    /// Show members, fault tolerance and buffer groups. Exits with 1 if the cluster or a buffer
    /// group has no quorum, replicas conflict, or an active workflow is not running
    Status {
        #[command(flatten)]
        output: OutputArgs,
    },
    /// Remove a member; if it is still running, stop it afterward
    Remove {
        /// Member name
        #[arg(value_name = "NAME")]
        name: String,
        /// Remove a running member even if only it holds some data
        #[arg(long)]
        force: bool,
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
    Recover(ReplicaSourceArgs),
    /// Deliver or discard this node's copy of data that the cluster lost when another node's disk
    /// was rolled back
    Resolve(resolve::ResolveArgs),
    /// Transfer leadership to another member
    TransferLeader {
        /// Member name [default: the member with the least lag]
        #[arg(value_name = "NAME")]
        to: Option<String>,
        #[command(flatten)]
        output: OutputArgs,
    },
}

/// Runs the subcommand. `data_dir_given` is true if `--data-dir` was given.
pub(super) fn run(
    config: &NodeConfig,
    data_dir_given: bool,
    arguments: &ClusterArgs,
) -> Result<ProcessExit, CommandError> {
    if let Some(server) = &arguments.server {
        if data_dir_given {
            let message = "`--server` and `--data-dir` cannot be used together";
            return Err(CommandError::new(ErrorCode::Configuration, message)
                .with_hint("specify only one of them"));
        }
        return on_server(&ApiClient::signed_in(Some(server))?, &arguments.action);
    }
    if data_dir_given {
        return on_data_dir(&config.data_dir, &arguments.action);
    }

    // A login alone is not enough for a change: it may be that of another cluster.
    let is_status = matches!(arguments.action, ClusterCommand::Status { .. });
    if is_status && !config.data_dir.is_dir() && unasked_server::usual_server().is_some() {
        return on_server(&ApiClient::signed_in(None)?, &arguments.action);
    }
    let advice = match arguments.action {
        ClusterCommand::Recover(_) | ClusterCommand::Resolve(_) => {
            "to use this command there, run it on the server's machine"
        }
        _ => "to ask the server, add `--server {server}`",
    };
    unasked_server::on_data_dir(&config.data_dir, advice, || {
        on_data_dir(&config.data_dir, &arguments.action)
    })
}

fn on_data_dir(directory: &Path, action: &ClusterCommand) -> Result<ProcessExit, CommandError> {
    let (request, output) = match action {
        ClusterCommand::Recover(replicas) => return recover(directory, replicas),
        ClusterCommand::Resolve(arguments) => return resolve::run(directory, arguments),
        ClusterCommand::Status { output } => (ControlRequest::Cluster, output),
        ClusterCommand::Remove {
            name,
            force,
            output,
        } => {
            let request = ControlRequest::RemoveNode {
                name: name.clone(),
                force: *force,
            };
            (request, output)
        }
        ClusterCommand::Promote { name, output } => {
            (ControlRequest::Promote { name: name.clone() }, output)
        }
        ClusterCommand::TransferLeader { to, output } => {
            (ControlRequest::TransferLeader { to: to.clone() }, output)
        }
    };
    let exit = show(action, &control::request_node(directory, &request)?, output)?;
    if let ClusterCommand::Remove { name, .. } = action {
        remind_to_stop(name);
    }
    Ok(exit)
}

fn on_server(client: &ApiClient, action: &ClusterCommand) -> Result<ProcessExit, CommandError> {
    let (response, output) = match action {
        ClusterCommand::Recover(_) | ClusterCommand::Resolve(_) => {
            let message = "`recover` and `resolve` work on one node's data directory";
            return Err(CommandError::new(ErrorCode::Configuration, message)
                .with_hint("run the command on that node's machine, without `--server`"));
        }
        ClusterCommand::Remove {
            name,
            force,
            output,
        } => {
            show_removal(name, &remote::remove(client, name, *force)?, output);
            remind_to_stop(name);
            return Ok(ProcessExit::Success);
        }
        ClusterCommand::Status { output } => (remote::status(client)?, output),
        ClusterCommand::Promote { name, output } => (remote::promote(client, name)?, output),
        ClusterCommand::TransferLeader { to, output } => {
            (remote::transfer_leader(client, to.as_deref())?, output)
        }
    };
    show(action, &response, output)
}

fn show(
    action: &ClusterCommand,
    response: &Value,
    format: &OutputArgs,
) -> Result<ProcessExit, CommandError> {
    let report = ClusterReport::parse(response)?;
    match format.output {
        CliOutputFormat::Json => output::json(response),
        CliOutputFormat::Table => report.print(),
    }

    if !report.is_healthy() && matches!(action, ClusterCommand::Status { .. }) {
        return Ok(ProcessExit::Failed);
    }
    Ok(ProcessExit::Success)
}

/// A balancer without health checks keeps sending requests to a node that accepts connections.
fn remind_to_stop(name: &str) {
    output::error_line(format!(
        "if `{name}` is still running, stop it now: it fails every request"
    ));
}

fn show_removal(name: &str, removal: &NodeRemoval, format: &OutputArgs) {
    if format.output == CliOutputFormat::Json {
        return output::json(removal);
    }

    output::line(format!("removed node `{name}`"));
    for data in &removal.lost {
        output::line(format!("lost: {data}"));
    }
}

/// Creates a single-node cluster from a surviving member and replaces that member's store with it.
fn recover(directory: &Path, replicas: &ReplicaSourceArgs) -> Result<ProcessExit, CommandError> {
    let _lock = DataDir::open(directory).map_err(|error| match error {
        DataDirError::Locked { .. } => CommandError::from(error)
            .with_hint("stop this node first, and make sure that no other member is running"),
        _ => error.into(),
    })?;
    let store = store_dir(directory);
    let recovered_path = shell::unused_path(&store, "recovered");
    let recovered = control::runtime()?.block_on(RaftStore::recover(&store, &recovered_path));
    let recovered = recovered.map_err(recovery_failed)?;
    let final_path = shell::unused_path(&store, "recovered");
    let carried_over = carry_over_buffer(directory, replicas, &recovered_path, &final_path);
    fs::remove_dir_all(&recovered_path).map_err(|error| file_failure(&recovered_path, &error))?;
    carried_over?;
    let previous_path = hermod_platform::replace_directory(&store, &final_path)?;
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

/// Rebuilds the cluster buffer for the store at `from`, and writes the store that matches it to `to`.
fn carry_over_buffer(
    directory: &Path,
    replicas: &ReplicaSourceArgs,
    from: &Path,
    to: &Path,
) -> Result<(), CommandError> {
    // A stopped store can be read only while it is being copied.
    let mut archive = StoreArchive::new("", MetadataState::new());
    let read = RaftStore::rewrite(from, to, |state| {
        archive.state = state.clone();
        Ok(state)
    });
    control::runtime()?
        .block_on(read)
        .map_err(recovery_failed)?;
    fs::remove_dir_all(to).map_err(|error| file_failure(to, &error))?;
    replicas.carry_over(
        (directory, directory),
        &StoreType::new("raft"),
        &mut archive,
        |archive| {
            let write = RaftStore::rewrite(from, to, |_| Ok(archive.state.clone()));
            control::runtime()?.block_on(write).map_err(recovery_failed)
        },
    )
}

fn recovery_failed(error: RaftRepairError) -> CommandError {
    CommandError::new(ErrorCode::Store, format!("{:#}", anyhow::Error::new(error)))
        .with_hint("nothing was changed. Try another surviving node")
}
