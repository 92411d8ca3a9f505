//! Parses the retention settings.

use hermod_sdk::parse_size;
use serde_json::{Map, Value, json};

use crate::plan::{
    BufferPlan, DocumentSection, RetentionPlan, UnparsedKeys, ValidationReport,
    extra_settings::{BUFFER_SINK, KEEP},
};

/// One minute to one year, in milliseconds.
const DURATION_MS: std::ops::RangeInclusive<u64> = 60_000..=31_622_400_000;

/// Parses `keep: {for: 24h, bytes: 10GiB}`.
pub(super) fn read(
    section: &mut DocumentSection<'_>,
    buffer: &BufferPlan,
    extra_settings: &mut Map<String, Value>,
    report: &mut ValidationReport,
) {
    let pointer = section.pointer_to(KEEP);
    let Some(mut keep) = section.section(KEEP, report) else {
        return;
    };
    let for_ms = keep.duration_ms("for", DURATION_MS, report);
    let bytes = keep.value("bytes").and_then(|value| {
        let size = match value {
            Value::String(text) => parse_size(text),
            value => value.as_u64(),
        };
        let size = size.filter(|size| *size > 0);
        if size.is_none() {
            report.error(
                keep.pointer_to("bytes"),
                "must be a size such as `500MiB` or `10GiB`",
            );
        }
        size
    });
    keep.check_unread_keys(&UnparsedKeys::NONE, report);
    if matches!(buffer, BufferPlan::Ring { .. }) || extra_settings.contains_key(BUFFER_SINK) {
        let message = "retaining delivered messages requires a buffer of type `file` or `cluster`";
        report.error(pointer, message);
        return;
    }
    let plan = RetentionPlan {
        duration_ms: for_ms.unwrap_or(RetentionPlan::DEFAULT.duration_ms),
        bytes: bytes.unwrap_or(RetentionPlan::DEFAULT.bytes),
    };
    let setting = json!({"for_ms": plan.duration_ms, "bytes": plan.bytes});
    extra_settings.insert(KEEP.to_owned(), setting);
}
