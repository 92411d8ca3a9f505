//! Rule evaluation for tables whose copies have diverged, and for sinks that have lost messages.

use std::collections::BTreeMap;

use crate::{
    AlertKind, AlertRules,
    snapshot::{RuleViolation, violation},
};

/// The diverged tables at one point in time.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct TableObservation {
    /// By workflow, a phrase such as "table `public.orders` has diverged".
    pub diverged: BTreeMap<String, String>,
    /// By workflow, what the targets of its sinks have lost.
    pub target_losses: BTreeMap<String, String>,
    /// By workflow, what its queues have dropped.
    pub queue_drops: BTreeMap<String, String>,
}

impl TableObservation {
    pub(crate) fn evaluate(&self, rules: &AlertRules) -> impl Iterator<Item = RuleViolation> {
        [
            (AlertKind::TableDiverged, &self.diverged),
            (AlertKind::TargetLoss, &self.target_losses),
            (AlertKind::QueueDropping, &self.queue_drops),
        ]
        .into_iter()
        .filter(|(kind, _)| rules.enabled_rule(*kind).is_some())
        .flat_map(|(kind, workflows)| {
            workflows.iter().map(move |(workflow, tables)| {
                let text = format!("in workflow `{workflow}`, {tables}");
                violation(kind, workflow, text, None)
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{AlertEvaluator, BufferObservation, PlatformSnapshot};

    #[test]
    fn i12_diverged_table_raises_an_alert_by_default() {
        let diverged = [("shop".to_owned(), "table `a` has diverged".to_owned())].into();
        let tables = TableObservation {
            diverged,
            ..TableObservation::default()
        };
        let mut evaluator = AlertEvaluator::default();
        let mut fired_at = |second: u64| -> Vec<String> {
            let snapshot = PlatformSnapshot {
                now_ms: second * 1_000,
                ..PlatformSnapshot::default()
            };
            let (buffers, rules) = (BufferObservation::default(), AlertRules::default());
            let update = evaluator.update_with_tables(
                &BTreeMap::new(),
                &snapshot,
                &buffers,
                &tables,
                &rules,
            );
            update.told.into_iter().map(|line| line.text).collect()
        };
        assert_eq!(fired_at(0), [""; 0]);
        assert_eq!(fired_at(60), ["in workflow `shop`, table `a` has diverged"]);
    }
}
