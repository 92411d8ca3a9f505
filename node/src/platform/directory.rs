//! The directory of workflow documents: what in it is valid, and what is said of the rest.

use std::{collections::BTreeMap, convert::Infallible, path::PathBuf};

use hermod_api::Code;
use hermod_engine::WorkflowPlan;

use super::{core::Core, identity, provision};
use crate::{
    bundle::{self, Checks, Finding, Severity, Valid},
    config::Config,
    failure::{Detail, Failure},
    node::announce,
    reload::Reloads,
};

/// What a directory says.
#[derive(Default)]
pub(super) struct Directory {
    /// The documents that are valid, with their files.
    pub(super) documents: Vec<(PathBuf, Valid)>,
    /// Whether there is a directory and all of it is valid: else nobody knows which workflow a file is of.
    pub(super) is_whole: bool,
}

impl Directory {
    /// Reads and checks the documents before anything is opened. What is not valid is named and left out: a mistake in one
    /// file ends nothing that runs.
    ///
    /// # Errors
    /// Where the directory cannot be read, and at the first start of a node also where two documents want one path or none is
    /// valid: there is nothing yet that would go on.
    pub(super) fn read(config: &Config) -> Result<Self, Failure> {
        let Some(directory) = &config.workflows else {
            return Ok(Self::default());
        };
        let files = bundle::files_in(directory).map_err(|error| {
            let message = format!("workflows directory `{}`: {error}", directory.display());
            Failure::new(Code::Document, message)
        })?;
        let checks = bundle::check_files(&files);
        let is_first = !identity::is_known(&config.data_dir);
        if is_first && !checks.passed() && checks.valid.is_empty() {
            return Err(failure(&checks.findings));
        }
        checks.findings.iter().for_each(tell);
        let is_whole = checks.passed();
        let found = Self {
            documents: without_twins(checks),
            is_whole,
        };
        if let Err(taken) = announce::paths_are_unique(&found.plans()) {
            if is_first {
                return Err(taken);
            }
            tracing::error!(code = taken.code.text(), "{}", taken.message);
        }
        if files.is_empty() {
            tracing::warn!(directory = %directory.display(), "there is no workflow in the directory");
        }
        Ok(found)
    }

    /// Returns what the documents say.
    pub(super) fn plans(&self) -> Vec<&WorkflowPlan> {
        let documents = self.documents.iter();
        documents.map(|(_, valid)| &valid.checked.plan).collect()
    }
}

/// Brings the directory into the store again at each SIGHUP, by the same rules as at a start. What fails leaves the workflows
/// as they are.
pub(super) async fn follow_reloads(core: &Core, mut reloads: Reloads) -> Infallible {
    loop {
        let config = reloads.next().await;
        if !core.mode.has_worker() || config.workflows.is_none() {
            continue;
        }
        let reloaded = async {
            let read = tokio::task::spawn_blocking(move || Directory::read(&config)).await;
            let directory = read.map_err(|error| Failure::new(Code::Document, error))??;
            provision::provision(core, &directory).await
        };
        match reloaded.await {
            Ok(ids) => tracing::info!(workflows = ids.len(), "workflows directory reloaded"),
            Err(failure) => tracing::error!(
                code = failure.code.text(),
                error = failure.message,
                "the workflows directory cannot be reloaded; running workflows are not affected"
            ),
        }
    }
}

fn failure(findings: &[Finding]) -> Failure {
    let errors = findings.iter().filter(|f| f.severity == Severity::Error);
    let errors = errors.map(Detail::from).collect();
    Failure::new(Code::Document, Code::Document.title()).with_details(errors)
}

fn tell(finding: &Finding) {
    let (file, line, pointer) = (finding.file.display(), finding.line, &finding.pointer);
    match finding.severity {
        Severity::Error => {
            let code = Code::Document.text();
            tracing::error!(
                code, %file, line, pointer,
                "a document is not valid and is left out: {}", finding.message
            );
        }
        Severity::Warning => tracing::warn!(%file, line, pointer, "{}", finding.message),
    }
}

/// Leaves out all documents whose workflow another one has too: nobody can say which is meant.
fn without_twins(checks: Checks) -> Vec<(PathBuf, Valid)> {
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for (_, valid) in &checks.valid {
        *counts.entry(valid.checked.plan.id.to_string()).or_default() += 1;
    }
    let mut documents = checks.valid;
    documents.retain(|(_, valid)| counts.get(&*valid.checked.plan.id) == Some(&1));
    documents
}
