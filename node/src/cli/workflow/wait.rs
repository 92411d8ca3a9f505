//! Waits until a workflow's sinks have caught up with its source.

use std::{
    io::{Write as _, stderr},
    thread::sleep,
    time::{Duration, Instant},
};

use clap::Args;
use hermod_api::ErrorCode;
use hermod_host::{
    client::ApiClient,
    console::output::{self, truncate},
    error::{CommandError, ErrorDetail},
};
use hermod_model::operations::{WaitProgress, WaitRequest, WaitState};
use serde_json::json;

use super::{ClientArgs, WorkflowIdArg, migrate::parse_timeout};

/// Pause between requests. The server holds each for a while if the workflow is running.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Args)]
pub(super) struct WorkflowWaitArgs {
    #[command(flatten)]
    named: WorkflowIdArg,
    /// Fail if the sinks have not caught up after this long [default: no limit]
    #[arg(long, value_name = "DURATION", value_parser = parse_timeout)]
    timeout: Option<Duration>,
}

impl WorkflowWaitArgs {
    pub(super) fn run(
        &self,
        client_args: &ClientArgs,
        client: &ApiClient,
    ) -> Result<(), CommandError> {
        let id = self.named.id.as_str();
        let started = Instant::now();
        let mut previous = WaitProgress::new(WaitState::Waiting, Vec::new());
        loop {
            let response = client.post_json(
                &["workflows", id, "wait"],
                &WaitRequest {
                    wait_id: previous.wait_id.clone(),
                },
            )?;
            let progress: WaitProgress = response.parse()?;

            match progress.state {
                WaitState::CaughtUp => {
                    client_args.print(&response.body, |_| print_caught_up(id, &progress));
                    return Ok(());
                }
                WaitState::Waiting
                    if self.timeout.is_none_or(|limit| started.elapsed() < limit) => {}
                WaitState::Waiting => {
                    return Err(failure(id, "has not caught up in time", &progress));
                }
                _ => return Err(failure(id, "is not ready for a cutover", &progress)),
            }

            if matches!(client_args.output, output::CliOutputFormat::Table)
                && progress.reasons != previous.reasons
            {
                for reason in reasons(&progress) {
                    // A closed pipe must not end the wait.
                    writeln!(stderr(), "{reason}").ok();
                }
            }
            previous = progress;
            sleep(POLL_INTERVAL);
        }
    }
}

fn print_caught_up(id: &str, progress: &WaitProgress) {
    let sequences = match progress.sequences {
        0 => String::new(),
        1 => "; 1 sequence is advanced".to_owned(),
        count => format!("; {count} sequences are advanced"),
    };
    output::line(format!(
        "workflow `{id}` has caught up with its source{sequences}"
    ));
}

fn reasons(progress: &WaitProgress) -> impl Iterator<Item = String> {
    progress
        .reasons
        .iter()
        .map(|reason| truncate(reason, usize::MAX))
}

fn failure(id: &str, problem: &str, progress: &WaitProgress) -> CommandError {
    let details = reasons(progress).map(|text| ErrorDetail {
        value: json!({"message": text}),
        text,
    });
    CommandError::new(ErrorCode::Conflict, format!("workflow `{id}` {problem}"))
        .with_details(details.collect())
        .with_hint(format!(
            "do not cut over. See `hermod workflow status {id}`, then wait again"
        ))
}
