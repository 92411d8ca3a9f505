//! The alert lifecycle: an alert fires once, stays firing while its condition holds, and resolves
//! once.

use std::collections::{BTreeMap, HashMap, HashSet};

use crate::{
    Alert, AlertEvent, AlertKind, AlertRules, BufferObservation, PlatformSnapshot,
    StoreObservation, TableObservation, notice::NotificationLine,
};
use hermod_sdk::ErrorCause;

/// How long a condition must be absent before the alert resolves, so that a flapping condition is a
/// single alert.
const RESOLVE_DELAY_MS: u64 = 60_000;

/// How long a resolved alert is retained.
const RETENTION_MS: u64 = 7 * 86_400_000;

/// Maximum number of stored alerts (I9). The oldest resolved alerts are removed first.
const MAX_ALERTS: usize = 2_000;

/// Tracks alert conditions over time. Its state is local to one node; a node that takes over starts
/// from the stored alerts.
#[derive(Debug, Default)]
pub struct AlertEvaluator {
    /// When each pending condition was first seen, in milliseconds since the Unix epoch. Includes
    /// flapping conditions, such as a workflow that fails on every restart.
    pending_since: HashMap<String, u64>,
    /// When each condition was last seen.
    last_seen: HashMap<String, u64>,
    /// Why each workflow has failed or stalled.
    causes: HashMap<String, ErrorCause>,
    store: StoreObservation,
}

/// The changes that result from one evaluation.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct AlertUpdate {
    /// Alerts to store, replacing any with the same ID.
    pub kept: Vec<Alert>,
    /// IDs of the alerts to delete.
    pub forgotten: Vec<String>,
    /// Lines to include in the next notification.
    pub told: Vec<NotificationLine>,
}

impl AlertEvaluator {
    /// States why workflows have failed or stalled, by their ID, for the following evaluations.
    pub fn set_causes(&mut self, causes: HashMap<String, ErrorCause>) {
        self.causes = causes;
    }

    /// Sets the state of the metadata store for the following evaluations.
    pub fn set_store(&mut self, store: StoreObservation) {
        self.store = store;
    }

    /// Evaluates `rules` against a snapshot and compares the result with the stored alerts, which
    /// are keyed by ID.
    pub fn update(
        &mut self,
        alerts: &BTreeMap<String, Alert>,
        snapshot: &PlatformSnapshot,
        rules: &AlertRules,
    ) -> AlertUpdate {
        self.update_with_buffers(alerts, snapshot, &BufferObservation::default(), rules)
    }

    /// Like [`update`](Self::update), including the rules for buffers.
    pub fn update_with_buffers(
        &mut self,
        alerts: &BTreeMap<String, Alert>,
        snapshot: &PlatformSnapshot,
        buffers: &BufferObservation,
        rules: &AlertRules,
    ) -> AlertUpdate {
        let tables = TableObservation::default();
        self.update_with_tables(alerts, snapshot, buffers, &tables, rules)
    }

