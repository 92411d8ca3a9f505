//! Compares one table with its copy, with checkpoints and retries.

use std::time::Duration;

use hermod_sdk::Dataset;
use tokio::{
    sync::SemaphorePermit,
    time::{Instant, sleep},
};

use crate::{
    access::{PairAccess, ReadPermits},
    interruption::Interruption,
    pair::{Hints, Opened, Pair, Route, Suspect},
    pipeline::{Barrier, NOTICE_DELAY},
    report::{ResumePoint, TableComparison, TableOutcome, VerificationOptions, now_ms, with_cause},
    settle::{Difference, settle},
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

/// How often a table without a key is read if its rows change before they can be judged.
const KEYLESS_PASSES_MAX: u32 = 3;

/// The comparison of one table.
pub(super) struct TableRun<'a> {
    route: &'a Route,
    dataset: &'a Dataset,
    pub(super) barrier: &'a Barrier,
    permits: &'a ReadPermits,
    /// Its index in the verification.
    index: usize,
    pub(super) hints: Hints,
    pub(super) options: VerificationOptions,
    pub(super) name: String,
    /// The results so far, which may be ahead of the last checkpoint.
    pub(super) report: TableComparison,
    pub(super) progress: ResumePoint,
    /// The differences that a repair has not removed yet. Other rows may be in their way.
    pub(super) unrepaired: Vec<Difference>,
    /// The most rows that one attempt has had the source send again. A repair that alters the
    /// target, as by restoring a column, ends its attempt before it can count them.
    pub(super) rows_sent_again: u64,
    failed_attempts: u32,
}

impl<'a> TableRun<'a> {
    pub(super) fn new(
        route: &'a Route,
        dataset: &'a Dataset,
        barrier: &'a Barrier,
        permits: &'a ReadPermits,
        index: usize,
        hints: Hints,
    ) -> Self {
        let shared = &barrier.verification;
        let options = shared.update(|verification| verification.options.clone());
        let report = shared.update(|verification| verification.tables[index].clone());
        Self {
            route,
            dataset,
            barrier,
            permits,
            index,
            hints,
            options,
            name: report.table.clone(),
            report,
            progress: ResumePoint::default(),
            unrepaired: Vec::new(),
            rows_sent_again: 0,
            failed_attempts: 0,
        }
    }

