//! Alert rules: built-in defaults that a setting can override.

use std::time::Duration;

use hermod_sdk::internal::Release;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// The condition that an alert rule checks.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
#[schemars(rename = "Kind")]
pub enum AlertKind {
    /// A workflow stopped with an error or cannot start.
    WorkflowFailed,
    /// A workflow should be running but is not, or its source or a sink is unreachable.
    WorkflowStalled,
    /// A workflow has more open dead letters than the limit.
    DeadLetters,
    /// The oldest message waiting for a sink is older than the limit, in seconds.
    Lag,
    /// A node's disk usage has reached the limit, in percent.
    Disk,
    /// A node's write-ahead log has reached the limit, as a percentage of its quota.
    Quota,
    /// A node has stopped sending heartbeats.
    NodeGone,
    /// A node's certificate expires within this many days.
    Certificate,
    /// The WAL or binlog that a database retains for a workflow exceeds the limit (bytes).
    Slot,
    /// A buffer group has no leader or no quorum.
    BufferUnavailable,
    /// A replica of a buffer group is down or far behind.
    BufferUnderReplicated,
    /// A workflow has acknowledged messages on a node that no longer runs it.
    OrphanedBacklog,
    /// A copy of one of a workflow's tables may differ from the source.
    TableDiverged,
    /// A node's system clock differs from those of the other nodes.
    ClockSkew,
    /// A node holds acknowledged messages or metadata changes that the cluster has lost.
    ReplicaConflict,
    /// A node's disk takes 200 ms or more for a sync.
    SlowDisk,
    /// The audit log has reached the limit, as a percentage of its capacity.
    AuditLog,
    /// The metadata store's time is ahead of the system clocks by more than the limit, in seconds.
    StoreClock,
    /// A sink's target lacks messages that it had committed, and a user has yet to heal or accept that.
    TargetLoss,
    /// A queue has recently dropped messages, because of their age or the size of its backlog.
    QueueDropping,
}

/// The effective configuration of an alert rule.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
#[schemars(rename = "Rule")]
pub struct AlertRule {
    /// The condition that the rule checks.
    pub kind: AlertKind,
    /// Whether the rule is evaluated.
    pub enabled: bool,
    /// The threshold. Absent for rules that have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<u64>,
    /// How long the condition must hold before the alert fires, in seconds.
    pub after_s: u64,
}

/// The full set of alert rules.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
#[schemars(rename = "Rules")]
pub struct AlertRules {
    /// One rule per alert kind.
    pub rules: Vec<AlertRule>,
    /// Interval between repeat notifications for a firing alert, in seconds. 0 disables repeats.
    pub repeat_s: u64,
}

/// A validation error in an alert setting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlertSettingError {
    /// Location of the error, as a JSON pointer.
    pub pointer: String,
    /// Description of the error.
    pub message: String,
}

impl AlertSettingError {
    pub(crate) fn new(pointer: impl Into<String>, message: impl Into<String>) -> Self {
        Self {
            pointer: pointer.into(),
            message: message.into(),
        }
    }
}

const HOUR: u64 = 3_600;

/// Each alert kind with its name, default limit and default delay in seconds.
const DEFAULTS: [(AlertKind, &str, Option<u64>, u64); 20] = [
    (AlertKind::WorkflowFailed, "workflow_failed", None, 30),
    (AlertKind::WorkflowStalled, "workflow_stalled", None, 300),
    (AlertKind::DeadLetters, "dead_letters", Some(100), 0),
    (AlertKind::Lag, "lag", Some(300), 60),
    (AlertKind::Disk, "disk", Some(90), 60),
    (AlertKind::Quota, "quota", Some(90), 60),
    (AlertKind::NodeGone, "node_gone", None, 60),
    (AlertKind::Certificate, "certificate", Some(14), 0),
    (AlertKind::Slot, "slot", Some(10_000_000_000), 300),
    (AlertKind::BufferUnavailable, "buffer_unavailable", None, 30),
    (
        AlertKind::BufferUnderReplicated,
        "buffer_under_replicated",
        None,
        300,
    ),
    (AlertKind::OrphanedBacklog, "orphaned_backlog", None, 300),
    (AlertKind::TableDiverged, "table_diverged", None, 60),
    (AlertKind::ClockSkew, "clock_skew", None, 60),
    (AlertKind::ReplicaConflict, "replica_conflict", None, 0),
    (AlertKind::SlowDisk, "slow_disk", None, 30),
    (AlertKind::AuditLog, "audit_log", Some(80), 0),
    (AlertKind::StoreClock, "store_clock", Some(600), 0),
    (AlertKind::TargetLoss, "target_loss", None, 0),
    (AlertKind::QueueDropping, "queue_dropping", None, 0),
];

impl AlertKind {
    /// Returns the name used in settings and alert IDs.
    pub fn name(self) -> &'static str {
        let entry = DEFAULTS.iter().find(|(kind, ..)| *kind == self);
        entry.map_or("", |(_, name, ..)| name)
    }

    /// Returns the first release that accepts a rule of this kind.
    #[doc(hidden)]
    pub fn first_release(self) -> Release {
        match self {
            // The first release stores the rules without reading them.
            Self::WorkflowFailed
            | Self::WorkflowStalled
            | Self::DeadLetters
            | Self::Lag
            | Self::Disk
            | Self::Quota
            | Self::NodeGone
            | Self::Certificate
            | Self::Slot => Release::V0_1,
            Self::BufferUnavailable
            | Self::BufferUnderReplicated
            | Self::OrphanedBacklog
            | Self::TableDiverged => Release::V0_2Second,
            Self::ClockSkew | Self::ReplicaConflict => Release::V0_3,
            Self::SlowDisk => Release::V0_4,
            Self::AuditLog | Self::StoreClock => Release::V0_5,
            Self::TargetLoss | Self::QueueDropping => Release::V0_6,
        }
    }
}

