//! Decimals as Avro, Parquet and Kafka Connect store them: the digits as a big-endian two's
//! complement integer, with the scale kept elsewhere.

use num_bigint::BigInt;
use serde_json::Number;

use crate::{Decimal, parse_number};

/// Maximum size of a decimal, about 10,000 digits (I9). Conversion time grows faster than linearly.
const BYTES_MAX: usize = 4 << 10;

/// Converts an unscaled integer to a number with all digits of its scale. Returns `None` if it has
/// more than 4 KiB, or if the scale exceeds [`Decimal::DIGITS_MAX`].
pub fn decimal_from_unscaled(bytes: &[u8], scale: i32) -> Option<Number> {
    let places = scale.unsigned_abs() as usize;
    if bytes.len() > BYTES_MAX || places > Decimal::DIGITS_MAX {
        return None;
    }
    let unscaled = BigInt::from_signed_bytes_be(bytes).to_string();
    if scale <= 0 {
        let zeros = if unscaled == "0" { 0 } else { places };
        return parse_number(&(unscaled + &"0".repeat(zeros)));
    }
    let digits = unscaled.trim_start_matches('-');
    let sign = &unscaled[..unscaled.len() - digits.len()];
    let digits = format!("{digits:0>width$}", width = places + 1);
    let (integer, fraction) = digits.split_at(digits.len() - places);
    parse_number(&format!("{sign}{integer}.{fraction}"))
}

/// Converts a number to its shortest unscaled integer. Returns `None` if that would round it.
pub fn decimal_to_unscaled(text: &str, scale: u32) -> Option<Vec<u8>> {
    let unscaled: BigInt = Decimal::parse(text)?.unscaled(scale)?.parse().ok()?;
    Some(unscaled.to_signed_bytes_be())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i12_decimals_keep_sign_digits_and_scale() {
        for (bytes, scale, text) in [
            (&[0x04, 0xd2][..], 2, "12.34"),
            (&[123], 0, "123"),
            (&[0xff], 3, "-0.001"),
            (&[0], 2, "0.00"),
        ] {
            assert_eq!(decimal_from_unscaled(bytes, scale).unwrap().as_str(), text);
            assert_eq!(decimal_to_unscaled(text, scale as u32).unwrap(), bytes);
        }
        assert_eq!(decimal_from_unscaled(&[0xf9], -2).unwrap().as_str(), "-700");
        assert_eq!(decimal_from_unscaled(&[1], i32::MIN), None);
        assert_eq!(decimal_to_unscaled("0.001", 2), None);
    }
}
