//! Where each key of the short form belongs in the long form.

use hermod_sdk::internal::OptionSchema;
use hermod_sdk::nearest;

/// Top-level keys that describe the pipeline.
pub(super) const SECTIONS: [&str; 5] = ["source", "sources", "steps", "sink", "sinks"];

/// What other products call the sections.
pub(super) const SECTION_SYNONYMS: &[(&str, &str)] = &[
    ("from", "source"),
    ("input", "source"),
    ("inputs", "sources"),
    ("filters", "steps"),
    ("pipeline", "steps"),
    ("processors", "steps"),
    ("transform", "steps"),
    ("transformations", "steps"),
    ("transforms", "steps"),
    ("destination", "sink"),
    ("output", "sink"),
    ("outputs", "sinks"),
    ("target", "sink"),
    ("to", "sink"),
];

/// Top-level keys that stay at the top level. All others are workflow options.
pub(super) const BUNDLE: &[&str] = &["edition", "schemas", "connections"];

/// Overrides the ID of a source's step in the graph, to which operator state can refer.
pub(super) const STEP_ID: &str = "step_id";

/// Names a saved source or sink, which the workflow uses but does not define.
pub(super) const REFERENCE: &str = "ref";

/// Lists the steps that only one sink's messages pass through.
pub(super) const SINK_STEPS: &str = "steps";

/// Keys of a source or sink that go next to `config`. All others are connector options.
pub(super) const CONNECTOR: &[&str] = &[
    "id",
    "type",
    "config",
    "name",
    "description",
    "tags",
    "worker_id",
    "shared_definition",
    "connection",
    STEP_ID,
    SINK_STEPS,
    "decode",
    "on_oversized",
    "encode",
    "batch",
    "retry",
    "on_outage",
    "on_slow_sink",
    "ordered",
    "lanes",
    "dead_letter_after",
    "rate_limit",
    "on_table_event",
    "on_target_loss",
    "heal_within",
];

/// Keys that can accompany a step that is written as `TYPE: OPTIONS`.
pub(super) const STEP: &[&str] = &["id", "label", "description", "on_error", "on_row_exit"];

/// Returns whether a key goes next to `config`.
pub(super) fn is_connector_setting(key: &str) -> bool {
    CONNECTOR.contains(&key)
}

/// Returns the setting that a key among a connector's options is a misspelling of.
pub(in crate::validation) fn misspelled_setting<'a>(
    key: &str,
    schema: &'a serde_json::Value,
) -> Option<&'a str> {
    let schema = OptionSchema::from(schema);
    let options = schema
        .property_schemas()
        .filter(|_| schema.other_properties() == Some(&false.into()))?;
    let candidates = options
        .keys()
        .map(String::as_str)
        .chain(CONNECTOR.iter().copied());
    nearest(key, candidates).filter(|name| *name != key && !options.contains_key(*name))
}

/// Returns whether a connector has an option of its own that is named `id`.
pub(super) fn has_id_option(role: &str, kind: &str) -> bool {
    matches!(
        (role, kind),
        ("source", "http") | ("sink", "elasticsearch" | "mongodb")
    )
}

/// Returns the section that an unknown top-level key probably means.
pub(super) fn intended_section(key: &str) -> Option<&'static str> {
    SECTION_SYNONYMS
        .iter()
        .find(|(synonym, _)| *synonym == key)
        .map(|(_, section)| *section)
        .or_else(|| nearest(key, SECTIONS))
}
