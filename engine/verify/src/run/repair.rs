//! Repairs differences by having the source emit the rows again. They reach the copy in order with
//! all other changes, so a repair never overwrites a newer value, and nothing else writes to the
//! target.
//!
//! A unique index of the target rejects a row while a wrong row has its value. Extra rows are
//! therefore deleted first, and rejected rows are sent again once the rest of the table is repaired.
//! No order helps rows that hold each other's values. Sinks can usually write those together, and
//! otherwise the table is snapshotted again.

use std::{collections::HashSet, time::Duration};

use hermod_sdk::SourceCommand;
use tokio::time::{Instant, sleep};

use super::table::TableRun;
use crate::{
    access::PairAccess,
    interruption::Interruption,
    report::{DifferenceKind, with_cause},
    settle::{Difference, Recheck as _},
};

/// The limit of [`SourceCommand::Repair`].
const KEYS_PER_COMMAND: usize = 1_000;

/// Fewer rows than this are repaired by key even if they are the whole table, which spares its
/// readers the truncate.
const SNAPSHOT_ROWS_MIN: u64 = 5_000;

/// How long a source may take to report a snapshot that it has accepted.
const SNAPSHOT_REPORT_DELAY: Duration = Duration::from_secs(3);

/// How long to wait for the next repaired row. The source does not say when it has emitted them.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(15);

/// The same, once the sink has rejected as many rows as are awaited.
const REJECTION_TIMEOUT: Duration = Duration::from_millis(1_500);

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// How often rejected rows are sent again, provided that each time repairs some.
const RETRIES_MAX: u32 = 3;

/// How often a command is sent to a source that may be busy with the repair of another table.
const COMMAND_ATTEMPTS_MAX: u32 = 3;

