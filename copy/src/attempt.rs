//! Decides whether a copy starts, resumes or is already done, and sees it through.

mod schema;

use std::{collections::HashSet, fs, io::Write as _, path::Path, sync::Arc};

use hermod_engine::WorkflowPlan;
use hermod_host::{
    config::NodeConfig,
    data_dir::file_failure,
    error::CommandError,
    single_workflow::{RunEnd, RunSummary},
};
use hermod_migration::ObjectRemark;
use hermod_sdk::Message;

use super::{
    caveats,
    document::{self, source_of},
    endpoint::{CopyEndpoint, CopySide, partial_path},
    error::{ConnectorResult, FOREIGN_ROWS_HINT, refused},
    export::{FileExport, publish},
    extensions, file_plan,
    guard::TargetGuard,
    migration::{self, Migration},
    observer::CopyEvent,
    outcome::{CopyOutcome, CopyVerdict},
    ownership::{Entitlement, TableOwnership},
    preflight, readable,
    report::{self, CopyCheck},
    request::CopyRequest,
    state::{self, CopyRecord, CopyState},
    target::{self, OccupiedTable},
    text_columns, transfer,
    url::ServerKind,
};

/// A copy whose target is ready.
pub(crate) struct CopyAttempt {
    config: NodeConfig,
    request: CopyRequest,
    state: CopyState,
    record: CopyRecord,
    tables: Vec<Message>,
    is_resumed: bool,
    /// Set if the target is a database.
    guard: Option<Arc<TargetGuard>>,
    migration: Option<Migration>,
    /// Set if the target is assembled from files at the end.
    export: Option<FileExport>,
    /// What a copy that begins in this run leaves out of the schema.
    omissions: Vec<ObjectRemark>,
}

impl CopyAttempt {
    /// Checks both sides, and then continues the latest attempt or begins a new one.
    pub(crate) async fn prepare(
        mut config: NodeConfig,
        mut request: CopyRequest,
    ) -> Result<Self, CommandError> {
        preflight::log_in(&mut request, CopySide::From).await?;
        preflight::log_in(&mut request, CopySide::To).await?;
        if request.is_migration() {
            migration::exclude_foreign_rows(&mut request).await?;
        }

        let workflow = match request.to.server_kind() {
            // MongoDB stores no offsets, and lets only the workflow that filled a collection empty it.
            Some(ServerKind::Mongodb) => request.name(),
            _ => format!("copy-{:016x}", rand::random::<u64>()),
        };
        let listing = document::plan(&request, &workflow, false)?;
        preflight::ensure_distinct(&request, &source_of(&listing).1).await?;
        let mut tables = preflight::source_tables(&request, &listing).await?;
        preflight::name_targets(&mut request, &tables)?;

        let named = document::plan(&request, &workflow, false)?;
        extensions::leave_out_tables(&mut request, &named, &mut tables).await?;
        if tables.is_empty() && request.from.is_database() {
            return Err(preflight::no_tables(&request));
        }
        let mut migration = None;
        if request.is_migration() {
            migration = Some(Box::pin(Migration::plan(&request, &tables)).await?);
        }
        if request.to.may_have_tables() && (migration.is_none() || request.flags().data_only) {
            preflight::choose_apply_mode(&mut request, &named, &tables).await?;
        }

        config.data_dir.push(request.name());
        let record = CopyRecord {
            workflow,
            input_version: request.input_version(),
            follows: request.arguments.follow,
            target_name: request.target_name.clone(),
            has_claims: true,
            has_single_source: true,
            ..CopyRecord::default()
        };
        let mut attempt = Self {
            state: CopyState::lock(&config.data_dir)?,
            config,
            request,
            record,
            tables,
            is_resumed: false,
            guard: None,
            migration,
            export: None,
            omissions: Vec::new(),
        };

        let earlier = attempt.state.read()?;
        attempt.is_resumed = attempt.resume(earlier.as_ref()).await?;
        if !attempt.is_resumed {
            Box::pin(attempt.begin(earlier.as_ref())).await?;
        }
        Box::pin(attempt.create_tables(earlier.is_none())).await?;
        Ok(attempt)
    }

