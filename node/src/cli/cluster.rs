//! `hermod cluster`: manages cluster members through the node running on the data directory.

mod resolve;

use std::{fs, path::Path};

use clap::{Args, Subcommand};
use hermod_api::{
    ErrorCode,
    platform::{BufferGroupState, BufferGroupStatus, BufferReplicaStatus},
};
use hermod_host::config::StoreType;
use hermod_host::{
    admin::control::{self, ControlRequest},
    client::parse_partial,
    config::NodeConfig,
    console::{
        output::{self, CliOutputFormat},
        shell,
    },
    data_dir::{DataDir, DataDirError, file_failure, store_dir},
    error::{CommandError, ProcessExit},
};
use hermod_model::{control::RaftReport, operations::ClusterStatus};
use hermod_storage::{MetadataState, RaftRepairError, RaftStore, StoreArchive};
use serde_json::json;

use super::{OutputArgs, cluster_buffer::ReplicaSourceArgs};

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
    /// List members, the number of failures the cluster tolerates, and the buffer groups; exits
    /// with 1 if the cluster or a buffer group has lost its quorum, if replicas conflict, or if an
    /// active workflow is not running
    Status {
        #[command(flatten)]
        output: OutputArgs,
    },
    /// Remove a member, and then stop it if it is running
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
    Recover(ReplicaSourceArgs),
    /// Deliver or discard the data that this node has, and that the cluster lost when another
    /// node's disk was set back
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

pub(super) fn run(
    config: &NodeConfig,
    arguments: &ClusterArgs,
) -> Result<ProcessExit, CommandError> {
    let (request, output) = match &arguments.action {
        ClusterCommand::Recover(replicas) => return recover(&config.data_dir, replicas),
        ClusterCommand::Resolve(arguments) => return resolve::run(&config.data_dir, arguments),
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
    // Each describes a part of the response, and an older node reports no buffer groups.
    let status: ClusterStatus = parse_partial(&response)?;
    let raft: RaftReport = parse_partial(&response)?;
    match output.output {
        CliOutputFormat::Json => output::json(&response),
        CliOutputFormat::Table => {
            print(&status, &raft);
            print_warnings(&status, &raft);
            print_buffer_groups(&raft.buffer_groups);
        }
    }

    let is_quorum_lost =
        status.quorum_lost == Some(true) || raft.buffer_groups.iter().any(|group| !group.quorum);
    let is_healthy = !is_quorum_lost
        && status.secret_mismatches.is_empty()
        && status.conflicts.is_empty()
        && raft.stalled_workflows.is_empty();
    if !is_healthy && matches!(arguments.action, ClusterCommand::Status { .. }) {
        return Ok(ProcessExit::Failed);
    }
    Ok(ProcessExit::Success)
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
        .with_hint("nothing was changed; try another surviving node")
}

fn print_buffer_groups(groups: &[BufferGroupStatus]) {
    if groups.is_empty() {
        return;
    }
    let rows: Vec<_> = groups
        .iter()
        .map(|group| {
            let state = match group.state {
                BufferGroupState::Healthy => "healthy",
                BufferGroupState::UnderReplicated => "under-replicated",
                BufferGroupState::NoLeader => "no leader",
                BufferGroupState::Conflict => "conflict",
                _ => "no quorum",
            };
            let replicas: Vec<_> = group.replicas.iter().map(describe_replica).collect();
            [
                group.group.to_string(),
                state.to_owned(),
                group.leader.clone().unwrap_or_else(|| "–".to_owned()),
                replicas.join(", "),
                output::truncate(&group.workflows.join(", "), 60),
            ]
        })
        .collect();
    output::line("");
    let headers = ["BUFFER GROUP", "STATE", "LEADER", "REPLICAS", "WORKFLOWS"];
    output::table(headers, &rows);
    for group in groups {
        for BufferReplicaStatus { node, error, .. } in &group.replicas {
            if let Some(error) = error {
                output::line(format!("buffer group {} on `{node}`: {error}", group.group));
            }
        }
    }
}

fn describe_replica(replica: &BufferReplicaStatus) -> String {
    let node = &replica.node;
    match replica.lag {
        None => format!("{node} (down)"),
        Some(lag) if replica.voter => format!("{node} (lag {lag})"),
        Some(lag) => format!("{node} (learner, lag {lag})"),
    }
}

fn print(status: &ClusterStatus, raft: &RaftReport) {
    let rows: Vec<_> = raft
        .members
        .iter()
        .map(|member| {
            let role = match (member.leader, member.voter) {
                (true, _) => "leader",
                (_, true) => "follower",
                _ => "learner",
            };
            [
                member.name.clone(),
                member.id.clone(),
                member.address.clone(),
                role.to_owned(),
                member
                    .silent_ms
                    .map_or_else(|| "–".to_owned(), |silent| format!("{silent} ms ago")),
            ]
        })
        .collect();
    output::table(["NAME", "ID", "ADDRESS", "ROLE", "LAST SEEN"], &rows);

    output::line(format!(
        "cluster {}, term {}, applied {}, as seen by node `{}`",
        raft.cluster,
        json!(status.overview.term),
        json!(raft.applied),
        status.overview.node
    ));
    status
        .outlook
        .iter()
        .chain(&status.advice)
        .for_each(output::line);
}

fn print_warnings(status: &ClusterStatus, raft: &RaftReport) {
    for [one, other] in &status.cut_links {
        output::line(format!(
            "warning: `{one}` and `{other}` cannot reach each other directly; check the network between them"
        ));
    }

    if let Some(used) = status.memory_used_bytes
        && let Some(budget) = status.memory_budget_bytes
    {
        output::line(format!(
            "this node uses {} MiB of its memory budget of {} MiB",
            used >> 20,
            budget >> 20
        ));
    }

    for (node, skew_ms) in &status.clock_skew_ms {
        let skew = hermod_platform::describe_clock_skew(node, *skew_ms);
        output::line(format!("warning: {skew}"));
    }

    for (node, sync_ms) in &status.slow_sync_ms {
        let slowness = hermod_platform::describe_slow_syncs(node, *sync_ms);
        output::line(format!("warning: {slowness}"));
    }

    for (workflow, reason) in &raft.stalled_workflows {
        output::line(format!(
            "error: workflow `{workflow}` is not running: {reason}"
        ));
    }

    for conflict in &status.conflicts {
        output::line(format!("error: {conflict}"));
    }

    let unreplicated = &status.unreplicated_workflows;
    if !unreplicated.is_empty() {
        output::line(format!(
            "warning: the acknowledged messages of {} are on only one disk; replicating them takes \
             the cluster buffer (`hermod workflow migrate ID --buffer cluster`) and more than one \
             voter that runs workflows",
            hermod_platform::buffer_records::name_workflows(unreplicated)
        ));
    }
}
