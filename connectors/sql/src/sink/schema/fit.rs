//! Checks whether a column stores a value unchanged (I12). Databases round and trim silently.

use hermod_sdk::{Column, ColumnKind};

use super::{
    lossy_type::{LossyType, exceeds_interval},
    widening::{
        bits, covers, decimal_digits, has_date, has_labels, is_number, second_digits, widened,
    },
};
use crate::sink::model::{
    config::{SqlDialect, SqlUnsupportedValue, SqlWriteSettings},
    value::{SqlRowCell, integer_literal, quoted_document, unquoted},
};

/// Source: MySQL manual, "DECIMAL Data Type Characteristics".
const MYSQL_DECIMAL_DIGITS_MAX: u32 = 65;

/// The reason a column cannot store a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Misfit {
    /// The column is NOT NULL.
    Null,
    /// The value has an unrelated type.
    Kind,
    /// The value exceeds a limit that the database enforces with an error that names the column.
    Limit,
    /// The value exceeds a limit, as with too many digits before the decimal point, and the
    /// database would not say so clearly.
    Overflow,
    /// The database would round or trim the value.
    Precision,
    /// A time is negative or exceeds one day.
    Duration,
    /// No type of this kind holds the value, which the text describes.
    Unsupported(&'static str),
}

impl Misfit {
    /// Describes the value, without revealing it.
    pub(crate) fn describe(self) -> &'static str {
        match self {
            Self::Null => "NULL",
            Self::Kind => "a value of this type",
            Self::Limit | Self::Overflow => "a value outside its range",
            Self::Precision => "this value without rounding or trimming it",
            Self::Duration => "a time that is negative or exceeds 24 hours",
            Self::Unsupported(value) => value,
        }
    }
}

/// How the values for one target column are checked.
#[derive(Clone, Debug)]
pub(crate) struct ColumnCheck {
    /// The source column, if the row schema has one.
    source: Option<Column>,
    /// Whether the column's type holds all ordinary values of the source column.
    is_covered: bool,
    /// A further limit of the column's type.
    lossy_type: Option<LossyType>,
    /// Whether the column's type follows the values, and may thus become text.
    mixes_types: bool,
    dialect: SqlDialect,
    /// Whether problems are left to the database if its error names the column.
    is_rejecting: bool,
}

impl ColumnCheck {
    pub(crate) fn new(
        target: &Column,
        source: Option<&Column>,
        mixes_types: bool,
        settings: &SqlWriteSettings,
    ) -> Self {
        Self {
            source: source.cloned(),
            is_covered: source.is_some_and(|source| covers(target, source)),
            lossy_type: match source {
                _ if settings.dialect != SqlDialect::Postgres => None,
                Some(source) => LossyType::of(target, source),
                None => LossyType::of_money(target),
            },
            mixes_types,
            dialect: settings.dialect,
            is_rejecting: settings.on_unsupported_value == SqlUnsupportedValue::Reject,
        }
    }

    /// Returns whether the source declares a type for the column's values.
    pub(crate) fn is_typed(&self) -> bool {
        self.source.is_some()
    }

    /// Returns whether any value can fail the check.
    pub(crate) fn is_needed(&self, target: &Column) -> bool {
        let has_special_values = match target.kind {
            ColumnKind::Json => self.dialect == SqlDialect::Mysql || !self.is_rejecting,
            ColumnKind::Text => !self.is_rejecting,
            ColumnKind::Decimal | ColumnKind::Float | ColumnKind::Time => true,
            kind => has_date(kind),
        };
        has_special_values
            || !self.is_covered
            || self.lossy_type.is_some()
            || self.lacks_null(target)
    }

    /// Returns whether the server may store the current time for a NULL, instead of rejecting it.
    pub(crate) fn replaces_null(&self, target: &Column) -> bool {
        self.dialect == SqlDialect::Mysql && target.kind == ColumnKind::Instant
    }

    fn lacks_null(&self, target: &Column) -> bool {
        let is_nullable = |source: &Column| source.nullable && !source.dynamic;
        !target.nullable && !target.key && self.source.as_ref().is_some_and(is_nullable)
    }

