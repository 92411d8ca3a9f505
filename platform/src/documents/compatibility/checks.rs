//! Checks documents against the features that members at older compatibility levels support.

mod connectors;
mod formats;
#[cfg(test)]
mod tests;
mod workflow;

use hermod_api::platform::{ConnectorDirection, DocumentDiagnostic};
use hermod_storage::internal::connection_key;
use serde_json::Value;

use super::{
    CLUSTER_BUFFER, CONNECTORS, ClusterCompatibility, EDITIONS, FILE_BUFFER_ALIAS,
    INTEGRITY_ALERTS, MANAGED_SERVICES, NAMED_CONNECTIONS, OIDC_EMAIL_RULES, OutdatedMember,
    RETENTION, SCHEMAS, SIZE_SETTINGS, SLOW_DISKS, STEP_SETTINGS, STEPS, STORE_ALERTS,
};
use connectors::{
    config_unsupported_at_level_6, config_unsupported_at_level_7, config_unsupported_at_level_8,
    syntax_unsupported_at_level_8, unsupported_at_level_1, unsupported_format_keys,
};
use workflow::{
    check_conditions, steps_unsupported_at_level_7, unsupported_at_level_3, unsupported_at_level_8,
    workflow_unsupported_at_level_6,
};

/// JSON pointer to a bundle's buffer type.
const BUFFER_TYPE: &str = "/workflow/buffer/type";

/// JSON pointer to a file buffer's failover mode.
const BUFFER_FAILOVER: &str = "/workflow/buffer/failover";

/// Workflow keys that configure its schema.
const SCHEMA_KEYS: &[&str] = &["schema", "schema_type", "schema_message", "schema_drift"];

/// Top-level sink keys for rate limiting and parallelism, which level 3 does not support.
const NEW_SINK_KEYS: &[&str] = &["rate_limit", "lanes"];

impl ClusterCompatibility {
    /// Returns the parts of a source or sink that an older member would reject.
    pub(crate) fn check_connection(
        &self,
        direction: ConnectorDirection,
        document: &Value,
    ) -> Vec<DocumentDiagnostic> {
        let mut problems = self.check_key(SIZE_SETTINGS, document, "/config/max_files");
        problems.extend(self.check_key(SIZE_SETTINGS, document, "/config/jobs"));
        if let Some(member) = self.member_below(super::QUEUES)
            && document["type"] == "queue"
        {
            problems.push(problem(&member, "/type", "queue"));
        }
        if document["type"] == "http" {
            problems.extend(self.check_key(SIZE_SETTINGS, document, "/config/merge_tables"));
        }

        let member = self.member_below(STEPS);
        if let Some(member) = member.filter(|_| direction == ConnectorDirection::Sink) {
            let used = NEW_SINK_KEYS.iter();
            let used =
                used.filter(|name| document.get(**name).is_some_and(|value| !value.is_null()));
            problems.extend(used.map(|name| problem(&member, &format!("/{name}"), name)));
        }
        if let Some(member) = self.member_below(EDITIONS)
            && document.get("dead_letter_after").is_some()
        {
            problems.push(problem(&member, "/dead_letter_after", "dead_letter_after"));
        }
        if let Some(member) = self.member_below(EDITIONS) {
            problems.extend(syntax_unsupported_at_level_8(&member, direction, document));
        }
        if let Some(member) = self.member_below(NAMED_CONNECTIONS)
            && document.get("connection").is_some()
        {
            problems.push(problem(&member, "/connection", "connection"));
        }
        if let Some(member) = self.member_below(RETENTION)
            && document.get("tags").is_some_and(|tags| !tags.is_null())
        {
            problems.push(problem(&member, "/tags", "tags"));
        }
        if let Some(member) = self.member_below(MANAGED_SERVICES) {
            problems.extend(unsupported_format_keys(&member, document));
        }
        if let Some(member) = self.member_below(formats::LEVEL) {
            problems.extend(formats::in_connector(&member, document));
        }
        if let Some(member) = self.member_below(CONNECTORS) {
            problems.extend(unsupported_at_level_1(&member, direction, document));
        } else if let Some(member) = self.member_below(CLUSTER_BUFFER) {
            problems.extend(config_unsupported_at_level_6(&member, direction, document));
        } else if let Some(member) = self.member_below(MANAGED_SERVICES) {
            problems.extend(config_unsupported_at_level_7(&member, direction, document));
        } else if let Some(member) = self.member_below(EDITIONS) {
            problems.extend(config_unsupported_at_level_8(&member, direction, document));
        }
        problems
    }

