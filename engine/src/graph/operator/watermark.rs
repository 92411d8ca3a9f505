//! Event-time watermark of a stateful operator.
//!
//! Each partition of each input is a *channel*. The watermark follows the slowest channel, including
//! one that has sent nothing yet, so channels can be read in any order. An idle channel is ignored,
//! and once all input is idle the wall clock takes over, so that the last window also closes.
//!
//! After another operator, the watermark also stays behind what that operator may still emit.
//!
//! Whether a message is late is judged against the earlier messages of its own channel. The verdict
//! then depends neither on how channels are interleaved nor on where batches end.
//!
//! Stored data is often not sorted by time. Unless `wait` is set, a source that is read once therefore
//! holds the watermark back until it ends, as far as [`HELD_STATE_BYTES_MAX`] allows.

use hermod_sdk::{Message, SourceBoundedness, TransformError};
use jiff::tz::TimeZone;

use super::{OperatorContext, OperatorInput, OperatorStateStore, StateDecoder, StateEncoder};
use crate::graph::{timestamp::unix_time_at, timestamp_at};

/// Key prefixes of the watermark's state entries. Versions before 0.3.0 used 2 for their channels.
const WATERMARK: u8 = 1;
const CHANNEL: u8 = 3;

/// How far ahead of the wall clock an event can be and still advance the watermark.
const CLOCK_SKEW_MAX_MS: i64 = 300_000;

/// Event times below this, which have up to eight digits in seconds, are taken for offsets from zero.
const RELATIVE_TIME_MAX_MS: i64 = 100_000_000_000;

/// The allowed lateness if `wait` is not set.
const DEFAULT_WAIT_MS: i64 = 10_000;

/// State size up to which windows stay open for the end of a source (I9). Above it they close as in a
/// stream, so that sorted input of any size still passes.
pub(crate) const HELD_STATE_BYTES_MAX: usize = 128 << 20;

/// A pipe can carry a file or a live stream. It counts as a stream while it pauses for this long, and
/// after it has been open for this long.
const PIPE_PAUSE_MS: i64 = 2_000;
const PIPE_HOLD_MS: i64 = 60_000;

/// Event-time settings of a stateful operator.
#[derive(Clone, Debug)]
pub(crate) struct EventTimeClock {
    /// Path of the timestamp in the payload. If unset, the message's event time is used, or else
    /// its ingest time.
    pub(crate) time_path: Option<String>,
    /// The time zone of timestamps without an offset.
    pub(crate) zone: TimeZone,
    /// How long a channel can be idle before it stops holding back the watermark. 0 waits forever.
    pub(crate) idle_ms: i64,
    /// The length of the operator's windows.
    pub(crate) window_ms: i64,
    /// The allowed lateness, if the user chose one.
    pub(crate) wait_ms: Option<i64>,
}

/// The stored progress of a channel.
#[derive(Clone, Copy, PartialEq, Eq)]
struct ChannelProgress {
    /// The latest event time.
    newest_ms: i64,
    /// When the last message was processed.
    seen_at_ms: i64,
}

impl ChannelProgress {
    const SILENT: Self = Self {
        newest_ms: i64::MIN,
        seen_at_ms: i64::MIN,
    };

    fn load(key: &[u8], cx: &OperatorContext<'_>) -> Self {
        cx.get(key).map_or(Self::SILENT, |value| {
            let mut reader = StateDecoder::new(value);
            Self {
                newest_ms: reader.time(),
                seen_at_ms: reader.time(),
            }
        })
    }
}

/// Follows the event time of one channel over consecutive messages.
pub(crate) struct ChannelClock<'a> {
    input_index: usize,
    partition: Option<&'a str>,
    key: Vec<u8>,
    stored: ChannelProgress,
    progress: ChannelProgress,
    operator_watermark: i64,
    has_source_order: bool,
}

impl<'a> ChannelClock<'a> {
    /// Loads the channel of a message, if it arrived on one of the operator's inputs.
    pub(crate) fn load(
        clock: &EventTimeClock,
        message: &'a Message,
        cx: &OperatorContext<'_>,
    ) -> Option<Self> {
        let input_index = cx.inputs.iter().position(|input| input.carries(message))?;
        let input = &cx.inputs[input_index];
        let partition = input.partition_of(message);
        let key = channel_key(input, partition.unwrap_or_default());
        let stored = ChannelProgress::load(&key, cx);

        Some(Self {
            input_index,
            partition,
            key,
            stored,
            progress: stored,
            operator_watermark: EventTimeClock::watermark(cx.store),
            // Any other channel may interleave several partitions, so its order means nothing.
            has_source_order: input.is_direct()
                && !clock.awaits_end_of(input, cx)
                && (input.partitions.is_none() || partition.is_some()),
        })
    }

