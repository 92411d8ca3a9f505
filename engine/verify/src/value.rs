//! The canonical form of values. Two values have the same form if they mean the same, however each
//! database stores and prints them. A value that was rounded or cut off has another form (I12).

use std::borrow::Cow;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use hermod_sdk::{Column, ColumnKind, scan::unquote};
use serde_json::Value;

/// The side of the comparison that a value comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Side {
    /// The source, after the workflow's steps.
    Expected,
    /// The target.
    Actual,
}

/// How the values of a field and of its column are brought into the same form.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ValueRule {
    notation: Notation,
    /// The side that has bytes, if only one does. They stand for the text that they are.
    binary_side: Option<Side>,
    /// Whether trailing spaces are the padding of a `char(n)`, and have no meaning.
    is_padded: bool,
}

/// What the text of a value denotes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Notation {
    /// Both sides print a value in the same way.
    Verbatim,
    #[default]
    Text,
    /// An exact number or a Boolean.
    Number,
    /// Text that the target stores as a number.
    Numeral {
        is_integer: bool,
    },
    /// A word or a digit that the target stores as a Boolean.
    Flag,
    /// A number that the target prints as an amount, such as `-$1,234.50`.
    Money,
    Double,
    Single,
    /// A date or a timestamp.
    Timestamp,
    Time,
    Uuid,
    /// A UUID that the source stores without hyphens, so that it cannot find the target's notation.
    CompactUuid,
    Json,
    /// JSON that the target stores as text.
    JsonAsText,
    /// `longtext`, which is also MariaDB's `JSON`, that the target stores as a document if it is one.
    TextAsJson,
    /// An array that the target stores as text. One that JSON cannot express is a string.
    ListAsText,
}

impl ValueRule {
    /// Chooses the rule for a field and the column that it is written to.
    ///
    /// # Errors
    /// Says why the two cannot be compared.
    pub(crate) fn choose(
        field: &Column,
        target: &Column,
        has_steps: bool,
    ) -> Result<Self, &'static str> {
        let is_binary = |column: &Column| column.kind == ColumnKind::Bytes && !column.list;
        let binary_side = match (is_binary(field), is_binary(target)) {
            // In JSON, bytes stay base64. So they do when a document store's mixed field is read.
            (true, false) if !is_json(target) && !target.dynamic => Some(Side::Expected),
            (false, true) => Some(Side::Actual),
            _ => None,
        };
        Ok(Self {
            notation: Notation::choose(field, target, has_steps)?,
            binary_side,
            // MySQL's `char` returns no padding, and loses a value's own trailing spaces.
            is_padded: is_padded(field)
                || (is_padded(target) && !target.native.starts_with("char(")),
        })
    }

    /// Returns whether bytes are compared with something else.
    pub(crate) fn decodes_bytes(self) -> bool {
        self.binary_side.is_some()
    }

    /// Returns whether a value of one side can be looked up on the other.
    pub(crate) fn suits_keys(self) -> bool {
        use Notation::{CompactUuid, Json, JsonAsText, ListAsText, TextAsJson, Verbatim};
        !self.decodes_bytes()
            && !matches!(
                self.notation,
                Verbatim | CompactUuid | Json | JsonAsText | TextAsJson | ListAsText
            )
    }

    /// Appends the canonical form of a value, which is JSON text and not SQL NULL. A value that
    /// does not have the expected type is treated as text.
    pub(crate) fn write(self, side: Side, value: &[u8], out: &mut Vec<u8>) {
        let json = match std::str::from_utf8(value) {
            Ok(json) if self.notation != Notation::Verbatim => json,
            _ => return out.extend_from_slice(value),
        };

        let mut text = unquote(json);
        if self.binary_side == Some(side)
            && json.starts_with('"')
            && let Ok(bytes) = STANDARD.decode(text.as_bytes())
        {
            match String::from_utf8(bytes) {
                Ok(decoded) => text = decoded.into(),
                Err(error) => return out.extend_from_slice(error.as_bytes()),
            }
        }

        let text = if self.is_padded {
            text.trim_end_matches(' ')
        } else {
            &text
        };
        self.notation.write(side, json, text, out);
    }

    /// Returns whether some databases lack a value: NaN, an infinity, a date that is zero or
    /// outside the years 1 to 9999, or text with a NUL character.
    pub(crate) fn is_unsupported(self, value: &[u8]) -> bool {
        let json = String::from_utf8_lossy(value);
        match self.notation {
            Notation::Number | Notation::Double | Notation::Single => {
                matches!(&*unquote(&json), "NaN" | "Infinity" | "-Infinity")
            }
            Notation::Timestamp => {
                let text = unquote(&json);
                let date = text
                    .get(..10)
                    .and_then(|date| date.parse::<jiff::civil::Date>().ok());
                date.is_none_or(|date| date.year() < 1) || text.ends_with("BC")
            }
            _ => json.contains("\\u0000"),
        }
    }
}

