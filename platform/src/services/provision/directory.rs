//! Loads the workflows directory, and reports its invalid documents.

use std::{collections::BTreeMap, path::PathBuf};

use hermod_api::ErrorCode;
use hermod_engine::WorkflowPlan;
use hermod_host::{
    bundle::{self, BundleValidationReport, FileFinding, FileFindingSeverity, ValidatedBundle},
    config::NodeConfig,
    error::{CommandError, ErrorDetail},
    node::banner,
};

use crate::base::identity;

/// The contents of the workflows directory.
#[derive(Default)]
pub(crate) struct WorkflowDirectory {
    /// The valid documents, with their paths.
    pub documents: Vec<(PathBuf, ValidatedBundle)>,
    /// Whether the directory exists and every file is valid. Otherwise, not every file can be
    /// matched to its workflow.
    pub is_complete: bool,
}

impl WorkflowDirectory {
    /// Reads and validates the documents before anything is opened. Invalid ones are logged and
    /// skipped, so that a mistake in one file does not stop running workflows.
    ///
    /// # Errors
    /// Fails if the directory cannot be read. On a node's first start, when nothing is running yet,
    /// also fails if two documents use the same path or none is valid.
    pub(crate) fn read(config: &NodeConfig) -> Result<Self, CommandError> {
        let Some(directory) = &config.workflows else {
            return Ok(Self::default());
        };
        let files = bundle::files_in(directory).map_err(|error| {
            let message = format!("workflows directory `{}`: {error}", directory.display());
            CommandError::new(ErrorCode::Document, message)
        })?;
        let checks = bundle::check_files(&files);
        let is_first_start = !identity::exists(&config.data_dir);
        if is_first_start && !checks.passed() && checks.valid.is_empty() {
            return Err(validation_error(&checks.findings));
        }
        checks.findings.iter().for_each(log_finding);
        let is_complete = checks.passed();
        let loaded = Self {
            documents: without_duplicates(checks),
            is_complete,
        };
        if let Err(conflict) = banner::ensure_unique_paths(&loaded.plans()) {
            if is_first_start {
                return Err(conflict);
            }
            tracing::error!(code = conflict.code.text(), "{}", conflict.message);
        }
        if files.is_empty() {
            tracing::warn!(directory = %directory.display(), "the workflows directory contains no workflows");
        }
        Ok(loaded)
    }

    /// Returns the plans of the valid documents.
    pub(crate) fn plans(&self) -> Vec<&WorkflowPlan> {
        let documents = self.documents.iter();
        documents.map(|(_, valid)| &valid.checked.plan).collect()
    }
}

fn validation_error(findings: &[FileFinding]) -> CommandError {
    let errors = findings
        .iter()
        .filter(|f| f.severity == FileFindingSeverity::Error);
    let errors = errors.map(ErrorDetail::from).collect();
    CommandError::new(ErrorCode::Document, ErrorCode::Document.title()).with_details(errors)
}

fn log_finding(finding: &FileFinding) {
    let (file, line, pointer) = (finding.file.display(), finding.line, &finding.pointer);
    match finding.severity {
        FileFindingSeverity::Error => {
            let code = ErrorCode::Document.text();
            tracing::error!(
                name: "skipping invalid document",
                code, %file, line, pointer,
                "skipping invalid document: {}", finding.message
            );
        }
        FileFindingSeverity::Warning => tracing::warn!(%file, line, pointer, "{}", finding.message),
    }
}

/// Drops all documents that share a workflow ID, because it is ambiguous which one applies.
fn without_duplicates(checks: BundleValidationReport) -> Vec<(PathBuf, ValidatedBundle)> {
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for (_, valid) in &checks.valid {
        *counts.entry(valid.checked.plan.id.to_string()).or_default() += 1;
    }
    let mut documents = checks.valid;
    documents.retain(|(_, valid)| counts.get(&*valid.checked.plan.id) == Some(&1));
    documents
}
