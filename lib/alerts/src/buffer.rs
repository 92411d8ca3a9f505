//! Rule evaluation for buffers: the groups of the cluster buffer, and orphaned file buffers.

use std::collections::BTreeMap;

use crate::{
    AlertKind, AlertRules,
    snapshot::{RuleViolation, violation},
};

/// The subject of alerts about groups. One failed node affects all groups, and raises one alert.
const SUBJECT: &str = "cluster-buffer";

/// The problems of the buffers and their nodes at one point in time.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct BufferObservation {
    /// A description of each group without a leader or a quorum.
    pub unavailable: Vec<String>,
    /// A description of each group that works, with a replica down or far behind.
    pub under_replicated: Vec<String>,
    /// The number of messages in orphaned backlogs, by workflow and node name.
    pub orphaned: BTreeMap<String, BTreeMap<String, u64>>,
    /// By node name, a description of its replicas that conflict with their groups.
    pub conflicts: BTreeMap<String, String>,
    /// By node name, a description of its clock's skew.
    pub skewed_clocks: BTreeMap<String, String>,
    /// By node name, a description of its slow syncs.
    pub slow_disks: BTreeMap<String, String>,
}

impl BufferObservation {
    pub(crate) fn evaluate(&self, rules: &AlertRules) -> impl Iterator<Item = RuleViolation> {
        let kind = AlertKind::OrphanedBacklog;
        let orphaned = self.orphaned.iter().filter_map(move |(workflow, nodes)| {
            rules.enabled_rule(kind)?;
            let counts = nodes
                .iter()
                .map(|(node, count)| format!("{count} on node `{node}`"));
            let counts = counts.collect::<Vec<_>>().join(", ");
            let text = format!("workflow `{workflow}` has messages in orphaned backlogs: {counts}");
            Some(violation(kind, workflow, text, None))
        });
        self.evaluate_groups(rules)
            .chain(orphaned)
            .chain(self.evaluate_nodes(rules))
    }

    fn evaluate_nodes(&self, rules: &AlertRules) -> impl Iterator<Item = RuleViolation> {
        [
            (AlertKind::ReplicaConflict, &self.conflicts),
            (AlertKind::ClockSkew, &self.skewed_clocks),
            (AlertKind::SlowDisk, &self.slow_disks),
        ]
        .into_iter()
        .filter(|(kind, _)| rules.enabled_rule(*kind).is_some())
        .flat_map(|(kind, nodes)| {
            nodes
                .iter()
                .map(move |(node, text)| violation(kind, node, text.clone(), None))
        })
    }

    fn evaluate_groups(&self, rules: &AlertRules) -> impl Iterator<Item = RuleViolation> {
        let conditions = [
            (AlertKind::BufferUnavailable, &self.unavailable),
            (AlertKind::BufferUnderReplicated, &self.under_replicated),
        ];
        conditions.into_iter().filter_map(|(kind, groups)| {
            rules.enabled_rule(kind)?;
            let text = match &groups[..] {
                [] => return None,
                [only] => only.clone(),
                [first, ..] => format!("{first}; {} groups are affected", groups.len()),
            };
            Some(violation(kind, SUBJECT, text, None))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{AlertEvaluator, PlatformSnapshot};

    #[test]
    fn each_condition_raises_one_alert_after_its_delay() {
        let buffers = BufferObservation {
            unavailable: vec!["group 0 is down".to_owned()],
            under_replicated: vec!["group 1 lags".to_owned(), "group 2 lags".to_owned()],
            orphaned: [("orders".to_owned(), [("n1".to_owned(), 7)].into())].into(),
            ..BufferObservation::default()
        };
        let mut evaluator = AlertEvaluator::default();
        let mut fired_at = |second: u64| -> Vec<String> {
            let snapshot = PlatformSnapshot {
                now_ms: second * 1_000,
                ..PlatformSnapshot::default()
            };
            let rules = AlertRules::default();
            let update =
                evaluator.update_with_buffers(&BTreeMap::new(), &snapshot, &buffers, &rules);
            let lines = update.told.into_iter();
            lines
                .map(|line| format!("{}: {}", line.path, line.text))
                .collect()
        };
        assert_eq!(fired_at(0), [""; 0]);
        assert_eq!(fired_at(30), ["/cluster: group 0 is down"]);
        let expected = [
            "/cluster: group 1 lags; 2 groups are affected",
            "/workflows/orders: workflow `orders` has messages in orphaned backlogs: 7 on node `n1`",
        ];
        assert_eq!(fired_at(300)[1..], expected);
    }
}
