//! `hermod audit export` and `hermod audit trim`.

use std::time::{Duration, UNIX_EPOCH};

use clap::Subcommand;
use hermod_api::ErrorCode;
use hermod_host::{
    client::{ApiClient, ClientResponse},
    console::output,
    error::{CommandError, ProcessExit},
};
use hermod_model::resources::{AuditPage, TrimAuditRequest, TrimAuditResponse};
use reqwest::Method;
use serde_json::{Value, json};

use super::{AuditArgs, PAGE_SIZE, moment, parse_utc};

#[derive(Subcommand)]
pub(super) enum AuditCommand {
    /// Print all entries as JSON lines, newest first
    Export {
        /// Only entries before this date, timestamp or age
        #[arg(long, value_name = "WHEN", value_parser = moment)]
        before: Option<u64>,
    },
    /// Delete old entries, except those that an `audit_sink` has yet to receive
    Trim {
        /// Delete the entries before this date or timestamp
        #[arg(long, value_name = "WHEN", value_parser = fixed_moment)]
        before: u64,
    },
}

impl AuditCommand {
    pub(super) fn run(
        &self,
        client: &ApiClient,
        arguments: &AuditArgs,
    ) -> Result<ProcessExit, CommandError> {
        if arguments.since.is_some() || arguments.user.is_some() || arguments.action.is_some() {
            let message = "`export` and `trim` take no filter but `--before`";
            return Err(CommandError::new(ErrorCode::Configuration, message));
        }

        match *self {
            Self::Export { before } => {
                export(client, before.map_or(AuditPeriod::All, AuditPeriod::Before))?;
            }
            Self::Trim { before } => match trim(client, before)? {
                Some(response) => {
                    arguments
                        .client
                        .print_as(&response.body, |trimmed: &TrimAuditResponse| {
                            output::line(format!(
                                "the audit log now starts at entry {}",
                                trimmed.first
                            ));
                        })?;
                }
                None => arguments.client.print(&json!({"first": null}), |_| {
                    output::line("no entry is that old");
                }),
            },
        }
        Ok(ProcessExit::Success)
    }
}

/// Selects entries by their time, in milliseconds since the Unix epoch.
#[derive(Clone, Copy)]
enum AuditPeriod {
    All,
    Before(u64),
    Since(u64),
}

/// An age would move between an export and the trim that follows it.
fn fixed_moment(text: &str) -> Result<u64, &'static str> {
    parse_utc(text).ok_or("expected a date (`2026-11-25`) or a timestamp (`2026-11-25T08:00:00Z`)")
}

/// Reads entries, newest first, whose sequence numbers are below `before`.
fn read_page(
    client: &ApiClient,
    period: AuditPeriod,
    before: Option<u64>,
    limit: u64,
) -> Result<ClientResponse, CommandError> {
    let request = client
        .request(Method::GET, &["audit"])
        .query("limit", limit)
        .query_if("before", before.as_ref());
    let request = match period {
        AuditPeriod::All => request,
        AuditPeriod::Before(time_ms) => request.query("until_ms", time_ms),
        AuditPeriod::Since(time_ms) => request.query("from_ms", time_ms),
    };
    request.send()
}

fn export(client: &ApiClient, period: AuditPeriod) -> Result<(), CommandError> {
    let mut next = None;
    loop {
        let page: AuditPage<Value> = read_page(client, period, next, PAGE_SIZE)?.parse()?;
        for entry in &page.data {
            // A trim may follow, so an incomplete export must fail.
            if !output::try_line(entry.to_string()) {
                let message = "cannot write to standard output, so the export is incomplete";
                return Err(CommandError::new(ErrorCode::Configuration, message));
            }
        }

        next = page.next;
        if next.is_none() {
            return Ok(());
        }
    }
}

fn trim(client: &ApiClient, until_ms: u64) -> Result<Option<ClientResponse>, CommandError> {
    if Duration::from_millis(until_ms) > UNIX_EPOCH.elapsed().unwrap_or_default() {
        output::error_line(
            "warning: `--before` is in the future, so this also deletes the entries \
             written since your last export",
        );
    }
    let Some(first) = first_to_keep(client, until_ms)? else {
        return Ok(None);
    };

    let response = client.post_json(&["audit", "trim"], &TrimAuditRequest { first })?;
    Ok(Some(response))
}

/// Returns the first entry that an export up to `until_ms` leaves out, or `None` if it is empty.
fn first_to_keep(client: &ApiClient, until_ms: u64) -> Result<Option<u64>, CommandError> {
    let page: AuditPage = read_page(client, AuditPeriod::Before(until_ms), None, 1)?.parse()?;
    let Some(last) = page.data.first() else {
        return Ok(None);
    };

    // The server deletes by sequence number, and an imported log need not be in order of time.
    let mut first = last.sequence + 1;
    loop {
        let page: AuditPage =
            read_page(client, AuditPeriod::Since(until_ms), Some(first), PAGE_SIZE)?.parse()?;
        match page.data.last() {
            Some(oldest) => first = oldest.sequence,
            None => return Ok(Some(first)),
        }
    }
}
