//! A node's snapshot of the platform, and rule evaluation against it.

use std::time::Duration;

use crate::{AlertKind, AlertRules, CompactDuration};

/// The state of all workflows and nodes at one point in time.
#[derive(Clone, Debug, Default)]
pub struct PlatformSnapshot {
    /// Time of the snapshot, in milliseconds since the Unix epoch.
    pub now_ms: u64,
    /// Workflows that should be running.
    pub workflows: Vec<WorkflowObservation>,
    /// Nodes that should be up.
    pub nodes: Vec<NodeObservation>,
}

/// The health of a workflow, as seen by alert rules.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum WorkflowAlertStatus {
    /// Running or completed.
    #[default]
    Well,
    /// Stopped with an error, or unable to start.
    Failed(String),
    /// Should be running, but no node is running it.
    Waits(String),
}

/// An unreachable source or sink.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlockedConnector {
    /// Display name, such as ``sink `orders` ``.
    pub what: String,
    /// When the outage started, in milliseconds since the Unix epoch.
    pub since_ms: u64,
    /// The most recent error.
    pub reason: String,
}

/// The log that a database retains for a source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SlotRetention {
    /// The source.
    pub source: String,
    /// Size of the retained log, in bytes.
    pub bytes: u64,
}

/// The state of one workflow in a snapshot.
#[derive(Clone, Debug, Default)]
pub struct WorkflowObservation {
    /// Workflow ID.
    pub id: String,
    /// Current health.
    pub standing: WorkflowAlertStatus,
    /// Unreachable sources and sinks.
    pub blocked: Vec<BlockedConnector>,
    /// Number of open dead letters, if known.
    pub dead_letters: Option<u64>,
    /// Ingest time of the oldest message waiting for a sink, in milliseconds since the Unix epoch.
    pub oldest_ms: Option<u64>,
    /// Logs that databases retain for the workflow's sources.
    pub slots: Vec<SlotRetention>,
}

/// The state of one node in a snapshot.
#[derive(Clone, Debug, Default)]
pub struct NodeObservation {
    /// Node name.
    pub name: String,
    /// Time of the last heartbeat, in milliseconds since the Unix epoch. Set only if the next one
    /// is overdue.
    pub silent_since_ms: Option<u64>,
    /// Disk usage, in percent.
    pub disk_percent: Option<u64>,
    /// Size of the write-ahead log, as a percentage of its quota.
    pub quota_percent: Option<u64>,
    /// Certificate expiry time, in milliseconds since the Unix epoch.
    pub certificate_ends_ms: Option<u64>,
}

/// A rule whose condition holds for one subject.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RuleViolation {
    pub(crate) kind: AlertKind,
    /// The affected workflow or node.
    pub(crate) subject: String,
    /// Human-readable description. It may change while the alert is firing.
    pub(crate) text: String,
    /// When the condition started, in milliseconds since the Unix epoch, if known.
    pub(crate) since_ms: Option<u64>,
}

impl PlatformSnapshot {
    /// Evaluates `rules`, returning at most one violation per subject and kind.
    pub(crate) fn evaluate(&self, rules: &AlertRules) -> Vec<RuleViolation> {
        let workflows = self.workflows.iter().flat_map(|workflow| {
            let matches = self.evaluate_workflow(workflow, rules).into_iter();
            matches.map(|(kind, text, since_ms)| violation(kind, &workflow.id, text, since_ms))
        });
        let nodes = self.nodes.iter().flat_map(|node| {
            let matches = self.evaluate_node(node, rules).into_iter();
            matches.map(|(kind, text, since_ms)| violation(kind, &node.name, text, since_ms))
        });
        workflows.chain(nodes).collect()
    }

    fn evaluate_workflow(
        &self,
        workflow: &WorkflowObservation,
        rules: &AlertRules,
    ) -> Vec<RuleMatch> {
        let id = &workflow.id;
        let mut matches = Vec::new();
        let mut add = |kind, text, since_ms| matches.push((kind, text, since_ms));
        let is_enabled = |kind| rules.enabled_rule(kind).is_some();
        match &workflow.standing {
            WorkflowAlertStatus::Failed(reason) if is_enabled(AlertKind::WorkflowFailed) => {
                add(
                    AlertKind::WorkflowFailed,
                    format!("workflow `{id}` failed: {reason}"),
                    None,
                );
            }
            WorkflowAlertStatus::Waits(reason) if is_enabled(AlertKind::WorkflowStalled) => {
                add(
                    AlertKind::WorkflowStalled,
                    format!("workflow `{id}` is not running: {reason}"),
                    None,
                );
            }
            _ => {
                let oldest = workflow
                    .blocked
                    .iter()
                    .min_by_key(|blocked| blocked.since_ms);
                if let (Some(blocked), true) = (oldest, is_enabled(AlertKind::WorkflowStalled)) {
                    let (connector, reason) = (&blocked.what, &blocked.reason);
                    let text = format!("workflow `{id}` is waiting for {connector}: {reason}");
                    add(AlertKind::WorkflowStalled, text, Some(blocked.since_ms));
                }
            }
        }
        let exceeding_limit = |kind, value: Option<u64>| {
            let limit = rules.enabled_rule(kind)?.limit?;
            value.filter(|value| *value > limit)
        };
        if let Some(count) = exceeding_limit(AlertKind::DeadLetters, workflow.dead_letters) {
            add(
                AlertKind::DeadLetters,
                format!("workflow `{id}` has {count} open dead letters"),
                None,
            );
        }
        let age_s = workflow
            .oldest_ms
            .map(|oldest| self.now_ms.saturating_sub(oldest) / 1_000);
        if let Some(seconds) = exceeding_limit(AlertKind::Lag, age_s) {
            let lag = CompactDuration(Duration::from_secs(seconds));
            let text = format!("workflow `{id}` is {lag} behind");
            add(AlertKind::Lag, text, None);
        }
        let largest = workflow.slots.iter().max_by_key(|slot| slot.bytes);
        if let Some(slot) =
            largest.filter(|slot| exceeding_limit(AlertKind::Slot, Some(slot.bytes)).is_some())
        {
            let gigabytes = slot.bytes / 1_000_000_000;
            let source = &slot.source;
            let text = format!(
                "the database is retaining {gigabytes} GB of log for source `{source}` of \
                 workflow `{id}`, and its disk is filling up"
            );
            add(AlertKind::Slot, text, None);
        }
        matches
    }