    fn plan(&self) -> Result<WorkflowPlan, CommandError> {
        let mut plan = document::plan(&self.request, &self.record.workflow, self.record.follows)?;
        if let Some(export) = &self.export {
            export.attach(&mut plan);
        }
        Ok(plan)
    }

    async fn occupied_tables(&self, count_max: usize) -> Result<Vec<OccupiedTable>, CommandError> {
        if !self.request.to.may_have_tables() {
            return Ok(Vec::new());
        }
        target::occupied(&self.plan()?, &self.tables, count_max).await
    }

    /// Adopts an earlier attempt, if it had the same input and its rows are still in the target.
    async fn resume(&mut self, earlier: Option<&CopyRecord>) -> Result<bool, CommandError> {
        let Some(earlier) = earlier.filter(|earlier| {
            earlier.input_version == self.record.input_version && !self.request.arguments.replace
        }) else {
            return Ok(false);
        };

        self.request.target_name.clone_from(&earlier.target_name);
        // A complete copy is only verified, but a file's count does not show whose rows they are.
        let reclaims = !earlier.is_complete || self.request.loads_file();
        let count_max = if reclaims { usize::MAX } else { 1 };
        let occupied = self.occupied_tables(count_max).await?;
        if occupied.is_empty() {
            self.request
                .target_name
                .clone_from(&self.record.target_name);
            return Ok(false);
        }

        if matches!(self.request.from, CopyEndpoint::Sqlite(_))
            && !earlier.has_single_source
            && !earlier.is_complete
        {
            return Err(refused(
                "an earlier version began this copy, and read the file table by table, so it cannot resume",
                "add `--replace` to delete the copied rows and start over",
            ));
        }

        self.record = earlier.clone();
        self.request.text_columns.clone_from(&earlier.text_columns);
        self.request
            .not_null_columns
            .clone_from(&earlier.not_null_columns);
        self.request.has_target_table = earlier.has_target_table;
        if reclaims {
            self.reclaim(&occupied).await?;
        }
        if !earlier.is_complete {
            self.request.report(CopyEvent::Resuming {
                from: self.request.from.to_string(),
                to: self.request.to.to_string(),
            });
        }
        Ok(true)
    }

    fn ownership(&self, mut entitlement: Entitlement) -> Result<TableOwnership, CommandError> {
        if self.request.arguments.append {
            entitlement = Entitlement::Append;
        }
        Ok(TableOwnership::new(
            self.plan()?,
            entitlement,
            self.record.has_target_key,
        ))
    }

    /// Fails unless the target proves that the rows of each table are those of this attempt.
    async fn reclaim(&mut self, occupied: &[OccupiedTable]) -> Result<(), CommandError> {
        let mut ownership = self.ownership(if self.record.has_claims {
            Entitlement::StoredClaim
        } else {
            Entitlement::RecordedOrigin
        })?;

        let sources: Vec<_> = occupied.iter().map(|table| &table.source).collect();
        let foreign = ownership.find_foreign(&sources).await.at_target()?;
        let foreign: Vec<_> = foreign.into_iter().map(|table| table.name).collect();
        if !foreign.is_empty() {
            let message = format!(
                "nothing was copied, because `{}` already has rows in `{}` that this copy did not write",
                self.request.to,
                foreign.join("`, `")
            );
            return Err(refused(message, FOREIGN_ROWS_HINT));
        }

        if !self.record.has_claims && !self.record.is_complete {
            ownership.save().await.at_target()?;
            self.record.has_claims = true;
            self.state.write(&self.record)?;
        }
        self.guard = Some(TargetGuard::new(ownership, self.record.follows));
        Ok(())
    }

