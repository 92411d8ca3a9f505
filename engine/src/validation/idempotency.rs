//! Parses the settings for idempotent ingestion.

use std::ops::RangeInclusive;

use crate::plan::{BufferPlan, DocumentSection, IdempotencyPlan, UnparsedKeys, ValidationReport};

/// One second to one year, in milliseconds.
const WINDOW_MS: RangeInclusive<u64> = 1000..=31_622_400_000;

/// Each key takes about four bytes of memory (I9).
const MAX_KEYS: RangeInclusive<u64> = 1..=100_000_000;

/// Parses `idempotency: {enabled: true, window: 24h, max_keys: 10000000, id_field: event.id}`.
pub(super) fn read(
    section: &mut DocumentSection<'_>,
    buffer: &BufferPlan,
    report: &mut ValidationReport,
) -> IdempotencyPlan {
    let defaults = IdempotencyPlan::default();
    let Some(mut settings) = section.section("idempotency", report) else {
        return defaults;
    };
    let enabled = settings.flag("enabled", report).unwrap_or(true);
    let window_ms = settings.duration_ms("window", WINDOW_MS, report);
    let max_keys = settings.number("max_keys", MAX_KEYS, report);
    let id_field = settings.text("id_field", report);
    settings.check_unread_keys(&UnparsedKeys::NONE, report);
    if enabled && matches!(buffer, BufferPlan::Ring { .. }) {
        let message = "a `ring` buffer is in memory and cannot store idempotency keys. Use a \
                       buffer of type `file`, `cluster`, `nats` or `kafka`";
        report.error(settings.pointer(), message);
    }

    IdempotencyPlan {
        enabled,
        window_ms: window_ms.unwrap_or(defaults.window_ms),
        max_keys: max_keys.unwrap_or(defaults.max_keys),
        id_field: id_field.map(str::to_owned),
    }
}
