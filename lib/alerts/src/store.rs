//! Rule evaluation for the metadata store.

use std::time::Duration;

use crate::{
    AlertKind, AlertRules, CompactDuration,
    snapshot::{RuleViolation, violation},
};

const SUBJECT: &str = "metadata-store";

/// The state of the metadata store at one point in time.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct StoreObservation {
    /// How full the audit log is.
    pub audit_percent: u64,
    /// By how many seconds store time is ahead of the system clocks.
    pub clock_ahead_s: u64,
}

impl StoreObservation {
    pub(crate) fn evaluate(self, rules: &AlertRules) -> impl Iterator<Item = RuleViolation> {
        let audit_log = format!(
            "the audit log is {}% full; at 100%, only actions that stop, pause, unblock or revoke \
             access succeed. Run `hermod audit export` and `hermod audit trim`, or set `audit_retention`",
            self.audit_percent
        );
        let clock = format!(
            "the metadata store's clock is {} ahead of the system clocks, and never moves back. Tokens, \
             sessions and silences from before expire that much earlier, the times in the audit log \
             are ahead, and the history may look empty",
            CompactDuration(Duration::from_mins((self.clock_ahead_s + 30) / 60))
        );

        [
            (AlertKind::AuditLog, self.audit_percent, audit_log),
            (AlertKind::StoreClock, self.clock_ahead_s, clock),
        ]
        .into_iter()
        .filter_map(|(kind, value, text)| {
            (value >= rules.enabled_rule(kind)?.limit?.max(1))
                .then(|| violation(kind, SUBJECT, text, None))
        })
    }
}
