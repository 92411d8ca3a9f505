//! Runs a copy's workflow until it ends, is interrupted, or cannot continue.

use std::{future::pending, sync::Arc, time::Duration};

use hermod_engine::{Workflow, WorkflowOutcome};
use hermod_host::{
    config::NodeConfig,
    data_dir::DataDir,
    error::CommandError,
    process::signals::{ShutdownSignal, SignalListener},
    single_workflow::{RunEnd, RunSummary, SingleWorkflowNode, is_being_copied},
};
use hermod_verify::VerificationOutcome;

use super::{
    cutover, document::source_of, error::failed, foreign_keys, guard::TargetGuard, migration,
    observer::CopyEvent, outcome::CopyVerdict, report::CopyCheck, stall::StallWatch,
};

/// How long a copy keeps delivering once it stops, unless SIGTERM stops one that follows changes.
/// The next run delivers the rest.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(2);

/// How a run of the workflow ended.
pub(crate) struct TransferOutcome {
    pub(crate) summary: RunSummary,
    pub(crate) end: Result<RunEnd, CommandError>,
    pub(crate) verdict: Option<CopyVerdict>,
    /// Whether the source has ended, or the cutover is done.
    pub(crate) is_finished: bool,
}

/// Why a run that has not failed ends.
#[derive(Clone, Copy, PartialEq, Eq)]
enum TransferEnd {
    /// The source has ended, or the cutover is done.
    Finished,
    /// SIGTERM arrived, and the target has all that the source had by then.
    CaughtUp,
    Interrupted(ShutdownSignal),
}

pub(crate) async fn run(
    config: &NodeConfig,
    directory: &DataDir,
    check: &CopyCheck<'_>,
    guard: Option<&Arc<TargetGuard>>,
) -> Result<TransferOutcome, CommandError> {
    let mut plan = check.plan.clone();
    if let Some(guard) = guard {
        guard.protect(&mut plan);
    }

    // Said in advance too, because the process may be killed.
    warn_of_slot(check);
    let mut signals = SignalListener::new().map_err(failed)?;
    let observe = |plan: &_| check.request.observer.observe_transfer(plan);
    let mut node = SingleWorkflowNode::start(config, directory, |_| plan, observe, None).await?;

    let mut watch = TransferWatch {
        check,
        guard: guard.map(Arc::as_ref),
        is_following: false,
        has_all_rows: false,
        verdict: None,
    };
    let renewals = async {
        match guard {
            Some(guard) => guard.keep_renewing().await,
            None => pending().await,
        }
    };
    let partitions = async {
        if let Some((guard, migration)) = guard.zip(check.migration)
            && check.request.arguments.follow
            && migration.has_partitions()
        {
            guard.keep_partitions(migration, check.request).await;
        }
        pending::<std::convert::Infallible>().await
    };
    let end = tokio::select! { never = Box::pin(partitions) => match never {},
        end = Box::pin(watch.until_stop(&mut node, &mut signals)) => end,
        never = Box::pin(renewals) => match never {},
    };

    if !check.request.arguments.follow
        || end != Ok(TransferEnd::Interrupted(ShutdownSignal::Terminate))
    {
        node.drain_timeout = DRAIN_TIMEOUT;
    }
    let (summary, mut result) = node.shut_down(&mut signals, end.clone().err()).await;
    if let Ok(TransferEnd::Interrupted(signal)) = end
        && !summary.is_complete
    {
        result = Ok(RunEnd::Interrupted(signal));
    }
    if let Some(guard) = guard.filter(|_| !summary.is_complete) {
        guard.close().await;
        if let Some(refusal) = guard.refusal() {
            result = Err(refusal);
        } else if end == Ok(TransferEnd::CaughtUp) && guard.has_lost_rows().await {
            result = Err(failed("the target lacks rows that were copied")
                .with_hint("copy again with `--replace`"));
        }
    }

    let end = end.ok();
    report_end(check, &summary, end);
    Ok(TransferOutcome {
        summary,
        end: result,
        verdict: watch.verdict,
        is_finished: end == Some(TransferEnd::Finished),
    })
}

