//! `hermod test FILE…`: runs the tests defined in workflow documents.

use std::path::PathBuf;

use clap::Args;
use hermod_engine::TestOutcome;
use hermod_host::{
    bundle::{self, FileFindingSeverity},
    console::output::{self, CliOutputFormat},
    error::{CommandError, ProcessExit},
};
use serde_json::json;

use super::OutputArgs;

const AFTER_HELP: &str = "Tests are defined in a workflow's `tests` key: input messages, and the output expected at each \
 sink. Running them\n\
 opens no connections and writes nothing.\n\
 Exit code: 0 if all tests pass or there are none, 1 if any fails, 2 if a document is invalid.\n\n\
 Examples:\n  \
 hermod test workflows/*.yaml\n  \
 hermod test orders.yaml --output json";

/// Run the tests defined in workflow documents
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct WorkflowTestArgs {
    /// Workflow documents (*.json, *.yaml, *.yml)
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
    #[command(flatten)]
    output: OutputArgs,
}

pub(super) fn run(arguments: &WorkflowTestArgs) -> Result<ProcessExit, CommandError> {
    let (mut passed, mut failed, mut results) = (0, 0, Vec::new());
    for (file, valid) in bundle::load_validated(&arguments.files)? {
        let plan = &valid.checked.plan;
        let tests = valid.test().map_err(|problems| {
            let findings = problems.iter();
            let findings =
                findings.map(|problem| valid.finding(&file, FileFindingSeverity::Error, problem));
            bundle::invalid(&findings.collect::<Vec<_>>())
        })?;
        if tests.outcomes.is_empty() {
            let notice = format!(
                "no tests in `{}`; define them in the workflow's `tests` key",
                file.display()
            );
            match arguments.output.output {
                CliOutputFormat::Table => output::line(notice),
                CliOutputFormat::Json => output::error_line(notice),
            }
        }
        for outcome in tests.outcomes {
            if outcome.failures.is_empty() {
                passed += 1;
            } else {
                failed += 1;
            }
            match arguments.output.output {
                CliOutputFormat::Table => print_outcome(&plan.id, &outcome),
                CliOutputFormat::Json => results.push(json!({
                    "file": file, "workflow": &*plan.id, "name": outcome.name,
                    "passed": outcome.failures.is_empty(), "failures": outcome.failures,
                })),
            }
        }
    }
    match arguments.output.output {
        CliOutputFormat::Table => output::line(format!("{passed} passed, {failed} failed")),
        CliOutputFormat::Json => {
            output::json(&json!({"passed": passed, "failed": failed, "tests": results}));
        }
    }
    Ok(ProcessExit::success_if(failed == 0))
}

fn print_outcome(workflow: &str, outcome: &TestOutcome) {
    let status = if outcome.failures.is_empty() {
        "passed"
    } else {
        "FAILED"
    };
    output::line(format!("{status}  {workflow}: {}", outcome.name));
    for failure in &outcome.failures {
        output::line(format!("        {failure}"));
    }
}
