//! The settings that say what a sink does when its target has gone back in time (I17).

use hermod_model::document::ConnectorRef;

use super::edition::{Edition, defaults::EditionChange};
use crate::plan::{DocumentSection, ValidationReport};

const POLICY: &str = "on_target_loss";
const WITHIN: &str = "heal_within";

/// The sinks that commit their offset in the same transaction as their rows, and check it.
const HEALING_KINDS: [&str; 4] = ["mysql", "postgres", "sqlite", "yugabyte"];

/// A failover loses seconds, and nobody restores a backup on purpose that is this fresh.
const DEFAULT_WITHIN_MS: u64 = 15 * 60 * 1000;

#[derive(Default)]
pub(super) struct HealingSettings {
    heals: Option<bool>,
    within_ms: Option<u64>,
}

impl HealingSettings {
    pub(super) fn read(section: &mut DocumentSection<'_>, report: &mut ValidationReport) -> Self {
        Self {
            heals: section.one_of(POLICY, &[("mark", false), ("heal", true)], report),
            within_ms: section.duration_ms(WITHIN, 0..=31_536_000_000, report),
        }
    }

    pub(super) fn first_key(&self) -> Option<&'static str> {
        self.heals
            .map(|_| POLICY)
            .or(self.within_ms.map(|_| WITHIN))
    }

    /// Returns how old a loss may be for the sink at `pointer` to heal it by itself, if it heals at all.
    pub(super) fn resolve(
        &self,
        kind: &str,
        pointer: &str,
        edition: Edition,
        report: &mut ValidationReport,
    ) -> Option<u64> {
        if !HEALING_KINDS.contains(&kind) {
            if let Some(key) = self.first_key() {
                report.warn(
                    format!("{pointer}/{key}"),
                    "has no effect, because only SQL sinks heal their targets",
                );
            }
            return None;
        }

        let heals = self.heals.unwrap_or(edition.heals_targets());
        if !heals && self.within_ms.is_some() {
            report.warn(
                format!("{pointer}/{WITHIN}"),
                "has no effect without `on_target_loss: heal`",
            );
        }
        heals.then(|| self.within_ms.unwrap_or(DEFAULT_WITHIN_MS))
    }
}

/// Returns what the latest edition would change about a sink's healing.
pub(super) fn edition_change(edition: Edition, sink: ConnectorRef<'_>) -> Option<EditionChange> {
    let changes = !edition.heals_targets()
        && HEALING_KINDS.contains(&sink.kind())
        && sink.on_target_loss().is_none();
    changes.then(|| EditionChange {
        key: POLICY.to_owned(),
        value: "heal".into(),
        effect: Some("a target that has gone back gets its retained messages again".to_owned()),
        is_creation_default: false,
    })
}