/// Says in which state a run leaves the copy. `end` is `None` if it has failed.
fn report_end(check: &CopyCheck<'_>, summary: &RunSummary, end: Option<TransferEnd>) {
    let arguments = &check.request.arguments;
    match end {
        Some(TransferEnd::CaughtUp) => {
            check.request.report(CopyEvent::StoppedWithoutLag);
        }
        Some(TransferEnd::Interrupted(_)) | None if arguments.follow => {
            tracing::warn!("{}", cutover::describe_lag(summary));
        }
        _ => {}
    }

    // A migration goes on after its cutover.
    if check.migration.is_some() && end == Some(TransferEnd::Finished) {
        check.request.report(CopyEvent::TransferEnded(summary));
        return;
    }

    if !summary.is_complete
        && check.request.to.is_database()
        && (end.is_some() || summary.totals.delivered > 0)
    {
        check.request.report(CopyEvent::Stopped {
            was_replacing: arguments.replace,
        });
    }
    if summary.is_complete && !summary.has_ever_read {
        check.request.report(CopyEvent::SourceEmpty);
    }
    warn_of_slot(check);
    check.request.report(CopyEvent::TransferEnded(summary));
}

fn ended_early(outcome: WorkflowOutcome) -> CommandError {
    match outcome {
        WorkflowOutcome::Failed { error } => failed(error),
        WorkflowOutcome::Completed | WorkflowOutcome::Stopped => {
            failed("the copy stopped before its end")
        }
    }
}

/// Keeps Ctrl-C working after [`run`], whose signal handlers stay installed.
pub(crate) async fn unless_interrupted<T>(
    work: impl Future<Output = Result<T, CommandError>>,
) -> Result<T, CommandError> {
    until_signal(
        work,
        "the copy is complete, but its verification was interrupted",
    )
    .await
}

/// Builds the indexes that an interruption has left unfinished.
pub(crate) async fn finish_tables(guard: &TargetGuard) -> Result<(), CommandError> {
    let message = "the rows are copied, but not all indexes are built. To resume, run the command \
                   again without `--replace`";
    until_signal(guard.finish_tables(), message).await
}

/// Completes the files of an export, and moves them to the target.
pub(crate) async fn finish_export(
    export: &super::export::FileExport,
    request: &super::request::CopyRequest,
) -> Result<(), CommandError> {
    let message =
        "interrupted before all files were in place. Run the command again with `--replace`";
    until_signal(Box::pin(export.finish(request)), message).await
}

/// Checks the foreign keys that the load has bypassed.
pub(crate) async fn check_foreign_keys(check: &CopyCheck<'_>) -> Result<(), CommandError> {
    let message = "the rows are copied, but the check of the target's foreign keys was interrupted. \
                   To resume, run the command again without `--replace`";
    until_signal(foreign_keys::check(check.plan, check.tables), message).await
}

/// Returns the result of a migration's work, or the signal that interrupts it.
pub(crate) async fn until_interrupted<T>(
    work: impl Future<Output = Result<T, CommandError>>,
) -> Result<Result<T, ShutdownSignal>, CommandError> {
    let mut signals = SignalListener::new().map_err(failed)?;
    tokio::select! {
        result = work => result.map(Ok),
        signal = signals.next() => Ok(Err(signal)),
    }
}

