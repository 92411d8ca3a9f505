//! Verifies a copy and reports its result.

use std::path::Path;

use hermod_engine::{DivergenceCause, WorkflowPlan};
use hermod_host::{
    console::{
        output::{self, CliOutputFormat},
        progress::{count, note},
        shell,
    },
    error::{CommandError, ProcessExit},
    single_workflow::RunSummary,
};
use hermod_sdk::{ConnectorError, Message, SourceFactory};
use hermod_verify::{VerificationOptions, VerificationOutcome};
use serde_json::{Value, json};

use super::{
    document::{self, source_of},
    endpoint::{CopyEndpoint, FileLayout},
    error::{ConnectorResult, details, failed},
    migration::Migration,
    request::CopyRequest,
    state::CopyRecord,
    target,
};
use crate::cli::verify;

/// Maximum number of differing rows that are listed as text for each table.
const DIFFERENCES_SHOWN_MAX: usize = 10;

/// The result of comparing the target with the source.
pub(super) struct CopyVerdict {
    pub(super) exit: ProcessExit,
    document: Value,
}

impl CopyVerdict {
    /// Returns the verdict of a comparison that failed.
    pub(super) fn inconclusive(error: &CommandError) -> Self {
        Self {
            exit: ProcessExit::Inconclusive,
            document: json!({"outcome": VerificationOutcome::Inconclusive, "message": error.message}),
        }
    }
}

/// Compares a copy's target with its source.
pub(super) struct CopyCheck<'a> {
    pub(super) request: &'a CopyRequest,
    pub(super) record: &'a CopyRecord,
    pub(super) plan: &'a WorkflowPlan,
    pub(super) tables: &'a [Message],
    pub(super) directory: &'a Path,
    /// Whether an earlier run copied some of the rows.
    pub(super) is_resumed: bool,
    pub(super) migration: Option<&'a Migration>,
    pub(super) export: Option<&'a super::export::FileExport>,
}

impl CopyCheck<'_> {
    /// Compares all rows of two databases, or else the row counts, and prints the result as text.
    pub(super) async fn run(&self) -> Result<CopyVerdict, CommandError> {
        if self.is_resumed && !self.record.is_complete {
            note("verifying, because either side may have changed while the copy was stopped");
        }
        if !self.request.from.is_database() || !self.request.to.is_database() {
            return self.compare_counts().await;
        }

        let options = VerificationOptions::default();
        let mut verification = verify::compare(self.directory, self.plan.clone(), options).await;
        if prints_text(self.request) {
            for table in &mut verification.tables {
                table.differences.truncate(DIFFERENCES_SHOWN_MAX);
            }
            verify::print_report(&verification);
        }
        Ok(CopyVerdict {
            exit: verify::exit_status(&verification)?,
            document: json!(verification),
        })
    }

    /// Returns whether the target has at least `rows` rows. If it cannot be counted, it may not.
    pub(super) async fn target_has(&self, rows: u64) -> bool {
        target::count(self.plan, self.tables)
            .await
            .is_ok_and(|count| count >= rows)
    }

    async fn compare_counts(&self) -> Result<CopyVerdict, CommandError> {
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

        let before = self.record.rows_before;
        let mut text = format!(
            "the source has {}, and the target has {}",
            count(source_rows, "row"),
            count(target_rows, "row")
        );
        if before > 0 {
            text += &format!(" ({} before the copy)", count(before, "row"));
        }
        let is_merged = self.record.has_target_key && target_rows < before + source_rows;
        if is_merged {
            text += "; rows with the same key overwrite each other";
        }

        let (outcome, exit) = if target_rows == before + source_rows {
            (VerificationOutcome::Equal, ProcessExit::Success)
        } else if is_merged && before > 0 {
            (VerificationOutcome::Inconclusive, ProcessExit::Inconclusive)
        } else {
            (VerificationOutcome::Different, ProcessExit::Different)
        };
        if prints_text(self.request) {
            output::line(format!("{}: {text}", output::cell(&json!(outcome))));
        }
        let document = json!({"outcome": outcome, "source_rows": source_rows, "target_rows": target_rows, "rows_before": before});
        Ok(CopyVerdict { exit, document })
    }

    pub(super) async fn count_source(&self) -> Result<u64, ConnectorError> {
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
pub(super) async fn count_written_file(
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
pub(super) fn ensure_nothing_missing(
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
                DivergenceCause::Unverified if summary.is_complete => note(text),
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
pub(super) fn incomplete(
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

pub(super) fn print_sequences(advanced: u64) {
    if advanced > 0 {
        note(format!(
            "advanced {} in the target",
            count(advanced, "sequence")
        ));
    }
}

/// Prints the JSON result if it was requested, and returns the verification's exit status. `schema`
/// has further fields for it.
pub(super) fn finish(
    request: &CopyRequest,
    summary: &RunSummary,
    verdict: Option<&CopyVerdict>,
    schema: &Value,
) -> ProcessExit {
    for table in &summary.tables {
        if let Some(values) = table.values_replaced {
            note(format!(
                "`{}`: `on_unsupported_value` replaced {}",
                table.name,
                count(values, "value")
            ));
        }
    }

    if !prints_text(request) {
        let mut document = json!(summary.totals);
        document["tables"] = json!(summary.tables);
        document["verification"] = json!(verdict.map(|verdict| &verdict.document));
        for (key, value) in schema.as_object().into_iter().flatten() {
            document[key] = value.clone();
        }
        output::json(&document);
    }

    let exit = verdict.map_or(ProcessExit::Success, |verdict| verdict.exit);
    if exit == ProcessExit::Different {
        note(
            "`--replace` copies everything again, and `--follow` keeps up with a source that changes",
        );
    }
    exit
}

pub(super) fn prints_text(request: &CopyRequest) -> bool {
    request.arguments.output.output == CliOutputFormat::Table
}
