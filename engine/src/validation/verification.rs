//! Parses the schedule on which a workflow's tables are verified.

use std::ops::RangeInclusive;

use croner::{
    Cron,
    parser::{CronParser, FixedTimeRule},
};
use jiff::{Timestamp, tz::TimeZone};

use crate::plan::{
    DocumentSection, UnparsedKeys, ValidationReport, VerificationPlan, WorkflowPlan,
};

const ROWS_PER_SECOND: RangeInclusive<u64> = 1..=100_000_000;

/// Nobody watches a scheduled verification, so it is gentle by default (I11).
const DEFAULT_ROWS_PER_SECOND: u64 = 100_000;

/// When and how a workflow's tables are verified without a request.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct VerificationSchedule {
    cron: Cron,
    zone: TimeZone,
    /// Whether rows that differ are copied again.
    pub repair: bool,
    /// Maximum number of rows compared per second.
    pub rows_per_second: u64,
}

impl VerificationSchedule {
    /// Returns a plan's schedule, if it has one.
    pub fn of(plan: &WorkflowPlan) -> Option<Self> {
        let setting = plan.options().verification?;
        Some(Self {
            cron: parse_cron(&setting.schedule).ok()?,
            zone: TimeZone::get(&setting.timezone).ok()?,
            repair: setting.repair,
            rows_per_second: setting.rows_per_second,
        })
    }

    /// Returns the first scheduled time after `after_ms`, in milliseconds since the Unix epoch.
    pub fn next_ms(&self, after_ms: u64) -> Option<u64> {
        // Whole seconds, because the result would keep the fraction.
        let after = Timestamp::from_second((after_ms / 1000) as i64).ok()?;
        let after = after.to_zoned_datetime(self.zone.clone());
        let next = self.cron.find_next_occurrence(&after, false).ok()?;
        u64::try_from(next.timestamp().as_millisecond()).ok()
    }
}

/// Parses a cron expression in the syntax of the `cron` source.
fn parse_cron(text: &str) -> Result<Cron, String> {
    let parser = CronParser::builder().fixed_time_rule(FixedTimeRule::NoWildcard);
    parser.build().parse(text.trim()).map_err(|_| {
        format!(
            "`{text}` is not a valid cron expression. Use minute, hour, day, month and weekday, as \
             in `0 3 * * *`"
        )
    })
}

/// Parses `verify: {schedule: "0 3 * * *", timezone: UTC, repair: false, rows_per_second: 100000}`.
pub(super) fn read(
    section: &mut DocumentSection<'_>,
    report: &mut ValidationReport,
) -> Option<VerificationPlan> {
    let mut settings = section.section("verify", report)?;
    let schedule = settings.required("schedule", report);
    if let Some(Err(message)) = schedule.map(parse_cron) {
        report.error(settings.pointer_to("schedule"), message);
    }
    let zone = settings.text("timezone", report).unwrap_or("UTC").trim();
    if TimeZone::get(zone).is_err() {
        let message =
            format!("unknown time zone `{zone}`. Use an IANA name such as `Europe/Berlin`");
        report.error(settings.pointer_to("timezone"), message);
    }
    let repair = settings.flag("repair", report).unwrap_or(false);
    let rows_per_second = settings.number("rows_per_second", ROWS_PER_SECOND, report);
    settings.check_unread_keys(&UnparsedKeys::NONE, report);

    Some(VerificationPlan {
        schedule: schedule?.to_owned(),
        timezone: zone.to_owned(),
        repair,
        rows_per_second: rows_per_second.unwrap_or(DEFAULT_ROWS_PER_SECOND),
    })
}