impl Notation {
    fn choose(field: &Column, target: &Column, has_steps: bool) -> Result<Self, &'static str> {
        use ColumnKind::{
            Boolean, Date, DateTime, Decimal, Float, Instant, Integer, Interval, Json, Other, Time,
            TimeOffset, Unsigned, Uuid,
        };
        let is_single = |column: &Column| column.size == Some(32) || column.native == "real";
        Ok(match (field.kind, target.kind) {
            _ if !has_steps && field.native == "jsonb" && target.native == "jsonb" => {
                Self::Verbatim
            }
            (ColumnKind::Text, Json) if field.native == "longtext" && !target.list => {
                Self::TextAsJson
            }
            _ if is_json(target) || (is_json(field) && target.dynamic) => Self::Json,
            _ if field.list => Self::ListAsText,
            _ if is_json(field) => Self::JsonAsText,
            _ if target.native == "money" && field.native != "money" => Self::Money,
            (Integer | Unsigned | Decimal | Float, Date | DateTime | Instant) => {
                return Err("the sink converts numbers to timestamps");
            }
            (Date | DateTime | Instant, _) | (_, Date | DateTime | Instant) => Self::Timestamp,
            (Time, _) | (_, Time) => Self::Time,
            (ColumnKind::Text, Uuid) if field.size == Some(32) => Self::CompactUuid,
            (Uuid, _) | (_, Uuid) => Self::Uuid,
            (ColumnKind::Text | Other, Boolean) => Self::Flag,
            (ColumnKind::Text, Integer | Unsigned | Decimal | Float) => Self::Numeral {
                is_integer: matches!(target.kind, Integer | Unsigned),
            },
            (Float, Float) if is_single(field) && is_single(target) => Self::Single,
            (Float, _) | (Other, Float) => Self::Double,
            (Boolean | Integer | Unsigned | Decimal, _)
            | (_, Boolean | Integer | Unsigned | Decimal | Float) => Self::Number,
            (kind, Interval | TimeOffset | Other) if kind != target.kind => {
                return Err("the target database rewrites values of this type in its own notation");
            }
            _ => Self::Text,
        })
    }

    /// Appends the canonical form of a value, given as JSON and as the text in it.
    fn write(self, side: Side, json: &str, text: &str, out: &mut Vec<u8>) {
        let is_written = match self {
            Self::Json => return write_document(json, out),
            Self::JsonAsText if side == Side::Expected => return write_document(json, out),
            Self::JsonAsText | Self::ListAsText => return write_document(text, out),
            Self::TextAsJson => {
                let is_quoted =
                    side == Side::Expected && hermod_sdk::parse_json(text.as_bytes()).is_ok();
                return write_document(if is_quoted { text } else { json }, out);
            }
            Self::Numeral { is_integer } if json.starts_with('"') && is_code(text, is_integer) => {
                None
            }
            Self::Numeral { .. } => return Self::Number.write(side, json, text, out),
            Self::Money if text.trim_start_matches('-').starts_with('$') => {
                write_number(&text.replace(['$', ','], ""), out)
            }
            Self::Number | Self::Money | Self::Double | Self::Single
                if json.starts_with('"') && has_own_spelling(text) =>
            {
                None
            }
            Self::Number | Self::Money => match text {
                "inf" | "-inf" => write_text(&text.replace("inf", "Infinity"), out),
                _ => write_number(boolean_as_number(text), out),
            },
            Self::Flag => match &*text.to_ascii_lowercase() {
                "y" | "yes" | "on" => write_text("1", out),
                "n" | "no" | "off" => write_text("0", out),
                word => write_text(boolean_as_number(word), out),
            },
            Self::Double => parse_double(text).map(|number| write_float(number, out)),
            Self::Single => {
                let number = text.parse::<f32>().ok();
                number.map(|number| write_float(number.into(), out))
            }
            Self::Timestamp => write_timestamp(text, out),
            Self::Time => write_text(trim_fraction(text), out),
            Self::Uuid => write_text(&text.to_ascii_lowercase(), out),
            Self::CompactUuid => write_text(&text.to_ascii_lowercase().replace('-', ""), out),
            Self::Verbatim | Self::Text => None,
        };
        if is_written.is_none() {
            out.extend_from_slice(text.as_bytes());
        }
    }
}

