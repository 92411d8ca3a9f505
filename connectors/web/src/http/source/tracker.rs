//! Decides from which value the next poll may start.
//!
//! A poll is no snapshot. A record on the first page can change while the last one is read, and a
//! record on the last page can change later still. So the watermark is not the highest value that
//! a poll has read, but the highest that existed when it began. Every change that the poll may have
//! missed has at least that value.

use std::time::Duration;

use hermod_sdk::{ConnectorError, ErrorKind};
use jiff::Timestamp;
use tokio::time::Instant;

use super::{config::HttpChangeTracking, records::PolledRecord, watermark::ChangeWatermark};

const SECOND: i128 = 1_000_000_000;
const DAY: i128 = 86_400 * SECOND;
/// Every time zone's offset is a multiple of this.
const QUARTER_HOUR: i128 = 900 * SECOND;

/// Minimum time for which the content of a record is compared although its timestamp is the same.
const SETTLE_TIME_MIN: Duration = Duration::from_mins(5);

/// Follows the values of the `changes.field`.
pub(super) struct ChangeTracker {
    changes: HttpChangeTracking,
    /// The configured `start`.
    start: Option<ChangeWatermark>,
    watermark: Option<ChangeWatermark>,
    /// The highest value in any poll since the source was opened.
    highest_ever: Option<i128>,
    /// A multiple of the timestamps' resolution, in nanoseconds: all their differences are too.
    resolution: i128,
    poll: PollValues,
}

/// What the current poll has read.
#[derive(Default)]
struct PollValues {
    start: Option<PollStart>,
    highest: Option<ChangeWatermark>,
    /// The highest value since the last first page.
    highest_in_list: Option<i128>,
    initial_watermark: Option<ChangeWatermark>,
    initial_floor: Option<i128>,
    is_out_of_order: bool,
}

#[derive(Clone, Copy)]
struct PollStart {
    requested_at: Instant,
    service_time: i128,
    /// The highest value up to and including the first page.
    highest: Option<i128>,
}

impl ChangeTracker {
    pub(super) fn new(
        changes: &HttpChangeTracking,
        stored: Option<&str>,
    ) -> Result<Self, ConnectorError> {
        let watermark = stored.map(|text| {
            ChangeWatermark::parse(text, changes.unit).ok_or_else(|| {
                let message = format!(
                    "the source position is corrupt: `{text}` is neither a timestamp nor a number"
                );
                ConnectorError::new(ErrorKind::Corrupt, message)
                    .with_remedy("reset the position to reread all records")
            })
        });
        // `check` has verified that it parses.
        let start = changes.start.as_ref();
        Ok(Self {
            start: start.and_then(|text| ChangeWatermark::parse(text, changes.unit)),
            changes: changes.clone(),
            watermark: watermark.transpose()?,
            highest_ever: None,
            resolution: DAY,
            poll: PollValues::default(),
        })
    }

    pub(super) fn watermark(&self) -> Option<&ChangeWatermark> {
        self.watermark.as_ref()
    }

    /// Returns the value below which all records have been read.
    pub(super) fn floor(&self) -> Option<i128> {
        let floor = self.watermark().map(|value| value.minus_lag(self.lag()));
        floor.max(self.start.as_ref().map(|start| start.value))
    }

    /// Returns the parameter that requests the records from the floor on, and its value.
    pub(super) fn floor_parameter(&self) -> Option<(&str, String)> {
        match (self.watermark(), self.start.as_ref()) {
            (Some(watermark), Some(start)) if watermark.minus_lag(self.lag()) < start.value => {
                self.parameter(start, Duration::ZERO)
            }
            (Some(watermark), _) => {
                self.parameter(watermark, self.lag().max(Duration::from_nanos(1)))
            }
            (None, start) => self.parameter(start?, Duration::ZERO),
        }
    }

    /// Returns the value from which a sorted list can be requested anew after a page, with the
    /// parameter that does so. The service may read it as "after" or as "from".
    pub(super) fn parameter_after(&self, page: &[PolledRecord]) -> Option<(i128, &str, String)> {
        let values = page.iter().filter_map(|record| record.watermark.as_ref());
        if !self.is_ascending() || !values.clone().is_sorted_by_key(|value| value.value) {
            return None;
        }

        let last = values.clone().next_back()?;
        let from = if last.is_time {
            last
        } else {
            values.rev().find(|earlier| earlier.value < last.value)?
        };
        let (name, text) = self.parameter(from, Duration::from_nanos(1))?;
        (Some(from.value) >= self.floor()).then_some((from.value, name, text))
    }

    pub(super) fn start_poll(&mut self) {
        self.poll = PollValues {
            initial_watermark: self.watermark.clone(),
            initial_floor: self.floor(),
            ..PollValues::default()
        };
    }

    /// Notes that the poll continues with a new first page.
    pub(super) fn start_list(&mut self) {
        self.poll.highest_in_list = None;
    }

    /// Notes a page before its records are admitted.
    pub(super) fn start_page(
        &mut self,
        records: &[PolledRecord],
        requested_at: Instant,
        service_time: Timestamp,
    ) {
        for watermark in records
            .iter()
            .filter_map(|record| record.watermark.as_ref())
        {
            let value = watermark.value;
            if value % QUARTER_HOUR != 0 {
                self.resolution = gcd(self.resolution, gcd(value, QUARTER_HOUR));
            }
            self.resolution = gcd(self.resolution, value - self.highest_ever.unwrap_or(value));
            self.highest_ever = self.highest_ever.max(Some(value));
        }

        self.poll.start.get_or_insert(PollStart {
            requested_at,
            service_time: service_time.as_nanosecond(),
            highest: self.highest_ever,
        });
    }