    /// Returns the reason the column cannot store a value.
    pub(crate) fn misfit(&self, cell: SqlRowCell<'_>, target: &Column) -> Option<Misfit> {
        let text = match cell {
            SqlRowCell::Null => return self.lacks_null(target).then_some(Misfit::Null),
            SqlRowCell::Json(text) | SqlRowCell::Base64(text) | SqlRowCell::Document(text) => text,
            SqlRowCell::QuotedDocument(text) => {
                return self.special_value(&quoted_document(text), target);
            }
            _ => return None,
        };
        if target.list {
            let is_array = |source: &Column| source.list;
            let is_narrow = !self.is_covered && self.source.as_ref().is_some_and(is_array);
            // Elements are not checked, so the column is widened if that is possible.
            return is_narrow
                .then_some(Misfit::Limit)
                .filter(|_| self.is_rejecting);
        }
        if !self.is_covered && self.mixes_types && !self.is_related(text, target) {
            return Some(Misfit::Kind);
        }
        if (self.is_typed() || !self.is_rejecting)
            && let Some(misfit) = self.special_value(text, target)
        {
            return Some(misfit);
        }
        if self
            .lossy_type
            .is_some_and(|lossy_type| is_cut_by(lossy_type, text))
        {
            return Some(Misfit::Precision);
        }
        if self.is_covered {
            return None;
        }
        let value = contents(text);
        match target.kind {
            kind if is_number(kind) && self.is_padded_text(value) => {
                Some(Misfit::Unsupported("text with leading zeros or spaces"))
            }
            ColumnKind::Integer | ColumnKind::Unsigned => integer_misfit(value, target),
            ColumnKind::Decimal => decimal_misfit(value, target),
            ColumnKind::Float if self.is_typed() || self.mixes_types => float_misfit(value, target),
            ColumnKind::Text => text_misfit(text, target, self.is_typed()),
            ColumnKind::Bytes if matches!(cell, SqlRowCell::Base64(_)) => {
                let length = value.trim_end_matches('=').len() * 3 / 4;
                (length > target.size? as usize).then_some(Misfit::Limit)
            }
            kind if is_time(kind) && text.starts_with('"') => time_misfit(value, target),
            _ => None,
        }
    }

    /// Returns a type that holds both the column's values and one that does not fit, if any.
    pub(crate) fn wider_type(
        &self,
        cell: SqlRowCell<'_>,
        target: &Column,
        misfit: Misfit,
    ) -> Option<Column> {
        let wide = match (misfit, &self.source, cell) {
            (Misfit::Null | Misfit::Unsupported(_), ..) => return None,
            (Misfit::Duration, ..) => {
                let mut interval = Column::new(target.name.clone(), ColumnKind::Interval);
                interval.key = target.key;
                interval
            }
            (_, Some(source), _) => widened(target, source, self.mixes_types)?,
            (_, None, SqlRowCell::Json(text)) => {
                let inferred = Column::new("", infer_kind(text));
                widened(target, &inferred, self.mixes_types)?
            }
            _ => return None,
        };
        let is_widest_decimal = self.dialect == SqlDialect::Mysql
            && wide.kind == ColumnKind::Decimal
            && target.size == Some(MYSQL_DECIMAL_DIGITS_MAX);
        if is_widest_decimal && self.mixes_types {
            return widened(target, &Column::new("", ColumnKind::Text), true);
        }
        // PostgreSQL and MySQL store at most microseconds.
        let is_at_limit =
            is_time(target.kind) && wide.kind == target.kind && second_digits(target) >= 6;
        (!is_at_limit && (wide.kind != target.kind || !covers(target, &wide))).then_some(wide)
    }

    /// Returns whether a value is declared as text, and has characters that a number would lose.
    fn is_padded_text(&self, value: &str) -> bool {
        let is_text =
            |source: &Column| source.kind == ColumnKind::Text && !source.native.is_empty();
        let has_leading_zero = matches!(value.as_bytes(), [b'0', b'0'..=b'9', ..]);
        self.source.as_ref().is_some_and(is_text) && (has_leading_zero || value.trim() != value)
    }

