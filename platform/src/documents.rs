//! Workflow, source and sink documents: the connector catalog, validation, compatibility levels,
//! the endpoints that documents claim, connection tests and dry runs.

pub(crate) mod alert_rules;
pub(crate) mod catalog;
pub(crate) mod compatibility;
pub(crate) mod paths;
pub(crate) mod probe;
pub(crate) mod running_version;
pub(crate) mod saved_workflows;
pub(crate) mod trace;