    /// Returns whether a message belongs to this channel.
    pub(crate) fn carries(&self, message: &Message, cx: &OperatorContext<'_>) -> bool {
        cx.inputs.iter().position(|input| input.carries(message)) == Some(self.input_index)
            && cx.inputs[self.input_index].partition_of(message) == self.partition
    }

    /// Returns the watermark that decides whether the channel's next message is late.
    pub(crate) fn watermark(&self) -> i64 {
        if self.has_source_order {
            self.operator_watermark.max(self.progress.newest_ms)
        } else {
            self.operator_watermark
        }
    }

    /// Records a message's event time.
    pub(crate) fn record(&mut self, time_ms: i64, cx: &OperatorContext<'_>) {
        if time_ms <= cx.now_ms() + CLOCK_SKEW_MAX_MS {
            self.progress = ChannelProgress {
                newest_ms: self.progress.newest_ms.max(time_ms),
                seen_at_ms: cx.now_ms(),
            };
        }
    }

    pub(crate) fn store(self, cx: &mut OperatorContext<'_>) {
        if self.progress != self.stored {
            let value = StateEncoder::default()
                .time(self.progress.newest_ms)
                .time(self.progress.seen_at_ms);
            cx.put(&self.key, &value.into_bytes());
        }
    }
}

impl EventTimeClock {
    /// Returns a message's event time in milliseconds since the Unix epoch.
    ///
    /// # Errors
    /// Fails if the field is missing or is not a timestamp.
    pub(crate) fn event_time(
        &self,
        message: &mut Message,
        cx: &OperatorContext<'_>,
    ) -> Result<i64, TransformError> {
        let Some(path) = &self.time_path else {
            return Ok(message.event_time_ms.unwrap_or(message.ingest_time_ms));
        };
        let time = match timestamp_at(message, path, &self.zone) {
            // A count of seconds passes through the numbers that look like dates.
            Err(error) if counts_from_zero(cx) => unix_time_at(message, path).ok_or(error)?,
            result => result?,
        };
        Ok(time.as_millisecond())
    }

    pub(crate) fn allowed_lateness_ms(&self) -> i64 {
        self.wait_ms.unwrap_or(DEFAULT_WAIT_MS)
    }

    /// Returns whether windows should stay open until an input ends.
    fn awaits_end_of(&self, input: &OperatorInput, cx: &OperatorContext<'_>) -> bool {
        if self.wait_ms.is_some() {
            return false;
        }
        match input.boundedness {
            SourceBoundedness::Bounded => true,
            SourceBoundedness::Unknown => {
                let open_ms = cx
                    .timing
                    .input_time_ms()
                    .saturating_sub(cx.timing.opened_at);
                let is_flowing = cx.idle_ms().is_none_or(|idle_ms| idle_ms < PIPE_PAUSE_MS);
                self.time_path.is_some() && is_flowing && open_ms < PIPE_HOLD_MS
            }
            _ => false,
        }
    }

    /// Returns whether windows should stay open for an input that has not ended yet.
    pub(crate) fn awaits_end(&self, cx: &OperatorContext<'_>) -> bool {
        cx.inputs
            .iter()
            .any(|input| !input.is_finished && self.awaits_end_of(input, cx))
    }

    /// Returns the watermark at which a window that ends at `end_ms` closes.
    pub(crate) fn deadline(&self, end_ms: i64) -> i64 {
        end_ms.saturating_add(self.allowed_lateness_ms())
    }

    /// Returns for how much event time a window is open.
    pub(crate) fn span_ms(&self) -> i64 {
        self.window_ms + self.allowed_lateness_ms()
    }

    /// Records a message's event time, and returns the watermark that decides whether it is late.
    pub(crate) fn observe(
        &self,
        message: &Message,
        time_ms: i64,
        cx: &mut OperatorContext<'_>,
    ) -> i64 {
        let Some(mut channel) = ChannelClock::load(self, message, cx) else {
            // The message was buffered under an earlier version of the graph.
            return Self::watermark(cx.store);
        };

        let watermark = channel.watermark();
        channel.record(time_ms, cx);
        channel.store(cx);
        watermark
    }

    /// Records the time just before an upcoming message.
    pub(crate) fn observe_upcoming(&self, message: &Message, cx: &mut OperatorContext<'_>) {
        let mut next = message.clone();
        if let Ok(time_ms) = self.event_time(&mut next, cx) {
            self.observe(&next, time_ms.saturating_sub(1), cx);
        }
    }