    /// Starts from the beginning. Every check comes before the first change to the target.
    async fn begin(&mut self, earlier: Option<&CopyRecord>) -> Result<(), CommandError> {
        // What an earlier attempt has created may still be in the target.
        self.record.created = self.request.is_migration().then(|| {
            earlier
                .and_then(|earlier| earlier.created.clone())
                .unwrap_or_default()
        });

        let plan = self.plan()?;
        let mut occupied = self.occupied_tables(usize::MAX).await?;
        if self.request.from.is_database() {
            for table in occupied.extract_if(.., |table| table.is_shared_with_extension) {
                tracing::warn!(
                    "`{}` belongs to an extension, and keeps its rows unless the source has one with the same key",
                    table.name
                );
            }
        }
        self.ensure_may_write(&occupied).map_err(|error| {
            if self.request.loads_file() && earlier.is_some_and(|earlier| !earlier.is_complete) {
                error.with_hint(
                    "the file or the options changed, so the unfinished copy cannot resume. Add \
                     `--replace` to delete the table's rows and start over",
                )
            } else {
                error
            }
        })?;
        if let CopyEndpoint::Export(target) = &self.request.to {
            let export =
                FileExport::begin(&self.request, target, &self.tables, &self.config.data_dir);
            self.export = Some(Box::pin(export).await?);
        }
        preflight::check_source(&plan).await?;
        let removal = self.plan_removal().await?;
        if removal.is_none() {
            preflight::check_target(&self.request, &plan, &self.tables).await?;
        }
        self.fit_file(&plan).await?;

        if self.request.arguments.replace {
            self.prove_source(&plan, !occupied.is_empty()).await?;
        }

        let request = &self.request;
        release_source(request, earlier).await?;
        self.state.clear()?;
        request.report(CopyEvent::Starting {
            from: request.source_label(),
            to: request.to.to_string(),
        });
        caveats::report(request);
        if self.migration.is_none() {
            self.omissions = Box::pin(caveats::list_omissions(request, &self.tables)).await;
        }
        caveats::warn_of_skipped_lines(request, &plan).await?;

        self.clear_target(&plan, &occupied, removal).await?;

        if self.request.to.is_database() {
            let ownership = self.ownership(Entitlement::Nothing)?;
            self.guard = Some(TargetGuard::new(ownership, self.record.follows));
        }
        self.state.write(&self.record)
    }

    /// Fails unless the source is fit to replace what the target has. A database is not tried for
    /// a target file, which stays until all rows have been read.
    async fn prove_source(
        &self,
        plan: &WorkflowPlan,
        deletes_rows: bool,
    ) -> Result<(), CommandError> {
        let request = &self.request;
        match &request.from {
            CopyEndpoint::File(path, _) if deletes_rows || self.replaces_files() => {
                readable::read_files(request, path).await
            }
            CopyEndpoint::Sqlite(_) if deletes_rows => readable::read_sqlite(plan).await,
            CopyEndpoint::Server(_) if deletes_rows => {
                let one_time_copy = document::plan(request, &self.record.workflow, false)?;
                readable::read_first_rows(&one_time_copy).await
            }
            _ => Ok(()),
        }
    }

    fn replaces_files(&self) -> bool {
        match &self.request.to {
            CopyEndpoint::File(path, _) => has_content(path),
            _ => self
                .export
                .as_ref()
                .is_some_and(|export| export.replaces_files),
        }
    }

