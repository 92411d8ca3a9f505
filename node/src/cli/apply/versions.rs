//! Makes everything that one `apply` changes in a workflow a single version.
//!
//! The server adds a version to a workflow whenever one of its sources, sinks or connections
//! changes. `apply` asks it not to for the workflows that it saves afterwards.

use std::collections::{BTreeMap, BTreeSet};

use hermod_host::client::ApiClient;
use hermod_model::{document::WorkflowRef, resources::RollbackPreview};
use serde_json::Value;

use super::{
    object::{ApplyObject, ApplyObjectKind},
    plan::ApplyPlan,
};

/// The header that lists those workflows.
pub(super) const DEFER_HEADER: &str = "x-defer-versions";

/// Keeps the header small. Further workflows get a separate version for each change.
const DEFERRED_MAX: usize = 40;

/// The versions that are still to be saved.
pub(super) struct DeferredVersions<'a> {
    planned: BTreeSet<&'a str>,
    /// By workflow, the objects that were saved without a version.
    pending: BTreeMap<&'a str, Vec<String>>,
}

impl<'a> DeferredVersions<'a> {
    pub(super) fn new(plan: &ApplyPlan<'a>) -> Self {
        Self {
            planned: plan.workflows().map(|workflow| workflow.id).collect(),
            pending: BTreeMap::new(),
        }
    }

    /// Notes that an object is about to be updated, and returns the value of [`DEFER_HEADER`].
    pub(super) fn defer(&mut self, client: &ApiClient, object: &ApplyObject<'_>) -> Option<String> {
        // If the caller may not list its workflows, each change becomes a version of its own.
        let deferred: Vec<&str> = object
            .workflows(client)
            .ok()?
            .iter()
            .filter_map(|id| self.planned.get(id.as_str()).copied())
            .filter(|id| {
                id.bytes()
                    .all(|byte| byte.is_ascii_graphic() && byte != b',')
            })
            .take(DEFERRED_MAX)
            .collect();

        for workflow in &deferred {
            let label = format!("{} `{}`", object.kind, object.id);
            self.pending.entry(workflow).or_default().push(label);
        }
        (!deferred.is_empty()).then(|| deferred.join(","))
    }

    /// Returns the description of the version that an otherwise unchanged workflow needs, if any.
    pub(super) fn missing_version(
        &self,
        client: &ApiClient,
        object: &ApplyObject<'_>,
        stored: &Value,
    ) -> Option<String> {
        if object.kind != ApplyObjectKind::Workflow {
            return None;
        }
        let labels = self.pending.get(object.id)?;

        // A file's literal secret is always sent, so only the server knows whether anything has
        // changed. An earlier release has no such route, and its versions hold no sinks.
        let latest = WorkflowRef::from(stored).version()?.to_string();
        let preview = client.get(&["workflows", object.id, "rollback", &latest]);
        let preview: RollbackPreview = preview.ok()?.parse().ok()?;
        let is_recorded = preview.changes.is_empty() && preview.not_restored.is_empty();

        let message = match labels.as_slice() {
            [only] => format!("changed {only}"),
            _ => "changed sources or sinks".to_owned(),
        };
        (!is_recorded).then_some(message)
    }
}
