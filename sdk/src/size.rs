//! Parses human-readable sizes.

/// Parses a size in bytes: an integer with an optional unit, such as `500MiB`, `20 GB` or `4096`. A
/// bare `K`, `M`, `G` or `T` is a power of 1,024.
///
/// Returns `None` for anything else.
pub fn parse_size(text: &str) -> Option<u64> {
    let text = text.trim();
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    let (digits, unit) = text.split_at(digits);
    let factor: u64 = match unit.trim().to_ascii_lowercase().as_str() {
        "" | "b" => 1,
        "k" | "kib" => 1 << 10,
        "m" | "mib" => 1 << 20,
        "g" | "gib" => 1 << 30,
        "t" | "tib" => 1 << 40,
        "kb" => 1_000,
        "mb" => 1_000_000,
        "gb" => 1_000_000_000,
        "tb" => 1_000_000_000_000,
        _ => return None,
    };
    digits.parse::<u64>().ok()?.checked_mul(factor)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_valid_sizes_and_rejects_invalid_ones() {
        assert_eq!(parse_size("20GiB"), Some(20 << 30));
        assert_eq!(parse_size(" 5 mb "), Some(5_000_000));
        assert_eq!(parse_size("4096"), Some(4096));
        for text in ["", "GiB", "1.5G", "20 gigs", "99999999999TiB", "-1"] {
            assert_eq!(parse_size(text), None, "{text}");
        }
    }
}
