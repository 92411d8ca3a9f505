//! The short form of a linear workflow: a source, optional steps, and sinks.
//!
//! ```yaml
//! source: { type: file, local_path: orders.csv }
//! steps:
//!   - filter: total > 100
//! sink: stdout
//! ```
//!
//! It is expanded into the long form, `{workflow, sources, sinks}`, before it is validated or
//! stored. Positions, cursors and operator state are stored under the IDs that the expansion
//! derives, so the rules for those IDs must never change, and never depend on an entry's position.

mod connection;
mod connector;
mod entry;
mod expand;
mod keys;
mod pointer_map;
mod shorten;
mod step;

use hermod_model::document::{BundleRef, ConnectorRef};
use serde_json::Value;

pub use expand::{ExpandedWorkflow, expand_despite_errors, expand_short_form};
pub(super) use keys::misspelled_setting;
pub use pointer_map::PointerMap;
pub use shorten::{NotLinear, to_short_form};
pub(super) use step::main_option;

/// Keys that identify another kind of document: a graph, a single source or sink, or a backup or
/// API response of Go Hermod.
const FOREIGN_KEYS: [&str; 5] = ["nodes", "edges", "config", "workflows", "data"];

/// Returns whether a document is meant as a workflow in the short form, even if it has errors.
pub fn is_short_form(document: &Value) -> bool {
    let bundle = BundleRef::from(document);
    let has = |key: &str| {
        document.get(key).is_some()
            || bundle
                .workflow()
                .members()
                .is_some_and(|workflow| workflow.contains_key(key))
    };
    if FOREIGN_KEYS.into_iter().any(has) {
        return false;
    }
    if ["source", "steps", "sink"].into_iter().any(has)
        || keys::SECTION_SYNONYMS.iter().any(|(key, _)| has(key))
    {
        return true;
    }

    // `hermod apply` also takes files that only define sources and sinks, each with an ID.
    let has_identity = document.get("id").is_some() || document.get("name").is_some();
    let mut sections = bundle
        .sources_section()
        .into_iter()
        .chain(bundle.sinks_section());
    has("sources") && has("sinks") && (has_identity || sections.any(omits_ids))
}

/// Expands only a document's connections, for a file that has no workflow.
pub fn expand_connections(document: &mut Value) -> PointerMap {
    let mut origins = PointerMap::default();
    connection::expand(document, &mut origins);
    origins
}

fn omits_ids(connectors: &Value) -> bool {
    match connectors {
        Value::Array(entries) => entries
            .iter()
            .any(|entry| ConnectorRef::from(entry).id_value().is_none()),
        other => other.is_object(),
    }
}