impl Default for AlertRules {
    fn default() -> Self {
        let rules = DEFAULTS.map(|(kind, _, limit, after_s)| AlertRule {
            kind,
            enabled: true,
            limit,
            after_s,
        });
        Self {
            rules: rules.into(),
            repeat_s: 4 * HOUR,
        }
    }
}

impl AlertRules {
    /// Parses the setting, for example
    /// `{"dead_letters": {"limit": 10, "after": "5m", "enabled": true}, "repeat": "4h"}`. Omitted
    /// values keep their defaults.
    ///
    /// # Errors
    /// Returns all validation errors.
    pub fn read(setting: &Value) -> Result<Self, Vec<AlertSettingError>> {
        let mut rules = Self::default();
        let mut errors = Vec::new();
        let Value::Object(fields) = setting else {
            return Err(vec![AlertSettingError::new(
                "",
                "must be an object of rules",
            )]);
        };
        for (name, value) in fields {
            let pointer = format!("/{name}");
            if name == "repeat" {
                match parse_seconds(value) {
                    Ok(repeat_s) => rules.repeat_s = repeat_s,
                    Err(message) => errors.push(AlertSettingError::new(pointer, message)),
                }
                continue;
            }
            let kind = DEFAULTS
                .iter()
                .find(|(_, known_names, ..)| known_names == name);
            let rule = rules
                .rules
                .iter_mut()
                .find(|rule| kind.is_some_and(|(kind, ..)| rule.kind == *kind));
            match (rule, value) {
                (Some(rule), Value::Object(fields)) => {
                    apply_overrides(rule, fields, &pointer, &mut errors);
                }
                (Some(rule), Value::Bool(enabled)) => rule.enabled = *enabled,
                (Some(_), _) => errors.push(AlertSettingError::new(
                    pointer,
                    "must be an object, or `false`",
                )),
                (None, _) => {
                    let known_names = DEFAULTS.map(|(_, name, ..)| name).join("`, `");
                    let message =
                        format!("unknown rule; expected one of `{known_names}` or `repeat`");
                    errors.push(AlertSettingError::new(pointer, message));
                }
            }
        }
        if errors.is_empty() {
            Ok(rules)
        } else {
            Err(errors)
        }
    }

    /// Returns the rule for `kind` if it is enabled.
    pub(crate) fn enabled_rule(&self, kind: AlertKind) -> Option<&AlertRule> {
        let mut rules = self.rules.iter();
        rules.find(|rule| rule.kind == kind && rule.enabled)
    }
}

fn apply_overrides(
    rule: &mut AlertRule,
    fields: &Map<String, Value>,
    pointer: &str,
    errors: &mut Vec<AlertSettingError>,
) {
    for (name, value) in fields {
        let result = match name.as_str() {
            "enabled" => value
                .as_bool()
                .map(|enabled| rule.enabled = enabled)
                .ok_or_else(|| "must be `true` or `false`".to_owned()),
            "limit" if rule.limit.is_some() => value
                .as_u64()
                .map(|limit| rule.limit = Some(limit))
                .ok_or_else(|| "must be a non-negative integer".to_owned()),
            "limit" => Err("this rule has no limit".to_owned()),
            "after" => parse_seconds(value).map(|after_s| rule.after_s = after_s),
            _ => Err("unknown key; expected `enabled`, `limit` or `after`".to_owned()),
        };
        if let Err(message) = result {
            errors.push(AlertSettingError::new(format!("{pointer}/{name}"), message));
        }
    }
}

/// Parses a duration, given as a string with a unit or as a number of seconds.
fn parse_seconds(value: &Value) -> Result<u64, String> {
    let duration = value.as_str().and_then(hermod_sdk::parse_duration);
    let seconds = duration.as_ref().map(Duration::as_secs).or(value.as_u64());
    seconds.ok_or_else(|| "must be a duration such as `5m` or `4h`".to_owned())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn omitted_values_use_defaults() {
        let setting = json!({"dead_letters": {"limit": 1}, "lag": false, "repeat": "1h"});
        let rules = AlertRules::read(&setting).unwrap();
        assert_eq!(
            rules.enabled_rule(AlertKind::DeadLetters).unwrap().limit,
            Some(1)
        );
        assert_eq!(rules.enabled_rule(AlertKind::Lag), None);
        assert_eq!(rules.repeat_s, 3_600);
        assert_eq!(
            rules.enabled_rule(AlertKind::Disk),
            AlertRules::default().enabled_rule(AlertKind::Disk)
        );
    }

    #[test]
    fn reports_every_error_with_its_pointer() {
        let setting = json!({
            "lag": {"limit": "much", "after": "soon"},
            "node_gone": {"limit": 1},
            "dead_leters": {},
        });
        let errors = AlertRules::read(&setting).unwrap_err();
        let pointers: Vec<_> = errors.iter().map(|error| &*error.pointer).collect();
        assert_eq!(
            pointers,
            [
                "/lag/limit",
                "/lag/after",
                "/node_gone/limit",
                "/dead_leters"
            ]
        );
    }
}