    /// Compares the table, and records its outcome.
    pub(super) async fn run(mut self) {
        let (outcome, message) = loop {
            let result = Box::pin(self.attempt()).await;
            self.failed_attempts += 1;
            let reason = match result {
                // I12: a row that was not judged may be wrong.
                Ok(None) if self.report.in_flight > 0 => format!(
                    "{} of its rows kept changing and could not be judged. Verify again when they \
                     change less often",
                    self.report.in_flight
                ),
                Ok(None) => break (TableOutcome::Equal, None),
                Ok(Some(difference)) => break (TableOutcome::Different, Some(difference)),
                Err(Interruption::Unverifiable(reason)) => {
                    break (TableOutcome::Skipped, Some(reason));
                }
                Err(Interruption::Inconclusive(reason)) => reason,
                Err(Interruption::Reopen) if self.failed_attempts < ATTEMPTS_MAX => continue,
                Err(Interruption::Reopen) => "the tables keep being altered".to_owned(),
                Err(Interruption::Failed(error))
                    if !error.is_denied() && self.failed_attempts < ATTEMPTS_MAX =>
                {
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

        let unrepaired = std::mem::take(&mut self.unrepaired);
        self.record(unrepaired);
        if outcome == TableOutcome::Equal {
            self.count_unconfirmed_repairs();
        }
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
        self.report.resume = None;
        self.report.started_ms.get_or_insert_with(now_ms);
        self.report.ended_ms = Some(now_ms());
        self.publish();
    }

    /// Compares the table from its last checkpoint. Returns how it differs as a whole, if it does.
    async fn attempt(&mut self) -> Result<Option<String>, Interruption> {
        let (verification, index) = (&self.barrier.verification, self.index);
        self.report = verification.update(|verification| verification.tables[index].clone());
        self.progress = self.report.resume.clone().unwrap_or_default();
        self.unrepaired.clear();

        self.barrier.wait_for_snapshot(&self.name).await?;
        let mut turn = self.take_turn().await;
        let mut opened = self.open().await?;
        if let Opened::NoTarget {
            expects_rows,
            is_schemaless,
            ..
        } = opened
            && (expects_rows || !is_schemaless)
        {
            drop(turn);
            sleep(NOTICE_DELAY).await;
            self.barrier.pass(&self.name).await?;
            turn = self.take_turn().await;
            opened = self.open().await?;
        }

        let pair = match opened {
            Opened::Pair(pair) => pair,
            Opened::NoTarget {
                name,
                expects_rows,
                is_schemaless,
            } => {
                drop(turn);
                let difference = format!("the target table `{name}` does not exist");
                self.report.target = Some(name);
                if expects_rows {
                    self.resnapshot().await?;
                } else {
                    self.report.add_note(
                        "the source table is empty; its first row will create the target",
                    );
                }
                return Ok((expects_rows || !is_schemaless).then_some(difference));
            }
        };

        self.begin(&pair);
        let mut access = PairAccess::new(pair, self.route, self.dataset, self.permits, turn);
        let result = if access.pair.is_keyed() {
            self.compare_by_key(&mut access).await
        } else {
            self.compare_without_key(&mut access).await
        };

        let pair = &access.pair;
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

    async fn take_turn(&mut self) -> SemaphorePermit<'a> {
        let permits = self.permits;
        let turn = permits.scan_turn().await;
        self.report.outcome = TableOutcome::Running;
        self.report.started_ms.get_or_insert_with(now_ms);
        self.publish();
        turn
    }

    async fn open(&self) -> Result<Opened, Interruption> {
        Pair::open(self.route, self.dataset, self.hints).await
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
        if let Some(note) = pair.replacement_note {
            self.report.add_note(note);
        }
        self.show_progress(self.report.rows);
    }

    /// Forgets the rows compared so far.
    pub(super) fn start_over(&mut self) {
        let report = &mut self.report;
        (report.rows, report.in_flight) = (0, 0);
        (report.changed, report.missing, report.extra) = (0, 0, 0);
        report.differences.clear();
        self.unrepaired.clear();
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

    fn show_progress(&self, rows: u64) {
        self.barrier.verification.update(|verification| {
            verification.tables[self.index].rows = rows;
            verification.activity = Some(format!("comparing `{}`", self.name));
        });
    }

    async fn compare_by_key(&mut self, access: &mut PairAccess<'_>) -> Result<(), Interruption> {
        let mut suspects = Vec::new();
        let mut settled = Instant::now();
        loop {
            let pair = access.scan().await?;
            if suspects.is_empty() {
                settled = Instant::now();
            }

            let after = self.progress.after.take();
            self.progress.after = if self.progress.in_target {
                pair.search_copy(after.as_ref(), &mut suspects).await?.last
            } else {
                let page = pair.compare_next(after.as_ref(), &mut suspects).await?;
                self.progress.rows += page.rows as u64;
                page.last
            };
            self.report.rows = self.progress.rows;
            self.show_progress(self.report.rows);

            if self.progress.after.is_none() {
                if self.progress.in_target || !pair.needs_search_of_copy() {
                    self.judge_in_batches(access, suspects).await?;
                    return Box::pin(self.finish_repairs(access)).await;
                }
                self.progress.in_target = true;
            }
            if suspects.len() >= SUSPECTS_MAX || settled.elapsed() >= SETTLE_INTERVAL {
                self.judge_in_batches(access, std::mem::take(&mut suspects))
                    .await?;
            }
            if suspects.is_empty() && self.unrepaired.is_empty() {
                self.checkpoint();
            }
        }
    }

    async fn compare_without_key(
        &mut self,
        access: &mut PairAccess<'_>,
    ) -> Result<(), Interruption> {
        for _ in 0..KEYLESS_PASSES_MAX {
            let pair = access.scan().await?;
            pair.lost_suspects = 0;
            let unmatched = pair
                .compare_multisets(|rows| self.show_progress(rows))
                .await?;
            self.report.rows = unmatched.source_rows;
            self.report.in_flight = 0;
            self.show_progress(self.report.rows);

            self.judge(access, unmatched.suspects).await?;
            if self.report.difference_count() > 0 {
                self.report.add_note(
                    "no key links the two tables, so a changed row counts as one missing and one extra row",
                );
            }
            if unmatched.has_more {
                let reason = "more rows did not match than can be tracked without a key";
                return Err(Interruption::Inconclusive(reason.to_owned()));
            }
            self.report.in_flight += access.pair.lost_suspects;
            if access.pair.lost_suspects == 0 || self.report.difference_count() > 0 {
                break;
            }
        }
        Ok(())
    }

    async fn judge_in_batches(
        &mut self,
        access: &mut PairAccess<'_>,
        suspects: Vec<Suspect>,
    ) -> Result<(), Interruption> {
        let mut suspects = suspects.into_iter().peekable();
        while suspects.peek().is_some() {
            self.judge(access, suspects.by_ref().take(SUSPECTS_MAX).collect())
                .await?;
            if self.unrepaired.len() >= SUSPECTS_MAX {
                Box::pin(self.finish_repairs(access)).await?;
            }
            if self.report.difference_count() >= DIFFERENCES_MAX {
                let reason = format!("the comparison stopped after {DIFFERENCES_MAX} differences");
                return Err(Interruption::Inconclusive(reason));
            }
        }
        Ok(())
    }

    /// Settles suspects, and repairs or records the differences.
    async fn judge(
        &mut self,
        access: &mut PairAccess<'_>,
        suspects: Vec<Suspect>,
    ) -> Result<(), Interruption> {
        let differences = self.find_differences(access, suspects).await?;
        if self.options.repair && !differences.is_empty() {
            return Box::pin(self.repair(access, differences)).await;
        }
        self.record(differences);
        Ok(())
    }

    pub(super) async fn find_differences(
        &mut self,
        access: &mut PairAccess<'_>,
        suspects: Vec<Suspect>,
    ) -> Result<Vec<Difference>, Interruption> {
        if suspects.is_empty() {
            return Ok(Vec::new());
        }

        let verdicts = Box::pin(settle(access, self.barrier, &self.name, suspects)).await?;
        self.report.in_flight += verdicts.in_flight;
        if !verdicts.differences.is_empty() {
            access.check_unaltered().await?;
        }
        Ok(verdicts.differences)
    }

    pub(super) fn record(&mut self, differences: Vec<Difference>) {
        for (_, mismatch) in differences {
            self.report
                .add_difference(mismatch.difference, mismatch.rows);
        }
    }
}
