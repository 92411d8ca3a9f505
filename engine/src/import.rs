//! Converts Go Hermod exports into workflow documents.
//!
//! The importer finds every workflow in the input (`input`) and converts each step into a graph
//! fragment (`node`, `step`): an equivalent step, a chain of steps, or a VRL program. It then
//! assembles the fragments (`graph_builder`) and validates the document (`validation`). A step with
//! no equivalent becomes an `unfinished` step, which fails validation, so nothing is dropped
//! silently.

mod codegen;
mod condition;
mod connector;
mod connector_set;
mod context;
mod expression;
mod fan_in;
mod fields;
mod fragment;
mod function;
mod graph_builder;
mod input;
mod lookup;
mod metadata;
mod node;
mod remarks;
mod reshape;
mod settings;
mod step;
mod time;
mod topology;
mod unsupported;
mod validation;
mod workflow;

use serde_json::Value;

use crate::plan::ConnectorCatalog;
use remarks::ImportRemarks;

pub use remarks::{ImportRemark, ImportRemarkKind};

/// Result of an import.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct ImportOutcome {
    /// One `{workflow, sources, sinks}` document per workflow.
    pub documents: Vec<Value>,
    /// Notes on everything that was omitted or behaves differently.
    pub remarks: Vec<ImportRemark>,
}

impl ImportOutcome {
    /// Returns whether nothing was omitted, so that every document is ready to use.
    pub fn is_complete(&self) -> bool {
        let mut remarks = self.remarks.iter();
        !self.documents.is_empty() && remarks.all(|remark| remark.kind != ImportRemarkKind::LeftOut)
    }
}

/// Converts Go Hermod data into workflow documents. The input can be an export
/// (`{workflow, sources, sinks}`), a single workflow, a backup, an API response, or an array of
/// these. Opens no connections.
pub fn import(input: &Value, catalog: &ConnectorCatalog) -> ImportOutcome {
    let mut remarks = ImportRemarks::default();
    let workflows = input::workflows(input);
    if workflows.is_empty() {
        remarks.left_out(
            "",
            "the input contains no workflow: no object has a `nodes` key",
        );
    }
    let documents = workflows
        .iter()
        .map(|workflows| workflow::workflow(workflows, catalog, &mut remarks));
    ImportOutcome {
        documents: documents.collect(),
        remarks: remarks.entries,
    }
}

#[cfg(test)]
mod tests;