    /// Deals with what the target has, as `--replace` or `--append` asks.
    async fn clear_target(
        &mut self,
        plan: &WorkflowPlan,
        occupied: &[OccupiedTable],
        removal: Option<Migration>,
    ) -> Result<(), CommandError> {
        let request = &self.request;
        let names = target::names(occupied);
        if let CopyEndpoint::File(path, _) = &request.to {
            // The sink may repeat rows after a crash, so a file is always written from its start.
            state::remove(&partial_path(path))?;
            if has_content(path) {
                tracing::warn!("`{}` will be overwritten", path.display());
            }
        } else if request.arguments.append && !occupied.is_empty() {
            self.record.rows_before = target::count(plan, &self.tables).await?;
            if self.record.has_target_key {
                tracing::warn!(
                    "rows of {names} that have the key of a new row will be overwritten"
                );
            }
        } else if request.arguments.replace && !occupied.is_empty() {
            if request.from.is_database() {
                // With the record, `--clean-up` finds the slot of a rehearsal that is killed.
                self.state.write(&self.record)?;
                readable::rehearse(plan, occupied).await?;
            }
            tracing::warn!("deleting all rows of {names} in {}", request.to);
            if removal.is_none() {
                target::empty(plan, occupied, &self.unoccupied_tables().await?).await?;
            }
        }

        if let Some(mut removal) = removal {
            removal.prepare_target(request).await?;

            // A table that only the sink has created is not in the schema.
            let mut remaining = self.occupied_tables(usize::MAX).await?;
            remaining.retain(|table| !table.is_shared_with_extension);
            if !remaining.is_empty() {
                target::empty(plan, &remaining, &[]).await?;
            }
        }
        Ok(())
    }

    /// PostgreSQL truncates a table only together with those that reference it, even if they are empty.
    async fn unoccupied_tables(&self) -> Result<Vec<Message>, CommandError> {
        if !self.request.flags().data_only {
            return Ok(Vec::new());
        }

        let occupied = self.occupied_tables(usize::MAX).await?;
        let names: HashSet<_> = occupied
            .iter()
            .map(|table| table.source.qualified_table())
            .collect();
        Ok(self
            .tables
            .iter()
            .filter(|table| !names.contains(&table.qualified_table()))
            .cloned()
            .collect())
    }

    /// Checks a source file against its table, if that exists, and reads it accordingly.
    async fn fit_file(&mut self, plan: &WorkflowPlan) -> Result<(), CommandError> {
        if self.request.loads_file()
            && self.request.to.may_have_tables()
            && let [table] = &self.tables[..]
        {
            let fit = target::check_file_fits(plan, table, self.request.arguments.replace).await?;
            self.record.has_target_key = fit.has_key;
            self.record.has_target_table = fit.exists;
            self.request.has_target_table = fit.exists;

            self.record.not_null_columns = text_columns::not_null(&self.request, &fit)?;
            self.request
                .not_null_columns
                .clone_from(&self.record.not_null_columns);
            self.record.text_columns = Box::pin(text_columns::choose(&self.request, fit)).await?;
            self.request
                .text_columns
                .clone_from(&self.record.text_columns);
        }
        Ok(())
    }

    fn ensure_may_write(&self, occupied: &[OccupiedTable]) -> Result<(), CommandError> {
        let CopyRequest { to, arguments, .. } = &self.request;
        if arguments.replace || arguments.append {
            return Ok(());
        }
        if matches!(to, CopyEndpoint::File(path, _) if has_content(path)) {
            let message = format!("nothing was copied, because `{to}` already exists");
            return Err(refused(message, "add `--replace` to overwrite it"));
        }
        if occupied.is_empty() {
            return Ok(());
        }

        let message = format!(
            "nothing was copied, because `{to}` already has rows in {}",
            target::names(occupied)
        );
        if self.request.is_migration() && !self.request.flags().data_only {
            return Err(refused(
                message,
                "if the application has created these tables, add `--data-only --replace` to replace only their rows; `--replace` alone drops the tables, and `--tables` selects others",
            ));
        }
        let alternative = if self.request.loads_file() {
            "`--append` to keep them"
        } else {
            "`--tables` to copy other tables"
        };
        Err(refused(
            message,
            format!(
                "add `--replace` to delete those rows, {alternative}, or `--into` for another name"
            ),
        ))
    }

