//! `hermod workflow export`: prints a saved workflow as a file.

use clap::Args;
use hermod_host::{bundle, client::ApiClient, console::output, error::CommandError};
use hermod_model::document::BundleRef;
use serde_json::Value;

use super::{super::convert::shorten, WorkflowIdArg};

#[derive(Args)]
pub(super) struct WorkflowExportArgs {
    #[command(flatten)]
    workflow: WorkflowIdArg,
    /// Print the short form, in YAML
    #[arg(long)]
    short: bool,
}

impl WorkflowExportArgs {
    pub(super) fn run(&self, client: &ApiClient) -> Result<(), CommandError> {
        let mut exported = client
            .get(&["workflows", &self.workflow.id, "export"])?
            .body;
        if !self.short {
            output::json(&exported);
            return Ok(());
        }

        // Neither is part of a file that a user would write.
        if let Some(workflow) = BundleRef::workflow_mut(&mut exported) {
            workflow.shift_remove("active");
        }
        if let Value::Object(sections) = &mut exported {
            sections.retain(|_, section| section.as_array().is_none_or(|items| !items.is_empty()));
        }
        output::line(bundle::yaml(&shorten(&exported)?).trim_end());
        Ok(())
    }
}