    fn evaluate_node(&self, node: &NodeObservation, rules: &AlertRules) -> Vec<RuleMatch> {
        const DAY_MS: u64 = 86_400_000;
        let name = &node.name;
        let mut matches = Vec::new();
        let reaching_limit = |kind, value: Option<u64>| {
            let limit = rules.enabled_rule(kind)?.limit?;
            value.filter(|value| *value >= limit)
        };
        if let (Some(since_ms), Some(_)) = (
            node.silent_since_ms,
            rules.enabled_rule(AlertKind::NodeGone),
        ) {
            let text = format!("node `{name}` has stopped sending heartbeats and may be down");
            matches.push((AlertKind::NodeGone, text, Some(since_ms)));
        }
        if let Some(percent) = reaching_limit(AlertKind::Disk, node.disk_percent) {
            let text = format!("the disk of node `{name}` is {percent}% full");
            matches.push((AlertKind::Disk, text, None));
        }
        if let Some(percent) = reaching_limit(AlertKind::Quota, node.quota_percent) {
            let text =
                format!("the write-ahead log of node `{name}` is at {percent}% of its quota");
            matches.push((AlertKind::Quota, text, None));
        }
        let limit = rules
            .enabled_rule(AlertKind::Certificate)
            .and_then(|rule| rule.limit);
        if let (Some(expires_ms), Some(days)) = (node.certificate_ends_ms, limit)
            && expires_ms < self.now_ms + days * DAY_MS
        {
            let days_left = expires_ms.saturating_sub(self.now_ms) / DAY_MS;
            let text = if expires_ms <= self.now_ms {
                format!("the certificate of node `{name}` has expired, and clients will reject it")
            } else {
                format!("the certificate of node `{name}` expires in {days_left} days")
            };
            matches.push((AlertKind::Certificate, text, None));
        }
        matches
    }
}

type RuleMatch = (AlertKind, String, Option<u64>);

pub(crate) fn violation(
    kind: AlertKind,
    subject: &str,
    text: String,
    since_ms: Option<u64>,
) -> RuleViolation {
    RuleViolation {
        kind,
        subject: subject.to_owned(),
        text,
        since_ms,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_rule_matches_its_condition_but_not_below_its_limit() {
        let mut snapshot = PlatformSnapshot {
            now_ms: 100 * 86_400_000,
            workflows: vec![WorkflowObservation {
                id: "w".to_owned(),
                standing: WorkflowAlertStatus::Failed("no table".to_owned()),
                dead_letters: Some(101),
                oldest_ms: Some(100 * 86_400_000 - 301_000),
                slots: vec![SlotRetention {
                    source: "s".to_owned(),
                    bytes: 11_000_000_000,
                }],
                ..WorkflowObservation::default()
            }],
            nodes: vec![NodeObservation {
                name: "n".to_owned(),
                silent_since_ms: Some(1),
                disk_percent: Some(90),
                quota_percent: Some(95),
                certificate_ends_ms: Some(103 * 86_400_000),
            }],
        };
        let kinds = |snapshot: &PlatformSnapshot| -> Vec<AlertKind> {
            let violations = snapshot.evaluate(&AlertRules::default());
            violations.iter().map(|violation| violation.kind).collect()
        };
        let expected = [
            AlertKind::WorkflowFailed,
            AlertKind::DeadLetters,
            AlertKind::Lag,
            AlertKind::Slot,
            AlertKind::NodeGone,
            AlertKind::Disk,
            AlertKind::Quota,
            AlertKind::Certificate,
        ];
        assert_eq!(kinds(&snapshot), expected);
        let workflow = &mut snapshot.workflows[0];
        workflow.standing = WorkflowAlertStatus::Waits("no worker".to_owned());
        workflow.dead_letters = Some(100);
        workflow.oldest_ms = None;
        workflow.slots.clear();
        snapshot.nodes.clear();
        assert_eq!(kinds(&snapshot), [AlertKind::WorkflowStalled]);
        snapshot.workflows[0].standing = WorkflowAlertStatus::Well;
        assert_eq!(kinds(&snapshot), []);
    }
}