    /// Returns whether a record's value is at or above the floor. `is_repeat` says that an earlier
    /// page had the record too.
    ///
    /// # Errors
    /// Fails if the floor has passed the record in this poll, because the list is not sorted.
    pub(super) fn admit(
        &mut self,
        watermark: &ChangeWatermark,
        is_repeat: bool,
    ) -> Result<bool, ConnectorError> {
        let value = Some(watermark.value);
        let floor = self.floor();
        if !is_repeat {
            let highest = self.poll.highest_in_list;
            if value < floor && value >= self.poll.initial_floor && highest >= floor {
                return Err(out_of_order_error(watermark));
            }
            let lateness = highest.map_or(0, |highest| highest - watermark.value);
            self.poll.is_out_of_order |=
                lateness > watermark.value - watermark.minus_lag(self.lag());
            self.poll.highest_in_list = highest.max(value);
        }

        if value > self.poll.highest.as_ref().map(|highest| highest.value) {
            self.poll.highest = Some(watermark.clone());
        }
        Ok(value >= floor)
    }

    /// Returns whether the list is declared to be sorted, and has been so far.
    pub(super) fn is_ascending(&self) -> bool {
        self.changes.ascending && !self.poll.is_out_of_order
    }

    /// Returns the highest watermark that the current poll justifies, if it has skipped nothing.
    pub(super) fn justified_watermark(&self) -> Option<ChangeWatermark> {
        let highest = self.poll.highest.as_ref()?;
        let start = self.poll.start?;
        if highest.is_time {
            highest.lowered_to(self.justified_time(highest.value, start), self.changes.unit)
        } else if self.is_ascending() {
            // A change gets a number of its own, and so moves its record to the end of the list.
            Some(highest.clone())
        } else {
            highest.lowered_to(start.highest?, None)
        }
    }

    fn justified_time(&self, highest: i128, start: PollStart) -> i128 {
        // The records' clock may be behind the `Date` header, as it is for local times without a
        // zone. But it cannot have advanced by more than the poll took.
        let is_recent = highest > start.service_time - DAY;
        let duration = start.requested_at.elapsed().as_nanos() as i128;
        let existed = if is_recent {
            highest - duration
        } else {
            highest
        };
        let existed = start.highest.map_or(existed, |first| first.max(existed));

        // The header also keeps a future-dated record from hiding all before it.
        let time = self.round_down(existed.min(start.service_time).min(highest), highest);

        // A late record's timestamp is rounded down too, which can put it before the lag. The floor
        // goes just below that, for the services that return only what comes after it.
        let lag = self.lag().as_nanos() as i128;
        if lag > 0 && time + lag > start.service_time - DAY {
            self.round_down(time - lag, highest) + lag - 1
        } else {
            time
        }
    }

    /// Returns the timestamp that a change at `time` has at least. `sample` is any timestamp.
    fn round_down(&self, time: i128, sample: i128) -> i128 {
        time - (time - sample).rem_euclid(self.resolution)
    }

    /// Raises the watermark, and returns whether it was lower.
    pub(super) fn advance(&mut self, watermark: ChangeWatermark) -> bool {
        let is_higher = Some(watermark.value) > self.watermark().map(|current| current.value);
        if is_higher {
            self.watermark = Some(watermark);
        }
        is_higher
    }

    /// Returns to the watermark with which the poll began.
    pub(super) fn roll_back(&mut self) {
        self.watermark.clone_from(&self.poll.initial_watermark);
    }

    /// Returns the floor with which the poll began.
    pub(super) fn initial_floor(&self) -> Option<i128> {
        self.poll.initial_floor
    }

    /// Returns whether the watermark needs a sequence number from an earlier poll to advance.
    pub(super) fn relies_on_earlier_polls(&self) -> bool {
        let number = self.watermark().filter(|watermark| !watermark.is_time);
        number.is_some_and(|number| Some(number.value) < self.highest_ever)
    }

    /// Returns how long a record can change without getting a new timestamp.
    pub(super) fn settle_time(&self) -> Duration {
        Duration::from_nanos(self.resolution as u64) + self.lag().max(SETTLE_TIME_MIN)
    }

    /// Returns a warning if the field is taken for a sequence number but holds the current time.
    pub(super) fn warning(&self) -> Option<String> {
        let highest = self.poll.highest.as_ref().filter(|value| !value.is_time)?;
        let now = self.poll.start?.service_time;
        let units = [("seconds", 1), ("milliseconds", 1000)];
        let (unit, _) = units
            .iter()
            .find(|(_, per_second)| (highest.value / per_second - now).abs() < DAY)?;
        Some(format!(
            "`changes.field` looks like a Unix timestamp, but is read as a sequence number, so late \
             records can be missed. Set `changes.unit: {unit}`"
        ))
    }

    pub(super) fn lag(&self) -> Duration {
        Duration::from_millis(self.changes.lag_ms)
    }

    /// Formats the lower bound. Any `lag` makes it earlier than `from`, for the services that
    /// return only what comes after it.
    fn parameter(&self, from: &ChangeWatermark, lag: Duration) -> Option<(&str, String)> {
        let name = self.changes.parameter.as_deref()?;
        let time = from.format_minus_lag(lag, self.changes.spelling);
        let template = self.changes.template.as_deref().unwrap_or("{}");
        Some((name, template.replace("{}", &time)))
    }
}

fn out_of_order_error(watermark: &ChangeWatermark) -> ConnectorError {
    let message = format!(
        "records are out of order: the one with the value `{}` came after newer ones",
        watermark.text
    );
    ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_remedy(
        "have the service sort by the `changes.field` field, or remove `changes.ascending`",
    )
}

fn gcd(first: i128, second: i128) -> i128 {
    if second == 0 {
        first.abs()
    } else {
        gcd(second, first % second)
    }
}
