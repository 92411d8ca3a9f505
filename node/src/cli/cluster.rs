//! `hermod cluster`: the members of the group, asked of the node that runs on a data directory.

use std::path::Path;

use clap::{Args, Subcommand};
use hermod_api::Code;
use hermod_storage::Raft;
use serde_json::Value;

use super::OutputArguments;
use crate::{
    config::Config,
    control::{self, Request},
    data_dir::{DataDir, store_of},
    failure::{Exit, Failure},
    output::{self, Form},
    platform, shell,
};

const AFTER_HELP: &str = "\
Examples:
  hermod cluster status --data-dir /var/lib/hermod
  hermod cluster remove node-2           before a lost disk joins anew under the same name
  hermod cluster promote node-4          gives a worker that joined without a vote one
  hermod cluster transfer-leader node-3  before this node is stopped
  hermod cluster recover                 on the newest of those that are left, when most are lost";

/// Show and change the members of the cluster, on a running node
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct Arguments {
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand)]
enum Action {
    /// List the members, and say how many losses the cluster survives; exits with 1 if the quorum is lost
    Status {
        #[command(flatten)]
        output: OutputArguments,
    },
    /// Take a member out; stop it first
    Remove {
        /// Its name
        #[arg(value_name = "NAME")]
        name: String,
        #[command(flatten)]
        output: OutputArguments,
    },
    /// Give a member a vote; who joins with `--mode=worker` has none
    Promote {
        /// Its name
        #[arg(value_name = "NAME")]
        name: String,
        #[command(flatten)]
        output: OutputArguments,
    },
    /// Begin a new cluster with this node alone, which must be stopped; the others are gone for good
    Recover,
    /// Hand leadership to another member
    TransferLeader {
        /// Its name; the one that lags least without
        #[arg(value_name = "NAME")]
        to: Option<String>,
        #[command(flatten)]
        output: OutputArguments,
    },
}

pub(super) fn run(config: &Config, arguments: &Arguments) -> Result<Exit, Failure> {
    let (request, output) = match &arguments.action {
        Action::Recover => return recover(&config.data_dir),
        Action::Status { output } => (Request::Cluster, output),
        Action::Remove { name, output } => (Request::RemoveNode { name: name.clone() }, output),
        Action::Promote { name, output } => (Request::Promote { name: name.clone() }, output),
        Action::TransferLeader { to, output } => {
            (Request::TransferLeader { to: to.clone() }, output)
        }
    };
    let answer = control::ask_node(&config.data_dir, &request)?;
    let is_quorum_lost = answer["quorum_lost"] == true;
    match output.output {
        Form::Json => output::json(&answer),
        Form::Table => print(&answer),
    }
    if is_quorum_lost && matches!(arguments.action, Action::Status { .. }) {
        return Ok(Exit::Failed);
    }
    Ok(Exit::Done)
}

/// Makes a cluster of one out of a member that is left, and puts it in the place of that member's store.
fn recover(directory: &Path) -> Result<Exit, Failure> {
    let _held = DataDir::open(directory).map_err(|error| {
        Failure::from(error).with_hint("stop the node first, and see that none of the others runs")
    })?;
    let store = store_of(directory);
    let made = shell::free(&store, "recovered");
    let recovered = control::runtime()?.block_on(Raft::recover(&store, &made));
    let recovered = recovered.map_err(|error| {
        Failure::new(Code::Store, format!("{:#}", anyhow::Error::new(error)))
            .with_hint("nothing was changed; try another node that is left")
    })?;
    let aside = platform::swap(&store, &made)?;
    for (from, until) in &recovered.lost {
        output::line(format!("lost: entries {from} to {}", until - 1));
    }
    output::line(format!(
        "this node is a cluster of its own: start it, then let the others join with empty data directories (`--join`).\n\
         What it was stands in {}",
        aside.display()
    ));
    Ok(Exit::Done)
}

fn print(answer: &Value) {
    let members = answer["members"].as_array().cloned().unwrap_or_default();
    let rows: Vec<_> = members
        .iter()
        .map(|member| {
            let role = match (&member["leader"], &member["voter"]) {
                (Value::Bool(true), _) => "leader",
                (_, Value::Bool(true)) => "follower",
                _ => "learner",
            };
            let heard = member["silent_ms"].as_u64();
            [
                text(&member["name"]),
                text(&member["id"]),
                text(&member["address"]),
                role.to_owned(),
                heard.map_or_else(|| "never".to_owned(), |silent| format!("{silent} ms ago")),
            ]
        })
        .collect();
    output::table(["NAME", "ID", "ADDRESS", "ROLE", "HEARD"], &rows);
    output::line(format!(
        "cluster {}, term {}, applied {}, as node `{}` sees it",
        text(&answer["cluster"]),
        answer["term"],
        answer["applied"],
        text(&answer["node"]),
    ));
    for name in ["outlook", "advice"] {
        if let Some(line) = answer[name].as_str() {
            output::line(line);
        }
    }
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}
