//! Parses locale-formatted numbers, as found in spreadsheets: `1.234,56`, `1 234,56`, `1'234.56`,
//! `€ 5`, `5-`.

use std::{borrow::Cow, net::Ipv4Addr};

use hermod_sdk::{Message, MessageMetadata};

/// The decimal separator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DecimalMark {
    Comma,
    Point,
    /// The message combines text from inputs with different separators, so `1.000` is ambiguous too.
    Mixed,
}

impl DecimalMark {
    /// Both separators, with their names in workflow definitions.
    pub(super) const ALL: [(&'static str, Self); 2] =
        [("comma", Self::Comma), ("point", Self::Point)];

    /// Returns the decimal separator of a message's numbers, if its source specifies one.
    pub(super) fn from_message(message: &Message) -> Option<Self> {
        match &**message.metadata.get(MessageMetadata::DECIMAL_COMMA)? {
            "true" => Some(Self::Comma),
            "false" => Some(Self::Point),
            "mixed" => Some(Self::Mixed),
            _ => None,
        }
    }

    /// Records the decimal separator of a message's numbers, or that it is unknown.
    pub(super) fn record(mark: Option<Self>, message: &mut Message) {
        let value = match mark {
            Some(Self::Comma) => "true",
            Some(Self::Point) => "false",
            Some(Self::Mixed) => "mixed",
            None => {
                message.metadata.remove(MessageMetadata::DECIMAL_COMMA);
                return;
            }
        };
        message.metadata.set(MessageMetadata::DECIMAL_COMMA, value);
    }

    /// Returns the separator under which no text of either input is misread (I12).
    pub(super) fn combine(one: Option<Self>, other: Option<Self>) -> Option<Self> {
        match (one, other) {
            _ if one == other => one,
            (None | Some(Self::Point), None | Some(Self::Point)) => None,
            _ => Some(Self::Mixed),
        }
    }

    /// Returns the byte that stands for a separator in operator state.
    pub(super) fn to_byte(mark: Option<Self>) -> u8 {
        match mark {
            None => 1,
            Some(Self::Comma) => 2,
            Some(Self::Point) => 3,
            Some(Self::Mixed) => 4,
        }
    }

    pub(super) fn from_byte(byte: u8) -> Option<Self> {
        match byte {
            2 => Some(Self::Comma),
            3 => Some(Self::Point),
            4 => Some(Self::Mixed),
            _ => None,
        }
    }

    /// Returns the name used in workflow definitions.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Comma => "comma",
            Self::Point => "point",
            Self::Mixed => "mixed",
        }
    }
}

/// A number normalized to JSON syntax. It is not validated until it is parsed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum NumericText<'a> {
    /// The text has one interpretation.
    Unambiguous(Cow<'a, str>),
    /// A comma before three digits, as in `1,234`, may be a group separator or a decimal separator.
    Ambiguous([String; 2]),
}

impl<'a> NumericText<'a> {
    /// Normalizes a string. `mark` resolves ambiguous cases. Without it, a point is a decimal
    /// separator, as in JSON, and a comma stays ambiguous.
    pub(super) fn parse(text: &'a str, mark: Option<DecimalMark>) -> Option<Self> {
        let text = text.trim();
        if is_plain(text, mark) {
            return Some(Self::Unambiguous(Cow::Borrowed(text)));
        }
        let (sign, text) = split_sign(text);
        let (number, exponent) = text.split_at(text.find(['e', 'E']).unwrap_or(text.len()));
        let to_json = |integer: &str, decimals: &str| {
            let (integer, is_valid) = (strip_grouping(integer)?, decimals.bytes().all(is_digit));
            is_valid.then(|| format!("{sign}{integer}.{decimals}{exponent}"))
        };
        let unambiguous = |text: String| Self::Unambiguous(Cow::Owned(text));
        let Some(separator_index) = number.rfind(['.', ',']) else {
            return to_json(number, "").map(unambiguous);
        };
        let (before, after) = (&number[..separator_index], &number[separator_index + 1..]);
        let is_comma = number[separator_index..].starts_with(',');
        if before.contains(if is_comma { ',' } else { '.' }) {
            // A repeated separator is a group separator, unless this is an IP address.
            let is_ip_address = number.parse::<Ipv4Addr>().is_ok();
            return to_json(number, "")
                .filter(|_| !is_ip_address)
                .map(unambiguous);
        }
        let may_group = after.len() == 3
            && (1..=3).contains(&before.len())
            && !before.starts_with('0')
            && before.bytes().all(is_digit);
        match mark {
            _ if !may_group => to_json(before, after).map(unambiguous),
            _ if mark.map_or(is_comma, |mark| mark == DecimalMark::Mixed) => {
                Some(Self::Ambiguous([
                    to_json(number, "")?,
                    to_json(before, after)?,
                ]))
            }
            Some(mark) if is_comma != (mark == DecimalMark::Comma) => {
                to_json(number, "").map(unambiguous)
            }
            _ => to_json(before, after).map(unambiguous),
        }
    }

