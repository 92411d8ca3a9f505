//! `hermod validate FILE…`: reports all errors in workflow documents at once.

use std::path::PathBuf;

use clap::Args;
use hermod_engine::internal::workflow_schema;
use hermod_host::{
    bundle::{self, BundleValidationReport, FileFindingSeverity, ValidatedBundle, edition},
    console::output::{self, CliOutputFormat},
    error::ProcessExit,
};
use hermod_sdk::SourceOpener;
use serde_json::json;

use super::OutputArgs;

const AFTER_HELP: &str = "Each line has the form FILE:LINE: POINTER: MESSAGE. No secrets are read and no connections are \
 made. Files that a source\n\
 reads are inspected, and their detected format is reported. Workflow tests are run: a failing \
 test is a warning, or an\n\
 error if the workflow sets `tests_must_pass`. A note says what moving to the latest edition would change.\n\
 Exit code: 0 if all documents are valid (even with warnings), 2 otherwise.\n\n\
 Examples:\n  \
 hermod validate workflows/*.yaml\n  \
 hermod validate orders.json --output json";

/// Validate workflow documents and report all errors at once
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct ValidateArgs {
    /// Workflow documents (*.json, *.yaml, *.yml)
    #[arg(value_name = "FILE", required_unless_present = "print_schema")]
    files: Vec<PathBuf>,
    /// Print the JSON Schema of workflow documents, for use in an editor
    #[arg(long, conflicts_with = "files")]
    print_schema: bool,
    #[command(flatten)]
    output: OutputArgs,
}

pub(super) fn run(arguments: &ValidateArgs) -> ProcessExit {
    if arguments.print_schema {
        output::json(&workflow_schema(&bundle::catalog()));
        return ProcessExit::Success;
    }

    let mut report = bundle::check_files(&arguments.files);
    report.test();
    match arguments.output.output {
        CliOutputFormat::Json => print_json(&report),
        CliOutputFormat::Table => print_lines(&report),
    }
    if report.passed() {
        ProcessExit::Success
    } else {
        ProcessExit::InvalidInput
    }
}

fn print_lines(report: &BundleValidationReport) {
    for finding in &report.findings {
        output::line(finding.to_string());
    }
    for (file, valid) in &report.valid {
        let plan = &valid.checked.plan;
        let sinks: Vec<_> = plan
            .written()
            .map(|sink| format!("`{}`", sink.id))
            .collect();
        output::line(format!(
            "{}: workflow `{}` is valid: {} `{}` to {}",
            file.display(),
            plan.id,
            plan.source.kind,
            plan.source.id,
            sinks.join(", "),
        ));
        for found in source_findings(valid) {
            output::line(format!(
                "{}: source `{}`: {found}",
                file.display(),
                plan.source.id
            ));
        }
        for note in edition::notes(edition::describe_changes(&valid.bundle)) {
            output::line(format!("{}: note: {note}", file.display()));
        }
    }
}

/// Describes the files that a source reads, or why it would reject them.
fn source_findings(valid: &ValidatedBundle) -> Vec<String> {
    let SourceOpener::Pull(source) = &valid.checked.plan.source.opener else {
        return Vec::new();
    };
    let runtime = tokio::runtime::Builder::new_current_thread().build();
    let result = runtime.map(|runtime| runtime.block_on(source.findings()));
    match result {
        Ok(Ok(findings)) => findings,
        Ok(Err(error)) => vec![format!("warning: {}", error.report())],
        Err(error) => vec![format!("warning: cannot inspect the source: {error}")],
    }
}

fn print_json(report: &BundleValidationReport) {
    let with_severity = |severity| {
        report
            .findings
            .iter()
            .filter(move |finding| finding.severity == severity)
            .collect::<Vec<_>>()
    };
    let valid: Vec<_> = report
        .valid
        .iter()
        .map(|(file, valid)| {
            json!({
                "file": file, "workflow": &*valid.checked.plan.id, "findings": source_findings(valid),
                "edition_changes": edition::describe_changes(&valid.bundle),
            })
        })
        .collect();
    output::json(&json!({
        "valid": report.passed(),
        "errors": with_severity(FileFindingSeverity::Error),
        "warnings": with_severity(FileFindingSeverity::Warning),
        "workflows": valid,
    }));
}
