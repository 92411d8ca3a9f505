//! Finds the endpoints that a change would take from another workflow.

use std::collections::HashMap;

use hermod_api::platform::ProblemAt;
use hermod_storage::{Key, Kind};
use serde_json::Value;

use super::index::{Endpoint, EndpointIndex, IndexedPart, IndexedWorkflow};

/// The documents that are about to be saved.
pub(super) struct Proposal {
    workflow: Option<(String, IndexedWorkflow)>,
    /// Each with its JSON pointer in the bundle.
    parts: HashMap<Key, (String, IndexedPart)>,
}

impl Proposal {
    pub(super) fn of(bundle: &Value) -> Self {
        let id = |document: &Value| document["id"].as_str().unwrap_or_default().to_owned();
        let mut parts = HashMap::new();
        for (list, kind) in [("sources", Kind::Source), ("sinks", Kind::Sink)] {
            for (index, part) in bundle[list].as_array().into_iter().flatten().enumerate() {
                if let Some(document) = part.as_object() {
                    let entry = (format!("/{list}/{index}"), IndexedPart::of(kind, document));
                    parts.insert(Key::new(kind, id(part)), entry);
                }
            }
        }
        let workflow = bundle["workflow"].as_object();
        let workflow = workflow.map(|doc| (id(&bundle["workflow"]), IndexedWorkflow::of(doc)));
        Self { workflow, parts }
    }

    /// Returns `false` where the bundle alone shows that it claims nothing.
    pub(super) fn may_have_endpoints(&self) -> bool {
        let mut parts = self.parts.values().map(|(_, part)| part);
        let mut named = self.workflow.iter().flat_map(|(_, one)| &one.keys);
        parts.any(|part| part.endpoint.is_some() || !part.members.is_empty())
            || named.any(|key| !self.parts.contains_key(key))
    }

    /// Lists the new claims on endpoints that another workflow holds, running or not.
    ///
    /// Two claims that an earlier release has stored do not prevent edits, but only one of their workflows can be started.
    pub(super) fn conflicts(&self, index: &EndpointIndex) -> Vec<ProblemAt> {
        let proposed = self.workflow.as_ref().map(|(id, workflow)| (id, workflow));
        let stored = index.workflows.iter();
        let others = stored.filter(|(id, _)| proposed.is_none_or(|(own, _)| own != *id));
        let part = |key: &Key| {
            let proposed = self.parts.get(key).map(|(_, part)| part);
            proposed.or_else(|| index.part(key))
        };
        let mut holders = HashMap::<&Endpoint, Vec<(&String, bool)>>::new();
        let mut claims = Vec::new();
        for (id, workflow) in others.chain(proposed) {
            let before = index.workflows.get(id);
            let held = before.map_or_else(Vec::new, |one| one.endpoints(|key| index.part(key)));
            let is_starting = workflow.is_active && before.is_none_or(|one| !one.is_active);
            for (key, endpoint) in workflow.endpoints(part) {
                let holder = (id, workflow.is_active);
                holders.entry(endpoint).or_default().push(holder);
                let is_new = held.iter().all(|(_, held)| *held != endpoint);
                if is_new || is_starting {
                    claims.push((id, key, endpoint, is_new));
                }
            }
        }
        let mut conflicts = Vec::new();
        for (id, key, endpoint, is_new) in claims {
            let rivals = holders[endpoint].iter();
            let rivals = rivals.filter(|(other, is_active)| *other != id && (is_new || *is_active));
            let Some((holder, _)) = rivals.min() else {
                continue;
            };
            let conflict = self.conflict(key, endpoint, holder);
            if !conflicts.contains(&conflict) {
                conflicts.push(conflict);
            }
        }
        conflicts
    }

    fn conflict(&self, key: &Key, endpoint: &Endpoint, holder: &str) -> ProblemAt {
        let name = match endpoint {
            Endpoint::Path(..) => "path",
            Endpoint::Stream(_) => "stream",
        };
        let location = self.parts.get(key);
        ProblemAt {
            pointer: location.map_or_else(String::new, |(at, _)| format!("{at}/config/{name}")),
            message: format!(
                "the {endpoint} belongs to workflow `{holder}`; choose another {name}, or change or delete that workflow first"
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
    fn two_claims_of_an_earlier_release_allow_edits_but_no_takeover() {
        let mut index = EndpointIndex::default();
        for (id, is_active) in [("a", false), ("b", true)] {
            let stored = bundle(id, "orders", is_active);
            let documents = [
                (Kind::Workflow, &stored["workflow"]),
                (Kind::Source, &stored["sources"][0]),
            ];
            for (kind, document) in documents {
                index.insert(&Key::new(kind, id), document.as_object().unwrap());
            }
        }
        let conflicts = |bundle: Value| Proposal::of(&bundle).conflicts(&index);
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
