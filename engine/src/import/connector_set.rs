//! The sources and sinks that accompany a workflow.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use super::{connector, context::LookupSources, input::LegacyWorkflow, remarks::ImportRemarks};

/// Converted sources and sinks by ID, each with a JSON pointer to the original.
pub(super) struct ImportedConnectors {
    pub(super) sources: BTreeMap<String, (Value, String)>,
    pub(super) sinks: BTreeMap<String, (Value, String)>,
    pub(super) lookups: LookupSources,
}

impl ImportedConnectors {
    pub(super) fn new(found: &LegacyWorkflow<'_>, remarks: &mut ImportRemarks) -> Self {
        let id = |converted: &Value| converted["id"].as_str().unwrap_or_default().to_owned();
        // Skip sources that no step references: a backup contains the sources of all workflows.
        let text = Value::Object(found.workflow.clone()).to_string();
        let is_named = |item: &Value| {
            ["id", "name"].iter().any(|key| {
                item[key]
                    .as_str()
                    .is_some_and(|id| !id.is_empty() && text.contains(id))
            })
        };
        let mut requested = LookupSources::default();
        for (source, _) in &found.sources {
            let named = source["id"].as_str().or_else(|| source["name"].as_str());
            requested
                .originals
                .insert(connector::id(named.unwrap_or_default()), (*source).clone());
        }
        let sources =
            found
                .sources
                .iter()
                .filter(|(item, _)| is_named(item))
                .map(|(source, at)| {
                    let converted = connector::source(source, at, remarks);
                    (id(&converted), (converted, at.clone()))
                });
        let sources = sources.collect();
        let sinks = found.sinks.iter().map(|(sink, at)| {
            let converted = connector::sink(sink, at, remarks);
            (id(&converted), (converted, at.clone()))
        });
        Self {
            sources,
            sinks: sinks.collect(),
            lookups: requested,
        }
    }

    /// Adds a source or sink that is configured inline in its step, as in templates.
    pub(super) fn add_inline(
        &mut self,
        kind: &str,
        ref_id: &str,
        config: &Map<String, Value>,
        at: &str,
        remarks: &mut ImportRemarks,
    ) {
        let connectors = if kind == "source" {
            &mut self.sources
        } else {
            &mut self.sinks
        };
        let id = connector::id(ref_id);
        if connectors.contains_key(&id) {
            return;
        }
        let Some(connector_type) = config.get("type").and_then(Value::as_str) else {
            let message = format!(
                "the file does not contain {kind} `{id}`; export the workflow with its \
                 connectors (`GET /api/workflows/ID/export`), or add it under `{kind}s`"
            );
            return remarks.left_out(at, message);
        };
        let rest = config.iter().filter(|(key, _)| {
            !matches!(key.as_str(), "type" | "ref_id" | "label" | "description")
        });
        let rest: Map<_, _> = rest
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect();
        let document = json!({"id": id, "type": connector_type, "config": rest});
        let read = if kind == "source" {
            connector::source
        } else {
            connector::sink
        };
        let converted = read(&document, at, remarks);
        connectors.insert(id, (converted, at.to_owned()));
    }
}
