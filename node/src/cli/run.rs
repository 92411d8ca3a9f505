//! `hermod run FILE`: one workflow to its end.

use std::{path::PathBuf, time::Duration};

use clap::Args;
use hermod_api::Code;
use hermod_engine::WorkflowPlan;
use hermod_sdk::{SourceContext, SourceOpener};

use crate::{
    bundle,
    config::Config,
    data_dir::DataDir,
    failure::{Exit, Failure},
    lone_node, node, output,
    reload::Reloads,
};

/// How long the source's server may take to remove what is on it.
const CLEAN_UP_TIMEOUT: Duration = Duration::from_secs(30);

const AFTER_HELP: &str = "\
Examples:
  hermod run copy.yaml                       until its source ends, then exit 0
  hermod run orders.yaml --port 9000         until Ctrl-C or SIGTERM
  hermod run orders.yaml --data-dir /var/lib/hermod --log-format json
  hermod run capture.yaml --clean-up         takes the slot off the database's server, when the capture is not needed any more";

/// Run one workflow until its source ends or it is told to stop
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct Arguments {
    /// Workflow document (*.json, *.yaml, *.yml)
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Take away what the source has made on its server, a replication slot for example, and end
    #[arg(long)]
    clean_up: bool,
}

pub(super) fn run(
    config: &Config,
    arguments: &Arguments,
    reloads: Reloads,
) -> Result<Exit, Failure> {
    let mut documents = bundle::checked(std::slice::from_ref(&arguments.file))?;
    // A file that passes holds one.
    let Some((_, document)) = documents.pop() else {
        return Err(Failure::new(Code::Document, Code::Document.title()));
    };
    if arguments.clean_up {
        return clean_up(config, &document.checked.plan);
    }
    lone_node::serve(config, document, reloads)
}

/// Removes what the source has made on its other side.
fn clean_up(config: &Config, plan: &WorkflowPlan) -> Result<Exit, Failure> {
    // A workflow that runs here needs it.
    let _directory = DataDir::create(&config.data_dir)?;
    let cx = SourceContext {
        workflow: plan.id.clone(),
        source: plan.source.id.clone(),
        generation: 0,
    };
    let made = match &plan.source.opener {
        SourceOpener::Pull(source) => source.traces(&cx).map(|what| (source, what)),
        SourceOpener::Push { .. } => None,
    };
    let Some((source, what)) = made else {
        output::line("the source makes nothing that could be taken away");
        return Ok(Exit::Done);
    };
    node::block_on(async {
        let removed = tokio::time::timeout(CLEAN_UP_TIMEOUT, source.remove(&cx)).await;
        let late = || format!("no answer within {} s", CLEAN_UP_TIMEOUT.as_secs());
        let removed = removed.map_err(|_| late());
        match removed.and_then(|removed| removed.map_err(|error| error.report())) {
            Ok(()) => {
                output::line(format!("`{what}` is gone"));
                Ok(Exit::Done)
            }
            Err(error) => {
                let message = format!("`{what}` is still there: {error}");
                Err(Failure::new(Code::WorkflowFailed, message))
            }
        }
    })
}