    /// Returns the current watermark, or `i64::MIN` if there is none yet.
    pub(crate) fn watermark(store: &OperatorStateStore) -> i64 {
        store.time_of(WATERMARK)
    }

    /// Returns the event time of an input's slowest channel, or `None` if it is idle or finished.
    pub(crate) fn input_watermark(
        &self,
        input: &OperatorInput,
        cx: &OperatorContext<'_>,
    ) -> Option<i64> {
        if input.is_finished {
            return None;
        }
        let partitions = input.partitions.as_deref().unwrap_or_default();
        // Next to partitions, this channel has only strays such as replays. Nothing waits for it to
        // start, or waits for it forever.
        let unpartitioned = ChannelProgress::load(&channel_key(input, ""), cx);
        let counts =
            partitions.is_empty() || (unpartitioned != ChannelProgress::SILENT && self.idle_ms > 0);

        let readable_since_ms = cx.timing.opened_at.max(input.paused_at_ms);
        let upstream = input.upstream_progress.as_ref();
        let input_time_ms = upstream
            .map_or(i64::MAX, |progress| progress.input_time_ms)
            .min(cx.timing.input_time_ms());
        let slowest_ms = partitions
            .iter()
            .map(|partition| ChannelProgress::load(&channel_key(input, partition), cx))
            .chain(counts.then_some(unpartitioned))
            .filter(|channel| {
                let silent_since_ms = channel.seen_at_ms.max(readable_since_ms);
                self.idle_ms == 0 || input_time_ms - silent_since_ms < self.idle_ms
            })
            .map(|channel| channel.newest_ms)
            .min();

        // An upstream operator with open windows is silent, but not idle.
        match upstream.and_then(|progress| progress.watermark_ms) {
            Some(limit_ms) => Some(
                slowest_ms
                    .unwrap_or(input_time_ms - self.idle_ms)
                    .min(limit_ms),
            ),
            None => slowest_ms,
        }
    }

    /// Advances the watermark and returns it.
    pub(crate) fn advance(&self, cx: &mut OperatorContext<'_>) -> i64 {
        if self.awaits_end(cx) && cx.store.bytes() <= HELD_STATE_BYTES_MAX {
            return Self::watermark(cx.store);
        }

        let by_events = cx
            .inputs
            .iter()
            .filter_map(|input| self.input_watermark(input, cx))
            .min();
        let is_quiet =
            self.idle_ms > 0 && cx.idle_ms().is_some_and(|idle_ms| idle_ms >= self.idle_ms);
        let clock_ms = cx
            .inputs
            .iter()
            .filter_map(|input| input.upstream_progress.as_ref())
            .map(|progress| progress.input_time_ms)
            .fold(cx.now_ms(), i64::min);
        let by_clock = is_quiet.then_some(clock_ms - self.idle_ms);

        if let Some(time_ms) = by_events.or(by_clock).or_else(|| final_event_time(cx)) {
            Self::close_until(time_ms, cx);
        }
        Self::watermark(cx.store)
    }

    /// Raises the watermark to `time_ms`, closing everything before it.
    pub(crate) fn close_until(time_ms: i64, cx: &mut OperatorContext<'_>) {
        cx.raise_time(WATERMARK, time_ms);
    }
}

/// Returns the latest event time once every input has ended. Other sources may keep the workflow
/// running, and the windows that waited for the end must not wait for those.
fn final_event_time(cx: &OperatorContext<'_>) -> Option<i64> {
    if !cx.inputs.iter().all(|input| input.is_finished) {
        return None;
    }
    cx.with_prefix(&[CHANNEL])
        .map(|(_, progress)| StateDecoder::new(progress).time())
        .max()
}

/// Returns whether the operator has already seen times that are offsets from zero.
fn counts_from_zero(cx: &OperatorContext<'_>) -> bool {
    cx.with_prefix(&[CHANNEL])
        .map(|(_, progress)| StateDecoder::new(progress).time())
        .chain([EventTimeClock::watermark(cx.store)])
        .any(|time_ms| (1..RELATIVE_TIME_MAX_MS).contains(&time_ms))
}

fn channel_key(input: &OperatorInput, partition: &str) -> Vec<u8> {
    StateEncoder::key(CHANNEL)
        .text(input.side.as_deref().unwrap_or_default().as_bytes())
        .text(input.origin.as_bytes())
        .text(input.relay().unwrap_or_default().as_bytes())
        .text(partition.as_bytes())
        .into_bytes()
}
