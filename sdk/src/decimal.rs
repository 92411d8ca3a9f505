//! Exact comparison of decimal numbers of any size, based on their text.

use std::cmp::Ordering;

/// A decimal number borrowed from its source text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decimal<'a> {
    negative: bool,
    integer: &'a [u8],
    fraction: &'a [u8],
    // The value is `0.DIGITS × 10^point`, where DIGITS starts with a nonzero digit. Saturates on
    // overflow.
    point: i128,
}

impl<'a> Decimal<'a> {
    /// Maximum number of digits in an expanded number.
    pub const DIGITS_MAX: usize = 1000;

    /// Parses a number in JSON syntax. Also accepts a leading plus sign and a leading or trailing
    /// decimal point.
    pub fn parse(text: &'a str) -> Option<Self> {
        let text = text.trim();
        let (negative, text) = match text.as_bytes().first()? {
            b'-' => (true, &text[1..]),
            b'+' => (false, &text[1..]),
            _ => (false, text),
        };
        let (number, exponent) = match text.find(['e', 'E']) {
            Some(index) => (&text[..index], exponent(&text[index + 1..])?),
            None => (text, 0),
        };
        let (integer, fraction) = number.split_once('.').unwrap_or((number, ""));
        let is_digits = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit());
        if (integer.is_empty() && fraction.is_empty())
            || !is_digits(integer)
            || !is_digits(fraction)
        {
            return None;
        }
        let integer = integer.trim_start_matches('0').as_bytes();
        let fraction = fraction.trim_end_matches('0').as_bytes();
        let leading = if integer.is_empty() {
            -(fraction.iter().take_while(|digit| **digit == b'0').count() as i128)
        } else {
            integer.len() as i128
        };
        Some(Self {
            negative,
            integer,
            fraction,
            point: leading.saturating_add(exponent),
        })
    }

    fn digits(&self) -> impl Iterator<Item = u8> + '_ {
        let digits = self.integer.iter().chain(self.fraction).copied();
        digits.skip_while(|digit| *digit == b'0')
    }

    fn is_zero(&self) -> bool {
        self.digits().next().is_none()
    }

    /// Returns how many places before the point the first nonzero digit is: 3 for 100, and -1 for
    /// 0.01. Zero has none.
    pub fn magnitude(&self) -> Option<i128> {
        (!self.is_zero()).then_some(self.point)
    }

    /// Returns how many places after the point the last nonzero digit is: 2 for 0.01, and -2 for
    /// 100. Zero has none.
    pub fn scale(&self) -> Option<i128> {
        let (last, _) = self
            .digits()
            .enumerate()
            .filter(|(_, digit)| *digit != b'0')
            .last()?;
        Some(last as i128 + 1 - self.point)
    }

    /// Returns the number multiplied by 10^`scale`, without any fraction, unless that overflows.
    pub fn truncated(&self, scale: u32) -> Option<i128> {
        let length = self
            .magnitude()
            .map_or(0, |point| point + i128::from(scale));
        let length = usize::try_from(length.max(0)).ok()?;
        let magnitude = self
            .digits()
            .chain(std::iter::repeat(b'0'))
            .take(length)
            .try_fold(0_i128, |sum, digit| {
                sum.checked_mul(10)?.checked_add(i128::from(digit - b'0'))
            })?;
        Some(if self.negative { -magnitude } else { magnitude })
    }

    /// Rounds to `scale` places, with halves away from zero. Returns `None` if the result has more
    /// than [`Decimal::DIGITS_MAX`] digits.
    pub fn rounded(&self, scale: i32) -> Option<String> {
        let length = self.point + i128::from(scale);
        if length < 0 || self.is_zero() {
            return Some("0".to_owned());
        }

        let length = usize::try_from(length)
            .ok()
            .filter(|length| *length <= Self::DIGITS_MAX)?;
        let digits: Vec<u8> = self
            .digits()
            .chain(std::iter::repeat(b'0'))
            .take(length + 1)
            .collect();
        let magnitude = (num_bigint::BigUint::parse_bytes(&digits, 10)? + 5_u8) / 10_u8;
        let sign = if self.negative { "-" } else { "" };
        Decimal::parse(&format!("{sign}{magnitude}e{}", -i64::from(scale)))?.canonical()
    }

    /// Returns the digits of the number multiplied by 10^`scale`, or `None` if the result is not an
    /// integer or has more than [`Decimal::DIGITS_MAX`] digits.
    pub fn unscaled(&self, scale: u32) -> Option<String> {
        let mut digits: Vec<u8> = self.digits().collect();
        while digits.last() == Some(&b'0') {
            digits.pop();
        }
        if digits.is_empty() {
            return Some("0".to_owned());
        }
        let length = usize::try_from(self.point.checked_add(i128::from(scale))?).ok()?;
        if length < digits.len() || length > Self::DIGITS_MAX {
            return None;
        }
        digits.resize(length, b'0');
        let digits = String::from_utf8(digits).ok()?;
        Some(if self.negative {
            format!("-{digits}")
        } else {
            digits
        })
    }

    /// Returns the one spelling that all equal numbers share: no exponent, plus sign or redundant
    /// zero. Returns `None` if it would have more than [`Decimal::DIGITS_MAX`] digits before the
    /// point, or as many zeros after it.
    pub fn canonical(&self) -> Option<String> {
        let digits: String = self.digits().map(char::from).collect();
        let digits = digits.trim_end_matches('0');
        if digits.is_empty() {
            return Some("0".to_owned());
        }

        let sign = if self.negative { "-" } else { "" };
        let shift = usize::try_from(self.point.unsigned_abs())
            .ok()
            .filter(|shift| *shift <= Self::DIGITS_MAX)?;
        Some(if self.point <= 0 {
            format!("{sign}0.{}{digits}", "0".repeat(shift))
        } else if shift >= digits.len() {
            format!("{sign}{digits:0<shift$}")
        } else {
            format!("{sign}{}.{}", &digits[..shift], &digits[shift..])
        })
    }

    /// Compares by value.
    pub fn compare(&self, other: &Self) -> Ordering {
        let sign = |number: &Self| match (number.is_zero(), number.negative) {
            (true, _) => 0,
            (false, true) => -1,
            (false, false) => 1,
        };
        let (own_sign, other_sign) = (sign(self), sign(other));
        if own_sign != other_sign || own_sign == 0 {
            return own_sign.cmp(&other_sign);
        }
        let magnitude = self
            .point
            .cmp(&other.point)
            .then_with(|| compare_digits(self, other));
        if self.negative {
            magnitude.reverse()
        } else {
            magnitude
        }
    }
}

