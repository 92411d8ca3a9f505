//! Compares one table with its copy, with checkpoints and retries.

use std::time::Duration;

use hermod_sdk::Dataset;
use tokio::time::{Instant, sleep};

use crate::{
    interruption::Interruption,
    pair::{Hints, Opened, Pair, Route, Suspect},
    pipeline::{Barrier, NOTICE_DELAY},
    report::{ResumePoint, TableComparison, TableOutcome, VerificationOptions, now_ms, with_cause},
    settle::settle,
};

/// Number of suspects that are settled together (I9).
const SUSPECTS_MAX: usize = 10_000;

/// How long suspects are collected before they are settled, which is also the time between two
/// checkpoints under load.
const SETTLE_INTERVAL: Duration = Duration::from_secs(30);

/// Number of differences at which the comparison of a table stops.
const DIFFERENCES_MAX: u64 = 50_000;

/// Number of attempts without a new checkpoint. Their delays add up to half a minute.
const ATTEMPTS_MAX: u32 = 6;

/// The comparison of one table.
pub(super) struct TableRun<'a> {
    route: &'a Route,
    dataset: &'a Dataset,
    pub(super) barrier: &'a mut Barrier,
    /// Its index in the verification.
    index: usize,
    pub(super) hints: Hints,
    pub(super) options: VerificationOptions,
    pub(super) name: String,
    /// The results so far, which may be ahead of the last checkpoint.
    pub(super) report: TableComparison,
    pub(super) progress: ResumePoint,
    failed_attempts: u32,
}

impl<'a> TableRun<'a> {
    pub(super) fn new(
        route: &'a Route,
        dataset: &'a Dataset,
        barrier: &'a mut Barrier,
        index: usize,
        hints: Hints,
    ) -> Self {
        let (options, report) = barrier.verification.update(|verification| {
            let table = &mut verification.tables[index];
            table.outcome = TableOutcome::Running;
            table.started_ms.get_or_insert_with(now_ms);
            (verification.options.clone(), table.clone())
        });
        Self {
            route,
            dataset,
            barrier,
            index,
            hints,
            options,
            name: report.table.clone(),
            report,
            progress: ResumePoint::default(),
            failed_attempts: 0,
        }
    }

    /// Compares the table, and records its outcome.
    pub(super) async fn run(mut self) {
        let (outcome, message) = loop {
            let result = self.attempt().await;
            self.failed_attempts += 1;
            let reason = match result {
                Ok(None) => break (TableOutcome::Equal, None),
                Ok(Some(difference)) => break (TableOutcome::Different, Some(difference)),
                Err(Interruption::Unverifiable(reason)) => {
                    break (TableOutcome::Skipped, Some(reason));
                }
                Err(Interruption::Inconclusive(reason)) => reason,
                Err(Interruption::Reopen) if self.failed_attempts < ATTEMPTS_MAX => continue,
                Err(Interruption::Reopen) => "the tables keep being altered".to_owned(),
                Err(Interruption::Failed(error)) if self.failed_attempts < ATTEMPTS_MAX => {
                    tracing::debug!(
                        table = self.name,
                        error = error.report(),
                        "cannot compare the table; retrying"
                    );
                    sleep(Duration::from_millis(500 << self.failed_attempts)).await;
                    continue;
                }
                Err(Interruption::Failed(error)) => {
                    with_cause("cannot read the tables", &error.report())
                }
            };
            break (TableOutcome::Inconclusive, Some(reason));
        };
        let has_differences = self.report.difference_count() > 0;
        self.report.outcome = if has_differences {
            TableOutcome::Different
        } else {
            outcome
        };
        if self.report.outcome == TableOutcome::Different
            && self.barrier.is_stopped(&self.name).await
        {
            self.report.add_note(
                "the workflow is not running, so changes that it has yet to copy count as differences",
            );
        }
        self.report.message = message;
        (self.report.resume, self.report.ended_ms) = (None, Some(now_ms()));
        self.publish();
    }

    /// Compares the table from its last checkpoint. Returns how it differs as a whole, if it does.
    async fn attempt(&mut self) -> Result<Option<String>, Interruption> {
        let (verification, index) = (&self.barrier.verification, self.index);
        self.report = verification.update(|verification| verification.tables[index].clone());
        self.progress = self.report.resume.clone().unwrap_or_default();
        self.barrier.wait_for_snapshot(&self.name).await?;
        let mut opened = self.open().await?;
        if let Opened::NoTarget {
            expects_rows: true, ..
        } = opened
        {
            sleep(NOTICE_DELAY).await;
            self.barrier.pass(&self.name).await?;
            opened = self.open().await?;
        }
        let mut pair = match opened {
            Opened::Pair(pair) => pair,
            Opened::NoTarget { name, expects_rows } => {
                let difference = format!("the target table `{name}` does not exist");
                self.report.target = Some(name);
                if expects_rows {
                    self.resnapshot().await?;
                } else {
                    self.report
                        .add_note("no target table exists; the first row will create it");
                }
                return Ok(expects_rows.then_some(difference));
            }
        };
        self.begin(&pair);
        let result = if pair.is_keyed() {
            self.compare_by_key(&mut pair).await
        } else {
            self.compare_without_key(&mut pair).await
        };
        self.hints = pair.hints;
        self.report.unchecked_columns = pair.unchecked_columns();
        match result {
            Err(interruption) if interruption.is_rejection() && pair.is_aligned() => {
                self.hints.is_unaligned = true;
                Err(Interruption::Reopen)
            }
            result => result.map(|()| None),
        }
    }