    /// Returns every possible interpretation.
    pub(super) fn candidates(&self) -> impl Iterator<Item = &str> {
        let (unambiguous, both) = match self {
            Self::Unambiguous(text) => (Some(&**text), None),
            Self::Ambiguous(texts) => (None, Some(texts.iter().map(String::as_str))),
        };
        unambiguous.into_iter().chain(both.into_iter().flatten())
    }
}

fn is_digit(byte: u8) -> bool {
    byte.is_ascii_digit()
}

/// Returns whether a string, if it is a number, already uses JSON syntax.
fn is_plain(text: &str, mark: Option<DecimalMark>) -> bool {
    let is_valid = |byte: u8| is_digit(byte) || matches!(byte, b'.' | b'-' | b'+' | b'e' | b'E');
    let points_max = usize::from(matches!(mark, None | Some(DecimalMark::Point)));
    text.bytes().all(is_valid) && !text.ends_with('-') && text.matches('.').count() <= points_max
}

/// Strips whitespace, a leading or trailing sign, and a currency symbol. Returns the sign and the
/// rest.
fn split_sign(text: &str) -> (&'static str, &str) {
    fn strip(text: &str) -> &str {
        text.trim_matches(|c: char| c.is_whitespace() || is_currency(c))
    }

    let text = strip(text);
    let minus = ['-', '\u{2212}'];
    let negative = text
        .strip_prefix(minus)
        .or_else(|| text.strip_suffix(minus));
    match negative {
        Some(text) => ("-", strip(text)),
        None => ("", strip(text.strip_prefix('+').unwrap_or(text))),
    }
}

fn is_currency(c: char) -> bool {
    matches!(c, '$' | '¢'..='¥' | '\u{20a0}'..='\u{20cf}')
}

/// Returns the digits of an integer without group separators, or `None` if the grouping is invalid.
fn strip_grouping(integer: &str) -> Option<Cow<'_, str>> {
    let Some(separator) = integer.chars().find(|c| !c.is_ascii_digit()) else {
        return Some(Cow::Borrowed(integer));
    };
    if !matches!(
        separator,
        '.' | ',' | '\'' | '\u{2019}' | ' ' | '\u{a0}' | '\u{2009}' | '\u{202f}'
    ) {
        return None;
    }
    let mut groups = integer.split(separator);
    let first = groups.next()?;
    let last = groups.next_back()?;
    // In the Indian system, all groups but the last have two digits.
    let inner_groups_have = |size: usize| groups.clone().all(|group| group.len() == size);
    let is_valid = (1..=3).contains(&first.len())
        && !first.starts_with('0')
        && last.len() == 3
        && (inner_groups_have(3) || inner_groups_have(2));
    let digits: String = integer.split(separator).collect();
    (is_valid && digits.bytes().all(is_digit)).then_some(Cow::Owned(digits))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str, mark: Option<DecimalMark>) -> Vec<String> {
        let parsed = NumericText::parse(text, mark);
        let candidates = parsed.iter().flat_map(NumericText::candidates);
        candidates.map(str::to_owned).collect()
    }

    #[test]
    fn parses_unambiguous_numbers() {
        for (text, number) in [
            ("1000", "1000"),
            ("-12.50", "-12.50"),
            ("1.234", "1.234"),
            ("1e3", "1e3"),
            ("250,5", "250.5"),
            ("1.234,56", "1234.56"),
            ("1,234.56", "1234.56"),
            ("1 234,56", "1234.56"),
            ("1\u{202f}234,567", "1234.567"),
            ("1'234.56", "1234.56"),
            ("12,34,567.8", "1234567.8"),
            ("1.234.567", "1234567."),
            ("1,234,567", "1234567."),
            ("1234,567", "1234.567"),
            ("0,123", "0.123"),
            (",5", ".5"),
            ("1,23E+12", "1.23E+12"),
            (" € 1.234,50 ", "1234.50"),
            ("-$5", "-5."),
            ("5,00-", "-5.00"),
            ("\u{2212}3,5", "-3.5"),
        ] {
            assert_eq!(read(text, None), [number], "{text}");
        }
    }

    #[test]
    fn decimal_mark_resolves_comma_before_three_digits() {
        assert_eq!(read("1,234", None), ["1234.", "1.234"]);
        for (text, mark, number) in [
            ("1,234", DecimalMark::Comma, "1.234"),
            ("1,234", DecimalMark::Point, "1234."),
            ("1.234", DecimalMark::Comma, "1234."),
            ("1.234", DecimalMark::Point, "1.234"),
            ("-12.345", DecimalMark::Comma, "-12345."),
            // An unambiguous number is unaffected by the mark.
            ("2.50", DecimalMark::Comma, "2.50"),
            ("2,50", DecimalMark::Point, "2.50"),
        ] {
            assert_eq!(read(text, Some(mark)), [number], "{text} {mark:?}");
        }
    }

    #[test]
    fn rejects_non_numbers() {
        for text in [
            "12.05.2026",
            "192.168.100.200",
            "1,2,3",
            "1.234 567",
            "030 123 456",
            "5 %",
            "many",
            "n/a",
            "1,234.5,6",
            "€ x",
        ] {
            assert_eq!(read(text, None), [""; 0], "{text}");
        }
    }
}
