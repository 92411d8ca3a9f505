//! `hermod apply`: brings a server in line with bundle files.

mod edits;
mod object;
mod owned_parts;
mod plan;
mod versions;
mod warnings;

use std::path::PathBuf;

use clap::Args;
use hermod_host::{
    console::output,
    error::{CommandError, ProcessExit},
};
use serde_json::json;

use super::{
    ClientArgs,
    workflow::edit::{self, SinkOrderArgs},
};
use object::{ApplyEffect, ApplyObjectKind, ApplyOutcome};
use owned_parts::OwnedParts;
use plan::ApplyPlan;
use versions::DeferredVersions;

const AFTER_HELP: &str = "FILE is a bundle `{workflow, sources, sinks}` (*.json, *.yaml, *.yml, `-` for standard input). \
 DIR is a directory of\n\
 bundles. Existing objects are updated only if they differ, and concurrent changes are never \
 overwritten. All files are\n\
 read and validated before any change is made, and sources and sinks are applied first. Nothing \
 is deleted or stopped,\n\
 and nothing is started without `--start`; the `active` field in a file is ignored.\n\n\
 A literal secret in a file cannot be compared with the stored one, so it is written every time. \
 `--keep-secrets` leaves\n\
 existing secrets unchanged. References such as `${env:NAME}` can be compared.\n\n\
 Examples:\n  \
 hermod apply -f orders.yaml\n  \
 hermod apply -f workflows --dry-run\n  \
 hermod apply -f workflows --start --output json";

/// Create or update workflows, sources, sinks and connections on a server from files
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
#[expect(clippy::struct_excessive_bools, reason = "independent flags")]
pub(super) struct ApplyArgs {
    #[command(flatten)]
    client: ClientArgs,
    /// Workflow files, or directories that contain them
    #[arg(short, long = "file", value_name = "FILE|DIR", required = true, num_args = 1..)]
    files: Vec<PathBuf>,
    /// Show the changes without applying them
    #[arg(long)]
    dry_run: bool,
    /// Start the workflows
    #[arg(long)]
    start: bool,
    /// Keep existing secrets, even if a file has different values
    #[arg(long)]
    keep_secrets: bool,
    /// Also apply the new steps to the messages that are still waiting
    #[arg(long)]
    apply_to_backlog: bool,
    #[command(flatten)]
    orders: SinkOrderArgs,
    /// Change description for the version history
    #[arg(long, value_name = "TEXT")]
    message: Option<String>,
}

pub(super) fn run(arguments: &ApplyArgs) -> Result<ProcessExit, CommandError> {
    let client = arguments.client.client()?;
    let documents = plan::read(&arguments.files)?;
    let plan = ApplyPlan::new(&documents)?;
    plan.check(&client)?;
    let mut owned = OwnedParts::read(&client, &plan)?;
    let mut edits = edits::plan(&client, &plan, arguments)?;
    let mut outcomes = Vec::new();
    let mut first_error = None;
    let mut versions = DeferredVersions::new(&plan);
    for object in plan.objects() {
        let is_workflow = object.kind == ApplyObjectKind::Workflow;
        let edit = is_workflow.then(|| edits.remove(object.id)).flatten();
        match object.apply(&client, arguments, &plan, edit, &mut versions, &mut owned) {
            Ok(mut outcome) => {
                first_error = outcome.start_error.take();
                outcomes.push(outcome);
            }
            Err(failure) => first_error = Some(failure),
        }
        // Still report the objects that were already applied.
        if first_error.is_some() {
            break;
        }
    }
    print(arguments, &outcomes);
    match first_error {
        Some(failure) => Err(failure),
        None => Ok(ProcessExit::Success),
    }
}

fn print(arguments: &ApplyArgs, outcomes: &[ApplyOutcome]) {
    let objects: Vec<_> = outcomes.iter().map(ApplyOutcome::to_json).collect();
    let response = json!({"dry_run": arguments.dry_run, "objects": objects});
    arguments.client.print(&response, |_| {
        for outcome in outcomes {
            print_outcome(outcome, arguments.dry_run);
        }
        print_summary(outcomes, arguments.dry_run);
    });
}

fn print_outcome(outcome: &ApplyOutcome, dry_run: bool) {
    let mut line = format!(
        "{} `{}`: {}",
        outcome.kind,
        outcome.id,
        outcome.effect.label(dry_run)
    );
    if outcome.started {
        line += if dry_run {
            ", would be started"
        } else {
            ", started"
        };
    }
    output::line(line);
    if !dry_run {
        return super::workflow::preview::print_backlog(&outcome.id, outcome.backlog.as_ref());
    }

    for change in &outcome.changes {
        output::line(format!("  {change}"));
    }
    let backlog = outcome.plan.as_ref().and_then(|plan| plan.backlog.as_ref());
    let sentences = outcome.plan.iter().flat_map(edit::sentences);
    for sentence in sentences.chain(backlog.map(|backlog| backlog.message.as_str())) {
        output::line(format!("  {sentence}"));
    }
}

fn print_summary(outcomes: &[ApplyOutcome], dry_run: bool) {
    let count = |effect| {
        outcomes
            .iter()
            .filter(|outcome| outcome.effect == effect)
            .count()
    };
    let parts =
        ApplyEffect::ALL.map(|effect| format!("{} {}", count(effect), effect.label(dry_run)));
    output::line(parts.join(", "));
}