    /// Like [`update`](Self::update), including the rules for buffers and for tables.
    pub fn update_with_tables(
        &mut self,
        alerts: &BTreeMap<String, Alert>,
        snapshot: &PlatformSnapshot,
        buffers: &BufferObservation,
        tables: &TableObservation,
        rules: &AlertRules,
    ) -> AlertUpdate {
        let now_ms = snapshot.now_ms;
        let mut update = AlertUpdate::default();
        let mut active_ids = HashSet::new();
        let violations = snapshot
            .evaluate(rules)
            .into_iter()
            .chain(self.store.evaluate(rules))
            .chain(buffers.evaluate(rules));
        for violation in violations.chain(tables.evaluate(rules)) {
            let id = Alert::id(violation.kind, &violation.subject);
            active_ids.insert(id.clone());
            self.last_seen.insert(id.clone(), now_ms);
            let firing = alerts.get(&id).filter(|alert| alert.is_firing());
            let mut alert = if let Some(firing) = firing {
                self.pending_since.remove(&id);
                let mut alert = firing.clone();
                alert.text = violation.text;
                alert
            } else {
                let first_seen_ms = *self.pending_since.entry(id.clone()).or_insert(now_ms);
                let since_ms = violation
                    .since_ms
                    .map_or(first_seen_ms, |since| since.min(first_seen_ms));
                let after_s = rules
                    .enabled_rule(violation.kind)
                    .map_or(0, |rule| rule.after_s);
                if now_ms < since_ms + after_s * 1_000 {
                    continue;
                }
                let mut alert = Alert::from_violation(violation, since_ms);
                // A silence carries over when the alert fires again.
                let previous = alerts.get(&id).and_then(|alert| alert.silenced_until_ms);
                alert.silenced_until_ms = previous.filter(|until| now_ms < *until);
                alert
            };
            if matches!(
                alert.kind,
                AlertKind::WorkflowFailed | AlertKind::WorkflowStalled
            ) {
                alert.cause = self.causes.get(&alert.subject).copied();
            }
            let alert = notify_if_due(alert, rules, now_ms, &mut update.told);
            if firing != Some(&alert) {
                update.kept.push(alert);
            }
        }
        for alert in alerts
            .values()
            .filter(|alert| !active_ids.contains(&alert.id))
        {
            self.resolve_if_cleared(alert, now_ms, &mut update);
        }
        self.last_seen.retain(|id, last_seen_ms| {
            alerts.contains_key(id) || now_ms < *last_seen_ms + RESOLVE_DELAY_MS
        });
        self.pending_since
            .retain(|id, _| self.last_seen.contains_key(id));
        prune_resolved(alerts, now_ms, &mut update);
        update
    }

    fn resolve_if_cleared(&mut self, alert: &Alert, now_ms: u64, update: &mut AlertUpdate) {
        if !alert.is_firing() {
            return;
        }
        let last_seen_ms = *self.last_seen.entry(alert.id.clone()).or_insert(now_ms);
        if now_ms < last_seen_ms + RESOLVE_DELAY_MS {
            return;
        }
        let mut alert = alert.clone();
        alert.solved_ms = Some(now_ms);
        if alert.told_ms.is_some() && !alert.is_silenced(now_ms) {
            update
                .told
                .push(NotificationLine::new(AlertEvent::Solved, &alert));
        }
        update.kept.push(alert);
    }
}

/// Adds a notification line if the alert is new or its repeat interval has elapsed.
fn notify_if_due(
    mut alert: Alert,
    rules: &AlertRules,
    now_ms: u64,
    lines: &mut Vec<NotificationLine>,
) -> Alert {
    if alert.is_silenced(now_ms) {
        return alert;
    }
    let event = match alert.told_ms {
        None => AlertEvent::Begun,
        Some(notified_ms)
            if rules.repeat_s > 0 && now_ms >= notified_ms + rules.repeat_s * 1_000 =>
        {
            AlertEvent::Lasts
        }
        Some(_) => return alert,
    };
    alert.told_ms = Some(now_ms);
    lines.push(NotificationLine::new(event, &alert));
    alert
}

