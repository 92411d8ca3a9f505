//! Exact decimal arithmetic for aggregations.

use hermod_sdk::Decimal;
use num_bigint::{BigInt, Sign};

use super::{StateDecoder, StateEncoder};

/// Extra fractional digits for an average that does not terminate sooner.
const AVERAGE_DIGITS: u32 = 10;

/// Stored in place of the scale of a number that does not fit into 128 bits. The number follows.
const WIDE: u8 = u8::MAX;

/// A decimal number of any size, so that a sum cannot overflow.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ExactDecimal {
    units: BigInt,
    /// Number of fractional digits.
    scale: u32,
}

impl ExactDecimal {
    pub(crate) fn one() -> Self {
        Self {
            units: BigInt::from(1),
            scale: 0,
        }
    }

    /// Parses a number. Returns `None` if it has more than [`Decimal::DIGITS_MAX`] digits (I9).
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (number, exponent) = match text.split_once(['e', 'E']) {
            Some((number, exponent)) => (number, exponent.parse::<i32>().ok()?),
            None => (text, 0),
        };
        let decimals = number
            .split_once('.')
            .map_or(0, |(_, decimals)| decimals.len());
        let scale = u32::try_from((decimals as i64 - i64::from(exponent)).max(0))
            .ok()
            .filter(|scale| *scale as usize <= Decimal::DIGITS_MAX)?;

        let number = Decimal::parse(text)?;
        let units = match number.truncated(scale) {
            Some(units) => units.into(),
            None => number.unscaled(scale)?.parse().ok()?,
        };
        Some(Self { units, scale })
    }

    pub(crate) fn read(reader: &mut StateDecoder<'_>) -> Self {
        let units = reader.amount();
        match reader.byte() {
            WIDE => Self {
                units: BigInt::from_signed_bytes_be(reader.text()),
                scale: reader.time() as u32,
            },
            scale => Self {
                units: units.into(),
                scale: scale.into(),
            },
        }
    }

    pub(crate) fn write(&self, writer: StateEncoder) -> StateEncoder {
        match i128::try_from(&self.units) {
            Ok(units) if self.scale < u32::from(WIDE) => {
                writer.amount(units).byte(self.scale as u8)
            }
            _ => writer
                .amount(0)
                .byte(WIDE)
                .text(&self.units.to_signed_bytes_be())
                .time(self.scale.into()),
        }
    }

    /// Adds a number. The sum has as many fractional digits as the longer of the two.
    pub(crate) fn add(&mut self, other: &Self) {
        if self.scale < other.scale {
            self.units *= power_of_ten(other.scale - self.scale);
            self.scale = other.scale;
        }
        match self.scale - other.scale {
            0 => self.units += &other.units,
            shift => self.units += &other.units * power_of_ten(shift),
        }
    }

    /// Divides by `count`, rounding half up after ten additional fractional digits.
    pub(crate) fn divide(&self, count: u64) -> Self {
        let count = count.max(1);
        let half = BigInt::from_biguint(self.units.sign(), (count / 2).into());
        let mut units = (&self.units * power_of_ten(AVERAGE_DIGITS) + half) / count;
        let mut scale = self.scale + AVERAGE_DIGITS;

        while scale > self.scale && (&units % 10_u32).sign() == Sign::NoSign {
            units /= 10_u32;
            scale -= 1;
        }
        Self { units, scale }
    }

    /// Formats the number as JSON.
    pub(crate) fn to_text(&self) -> String {
        let digits = self.units.magnitude().to_string();
        let sign = if self.units.sign() == Sign::Minus {
            "-"
        } else {
            ""
        };
        let scale = self.scale as usize;
        if scale == 0 {
            return format!("{sign}{digits}");
        }
        let digits = format!("{digits:0>width$}", width = scale + 1);
        let (integer, decimals) = digits.split_at(digits.len() - scale);
        format!("{sign}{integer}.{decimals}")
    }
}

fn power_of_ten(exponent: u32) -> BigInt {
    BigInt::from(10).pow(exponent)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sum(texts: &[&str]) -> String {
        let mut sum = ExactDecimal::default();
        for text in texts {
            sum.add(&ExactDecimal::parse(text).unwrap());
            let stored = sum.write(StateEncoder::default()).into_bytes();
            sum = ExactDecimal::read(&mut StateDecoder::new(&stored));
        }
        sum.to_text()
    }

    #[test]
    fn sums_are_exact() {
        assert_eq!(sum(&["0.1", "0.2"]), "0.3");
        assert_eq!(sum(&["1.10", "2.2", "-0.30"]), "3.00");
        assert_eq!(sum(&["9007199254740993", "0.01"]), "9007199254740993.01");
        assert_eq!(sum(&["1e3", "2.5E-3", "-1"]), "999.0025");
        assert_eq!(sum(&["-0.05"]), "-0.05");
        for invalid in ["1e1001", "1e-1001", "x"] {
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
    fn sum_accepts_a_value_regardless_of_earlier_ones() {
        let expected = format!("5.{}1", "0".repeat(299));
        assert_eq!(sum(&["1e-300", "1e300", "5", "-1e300"]), expected);
    }
}
