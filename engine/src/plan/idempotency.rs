//! How long, and for how many requests, a workflow recognizes repeated push requests.

use serde_json::Value;

use super::{WorkflowPlan, extra_settings::IDEMPOTENCY};

/// A workflow's settings for idempotent ingestion.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct IdempotencyPlan {
    /// How long a key is kept, in milliseconds.
    pub(crate) window_ms: u64,
    /// Number of keys beyond which the oldest are evicted.
    pub(crate) max_keys: u64,
    /// Path of the body field that holds the key.
    pub(crate) id_field: Option<String>,
}

impl WorkflowPlan {
    /// Returns the settings for idempotent ingestion, unless it is disabled.
    pub(crate) fn idempotency(&self) -> Option<IdempotencyPlan> {
        let settings = self.workflow_setting(IDEMPOTENCY).unwrap_or(&Value::Null);
        (settings["enabled"] != false).then(|| IdempotencyPlan {
            window_ms: settings["window_ms"].as_u64().unwrap_or(86_400_000),
            max_keys: settings["max_keys"].as_u64().unwrap_or(10_000_000),
            id_field: settings["id_field"].as_str().map(str::to_owned),
        })
    }
}