    async fn open(&self) -> Result<Opened, Interruption> {
        let rate = self.options.rows_per_second;
        Pair::open(self.route, self.dataset, self.hints, rate).await
    }

    fn begin(&mut self, pair: &Pair) {
        if self.progress.method != pair.method() {
            self.start_over();
            self.progress.method = pair.method();
        }
        self.report.rows = self.progress.rows;
        self.report.target = Some(pair.target_name.clone());
        self.report.unchecked_columns = pair.unchecked_columns();
        if let Some(reason) = pair.extra_rows_reason {
            self.report
                .add_note(format!("extra rows are not reported, because {reason}"));
        }
        if pair.skips_unsupported_values {
            self.report
                .add_note("values that `on_unsupported_value` may replace are not compared");
        }
        if !pair.is_keyed() {
            self.report.add_note(
                "no key links the two tables, so a changed row counts as one missing and one extra row",
            );
        }
        self.show_progress();
    }

    /// Forgets the rows compared so far.
    pub(super) fn start_over(&mut self) {
        let report = &mut self.report;
        (report.rows, report.in_flight) = (0, 0);
        (report.changed, report.missing, report.extra) = (0, 0, 0);
        report.differences.clear();
        self.progress = ResumePoint {
            is_resnapshotted: self.progress.is_resnapshotted,
            ..ResumePoint::default()
        };
    }

    /// Makes the results so far final. No suspect may be left.
    pub(super) fn checkpoint(&mut self) {
        self.report.resume = Some(self.progress.clone());
        self.failed_attempts = 0;
        self.publish();
    }

    fn publish(&self) {
        let (table, verification) = (self.report.clone(), &self.barrier.verification);
        verification.update(|verification| verification.tables[self.index] = table);
    }

    fn show_progress(&self) {
        self.barrier.verification.update(|verification| {
            verification.tables[self.index].rows = self.report.rows;
            verification.activity = Some(format!("comparing `{}`", self.name));
        });
    }

    async fn compare_by_key(&mut self, pair: &mut Pair) -> Result<(), Interruption> {
        let (mut suspects, mut settled) = (Vec::new(), Instant::now());
        loop {
            let after = self.progress.after.take();
            self.progress.after = if self.progress.in_target {
                pair.search_copy(after.as_ref(), &mut suspects).await?.last
            } else {
                let page = pair.compare_next(after.as_ref(), &mut suspects).await?;
                self.progress.rows += page.rows as u64;
                page.last
            };
            self.report.rows = self.progress.rows;
            if self.progress.after.is_none() {
                if self.progress.in_target || !pair.needs_search_of_copy() {
                    return self.judge_in_batches(pair, suspects).await;
                }
                self.progress.in_target = true;
            }
            if suspects.len() >= SUSPECTS_MAX || settled.elapsed() >= SETTLE_INTERVAL {
                self.judge_in_batches(pair, std::mem::take(&mut suspects))
                    .await?;
            }
            if suspects.is_empty() {
                self.checkpoint();
                settled = Instant::now();
            }
            self.show_progress();
        }
    }

    async fn compare_without_key(&mut self, pair: &mut Pair) -> Result<(), Interruption> {
        let unmatched = pair.compare_multisets().await?;
        self.report.rows = unmatched.source_rows;
        self.judge(pair, unmatched.suspects).await?;
        if unmatched.has_more {
            let reason = "more rows did not match than can be tracked without a key";
            return Err(Interruption::Inconclusive(reason.to_owned()));
        }
        Ok(())
    }

    async fn judge_in_batches(
        &mut self,
        pair: &mut Pair,
        suspects: Vec<Suspect>,
    ) -> Result<(), Interruption> {
        let mut suspects = suspects.into_iter().peekable();
        while suspects.peek().is_some() {
            self.judge(pair, suspects.by_ref().take(SUSPECTS_MAX).collect())
                .await?;
            if self.report.difference_count() >= DIFFERENCES_MAX {
                let reason = format!("the comparison stopped after {DIFFERENCES_MAX} differences");
                return Err(Interruption::Inconclusive(reason));
            }
        }
        Ok(())
    }

    /// Starts over if a table has been altered, such as a copy that has gained a column it lacked.
    async fn check_unaltered(&self, pair: &Pair) -> Result<(), Interruption> {
        match self.open().await? {
            Opened::Pair(current) if current.has_same_tables(pair) => Ok(()),
            _ => Err(Interruption::Reopen),
        }
    }

    /// Settles suspects, repairs the differences if that is wanted, and records those that remain.
    async fn judge(&mut self, pair: &mut Pair, suspects: Vec<Suspect>) -> Result<(), Interruption> {
        if suspects.is_empty() {
            return Ok(());
        }
        let verdicts = settle(pair, self.barrier, &self.name, suspects).await?;
        self.report.in_flight += verdicts.in_flight;
        if verdicts.differences.is_empty() {
            return Ok(());
        }
        self.check_unaltered(pair).await?;
        let remaining = self.repair(pair, verdicts.differences).await?;
        if self.options.repair && !remaining.is_empty() {
            self.check_unaltered(pair).await?;
        }
        for (_, mismatch) in remaining {
            self.report
                .add_difference(mismatch.difference, mismatch.rows);
        }
        Ok(())
    }
}
