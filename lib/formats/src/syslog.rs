//! The `syslog` format: RFC 5424 messages and older variants.

use std::{fmt::Write as _, ops::RangeInclusive, sync::Arc};

use chrono::{DateTime, Datelike as _, FixedOffset, SecondsFormat, Timelike as _};
use hermod_sdk::{ConfigProblems, ConnectorConfig, Message, TransformError};
use jiff::{Timestamp, civil, tz::TimeZone};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use syslog_loose::{
    SyslogFacility, SyslogSeverity, Variant, decompose_pri, parse_message_with_year_exact_tz,
};

use crate::{
    Decoder, DecoderConfig, DecoderOutput, Encoder, EncoderConfig, Format,
    format::set_content_type,
    records::{
        RecordFormat,
        encoding::detect_unambiguous,
        options::{self, RecordOptions},
        whole::text,
    },
    schema_codec::with_document,
};

/// Default facility and severity: `user`, `notice`.
const DEFAULT_PRIORITY: (u8, u8) = (1, 5);
/// A sentinel UTC offset that no time zone uses. Marks timestamps that had no offset.
const NO_OFFSET: i32 = 1;

pub(crate) const FORMAT: Format = Format::new(
    "syslog",
    "Syslog",
    "One or more syslog messages (RFC 5424 and RFC 3164), as JSON.",
)
.decodes::<SyslogDecoding>()
.encodes::<SyslogEncoding>();

/// Options for `decode` with the `syslog` format.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct SyslogDecoding {
    /// The time zone of timestamps without an offset, which most older devices send. Defaults to
    /// UTC.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), example = &"Europe/Oslo")]
    pub time_zone: Option<String>,
    /// The character encoding, as a WHATWG label. Detected automatically if not set.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), example = &"windows-1252", extend("x-advanced" = true))]
    pub encoding: Option<String>,
}

/// Options for `encode` with the `syslog` format (RFC 5424). The encoder reads the fields that
/// `decode` produces. If a document has no `message` field, the whole document is used as the
/// message.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct SyslogEncoding {}

impl ConnectorConfig for SyslogDecoding {
    fn check(&self, problems: &mut ConfigProblems) {
        if let Some(name) = &self.encoding {
            options::check_encoding(name, problems);
        }
        if let Some(name) = &self.time_zone
            && TimeZone::get(name).is_err()
        {
            problems.add(
                "/time_zone",
                "must be an IANA time zone such as `Europe/Oslo`",
            );
        }
    }

    fn example() -> Value {
        json!({"time_zone": "Europe/Oslo"})
    }
}

impl ConnectorConfig for SyslogEncoding {
    fn example() -> Value {
        json!({})
    }
}

impl DecoderConfig for SyslogDecoding {
    fn decoder(self) -> Arc<dyn Decoder> {
        let zone = self.time_zone.as_deref().map(TimeZone::get);
        Arc::new(SyslogDecoder {
            zone: zone.and_then(Result::ok).unwrap_or(TimeZone::UTC),
            encoding: self.encoding,
        })
    }
}

impl EncoderConfig for SyslogEncoding {
    fn encoder(self) -> Arc<dyn Encoder> {
        Arc::new(self)
    }
}

struct SyslogDecoder {
    zone: TimeZone,
    encoding: Option<String>,
}

impl Decoder for SyslogDecoder {
    fn decode(&self, message: &Message, out: &mut DecoderOutput) -> Result<(), TransformError> {
        let bytes = message.payload.bytes();
        let options = RecordOptions {
            encoding: match &self.encoding {
                Some(name) => options::encoding(name),
                None => detect_unambiguous(&bytes),
            },
            ..RecordOptions::unset(RecordFormat::Raw)
        };
        let text = text(&bytes, &options);
        let text = text.map_err(|error| TransformError::new(error.brief()))?;
        let text = str::from_utf8(&text).map_err(|_| {
            TransformError::new(
                "the payload is not valid UTF-8. Set `encoding` if it uses a different encoding",
            )
        })?;
        if text.trim().is_empty() {
            return Err(TransformError::new("payload is empty"));
        }
        // A timestamp without a year gets the year closest to the ingest time.
        let reference_time = match message.ingest_time_ms {
            0 => Timestamp::now(),
            millis => Timestamp::from_millisecond(millis).unwrap_or_default(),
        };
        for frame in frames(text) {
            let Some((document, time)) = self.parse_frame(frame, reference_time) else {
                let mut broken = message.clone();
                broken.payload = frame.to_owned().into();
                let reason = "invalid syslog message: it starts with neither a priority such as `<13>` nor a timestamp";
                out.push_malformed(broken, reason.to_owned())?;
                continue;
            };
            let mut decoded = with_document(message, document);
            decoded.event_time_ms = time
                .map(Timestamp::as_millisecond)
                .or(decoded.event_time_ms);
            out.push(decoded)?;
        }
        Ok(())
    }
}

