//! Format `syslog`: lines of syslog, in the standard form and in the older ones.

use std::{fmt::Write as _, ops::RangeInclusive, sync::Arc};

use chrono::{DateTime, Datelike as _, FixedOffset, SecondsFormat, Timelike as _};
use hermod_sdk::{ConnectorConfig, Message, Problems, TransformError};
use jiff::{Timestamp, civil, tz::TimeZone};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use syslog_loose::{
    SyslogFacility, SyslogSeverity, Variant, decompose_pri, parse_message_with_year_exact_tz,
};

use crate::{
    Decoded, Decoder, DecoderConfig, Encoder, EncoderConfig, Format,
    explained::read,
    format::label,
    records::{
        RecordFormat,
        encoding::evident,
        told::{self, Told},
        whole::text,
    },
};

/// Facility and severity of a message that names none: `user`, `notice`.
const PRIORITY: (u8, u8) = (1, 5);
/// An offset that no clock has. It marks times that came without one.
const NO_OFFSET: i32 = 1;

pub(crate) const FORMAT: Format = Format::new(
    "syslog",
    "Syslog",
    "Messages of syslog (RFC 5424 and RFC 3164), one or several, as JSON.",
)
.decodes::<SyslogDecoding>()
.encodes::<SyslogEncoding>();

/// Settings of `decode` with the format `syslog`.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct SyslogDecoding {
    /// Time zone of times that do not name one, as most old devices send them. Without it they are in UTC.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), example = &"Europe/Oslo")]
    pub time_zone: Option<String>,
    /// Encoding of the text, by its name on the web. Without it the text says.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), example = &"windows-1252", extend("x-advanced" = true))]
    pub encoding: Option<String>,
}

/// Settings of `encode` with the format `syslog`: RFC 5424. It takes the fields that `decode` makes; a document without `message` is
/// the message itself.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct SyslogEncoding {}