    /// Returns whether a value belongs to the family of types that the column stores.
    fn is_related(&self, text: &str, target: &Column) -> bool {
        let source = self.source.as_ref();
        let kind = source.map_or_else(|| infer_kind(text), |source| source.kind);
        match target.kind {
            ColumnKind::Text | ColumnKind::Json | ColumnKind::Other => true,
            _ if source.is_some_and(|source| source.list) => false,
            // These databases store booleans as integers.
            ColumnKind::Integer if kind == ColumnKind::Boolean => {
                self.dialect == SqlDialect::Sqlite || target.native == "tinyint(1)"
            }
            own if is_number(own) => is_number(kind),
            own if has_date(own) => has_date(kind),
            own => own == kind,
        }
    }

    /// Checks for the values that only some databases have.
    fn special_value(&self, text: &str, target: &Column) -> Option<Misfit> {
        let is_postgres = self.dialect == SqlDialect::Postgres;
        match target.kind {
            ColumnKind::Json if self.dialect == SqlDialect::Mysql => {
                // MariaDB stores JSON as text, but MySQL converts its numbers to binary.
                (target.native == "json" && has_long_number(text)).then_some(Misfit::Precision)
            }
            ColumnKind::Text | ColumnKind::Json if is_postgres && !self.is_rejecting => {
                let is_unsupported = target.native != "json" && has_nul_escape(text);
                is_unsupported.then_some(Misfit::Unsupported("a NUL character"))
            }
            _ if !text.starts_with('"') => None,
            ColumnKind::Time if is_postgres => {
                exceeds_day(contents(text)).then_some(Misfit::Duration)
            }
            kind if is_number(kind) => self.non_finite(contents(text), target),
            kind if has_date(kind) && is_postgres => is_invalid_date(contents(text))
                .then_some(Misfit::Unsupported("a zero or invalid date")),
            kind if has_date(kind) => is_outside_four_digit_years(contents(text))
                .then_some(Misfit::Unsupported("a date outside the years 0 to 9999")),
            _ => None,
        }
    }

    fn non_finite(&self, value: &str, target: &Column) -> Option<Misfit> {
        if !matches!(value, "NaN" | "Infinity" | "-Infinity") {
            return None;
        }
        let is_nan = value == "NaN";
        let is_supported = match (self.dialect, target.kind) {
            (SqlDialect::Postgres, ColumnKind::Float)
            | (SqlDialect::Sqlite, ColumnKind::Decimal) => true,
            (SqlDialect::Postgres, ColumnKind::Decimal) => is_nan || target.size.is_none(),
            (SqlDialect::Sqlite, ColumnKind::Float) => !is_nan,
            _ => false,
        };
        let misfit = if self.dialect == SqlDialect::Postgres {
            Misfit::Overflow
        } else {
            Misfit::Unsupported("NaN or infinity")
        };
        (!is_supported).then_some(misfit)
    }
}

/// Infers a column type from a JSON value.
pub(crate) fn infer_kind(text: &str) -> ColumnKind {
    match text.as_bytes().first() {
        Some(b'"') => ColumnKind::Text,
        Some(b't' | b'f') => ColumnKind::Boolean,
        Some(b'{' | b'[') => ColumnKind::Json,
        _ if text.parse::<i64>().is_ok() => ColumnKind::Integer,
        _ => ColumnKind::Decimal,
    }
}

pub(crate) fn is_time(kind: ColumnKind) -> bool {
    has_date(kind) || matches!(kind, ColumnKind::Time | ColumnKind::TimeOffset)
}

/// Returns a JSON value without the quotes of a string. Escapes are left as they are.
fn contents(text: &str) -> &str {
    let inner = text
        .strip_prefix('"')
        .and_then(|text| text.strip_suffix('"'));
    inner.unwrap_or(text)
}

/// The significant digits of a number.
#[derive(Debug, PartialEq, Eq)]
struct SignificantDigits {
    digits: String,
    /// The position of the decimal point, counted from the first digit.
    point: i64,
}