/// Splits text into messages by octet counting, or else by lines. A line without a priority
/// continues the previous message.
fn frames(text: &str) -> Vec<&str> {
    let (mut frames, mut rest) = (Vec::new(), text.trim_start());
    // I9: one frame beyond the limit is enough to reject the text.
    while !rest.is_empty() && frames.len() <= DecoderOutput::MESSAGES_MAX {
        let (frame, after) = split_octet_counted(rest).unwrap_or_else(|| {
            let has_priority = rest.starts_with('<');
            let ends = rest.match_indices(['\n', '\r']).map(|(offset, _)| offset);
            let mut ends =
                ends.filter(|offset| !has_priority || rest[offset + 1..].starts_with('<'));
            rest.split_at(ends.next().unwrap_or(rest.len()))
        });
        frames.push(frame.trim_end());
        rest = after.trim_start();
    }
    frames
}

/// Splits off a message that is prefixed with its length in bytes.
fn split_octet_counted(text: &str) -> Option<(&str, &str)> {
    let (length, rest) = text.split_once(' ')?;
    let is_length = length.bytes().all(|byte| byte.is_ascii_digit()) && rest.starts_with('<');
    rest.split_at_checked(length.parse().ok().filter(|_| is_length)?)
}

impl SyslogDecoder {
    /// Parses one message into a document and its timestamp.
    fn parse_frame(
        &self,
        frame: &str,
        reference_time: Timestamp,
    ) -> Option<(Value, Option<Timestamp>)> {
        let year =
            |(month, day, ..): (u32, u32, u32, u32, u32)| nearest_year(reference_time, month, day);
        let no_offset = FixedOffset::east_opt(NO_OFFSET);
        let parsed =
            parse_message_with_year_exact_tz(frame, year, no_offset, Variant::Either).ok()?;
        let mut fields = Map::new();
        let mut set = |name: &str, value: Option<String>| {
            if let Some(value) = value {
                fields.insert(name.to_owned(), value.into());
            }
        };
        set(
            "facility",
            parsed.facility.map(|item| item.as_str().to_owned()),
        );
        set(
            "severity",
            parsed.severity.map(|item| item.as_str().to_owned()),
        );
        let timestamp = parsed.timestamp.map(|time| self.resolve_timestamp(time));
        set(
            "timestamp",
            timestamp.as_ref().map(|(text, _)| text.clone()),
        );
        set("hostname", parsed.hostname.map(str::to_owned));
        set("appname", parsed.appname.map(str::to_owned));
        set("procid", parsed.procid.map(|item| item.to_string()));
        set("msgid", parsed.msgid.map(str::to_owned));
        if !parsed.structured_data.is_empty() {
            let elements = parsed.structured_data.iter().map(|element| {
                let values = element.params();
                let values = values.map(|(name, value)| ((*name).to_owned(), Value::from(value)));
                (element.id.to_owned(), Value::Object(values.collect()))
            });
            let elements: Map<String, Value> = elements.collect();
            fields.insert("structured_data".to_owned(), elements.into());
        }
        let text = parsed.msg.trim_start_matches('\u{feff}');
        fields.insert("message".to_owned(), text.into());
        Some((fields.into(), timestamp.and_then(|(_, instant)| instant)))
    }

    /// Returns a timestamp both formatted and as an instant.
    fn resolve_timestamp(&self, time: DateTime<FixedOffset>) -> (String, Option<Timestamp>) {
        if time.offset().local_minus_utc() != NO_OFFSET {
            let instant = Timestamp::new(time.timestamp(), time.timestamp_subsec_nanos() as i32);
            let text = time.to_rfc3339_opts(SecondsFormat::AutoSi, true);
            return (text, instant.ok());
        }
        let time = time.naive_local();
        let local = civil::DateTime::new(
            time.year() as i16,
            time.month() as i8,
            time.day() as i8,
            time.hour() as i8,
            time.minute() as i8,
            time.second() as i8,
            0,
        );
        let instant = local.and_then(|local| self.zone.to_ambiguous_timestamp(local).compatible());
        match instant {
            Ok(instant) => (instant.to_string(), Some(instant)),
            Err(_) => (time.to_string(), None),
        }
    }
}

/// Returns the year that puts `month` and `day` closest to `reference_time`.
fn nearest_year(reference_time: Timestamp, month: u32, day: u32) -> i32 {
    let today = TimeZone::UTC.to_datetime(reference_time).date();
    let distance = |year: &i16| {
        // February 29 exists only in leap years.
        let date = civil::Date::new(*year, month as i8, day as i8);
        date.map_or(u32::MAX, |date| {
            today
                .since(date)
                .map_or(u32::MAX, |span| span.get_days().unsigned_abs())
        })
    };
    let years = [today.year(), today.year() - 1, today.year() + 1];
    let nearest = years.into_iter().min_by_key(distance);
    i32::from(nearest.unwrap_or(today.year()))
}

