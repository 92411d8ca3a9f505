//! `hermod tap`: follows the messages that pass through a step of a running workflow.

use std::{
    collections::BTreeSet,
    ops::ControlFlow,
    sync::mpsc::{self, Receiver, SyncSender},
    thread,
};

use clap::Args;
use hermod_api::ErrorCode;
use hermod_host::{
    client::{ApiClient, parse},
    console::output::{self, CliOutputFormat},
    error::{CommandError, ProcessExit},
};
use hermod_model::{
    document::{EdgeRef, StepRef, WorkflowRef},
    operations::{TapCount, TappedMessage},
    resources::WithDocument,
};
use reqwest::Method;
use serde_json::{Value, json};

use super::ClientArgs;

/// Maximum number of messages that wait to be printed (I9).
const QUEUE_LENGTH: usize = 64;

const AFTER_HELP: &str = "Prints the payloads that leave a step, or that enter a sink, one per line, until Ctrl-C. `--output json` adds each\n\
 message's ID, key, table and metadata. A tap never slows the workflow down: it shows at most ten messages per\n\
 second on each branch, and masks likely credentials.\n\n\
 Examples:\n  \
 hermod tap orders\n  \
 hermod tap orders filter --contains ann@example.org\n  \
 hermod tap orders sink --limit 5 --output json";

/// Follow the live messages at any step of a workflow on a server
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct TapArgs {
    #[command(flatten)]
    client: ClientArgs,
    /// Workflow ID
    #[arg(value_name = "ID")]
    id: String,
    /// ID of a step, source or sink, or a type of step
    #[arg(value_name = "STEP", default_value = "source")]
    step: String,
    /// Only messages that contain this text
    #[arg(long, value_name = "TEXT")]
    contains: Option<String>,
    /// Exit after this many messages
    #[arg(short = 'n', long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    limit: Option<u64>,
}

/// What the thread that follows an edge reports.
enum TapUpdate {
    Message(Value),
    /// Some messages were too frequent to be shown.
    Sampling,
    Failed(CommandError),
}

/// The tap on one edge.
struct EdgeTap {
    client: ApiClient,
    workflow: String,
    edge: String,
    contains: Option<String>,
    updates: SyncSender<TapUpdate>,
}

pub(super) fn run(arguments: &TapArgs) -> Result<ProcessExit, CommandError> {
    let server = arguments.client.server.as_deref();
    let client = ApiClient::signed_in(server)?;
    let workflow = client.get(&["workflows", &arguments.id])?.body;
    let edges = edges_at(WorkflowRef::from(&workflow), &arguments.step)?;
    if arguments.client.output == CliOutputFormat::Table {
        output::error_line(format!(
            "tapping `{}` of workflow `{}` on `{}`; Ctrl-C stops",
            arguments.step,
            arguments.id,
            client.server()
        ));
    }

    let (sender, updates) = mpsc::sync_channel(QUEUE_LENGTH);
    for edge in edges {
        let tap = EdgeTap {
            client: ApiClient::signed_in(server)?,
            workflow: arguments.id.clone(),
            edge,
            contains: arguments.contains.clone(),
            updates: sender.clone(),
        };
        thread::Builder::new()
            .name("tap".to_owned())
            .spawn(move || tap.follow())
            .map_err(|error| CommandError::new(ErrorCode::Control, error))?;
    }
    drop(sender);

    print(arguments, &updates)?;
    Ok(ProcessExit::Success)
}

fn print(arguments: &TapArgs, updates: &Receiver<TapUpdate>) -> Result<(), CommandError> {
    let mut printed = 0;
    let mut is_sampling = false;
    for update in updates {
        match update {
            TapUpdate::Message(tapped) => {
                let line = match arguments.client.output {
                    CliOutputFormat::Json => tapped.to_string(),
                    // A payload must not be able to control the terminal.
                    CliOutputFormat::Table => parse::<TappedMessage>(&tapped)?
                        .message
                        .payload
                        .replace(char::is_control, " "),
                };
                printed += 1;
                if !output::try_line(line) || arguments.limit == Some(printed) {
                    break;
                }
            }
            TapUpdate::Sampling if is_sampling => {}
            TapUpdate::Sampling => {
                is_sampling = true;
                output::error_line("messages are too frequent to show them all; this is a sample");
            }
            TapUpdate::Failed(error) => return Err(error),
        }
    }
    Ok(())
}

impl EdgeTap {
    /// Follows the edge until the server refuses. It ends each tap after some minutes, or when the
    /// workflow restarts, so the tap is then opened again.
    fn follow(&self) {
        let mut is_read = true;
        while is_read {
            let result = self
                .client
                .request(Method::GET, &["workflows", &self.workflow, "tap"])
                .query("edge", &self.edge)
                .query_if("contains", self.contains.as_deref())
                .events(|event| {
                    is_read = match (event.name.as_str(), event.data) {
                        ("end", _) => return ControlFlow::Break(()),
                        ("messages", Value::Array(messages)) => {
                            messages.into_iter().all(|tapped| {
                                let tapped = WithDocument::new(tapped, json!({"edge": self.edge}));
                                self.report(TapUpdate::Message(json!(tapped)))
                            })
                        }
                        ("count", count)
                            if parse(&count).is_ok_and(|count: TapCount| count.dropped > 0) =>
                        {
                            self.report(TapUpdate::Sampling)
                        }
                        _ => true,
                    };
                    if is_read {
                        ControlFlow::Continue(())
                    } else {
                        ControlFlow::Break(())
                    }
                });
            if let Err(error) = result {
                self.report(TapUpdate::Failed(error));
                return;
            }
        }
    }

    /// Returns whether the updates are still being read.
    fn report(&self, update: TapUpdate) -> bool {
        self.updates.send(update).is_ok()
    }
}

/// Returns the IDs of the edges that carry the output of the steps called `name`, or a sink's input.
fn edges_at(workflow: WorkflowRef<'_>, name: &str) -> Result<Vec<String>, CommandError> {
    let mut steps: Vec<StepRef<'_>> = workflow
        .steps()
        .filter(|step| step.id() == Some(name))
        .collect();
    if steps.is_empty() {
        steps.extend(workflow.steps().filter(|step| step.ref_id() == Some(name)));
    }
    if steps.is_empty() {
        steps.extend(workflow.steps_of(name));
    }

    let mut outputs = BTreeSet::new();
    let mut edges = Vec::new();
    for step in steps {
        for edge in workflow.edges() {
            let is_at_step = if step.kind() == "sink" {
                edge.enters(step)
            } else {
                edge.leaves(step)
            };
            // The edges that leave a step on the same branch carry the same messages.
            if is_at_step && outputs.insert((edge.source_id(), edge.branch())) {
                edges.push(edge_id(edge));
            }
        }
    }

    if edges.is_empty() {
        let ids: Vec<_> = workflow
            .steps()
            .map(|step| step.id().unwrap_or_default())
            .collect();
        let message = format!("the workflow has no step `{name}` that passes messages on");
        return Err(CommandError::new(
            ErrorCode::NoSuchObject,
            format!("{message}; its steps are `{}`", ids.join("`, `")),
        ));
    }
    Ok(edges)
}

/// Returns an edge's ID, or the one that the server derives if it has none.
fn edge_id(edge: EdgeRef<'_>) -> String {
    let from = edge.source_id();
    let to = edge.target_id();
    match (edge.id(), edge.branch()) {
        ("", "") => format!("{from}-{to}"),
        ("", label) => format!("{from}-{label}-{to}"),
        (id, _) => id.to_owned(),
    }
}
