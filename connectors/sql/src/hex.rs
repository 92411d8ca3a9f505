//! Hex decoding.

/// Decodes hexadecimal digits. Returns `None` for an invalid digit or an odd length.
pub(crate) fn decode_hex(digits: &str) -> Option<Vec<u8>> {
    let parse_digit = |byte: u8| char::from(byte).to_digit(16);
    let parse_pair = |pair: &[u8]| match pair {
        [high, low] => u8::try_from(16 * parse_digit(*high)? + parse_digit(*low)?).ok(),
        _ => None,
    };
    digits.as_bytes().chunks(2).map(parse_pair).collect()
}