async fn until_signal<T>(
    work: impl Future<Output = Result<T, CommandError>>,
    interrupted: &str,
) -> Result<T, CommandError> {
    let mut signals = SignalListener::new().map_err(failed)?;
    tokio::select! {
        result = work => result,
        _ = signals.next() => Err(failed(interrupted)),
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
    guard: Option<&'a TargetGuard>,
    /// Whether the existing rows are copied and, if requested, verified.
    is_following: bool,
    /// Whether a count has shown that the target kept the existing rows.
    has_all_rows: bool,
    verdict: Option<CopyVerdict>,
}

impl TransferWatch<'_> {
    async fn until_stop(
        &mut self,
        node: &mut SingleWorkflowNode,
        signals: &mut SignalListener,
    ) -> Result<TransferEnd, CommandError> {
        let check = self.check;
        let workflow = node.workflow.clone();
        let signal = tokio::select! {
            signal = signals.next() => signal,
            error = self.until_failure(node) => return Err(error),
            outcome = workflow.ended() => return match outcome {
                WorkflowOutcome::Completed => Ok(TransferEnd::Finished),
                outcome => Err(ended_early(outcome)),
            },
        };
        if !check.request.arguments.follow {
            return Ok(TransferEnd::Interrupted(signal));
        }

        tokio::select! {
            biased;
            signal = signals.next() => Ok(TransferEnd::Interrupted(signal)),
            outcome = node.monitor.ended() => Err(ended_early(outcome)),
            end = self.stop_following(&workflow, signal) => end,
        }
    }

    async fn stop_following(
        &mut self,
        workflow: &Workflow,
        signal: ShutdownSignal,
    ) -> Result<TransferEnd, CommandError> {
        let check = self.check;
        let owes_verification =
            check.is_resumed && check.request.from.is_database() && self.verdict.is_none();

        if signal == ShutdownSignal::Terminate {
            if self.is_following && owes_verification {
                tracing::warn!("the verification was interrupted; the next run repeats it");
            } else if self.is_following
                && check.migration.is_none()
                && cutover::is_caught_up(workflow, check).await
            {
                return Ok(TransferEnd::CaughtUp);
            }
            return Ok(TransferEnd::Interrupted(signal));
        }

        check.request.report(CopyEvent::CuttingOver);
        if check.migration.is_some() {
            Box::pin(migration::repair_and_cut_over(workflow, check, self.guard)).await?;
        } else {
            cutover::run(workflow, check, self.guard).await?;
        }
        check.request.report(CopyEvent::CaughtUp);

        let mut is_in_doubt = self
            .verdict
            .take()
            .is_some_and(|verdict| !verdict.is_equal());
        if let Some(guard) = self.guard {
            is_in_doubt |= guard.has_lost_rows().await;
        }
        if check.request.arguments.verify
            || owes_verification
            || is_in_doubt
            || self.may_lack_rows().await
        {
            self.verdict = Some(check.run().await?);
        }
        Ok(TransferEnd::Finished)
    }

    /// Displays progress, and returns only if the copy has to give up.
    async fn until_failure(&mut self, node: &mut SingleWorkflowNode) -> CommandError {
        let request = self.check.request;
        let mut stall = StallWatch::default();
        while node.monitor.tick().await.is_none() {
            // From here on, an outage is waited out as in any workflow.
            if self.is_following {
                continue;
            }
            if let Err(error) = stall.check(node, request) {
                return error;
            }

            let tables = node.workflow.tables();
            if request.arguments.follow && !tables.is_empty() && !tables.iter().any(is_being_copied)
            {
                if let Some(migration) = self.check.migration {
                    Box::pin(migration.build_indexes(request)).await;
                } else if request.arguments.verify {
                    match self.check.run().await {
                        Ok(verdict) => self.verdict = Some(verdict),
                        Err(error) => return error,
                    }
                }
                self.is_following = true;
                request.report(CopyEvent::Following);
                if !request.arguments.verify
                    && (self.check.is_resumed || self.may_lack_rows().await)
                {
                    self.verify_while_following().await;
                }
            }
        }
        pending().await
    }

    /// Returns whether the target has tables that the user created, and fewer rows than the source.
    async fn may_lack_rows(&mut self) -> bool {
        let check = self.check;
        let Some(guard) = self.guard else {
            return false;
        };
        if self.has_all_rows
            || !check.request.from.is_database()
            || !guard.has_prepared_tables().await
        {
            return false;
        }

        if let Ok(rows) = check.count_source().await {
            self.has_all_rows = check.target_has(rows).await;
        }
        !self.has_all_rows
    }

    /// Verifies a copy that follows changes. It keeps following whatever the result, which
    /// becomes its outcome (I12).
    async fn verify_while_following(&mut self) {
        // The row count of a growing file is ahead of the target's.
        if !self.check.request.from.is_database() {
            self.check.request.report(CopyEvent::EarlierRowsUnchecked);
            return;
        }

        let verdict = self.check.run().await.unwrap_or_else(|error| {
            tracing::warn!("{}", error.message);
            CopyVerdict::Failed(error)
        });
        match verdict.outcome() {
            Some(VerificationOutcome::Equal) => self.has_all_rows = true,
            Some(VerificationOutcome::Different) => {
                tracing::warn!("the target differs; stop, and copy again with `--replace`");
            }
            _ => tracing::warn!(
                "the target could not be verified, and may differ; fix the cause, and run the \
                 command again"
            ),
        }
        self.verdict = Some(verdict);
    }
}
