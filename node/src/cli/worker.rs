//! `hermod worker`: manages the nodes that run workflows.

use clap::{Args, Subcommand};
use hermod_host::{
    client::ApiClient,
    console::output::{self, cell},
    error::{CommandError, ProcessExit},
};
use hermod_model::{
    operations::UnreplicatedData,
    resources::{UnpagedList, WorkerView},
};
use serde_json::Value;

use super::{ClientArgs, cluster_buffer::warn, unreplicated};

const AFTER_HELP: &str = "A draining worker hands its workflows over to other workers and accepts no new ones. Drain a \
 worker before you shut\n\
 down its machine.\n\n\
 Examples:\n  \
 hermod worker list\n  \
 hermod worker drain node-2\n  \
 hermod worker resume node-2";

/// List, drain, resume and remove workers on a server
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct WorkerArgs {
    #[command(flatten)]
    client: ClientArgs,
    #[command(subcommand)]
    action: WorkerCommand,
}

#[derive(Subcommand)]
enum WorkerCommand {
    /// List workers
    List,
    /// Move a worker's workflows to other workers
    Drain {
        /// Worker ID
        #[arg(value_name = "ID")]
        id: String,
    },
    /// Let a worker accept workflows again
    Resume {
        /// Worker ID
        #[arg(value_name = "ID")]
        id: String,
    },
    /// Remove a worker that is permanently gone
    Remove {
        /// Worker ID
        #[arg(value_name = "ID")]
        id: String,
    },
}

pub(super) fn run(arguments: &WorkerArgs) -> Result<ProcessExit, CommandError> {
    let client = arguments.client.client()?;
    match &arguments.action {
        WorkerCommand::List => {
            let response = client.get(&["workers"])?;
            arguments.client.print_as(&response.body, print)?;
        }
        WorkerCommand::Drain { id } => {
            let response = client.post(&["workers", id, "drain"])?;
            arguments
                .client
                .print_as(&response.body, |worker: &WorkerView| {
                    output::line(format!(
                        "worker `{id}` is draining; {} workflows remaining",
                        worker.workflows
                    ));
                })?;
        }
        WorkerCommand::Resume { id } => {
            let response = client.post(&["workers", id, "resume"])?;
            arguments.client.print(&response.body, |_| {
                output::line(format!("worker `{id}` accepts workflows again"));
            });
        }
        WorkerCommand::Remove { id } => remove(&arguments.client, &client, id)?,
    }
    Ok(ProcessExit::Success)
}

/// Removes a worker's registration, and names the data that only it has.
fn remove(client_args: &ClientArgs, client: &ApiClient, id: &str) -> Result<(), CommandError> {
    let held = unreplicated::on_worker(client, id);
    client.remove(&["workers", id], false)?;
    client_args.print(&Value::Null, |_| {
        output::line(format!("removed worker `{id}`"));
    });

    if !held.is_empty() {
        warn(&format!(
            "unless it runs again, this loses {}. {}",
            UnreplicatedData::describe(&held),
            UnreplicatedData::REMEDY
        ));
    }
    Ok(())
}

fn print(workers: &UnpagedList<WorkerView>) {
    let rows = workers.data.iter().map(|worker| {
        [
            cell(&worker.id),
            cell(&worker.name),
            cell(&worker.node),
            cell(&worker.alive),
            cell(&worker.draining),
            cell(&worker.workflows),
            cell(&worker.seen_at),
            cell(&worker.state.map(|state| state.to_string())),
        ]
    });
    output::table(
        [
            "ID",
            "NAME",
            "NODE",
            "ALIVE",
            "DRAINING",
            "WORKFLOWS",
            "LAST SEEN",
            "STATE",
        ],
        rows,
    );
}
