//! `hermod run FILE`: runs one workflow to completion.

use std::{path::PathBuf, time::Duration};

use clap::Args;
use hermod_api::ErrorCode;
use hermod_engine::{WorkflowPlan, internal::RepeatScope};
use hermod_host::{
    bundle,
    config::NodeConfig,
    console::output,
    data_dir::DataDir,
    error::{CommandError, ProcessExit},
    node::{
        self,
        pull_sources::{PullSource, pull_sources},
    },
    process::reload::ReloadReceiver,
    single_workflow,
};

/// Timeout for removing the source's resources from its server.
const CLEAN_UP_TIMEOUT: Duration = Duration::from_secs(30);

const AFTER_HELP: &str = "Examples:\n  \
 hermod run copy.yaml                       run until the source is exhausted, then exit 0\n  \
 hermod run copy.yaml --from-start          read the source again and deliver all of it\n  \
 hermod run orders.yaml --port 9000         run until Ctrl-C or SIGTERM\n  \
 hermod run orders.yaml --data-dir /var/lib/hermod --log-format json\n  \
 hermod run capture.yaml --clean-up         drop the replication slot when CDC is no longer \
 needed";

/// Run one workflow until its source is exhausted or it is stopped
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct RunArgs {
    /// Workflow document (*.json, *.yaml, *.yml)
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Remove the resources that the source created on its server, such as a replication slot, and
    /// exit
    #[arg(long)]
    clean_up: bool,
    /// Reset the source position and deliver everything again. Dead letters are kept
    #[arg(long, conflicts_with = "clean_up")]
    from_start: bool,
    /// With --from-start, also discard the undelivered messages and dead letters of earlier runs
    #[arg(long, requires = "from_start")]
    discard: bool,
}

pub(super) fn run(
    config: &NodeConfig,
    arguments: &RunArgs,
    reloads: ReloadReceiver,
) -> Result<ProcessExit, CommandError> {
    let mut documents = bundle::load_validated(std::slice::from_ref(&arguments.file))?;
    // A valid file contains exactly one document.
    let Some((_, document)) = documents.pop() else {
        return Err(bundle::invalid(&[]));
    };
    if arguments.clean_up {
        return clean_up(config, &document.checked.plan);
    }

    let repeat = arguments.from_start.then_some(if arguments.discard {
        RepeatScope::Everything
    } else {
        RepeatScope::Progress
    });
    single_workflow::serve(config, document, repeat, reloads)
}

/// Removes the resources that the source created on its server.
fn clean_up(config: &NodeConfig, plan: &WorkflowPlan) -> Result<ProcessExit, CommandError> {
    // Lock the directory, because a workflow running on it still needs those resources.
    let _directory = DataDir::create(&config.data_dir)?;

    node::block_on(async {
        let mut has_resources = false;
        for source in pull_sources(&plan.source, &plan.id, 0) {
            if let Some(name) = source.factory.traces(&source.context) {
                has_resources = true;
                remove_resource(&source, &name).await?;
                output::line(format!("removed {name}"));
            }
        }

        if !has_resources {
            output::line("the source creates no resources to clean up");
        }
        Ok(ProcessExit::Success)
    })
}

async fn remove_resource(source: &PullSource, name: &str) -> Result<(), CommandError> {
    let removal = source.factory.remove(&source.context);
    let error = match tokio::time::timeout(CLEAN_UP_TIMEOUT, removal).await {
        Ok(Ok(())) => return Ok(()),
        Ok(Err(error)) => error.report(),
        Err(_) => format!("no response within {} s", CLEAN_UP_TIMEOUT.as_secs()),
    };

    let message = format!("cannot remove {name}: {error}");
    Err(
        CommandError::new(ErrorCode::WorkflowFailed, message).with_hint(
            "it may still exist and retain data on the server, such as WAL. Fix the cause and run \
         this command again",
        ),
    )
}
