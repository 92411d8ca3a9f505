//! Go Hermod features that have no equivalent, and suggested alternatives.

use serde_json::json;

use super::settings::LegacyConfig;

/// Maximum time for which a stateful operator retains state.
pub(super) const STATE_TTL_MAX: &str = "366d";

pub(super) const COUNTERS_RESET_REMARK: &str = "counts from Go Hermod are not imported: they restart from zero, and a group expires a year \
 after its last message";

/// Transformations with no equivalent, each with an alternative.
const TRANSFORMATIONS: &[(&str, &str)] = &[
    (
        "ai_enrichment",
        "Hermod does not call AI models. Send messages to your own service with an `http` sink, \
         or fetch its response with a `lookup` step",
    ),
    (
        "ai_mapper",
        "Hermod does not call AI models. Map the fields explicitly with a program in a `mapping` step",
    ),
    (
        "execute_sql",
        "steps cannot have side effects. Write to the database with a sink, or read from it \
         with a `lookup` step",
    ),
    (
        "fuzzy_lookup",
        "fuzzy matching is not supported. Normalize the values with a `mapping` step, then \
         match them with a `lookup` step",
    ),
    (
        "join",
        "messages cannot store values for later messages. Use a `join` step to combine messages \
         from two branches, or a `lookup` step to enrich them from a database",
    ),
    (
        "scd",
        "row history is a sink feature. Send the messages to a `postgres`, `mysql` or `sqlite` \
         sink for that table, with `history: {}` in its `config`",
    ),
    (
        "stat_validator",
        "values cannot be compared with earlier messages. Check the field against fixed bounds \
         with a `filter` or `validate` step",
    ),
    (
        "term_extraction",
        "term extraction is not supported. Use `parse_regex` in a `mapping` step to extract \
         text that matches a pattern",
    ),
    (
        "wasm",
        "step plugins are not supported. Rewrite the plugin as a program in a `mapping` step",
    ),
];

/// Explains why a transformation cannot be imported.
pub(super) fn transformation(kind: &str) -> String {
    match TRANSFORMATIONS.iter().find(|(name, _)| *name == kind) {
        Some((_, hint)) => format!("`{kind}` has no equivalent: {hint}"),
        None => format!(
            "unknown transformation `{kind}`, which Go Hermod treats as a no-op. Remove it or \
             replace it with the intended step"
        ),
    }
}

/// Explains why a step cannot be imported.
pub(super) fn node(kind: &str) -> String {
    format!("unknown step type `{kind}`. Remove it or replace it with the intended step")
}

/// Suggests a replacement for a windowed aggregate that writes its running result into every
/// message.
pub(super) fn windowed_aggregate(
    settings: LegacyConfig<'_>,
    function: &str,
    to: &str,
    by: &[String],
) -> String {
    let field = settings.path("field");
    let mut measure = json!({"function": function, "to": to});
    if function != "count" {
        measure["field"] = field.into();
    }
    let mut config = json!({"compute": [measure]});
    if !by.is_empty() {
        config["by"] = by.into();
    }
    let size = settings
        .duration("window")
        .unwrap_or_else(|| "1h".to_owned());
    let is_session = settings.text("windowType") == "session";
    config[if is_session { "gap" } else { "size" }] = size.into();
    if let Some(step) = settings.duration("slide") {
        config["step"] = step.into();
    }
    format!(
        "Go Hermod writes the running aggregate into every message, whereas an `aggregate` step \
         replaces them with one message per window. If that is acceptable, use `{config}`"
    )
}
