//! The last startup steps before a node reports ready: waiting for workflows and printing setup
//! instructions.

use std::{path::Path, time::Duration};

use hermod_api::SetupOffer;
use hermod_host::{
    console::{output, shell},
    node::NodeEndpoints,
};
use hermod_storage::ObjectKind;

use super::{context::PlatformContext, services::handler::NodeRequestHandler};

/// How long to wait for the directory's workflows to start before reporting ready.
const START_TIMEOUT: Duration = Duration::from_secs(10);

/// Waits, up to a timeout, until the directory's workflows are running on this or another node.
pub(crate) async fn wait_for_workflows(
    context: &PlatformContext,
    ids: &[String],
    handler: &NodeRequestHandler,
) {
    let deadline = tokio::time::Instant::now() + START_TIMEOUT;
    for id in ids {
        while tokio::time::Instant::now() < deadline {
            let workflow = context.registry().find(ObjectKind::Workflow, id).await;
            let is_stopped =
                workflow.is_ok_and(|entity| entity.is_none_or(|entity| !entity.is("active")));
            // Workflows that run or failed here have a local status; completed ones have one in the
            // store.
            let is_local = handler.status(id).is_some();
            let status = context.registry().find(ObjectKind::Status, id).await;
            let is_completed = status
                .is_ok_and(|status| status.is_some_and(|s| s.text("state") == Some("completed")));
            let owner = context.owner_node(id).await;
            let runs_elsewhere = owner.is_some_and(|node| node != context.owner.node);
            if is_stopped || is_local || is_completed || runs_elsewhere {
                break;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
}

/// Prints the link for creating the first administrator.
pub(crate) async fn offer_setup(
    context: &PlatformContext,
    directory: &Path,
    endpoints: &NodeEndpoints,
    has_ui: bool,
) {
    if !context.mode.has_api() {
        return;
    }
    let directory = shell::quote(directory);
    let command = format!("hermod setup --data-dir {directory}");
    match hermod_api::offer_setup(context.registry(), false).await {
        Ok(SetupOffer::Made { token }) if has_ui => output::error_line(format!(
            "first start: create the administrator within an hour at {}/setup#{token}\n\
             or run `{command}` on this machine",
            endpoints.base_url
        )),
        Ok(SetupOffer::Made { .. }) => output::error_line(format!(
            "first start: create the administrator by running `{command}` on this machine\n\
             this binary has no web UI; {}/ explains how to get one",
            endpoints.base_url
        )),
        Ok(SetupOffer::Pending { .. }) => output::error_line(
            "no administrator exists yet, and a setup link was already issued. Run \
             `hermod setup --renew` for a new one",
        ),
        Ok(SetupOffer::Done) => {}
        Err(error) => {
            tracing::warn!(%error, "cannot create the setup link; run `hermod setup --renew` to create one");
        }
    }
}
