//! The orders that come with a new version of a workflow, and the plan of what it does.

use clap::Args;
use hermod_api::ErrorCode;
use hermod_host::{client::ApiRequestBuilder, console::output, error::CommandError};
use hermod_model::resources::EditPlan;

const UNCHECKED: &str = "The version could not be checked against the backlog.";

#[derive(Args)]
pub(in crate::cli) struct SinkOrderArgs {
    /// Discard the messages that wait for a removed sink or stateful step (repeatable)
    #[arg(long, value_name = "SINK")]
    discard_backlog: Vec<String>,
    /// Move a removed sink's backlog and dead letters to a new sink (repeatable)
    #[arg(long, value_name = "OLD=NEW", value_parser = check_pair)]
    rename_sink: Vec<String>,
}

fn check_pair(text: &str) -> Result<String, &'static str> {
    match text.split_once('=') {
        Some((old, new)) if !old.is_empty() && !new.is_empty() => Ok(text.to_owned()),
        _ => Err("write the sink's old ID, `=`, and its new one"),
    }
}

impl SinkOrderArgs {
    pub(in crate::cli) fn add_to<'a>(
        &self,
        request: ApiRequestBuilder<'a>,
    ) -> ApiRequestBuilder<'a> {
        let joined = |items: &[String]| (!items.is_empty()).then(|| items.join(","));
        request
            .query_if("discard_backlog", joined(&self.discard_backlog).as_deref())
            .query_if("rename_sink", joined(&self.rename_sink).as_deref())
    }

    /// Returns the removed sinks that the orders name.
    pub(in crate::cli) fn sinks(&self) -> impl Iterator<Item = &str> {
        let renamed = self
            .rename_sink
            .iter()
            .filter_map(|pair| Some(pair.split_once('=')?.0));
        self.discard_backlog
            .iter()
            .map(String::as_str)
            .chain(renamed)
    }
}

/// Returns the error for a plan that refuses its version.
pub(in crate::cli) fn refusal(workflow: &str, plan: &EditPlan) -> Option<CommandError> {
    let message = format!("workflow `{workflow}`: {}", plan.refusal.as_ref()?);
    let removed = plan
        .removed_sinks
        .iter()
        .find(|sink| !plan.concerns(&sink.id));
    let hint = match (
        removed,
        plan.added_sinks.first().map(|only| {
            if plan.added_sinks.len() > 1 {
                "NEW"
            } else {
                only
            }
        }),
    ) {
        (None, _) => "nothing was changed".to_owned(),
        (Some(removed), None) => format!(
            "nothing was changed. To discard them, add `--discard-backlog {}`",
            removed.id
        ),
        (Some(removed), Some(added)) => format!(
            "nothing was changed. Add `--rename-sink {0}={added}` to keep them, or `--discard-backlog {0}`",
            removed.id
        ),
    };
    Some(CommandError::new(ErrorCode::Conflict, message).with_hint(hint))
}

/// Returns what a plan says about the sinks.
pub(in crate::cli) fn sentences(plan: &EditPlan) -> impl Iterator<Item = &str> {
    let effects = plan.effects.iter().map(|effect| effect.message.as_str());
    effects.chain((!plan.checked).then_some(UNCHECKED))
}

pub(super) fn print(plan: &EditPlan) {
    sentences(plan).for_each(output::error_line);
}