/// Returns whether text has a spelling that a number cannot keep: `007`, `+7` or `7.`.
fn has_own_spelling(text: &str) -> bool {
    matches!(
        text.strip_prefix('-').unwrap_or(text).as_bytes(),
        [b'+', ..] | [b'0', b'0'..=b'9', ..] | [.., b'.']
    )
}

/// Returns whether text is rather a code than a number: `12E3` or, for an integer, `5.0` and `-0`.
fn is_code(text: &str, is_integer: bool) -> bool {
    let has_bare_exponent = text.contains(['e', 'E'])
        && text
            .trim_start_matches('-')
            .bytes()
            .all(|byte| matches!(byte, b'0'..=b'9' | b'e' | b'E'));
    has_bare_exponent || (is_integer && (text == "-0" || text.trim_end_matches('0').ends_with('.')))
}

/// Parses a double, unless the text is an integer that it would round.
fn parse_double(text: &str) -> Option<f64> {
    let number: f64 = text.parse().ok()?;
    let is_rounded = text
        .parse::<i128>()
        .is_ok_and(|integer| integer != number as i128 && number.to_string() != text);
    (!is_rounded).then_some(number)
}

fn is_json(column: &Column) -> bool {
    column.list || column.kind == ColumnKind::Json
}

fn is_padded(column: &Column) -> bool {
    let name = column.native.split('(').next().unwrap_or_default();
    matches!(name, "char" | "character" | "bpchar")
}

#[expect(
    clippy::unnecessary_wraps,
    reason = "matches the writers that can fail"
)]
fn write_text(text: &str, out: &mut Vec<u8>) -> Option<()> {
    out.extend_from_slice(text.as_bytes());
    Some(())
}

fn boolean_as_number(text: &str) -> &str {
    match text {
        "true" | "t" => "1",
        "false" | "f" => "0",
        _ => text,
    }
}