    /// Returns the parts of a bundle that an older member would reject.
    pub(crate) fn check_bundle(&self, bundle: &Value) -> Vec<DocumentDiagnostic> {
        let mut found = self.check_key(SIZE_SETTINGS, bundle, "/workflow/max_tables");
        if let Some(member) = self.member_below(EDITIONS) {
            found.extend(unsupported_at_level_8(&member, &bundle["workflow"]));
        }
        if let Some(member) = self.member_below(SCHEMAS) {
            let workflow = bundle.get("workflow");
            let used = SCHEMA_KEYS.iter().filter(|name| {
                let value = workflow.and_then(|workflow| workflow.get(**name));
                value.is_some_and(|value| !value.is_null() && value != "")
            });
            found.extend(used.map(|name| problem(&member, &format!("/workflow/{name}"), name)));
        }
        if let Some((member, workflow)) = self.member_below(STEPS).zip(bundle.get("workflow")) {
            found.extend(unsupported_at_level_3(&member, workflow));
        }
        if let Some((member, workflow)) = self.member_below(RETENTION).zip(bundle.get("workflow")) {
            let used = ["keep", "notes"].into_iter();
            let used = used.filter(|name| workflow.get(name).is_some_and(|value| !value.is_null()));
            found.extend(used.map(|name| problem(&member, &format!("/workflow/{name}"), name)));
        }
        if let Some(member) = self.member_below(CLUSTER_BUFFER) {
            found.extend(workflow_unsupported_at_level_6(
                &member,
                &bundle["workflow"],
            ));
        }
        if let Some(member) = self.member_below(STEP_SETTINGS) {
            found.extend(steps_unsupported_at_level_7(&member, &bundle["workflow"]));
        }
        let buffer = bundle.pointer(BUFFER_TYPE).and_then(Value::as_str);
        for (name, level) in [
            ("file_buffer", FILE_BUFFER_ALIAS),
            ("cluster", CLUSTER_BUFFER),
        ] {
            let used = buffer.filter(|kind| kind.trim().eq_ignore_ascii_case(name));
            if let Some((member, used)) = self.member_below(level).zip(used) {
                found.push(problem(&member, BUFFER_TYPE, used));
            }
        }
        if let Some(member) = self.member_below(CLUSTER_BUFFER)
            && bundle.pointer(BUFFER_FAILOVER).is_some()
        {
            found.push(problem(&member, BUFFER_FAILOVER, "failover"));
        }
        for (side, direction) in [
            ("sources", ConnectorDirection::Source),
            ("sinks", ConnectorDirection::Sink),
        ] {
            let parts = bundle.get(side).and_then(Value::as_array);
            for (index, part) in parts.into_iter().flatten().enumerate() {
                let problems = self.check_connection(direction, part).into_iter();
                found.extend(problems.map(|problem| DocumentDiagnostic {
                    pointer: format!("/{side}/{index}{}", problem.pointer),
                    ..problem
                }));
            }
        }
        if let Some(member) = self.member_below(formats::LEVEL) {
            found.extend(formats::in_workflow(&member, &bundle["workflow"]));
        }
        let member = self.member_below(CONNECTORS);
        if let Some((member, nodes)) = member.zip(bundle.pointer("/workflow/nodes")) {
            check_conditions(&member, "/workflow/nodes", nodes, &mut found);
        }
        found
    }

    /// Reports a key of a document, if a member is below the level that added it.
    fn check_key(&self, level: u32, document: &Value, pointer: &str) -> Vec<DocumentDiagnostic> {
        let name = pointer.rsplit('/').next().unwrap_or_default();
        let member = document
            .pointer(pointer)
            .and_then(|_| self.member_below(level));
        member
            .iter()
            .map(|member| problem(member, pointer, name))
            .collect()
    }

    /// Returns an error message if a member does not support schemas.
    pub(crate) fn check_schemas(&self) -> Option<String> {
        let member = self.member_below(SCHEMAS)?;
        Some(problem(&member, "", "schemas").message)
    }

    /// Returns an error message if a member would reject a setting's value.
    pub(crate) fn check_setting(&self, name: &str, value: &Value) -> Option<String> {
        if name.starts_with(&*connection_key("").id) {
            let member = self.member_below(NAMED_CONNECTIONS)?;
            return Some(problem(&member, "", "connections").message);
        }
        if name == hermod_alerts::RULES_SETTING {
            let levels = [
                ("buffer_unavailable", CLUSTER_BUFFER),
                ("buffer_under_replicated", CLUSTER_BUFFER),
                ("orphaned_backlog", CLUSTER_BUFFER),
                ("table_diverged", CLUSTER_BUFFER),
                ("clock_skew", INTEGRITY_ALERTS),
                ("replica_conflict", INTEGRITY_ALERTS),
                ("slow_disk", SLOW_DISKS),
                ("audit_log", STORE_ALERTS),
                ("store_clock", STORE_ALERTS),
            ];
            return levels
                .into_iter()
                .filter(|(rule, _)| value.get(rule).is_some())
                .find_map(|(rule, level)| {
                    Some(problem(&self.member_below(level)?, "", rule).message)
                });
        }
        let member = self
            .member_below(OIDC_EMAIL_RULES)
            .filter(|_| name == "oidc")?;
        let mut keys = ["allowed_domains", "ignore_unverified_email"].into_iter();
        let key = keys.find(|key| value.get(key).is_some())?;
        Some(problem(&member, "", key).message)
    }
}

fn problem(member: &OutdatedMember, pointer: &str, feature: &str) -> DocumentDiagnostic {
    let name = &member.name;
    let message = match &member.version {
        Some(version) => {
            format!(
                "member `{name}` (version {version}) does not support `{feature}`; upgrade it first"
            )
        }
        None => format!(
            "member `{name}` has not reported whether it supports `{feature}`; start it, \
             upgrade it, or remove it from the cluster"
        ),
    };
    DocumentDiagnostic {
        pointer: pointer.to_owned(),
        message,
        warning: false,
    }
}