    fn check<'a>(&'a self, plan: &'a WorkflowPlan) -> CopyCheck<'a> {
        CopyCheck {
            request: &self.request,
            record: &self.record,
            plan,
            tables: &self.tables,
            directory: &self.config.data_dir,
            is_resumed: self.is_resumed,
            migration: self.migration.as_ref(),
            export: self.export.as_ref(),
        }
    }

    /// Copies what remains, and checks the result.
    pub(crate) async fn run(self) -> Result<CopyOutcome, CommandError> {
        let Self {
            request, record, ..
        } = &self;
        let plan = self.plan()?;
        let check = self.check(&plan);
        if record.is_complete {
            request.report(CopyEvent::AlreadyComplete);
            let verdict = check.run().await?;
            return Box::pin(self.conclude(RunSummary::default(), Some(verdict))).await;
        }

        let mut transfer = transfer::run(
            &self.config,
            &self.state.directory,
            &check,
            self.guard.as_ref(),
        )
        .await?;
        let summary = &transfer.summary;
        if summary.is_complete
            && let Some(guard) = &self.guard
        {
            // Another client may have changed a finished table while the others were copied.
            transfer::unless_interrupted(guard.check_all()).await?;
            transfer::finish_tables(guard).await?;
        }

        let mut end = transfer.end.clone().and_then(|end| {
            report::ensure_nothing_missing(request, summary, &self.config.data_dir).map(|()| end)
        });

        // An existing file gives way only to a complete one.
        let needs_all_rows =
            request.arguments.replace && (self.export.is_some() || self.replaces_files());
        if needs_all_rows && end.is_err() {
            request.report(CopyEvent::NotReplaced(request.to.to_string()));
            remove_partial_file(request)?;
        } else if summary.is_complete
            && (request.to.is_database() || summary.omissions().next().is_none())
        {
            self.finish_target(&plan).await?;
        }

        if end == Ok(RunEnd::Finished)
            && self.may_have_bypassed_keys().await
            && let Err(error) = transfer::check_foreign_keys(&check).await
        {
            end = Err(error);
        }

        let has_succeeded = end == Ok(RunEnd::Finished);
        let has_all_rows = has_succeeded && self.is_last_transfer(&transfer);
        if !request.to.is_database() && summary.dead_letters == 0 {
            discard(request, &self.config.data_dir)?;
        } else if has_all_rows {
            self.state.write(&self.completed_record())?;
            self.state.discard_log()?;
        }

        if has_succeeded && summary.is_complete {
            transfer.verdict =
                transfer::unless_interrupted(self.verify_if_needed(&check, summary)).await?;
        }
        if has_all_rows {
            return Box::pin(self.conclude(transfer.summary, transfer.verdict)).await;
        }
        Ok(self.outcome_of_rows(transfer.summary, end, transfer.verdict))
    }

    /// Returns whether the target may have foreign keys that did not act on a load or a deletion.
    async fn may_have_bypassed_keys(&self) -> bool {
        let Some(guard) = &self.guard else {
            return false;
        };
        // A key may also have been added while the copy was stopped or was following changes.
        (self.request.from.is_database() || self.request.arguments.replace)
            && (self.is_resumed || self.record.follows || guard.has_prepared_tables().await)
    }

    /// Verifies a complete copy if that was requested, or if its success is in doubt (I12).
    async fn verify_if_needed(
        &self,
        check: &CopyCheck<'_>,
        summary: &RunSummary,
    ) -> Result<Option<CopyVerdict>, CommandError> {
        if self.needs_check(summary).await {
            return check.run().await.map(Some);
        }

        if let Some(guard) = &self.guard
            && !self.request.arguments.append
            && guard.has_prepared_tables().await
            && !check.target_has(summary.totals.delivered).await
        {
            self.request.report(CopyEvent::VerifyingShortTarget);
            return check.run().await.map(Some);
        }
        Ok(None)
    }