/// Writes a number's significant digits, its sign and its magnitude, or nothing if it is none.
fn write_number(text: &str, out: &mut Vec<u8>) -> Option<()> {
    let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
    let (mantissa, exponent) = match unsigned.split_once(['e', 'E']) {
        Some((mantissa, exponent)) => (mantissa, exponent.parse::<i64>().ok()?),
        None => (unsigned, 0),
    };
    let (integer, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let digits = integer.bytes().chain(fraction.bytes());
    if integer.len() + fraction.len() == 0 || !digits.clone().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let start = out.len();
    out.extend(digits.skip_while(|digit| *digit == b'0'));
    let magnitude = exponent.saturating_add((out.len() - start) as i64 - fraction.len() as i64);
    while out.len() > start && out.last() == Some(&b'0') {
        out.pop();
    }
    if out.len() == start {
        return write_text("0", out);
    }
    out.push(if text.starts_with('-') { b'-' } else { b'+' });
    out.extend_from_slice(&magnitude.to_le_bytes());
    Some(())
}

fn write_float(number: f64, out: &mut Vec<u8>) {
    // Adding zero turns -0 into 0, as MySQL and SQLite do.
    let number = if number.is_nan() {
        f64::NAN
    } else {
        number + 0.0
    };
    out.extend_from_slice(&number.to_le_bytes());
}

/// Writes a timestamp in UTC. A date is the same as its midnight.
fn write_timestamp(text: &str, out: &mut Vec<u8>) -> Option<()> {
    let (text, era) = text
        .strip_suffix(" BC")
        .map_or((text, ""), |text| (text, "BC"));
    out.extend_from_slice(era.as_bytes());

    let mut zones = ["Z", "+00:00", "+00"].into_iter();
    let text = zones
        .find_map(|zone| text.strip_suffix(zone))
        .unwrap_or(text);
    let (date, time) = text.split_once(['T', ' ']).unwrap_or((text, "00:00:00"));
    if time.contains(['+', '-'])
        && let Ok(instant) = text.parse::<jiff::Timestamp>()
    {
        return write_timestamp(&instant.to_string(), out);
    }
    out.extend_from_slice(date.as_bytes());
    out.push(b'T');
    write_text(trim_fraction(time), out)
}

/// Removes trailing zeros from fractional seconds.
fn trim_fraction(time: &str) -> &str {
    if time.contains('.') {
        time.trim_end_matches('0').trim_end_matches('.')
    } else {
        time
    }
}

/// Writes a JSON document without regard to whitespace, key order and the notation of numbers.
fn write_document(json: &str, out: &mut Vec<u8>) {
    match hermod_sdk::parse_json(json.as_bytes()) {
        Ok(document) => write_json(&document, out),
        // The tag keeps the text `t` apart from the form of `true`.
        Err(_) => out.extend(b"!".iter().chain(json.as_bytes())),
    }
}

fn write_json(value: &Value, out: &mut Vec<u8>) {
    let header = |tag: u8, length: usize, out: &mut Vec<u8>| {
        out.push(tag);
        out.extend_from_slice(&length.to_le_bytes());
    };
    match value {
        Value::Null => out.push(b'n'),
        Value::Bool(flag) => out.push(if *flag { b't' } else { b'f' }),
        Value::Number(number) => {
            out.push(b'#');
            if write_number(number.as_str(), out).is_none() {
                out.extend_from_slice(number.as_str().as_bytes());
            }
        }
        Value::String(text) => {
            header(b'"', text.len(), out);
            out.extend_from_slice(text.as_bytes());
        }
        Value::Array(items) => {
            header(b'[', items.len(), out);
            for item in items {
                write_json(item, out);
            }
        }
        Value::Object(members) => {
            header(b'{', members.len(), out);
            let mut members: Vec<_> = members.iter().collect();
            members.sort_unstable_by_key(|(name, _)| *name);
            for (name, member) in members {
                header(b':', name.len(), out);
                out.extend_from_slice(name.as_bytes());
                write_json(member, out);
            }
        }
    }
}

/// Converts a key's value from either side to what a payload of the source would contain.
pub(crate) fn payload_value(json: &str, column: &Column) -> Value {
    let text = unquote(json);
    let text = match column.kind {
        ColumnKind::Boolean => return (boolean_as_number(&text) == "1").into(),
        ColumnKind::Integer | ColumnKind::Unsigned | ColumnKind::Decimal | ColumnKind::Float => {
            let number = hermod_sdk::parse_number(&text);
            return number.map_or_else(|| text.into_owned().into(), Value::Number);
        }
        ColumnKind::DateTime => Cow::Borrowed(text.trim_end_matches('Z')),
        ColumnKind::Instant if text.contains('T') && !text.ends_with('Z') => {
            Cow::Owned(format!("{text}Z"))
        }
        // A SQLite column without a declared type may hold numbers.
        _ => return hermod_sdk::parse_json(json.as_bytes()).unwrap_or(Value::Null),
    };
    text.into_owned().into()
}

#[cfg(test)]
mod tests {
    use ColumnKind::{
        Boolean, Bytes, Date, DateTime, Decimal, Float, Instant, Integer, Json, Text, Time, Uuid,
    };

    use super::*;

    fn is_same(kinds: (ColumnKind, ColumnKind), expected: &str, actual: &str) -> bool {
        let (field, target) = (Column::new("c", kinds.0), Column::new("c", kinds.1));
        let rule = ValueRule::choose(&field, &target, false).unwrap();
        let (mut left, mut right) = (Vec::new(), Vec::new());
        rule.write(Side::Expected, expected.as_bytes(), &mut left);
        rule.write(Side::Actual, actual.as_bytes(), &mut right);
        left == right
    }

    #[test]
    fn i12_mariadb_json_equals_its_document_and_not_a_string() {
        let mut field = Column::new("c", Text);
        field.native = "longtext".into();
        let rule = ValueRule::choose(&field, &Column::new("c", Json), false).unwrap();
        let form = |side, value: &str| {
            let mut out = Vec::new();
            rule.write(side, value.as_bytes(), &mut out);
            out
        };

        let source = form(Side::Expected, r#""[1, 2]""#);
        assert_eq!(source, form(Side::Actual, "[1,2]"));
        assert_ne!(source, form(Side::Actual, r#""[1, 2]""#));
    }

    #[test]
    fn i12_other_notation_of_a_value_is_no_difference() {
        for (kinds, expected, actual) in [
            ((Decimal, Decimal), "12.5", "12.500000"),
            ((Decimal, Text), "-0.050", r#""-5e-2""#),
            ((Decimal, Integer), "1200.00", "1200"),
            ((Boolean, Integer), "true", "1"),
            ((Float, Float), "1e+23", "9.999999999999999e22"),
            ((Float, Float), "-0", "0.0"),
            ((Float, Float), r#""Infinity""#, r#""inf""#),
            (
                (Instant, DateTime),
                r#""2026-01-02T03:04:05.5Z""#,
                r#""2026-01-02T03:04:05.500""#,
            ),
            (
                (Text, Instant),
                r#""2026-01-02T03:00:00+02:00""#,
                r#""2026-01-02T01:00:00Z""#,
            ),
            (
                (Date, DateTime),
                r#""2026-01-02""#,
                r#""2026-01-02T00:00:00""#,
            ),
            ((Time, Time), r#""10:00:00""#, r#""10:00:00.000""#),
            ((Uuid, Text), r#""0a0b""#, r#""0A0B""#),
            ((Text, Text), r#""\u0008é""#, r#""\b\u00e9""#),
            ((Bytes, Text), r#""aGk=""#, r#""hi""#),
            ((Text, Integer), r#""-7""#, "-7"),
            ((Text, Boolean), r#""Yes""#, "true"),
            ((Text, Bytes), r#""hi""#, r#""aGk=""#),
            (
                (Json, Json),
                r#"{"b": 1.0, "a": [2]}"#,
                r#"{"a":[2],"b":1}"#,
            ),
            ((Json, Text), r#"{"a": "x"}"#, r#""{\"a\":\"x\"}""#),
        ] {
            assert!(is_same(kinds, expected, actual), "{expected} and {actual}");
        }
    }

    #[test]
    fn i12_rounding_case_and_spaces_are_differences() {
        for (kinds, expected, actual) in [
            ((Decimal, Decimal), "12.505", "12.51"),
            ((Decimal, Decimal), "1.2", "12"),
            ((Decimal, Decimal), "0.01", "0.1"),
            ((Integer, Integer), "-7", "7"),
            ((Text, Integer), r#""-007""#, "-7"),
            ((Text, Float), r#""+7""#, "7"),
            ((Text, Decimal), r#""12E3""#, "12000"),
            ((Text, Integer), r#""5.0""#, "5"),
            ((Text, Integer), r#""-0""#, "0"),
            (
                (ColumnKind::Other, Float),
                "9007199254740993",
                "9007199254740992.0",
            ),
            ((Integer, Text), "7", r#""007""#),
            ((Bytes, Text), r#""aGk=""#, r#""aGk=""#),
            ((Json, Text), "true", r#""t""#),
            ((Integer, Float), "9007199254740993", "9007199254740992"),
            ((Float, Float), "0.1", "0.10000000000000002"),
            (
                (Instant, DateTime),
                r#""2026-01-02T03:04:05.5Z""#,
                r#""2026-01-02T03:04:05""#,
            ),
            ((Time, Time), r#""10:00:10""#, r#""10:00:01""#),
            ((Text, Text), r#""a""#, r#""A""#),
            ((Text, Text), r#""a ""#, r#""a""#),
            ((Text, Text), r#""1.0""#, r#""1""#),
            ((Json, Json), "[1, 2]", "[2, 1]"),
            ((Json, Json), r#"{"a": "1"}"#, r#"{"a": 1}"#),
        ] {
            assert!(!is_same(kinds, expected, actual), "{expected} and {actual}");
        }
    }

    #[test]
    fn key_of_the_target_is_converted_for_the_source() {
        let convert = |json, kind| payload_value(json, &Column::new("c", kind)).to_string();
        assert_eq!(convert("1", Boolean), "true");
        assert_eq!(convert(r#""12.50""#, Decimal), "12.50");
        assert_eq!(
            convert(r#""2026-01-02T03:04:05""#, Instant),
            r#""2026-01-02T03:04:05Z""#
        );
    }
}