impl TableRun<'_> {
    /// Repairs differences. Those that remain are left to [`finish_repairs`](Self::finish_repairs).
    pub(super) async fn repair(
        &mut self,
        access: &mut PairAccess<'_>,
        differences: Vec<Difference>,
    ) -> Result<(), Interruption> {
        let found = (differences.len() + self.unrepaired.len()) as u64;
        let total = found + self.report.difference_count() + self.report.repaired;
        let rows = self
            .report
            .rows
            .max(self.report.rows_estimated.unwrap_or(0));
        let is_mostly_different = total >= SNAPSHOT_ROWS_MIN && total > rows / 2;

        // A snapshot truncates the copy, which would remove the rows that it is meant to keep.
        let pair = &access.pair;
        if pair.extra_rows_reason.is_none() && (is_mostly_different || !pair.is_keyed()) {
            self.resnapshot().await?;
        }
        if !pair.is_keyed() {
            self.report
                .add_note("single rows cannot be repaired without a key");
            self.record(differences);
            return Ok(());
        }
        self.send_again(access, differences).await
    }

    /// Retries the rows that were not repaired at once, and records those that still differ.
    pub(super) async fn finish_repairs(
        &mut self,
        access: &mut PairAccess<'_>,
    ) -> Result<(), Interruption> {
        let mut repaired = 0;
        for _ in 0..RETRIES_MAX {
            if self.unrepaired.is_empty() || self.report.repaired == repaired {
                break;
            }
            repaired = self.report.repaired;
            access.check_unaltered().await?;
            let differences = std::mem::take(&mut self.unrepaired);
            self.send_again(access, differences).await?;
        }

        let suspects = self
            .unrepaired
            .iter()
            .map(|(suspect, _)| suspect.clone())
            .collect();
        let unjudged_before = self.report.in_flight;
        let differences = self.find_differences(access, suspects).await?;
        let unjudged = self.report.in_flight - unjudged_before;
        self.report.repaired += (self.unrepaired.len() - differences.len()) as u64 - unjudged;
        self.unrepaired.clear();
        if differences.is_empty() {
            return Ok(());
        }

        if access.pair.extra_rows_reason.is_none()
            && hold_each_others_values(&differences)
            && self.barrier.dead_letters(&self.name).await > 0
        {
            self.resnapshot().await?;
        }
        self.report.add_note(
            "some rows still differ after they were copied again. Check the workflow's dead letters",
        );
        self.record(differences);
        Ok(())
    }

    /// Counts the rows that a snapshot or an interrupted attempt has repaired. The whole table must
    /// have been compared since.
    pub(super) fn count_unconfirmed_repairs(&mut self) {
        let copied_again = if self.progress.is_resnapshotted {
            self.report.rows
        } else {
            self.rows_sent_again
        };
        let matching = copied_again.saturating_sub(self.report.difference_count());
        self.report.repaired = self.report.repaired.max(matching);
    }

    /// Has the source emit rows, and adds those that do not come to match to `unrepaired`.
    async fn send_again(
        &mut self,
        access: &mut PairAccess<'_>,
        mut differences: Vec<Difference>,
    ) -> Result<(), Interruption> {
        differences.sort_by_key(|(_, mismatch)| match mismatch.difference.kind {
            DifferenceKind::Extra => 0,
            DifferenceKind::Changed => 1,
            DifferenceKind::Missing => 2,
        });

        let dead_letters = self.barrier.dead_letters(&self.name).await;
        let mut requested = 0;
        for rows in differences.chunks(KEYS_PER_COMMAND) {
            let keys = rows
                .iter()
                .map(|(suspect, _)| access.pair.source_key(suspect));
            let command = SourceCommand::repair(&*self.name, keys.collect());
            if !self.command(command).await {
                break;
            }
            requested += rows.len();
        }
        self.record(differences.split_off(requested));
        let sent = self.report.repaired + (self.unrepaired.len() + requested) as u64;
        self.rows_sent_again = self.rows_sent_again.max(sent);

        self.await_repair(access, &mut differences, dead_letters)
            .await?;
        self.report.repaired += (requested - differences.len()) as u64;
        self.unrepaired.append(&mut differences);
        Ok(())
    }

    /// Waits while repaired rows keep arriving, and removes those that match.
    async fn await_repair(
        &self,
        access: &mut PairAccess<'_>,
        differences: &mut Vec<Difference>,
        dead_letters_before: u64,
    ) -> Result<(), Interruption> {
        let mut awaited = differences.len();
        let activity = format!("repairing {awaited} rows of `{}`", self.name);
        self.barrier.verification.set_activity(activity);

        let mut progressed = Instant::now();
        let mut timeout = REPAIR_TIMEOUT;
        while awaited > 0 && progressed.elapsed() < timeout {
            sleep(POLL_INTERVAL).await;
            let suspects: Vec<_> = differences.iter().map(|(suspect, _)| suspect).collect();
            let mismatches = access.recheck(&suspects).await?;
            differences.retain(|(suspect, _)| mismatches.contains_key(&suspect.id));

            // The other columns of a busy row may never match at the same time.
            let still_wrong = differences
                .iter()
                .filter(|(suspect, wrong)| {
                    let current = &mismatches[&suspect.id];
                    wrong
                        .values
                        .iter()
                        .any(|value| current.value(value.column).is_some())
                })
                .count();
            if still_wrong < awaited {
                awaited = still_wrong;
                progressed = Instant::now();
            }

            let dead_letters = self.barrier.dead_letters(&self.name).await;
            if dead_letters != dead_letters_before && dead_letters >= awaited as u64 {
                timeout = REJECTION_TIMEOUT;
            }
        }
        Ok(())
    }

    /// Has the whole table copied again, once, if repairs are wanted.
    ///
    /// # Errors
    /// `Reopen` if the snapshot has been requested, so that the table is compared from the start.
    pub(super) async fn resnapshot(&mut self) -> Result<(), Interruption> {
        if !self.options.repair || self.progress.is_resnapshotted {
            return Ok(());
        }
        let tables = vec![self.name.as_str().into()];
        if !self.command(SourceCommand::snapshot(tables)).await {
            return Ok(());
        }
        self.progress.is_resnapshotted = true;
        self.start_over();
        self.report
            .add_note("a new snapshot of the table was requested to repair it");
        self.checkpoint();
        sleep(SNAPSHOT_REPORT_DELAY).await;
        Err(Interruption::Reopen)
    }

    /// Sends a command to the source. Returns whether it was accepted, and otherwise notes why not.
    async fn command(&mut self, command: SourceCommand) -> bool {
        // The wrong source would emit a delete for every key that it does not have.
        if self.hints.has_namesake {
            self.report
                .add_note("it cannot be repaired, because another source has a table of this name");
            return false;
        }
        let failure = format!("the source did not accept the `{}` command", command.name());
        let mut result = self.barrier.pipeline.command(command.clone()).await;
        for _ in 1..COMMAND_ATTEMPTS_MAX {
            if result.is_ok() || self.barrier.pass(&self.name).await.is_err() {
                break;
            }
            result = self.barrier.pipeline.command(command.clone()).await;
        }
        if let Err(reason) = &result {
            self.report.add_note(with_cause(&failure, reason));
        }
        result.is_ok()
    }
}

/// Returns whether the copy of one row has a value that another should have in the same column.
fn hold_each_others_values(differences: &[Difference]) -> bool {
    let changed = differences
        .iter()
        .map(|(_, mismatch)| mismatch)
        .filter(|mismatch| mismatch.difference.kind == DifferenceKind::Changed);

    let mut values = changed.clone().flat_map(|mismatch| &mismatch.values);
    let held: HashSet<_> = values
        .clone()
        .map(|value| (value.column, value.actual))
        .collect();
    if values.any(|value| held.contains(&(value.column, value.expected))) {
        return true;
    }

    // An index may ignore case.
    let mut texts = changed
        .flat_map(|mismatch| &mismatch.difference.columns)
        .filter_map(|column| {
            let expected = column.expected.as_ref()?.to_lowercase();
            let actual = column.actual.as_ref()?.to_lowercase();
            (expected != actual).then_some((&column.column, expected, actual))
        });
    let held: HashSet<_> = texts
        .clone()
        .map(|(name, _, actual)| (name, actual))
        .collect();
    texts.any(|(name, expected, _)| held.contains(&(name, expected)))
}
