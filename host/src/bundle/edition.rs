//! Tells users what moving a workflow file to the latest edition would change.

use hermod_engine::internal::Edition;
use hermod_model::document::BundleRef;
use serde_json::Value;

/// Describes each change. Returns `None` if the bundle has the latest edition.
pub fn describe_changes(bundle: &Value) -> Option<Vec<String>> {
    let edition = Edition::of(bundle)
        .ok()
        .filter(|edition| *edition < Edition::LATEST)?;

    let connectors = hermod_connectors_kit::registry::installed();
    let mut lines = Vec::new();
    let bundle = BundleRef::from(bundle);
    for (list, role) in [(bundle.sources(), "source"), (bundle.sinks(), "sink")] {
        for connector in list {
            let id = connector.id().or(connector.name()).unwrap_or_default();
            let kind = connector.kind();
            let schema = match role {
                "source" => connectors
                    .sources()
                    .iter()
                    .find(|entry| entry.spec.kind == kind)
                    .map(hermod_sdk::SourceEntry::schema),
                _ => connectors
                    .sinks()
                    .iter()
                    .find(|entry| entry.spec.kind == kind)
                    .map(hermod_sdk::SinkEntry::schema),
            };

            for change in edition.changes_to_latest(connector.config(), &schema.unwrap_or_default())
            {
                let condition = if change.is_creation_default {
                    ", which is no change unless the workflow first ran before version 0.3.0"
                } else {
                    ""
                };
                lines.push(format!("{role} `{id}`: {change}{condition}"));
            }
            if role == "sink" {
                let changes = edition.delivery_changes(bundle.workflow(), connector);
                lines.extend(
                    changes
                        .iter()
                        .map(|change| format!("sink `{id}`: {change}")),
                );
            }
        }
    }
    Some(lines)
}

/// Returns the lines to print for the result of [`describe_changes`].
pub fn notes(changes: Option<Vec<String>>) -> Vec<String> {
    match changes {
        Some(changes) if changes.is_empty() => {
            vec![format!(
                "`edition: {}` would change no default",
                Edition::LATEST
            )]
        }
        changes => changes.unwrap_or_default(),
    }
}