/// Parses an `f64`, or returns `None` if that would lose precision.
pub fn exact_double(text: &str) -> Option<f64> {
    let number: f64 = text.parse().ok()?;
    is_same_number(text, &format!("{number:e}")).then_some(number)
}

/// Parses an `f32`, or returns `None` if that would lose precision. Also accepts the text of the
/// equal `f64`.
pub fn exact_float(text: &str) -> Option<f32> {
    let number: f32 = text.parse().ok()?;
    let wide = f64::from(number);
    (is_same_number(text, &format!("{number:e}")) || is_same_number(text, &format!("{wide:e}")))
        .then_some(number)
}

/// Returns whether two strings denote the same number. Infinities and NaN never do.
fn is_same_number(text: &str, other: &str) -> bool {
    let numbers = Decimal::parse(text).zip(Decimal::parse(other));
    numbers.is_some_and(|(number, other)| number.compare(&other) == Ordering::Equal)
}

fn compare_digits(a: &Decimal<'_>, b: &Decimal<'_>) -> Ordering {
    let (mut a, mut b) = (a.digits(), b.digits());
    loop {
        match (a.next(), b.next()) {
            (None, None) => return Ordering::Equal,
            // Missing digits count as zeros.
            (a, b) => match a.unwrap_or(b'0').cmp(&b.unwrap_or(b'0')) {
                Ordering::Equal => {}
                unequal => return unequal,
            },
        }
    }
}

