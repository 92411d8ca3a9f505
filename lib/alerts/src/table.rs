//! Rule evaluation for tables whose copies have diverged, and for sinks that have lost messages.

use std::collections::BTreeMap;

use crate::{AlertKind, AlertRules, snapshot::RuleViolation};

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
        let diverged = self
            .diverged
            .iter()
            .map(|entry| (AlertKind::TableDiverged, entry));
        let losses = self
            .target_losses
            .iter()
            .map(|entry| (AlertKind::TargetLoss, entry));
        let drops = self
            .queue_drops
            .iter()
            .map(|entry| (AlertKind::QueueDropping, entry));
        diverged
            .chain(losses)
            .chain(drops)
            .filter_map(move |(kind, (workflow, tables))| {
                rules.enabled_rule(kind)?;
                Some(RuleViolation {
                    kind,
                    subject: workflow.clone(),
                    text: format!("in workflow `{workflow}`, {tables}"),
                    since_ms: None,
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
