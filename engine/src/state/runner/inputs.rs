//! Tracks the sources of an event-time operator, and decides which of them get backpressure.

use std::collections::{BTreeMap, VecDeque};

use hermod_sdk::Text;

use crate::{
    graph::operator::{EventTimeClock, OperatorContext, OperatorInput, OutputProgress},
    ingest::alignment::{AlignmentRequest, OutputReport, SourceAlignment},
};

/// State size from which sources are paused. Pausing also delays a source's other sinks, which is
/// not worth it for less.
const ALIGNMENT_BYTES_MIN: usize = 32 << 20;

/// How many messages the sources may be read ahead of an operator that aligns them. Without a limit,
/// a source would have filled the buffer by the time that the operator finds it to be ahead.
const BACKLOG_MAX: u64 = 32_768;

/// Maximum number of reports kept of one upstream operator (I9).
const REPORTS_MAX: usize = 4096;

/// The reports of an upstream operator. They must not overtake its messages in the buffer.
#[derive(Default)]
struct ReportQueue(VecDeque<OutputReport>);

impl ReportQueue {
    fn push(&mut self, report: OutputReport) {
        if self.0.len() == REPORTS_MAX || self.0.back().is_some_and(|last| last.seq == report.seq) {
            self.0.pop_back();
        }
        self.0.push_back(report);
    }

    /// Returns the progress that holds once all messages before `next` are processed.
    fn advance_to(&mut self, next: u64) -> OutputProgress {
        while self.0.get(1).is_some_and(|report| report.seq <= next) {
            self.0.pop_front();
        }
        self.0
            .front()
            .filter(|report| report.seq <= next)
            .map_or(OutputProgress::UNKNOWN, |report| report.progress.clone())
    }
}

/// Holds back the progress of a `wait` step until it has released the messages that preceded it.
#[derive(Default)]
struct ProgressDelay(VecDeque<OutputProgress>);

impl ProgressDelay {
    /// Records the current progress, and returns that of `delay_ms` earlier.
    fn apply(&mut self, current: &OutputProgress, delay_ms: i64) -> OutputProgress {
        let spacing_ms = delay_ms / REPORTS_MAX as i64;
        if self
            .0
            .back()
            .is_none_or(|last| current.input_time_ms - last.input_time_ms > spacing_ms)
        {
            self.0.push_back(current.clone());
        }

        let input_time_ms = current.input_time_ms - delay_ms;
        let is_released = |progress: &OutputProgress| progress.input_time_ms <= input_time_ms;
        while self.0.get(1).is_some_and(is_released) {
            self.0.pop_front();
        }

        let released = self.0.front().filter(|progress| is_released(progress));
        OutputProgress {
            watermark_ms: current.watermark_ms.map(|_| {
                released
                    .and_then(|progress| progress.watermark_ms)
                    .unwrap_or(i64::MIN)
            }),
            input_time_ms,
            finished: released.map_or_default(|progress| progress.finished.clone()),
        }
    }
}

/// The inputs of an open operator.
pub(super) struct InputTracker {
    pub(super) inputs: Vec<OperatorInput>,
    /// For each source that has ended, a sequence number after its last message.
    ends: BTreeMap<Text, u64>,
    reports: BTreeMap<Text, ReportQueue>,
    delays: BTreeMap<Text, ProgressDelay>,
}

impl InputTracker {
    pub(super) fn new(inputs: Vec<OperatorInput>) -> Self {
        Self {
            inputs,
            ends: BTreeMap::new(),
            reports: BTreeMap::new(),
            delays: BTreeMap::new(),
        }
    }

