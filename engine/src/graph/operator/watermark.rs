//! Event-time watermark of a stateful operator.
//!
//! The watermark follows the slowest source partition, so partitions can be read at different
//! speeds. An idle partition is ignored after a timeout, and once all input is idle the wall clock
//! takes over, so that the last window also closes. Events with timestamps far in the future do not
//! advance the watermark. Emitted results are never retracted: a message for a closed window is
//! late.

use hermod_sdk::{Message, TransformError, get_path};
use jiff::tz::TimeZone;
use serde_json::Value;

use super::{OperatorContext, StateDecoder, StateEncoder};
use crate::graph::parse_timestamp;

/// Key prefixes of the watermark's state entries.
const WATERMARK: u8 = 1;
const PARTITION: u8 = 2;

/// How far ahead of the wall clock an event can be and still advance the watermark.
const CLOCK_SKEW_MAX_MS: i64 = 300_000;

/// Resolution with which a partition's last activity is stored.
const ACTIVITY_RESOLUTION_MS: i64 = 1000;

/// Event-time settings of a stateful operator.
#[derive(Clone, Debug)]
pub(crate) struct EventTimeClock {
    /// Path of the timestamp in the payload. If unset, the message's event time is used, or else
    /// its ingest time.
    pub(crate) time_path: Option<String>,
    /// How long a partition can be idle before it stops holding back the watermark. 0 waits
    /// forever.
    pub(crate) idle_ms: i64,
}

impl EventTimeClock {
    /// Returns a message's event time in milliseconds since the Unix epoch.
    ///
    /// # Errors
    /// Fails if the field is missing or is not a timestamp.
    pub(crate) fn event_time(&self, message: &mut Message) -> Result<i64, TransformError> {
        let Some(path) = &self.time_path else {
            return Ok(message.event_time_ms.unwrap_or(message.ingest_time_ms));
        };
        let root = message.payload.value();
        let root = root.map_err(|error| TransformError::new(error.to_string()))?;
        let text = match get_path(root, path) {
            Some(Value::String(text)) => text.trim(),
            Some(Value::Number(number)) => number.as_str(),
            _ => return Err(TransformError::new(format!("`{path}` is missing"))),
        };
        let time = parse_timestamp(text, &TimeZone::UTC);
        time.map(jiff::Timestamp::as_millisecond)
            .ok_or_else(|| TransformError::new(format!("`{path}` is not a timestamp: `{text}`")))
    }

    /// Records an event time for the message's partition.
    pub(crate) fn observe(message: &Message, time_ms: i64, cx: &mut OperatorContext<'_>) {
        let position = message
            .position
            .as_ref()
            .filter(|candidate| !candidate.is_unpartitioned());
        let partition = position.and_then(|candidate| candidate.parts().next());
        let source_step = message.resume_point().map_or("", |output| &output.node);
        let key = StateEncoder::key(PARTITION)
            .text(source_step.as_bytes())
            .text(partition.map_or(&[][..], |partition| partition.as_bytes()))
            .into_bytes();
        let now = cx.now_ms();
        let (newest, last_seen) = cx.get(&key).map_or((i64::MIN, i64::MIN), decode_partition);
        let time_ms = if time_ms > now + CLOCK_SKEW_MAX_MS {
            newest
        } else {
            time_ms.max(newest)
        };
        if time_ms > newest || now > last_seen.saturating_add(ACTIVITY_RESOLUTION_MS) {
            let value = StateEncoder::default().time(time_ms).time(now).into_bytes();
            cx.put(&key, &value);
        }
    }

    /// Records the time just before an upcoming message.
    pub(crate) fn observe_upcoming(&self, message: &Message, cx: &mut OperatorContext<'_>) {
        let mut next = message.clone();
        if let Ok(time_ms) = self.event_time(&mut next) {
            Self::observe(&next, time_ms.saturating_sub(1), cx);
        }
    }

    /// Returns the current watermark.
    pub(crate) fn watermark(cx: &OperatorContext<'_>) -> i64 {
        let watermark = cx.get(&[WATERMARK]);
        watermark.map_or(i64::MIN, |bytes| StateDecoder::new(bytes).time())
    }

    /// Advances the watermark and returns it.
    pub(crate) fn advance(&self, cx: &mut OperatorContext<'_>) -> i64 {
        let (now, opened) = (cx.now_ms(), cx.opened_ms());
        let is_active = |seen: i64| self.idle_ms == 0 || now - seen.max(opened) < self.idle_ms;
        let partitions = cx
            .with_prefix(&[PARTITION])
            .map(|(_, value)| decode_partition(value));
        let seen = partitions.filter(|(newest, seen)| *newest > i64::MIN && is_active(*seen));
        let by_events = seen.map(|(newest, _)| newest).min();
        let idle_ms = cx.idle_ms().filter(|idle_ms| *idle_ms >= self.idle_ms);
        let by_clock = idle_ms
            .filter(|_| self.idle_ms > 0)
            .map(|_| now - self.idle_ms);
        let previous = Self::watermark(cx);
        let watermark = previous.max(by_events.max(by_clock).unwrap_or(i64::MIN));
        Self::set(watermark, previous, cx);
        watermark
    }

    /// Raises the watermark to `time_ms`, closing everything before it.
    pub(crate) fn close_until(time_ms: i64, cx: &mut OperatorContext<'_>) {
        let previous = Self::watermark(cx);
        Self::set(previous.max(time_ms), previous, cx);
    }

    fn set(watermark: i64, previous: i64, cx: &mut OperatorContext<'_>) {
        if watermark > previous {
            let value = StateEncoder::default().time(watermark).into_bytes();
            cx.put(&[WATERMARK], &value);
        }
    }
}

fn decode_partition(value: &[u8]) -> (i64, i64) {
    let mut reader = StateDecoder::new(value);
    (reader.time(), reader.time())
}
