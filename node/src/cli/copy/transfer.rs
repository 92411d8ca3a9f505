//! Runs a copy's workflow until it ends, is interrupted, or cannot continue.

use std::time::{Duration, Instant};

use hermod_engine::WorkflowOutcome;

use super::{
    document::source_of,
    error::failed,
    report::{CopyCheck, CopyVerdict},
};
use crate::{
    config::NodeConfig,
    console::progress::note,
    data_dir::DataDir,
    error::{CommandError, ProcessExit},
    process::signals::SignalListener,
    single_workflow::{RunSummary, SingleWorkflowNode, is_being_copied},
};

/// How long a server may be unreachable before the copy gives up.
const OUTAGE_MAX: Duration = Duration::from_mins(1);

/// The same for an error that is unlikely to pass, such as a missing privilege or a closed pipe.
const PERSISTENT_ERROR_MAX: Duration = Duration::from_secs(2);

/// How long a stopped one-time copy keeps delivering. The next run delivers the rest.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(2);

/// How a run of the workflow ended.
pub(super) struct TransferOutcome {
    pub(super) summary: RunSummary,
    pub(super) exit: Result<ProcessExit, CommandError>,
    pub(super) verdict: Option<CopyVerdict>,
}

pub(super) async fn run(
    config: &NodeConfig,
    directory: &DataDir,
    check: &CopyCheck<'_>,
) -> Result<TransferOutcome, CommandError> {
    let request = check.request;
    let mut config = config.clone();
    if !request.arguments.follow {
        config.drain_timeout = DRAIN_TIMEOUT;
    }

    // Said in advance too, because the process may be killed.
    warn_of_slot(check);
    let mut signals = SignalListener::new().map_err(failed)?;
    let mut node =
        SingleWorkflowNode::start(&config, directory, |_| check.plan.clone(), None).await?;

    let mut watch = TransferWatch {
        check,
        is_following: false,
        failing_since: None,
        verdict: None,
    };
    let (signal, error) = tokio::select! {
        signal = signals.next() => (Some(signal), None),
        result = watch.until_end(&mut node) => (None, result.err()),
    };
    let (summary, mut exit) = node.shut_down(&mut signals, error).await;

    let is_done = summary.is_complete || (watch.is_following && summary.undelivered == 0);
    if let Some(signal) = signal.filter(|_| !is_done) {
        exit = Ok(ProcessExit::Forced(signal.number()));
    }
    if !summary.is_complete
        && request.to.is_database()
        && (signal.is_some() || summary.totals.delivered > 0)
    {
        let condition = if request.arguments.replace {
            " without `--replace`"
        } else {
            ""
        };
        note(format!(
            "stopped; to resume, run the command again{condition}"
        ));
    }
    if summary.is_complete && !summary.has_ever_read {
        note("nothing to copy: the source has no rows");
    }
    if check.is_resumed
        && watch.is_following
        && watch.verdict.is_none()
        && request.from.is_database()
    {
        tracing::warn!("the verification was interrupted; the next run repeats it");
    }
    warn_of_slot(check);
    summary.print_totals();
    Ok(TransferOutcome {
        summary,
        exit,
        verdict: watch.verdict,
    })
}

/// Keeps Ctrl-C working after [`run`], whose signal handlers stay installed.
pub(super) async fn unless_interrupted<T>(
    work: impl Future<Output = Result<T, CommandError>>,
) -> Result<T, CommandError> {
    let mut signals = SignalListener::new().map_err(failed)?;
    tokio::select! {
        result = work => result,
        _ = signals.next() => Err(failed("the copy is complete, but its verification was interrupted")),
    }
}

fn warn_of_slot(check: &CopyCheck<'_>) {
    let (source, cx) = source_of(check.plan);
    if let Some(resources) = source.traces(&cx) {
        tracing::warn!(
            "the source keeps {resources}, and retains WAL while this copy is stopped; when you \
             no longer need it, run the command again with `--clean-up`"
        );
    }
}

struct TransferWatch<'a> {
    check: &'a CopyCheck<'a>,
    /// Whether the existing rows are copied and, if requested, verified.
    is_following: bool,
    /// When the first error since the last progress was seen.
    failing_since: Option<Instant>,
    verdict: Option<CopyVerdict>,
}

impl TransferWatch<'_> {
    async fn until_end(&mut self, node: &mut SingleWorkflowNode) -> Result<(), CommandError> {
        let arguments = &self.check.request.arguments;
        loop {
            match node.monitor.tick().await {
                Some(WorkflowOutcome::Completed) => return Ok(()),
                Some(WorkflowOutcome::Stopped) => {
                    return Err(failed("the copy stopped before its end"));
                }
                Some(WorkflowOutcome::Failed { error }) => return Err(failed(error)),
                // From here on, an outage is waited out as in any workflow.
                None if self.is_following => continue,
                None => self.ensure_not_stalled(node)?,
            }

            let tables = node.workflow.tables();
            if arguments.follow && !tables.is_empty() && !tables.iter().any(is_being_copied) {
                if arguments.verify {
                    self.verdict = Some(self.check.run().await?);
                }
                self.is_following = true;
                note("the existing rows are copied; following changes until Ctrl-C");
                if self.check.is_resumed && !arguments.verify {
                    self.verify_resumed().await;
                }
            }
        }
    }

    /// Verifies a resumed copy that follows changes. It keeps following whatever the result, which
    /// becomes its exit status (I12).
    async fn verify_resumed(&mut self) {
        // The row count of a growing file is ahead of the target's.
        if !self.check.request.from.is_database() {
            note("the rows of earlier runs are not checked; `--replace` copies them again");
            return;
        }

        let verdict = self.check.run().await.unwrap_or_else(|error| {
            tracing::warn!("{}", error.message);
            CopyVerdict::inconclusive(&error)
        });
        match verdict.exit {
            ProcessExit::Success => {}
            ProcessExit::Different => {
                tracing::warn!("the target differs; stop, and copy again with `--replace`");
            }
            _ => tracing::warn!(
                "the target could not be verified, and may differ; fix the cause, and run the \
                 command again"
            ),
        }
        self.verdict = Some(verdict);
    }

    /// Fails on an error that the engine would retry forever.
    fn ensure_not_stalled(&mut self, node: &SingleWorkflowNode) -> Result<(), CommandError> {
        let workflow = &node.workflow;
        let request = self.check.request;
        let mut status = workflow.status();
        let sink_error = status.sinks.pop().and_then(|sink| sink.trouble);
        self.failing_since
            .take_if(|since| node.monitor.idle_time() < since.elapsed());

        for (endpoint, error, kind) in [
            (
                &request.to,
                sink_error,
                workflow.sink_error_kinds().pop().flatten(),
            ),
            (
                &request.from,
                status.source.trouble,
                workflow.source_error_kind(),
            ),
        ] {
            let Some(error) = error else { continue };
            let is_persistent =
                !endpoint.is_database() || matches!(kind, Some("auth" | "misconfigured"));
            let patience = if is_persistent {
                PERSISTENT_ERROR_MAX
            } else {
                OUTAGE_MAX
            };
            if self
                .failing_since
                .get_or_insert_with(Instant::now)
                .elapsed()
                >= patience
            {
                return Err(failed(format!("cannot use `{endpoint}`: {}", error.reason)));
            }
        }
        Ok(())
    }
}
