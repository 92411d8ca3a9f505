//! The parts of an attempt that differ for a migration.

use hermod_host::{
    error::CommandError,
    single_workflow::{RunEnd, RunSummary},
};

use super::{CopyAttempt, release_source};
use crate::{
    extensions,
    migration::{self, Migration},
    observer::CopyEvent,
    outcome::{CopyOutcome, CopyVerdict, SchemaOutcome},
    state::CopyRecord,
    transfer::{self, TransferOutcome},
};

impl CopyAttempt {
    /// Plans to drop the target's tables, if a migration is to replace them.
    pub(super) async fn plan_removal(&self) -> Result<Option<Migration>, CommandError> {
        match &self.migration {
            Some(migration)
                if self.request.arguments.replace && !self.request.flags().data_only =>
            {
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
        migration.created().clone_from(&self.record.created);
        if self.record.is_complete || self.request.flags().data_only {
            migration.refused.clone_from(&self.record.refused);
            return Ok(());
        }

        self.request.report(CopyEvent::CreatingTables);
        let prepared = migration.prepare_target(&self.request).await;
        self.record.created.clone_from(&migration.created());
        self.state.write(&self.record)?;
        let existing = prepared?;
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
        let is_verified = transfer.verdict.as_ref().is_some_and(CopyVerdict::is_equal);
        transfer.summary.is_complete
            || (self.migration.is_some() && transfer.is_finished && is_verified)
    }

    pub(super) fn completed_record(&self) -> CopyRecord {
        CopyRecord {
            is_complete: true,
            created: self
                .migration
                .as_ref()
                .and_then(|migration| migration.created().clone()),
            ..self.record.clone()
        }
    }

    /// Returns the outcome of a run that ends without a final schema.
    pub(super) fn outcome_of_rows(
        &self,
        summary: RunSummary,
        end: Result<RunEnd, CommandError>,
        verdict: Option<CopyVerdict>,
    ) -> CopyOutcome {
        if self.migration.is_some() && !self.request.flags().data_only {
            self.request.report(CopyEvent::ConstraintsPending);
        }
        CopyOutcome {
            summary,
            end,
            verdict,
            schema: SchemaOutcome::Omitted(self.omissions.clone()),
        }
    }

    /// Ends an attempt that has all its rows. A migration completes and compares its schema first.
    pub(super) async fn conclude(
        &self,
        summary: RunSummary,
        verdict: Option<CopyVerdict>,
    ) -> Result<CopyOutcome, CommandError> {
        let Some(migration) = &self.migration else {
            return Ok(self.outcome_of_rows(summary, Ok(RunEnd::Finished), verdict));
        };

        let plan = self.plan()?;
        let finishing = Box::pin(migration.finish(&self.request, &plan, self.record.has_schema));
        let schema = match transfer::until_interrupted(finishing).await? {
            Ok(schema) => schema,
            Err(signal) => {
                self.state.write(&self.completed_record())?;
                return Ok(CopyOutcome {
                    summary,
                    end: Ok(RunEnd::Interrupted(signal)),
                    verdict,
                    schema: SchemaOutcome::Interrupted(signal),
                });
            }
        };

        let end = schema.ensure_complete().map(|()| RunEnd::Finished);
        if !self.record.has_schema {
            // I11: no change is read any more, so the source need not retain its log.
            release_source(&self.request, Some(&self.record)).await?;
            self.state.write(&CopyRecord {
                has_schema: end.is_ok(),
                refused: schema.refused.clone(),
                ..self.completed_record()
            })?;
        }

        Ok(CopyOutcome {
            summary,
            end: end.and_then(|end| schema.ensure_strictness().map(|()| end)),
            verdict,
            schema: SchemaOutcome::Migrated(Box::new(schema)),
        })
    }
}
