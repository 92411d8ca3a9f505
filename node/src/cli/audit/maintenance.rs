//! `hermod audit export` and `hermod audit trim`.

use clap::Subcommand;
use hermod_api::ErrorCode;
use hermod_host::{
    client::ApiClient,
    console::output,
    error::{CommandError, ProcessExit},
};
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
            Self::Export { before } => export(client, before)?,
            Self::Trim { before } => arguments.client.print(&trim(client, before)?, |response| {
                output::line(match response["first"].as_u64() {
                    Some(first) => format!("the audit log now starts at entry {first}"),
                    None => "no entry is that old".to_owned(),
                });
            }),
        }
        Ok(ProcessExit::Success)
    }
}

/// An age would move between an export and the trim that follows it.
fn fixed_moment(text: &str) -> Result<u64, &'static str> {
    parse_utc(text).ok_or("expected a date (`2026-11-25`) or a timestamp (`2026-11-25T08:00:00Z`)")
}

fn read_page(
    client: &ApiClient,
    until_ms: Option<u64>,
    before: Option<u64>,
    limit: u64,
) -> Result<Value, CommandError> {
    let response = client
        .request(Method::GET, &["audit"])
        .query("limit", limit)
        .query_if("before", before.as_ref())
        .query_if("until_ms", until_ms.as_ref())
        .send()?;
    Ok(response.body)
}

fn export(client: &ApiClient, until_ms: Option<u64>) -> Result<(), CommandError> {
    let mut next = None;
    loop {
        let page = read_page(client, until_ms, next, PAGE_SIZE)?;
        for entry in page["data"].as_array().into_iter().flatten() {
            // A trim may follow, so an incomplete export must fail.
            if !output::try_line(entry.to_string()) {
                let message = "cannot write to standard output, so the export is incomplete";
                return Err(CommandError::new(ErrorCode::Configuration, message));
            }
        }

        next = page["next"].as_u64();
        if next.is_none() {
            return Ok(());
        }
    }
}

fn trim(client: &ApiClient, until_ms: u64) -> Result<Value, CommandError> {
    let page = read_page(client, Some(until_ms), None, 1)?;
    let Some(last) = page["data"][0]["sequence"].as_u64() else {
        return Ok(json!({"first": null}));
    };

    let response = client
        .request(Method::POST, &["audit", "trim"])
        .body(&json!({"first": last + 1}))
        .send()?;
    Ok(response.body)
}
