//! `hermod verify`: compares a workflow's tables with their copies.

mod file;
mod print;
mod progress;

use std::{path::Path, time::Duration};

use clap::Args;
use hermod_api::ErrorCode;
use hermod_copy::ensure_verification_ran;
use hermod_host::{
    bundle::has_document_extension,
    client,
    config::NodeConfig,
    console::{
        output::{self, CliOutputFormat},
        progress::ProgressDisplay,
    },
    error::{CommandError, ProcessExit},
};
use hermod_verify::{Verification, VerificationOptions, VerificationOutcome, VerificationState};
use serde_json::{Value, json};

use super::{
    ClientArgs, unasked_server,
    workflow::preview::{PreviewArgs, WorkflowAction},
};
pub(super) use print::report as print_report;
pub(super) use progress::display_progress;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

const AFTER_HELP: &str = "Examples:\n  \
 hermod verify orders                          a workflow on a server\n  \
 hermod verify orders --table items --repair   copy the rows that differ again\n  \
 hermod verify orders.yaml --data-dir data     a workflow that is run from a file\n\n\
 Exit codes:\n  \
 0    the copies are equal\n  \
 1    the verification failed or was cancelled\n  \
 2    invalid input\n  \
 3    a copy differs\n  \
 4    no difference is known, but a table could not be compared";

/// Compare a workflow's tables with their copies, and optionally repair them
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct VerifyArgs {
    /// Workflow ID, or a workflow document (*.json, *.yaml, *.yml)
    #[arg(value_name = "WORKFLOW")]
    workflow: String,
    /// Verify only this source table; can be repeated
    #[arg(long = "table", value_name = "TABLE")]
    tables: Vec<String>,
    /// Verify only the tables of this sink; can be repeated
    #[arg(long = "sink", value_name = "ID")]
    sinks: Vec<String>,
    /// Copy the rows that differ again, and verify them afterward
    #[arg(long)]
    repair: bool,
    /// Maximum number of rows compared per second [default: unlimited]
    #[arg(long, value_name = "ROWS", value_parser = clap::value_parser!(u64).range(1..=100_000_000))]
    rows_per_second: Option<u64>,
    /// How long to wait for a sink that makes no progress [default: 60]
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..=86_400))]
    stall_timeout: Option<u64>,
    /// Show the latest verification instead of starting one, and wait if it is running
    #[arg(long, conflicts_with_all = ["cancel", "repair"])]
    last: bool,
    /// Cancel the running verification
    #[arg(long, conflicts_with = "repair")]
    cancel: bool,
    #[command(flatten)]
    client: ClientArgs,
}

/// `load_config` is called only for a workflow document.
pub(super) fn run(
    arguments: &VerifyArgs,
    data_dir_given: bool,
    load_config: impl FnOnce() -> Result<NodeConfig, CommandError>,
) -> Result<ProcessExit, CommandError> {
    let mut options = VerificationOptions::default();
    options.tables.clone_from(&arguments.tables);
    options.sinks.clone_from(&arguments.sinks);
    options.repair = arguments.repair;
    options.rows_per_second = arguments.rows_per_second;
    options.stall_timeout_seconds = arguments.stall_timeout;
    let path = Path::new(&arguments.workflow);
    if !has_document_extension(path) {
        let verify = || finish(arguments, &on_server(arguments, &options)?);
        if !data_dir_given {
            return verify();
        }
        let server = client::resolve_server(arguments.client.server.as_deref())?;
        let note = format!(
            "using server `{server}`, not the data directory. To use that, name the workflow's file"
        );
        return unasked_server::with_note(&note, verify);
    }
    if arguments.last || arguments.cancel {
        let message = "`--last` and `--cancel` apply only to a workflow on a server";
        return Err(CommandError::new(ErrorCode::Configuration, message));
    }

    let config = load_config()?;
    let verify = || file::run(&config, path, options, |ended| finish(arguments, ended));
    let advice = "To verify a workflow there, name its ID instead of a file";
    match arguments.client.server.as_deref() {
        Some(flag) => {
            let server = client::resolve_server(Some(flag))?;
            let note = format!("using the file, not server `{server}`. {advice}");
            unasked_server::with_note(&note, verify)
        }
        None if data_dir_given => verify(),
        None => unasked_server::on_data_dir(&config.data_dir, advice, verify),
    }
}

fn parse(response: Value) -> Result<Verification, CommandError> {
    serde_json::from_value(response).map_err(|error| {
        let message = format!("the server's response is not a verification: {error}");
        CommandError::new(ErrorCode::WorkflowFailed, message)
    })
}

fn on_server(
    arguments: &VerifyArgs,
    options: &VerificationOptions,
) -> Result<Verification, CommandError> {
    let (client, workflow) = (arguments.client.client()?, arguments.workflow.as_str());
    let path = ["workflows", workflow, "verification"];
    if arguments.repair {
        let action = WorkflowAction::new(workflow, "repair", &arguments.sinks);
        PreviewArgs::default().show(&arguments.client, &client, &action)?;
    }

    let response = if arguments.cancel {
        client.post(&["workflows", workflow, "verification", "cancel"])?
    } else if arguments.last {
        client.get(&path)?
    } else {
        client.post_json(&path, &json!(options))?
    };

    let mut verification = parse(response.body)?;
    let mut display = ProgressDisplay::new(false);
    while verification.state == VerificationState::Running {
        std::thread::sleep(POLL_INTERVAL);
        verification = parse(client.get(&path)?.body)?;
        if arguments.client.output == CliOutputFormat::Table {
            progress::show(&mut display, &verification);
        }
    }
    Ok(verification)
}

/// Prints a verification that has ended, and returns its exit status.
fn finish(
    arguments: &VerifyArgs,
    verification: &Verification,
) -> Result<ProcessExit, CommandError> {
    match arguments.client.output {
        CliOutputFormat::Json => output::json(verification),
        CliOutputFormat::Table => print::report(verification),
    }
    if arguments.cancel {
        return Ok(ProcessExit::Success);
    }
    ensure_verification_ran(verification)?;
    Ok(exit_status(verification.outcome))
}

/// Returns the exit status of a verification that has ended.
pub(super) fn exit_status(outcome: Option<VerificationOutcome>) -> ProcessExit {
    match outcome {
        Some(VerificationOutcome::Equal) => ProcessExit::Success,
        Some(VerificationOutcome::Different) => ProcessExit::Different,
        Some(VerificationOutcome::Inconclusive) => ProcessExit::Inconclusive,
        None => ProcessExit::Failed,
    }
}
