//! Provisions the workflows directory again on SIGHUP.

use std::convert::Infallible;

use hermod_api::ErrorCode;
use hermod_host::{error::CommandError, process::reload::ReloadReceiver};

use super::directory::WorkflowDirectory;
use crate::{context::PlatformContext, services::provision::provision};

/// Reloads the directory into the store on every SIGHUP, following the same rules as at startup. A
/// failed reload leaves the workflows unchanged.
pub(crate) async fn follow_reloads(
    context: &PlatformContext,
    mut reloads: ReloadReceiver,
) -> Infallible {
    loop {
        let config = reloads.next().await;
        if !context.mode.has_worker() || config.workflows.is_none() {
            continue;
        }
        let reloaded = async {
            let read = tokio::task::spawn_blocking(move || WorkflowDirectory::read(&config)).await;
            let directory =
                read.map_err(|error| CommandError::new(ErrorCode::Document, error))??;
            provision(context, &directory).await
        };
        match reloaded.await {
            Ok(ids) => tracing::info!(workflows = ids.len(), "workflows directory reloaded"),
            Err(failure) => tracing::error!(
                code = failure.code.text(),
                error = failure.message,
                "cannot reload the workflows directory; running workflows are not affected"
            ),
        }
    }
}
