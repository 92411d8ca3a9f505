//! Shows what the server says that an action will do.

use clap::Args;
use hermod_api::ErrorCode;
use hermod_host::{
    client::{ApiClient, parse},
    console::output::{self, CliOutputFormat},
    error::CommandError,
};
use hermod_model::resources::{ActionEffect, ActionPreview, BacklogEffect, WithDocument};
use reqwest::Method;
use serde_json::{Value, json};

use super::ClientArgs;

#[derive(Args, Default)]
pub(in crate::cli) struct PreviewArgs {
    /// Show what would happen, and change nothing
    #[arg(long)]
    dry_run: bool,
}

/// An action on a workflow.
pub(in crate::cli) struct WorkflowAction<'a> {
    workflow: &'a str,
    /// Its name in the API.
    name: &'a str,
    /// The sinks that it concerns, if not all.
    sinks: &'a [String],
}

impl PreviewArgs {
    /// Prints an action's effects, and returns whether to carry it out.
    pub(in crate::cli) fn show(
        &self,
        client_args: &ClientArgs,
        client: &ApiClient,
        action: &WorkflowAction<'_>,
    ) -> Result<bool, CommandError> {
        let response = action.preview(client);
        if self.dry_run {
            let response = response?;
            let preview: ActionPreview = parse(&response)?;
            if let Some(refusal) = preview.refusal {
                return Err(CommandError::new(ErrorCode::Conflict, refusal));
            }
            client_args.print(&response, |_| {
                for effect in &preview.effects {
                    output::line(&effect.message);
                }
            });
            return Ok(false);
        }

        // An earlier release has no preview, and the action itself reports any other failure.
        if let Ok(preview) = response.and_then(|response| parse::<ActionPreview>(&response))
            && client_args.output == CliOutputFormat::Table
        {
            for effect in &preview.effects {
                output::error_line(&effect.message);
            }
        }
        Ok(true)
    }
}

impl<'a> WorkflowAction<'a> {
    pub(in crate::cli) fn new(workflow: &'a str, name: &'a str, sinks: &'a [String]) -> Self {
        Self {
            workflow,
            name,
            sinks,
        }
    }

    fn preview(&self, client: &ApiClient) -> Result<Value, CommandError> {
        let only_sink = self.sinks.first().filter(|_| self.sinks.len() == 1);
        let response = client
            .request(Method::GET, &["workflows", self.workflow, "preview"])
            .query("action", self.name)
            .query_if("sink", only_sink)
            .send()?;

        let mut preview: ActionPreview<Value> = response.parse()?;
        let is_concerned = |effect: ActionEffect| {
            self.sinks.is_empty() || effect.sink.is_none_or(|sink| self.sinks.contains(&sink))
        };
        preview
            .effects
            .retain(|effect| parse(effect).map_or(true, is_concerned));
        Ok(json!(WithDocument::new(response.body, preview)))
    }
}

/// Prints what a new version does to a workflow's backlog, and how to change that.
pub(in crate::cli) fn print_backlog(workflow: &str, backlog: Option<&BacklogEffect>) {
    let Some(backlog) = backlog else {
        return;
    };
    output::error_line(&backlog.message);
    if backlog.can_apply && !backlog.applied {
        output::error_line(format!(
            "hint: to apply them, run `hermod workflow apply-to-backlog {workflow}`"
        ));
    }
}
