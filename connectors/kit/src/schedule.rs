//! Evaluates cron schedules in a time zone.

use croner::{
    Cron,
    parser::{CronParser, FixedTimeRule},
};
use jiff::{Timestamp, tz::TimeZone};

/// A cron expression and the time zone in which it is evaluated.
#[derive(Clone, Debug)]
pub struct CronSchedule {
    cron: Cron,
    zone: TimeZone,
}

impl CronSchedule {
    /// Parses a cron expression.
    pub fn parse_cron(text: &str) -> Result<Cron, String> {
        // Across DST changes, a fixed time such as 2:30 fires once when clocks go back and is not
        // skipped when they go forward.
        let rule = FixedTimeRule::NoWildcard;
        let parser = CronParser::builder().fixed_time_rule(rule).build();
        parser.parse(text.trim()).map_err(|error| {
            let reason = error.to_string().to_lowercase();
            let reason = reason.trim_end_matches('.');
            format!("`{text}` is not a valid cron expression (minute, hour, day, month, weekday): {reason}")
        })
    }

    /// Looks up a time zone by name.
    pub fn parse_zone(name: &str) -> Result<TimeZone, String> {
        TimeZone::get(name.trim()).map_err(|_| {
            format!("unknown time zone `{name}`. Use an IANA name such as `Europe/Berlin`")
        })
    }

    /// Creates a schedule from a cron expression and the name of a time zone.
    pub fn new(text: &str, zone: &str) -> Result<Self, String> {
        Ok(Self {
            cron: Self::parse_cron(text)?,
            zone: Self::parse_zone(zone)?,
        })
    }

    /// Returns the first occurrence after `after`, if there is one.
    pub fn next(&self, after: Timestamp) -> Option<Timestamp> {
        let after = after.to_zoned_datetime(self.zone.clone());
        let next = self.cron.find_next_occurrence(&after, false);
        next.ok().map(|next| next.timestamp())
    }

    /// Returns the last occurrence at or before `until`.
    pub fn latest(&self, until: Timestamp) -> Option<Timestamp> {
        let until = until.to_zoned_datetime(self.zone.clone());
        let latest = self.cron.find_previous_occurrence(&until, true);
        latest.ok().map(|latest| latest.timestamp())
    }

    /// Formats a time as RFC 3339 in the schedule's time zone.
    pub fn format_time(&self, time: Timestamp) -> String {
        time.to_zoned_datetime(self.zone.clone())
            .strftime("%Y-%m-%dT%H:%M:%S%:z")
            .to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn times(cron: &str, zone: &str, after: &str, count: usize) -> Vec<String> {
        let schedule = CronSchedule::new(cron, zone).unwrap();
        let mut time: Timestamp = after.parse().unwrap();
        let mut next = || {
            time = schedule.next(time)?;
            assert_eq!(schedule.latest(time), Some(time));
            Some(schedule.format_time(time))
        };
        std::iter::from_fn(&mut next).take(count).collect()
    }

    #[test]
    fn evaluates_schedule_in_its_time_zone() {
        let berlin = |cron, after| times(cron, "Europe/Berlin", after, 2);
        assert_eq!(
            berlin("0 9 * * MON-FRI", "2026-12-18T12:00:00Z"),
            ["2026-12-21T09:00:00+01:00", "2026-12-22T09:00:00+01:00"]
        );
        assert_eq!(
            berlin(" @daily ", "2026-06-30T22:00:00Z"),
            ["2026-07-02T00:00:00+02:00", "2026-07-03T00:00:00+02:00"]
        );
        assert_eq!(
            times("*/20 * * * * *", "UTC", "2026-12-31T23:59:30Z", 2),
            ["2026-12-31T23:59:40+00:00", "2027-01-01T00:00:00+00:00"]
        );
    }

    #[test]
    fn supports_documented_day_syntax() {
        let utc = |cron| times(cron, "UTC", "2026-01-31T12:00:00Z", 1);
        assert_eq!(utc("0 0 L * *"), ["2026-02-28T00:00:00+00:00"]);
        assert_eq!(utc("0 0 15W * *"), ["2026-02-16T00:00:00+00:00"]);
        assert_eq!(utc("0 0 * * FRI#2"), ["2026-02-13T00:00:00+00:00"]);
        assert_eq!(utc("0 0 1 MAR *"), ["2026-03-01T00:00:00+00:00"]);
        assert_eq!(utc("0 0 0 1 1 * 2030"), ["2030-01-01T00:00:00+00:00"]);
    }

    #[test]
    fn fixed_time_fires_once_across_dst_changes() {
        let nights = |after| times("30 2 * * *", "Europe/Berlin", after, 2);
        assert_eq!(
            nights("2026-03-28T12:00:00Z"),
            ["2026-03-29T03:00:00+02:00", "2026-03-30T02:30:00+02:00"]
        );
        assert_eq!(
            nights("2026-10-24T12:00:00Z"),
            ["2026-10-25T02:30:00+02:00", "2026-10-26T02:30:00+01:00"]
        );
    }

    #[test]
    fn rejects_invalid_schedule_with_reason() {
        let parse_error = |text| CronSchedule::parse_cron(text).unwrap_err();
        assert!(
            parse_error("every day")
                .starts_with("`every day` is not a valid cron expression (minute, hour")
        );
        assert!(parse_error("61 * * * *").ends_with("number out of bounds"));
        let error = CronSchedule::parse_zone("Berlin").unwrap_err();
        assert_eq!(
            error,
            "unknown time zone `Berlin`. Use an IANA name such as `Europe/Berlin`"
        );
        // February 30 never occurs.
        let never = CronSchedule::new("0 0 30 2 *", "UTC").unwrap();
        assert_eq!(never.next(Timestamp::UNIX_EPOCH), None);
    }
}
