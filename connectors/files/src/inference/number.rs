//! Numbers as people and spreadsheets write them.

/// Group separators that are never a decimal mark: spaces, and the Swiss apostrophe.
const GROUP_SEPARATORS: [char; 5] = [' ', '\u{a0}', '\u{202f}', '\'', '’'];

/// The character between a number's integer part and its fraction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DecimalMark {
    Point,
    Comma,
}

/// What a type needs in order to hold one or more numbers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct NumberRange {
    pub(super) integer_digits: u32,
    pub(super) scale: u32,
    /// Whether a number has thousands separators.
    pub(super) is_grouped: bool,
    /// Whether a number is not written as a 64-bit integer.
    pub(super) exceeds_integer: bool,
    /// Whether a number would come back from a 64-bit float with other digits.
    pub(super) exceeds_float: bool,
}

impl NumberRange {
    pub(super) fn union(self, other: Self) -> Self {
        Self {
            integer_digits: self.integer_digits.max(other.integer_digits),
            scale: self.scale.max(other.scale),
            is_grouped: self.is_grouped || other.is_grouped,
            exceeds_integer: self.exceeds_integer || other.exceeds_integer,
            exceeds_float: self.exceeds_float || other.exceeds_float,
        }
    }
}

/// A number in JSON notation.
pub(super) struct ParsedNumber {
    pub(super) json: String,
    pub(super) range: NumberRange,
}

impl ParsedNumber {
    /// Parses a cell. What is more likely a code is not a number: `007`, `+4917012`, `12E3`, or a
    /// run of digits that no integer type holds.
    pub(super) fn from_cell(text: &str, mark: DecimalMark) -> Option<Self> {
        let (mark, group) = match mark {
            DecimalMark::Point => ('.', ','),
            DecimalMark::Comma => (',', '.'),
        };
        let magnitude = text.strip_prefix(['-', '−']);
        let (mantissa, exponent) = split(magnitude.unwrap_or(text), &['e', 'E']);
        let (integer, fraction) = split(mantissa, &[mark]);

        let mut json = String::with_capacity(text.len() + 1);
        json.extend(magnitude.map(|_| '-'));
        let is_grouped = push_integer(&mut json, integer, group, fraction.is_some())?;
        if let Some(fraction) = fraction {
            json.push('.');
            json.push_str(digits(fraction)?);
        }
        if let Some(exponent) = exponent {
            if is_grouped || (fraction.is_none() && !exponent.starts_with(['+', '-'])) {
                return None;
            }
            json.push('e');
            json.push_str(exponent);
        }

        let mut number = Self::from_json(json)?;
        number.range.is_grouped = is_grouped;
        let is_code = fraction.is_none() && exponent.is_none() && number.range.exceeds_integer;
        (!is_code).then_some(number)
    }

    /// Measures a JSON number. Returns `None` if no database could store its exponent.
    pub(super) fn from_json(json: String) -> Option<Self> {
        let (mantissa, exponent) = split(json.trim_start_matches('-'), &['e', 'E']);
        let (integer, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let exponent = i64::from(exponent.unwrap_or("0").parse::<i16>().ok()?);
        let is_short = exponent == 0 && mantissa.len() <= f64::DIGITS as usize;

        let range = NumberRange {
            integer_digits: (integer.len() as i64 + exponent).max(1) as u32,
            scale: (fraction.len() as i64 - exponent).max(0) as u32,
            is_grouped: false,
            exceeds_integer: json.parse::<i64>().is_err(),
            exceeds_float: !is_short && hermod_sdk::exact_double(&json).is_none(),
        };
        Some(Self { json, range })
    }
}

/// Returns the text if it consists of one or more digits.
pub(super) fn digits(text: &str) -> Option<&str> {
    (!text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())).then_some(text)
}

/// Splits text at the first separator, if it has one.
pub(super) fn split<'a>(text: &'a str, separators: &[char]) -> (&'a str, Option<&'a str>) {
    text.split_once(separators)
        .map_or((text, None), |(head, tail)| (head, Some(tail)))
}

/// Appends the digits of an integer part, and returns whether they were grouped.
fn push_integer(json: &mut String, integer: &str, group: char, has_fraction: bool) -> Option<bool> {
    if integer.is_empty() && has_fraction {
        json.push('0');
        return Some(false);
    }
    if integer.len() > 1 && integer.starts_with('0') {
        return None;
    }
    let Some(separator) = integer.chars().find(|c| !c.is_ascii_digit()) else {
        json.push_str(digits(integer)?);
        return Some(false);
    };

    let is_phone_or_ip_address =
        !has_fraction && (separator == ' ' || integer.matches('.').count() == 3);
    if is_phone_or_ip_address || (separator != group && !GROUP_SEPARATORS.contains(&separator)) {
        return None;
    }
    for (index, part) in integer.split(separator).enumerate() {
        if part.len() > 3 || (index > 0 && part.len() < 3) {
            return None;
        }
        json.push_str(digits(part)?);
    }
    Some(true)
}
