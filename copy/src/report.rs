//! Checks that a copy is complete and equal to its source.

use std::path::Path;

use hermod_engine::{DivergenceCause, WorkflowPlan};
use hermod_host::{
    console::{progress::count, shell},
    error::CommandError,
    single_workflow::RunSummary,
};
use hermod_sdk::{ConnectorError, Message, SourceFactory};
use hermod_verify::{Verification, VerificationOptions, VerificationOutcome};

use super::{
    document::{self, source_of},
    endpoint::{CopyEndpoint, FileLayout},
    error::{ConnectorResult, details, failed},
    migration::Migration,
    observer::CopyEvent,
    outcome::{CopyVerdict, CountComparison},
    request::CopyRequest,
    state::CopyRecord,
    target,
    verification::{ensure_verification_ran, verify_locally},
};

/// Compares a copy's target with its source.
pub(crate) struct CopyCheck<'a> {
    pub(crate) request: &'a CopyRequest,
    pub(crate) record: &'a CopyRecord,
    pub(crate) plan: &'a WorkflowPlan,
    pub(crate) tables: &'a [Message],
    pub(crate) directory: &'a Path,
    /// Whether an earlier run copied some of the rows.
    pub(crate) is_resumed: bool,
    pub(crate) migration: Option<&'a Migration>,
    pub(crate) export: Option<&'a super::export::FileExport>,
}

impl CopyCheck<'_> {
    /// Compares all rows of two databases, or else the row counts, and reports the result.
    pub(crate) async fn run(&self) -> Result<CopyVerdict, CommandError> {
        if self.is_resumed && !self.record.is_complete {
            self.request.report(CopyEvent::VerifyingAfterResume);
        }

        let verdict = if self.request.from.is_database() && self.request.to.is_database() {
            CopyVerdict::Rows(Box::new(
                self.compare_rows(VerificationOptions::default()).await,
            ))
        } else {
            CopyVerdict::Counts(self.compare_counts().await?)
        };
        self.request.report(CopyEvent::Verified(&verdict));

        if let CopyVerdict::Rows(verification) = &verdict {
            ensure_verification_ran(verification)?;
        }
        Ok(verdict)
    }

    pub(crate) async fn compare_rows(&self, options: VerificationOptions) -> Verification {
        let observer = self.request.observer.observe_verification();
        verify_locally(self.directory, self.plan.clone(), options, observer).await
    }

    /// Returns whether the target has at least `rows` rows. If it cannot be counted, it may not.
    pub(crate) async fn target_has(&self, rows: u64) -> bool {
        target::count(self.plan, self.tables)
            .await
            .is_ok_and(|count| count >= rows)
    }

    async fn compare_counts(&self) -> Result<CountComparison, CommandError> {
        let source_rows = self.count_source().await.at_source()?;
        let target_rows = match (&self.request.to, self.export) {
            (_, Some(export)) => export.counted_rows(),
            (CopyEndpoint::File(path, layout), _) => {
                let delimiter = (*layout == FileLayout::Cells)
                    .then(|| document::target_delimiter(self.request, path).to_owned());
                count_written_file(path, delimiter).await.at_target()?
            }
            _ => target::count(self.plan, self.tables).await?,
        };

        let rows_before = self.record.rows_before;
        let is_merged = self.record.has_target_key && target_rows < rows_before + source_rows;
        let outcome = if target_rows == rows_before + source_rows {
            VerificationOutcome::Equal
        } else if is_merged && rows_before > 0 {
            VerificationOutcome::Inconclusive
        } else {
            VerificationOutcome::Different
        };
        Ok(CountComparison {
            outcome,
            source_rows,
            target_rows,
            rows_before,
            is_merged,
        })
    }

    pub(crate) async fn count_source(&self) -> Result<u64, ConnectorError> {
        let (source, cx) = source_of(self.plan);
        let Some(catalog) = source.table_source(&cx) else {
            return count_records(&*source).await;
        };

        let mut rows = 0;
        for table in catalog.tables().await? {
            if let Some(mut scan) = catalog.open(&table).await? {
                rows += target::count_up_to(&mut *scan, usize::MAX).await?;
            }
        }
        Ok(rows)
    }
}

/// Counts the rows of a file that a copy has written. Only CSV has a delimiter.
pub(crate) async fn count_written_file(
    path: &Path,
    delimiter: Option<String>,
) -> Result<u64, ConnectorError> {
    // The format is known, so nothing but the compression is left to detection.
    let mut config;
    if let Some(delimiter) = delimiter {
        config = document::file_options(path, FileLayout::Cells);
        config["delimiter"] = delimiter.into();
        config["quote"] = "double".into();
        config["header_line"] = 1.into();
    } else {
        config = document::file_options(path, FileLayout::Json);
        config["json_layout"] = "lines".into();
    }
    config["encoding"] = "utf-8".into();
    count_records(&*document::standalone_source("file", &config)?).await
}

async fn count_records(file: &dyn SourceFactory) -> Result<u64, ConnectorError> {
    Ok(file
        .discover()
        .await?
        .iter()
        .filter_map(|table| table.rows)
        .sum())
}

/// Fails if a row or table did not arrive as it is at the source.
pub(crate) fn ensure_nothing_missing(
    request: &CopyRequest,
    summary: &RunSummary,
    directory: &Path,
) -> Result<(), CommandError> {
    let mut problems: Vec<_> = summary.omissions().collect();
    for table in &summary.tables {
        for divergence in &table.divergences {
            let text = format!("`{}`: {}", table.name, divergence.reason);
            match divergence.cause {
                DivergenceCause::DeadLetters => {}
                // A complete copy is verified instead.
                DivergenceCause::Unverified if summary.is_complete => {
                    request.report(CopyEvent::TableInDoubt { reason: text });
                }
                _ => problems.push(text),
            }
        }
    }

    if summary.dead_letters > 0 {
        let reason = summary.first_failure.as_deref().unwrap_or("unknown");
        problems.push(format!(
            "{} could not be copied; first cause: {reason}",
            count(summary.dead_letters, "row")
        ));
    }
    if problems.is_empty() {
        return Ok(());
    }
    Err(incomplete(problems, summary.dead_letters, directory))
}

/// Returns the error for a copy that lacks rows or tables.
pub(crate) fn incomplete(
    problems: Vec<String>,
    dead_letters: u64,
    directory: &Path,
) -> CommandError {
    let mut hint = "fix the cause, and copy again with `--replace`".to_owned();
    if dead_letters > 0 {
        hint = format!(
            "list the rows with `hermod dlq list --data-dir {}`, {hint}",
            shell::quote(directory)
        );
    }
    failed("the copy is incomplete")
        .with_details(details(problems))
        .with_hint(hint)
}