impl SignificantDigits {
    fn parse(number: &str) -> Option<Self> {
        let number = number.trim().trim_start_matches(['+', '-']);
        let (mantissa, exponent) = number.split_once(['e', 'E']).unwrap_or((number, "0"));
        let (integer, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let all = format!("{integer}{fraction}");
        if all.is_empty() || !all.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        let exponent = i64::from(exponent.parse::<i32>().ok()?);
        let significant = all.trim_start_matches('0');
        let point = significant.len() as i64 - fraction.len() as i64 + exponent;
        Some(Self {
            digits: significant.trim_end_matches('0').to_owned(),
            point: if significant.is_empty() { 0 } else { point },
        })
    }

    fn scale(&self) -> i64 {
        self.digits.len() as i64 - self.point
    }
}

fn is_cut_by(lossy_type: LossyType, text: &str) -> bool {
    match lossy_type {
        LossyType::Bytes(limit) if text.starts_with('"') => unquoted(text).len() > limit,
        LossyType::Bytes(limit) => text.len() > limit,
        LossyType::Scale(scale) => SignificantDigits::parse(contents(text))
            .is_some_and(|number| !number.digits.is_empty() && number.scale() > scale.into()),
        LossyType::Digits => {
            text.contains('.') && SignificantDigits::parse(contents(text)).is_some()
        }
        LossyType::Interval { fields, digits } => exceeds_interval(contents(text), fields, digits),
        LossyType::LocalTime => true,
    }
}

fn integer_misfit(value: &str, target: &Column) -> Option<Misfit> {
    let Ok(integer) = integer_literal(value).parse::<i128>() else {
        return SignificantDigits::parse(value).map(|_| Misfit::Limit);
    };
    let bits = bits(target).clamp(1, 64);
    let range = if target.kind == ColumnKind::Unsigned {
        0..1_i128 << bits
    } else {
        -(1_i128 << (bits - 1))..1_i128 << (bits - 1)
    };
    (!range.contains(&integer)).then_some(Misfit::Limit)
}

fn decimal_misfit(value: &str, target: &Column) -> Option<Misfit> {
    let (integer_digits, scale) = decimal_digits(target)?;
    let number = SignificantDigits::parse(value)?;
    if number.point > integer_digits {
        return Some(Misfit::Overflow);
    }
    (number.scale() > scale).then_some(Misfit::Precision)
}

fn float_misfit(value: &str, target: &Column) -> Option<Misfit> {
    let number = SignificantDigits::parse(value)?;
    let stored = if bits(target) <= 32 {
        format!("{:e}", value.parse::<f32>().ok()?)
    } else {
        format!("{:e}", value.parse::<f64>().ok()?)
    };
    let Some(stored) = SignificantDigits::parse(&stored) else {
        return Some(Misfit::Overflow);
    };
    let is_rounded = |scale: i32| number.scale() > i64::from(scale);
    (stored != number || target.scale.is_some_and(is_rounded)).then_some(Misfit::Precision)
}

fn text_misfit(text: &str, target: &Column, is_typed: bool) -> Option<Misfit> {
    if has_labels(target) {
        if !is_typed || !text.starts_with('"') {
            return None;
        }
        let value = unquoted(text);
        let is_label = |label: &str| {
            let quoted = format!("'{}'", label.replace('\'', "''"));
            label.is_empty() || target.native.contains(&quoted)
        };
        if is_label(&value) || value.split(',').all(is_label) {
            return None;
        }
        // The server takes a number for the position of a label, instead of rejecting it.
        let is_position = value.trim().parse::<i128>().is_ok();
        return Some(if is_position {
            Misfit::Overflow
        } else {
            Misfit::Limit
        });
    }
    let limit = target.size? as usize;
    if text.len() <= limit {
        return None;
    }
    let value = if text.starts_with('"') {
        unquoted(text)
    } else {
        text.into()
    };
    // The sizes of MySQL's `text` types are in bytes.
    let length = |value: &str| {
        if target.native.ends_with("text") {
            value.len()
        } else {
            value.chars().count()
        }
    };
    if length(value.trim_end_matches(' ')) > limit {
        return Some(Misfit::Limit);
    }
    // The database trims excess trailing spaces instead of rejecting them.
    (is_typed && length(&value) > limit).then_some(Misfit::Precision)
}

fn time_misfit(value: &str, target: &Column) -> Option<Misfit> {
    let is_nonzero = |ch: char| matches!(ch, '1'..='9');
    let is_cut = if target.kind == ColumnKind::Date {
        let (_, time) = value.split_once(['T', ' '])?;
        let mut clock = time.chars().take_while(|ch| !matches!(ch, '+' | '-' | 'Z'));
        clock.any(is_nonzero)
    } else {
        let (_, fraction) = value.rsplit_once(':').and(value.split_once('.'))?;
        let digits = fraction.chars().take_while(char::is_ascii_digit);
        digits.skip(second_digits(target) as usize).any(is_nonzero)
    };
    is_cut.then_some(Misfit::Precision)
}

fn exceeds_day(time: &str) -> bool {
    let (hours, rest) = time.split_once(':').unwrap_or_default();
    let is_past_midnight = |hours: u32| {
        hours > 24 || (hours == 24 && rest.contains(|ch: char| matches!(ch, '1'..='9')))
    };
    hours.starts_with('-') || hours.parse().is_ok_and(is_past_midnight)
}

/// Returns whether a date in ISO notation does not exist, such as `0000-00-00` or `2026-02-30`.
fn is_invalid_date(value: &str) -> bool {
    let bytes = value.as_bytes();
    if bytes.get(4) != Some(&b'-') || bytes.get(7) != Some(&b'-') || value.ends_with("BC") {
        return false;
    }
    let part = |from: usize, to: usize| value.get(from..to)?.parse::<u32>().ok();
    let (Some(year), Some(month), Some(day)) = (part(0, 4), part(5, 7), part(8, 10)) else {
        return false;
    };
    let is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    let days = match month {
        1 | 3 | 5 | 7 | 8 | 10 | 12 => 31,
        4 | 6 | 9 | 11 => 30,
        2 => 28 + u32::from(is_leap),
        _ => 0,
    };
    year == 0 || !(1..=days).contains(&day)
}

fn is_outside_four_digit_years(value: &str) -> bool {
    let has_long_year = value.find('-').is_some_and(|length| length > 4);
    has_long_year || value.ends_with("infinity") || value.ends_with(" BC")
}

/// Returns whether JSON text contains an escaped NUL character.
fn has_nul_escape(text: &str) -> bool {
    text.match_indices("\\u0000").any(|(index, _)| {
        let backslashes = text[..index]
            .bytes()
            .rev()
            .take_while(|byte| *byte == b'\\');
        backslashes.count() % 2 == 0
    })
}

/// Returns whether JSON text contains a number that neither a 64-bit integer nor a double holds.
fn has_long_number(text: &str) -> bool {
    /// Number of digits that identify a double.
    const DOUBLE_DIGITS: usize = 17;
    let is_long = |number: &str| {
        number.len() > DOUBLE_DIGITS
            && number.parse::<i64>().is_err()
            && number.parse::<u64>().is_err()
            && SignificantDigits::parse(number).is_some_and(|it| it.digits.len() > DOUBLE_DIGITS)
    };
    let (mut in_string, mut is_escaped, mut start) = (false, false, 0);
    for (index, byte) in text.bytes().enumerate() {
        if in_string {
            in_string = is_escaped || byte != b'"';
            is_escaped = !is_escaped && byte == b'\\';
        } else if matches!(byte, b'0'..=b'9' | b'-' | b'+' | b'.' | b'e' | b'E') {
            continue;
        } else if text.get(start..index).is_some_and(is_long) {
            return true;
        } else {
            in_string = byte == b'"';
        }
        start = index + 1;
    }
    text.get(start..).is_some_and(is_long)
}

#[cfg(test)]
mod tests {
    use ColumnKind::{Date, DateTime, Decimal, Float, Integer, Json, Text, Time};
    use SqlDialect::{Mysql, Postgres};

