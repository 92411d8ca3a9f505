//! Shows what the server says that an action will do.

use clap::Args;
use hermod_api::ErrorCode;
use hermod_host::{
    client::ApiClient,
    console::output::{self, CliOutputFormat},
    error::CommandError,
};
use reqwest::Method;
use serde_json::Value;

use super::ClientArgs;

#[derive(Args, Default)]
pub(in crate::cli) struct PreviewArgs {
    /// Show what would happen, and change nothing
    #[arg(long)]
    dry_run: bool,
}

/// An action on a workflow.
pub(in crate::cli) struct WorkflowAction<'a> {
    pub(in crate::cli) workflow: &'a str,
    /// Its name in the API.
    pub(in crate::cli) name: &'a str,
    /// The sinks that it concerns, if not all.
    pub(in crate::cli) sinks: &'a [String],
}

impl PreviewArgs {
    /// Prints an action's effects, and returns whether to carry it out.
    pub(in crate::cli) fn show(
        &self,
        client_args: &ClientArgs,
        client: &ApiClient,
        action: &WorkflowAction<'_>,
    ) -> Result<bool, CommandError> {
        let preview = action.preview(client);
        if self.dry_run {
            let preview = preview?;
            if let Some(refusal) = preview["refusal"].as_str() {
                return Err(CommandError::new(ErrorCode::Conflict, refusal));
            }
            client_args.print(&preview, |preview| messages(preview).for_each(output::line));
            return Ok(false);
        }

        // An earlier release has no preview, and the action itself reports any other failure.
        if let Ok(preview) = preview
            && client_args.output == CliOutputFormat::Table
        {
            messages(&preview).for_each(output::error_line);
        }
        Ok(true)
    }
}

impl WorkflowAction<'_> {
    fn preview(&self, client: &ApiClient) -> Result<Value, CommandError> {
        let only_sink = self.sinks.first().filter(|_| self.sinks.len() == 1);
        let mut preview = client
            .request(Method::GET, &["workflows", self.workflow, "preview"])
            .query("action", self.name)
            .query_if("sink", only_sink)
            .send()?
            .body;
        if let Some(effects) = preview["effects"]
            .as_array_mut()
            .filter(|_| !self.sinks.is_empty())
        {
            effects.retain(|effect| {
                effect["sink"].is_null() || self.sinks.iter().any(|sink| effect["sink"] == *sink)
            });
        }
        Ok(preview)
    }
}

fn messages(preview: &Value) -> impl Iterator<Item = &str> {
    preview["effects"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|effect| effect["message"].as_str())
}

/// Prints what a new version does to a workflow's backlog, and how to change that.
pub(in crate::cli) fn print_backlog(workflow: &str, backlog: &Value) {
    let Some(message) = backlog["message"].as_str() else {
        return;
    };
    output::error_line(message);
    if backlog["can_apply"] == true && backlog["applied"] == false {
        output::error_line(format!(
            "hint: to apply them, run `hermod workflow apply-to-backlog {workflow}`"
        ));
    }
}
