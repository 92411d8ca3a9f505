//! Checks documents and settings against what the oldest member supports.

#[cfg(test)]
mod tests;

use std::fmt::Display;

use hermod_alerts::AlertKind;
use hermod_api::platform::{ConnectorDirection, DocumentDiagnostic};
use hermod_engine::internal::{Edition, transformation_type};
use hermod_storage::{ObjectKind, internal::connection_key};
use serde::Deserialize as _;
use serde_json::{Map, Value, json};

use super::{
    ClusterCompatibility, FIRST, NAMED_CONNECTIONS, NEWEST, OIDC_EMAIL_RULES, OutdatedMember,
    SCHEMAS, comparison::unsupported_parts,
};

/// The schema's definitions of the documents.
const BUNDLE: &str = "long_form";
const SOURCE: &str = "source_typed";
const SINK: &str = "sink_typed";

/// Returns the lowest level from which all support a stored workflow, source or sink.
pub(crate) fn required_level(kind: ObjectKind, document: &Map<String, Value>) -> u32 {
    let (definition, document) = match kind {
        ObjectKind::Workflow => (BUNDLE, with_step_types(&json!({"workflow": document}))),
        ObjectKind::Source => (SOURCE, json!(document)),
        ObjectKind::Sink => (SINK, json!(document)),
        _ => return FIRST,
    };
    (FIRST..NEWEST)
        .rfind(|level| !unsupported_parts(*level, definition, &document).is_empty())
        .map_or(FIRST, |level| level + 1)
}

impl ClusterCompatibility {
    /// Returns the parts of a source or sink that an older member does not support.
    pub(crate) fn check_connection(
        &self,
        direction: ConnectorDirection,
        document: &Value,
    ) -> Vec<DocumentDiagnostic> {
        let definition = match direction {
            ConnectorDirection::Source => SOURCE,
            ConnectorDirection::Sink => SINK,
        };
        self.member_below(NEWEST)
            .map_or_default(|member| member.check(definition, document))
    }

    /// Returns the parts of a bundle that an older member does not support.
    pub(crate) fn check_bundle(&self, bundle: &Value) -> Vec<DocumentDiagnostic> {
        self.member_below(NEWEST)
            .map_or_default(|member| member.check(BUNDLE, &with_step_types(bundle)))
    }

    /// Returns the latest edition that all members know.
    pub(crate) fn common_edition(&self) -> Edition {
        Edition::all()
            .rfind(|edition| self.check_bundle(&json!({"edition": edition})).is_empty())
            .unwrap_or(Edition::FIRST)
    }

    /// Returns an error message if a member does not support schemas.
    pub(crate) fn check_schemas(&self) -> Option<String> {
        self.require(SCHEMAS, "schemas")
    }

    /// Returns an error message if a member would reject a setting's value.
    pub(crate) fn check_setting(&self, name: &str, value: &Value) -> Option<String> {
        if name.starts_with(&*connection_key("").id) {
            return self.require(NAMED_CONNECTIONS, "connections");
        }

        value.as_object()?.keys().find_map(|key| {
            let level = match (name, key.as_str()) {
                (hermod_alerts::RULES_SETTING, rule) => {
                    let kind = AlertKind::deserialize(Value::from(rule)).ok()?;
                    kind.first_release().level()
                }
                ("oidc", "allowed_domains" | "ignore_unverified_email") => OIDC_EMAIL_RULES,
                _ => return None,
            };
            self.require(level, key)
        })
    }

    fn require(&self, level: u32, name: &str) -> Option<String> {
        Some(self.member_below(level)?.refusal(format_args!("`{name}`")))
    }
}

impl OutdatedMember {
    fn check(&self, definition: &str, document: &Value) -> Vec<DocumentDiagnostic> {
        unsupported_parts(self.level, definition, document)
            .into_iter()
            .map(|part| DocumentDiagnostic {
                pointer: part.pointer,
                message: self.refusal(part.feature),
                warning: false,
            })
            .collect()
    }

    fn refusal(&self, feature: impl Display) -> String {
        let name = &self.name;
        match &self.version {
            Some(version) => format!(
                "member `{name}` (version {version}) does not support {feature}. Upgrade it first"
            ),
            None => format!(
                "member `{name}` has not reported whether it supports {feature}. Start it, \
                 upgrade it, or remove it from the cluster"
            ),
        }
    }
}

/// Gives each `transformation`, as the Go version writes steps, the type that the schemas know it by.
fn with_step_types(bundle: &Value) -> Value {
    let mut bundle = bundle.clone();
    let steps = bundle
        .pointer_mut("/workflow/nodes")
        .and_then(Value::as_array_mut);
    for step in steps.into_iter().flatten() {
        if let Some(kind) = transformation_type(step) {
            step["type"] = kind.into();
        }
    }
    bundle
}