    use super::*;

    /// Checks a value from a source column that may be wider than the target.
    fn misfit(dialect: SqlDialect, target: &Column, text: &str) -> Option<Misfit> {
        let check = ColumnCheck {
            source: Some(Column::new("c", target.kind)),
            is_covered: false,
            lossy_type: None,
            mixes_types: false,
            dialect,
            is_rejecting: false,
        };
        check.misfit(SqlRowCell::Json(text), target)
    }

    fn column(kind: ColumnKind, size: Option<u32>, scale: Option<i32>) -> Column {
        let mut column = Column::new("c", kind);
        (column.size, column.scale) = (size, scale);
        column
    }

    #[test]
    fn i12_money_has_the_decimals_of_its_locale() {
        for (scale, fitting, cut) in [
            (Some(0), "5.00", "5.5"),
            (Some(3), "1.234", "1.2345"),
            (None, r#""1.234,50 €""#, "5.00"),
        ] {
            let mut target = column(ColumnKind::Other, None, scale);
            target.native = "money".into();
            let limit = LossyType::of_money(&target).unwrap();

            assert!(!is_cut_by(limit, fitting), "{fitting}");
            assert!(is_cut_by(limit, cut), "{cut}");
        }
    }

    #[test]
    fn i12_detects_values_that_would_be_rounded_or_cut() {
        let (small, money) = (
            column(Integer, Some(16), None),
            column(Decimal, Some(5), Some(2)),
        );
        let (real, code) = (column(Float, Some(32), None), column(Text, Some(2), None));
        let (second, day) = (column(DateTime, Some(0), None), column(Date, None, None));
        for (target, text, expected) in [
            (&small, "-32768", None),
            (&small, "5.0", None),
            (&small, "32768", Some(Misfit::Limit)),
            (&small, "10.5", Some(Misfit::Limit)),
            (&money, "999.990", None),
            (&money, "0", None),
            (&money, "1e3", Some(Misfit::Overflow)),
            (&money, "0.001", Some(Misfit::Precision)),
            (&real, "0.1", None),
            (&real, "16777217", Some(Misfit::Precision)),
            (&real, "1e300", Some(Misfit::Overflow)),
            (&code, r#""é\n""#, None),
            (&code, r#""abc""#, Some(Misfit::Limit)),
            (&code, r#""ab ""#, Some(Misfit::Precision)),
            (&second, r#""2026-01-01T10:00:00.000Z""#, None),
            (
                &second,
                r#""2026-01-01T10:00:00.5""#,
                Some(Misfit::Precision),
            ),
            (&day, r#""2026-01-01T00:00:00+01:00""#, None),
            (&day, r#""2026-01-01T00:00:01""#, Some(Misfit::Precision)),
        ] {
            assert_eq!(misfit(Postgres, target, text), expected, "{text}");
        }
    }

    #[test]
    fn special_values_depend_on_the_database() {
        for (kind, text, in_postgres, in_mysql) in [
            (Date, r#""0000-00-00""#, false, true),
            (Date, r#""2026-02-00""#, false, true),
            (Date, r#""2024-02-29""#, true, true),
            (Date, r#""0044-03-15 BC""#, true, false),
            (DateTime, r#""-infinity""#, true, false),
            (DateTime, r#""10000-01-01T00:00:00""#, true, false),
            (Float, r#""NaN""#, true, false),
            (Time, r#""24:00:00""#, true, true),
            (Time, r#""-00:00:01""#, false, true),
            (Text, r#""a\u0000""#, false, true),
            (Text, r#""a\\u0000""#, true, true),
        ] {
            let target = column(kind, None, None);
            assert_eq!(
                misfit(Postgres, &target, text).is_none(),
                in_postgres,
                "{text}"
            );
            assert_eq!(misfit(Mysql, &target, text).is_none(), in_mysql, "{text}");
        }
    }

    #[test]
    fn i12_mysql_json_does_not_round_long_numbers() {
        let mut target = column(Json, None, None);
        target.native = "json".into();
        for (text, fits) in [
            (
                r#"{"a":18446744073709551615,"b":0.30000000000000004}"#,
                true,
            ),
            (r#"["é\"1.00000000000000000001",true]"#, true),
            (r#"{"a":[1.00000000000000000001]}"#, false),
            ("123456789012345678901234567890", false),
        ] {
            assert_eq!(misfit(Mysql, &target, text).is_none(), fits, "{text}");
        }
    }
}