fn exponent(text: &str) -> Option<i128> {
    let digits = text.strip_prefix(['-', '+']).unwrap_or(text);
    if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let magnitude = digits.parse::<i64>().unwrap_or(i64::MAX);
    Some(if text.starts_with('-') {
        -i128::from(magnitude)
    } else {
        i128::from(magnitude)
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn compare(a: &str, b: &str) -> Ordering {
        Decimal::parse(a)
            .unwrap()
            .compare(&Decimal::parse(b).unwrap())
    }

    #[test]
    fn compares_by_value_not_by_notation() {
        for (a, b) in [
            ("1", "1.0"),
            ("-0", "0"),
            ("0e5", "0.000"),
            ("100", "1e2"),
            ("0.001", "1E-3"),
            ("+7", "7"),
            ("9007199254740993", "9007199254740993.000"),
            (".5", "0.5"),
            ("10", "1e1"),
        ] {
            assert_eq!(compare(a, b), Ordering::Equal, "{a} = {b}");
        }
        for (a, b) in [
            ("9007199254740992", "9007199254740993"),
            ("-2", "-1"),
            ("-1", "0"),
            ("0.09", "0.1"),
            ("9", "10"),
            ("1e999999999", "1e9999999999"),
            ("0.1", "0.10000000000000000000001"),
            ("1e-9999999999", "1e-999999999"),
            ("-5", "3"),
        ] {
            assert_eq!(compare(a, b), Ordering::Less, "{a} < {b}");
            assert_eq!(compare(b, a), Ordering::Greater, "{b} > {a}");
        }
        for text in ["", "-", ".", "1e", "1x", "0x10", "1.2.3", "NaN", "e5"] {
            assert!(Decimal::parse(text).is_none(), "{text}");
        }
    }

    #[test]
    fn scales_only_without_loss() {
        for (text, scale, unscaled) in [
            ("12.50", 2, Some("1250")),
            ("12.50", 1, Some("125")),
            ("12.50", 0, None),
            ("-0.001", 3, Some("-1")),
            ("1e3", 1, Some("10000")),
            ("-0", 4, Some("0")),
            ("1e999999999999", 0, None),
            ("1e-999999999999", 9, None),
        ] {
            let number = Decimal::parse(text).unwrap();
            assert_eq!(number.unscaled(scale).as_deref(), unscaled, "{text}");
        }
    }

    #[test]
    fn measures_truncates_and_rounds() {
        for (text, magnitude, scale, cents, rounded) in [
            ("0.00e9", None, None, 0, "0"),
            ("100", Some(3), Some(-2), 10_000, "100"),
            ("-9.9950", Some(1), Some(3), -999, "-10"),
            ("5e-3", Some(-2), Some(3), 0, "0.01"),
            ("0.0009", Some(-3), Some(4), 0, "0"),
        ] {
            let number = Decimal::parse(text).unwrap();
            assert_eq!((number.magnitude(), number.scale()), (magnitude, scale));
            assert_eq!(number.truncated(2), Some(cents), "{text}");
            assert_eq!(number.rounded(2).unwrap(), rounded);
        }
        assert_eq!(Decimal::parse("1e99999999999").unwrap().truncated(0), None);
    }

    #[test]
    fn parses_floats_only_if_they_round_trip() {
        for (text, number) in [
            ("0.1", Some(0.1)),
            ("1.50", Some(1.5)),
            ("1E2", Some(100.0)),
            ("9007199254740993", None),
            ("0.12345678901234567890", None),
            ("1e999", None),
        ] {
            assert_eq!(exact_double(text), number, "{text}");
        }
        for (text, number) in [
            ("0.1", Some(0.1_f32)),
            ("0.10000000149011612", Some(0.1)),
            ("16777217", None),
            ("1e39", None),
        ] {
            assert_eq!(exact_float(text), number, "{text}");
        }
    }

    proptest! {
        #[test]
        fn agrees_with_integers(a in any::<i64>(), b in any::<i64>()) {
            prop_assert_eq!(compare(&a.to_string(), &b.to_string()), a.cmp(&b));
        }

        #[test]
        fn shifting_the_decimal_point_preserves_the_value(a in any::<i32>(), shift in 0u32..6) {
            let shifted = format!("{a}{}e-{shift}", "0".repeat(shift as usize));
            prop_assert_eq!(compare(&shifted, &a.to_string()), Ordering::Equal);
        }
    }
}
