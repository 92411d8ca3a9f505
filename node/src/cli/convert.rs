//! `hermod convert FILE`: prints a workflow in the short or the long form.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use hermod_api::ErrorCode;
use hermod_engine::internal::{is_short_form, to_short_form};
use hermod_host::{
    bundle::{self, invalid},
    console::output,
    error::{CommandError, ProcessExit},
};

const AFTER_HELP: &str = "The result is the same workflow: it continues from the same position, with the same state. It \
 is JSON if FILE is, and\n\
 otherwise YAML. Comments are not kept, and the short form has no edge IDs or editor layout.\n\n\
 Examples:\n  \
 hermod convert orders.yaml > graph.yaml    get `nodes` and `edges`, to add a branch\n  \
 hermod convert exported.json --to short";

/// Print a workflow document in the short or the long form
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct ConvertArgs {
    /// Workflow document (*.json, *.yaml, *.yml, `-` for standard input)
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// The form to print [default: the other one]
    #[arg(long, value_name = "FORM", value_enum)]
    to: Option<DocumentForm>,
}

#[derive(Clone, Copy, ValueEnum)]
enum DocumentForm {
    /// A source, steps and sinks
    Short,
    /// A graph of nodes and edges
    Long,
}

pub(super) fn run(arguments: &ConvertArgs) -> Result<ProcessExit, CommandError> {
    let written = bundle::parse(&arguments.file).map_err(|finding| invalid(&[finding]))?;
    let other_form = if is_short_form(&written.value) {
        DocumentForm::Long
    } else {
        DocumentForm::Short
    };
    let long = written
        .into_long_form()
        .map_err(|findings| invalid(&findings))?;

    let converted = match arguments.to.unwrap_or(other_form) {
        DocumentForm::Long => long.value,
        DocumentForm::Short => shorten(&long.value)?,
    };

    if bundle::extension(&arguments.file).as_deref() == Some("json") {
        output::json(&converted);
    } else {
        output::line(bundle::yaml(&converted).trim_end());
    }
    Ok(ProcessExit::Success)
}

pub(super) fn shorten(bundle: &serde_json::Value) -> Result<serde_json::Value, CommandError> {
    to_short_form(bundle).map_err(|reason| {
        let message = format!("the workflow has no short form: {reason}");
        CommandError::new(ErrorCode::Document, message)
            .with_hint("keep the long form, which works everywhere")
    })
}
