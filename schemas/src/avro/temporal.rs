//! Converts dates and times between Avro's integer counts and ISO 8601 strings.

use jiff::{Timestamp, civil, tz::TimeZone};

use super::arena::AvroType;

/// Resolution of a time or timestamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AvroTimeUnit {
    Millis,
    Micros,
    Nanos,
}

impl AvroTimeUnit {
    const fn nanos(self) -> i128 {
        match self {
            Self::Millis => 1_000_000,
            Self::Micros => 1_000,
            Self::Nanos => 1,
        }
    }

    /// Returns the unit's display name.
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Millis => "milliseconds",
            Self::Micros => "microseconds",
            Self::Nanos => "nanoseconds",
        }
    }

    /// Converts nanoseconds to this unit. Returns `None` on precision loss or overflow.
    fn convert_nanos(self, nanos: i128) -> Option<i64> {
        let count = i64::try_from(nanos / self.nanos()).ok()?;
        (nanos % self.nanos() == 0).then_some(count)
    }
}

/// Parses a date into days since the Unix epoch.
pub(super) fn parse_date(text: &str) -> Option<i64> {
    let date: civil::Date = text.parse().ok()?;
    let instant = TimeZone::UTC.to_timestamp(date.at(0, 0, 0, 0)).ok()?;
    Some(instant.as_second().div_euclid(86_400))
}

/// Parses a time of day into units since midnight.
pub(super) fn parse_time(text: &str, unit: AvroTimeUnit) -> Option<i64> {
    let time: civil::Time = text.parse().ok()?;
    let seconds = i64::from(time.hour()) * 3600 + i64::from(time.minute()) * 60;
    let seconds = seconds + i64::from(time.second());
    unit.convert_nanos(i128::from(seconds) * 1_000_000_000 + i128::from(time.subsec_nanosecond()))
}

/// Parses a timestamp into units since the Unix epoch.
pub(super) fn parse_timestamp(text: &str, unit: AvroTimeUnit) -> Option<i64> {
    let instant: Timestamp = text.parse().ok()?;
    unit.convert_nanos(instant.as_nanosecond())
}

/// Parses a timestamp without a time zone into units since the Unix epoch.
pub(super) fn parse_local_timestamp(text: &str, unit: AvroTimeUnit) -> Option<i64> {
    let time: civil::DateTime = text.parse().ok()?;
    let instant = TimeZone::UTC.to_timestamp(time).ok()?;
    unit.convert_nanos(instant.as_nanosecond())
}

/// Parses an ISO 8601 duration into Avro's three unsigned integers: months, days and milliseconds.
pub(super) fn parse_duration(text: &str) -> Option<[u32; 3]> {
    let span: jiff::Span = text.parse().ok()?;
    let months = i64::from(span.get_years()) * 12 + i64::from(span.get_months());
    let days = i64::from(span.get_weeks()) * 7 + i64::from(span.get_days());
    let seconds = i64::from(span.get_hours()) * 3600 + span.get_minutes() * 60 + span.get_seconds();
    let nanos = span.get_microseconds() * 1000 + span.get_nanoseconds();
    let millis = seconds
        .checked_mul(1000)?
        .checked_add(span.get_milliseconds())?;
    if nanos % 1_000_000 != 0 {
        return None;
    }
    let number = |number: i64| u32::try_from(number).ok();
    Some([
        number(months)?,
        number(days)?,
        number(millis + nanos / 1_000_000)?,
    ])
}

/// Formats an Avro count as an ISO 8601 string. Returns `None` if it is out of range.
pub(super) fn format_count(avro_type: &AvroType, count: i64) -> Option<String> {
    let instant = |unit: AvroTimeUnit| {
        let nanos = i128::from(count) * unit.nanos();
        Timestamp::from_nanosecond(nanos).ok()
    };
    Some(match avro_type {
        AvroType::Date => {
            let seconds = count.checked_mul(86_400)?;
            let day = Timestamp::from_second(seconds).ok()?;
            TimeZone::UTC.to_datetime(day).date().to_string()
        }
        AvroType::Time(unit) => {
            let time = instant(*unit).filter(|_| count >= 0)?;
            let time = TimeZone::UTC.to_datetime(time);
            (time.date() == civil::date(1970, 1, 1)).then(|| time.time().to_string())?
        }
        AvroType::Timestamp(unit) => instant(*unit)?.to_string(),
        AvroType::LocalTimestamp(unit) => TimeZone::UTC.to_datetime(instant(*unit)?).to_string(),
        _ => return None,
    })
}

/// Formats an ISO 8601 duration.
pub(super) fn format_duration(months: u32, days: u32, millis: u32) -> String {
    let (seconds, millis) = (millis / 1000, millis % 1000);
    format!("P{months}M{days}DT{seconds}.{millis:03}S")
}