impl Encoder for SyslogEncoding {
    fn encode(&self, mut message: Message) -> Result<Message, TransformError> {
        let time = message.event_time_ms.unwrap_or(message.ingest_time_ms);
        let document = message.payload.value();
        let document = document.map_err(|error| TransformError::new(error.to_string()))?;
        let line = format_line(document, time).map_err(TransformError::new)?;
        message.payload = line.into();
        set_content_type(&mut message, "text/plain");
        Ok(message)
    }
}

/// Formats a document as an RFC 5424 message. The error names the field that cannot be represented.
fn format_line(document: &Value, time: i64) -> Result<String, String> {
    let facility = parse_code(document, "facility", 0..=23, DEFAULT_PRIORITY.0, |number| {
        decompose_pri(number << 3).0.map(SyslogFacility::as_str)
    })?;
    let severity = parse_code(document, "severity", 0..=7, DEFAULT_PRIORITY.1, |number| {
        decompose_pri(number).1.map(SyslogSeverity::as_str)
    })?;
    let time = match document["timestamp"].as_str() {
        Some(value) if DateTime::parse_from_rfc3339(value).is_ok() => value.to_owned(),
        Some(_) => {
            return Err(
                "/timestamp: must be an RFC 3339 timestamp such as `2026-12-21T10:00:00Z`"
                    .to_owned(),
            );
        }
        None => Timestamp::from_millisecond(time)
            .map_or_else(|_| "-".to_owned(), |item| item.to_string()),
    };
    let mut line = format!("<{}>1 {time}", facility << 3 | severity);
    for (name, max_len) in [
        ("hostname", 255),
        ("appname", 48),
        ("procid", 128),
        ("msgid", 32),
    ] {
        let value = match &document[name] {
            Value::Null => "-".to_owned(),
            Value::String(text) if text.is_empty() => "-".to_owned(),
            Value::String(text) => text.clone(),
            other => other.to_string(),
        };
        if value.len() > max_len || !value.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(format!(
                "/{name}: must be at most {max_len} printable ASCII characters without spaces"
            ));
        }
        write!(line, " {value}").map_err(|error| error.to_string())?;
    }
    line.push(' ');
    push_structured(document.get("structured_data"), &mut line)?;
    line.push(' ');
    match document.get("message") {
        Some(Value::String(text)) => line.push_str(text),
        Some(other) => line.push_str(&other.to_string()),
        None => line.push_str(&document.to_string()),
    }
    Ok(line)
}

/// Returns the numeric code of a facility or severity given by name or number.
fn parse_code(
    document: &Value,
    field: &str,
    mut codes: RangeInclusive<u8>,
    default: u8,
    name: impl Fn(u8) -> Option<&'static str>,
) -> Result<u8, String> {
    let value = match &document[field] {
        Value::Null => return Ok(default),
        Value::String(text) => text.to_lowercase(),
        other => other.to_string(),
    };
    let found = codes.find(|code| name(*code) == Some(&value) || code.to_string() == value);
    found.ok_or_else(|| format!("/{field}: not a valid syslog name or code"))
}

/// Appends the structured data elements and their parameters.
fn push_structured(elements: Option<&Value>, line: &mut String) -> Result<(), String> {
    let object = elements.and_then(Value::as_object);
    let Some(elements) = object.filter(|elements| !elements.is_empty()) else {
        line.push('-');
        return Ok(());
    };
    let is_name = |name: &str| {
        let mut chars = name.bytes();
        (1..=32).contains(&name.len())
            && chars.all(|ch| ch.is_ascii_graphic() && !b"=]\"".contains(&ch))
    };
    for (id, values) in elements {
        let values = values.as_object().filter(|_| is_name(id));
        let values = values
            .ok_or("/structured_data: each element must be an object with a valid syslog ID")?;
        line.push('[');
        line.push_str(id);
        for (name, value) in values {
            if !is_name(name) {
                return Err(
                    "/structured_data: contains a parameter name that syslog does not allow"
                        .to_owned(),
                );
            }
            line.push(' ');
            line.push_str(name);
            line.push_str("=\"");
            let text = value
                .as_str()
                .map_or_else(|| value.to_string(), str::to_owned);
            for ch in text.chars() {
                if matches!(ch, '"' | '\\' | ']') {
                    line.push('\\');
                }
                line.push(ch);
            }
            line.push('"');
        }
        line.push(']');
    }
    Ok(())
}
