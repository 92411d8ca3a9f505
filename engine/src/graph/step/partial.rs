//! Marks the results that may be incomplete, because the limit of the state closed their window (I12).

use crate::graph::operator::{OperatorContext, StateDecoder, StateEncoder};

pub(super) const PARTIAL_FIELD: &str = "window_partial";

/// State key of the time to which the limit has raised the watermark.
const FORCED_UNTIL: u8 = 20;

pub(super) fn forced_until(cx: &OperatorContext<'_>) -> i64 {
    cx.get(&[FORCED_UNTIL])
        .map_or(i64::MIN, |time| StateDecoder::new(time).time())
}

pub(super) fn force_until(time_ms: i64, cx: &mut OperatorContext<'_>) {
    if time_ms > forced_until(cx) {
        cx.put(
            &[FORCED_UNTIL],
            &StateEncoder::default().time(time_ms).into_bytes(),
        );
    }
}
