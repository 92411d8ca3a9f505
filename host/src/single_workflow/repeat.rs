//! `hermod run --from-start`: makes a workflow read its source again and deliver all of it.

use std::path::Path;

use hermod_api::ErrorCode;
use hermod_engine::internal::{EarlierRuns, RepeatScope, start_over};
use hermod_model::document::{BundleRef, ConnectorRef};
use hermod_sdk::{ResumeMode, SourceBoundedness, SourceOpener};
use hermod_wal::Log;
use serde_json::Value;

use crate::{
    bundle::ValidatedBundle,
    config::NodeConfig,
    console::{progress, shell},
    data_dir::DataDir,
    data_log,
    error::CommandError,
    node::pull_sources::{PullSource, pull_sources},
};

/// The options with which a source without a position reads only new messages.
const STARTS_AT_PRESENT: [(&str, &str); 2] = [("start", "new"), ("snapshot", "never")];

/// Forgets a workflow's progress in a data directory, as far as `scope` says.
pub(super) async fn prepare(
    config: &NodeConfig,
    directory: &DataDir,
    document: &ValidatedBundle,
    scope: RepeatScope,
) -> Result<(), CommandError> {
    ensure_repeatable(document)?;

    let log = data_log::open(data_log::options(config, directory))?;
    let forgotten = forget(&log, directory.path(), &document.checked.plan.id, scope).await;
    data_log::close(log).await;
    forgotten
}

/// Rejects a workflow that would not read everything again if it forgot its position.
fn ensure_repeatable(document: &ValidatedBundle) -> Result<(), CommandError> {
    let plan = &document.checked.plan;
    let refuse = |reason: String, hint: &'static str| {
        let message = format!("workflow `{}` cannot start over: {reason}", plan.id);
        Err(CommandError::new(ErrorCode::Configuration, message).with_hint(hint))
    };

    let is_rereadable = match &plan.source.opener {
        SourceOpener::Pull(source) => source.pushed().is_empty(),
        SourceOpener::Push { .. } => false,
    };
    let sources = pull_sources(&plan.source, &plan.id, 0);
    if !is_rereadable || !sources.iter().all(keeps_its_messages) {
        let reason = "it has a source that cannot be read again".to_owned();
        return refuse(reason, "omit `--from-start`, and send the messages again");
    }
    if BundleRef::from(&document.bundle)
        .workflow()
        .buffer()
        .sink_id()
        .is_some()
    {
        let reason = "its position is in a remote buffer".to_owned();
        return refuse(reason, "give the workflow another `id`");
    }

    for source in &sources {
        if let Some(resource) = source.factory.traces(&source.context) {
            return refuse(
                format!("the source's server keeps its position in {resource}"),
                "remove that with `--clean-up`, then run the workflow with a new `--data-dir`",
            );
        }

        let settings = source.factory.settings();
        let is_set =
            |(name, value): &&(&str, &str)| settings.get(*name).is_some_and(|set| set == value);
        if let Some((name, value)) = STARTS_AT_PRESENT.iter().find(is_set) {
            return refuse(
                format!(
                    "with `{name}: {value}`, it would skip every message that it has not read yet"
                ),
                "remove that option to read everything that the source has",
            );
        }
    }
    Ok(())
}

fn keeps_its_messages(source: &PullSource) -> bool {
    let terms = source.factory.terms();
    terms.resumes == ResumeMode::Anywhere || terms.boundedness == SourceBoundedness::Bounded
}

async fn forget(
    log: &Log,
    directory: &Path,
    workflow: &str,
    scope: RepeatScope,
) -> Result<(), CommandError> {
    let earlier = EarlierRuns::of(log, workflow);
    let undelivered = progress::count(earlier.undelivered, "undelivered message");
    let dead_letters = progress::count(earlier.dead_letters, "dead letter");

    // I3: nothing that is undelivered is removed unless the user says so.
    if scope == RepeatScope::Progress && earlier.undelivered > 0 {
        let message = format!("workflow `{workflow}` cannot start over: it has {undelivered}");
        return Err(CommandError::new(ErrorCode::Configuration, message).with_hint(
            "run it without `--from-start` to deliver the backlog, or add `--discard` to drop it",
        ));
    }

    start_over(log, workflow, scope)
        .await
        .map_err(|error| CommandError::new(ErrorCode::Log, error))?;

    progress::note(match scope {
        RepeatScope::Everything => {
            format!("starting over; discarded {undelivered} and {dead_letters}")
        }
        RepeatScope::Progress if earlier.dead_letters > 0 => format!(
            "starting over; keeping {dead_letters} of earlier runs, see \
             `hermod dlq list --data-dir {}`",
            shell::quote(directory)
        ),
        RepeatScope::Progress => "starting over".to_owned(),
    });
    Ok(())
}

/// Makes the sinks that drop messages with a known ID treat each repeat of a workflow separately.
/// They still drop the duplicates within one repeat, such as those after a crash.
pub(super) fn separate_deduplication(
    document: &mut ValidatedBundle,
    log: &Log,
    config: &NodeConfig,
) {
    let repeats = EarlierRuns::of(log, &document.checked.plan.id).repeats;
    if repeats == 0 {
        return;
    }

    let sinks = document.bundle["sinks"].as_array_mut();
    for sink in sinks.into_iter().flatten() {
        let (key, default) = match ConnectorRef::from(&*sink).kind() {
            "nats" => ("message_id", "{id}"),
            "redis" => ("idempotency_namespace", &*config.idempotency_namespace),
            _ => continue,
        };
        let option = &mut sink["config"][key];
        let separate = format!("{}:repeat-{repeats}", option.as_str().unwrap_or(default));
        *option = Value::String(separate);
    }
}
