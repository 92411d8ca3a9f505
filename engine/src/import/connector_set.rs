//! The sources and sinks that accompany a workflow.

use std::collections::BTreeMap;

use hermod_model::document::ConnectorRef;
use serde_json::{Map, Value, json};

use super::{connector, context::LookupSources, input::LegacyWorkflow, remarks::ImportRemarks};

/// Converted sources and sinks by ID, each with a JSON pointer to the original.
pub(super) struct ImportedConnectors {
    pub(super) sources: BTreeMap<String, (Value, String)>,
    pub(super) sinks: BTreeMap<String, (Value, String)>,
    pub(super) lookups: LookupSources,
}

impl ImportedConnectors {
    pub(super) fn new(legacy: &LegacyWorkflow<'_>, remarks: &mut ImportRemarks) -> Self {
        let id = |converted: &Value| {
            ConnectorRef::from(converted)
                .id()
                .unwrap_or_default()
                .to_owned()
        };
        // Skip sources that no step references: a backup contains the sources of all workflows.
        let workflow_json = Value::Object(legacy.workflow.clone()).to_string();
        let is_referenced = |item: &Value| {
            ["id", "name"].iter().any(|key| {
                item[key]
                    .as_str()
                    .is_some_and(|id| !id.is_empty() && workflow_json.contains(id))
            })
        };
        let mut lookups = LookupSources::default();
        for (source, _) in &legacy.sources {
            let stated = ConnectorRef::from(*source);
            let id_or_name = stated.id().or(stated.name());
            lookups.originals.insert(
                connector::id(id_or_name.unwrap_or_default()),
                (*source).clone(),
            );
        }
        let sources = legacy
            .sources
            .iter()
            .filter(|(item, _)| is_referenced(item))
            .map(|(source, pointer)| {
                let converted = connector::source(source, pointer, remarks);
                (id(&converted), (converted, pointer.clone()))
            });
        let sources = sources.collect();
        let sinks = legacy.sinks.iter().map(|(sink, pointer)| {
            let converted = connector::sink(sink, pointer, remarks);
            (id(&converted), (converted, pointer.clone()))
        });
        Self {
            sources,
            sinks: sinks.collect(),
            lookups,
        }
    }

    /// Adds a source or sink that is configured inline in its step, as in templates.
    pub(super) fn add_inline(
        &mut self,
        kind: &str,
        ref_id: &str,
        config: &Map<String, Value>,
        pointer: &str,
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
                "the file does not contain {kind} `{id}`. Export the workflow with its \
                 connectors (`GET /api/workflows/ID/export`), or add it under `{kind}s`"
            );
            return remarks.left_out(pointer, message);
        };
        let rest = config.iter().filter(|(key, _)| {
            !matches!(key.as_str(), "type" | "ref_id" | "label" | "description")
        });
        let rest: Map<_, _> = rest
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect();
        let document = json!({"id": id, "type": connector_type, "config": rest});
        let convert = if kind == "source" {
            connector::source
        } else {
            connector::sink
        };
        let converted = convert(&document, pointer, remarks);
        connectors.insert(id, (converted, pointer.to_owned()));
    }
}
