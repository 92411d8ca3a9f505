//! Repairs differences by having the source emit the rows again. They reach the copy in order with
//! all other changes, so a repair never overwrites a newer value, and nothing else writes to the
//! target.

use std::time::Duration;

use hermod_sdk::SourceCommand;
use tokio::time::{Instant, sleep};

use super::table::TableRun;
use crate::{
    interruption::Interruption,
    pair::{Mismatch, Pair, Suspect},
    report::with_cause,
    settle::settle,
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
const POLL_INTERVAL: Duration = Duration::from_millis(500);

impl TableRun<'_> {
    /// Repairs differences if that is wanted, and returns those that remain.
    pub(super) async fn repair(
        &mut self,
        pair: &mut Pair,
        differences: Vec<(Suspect, Mismatch)>,
    ) -> Result<Vec<(Suspect, Mismatch)>, Interruption> {
        if !self.options.repair {
            return Ok(differences);
        }
        let found = differences.len() as u64;
        let total = found + self.report.difference_count() + self.report.repaired;
        let rows = self
            .report
            .rows
            .max(self.report.rows_estimated.unwrap_or(0));
        let is_mostly_different = total >= SNAPSHOT_ROWS_MIN && total > rows / 2;
        // A snapshot truncates the copy, which would remove the rows that it is meant to keep.
        if pair.extra_rows_reason.is_none() && (is_mostly_different || !pair.is_keyed()) {
            self.resnapshot().await?;
        }
        if !pair.is_keyed() {
            self.report
                .add_note("single rows cannot be repaired without a key");
            return Ok(differences);
        }
        let mut is_requested = false;
        for rows in differences.chunks(KEYS_PER_COMMAND) {
            let keys = rows.iter().map(|(suspect, _)| pair.source_key(suspect));
            if !self
                .command(SourceCommand::repair(&*self.name, keys.collect()))
                .await
            {
                break;
            }
            is_requested = true;
        }
        if !is_requested {
            return Ok(differences);
        }
        let suspects = differences.into_iter().map(|(suspect, _)| suspect);
        let suspects = self.await_repair(pair, suspects.collect()).await?;
        let verdicts = settle(pair, self.barrier, &self.name, suspects).await?;
        self.report.in_flight += verdicts.in_flight;
        self.report.repaired += found - verdicts.in_flight - verdicts.differences.len() as u64;
        if !verdicts.differences.is_empty() {
            self.report.add_note("some rows still differ after they were copied again; check the workflow's dead letters");
        }
        Ok(verdicts.differences)
    }

    /// Waits while repaired rows keep arriving, and returns those that have not.
    async fn await_repair(
        &mut self,
        pair: &mut Pair,
        mut suspects: Vec<Suspect>,
    ) -> Result<Vec<Suspect>, Interruption> {
        let activity = format!("repairing {} rows of `{}`", suspects.len(), self.name);
        self.barrier.verification.set_activity(activity);
        let mut progressed = Instant::now();
        while !suspects.is_empty() && progressed.elapsed() < REPAIR_TIMEOUT {
            sleep(POLL_INTERVAL).await;
            let mismatches = pair
                .recheck_keys(&suspects.iter().collect::<Vec<_>>())
                .await?;
            if mismatches.len() < suspects.len() {
                progressed = Instant::now();
            }
            suspects.retain(|suspect| mismatches.contains_key(&suspect.id));
        }
        Ok(suspects)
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
        let result = self.barrier.pipeline.command(command).await;
        if let Err(reason) = &result {
            self.report.add_note(with_cause(&failure, reason));
        }
        result.is_ok()
    }
}
