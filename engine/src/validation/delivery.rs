//! Delivery settings, which appear next to a sink's `config` and are the same for every sink type.

use std::ops::RangeInclusive;

use crate::plan::{
    DeliveryPlan, DocumentSection, OnOutage, OnSlowSink, RetryPlan, UnparsedKeys, ValidationReport,
};

/// Valid messages per batch. A batch must fit in memory alongside everything else (I9).
const BATCH_MESSAGES: RangeInclusive<u64> = 1..=100_000;

/// Valid bytes per batch (I9).
const BATCH_BYTES: RangeInclusive<u64> = 1..=(64 << 20);

/// Valid time to wait for a batch to fill, in milliseconds. Messages remain unwritten in the
/// meantime.
const BATCH_WAIT_MS: RangeInclusive<u64> = 0..=600_000;

/// Valid delay between retries, in milliseconds: up to one day.
const INTERVAL_MS: RangeInclusive<u64> = 0..=86_400_000;

/// Valid number of retries after the first attempt.
const RETRIES: RangeInclusive<u64> = 0..=(u32::MAX as u64);

/// Parses a sink's delivery settings.
pub(super) fn delivery(
    section: &mut DocumentSection<'_>,
    defaults: &DeliveryPlan,
    report: &mut ValidationReport,
) -> DeliveryPlan {
    let mut plan = defaults.clone();
    if let Some(mut batch) = section.section("batch", report) {
        if let Some(messages) = batch.number("messages", BATCH_MESSAGES, report) {
            plan.batch.messages = messages as usize;
        }
        if let Some(bytes) = batch.number("bytes", BATCH_BYTES, report) {
            plan.batch.bytes = bytes as usize;
        }
        if let Some(wait) = batch.duration_ms("wait", BATCH_WAIT_MS, report) {
            plan.batch.wait_ms = wait;
        }
        batch.check_unread_keys(&UnparsedKeys::NONE, report);
    }
    if let Some(mut retry) = section.section("retry", report) {
        let inherited = plan.retry.outage_retries();
        plan.retry = retry_plan(&mut retry, "max_retries", "interval", &plan.retry, report);
        plan.retry.max_retries = plan.retry.explicit_retries().unwrap_or(inherited);
        if let Some(max) = retry.duration_ms("interval_max", INTERVAL_MS, report) {
            if max < plan.retry.interval_ms {
                let message = format!(
                    "must not be less than `interval` ({}ms)",
                    plan.retry.interval_ms
                );
                report.error(retry.pointer_to("interval_max"), message);
            }
            plan.retry.interval_ms_max = max;
        }
        retry.check_unread_keys(&UnparsedKeys::NONE, report);
    }
    let outage_options = [
        ("wait", OnOutage::Wait),
        ("dead_letter", OnOutage::DeadLetter),
    ];
    if let Some(on_outage) = section.one_of("on_outage", &outage_options, report) {
        plan.on_outage = on_outage;
    }
    let slow_sink_options = [("lag", OnSlowSink::Lag), ("block", OnSlowSink::Block)];
    if let Some(on_slow_sink) = section.one_of("on_slow_sink", &slow_sink_options, report) {
        if (on_slow_sink, defaults.on_slow_sink) == (OnSlowSink::Lag, OnSlowSink::Block) {
            let message =
                "must be `block` with a ring buffer, because a slow sink cannot re-read from it";
            report.error(section.pointer_to("on_slow_sink"), message);
        }
        plan.on_slow_sink = on_slow_sink;
    }
    plan.ordered = section.flag("ordered", report).unwrap_or(plan.ordered);
    plan
}

/// Parses how long a message may fail while others succeed, in milliseconds, up to a year.
pub(super) fn dead_letter_after(
    section: &mut DocumentSection<'_>,
    report: &mut ValidationReport,
) -> Option<u64> {
    const KEY: &str = "dead_letter_after";

    if section.value(KEY)? == "never" {
        return Some(u64::MAX);
    }
    section.duration_ms(KEY, 1..=31_536_000_000, report)
}

/// Parses the retry count and initial interval. An initial interval above the maximum raises the
/// maximum. An omitted retry count stays unset.
pub(super) fn retry_plan(
    section: &mut DocumentSection<'_>,
    retries: &'static str,
    interval: &'static str,
    defaults: &RetryPlan,
    report: &mut ValidationReport,
) -> RetryPlan {
    let mut plan = defaults.clone();
    plan.max_retries = match section.number(retries, RETRIES, report) {
        Some(retries) => {
            let retries = u32::try_from(retries).ok();
            let retries = retries.filter(|retries| *retries != RetryPlan::UNSET);
            retries.unwrap_or(u32::MAX)
        }
        None => RetryPlan::UNSET,
    };
    if let Some(interval) = section.duration_ms(interval, INTERVAL_MS, report) {
        plan.interval_ms = interval;
        plan.interval_ms_max = plan.interval_ms_max.max(interval);
    }
    plan
}
