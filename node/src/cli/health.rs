//! `hermod health`: a probe for containers and scripts. It uses the control socket, so it works the
//! same with any listen address, TLS and client certificates.

use std::{path::Path, time::Duration};

use clap::Args;
use hermod_host::{
    admin::control::{self, ControlRequest},
    config::NodeConfig,
    console::output,
    error::{CommandError, ProcessExit},
};
use tokio::time::{sleep, timeout};

const AFTER_HELP: &str = "Examples:\n  \
 hermod health --data-dir /var/lib/hermod\n  \
 hermod health --ready --wait 60          after starting a node";

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Check that the node on the data directory is alive; exits with 1 if it is not
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct HealthArgs {
    /// Check that it is also ready, as `/readyz` does
    #[arg(long)]
    ready: bool,
    /// Keep checking for up to this long
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u32).range(1..))]
    wait: Option<u32>,
}

pub(super) fn run(
    config: &NodeConfig,
    arguments: &HealthArgs,
) -> Result<ProcessExit, CommandError> {
    if let Some(problem) = control::runtime()?.block_on(find_problem(&config.data_dir, arguments)) {
        output::error_line(problem);
        return Ok(ProcessExit::Failed);
    }

    output::line(if arguments.ready { "ready" } else { "alive" });
    Ok(ProcessExit::Success)
}

/// Returns why the last check failed, unless one passed in time.
async fn find_problem(directory: &Path, arguments: &HealthArgs) -> Option<String> {
    let request = ControlRequest::Health {
        ready: arguments.ready,
    };
    let limit = arguments.wait.map_or(RESPONSE_TIMEOUT, |seconds| {
        Duration::from_secs(seconds.into())
    });

    let mut problem = Some("the node did not respond in time".to_owned());
    let checks = async {
        loop {
            problem = match control::send_request(directory, &request).await {
                Ok(is_healthy) if is_healthy == true => None,
                Ok(_) => Some("the node is not ready. See its log, or `/readyz`".to_owned()),
                Err(error) => Some(error.to_string()),
            };
            if problem.is_none() || arguments.wait.is_none() {
                return;
            }
            sleep(POLL_INTERVAL).await;
        }
    };
    timeout(limit, checks).await.unwrap_or_default();
    problem
}
