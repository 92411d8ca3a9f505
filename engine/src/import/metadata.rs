//! Converts the workflow-level settings of a Go Hermod workflow.

use serde_json::{Map, Value};

use super::{
    connector, input::LegacyWorkflow, remarks::ImportRemarks, settings::LegacyConfig, time,
};

/// Keys that users organize workflows by.
const GROUPING_KEYS: [&str; 2] = ["vhost", "workspace_id"];

/// Keys that are copied as is, because they are unchanged or do not exist in Go Hermod.
const UNCHANGED_KEYS: [&str; 15] = [
    "acknowledge",
    "buffer",
    "description",
    "lanes",
    "max_retries",
    "require",
    "schema",
    "schema_drift",
    "schema_message",
    "schema_type",
    "shard_key",
    "shard_key_meta",
    "tags",
    "tests",
    "tests_must_pass",
];

/// Returns the document's `workflow` object, without its graph.
pub(super) fn read(legacy: &LegacyWorkflow<'_>, remarks: &mut ImportRemarks) -> Map<String, Value> {
    let settings = LegacyConfig(legacy.workflow);
    let name = settings.text_or("name", legacy.name.unwrap_or("Imported workflow"));
    let id = connector::id(&settings.text_or("id", &name.to_lowercase()));
    let mut workflow = Map::new();
    workflow.insert(
        "id".to_owned(),
        if id.is_empty() {
            "imported".into()
        } else {
            id.into()
        },
    );
    workflow.insert("name".to_owned(), name.into());
    if legacy.workflow.contains_key("active") {
        workflow.insert("active".to_owned(), settings.flag("active").into());
    }
    for key in UNCHANGED_KEYS {
        if let Some(value) = legacy.workflow.get(key).filter(|value| {
            !value.is_null() && **value != "" && **value != 0 && **value != Value::Array(Vec::new())
        }) {
            workflow.insert(key.to_owned(), value.clone());
        }
    }
    if workflow.get("schema").is_none() {
        workflow.shift_remove("schema_type");
    }
    if let Some(interval) = time::duration(&settings.text("retry_interval")) {
        workflow.insert("retry_interval".to_owned(), interval.into());
    }
    let dead_letter_sink = settings.text("dead_letter_sink_id");
    if !dead_letter_sink.is_empty() {
        workflow.insert(
            "dead_letter_sink_id".to_owned(),
            connector::id(&dead_letter_sink).into(),
        );
    }
    if settings.flag("prioritize_dlq") {
        workflow.insert("prioritize_dlq".to_owned(), true.into());
    }
    if settings.flag("dry_run") {
        workflow.insert("active".to_owned(), false.into());
    }
    report_differences(legacy, remarks);
    workflow
}

/// Reports settings that now behave differently or have no effect.
fn report_differences(legacy: &LegacyWorkflow<'_>, remarks: &mut ImportRemarks) {
    let settings = LegacyConfig(legacy.workflow);
    let pointer_to = |key: &str| format!("{}/{key}", legacy.pointer);
    if settings.flag("dry_run") {
        remarks.left_out(&pointer_to("dry_run"), "dry runs are not supported; the workflow is imported as inactive and will write to its \
         sinks once started");
    }
    if settings
        .number("dlq_threshold")
        .is_some_and(|threshold| threshold > 0.0)
    {
        remarks.left_out(
            &pointer_to("dlq_threshold"),
            "`dlq_threshold` is not imported, so dead letters trigger no notification. Set up \
             an alert on `hermod_engine_dead_letters_open`",
        );
    }
    if !settings.text("idle_timeout").is_empty()
        && !settings.text("tier").eq_ignore_ascii_case("hot")
    {
        remarks.differs(
            &pointer_to("idle_timeout"),
            "idle workflows are not stopped",
        );
    }
    if !settings.text("cron").is_empty() {
        remarks.differs(
            &pointer_to("cron"),
            "workflows have no schedule (the setting had no effect in Go Hermod either). Use a \
         `cron` source or set `schedule` on a source",
        );
    }
    if !settings.text("worker_id").is_empty() {
        remarks.differs(
            &pointer_to("worker_id"),
            "worker IDs have changed. Set `worker_id` again if the workflow must run on a specific worker",
        );
    }
    let grouping = GROUPING_KEYS
        .iter()
        .filter(|key| match legacy.workflow.get(**key) {
            Some(Value::String(text)) => !matches!(text.as_str(), "" | "default"),
            Some(Value::Array(items)) => !items.is_empty(),
            _ => false,
        });
    let grouping: Vec<_> = grouping.copied().collect();
    if !grouping.is_empty() {
        remarks.differs(
            &legacy.pointer,
            format!(
                "`{}` is omitted. Use names and tags to organize workflows",
                grouping.join("`, `")
            ),
        );
    }
}
