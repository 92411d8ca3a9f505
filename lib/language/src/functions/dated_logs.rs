//! Parsers for log lines whose timestamps have no year. The standard library takes the year from the
//! wall clock, so a message that is reprocessed later could get another one.

use std::sync::LazyLock;

use chrono::{Datelike as _, NaiveDateTime, Utc};
use regex::Regex;
use syslog_loose::{ProcId, Protocol, Variant};
use vrl::{
    compiler::Resolved,
    value::{KeyString, ObjectMap, Value},
};

use super::overrides::argument;
use crate::{context, meter};

/// `Lmmdd hh:mm:ss.uuuuuu threadid file:line] message`
static KLOG_LINE: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"^\s*([IWEF])(\d{4}\s\d{2}:\d{2}:\d{2}\.\d{6})\s+(\d+)\s(.+):(\d+)\]\s(.*?)\s*$")
        .expect("the pattern is valid")
});

/// Returns the year of ingestion, or the year before for a December line that arrived in January.
fn infer_year(is_december: bool) -> i32 {
    let ingested = context::timestamp_from_millis(meter::now_ms());
    ingested.year() - i32::from(is_december && ingested.month() == 1)
}

pub(super) fn parse_syslog(args: &[Option<Value>]) -> Resolved {
    let text = argument(args, 0).try_bytes_utf8_lossy()?;
    let line = syslog_loose::parse_message_with_year_exact_tz(
        &text,
        |(month, ..)| infer_year(month == 12),
        Some(Utc),
        Variant::Either,
    )?;

    let version = match line.protocol {
        Protocol::RFC5424(version) => Some(Value::from(version)),
        Protocol::RFC3164 => None,
    };
    let process = line.procid.map(|process| match process {
        ProcId::PID(id) => Value::from(id),
        ProcId::Name(name) => Value::from(name),
    });
    let mut fields: ObjectMap = [
        ("appname", line.appname.map(Value::from)),
        ("facility", line.facility.map(|code| code.as_str().into())),
        ("hostname", line.hostname.map(Value::from)),
        ("message", Some(line.msg.into())),
        ("msgid", line.msgid.map(Value::from)),
        ("procid", process),
        ("severity", line.severity.map(|code| code.as_str().into())),
        ("timestamp", line.timestamp.map(|time| time.to_utc().into())),
        ("version", version),
    ]
    .into_iter()
    .filter_map(|(name, value)| Some((KeyString::from(name), value?)))
    .collect();

    for element in line.structured_data {
        let parameters = element
            .params()
            .map(|(name, value)| (KeyString::from(*name), Value::from(value)))
            .collect();
        fields.insert(element.id.into(), Value::Object(parameters));
    }
    Ok(Value::Object(fields))
}

pub(super) fn parse_klog(args: &[Option<Value>]) -> Resolved {
    let text = argument(args, 0).try_bytes_utf8_lossy()?;
    let (_, [level, time, thread, file, line, message]) = KLOG_LINE
        .captures(&text)
        .ok_or("failed parsing klog message")?
        .extract();

    let level = match level {
        "I" => "info",
        "W" => "warning",
        "E" => "error",
        _ => "fatal",
    };
    let year = infer_year(time.starts_with("12"));
    let timestamp = NaiveDateTime::parse_from_str(&format!("{year}{time}"), "%Y%m%d %H:%M:%S%.f")
        .map_err(|error| format!("failed parsing timestamp {time}: {error}"))?;
    let thread: i64 = thread.parse().map_err(|_| "failed parsing id")?;
    let line: i64 = line.parse().map_err(|_| "failed parsing line")?;

    let fields = [
        ("file", Value::from(file)),
        ("id", thread.into()),
        ("level", level.into()),
        ("line", line.into()),
        ("message", message.into()),
        ("timestamp", timestamp.and_utc().into()),
    ];
    Ok(Value::Object(
        fields
            .into_iter()
            .map(|(name, value)| (KeyString::from(name), value))
            .collect(),
    ))
}