    /// Updates the inputs of an operator that has processed all messages before `next`.
    pub(super) fn refresh(
        &mut self,
        alignment: &SourceAlignment,
        next: u64,
        buffer_end: impl Fn() -> u64,
    ) {
        for input in &mut self.inputs {
            input.paused_at_ms = input
                .sources
                .iter()
                .filter_map(|source| alignment.activity(source).paused_at_ms)
                .max()
                .unwrap_or(i64::MIN);

            let origin = alignment.activity(&input.origin);
            input.boundedness = origin.boundedness;
            input.partitions = origin.partitions.map(Vec::from_iter);
            if let Some(step) = &input.upstream {
                let reports = self.reports.entry(step.clone()).or_default();
                if let Some(report) = alignment.output_of(step) {
                    reports.push(report);
                }
                let mut progress = reports.advance_to(next);
                if input.upstream_delay_ms > 0 {
                    let delay = self.delays.entry(step.clone()).or_default();
                    progress = delay.apply(&progress, input.upstream_delay_ms);
                }
                input.is_finished = progress.finished.contains(&input.origin);
                input.upstream_progress = Some(progress);
                continue;
            }

            if origin.has_ended {
                self.ends
                    .entry(input.origin.clone())
                    .or_insert_with(&buffer_end);
            } else {
                self.ends.remove(&input.origin);
            }
            input.is_finished = self.ends.get(&input.origin).is_some_and(|end| next >= *end);
        }
    }
}

/// Returns the progress of an operator that has emitted everything that is due.
pub(super) fn output_progress(
    clock: Option<&EventTimeClock>,
    cx: &OperatorContext<'_>,
) -> OutputProgress {
    let upstream = cx
        .inputs
        .iter()
        .filter_map(|input| input.upstream_progress.as_ref());
    let watermark_ms = match clock {
        Some(clock) => Some(EventTimeClock::watermark(cx.store).saturating_sub(clock.span_ms())),
        None => upstream
            .clone()
            .filter_map(|progress| progress.watermark_ms)
            .min(),
    };
    let input_time_ms = upstream
        .map(|progress| progress.input_time_ms)
        .fold(cx.timing.input_time_ms(), i64::min);
    let finished = cx
        .inputs
        .iter()
        .map(|input| &input.origin)
        .filter(|origin| {
            cx.inputs
                .iter()
                .all(|input| input.is_finished || input.origin != **origin)
        })
        .cloned()
        .collect();

    OutputProgress {
        watermark_ms,
        input_time_ms,
        finished,
    }
}

/// Asks to pause the sources that are more than a window ahead of the slowest input (I9).
pub(super) fn alignment_request(
    clock: &EventTimeClock,
    alignment: &SourceAlignment,
    backlog: u64,
    cx: &OperatorContext<'_>,
) -> AlignmentRequest {
    let mut request = AlignmentRequest::default();
    if cx.store.bytes() < ALIGNMENT_BYTES_MIN || cx.inputs.len() < 2 {
        return request;
    }

    // An input whose sources have ended gains nothing from pausing the others.
    let active: Vec<_> = cx
        .inputs
        .iter()
        .filter(|input| {
            input
                .sources
                .iter()
                .any(|source| !alignment.activity(source).has_ended)
        })
        .filter_map(|input| Some((input, clock.input_watermark(input, cx)?)))
        .collect();
    let Some(slowest_ms) = active.iter().map(|(_, time_ms)| *time_ms).min() else {
        return request;
    };

    for (input, time_ms) in active {
        if backlog > BACKLOG_MAX || time_ms > slowest_ms.saturating_add(clock.span_ms()) {
            request.ahead.extend_from_slice(&input.sources);
        } else {
            request.awaited.extend_from_slice(&input.sources);
        }
    }
    request
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_does_not_overtake_delayed_messages() {
        let mut delay = ProgressDelay::default();
        for (now_ms, watermark_ms, finished) in [
            (1000, i64::MIN, 0),
            (1400, i64::MIN, 0),
            (1500, 1000, 1),
            (1900, 1400, 1),
        ] {
            let current = OutputProgress {
                watermark_ms: Some(now_ms),
                input_time_ms: now_ms,
                finished: vec!["a".into()],
            };
            let delayed = delay.apply(&current, 500);
            assert_eq!(delayed.watermark_ms, Some(watermark_ms));
            assert_eq!(delayed.finished.len(), finished);
        }
    }
}
