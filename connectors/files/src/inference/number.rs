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

/// The parts of a number, as they are written.
pub(super) struct ParsedNumber<'a> {
    is_negative: bool,
    /// With any group separators. It is `0` if the number starts with its decimal mark.
    integer: &'a str,
    fraction: Option<&'a str>,
    exponent: Option<&'a str>,
    pub(super) range: NumberRange,
}

impl<'a> ParsedNumber<'a> {
    /// Parses a cell. What is more likely a code is not a number: `007`, `+4917012`, `12E3`, or a
    /// run of digits that no integer type holds.
    pub(super) fn from_cell(text: &'a str, mark: DecimalMark) -> Option<Self> {
        let (mark, group) = match mark {
            DecimalMark::Point => ('.', ','),
            DecimalMark::Comma => (',', '.'),
        };
        let magnitude = text.strip_prefix(['-', '−']);
        let (integer, rest) = split_integer(magnitude.unwrap_or(text), mark, group)?;
        let number = Self::from_parts(magnitude.is_some(), integer, rest, mark)?;

        let is_code = match (number.fraction, number.exponent) {
            (_, Some(_)) if number.range.is_grouped => true,
            (None, Some(exponent)) => !exponent.starts_with(['+', '-']),
            (None, None) => number.range.exceeds_integer,
            (Some(_), _) => false,
        };
        (!is_code).then_some(number)
    }

    /// Measures a JSON number. Returns `None` if no database could store its exponent.
    pub(super) fn from_json(json: &'a str) -> Option<Self> {
        let magnitude = json.strip_prefix('-');
        let (integer, rest) = split_digits(magnitude.unwrap_or(json));
        Self::from_parts(magnitude.is_some(), integer, rest, '.')
    }

    /// Parses what follows the integer part, and measures the number.
    fn from_parts(is_negative: bool, integer: &'a str, rest: &'a str, mark: char) -> Option<Self> {
        let (fraction, rest) = match rest.strip_prefix(mark).map(split_digits) {
            Some(("", _)) => return None,
            Some((fraction, rest)) => (Some(fraction), rest),
            None => (None, rest),
        };
        let exponent = match rest {
            "" => None,
            _ => Some(rest.strip_prefix(['e', 'E'])?),
        };

        let mut number = Self {
            is_negative,
            integer,
            fraction,
            exponent,
            range: NumberRange::default(),
        };
        number.range = number.measure()?;
        Some(number)
    }

    fn measure(&self) -> Option<NumberRange> {
        let integer_len = self.integer.bytes().filter(u8::is_ascii_digit).count();
        let fraction_len = self.fraction.map_or(0, str::len);
        let exponent = match self.exponent {
            Some(exponent) => i64::from(exponent.parse::<i16>().ok()?),
            None => 0,
        };

        // A short number fits a 64-bit integer or float whatever its digits are.
        let mantissa_len = integer_len + usize::from(self.fraction.is_some()) + fraction_len;
        let is_short = exponent == 0 && mantissa_len <= f64::DIGITS as usize;
        let mut json = String::new();
        if !is_short {
            self.push_json(&mut json);
        }

        let is_integer = self.fraction.is_none() && self.exponent.is_none();
        Some(NumberRange {
            integer_digits: (integer_len as i64 + exponent).max(1) as u32,
            scale: (fraction_len as i64 - exponent).max(0) as u32,
            is_grouped: integer_len < self.integer.len(),
            exceeds_integer: !is_integer || (!is_short && json.parse::<i64>().is_err()),
            exceeds_float: !is_short && hermod_sdk::exact_double(&json).is_none(),
        })
    }

    /// Appends the number in JSON notation.
    pub(super) fn push_json(&self, json: &mut String) {
        if self.is_negative {
            json.push('-');
        }
        if digits(self.integer).is_some() {
            json.push_str(self.integer);
        } else {
            json.extend(self.integer.chars().filter(char::is_ascii_digit));
        }
        if let Some(fraction) = self.fraction {
            json.push('.');
            json.push_str(fraction);
        }
        if let Some(exponent) = self.exponent {
            let is_signed = exponent.starts_with(['+', '-']);
            json.push_str(if is_signed { "e" } else { "e+" });
            json.push_str(exponent);
        }
    }
}

/// Returns the text if it consists of one or more digits.
pub(super) fn digits(text: &str) -> Option<&str> {
    (!text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())).then_some(text)
}

/// Splits text after its leading digits, of which there may be none.
pub(super) fn split_digits(text: &str) -> (&str, &str) {
    text.split_at(text.bytes().take_while(u8::is_ascii_digit).count())
}

/// Splits an unsigned cell after its integer part, which may be grouped in thousands.
fn split_integer(text: &str, mark: char, group: char) -> Option<(&str, &str)> {
    let (first, mut rest) = split_digits(text);
    if first.is_empty() {
        return rest.starts_with(mark).then_some(("0", rest));
    }

    let separator = rest
        .chars()
        .next()
        .filter(|next| *next == group || GROUP_SEPARATORS.contains(next));
    if first.starts_with('0') && (first.len() > 1 || separator.is_some()) {
        return None;
    }
    let Some(separator) = separator else {
        return Some((first, rest));
    };

    let mut separators = 0;
    while let Some((part, after)) = rest.strip_prefix(separator).map(split_digits) {
        if part.len() != 3 {
            return None;
        }
        separators += 1;
        rest = after;
    }

    let is_phone_or_ip_address =
        !rest.starts_with(mark) && (separator == ' ' || (separator == '.' && separators == 3));
    (first.len() <= 3 && !is_phone_or_ip_address).then(|| text.split_at(text.len() - rest.len()))
}
