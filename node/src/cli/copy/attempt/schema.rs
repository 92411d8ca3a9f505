//! The parts of an attempt that differ for a migration.

use hermod_host::{
    console::progress::note,
    error::{CommandError, ProcessExit},
    single_workflow::RunSummary,
};
use serde_json::json;

use super::{CopyAttempt, release_source};
use crate::cli::copy::{
    extensions,
    migration::{self, Migration},
    report::{self, CopyVerdict},
    state::CopyRecord,
    transfer::{self, TransferOutcome},
};

impl CopyAttempt {
    /// Plans to drop the target's tables, if a migration is to replace them.
    pub(super) async fn plan_removal(&self) -> Result<Option<Migration>, CommandError> {
        match &self.migration {
            Some(migration) if self.request.arguments.replace => {
                Box::pin(migration.plan_removal(&self.request))
                    .await
                    .map(Some)
            }
            _ => Ok(None),
        }
    }

    /// Creates the tables of a migration whose rows have yet to arrive.
    pub(super) async fn create_tables(&mut self, is_first_run: bool) -> Result<(), CommandError> {
        let plan = self.plan()?;
        let Some(migration) = &mut self.migration else {
            return Ok(());
        };
        if self.record.is_complete {
            migration.refused.clone_from(&self.record.refused);
            return Ok(());
        }

        note("creating tables");
        let existing = migration.prepare_target(&self.request).await?;
        if is_first_run {
            migration::warn_of_existing(&existing);
        }
        self.record.refused.clone_from(&migration.refused);

        // Only now does the target have the source's extensions.
        extensions::leave_out_tables(&mut self.request, &plan, &mut self.tables).await
    }

    /// Returns whether no later run will write rows. A copy can go on after a cutover, but a
    /// migration then gets its triggers and foreign keys.
    pub(super) fn is_last_transfer(&self, transfer: &TransferOutcome) -> bool {
        let is_verified = transfer
            .verdict
            .as_ref()
            .is_some_and(|it| it.exit == ProcessExit::Success);
        transfer.summary.is_complete
            || (self.migration.is_some() && transfer.is_finished && is_verified)
    }

    pub(super) fn completed_record(&self) -> CopyRecord {
        CopyRecord {
            is_complete: true,
            ..self.record.clone()
        }
    }

    /// Reports on a run that ends without a final schema.
    pub(super) fn report_rows(
        &self,
        summary: &RunSummary,
        verdict: Option<&CopyVerdict>,
    ) -> ProcessExit {
        if self.migration.is_some() {
            note("the target does not have its constraints and triggers yet");
        }
        report::finish(
            &self.request,
            summary,
            verdict,
            &json!({"left_out": self.omissions}),
        )
    }

    /// Ends an attempt that has all its rows. A migration completes and compares its schema first.
    pub(super) async fn conclude(
        &self,
        summary: &RunSummary,
        verdict: Option<&CopyVerdict>,
    ) -> Result<ProcessExit, CommandError> {
        let Some(migration) = &self.migration else {
            return Ok(self.report_rows(summary, verdict));
        };

        let plan = self.plan()?;
        let finishing = Box::pin(migration.finish(&self.request, &plan, self.record.has_schema));
        let schema = match transfer::until_interrupted(finishing).await? {
            Ok(schema) => schema,
            Err(interrupted) => return Ok(interrupted),
        };
        if !self.record.has_schema {
            // I11: no change is read any more, so the source need not retain its log.
            release_source(&self.request, Some(&self.record)).await?;
            self.state.write(&CopyRecord {
                has_schema: schema.is_complete(),
                refused: schema.refused.clone(),
                ..self.completed_record()
            })?;
        }

        if report::prints_text(&self.request) {
            schema.print();
        }
        schema.exit(report::finish(
            &self.request,
            summary,
            verdict,
            &schema.to_json(),
        ))
    }
}
