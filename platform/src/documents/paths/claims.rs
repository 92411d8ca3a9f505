//! Detects endpoints that a change would take from another workflow.

use std::collections::HashMap;

use hermod_api::platform::DocumentDiagnostic;
use hermod_model::document::{BundleRef, ConnectorRef};
use hermod_storage::{ObjectKey, ObjectKind};
use serde_json::Value;

use super::index::{EndpointIndex, IndexedConnector, IndexedWorkflow, WorkflowEndpoint};

/// The documents that are about to be saved.
pub(super) struct ProposedChange {
    workflow: Option<(String, IndexedWorkflow)>,
    /// The sources and sinks, each with its JSON pointer in the bundle.
    connectors: HashMap<ObjectKey, (String, IndexedConnector)>,
}

impl ProposedChange {
    pub(super) fn from_bundle(bundle: &Value) -> Self {
        let mut connectors = HashMap::new();
        for (section, kind) in [("sources", ObjectKind::Source), ("sinks", ObjectKind::Sink)] {
            for (index, connector) in bundle[section].as_array().into_iter().flatten().enumerate() {
                if let Some(document) = connector.as_object() {
                    let entry = (
                        format!("/{section}/{index}"),
                        IndexedConnector::from_document(kind, document),
                    );
                    connectors.insert(
                        ObjectKey::new(
                            kind,
                            ConnectorRef::from(connector).id().unwrap_or_default(),
                        ),
                        entry,
                    );
                }
            }
        }
        let stated = BundleRef::from(bundle).workflow();
        let workflow = stated.members().map(|doc| {
            (
                stated.id().unwrap_or_default().to_owned(),
                IndexedWorkflow::from_document(doc),
            )
        });
        Self {
            workflow,
            connectors,
        }
    }

    /// Returns `false` if the bundle alone proves that it claims no endpoint.
    pub(super) fn may_have_endpoints(&self) -> bool {
        let mut connectors = self.connectors.values().map(|(_, connector)| connector);
        let mut referenced = self
            .workflow
            .iter()
            .flat_map(|(_, workflow)| &workflow.keys);
        connectors.any(|connector| connector.endpoint.is_some() || !connector.members.is_empty())
            || referenced.any(|key| !self.connectors.contains_key(key))
    }

    /// Returns the new claims on endpoints that another workflow holds, whether or not it is
    /// running.
    ///
    /// Duplicate claims stored by an earlier release do not block edits, but only one of their
    /// workflows can be started.
    pub(super) fn conflicts(&self, index: &EndpointIndex) -> Vec<DocumentDiagnostic> {
        let proposed = self.workflow.as_ref().map(|(id, workflow)| (id, workflow));
        let stored = index.workflows.iter();
        let others =
            stored.filter(|(id, _)| proposed.is_none_or(|(proposed_id, _)| proposed_id != *id));
        let part = |key: &ObjectKey| {
            let proposed = self.connectors.get(key).map(|(_, part)| part);
            proposed.or_else(|| index.connector(key))
        };
        let mut owners = HashMap::<&WorkflowEndpoint, Vec<(&String, bool)>>::new();
        let mut claims = Vec::new();
        for (id, workflow) in others.chain(proposed) {
            let previous = index.workflows.get(id);
            let previous_endpoints = previous.map_or_else(Vec::new, |stored_workflow| {
                stored_workflow.endpoints(|key| index.connector(key))
            });
            let is_starting = workflow.is_active
                && previous.is_none_or(|stored_workflow| !stored_workflow.is_active);
            let owner = (id, workflow.is_active);
            for (_, endpoint) in index.fallback_endpoints(id) {
                owners.entry(endpoint).or_default().push(owner);
            }
            for (key, endpoint) in workflow.endpoints(part) {
                owners.entry(endpoint).or_default().push(owner);
                let is_new = previous_endpoints
                    .iter()
                    .all(|(_, previous_endpoints)| *previous_endpoints != endpoint);
                if is_new || is_starting {
                    claims.push((id, key, endpoint, is_new));
                }
            }
        }
        let mut conflicts = Vec::new();
        for (id, key, endpoint, is_new) in claims {
            let competitors = owners[endpoint].iter();
            let competitors = competitors
                .filter(|(other_id, is_active)| *other_id != id && (is_new || *is_active));
            let Some((owner, _)) = competitors.min() else {
                continue;
            };
            let conflict = self.conflict(key, endpoint, owner);
            if !conflicts.contains(&conflict) {
                conflicts.push(conflict);
            }
        }
        conflicts
    }

    fn conflict(
        &self,
        key: &ObjectKey,
        endpoint: &WorkflowEndpoint,
        owner: &str,
    ) -> DocumentDiagnostic {
        let config_key = match endpoint {
            WorkflowEndpoint::Path(..) => "path",
            WorkflowEndpoint::Stream(_) => "stream",
            WorkflowEndpoint::Queue(_) => "name",
        };
        let location = self.connectors.get(key);
        DocumentDiagnostic {
            pointer: location.map_or_else(String::new, |(pointer, _)| {
                format!("{pointer}/config/{config_key}")
            }),
            message: format!(
                "the {endpoint} belongs to workflow `{owner}`. Choose another {config_key}, or change or delete that workflow first"
            ),
            warning: false,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn bundle(id: &str, path: &str, is_active: bool) -> Value {
        json!({
            "workflow": {"id": id, "active": is_active, "nodes": [{"type": "source", "ref_id": id}]},
            "sources": [{"id": id, "type": "webhook", "config": {"path": path}}],
        })
    }

    #[test]
    fn legacy_duplicate_claims_allow_edits_but_not_takeover() {
        let mut index = EndpointIndex::default();
        for (id, is_active) in [("a", false), ("b", true)] {
            let stored = bundle(id, "orders", is_active);
            let documents = [
                (ObjectKind::Workflow, &stored["workflow"]),
                (ObjectKind::Source, &stored["sources"][0]),
            ];
            for (kind, document) in documents {
                index.insert(&ObjectKey::new(kind, id), document.as_object().unwrap());
            }
        }
        let conflicts = |bundle: Value| ProposedChange::from_bundle(&bundle).conflicts(&index);
        assert_eq!(conflicts(bundle("a", "orders", false)), []);
        assert_eq!(conflicts(bundle("b", "orders", true)), []);
        assert_eq!(conflicts(bundle("a", "clicks", true)), []);
        assert!(
            conflicts(bundle("a", "orders", true))[0]
                .message
                .contains("`b`")
        );
    }
}
