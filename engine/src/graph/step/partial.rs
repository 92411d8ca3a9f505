//! Marks the results that may be incomplete, because the limit of the state closed their window (I12).

use crate::graph::operator::OperatorContext;

pub(super) const PARTIAL_FIELD: &str = "window_partial";

/// State key of the time to which the limit has raised the watermark.
const FORCED_UNTIL: u8 = 20;

pub(super) fn forced_until(cx: &OperatorContext<'_>) -> i64 {
    cx.store.time_of(FORCED_UNTIL)
}

pub(super) fn force_until(time_ms: i64, cx: &mut OperatorContext<'_>) {
    cx.raise_time(FORCED_UNTIL, time_ms);
}