impl ConnectorConfig for SyslogDecoding {
    fn check(&self, problems: &mut Problems) {
        if let Some(name) = &self.encoding {
            told::check_encoding(name, problems);
        }
        if let Some(name) = &self.time_zone
            && TimeZone::get(name).is_err()
        {
            problems.add("/time_zone", "is no time zone such as `Europe/Oslo`");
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
        Arc::new(Reader {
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

struct Reader {
    zone: TimeZone,
    encoding: Option<String>,
}

impl Decoder for Reader {
    fn decode(&self, message: &Message, out: &mut Decoded) -> Result<(), TransformError> {
        let bytes = message.payload.bytes();
        let told = Told {
            encoding: match &self.encoding {
                Some(name) => told::encoding(name),
                None => evident(&bytes),
            },
            ..Told::nothing(RecordFormat::Raw)
        };
        let text = text(&bytes, &told);
        let text = text.map_err(|doubt| TransformError::new(doubt.brief()))?;
        let text = str::from_utf8(&text).map_err(|_| {
            TransformError::new(
                "a text in it is not UTF-8; set `encoding` if all of it has another",
            )
        })?;
        if text.trim().is_empty() {
            return Err(TransformError::new("payload is empty"));
        }
        // Where a time lacks its year, it is the one that is nearest.
        let near = match message.ingest_time_ms {
            0 => Timestamp::now(),
            known => Timestamp::from_millisecond(known).unwrap_or_default(),
        };
        for frame in frames(text) {
            let Some((document, time)) = self.document(frame, near) else {
                let mut broken = message.clone();
                broken.payload = frame.to_owned().into();
                let reason =
                    "is no syslog: it has neither a priority like `<13>` nor a time in front";
                out.push_broken(broken, reason.to_owned())?;
                continue;
            };
            let mut made = read(message, document);
            made.event_time_ms = time.map(Timestamp::as_millisecond).or(made.event_time_ms);
            out.push(made)?;
        }
        Ok(())
    }
}

/// Parts a text into messages: by the length in front of each, else by lines. A line that begins with no priority goes on with the
/// one before.
fn frames(text: &str) -> Vec<&str> {
    let (mut frames, mut rest) = (Vec::new(), text.trim_start());
    // I9: one frame beyond the limit is enough to reject the text.
    while !rest.is_empty() && frames.len() <= Decoded::MESSAGES_MAX {
        let (frame, after) = counted(rest).unwrap_or_else(|| {
            let is_parted = rest.starts_with('<');
            let ends = rest.match_indices(['\n', '\r']).map(|(at, _)| at);
            let mut ends = ends.filter(|at| !is_parted || rest[at + 1..].starts_with('<'));
            rest.split_at(ends.next().unwrap_or(rest.len()))
        });
        frames.push(frame.trim_end());
        rest = after.trim_start();
    }
    frames
}

/// Parts off a message that has its length in bytes in front.
fn counted(text: &str) -> Option<(&str, &str)> {
    let (length, rest) = text.split_once(' ')?;
    let is_length = length.bytes().all(|byte| byte.is_ascii_digit()) && rest.starts_with('<');
    rest.split_at_checked(length.parse().ok().filter(|_| is_length)?)
}

impl Reader {
    /// Reads one message as a document, with its time.
    fn document(&self, frame: &str, near: Timestamp) -> Option<(Value, Option<Timestamp>)> {
        let year = |(month, day, ..): (u32, u32, u32, u32, u32)| nearest_year(near, month, day);
        let no_offset = FixedOffset::east_opt(NO_OFFSET);
        let read =
            parse_message_with_year_exact_tz(frame, year, no_offset, Variant::Either).ok()?;
        let mut fields = Map::new();
        let mut set = |name: &str, value: Option<String>| {
            if let Some(value) = value {
                fields.insert(name.to_owned(), value.into());
            }
        };
        set("facility", read.facility.map(|it| it.as_str().to_owned()));
        set("severity", read.severity.map(|it| it.as_str().to_owned()));
        let moment = read.timestamp.map(|time| self.moment(time));
        set("timestamp", moment.as_ref().map(|(text, _)| text.clone()));
        set("hostname", read.hostname.map(str::to_owned));
        set("appname", read.appname.map(str::to_owned));
        set("procid", read.procid.map(|it| it.to_string()));
        set("msgid", read.msgid.map(str::to_owned));
        if !read.structured_data.is_empty() {
            let elements = read.structured_data.iter().map(|element| {
                let values = element.params();
                let values = values.map(|(name, value)| ((*name).to_owned(), Value::from(value)));
                (element.id.to_owned(), Value::Object(values.collect()))
            });
            let elements: Map<String, Value> = elements.collect();
            fields.insert("structured_data".to_owned(), elements.into());
        }
        let text = read.msg.trim_start_matches('\u{feff}');
        fields.insert("message".to_owned(), text.into());
        Some((fields.into(), moment.and_then(|(_, instant)| instant)))
    }

    /// Returns a time as text and as an instant.
    fn moment(&self, time: DateTime<FixedOffset>) -> (String, Option<Timestamp>) {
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

/// Returns the year in which a day of the calendar is nearest to an instant.
fn nearest_year(near: Timestamp, month: u32, day: u32) -> i32 {
    let today = TimeZone::UTC.to_datetime(near).date();
    let distance = |year: &i16| {
        // The last of February exists in some years only.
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
        let line = line(document, time).map_err(TransformError::new)?;
        message.payload = line.into();
        label(&mut message, "text/plain");
        Ok(message)
    }
}

/// Writes a message as RFC 5424 has it; says which field has no place there.
fn line(document: &Value, time: i64) -> Result<String, String> {
    let facility = code(document, "facility", 0..=23, PRIORITY.0, |number| {
        decompose_pri(number << 3).0.map(SyslogFacility::as_str)
    })?;
    let severity = code(document, "severity", 0..=7, PRIORITY.1, |number| {
        decompose_pri(number).1.map(SyslogSeverity::as_str)
    })?;
    let time = match document["timestamp"].as_str() {
        Some(told) if DateTime::parse_from_rfc3339(told).is_ok() => told.to_owned(),
        Some(_) => return Err("/timestamp: is no time like `2026-12-21T10:00:00Z`".to_owned()),
        None => {
            Timestamp::from_millisecond(time).map_or_else(|_| "-".to_owned(), |it| it.to_string())
        }
    };
    let mut line = format!("<{}>1 {time}", facility << 3 | severity);
    for (name, most) in [
        ("hostname", 255),
        ("appname", 48),
        ("procid", 128),
        ("msgid", 32),
    ] {
        let told = match &document[name] {
            Value::Null => "-".to_owned(),
            Value::String(text) if text.is_empty() => "-".to_owned(),
            Value::String(text) => text.clone(),
            other => other.to_string(),
        };
        if told.len() > most || !told.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(format!(
                "/{name}: syslog has room for {most} letters of ASCII there, without spaces"
            ));
        }
        write!(line, " {told}").map_err(|error| error.to_string())?;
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

/// Returns the number that a field names, or is.
fn code(
    document: &Value,
    field: &str,
    mut codes: RangeInclusive<u8>,
    default: u8,
    name: impl Fn(u8) -> Option<&'static str>,
) -> Result<u8, String> {
    let told = match &document[field] {
        Value::Null => return Ok(default),
        Value::String(text) => text.to_lowercase(),
        other => other.to_string(),
    };
    let found = codes.find(|code| name(*code) == Some(&told) || code.to_string() == told);
    found.ok_or_else(|| format!("/{field}: syslog knows none of this name"))
}

/// Writes elements with their values.
fn push_structured(elements: Option<&Value>, line: &mut String) -> Result<(), String> {
    let known = elements.and_then(Value::as_object);
    let Some(elements) = known.filter(|elements| !elements.is_empty()) else {
        line.push('-');
        return Ok(());
    };
    let is_name = |name: &str| {
        let mut letters = name.bytes();
        (1..=32).contains(&name.len())
            && letters.all(|letter| letter.is_ascii_graphic() && !b"=]\"".contains(&letter))
    };
    for (id, values) in elements {
        let values = values.as_object().filter(|_| is_name(id));
        let values =
            values.ok_or("/structured_data: has an element that syslog has no form for")?;
        line.push('[');
        line.push_str(id);
        for (name, value) in values {
            if !is_name(name) {
                return Err("/structured_data: has a name that syslog does not allow".to_owned());
            }
            line.push(' ');
            line.push_str(name);
            line.push_str("=\"");
            let text = value
                .as_str()
                .map_or_else(|| value.to_string(), str::to_owned);
            for letter in text.chars() {
                if matches!(letter, '"' | '\\' | ']') {
                    line.push('\\');
                }
                line.push(letter);
            }
            line.push('"');
        }
        line.push(']');
    }
    Ok(())
}
