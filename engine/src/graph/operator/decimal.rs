//! Exact decimal arithmetic for aggregations.

use std::cmp::Ordering;

/// A decimal number of up to 38 digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ExactDecimal {
    units: i128,
    /// Number of fractional digits.
    scale: u8,
}

/// Extra fractional digits for an average that does not terminate sooner.
const AVERAGE_DIGITS: u8 = 10;

impl ExactDecimal {
    pub(crate) const ZERO: Self = Self { units: 0, scale: 0 };

    pub(crate) fn new(units: i128, scale: u8) -> Self {
        Self { units, scale }
    }

    pub(crate) fn parts(self) -> (i128, u8) {
        (self.units, self.scale)
    }

    /// Parses a JSON number. Returns `None` if it has too many digits.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (number, exponent) = match text.split_once(['e', 'E']) {
            Some((number, exponent)) => (number, exponent.parse::<i32>().ok()?),
            None => (text, 0),
        };
        let (integer, decimals) = number.split_once('.').unwrap_or((number, ""));
        let is_negative = integer.starts_with('-');
        let digits = integer.trim_start_matches(['-', '+']).bytes();
        let mut units = 0_i128;
        for digit in digits.chain(decimals.bytes()) {
            let digit = i128::from(digit.checked_sub(b'0').filter(|digit| *digit < 10)?);
            units = units.checked_mul(10)?.checked_add(digit)?;
        }
        if is_negative {
            units = -units;
        }
        let scale = i32::try_from(decimals.len()).ok()?.checked_sub(exponent)?;
        let Ok(scale) = u32::try_from(scale) else {
            let units = units.checked_mul(power_of_ten(scale.unsigned_abs())?)?;
            return Some(Self { units, scale: 0 });
        };
        let scale = u8::try_from(scale).ok().filter(|scale| *scale <= 38)?;
        Some(Self { units, scale })
    }

    /// Rescales both numbers to the same number of fractional digits.
    fn align(self, other: Self) -> Option<(i128, i128, u8)> {
        let scale = self.scale.max(other.scale);
        let units = |decimal: Self| {
            decimal
                .units
                .checked_mul(power_of_ten(u32::from(scale - decimal.scale))?)
        };
        Some((units(self)?, units(other)?, scale))
    }

    /// Returns the sum, or `None` if it has too many digits.
    pub(crate) fn checked_add(self, right: Self) -> Option<Self> {
        let (left, right, scale) = self.align(right)?;
        let units = left.checked_add(right)?;
        Some(Self { units, scale })
    }

    /// Compares two numbers, falling back to floating point if they cannot be rescaled to a common
    /// scale.
    pub(crate) fn compare(self, other: Self) -> Ordering {
        if let Some((left, other, _)) = self.align(other) {
            return left.cmp(&other);
        }
        let approximate = |left: Self| left.units as f64 / 10_f64.powi(i32::from(left.scale));
        approximate(self).total_cmp(&approximate(other))
    }

    /// Divides by `count`, rounding half up after ten additional fractional digits.
    pub(crate) fn divide(self, count: u64) -> Self {
        let count = i128::from(count.max(1));
        let mut extra_digits = AVERAGE_DIGITS;
        loop {
            let units = power_of_ten(u32::from(extra_digits))
                .and_then(|power| self.units.checked_mul(power));
            let Some(units) = units else {
                extra_digits -= 1;
                continue;
            };
            let half = if units < 0 { -count / 2 } else { count / 2 };
            let quotient = Self {
                units: units.checked_add(half).unwrap_or(units) / count,
                scale: self.scale.saturating_add(extra_digits),
            };
            return quotient.trim_zeros(self.scale);
        }
    }

    /// Removes trailing zeros, keeping at least the given number of fractional digits.
    fn trim_zeros(mut self, min_scale: u8) -> Self {
        while self.scale > min_scale && self.units % 10 == 0 {
            self.units /= 10;
            self.scale -= 1;
        }
        self
    }

    /// Formats the number as JSON.
    pub(crate) fn to_text(self) -> String {
        let digits = self.units.unsigned_abs().to_string();
        let sign = if self.units < 0 { "-" } else { "" };
        let scale = usize::from(self.scale);
        if scale == 0 {
            return format!("{sign}{digits}");
        }
        let digits = format!("{digits:0>width$}", width = scale + 1);
        let (integer, decimals) = digits.split_at(digits.len() - scale);
        format!("{sign}{integer}.{decimals}")
    }
}

fn power_of_ten(exponent: u32) -> Option<i128> {
    10_i128.checked_pow(exponent)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sum(texts: &[&str]) -> String {
        let amounts = texts.iter().map(|text| ExactDecimal::parse(text).unwrap());
        amounts
            .fold(ExactDecimal::ZERO, |sum, value| {
                sum.checked_add(value).unwrap()
            })
            .to_text()
    }

    #[test]
    fn sums_are_exact() {
        assert_eq!(sum(&["0.1", "0.2"]), "0.3");
        assert_eq!(sum(&["1.10", "2.2", "-0.30"]), "3.00");
        assert_eq!(sum(&["9007199254740993", "0.01"]), "9007199254740993.01");
        assert_eq!(sum(&["1e3", "2.5E-3", "-1"]), "999.0025");
        assert_eq!(sum(&["-0.05"]), "-0.05");
        for invalid in [
            "1e40",
            "1e-39",
            "x",
            "1234567890123456789012345678901234567890",
        ] {
            assert_eq!(ExactDecimal::parse(invalid), None, "{invalid}");
        }
    }

    #[test]
    fn averages_drop_trailing_zeros() {
        let average = |text, count| ExactDecimal::parse(text).unwrap().divide(count).to_text();
        assert_eq!(average("10", 4), "2.5");
        assert_eq!(average("10.00", 4), "2.50");
        assert_eq!(average("10", 3), "3.3333333333");
        assert_eq!(average("-20", 3), "-6.6666666667");
        assert_eq!(average("0", 7), "0");
    }

    #[test]
    fn compares_across_magnitudes() {
        let value = |text| ExactDecimal::parse(text).unwrap();
        assert_eq!(value("1.0").compare(value("1")), Ordering::Equal);
        assert_eq!(value("1e37").compare(value("1e-30")), Ordering::Greater);
        assert_eq!(value("-2").compare(value("-1.99")), Ordering::Less);
    }
}
