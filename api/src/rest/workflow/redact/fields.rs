//! The fields that Viewers get of the responses that could hold message data (I10).
//!
//! A field that is not listed here is removed. List a new one only if it can never quote a message,
//! a key or another system's error, or if [`Redact::summarize`](super::Redact::summarize) replaces it.

use serde_json::Value;

/// For each object of a response, its path without array indexes, and its visible fields.
pub(crate) struct ViewerFields(&'static [(&'static str, &'static str)]);

impl ViewerFields {
    /// Removes the unlisted fields from the value at `path`, and returns whether it had any.
    pub(super) fn remove_others(&self, path: &str, value: &mut Value) -> bool {
        let mut has_removed = false;
        match value {
            Value::Array(items) => {
                for item in items {
                    has_removed |= self.remove_others(path, item);
                }
            }
            Value::Object(fields) => fields.retain(|name, field| {
                let is_listed = self.lists(path, name);
                has_removed |= !is_listed || self.remove_others(&format!("{path}/{name}"), field);
                is_listed
            }),
            _ => {}
        }
        has_removed
    }

    fn lists(&self, path: &str, name: &str) -> bool {
        self.0
            .iter()
            .any(|(object, names)| *object == path && names.split(' ').any(|listed| listed == name))
    }
}

pub(super) const WORKFLOW_STATUS: ViewerFields = ViewerFields(&[
    (
        "",
        "workflow state reason node epoch version since_ms buffered next dead_letters source \
         sinks nodes edges at_ms",
    ),
    (
        "/source",
        "id type newest_ms blocked blocked_since_ms blocked_latest_ms failures report \
         error_kind cause workflow_cause idempotency_window_seconds tables orphaned lag old_steps \
         old_steps_locked pending_version gap_in remedies",
    ),
    ("/source/pending_version", "version reason"),
    ("/source/lag", "age_ms behind bottleneck catch_up_ms"),
    ("/source/lag/bottleneck", "kind id"),
    ("/source/tables", "count diverged diverged_names"),
    ("/source/report", "phase warning gauges snapshot"),
    ("/source/report/gauges", "name value"),
    (
        "/source/report/snapshot",
        "tables_done tables rows_done rows began_ms",
    ),
    (
        "/sinks",
        "id type backlog oldest_ms next blocked blocked_since_ms blocked_latest_ms failures \
         lagging delivered delivered_since_ms breaker batch_messages requests_max blocking_seq \
         bottleneck parked paused held operator error_kind cause lag_ms catch_up_ms queue \
         target_loss remedies",
    ),
    (
        "/sinks/target_loss",
        "state since_ms messages oldest_ms obstacle",
    ),
    ("/sinks/queue", "waiting in_flight dropped dropped_ms"),
    ("/sinks/operator", "watermark_ms late_events state_bytes"),
    ("/nodes", "id processed errors last_error"),
    ("/nodes/last_error", "message at_ms"),
    ("/edges", "id passed"),
]);

pub(super) const TABLES: ViewerFields = ViewerFields(&[
    ("", "data total diverged live progress"),
    (
        "/data",
        "name phase rows_copied rows_estimated percent time_left_ms paused not_captured changes \
         lag_ms dead_letters values_replaced last_schema_change last_verification divergences",
    ),
    ("/data/last_schema_change", "at_ms detail columns"),
    (
        "/data/last_verification",
        "sink outcome started_ms finished_ms rows differences",
    ),
    (
        "/data/divergences",
        "cause sink reason since_ms latest_ms repairing remedy",
    ),
    (
        "/progress",
        "tables need_attention copying verified verified_ms rows_copied rows_left lag_ms",
    ),
]);

pub(super) const DEAD_LETTER: ViewerFields = ViewerFields(&[
    (
        "",
        "node seq message_id reason kind origin sinks attempts at_ms state replay_of",
    ),
    ("/origin", "at id"),
    ("/replay_of", "node seq attempts first_ms"),
]);

pub(super) const DEAD_LETTER_GROUPS: ViewerFields = ViewerFields(&[
    ("", "groups total nodes complete"),
    (
        "/groups",
        "workflow origin sinks kind reason example count first_ms last_ms again",
    ),
    ("/groups/origin", "at id"),
    ("/nodes", "node answered"),
]);

pub(super) const JOB: ViewerFields = ViewerFields(&[
    (
        "",
        "id workflow action which rate_per_second dry_run state matched changed skipped failed \
         sinks nodes by started_ms ended_ms node message",
    ),
    ("/which", "node seqs all sink kind origin reason"),
    ("/sinks", "sink count"),
    ("/nodes", "node answered matched changed end"),
]);

pub(super) const EVENT: ViewerFields = ViewerFields(&[(
    "",
    "at_ms until_ms kind node workflow part text cause columns messages from by version \
         failures waiting workflows",
)]);

pub(super) const ALERT: ViewerFields = ViewerFields(&[(
    "",
    "id kind subject text cause since_ms told_ms silenced_until_ms solved_ms",
)]);

pub(super) const NOTIFICATION: ViewerFields = ViewerFields(&[
    ("", "id at_ms lines left_out deliveries"),
    ("/lines", "what alert text cause path"),
    ("/deliveries", "channel state attempts next_ms error"),
]);

pub(super) const VERIFICATION: ViewerFields = ViewerFields(&[
    (
        "",
        "id workflow state outcome options by node started_ms ended_ms activity message rows \
         differences repaired tables",
    ),
    (
        "/options",
        "tables sinks repair rows_per_second stall_timeout_seconds",
    ),
    (
        "/tables",
        "table source sink target outcome rows rows_estimated changed missing extra repaired \
         in_flight unchecked_columns notes message differences started_ms ended_ms",
    ),
    ("/tables/unchecked_columns", "column reason"),
]);

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn unlisted(fields: &ViewerFields, path: &str, schema: &Value, api: &Value) -> Vec<String> {
        if let Some(reference) = schema["$ref"].as_str() {
            return unlisted(fields, path, api.pointer(&reference[1..]).unwrap(), api);
        }

        let mut found: Vec<_> = ["anyOf", "oneOf", "allOf"]
            .iter()
            .filter_map(|key| schema[key].as_array())
            .flatten()
            .chain(schema.get("items"))
            .flat_map(|inner| unlisted(fields, path, inner, api))
            .collect();
        for (name, inner) in schema["properties"].as_object().into_iter().flatten() {
            let child = format!("{path}/{name}");
            if fields.lists(path, name) {
                found.extend(unlisted(fields, &child, inner, api));
            } else {
                found.push(child);
            }
        }
        found
    }

    /// A hidden field must be optional, or belong to an array that `summarize` empties.
    #[test]
    fn i10_every_field_is_listed_or_hidden_on_purpose() {
        let api = crate::rest::openapi();
        let mut hidden = Vec::new();
        for (name, fields) in [
            ("WorkflowStatus", WORKFLOW_STATUS),
            ("TablePage", TABLES),
            ("DeadLetter", DEAD_LETTER),
            ("LetterGroups", DEAD_LETTER_GROUPS),
            ("Job", JOB),
            ("Event", EVENT),
            ("Alert", ALERT),
            ("Notice", NOTIFICATION),
            ("Verification", VERIFICATION),
        ] {
            let paths = unlisted(&fields, "", &api["components"]["schemas"][name], &api);
            hidden.extend(paths.iter().map(|path| format!("{name}{path}")));
        }

        assert_eq!(
            hidden,
            [
                "WorkflowStatus/source/not_copied",
                "DeadLetter/message",
                "DeadLetter/content",
                "Verification/tables/differences/kind",
                "Verification/tables/differences/key",
                "Verification/tables/differences/columns"
            ]
        );
    }

    #[test]
    fn i10_new_fields_start_hidden_at_every_depth() {
        let mut status = json!({"new": 1, "sinks": [{"id": "a", "new": 1, "paused": {"new": 1}}]});
        assert!(WORKFLOW_STATUS.remove_others("", &mut status));
        assert_eq!(status, json!({"sinks": [{"id": "a", "paused": {}}]}));
    }
}