    async fn needs_check(&self, summary: &RunSummary) -> bool {
        // Only a count shows whether rows of the file have overwritten each other.
        let may_have_merged = self.record.has_target_key && self.record.rows_before == 0;
        let mut is_in_doubt = !self.request.arguments.append
            && summary
                .tables
                .iter()
                .any(|table| !table.divergences.is_empty());
        if let Some(guard) = &self.guard {
            is_in_doubt |= guard.has_lost_rows().await;
        }
        self.request.arguments.verify || self.is_resumed || may_have_merged || is_in_doubt
    }

    async fn finish_target(&self, plan: &WorkflowPlan) -> Result<(), CommandError> {
        if let Some(export) = &self.export {
            return transfer::finish_export(export, &self.request).await;
        }
        let CopyEndpoint::File(path, _) = &self.request.to else {
            if !self.request.from.is_database() && self.request.to.may_have_tables() {
                for name in target::missing(plan, &self.tables).await? {
                    self.request.report(CopyEvent::TableWithoutRows(name));
                }
            }
            return hermod_engine::internal::advance_sequences(plan)
                .await
                .at_target()
                .map(|number| self.request.report(CopyEvent::SequencesAdvanced(number)));
        };

        // Somebody may have created the file in the meantime.
        self.ensure_may_write(&[])?;

        // The sink has not created the file if there were no rows.
        let partial = partial_path(path);
        let header = if has_content(&partial) {
            Vec::new()
        } else {
            file_plan::csv_header(&self.request, plan).await?
        };
        fs::File::options()
            .create(true)
            .append(true)
            .open(&partial)
            .and_then(|mut file| file.write_all(&header))
            .and_then(|()| publish(&partial, path))
            .map_err(|error| file_failure(path, &error))
    }
}

/// Removes what a copy keeps at the source and on this machine. The target keeps its rows.
pub async fn clean_up(config: &NodeConfig, request: &mut CopyRequest) -> Result<(), CommandError> {
    let directory = config.data_dir.join(request.name());
    if !directory.exists() {
        return Err(refused(
            format!("`{}` has no record of this copy", config.data_dir.display()),
            "pass the same FROM, TO, `--tables`, `--into` and `--data-dir` as for the copy",
        ));
    }

    let state = CopyState::lock(&directory)?;
    let record = state.read()?;
    if request.from.is_database() && record.as_ref().is_some_and(|record| record.follows) {
        // The slot must go even if its tables can no longer be read. Any error that matters recurs.
        drop(preflight::log_in(request, CopySide::From).await);
        release_source(request, record.as_ref()).await?;
    }
    discard(request, &directory)?;
    request.report(CopyEvent::Removed(directory.display().to_string()));
    Ok(())
}

/// Deletes a copy's directory and its unfinished target file.
fn discard(request: &CopyRequest, directory: &Path) -> Result<(), CommandError> {
    remove_partial_file(request)?;
    state::remove(directory)
}

fn remove_partial_file(request: &CopyRequest) -> Result<(), CommandError> {
    match &request.to {
        CopyEndpoint::File(path, _) => state::remove(&partial_path(path)),
        _ => Ok(()),
    }
}

/// Drops the replication slot of an attempt, if it has one.
async fn release_source(
    request: &CopyRequest,
    record: Option<&CopyRecord>,
) -> Result<(), CommandError> {
    let Some(record) = record.filter(|record| record.follows) else {
        return Ok(());
    };
    let (source, cx) = source_of(&document::plan(request, &record.workflow, true)?);
    if let Some(resources) = source.traces(&cx) {
        source.remove(&cx).await.at_source()?;
        request.report(CopyEvent::Removed(resources.to_string()));
    }
    Ok(())
}

fn has_content(path: &Path) -> bool {
    path.metadata().is_ok_and(|file| file.len() > 0)
}