/// Marks resolved alerts for deletion once they exceed the retention period or the size limit.
fn prune_resolved(alerts: &BTreeMap<String, Alert>, now_ms: u64, update: &mut AlertUpdate) {
    let mut resolved: Vec<_> = alerts
        .values()
        .filter_map(|alert| Some((alert.solved_ms?, &alert.id)))
        .filter(|(_, id)| update.kept.iter().all(|updated| updated.id != **id))
        .collect();
    resolved.sort_unstable();
    let excess = alerts.len().saturating_sub(MAX_ALERTS);
    let should_remove = |(index, (resolved_ms, id)): (usize, (u64, &String))| {
        (index < excess || now_ms >= resolved_ms + RETENTION_MS).then(|| id.clone())
    };
    update.forgotten = resolved
        .into_iter()
        .enumerate()
        .filter_map(should_remove)
        .collect();
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::{AlertKind, WorkflowObservation};

    /// Evaluates one workflow with a given dead letter count and stores the resulting alerts, as a
    /// node would.
    struct EvaluatorHarness {
        evaluator: AlertEvaluator,
        alerts: BTreeMap<String, Alert>,
        rules: AlertRules,
    }

    impl EvaluatorHarness {
        fn new(rules: &serde_json::Value) -> Self {
            Self {
                evaluator: AlertEvaluator::default(),
                alerts: BTreeMap::new(),
                rules: AlertRules::read(rules).unwrap(),
            }
        }

        fn evaluate(&mut self, second: u64, letters: u64) -> Vec<AlertEvent> {
            let snapshot = PlatformSnapshot {
                now_ms: second * 1_000,
                workflows: vec![WorkflowObservation {
                    id: "w".to_owned(),
                    dead_letters: Some(letters),
                    ..WorkflowObservation::default()
                }],
                nodes: Vec::new(),
            };
            let update = self.evaluator.update(&self.alerts, &snapshot, &self.rules);
            for alert in update.kept {
                self.alerts.insert(alert.id.clone(), alert);
            }
            for id in update.forgotten {
                self.alerts.remove(&id);
            }
            update.told.into_iter().map(|line| line.what).collect()
        }
    }

    #[test]
    fn notifies_on_firing_repeat_and_resolution() {
        let rules = json!({"dead_letters": {"limit": 5, "after": "30s"}, "repeat": "1h"});
        let mut harness = EvaluatorHarness::new(&rules);
        assert_eq!(harness.evaluate(0, 6), []);
        assert_eq!(harness.evaluate(29, 6), []);
        assert_eq!(harness.evaluate(30, 6), [AlertEvent::Begun]);
        assert_eq!(harness.evaluate(40, 9), []);
        assert!(harness.alerts["dead_letters.w"].text.contains('9'));
        assert_eq!(harness.evaluate(3_630, 9), [AlertEvent::Lasts]);
        // A flapping condition is a single alert.
        assert_eq!(harness.evaluate(3_640, 0), []);
        assert_eq!(harness.evaluate(3_650, 9), []);
        assert_eq!(harness.evaluate(3_700, 0), []);
        assert_eq!(harness.evaluate(3_710, 0), [AlertEvent::Solved]);
        assert_eq!(harness.evaluate(3_720, 0), []);
        assert_eq!(harness.evaluate(3_730, 9), []);
        assert_eq!(harness.evaluate(3_760, 9), [AlertEvent::Begun]);
        assert_eq!(harness.evaluate(3_820, 0), [AlertEvent::Solved]);
        harness.evaluate(3_820 + 8 * 86_400, 0);
        assert_eq!(harness.alerts.len(), 0);
    }

    #[test]
    fn flapping_condition_fires() {
        let mut harness =
            EvaluatorHarness::new(&json!({"dead_letters": {"limit": 5, "after": "30s"}}));
        for second in [0, 10, 20] {
            assert_eq!(harness.evaluate(second, 6), []);
            assert_eq!(harness.evaluate(second + 5, 0), []);
        }
        assert_eq!(harness.evaluate(30, 6), [AlertEvent::Begun]);
    }

    #[test]
    fn silenced_alert_sends_no_notifications() {
        let mut harness =
            EvaluatorHarness::new(&json!({"dead_letters": {"limit": 5}, "repeat": "10s"}));
        assert_eq!(harness.evaluate(0, 6), [AlertEvent::Begun]);
        let alert = harness.alerts.get_mut("dead_letters.w").unwrap();
        assert_eq!(alert.kind, AlertKind::DeadLetters);
        alert.silenced_until_ms = Some(1_000_000);
        assert_eq!(harness.evaluate(100, 6), []);
        assert_eq!(harness.evaluate(200, 0), []);
        assert!(!harness.alerts["dead_letters.w"].is_firing());
        assert_eq!(harness.evaluate(300, 6), []);
        assert_eq!(harness.evaluate(1_000, 6), [AlertEvent::Begun]);
    }

    #[test]
    fn takeover_resumes_from_stored_alerts() {
        let mut harness = EvaluatorHarness::new(&json!({"dead_letters": {"limit": 5}}));
        assert_eq!(harness.evaluate(0, 6), [AlertEvent::Begun]);
        harness.evaluator = AlertEvaluator::default();
        assert_eq!(harness.evaluate(10, 6), []);
        harness.evaluator = AlertEvaluator::default();
        assert_eq!(harness.evaluate(20, 0), []);
        assert_eq!(harness.evaluate(80, 0), [AlertEvent::Solved]);
    }
}
