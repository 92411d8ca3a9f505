//! `hermod audit`: shows, exports and trims the audit log.

mod maintenance;

use std::time::{SystemTime, UNIX_EPOCH};

use clap::Args;
use hermod_host::{
    console::output::{self, cell, truncate},
    error::{CommandError, ProcessExit},
};
use hermod_model::resources::AuditPage;
use reqwest::Method;
use serde_json::{Value, json};

use super::ClientArgs;

const AFTER_HELP: &str = "Entries are listed newest first. `--since` accepts a duration (`90s`, `2h`, `1d`), a date, or \
 a UTC timestamp.\n\n\
 Examples:\n  \
 hermod audit --since 1d\n  \
 hermod audit --user ann --action workflow.update --limit 20\n  \
 hermod audit --since 2026-11-25T08:00:00Z --output json";

/// Page size, which is the API's maximum.
const PAGE_SIZE: u64 = 1000;

const DAY_MS: u64 = 86_400_000;

/// Show, export or trim the audit log of a server
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct AuditArgs {
    #[command(flatten)]
    client: ClientArgs,
    #[command(subcommand)]
    command: Option<maintenance::AuditCommand>,
    /// Only entries since this time
    #[arg(long, value_name = "WHEN", value_parser = moment)]
    since: Option<u64>,
    /// Only entries by this user
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// Only this action, for example `workflow.update`
    #[arg(long, value_name = "ACTION")]
    action: Option<String>,
    /// Maximum number of entries to show
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..=100_000))]
    limit: u64,
}

pub(super) fn run(arguments: &AuditArgs) -> Result<ProcessExit, CommandError> {
    let client = arguments.client.client()?;
    if let Some(command) = &arguments.command {
        return command.run(&client, arguments);
    }

    let mut entries: Vec<Value> = Vec::new();
    let mut next: Option<u64> = None;
    loop {
        let remaining = arguments.limit - entries.len() as u64;
        let page: AuditPage<Value> = client
            .request(Method::GET, &["audit"])
            .query("limit", remaining.min(PAGE_SIZE))
            .query_if("before", next.as_ref())
            .query_if("from_ms", arguments.since.as_ref())
            .query_if("user", arguments.user.as_deref())
            .query_if("action", arguments.action.as_deref())
            .send()?
            .parse()?;
        next = page.next;
        entries.extend(page.data);
        if next.is_none() || entries.len() as u64 >= arguments.limit {
            break;
        }
    }
    let response = json!({"data": entries, "next": next});
    arguments.client.print_as(&response, print)?;
    Ok(ProcessExit::Success)
}

fn print(page: &AuditPage) {
    let rows = page.data.iter().map(|entry| {
        let entity = format!("{}/{}", entry.entity_kind, entry.entity_id);
        [
            cell(&entry.at),
            cell(&entry.user),
            cell(&entry.action),
            truncate(&entity, 60),
            truncate(&entry.details.to_string(), 100),
        ]
    });
    output::table(["TIME", "USER", "ACTION", "TARGET", "DETAILS"], rows);
    if page.next.is_some() {
        output::line("more entries are available. Increase --limit to see them");
    }
}

/// Parses a duration, date or timestamp into Unix milliseconds.
pub(super) fn moment(text: &str) -> Result<u64, String> {
    if let Some(ago) = hermod_sdk::parse_duration(text) {
        let now = SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .unwrap_or_default();
        return Ok(now.saturating_sub(ago).as_millis() as u64);
    }
    parse_utc(text).ok_or_else(|| {
        "expected a duration (`2h`), a date (`2026-11-25`) or a timestamp (`2026-11-25T08:00:00Z`)"
            .to_owned()
    })
}

/// Parses `YYYY-MM-DD` or `YYYY-MM-DDThh:mm:ssZ`.
fn parse_utc(text: &str) -> Option<u64> {
    let (day, time) = match text.split_once('T') {
        Some((day, time)) => (day, time.strip_suffix('Z')?),
        None => (text, "00:00:00"),
    };
    let [year, month, day] = parse_components(day, '-', [4, 2, 2])?;
    let [hour, minute, second] = parse_components(time, ':', [2, 2, 2])?;
    let leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    let february = if leap { 29 } else { 28 };
    let lengths = [31, february, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];
    let length = *lengths.get(usize::try_from(month).ok()?.checked_sub(1)?)?;
    if year < 1970 || !(1..=length).contains(&day) || hour > 23 || minute > 59 || second > 60 {
        return None;
    }
    let years = (1970..year).map(|year| {
        let leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
        if leap { 366 } else { 365 }
    });
    let months: u64 = lengths.iter().take(month as usize - 1).sum();
    let days = years.sum::<u64>() + months + day - 1;
    Some(days * DAY_MS + (hour * 3600 + minute * 60 + second) * 1000)
}

fn parse_components(text: &str, separator: char, digits: [usize; 3]) -> Option<[u64; 3]> {
    let mut parts = text.split(separator);
    let mut components = [0; 3];
    for (number, digits) in components.iter_mut().zip(digits) {
        let part = parts.next().filter(|part| part.len() == digits)?;
        let is_numeric = part.bytes().all(|byte| byte.is_ascii_digit());
        *number = part.parse().ok().filter(|_| is_numeric)?;
    }
    parts.next().is_none().then_some(components)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_dates_and_timestamps() {
        for ms in [
            0,
            951_782_399_000,
            951_782_400_000,
            1_795_593_600_000,
            4_102_444_799_000,
        ] {
            let text = hermod_api::rfc3339_ms(ms as i64);
            let timestamp = format!("{}Z", text.split(['.', 'Z']).next().unwrap());
            assert_eq!(parse_utc(&timestamp), Some(ms), "{timestamp}");
        }
        assert_eq!(parse_utc("1970-01-02"), Some(DAY_MS));
        for bad in [
            "",
            "2026",
            "2026-13-01",
            "2026-02-29",
            "2026-1-1",
            "2026-01-01T00:00:00",
            "yesterday",
        ] {
            assert!(moment(bad).is_err(), "{bad}");
        }
    }
}
