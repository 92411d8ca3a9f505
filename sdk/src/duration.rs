//! Parses human-readable durations.

use std::time::Duration;

/// Units and their lengths in milliseconds, largest first.
const UNITS: [(&str, u64); 5] = [
    ("d", 86_400_000),
    ("h", 3_600_000),
    ("m", 60_000),
    ("s", 1000),
    ("ms", 1),
];

/// Parses a duration such as `250ms`, `90s`, `1m30s` or `1h 30m`. Units must be in descending order
/// and must not repeat.
///
/// Returns `None` for anything else, including a number without a unit.
pub fn parse_duration(text: &str) -> Option<Duration> {
    let mut rest = text.trim();
    let mut units = UNITS.iter();
    let mut total_ms: Option<u64> = None;
    while !rest.is_empty() {
        let (digits, remainder) = split_while(rest, |byte| byte.is_ascii_digit());
        let number: u64 = digits.parse().ok()?;
        let (unit, remainder) =
            split_while(remainder.trim_start(), |byte| byte.is_ascii_alphabetic());
        // The search continues after the previous unit, which enforces descending order.
        let (_, factor) = units.find(|(name, _)| *name == unit)?;
        let part = number.checked_mul(*factor)?;
        total_ms = Some(total_ms.unwrap_or(0).checked_add(part)?);
        rest = remainder.trim_start();
    }
    total_ms.map(Duration::from_millis)
}

fn split_while(text: &str, predicate: impl Fn(u8) -> bool) -> (&str, &str) {
    let length = text.bytes().take_while(|byte| predicate(*byte)).count();
    text.split_at(length)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_valid_durations_and_rejects_invalid_ones() {
        for (text, ms) in [
            ("0s", 0),
            ("250ms", 250),
            ("2 m", 120_000),
            ("90s", 90_000),
            ("1m30s", 90_000),
            ("1h30m", 5_400_000),
            ("2s500ms", 2_500),
            (" 1d 2h 3m 4s 5ms ", 93_784_005),
            ("1m0s", 60_000),
        ] {
            let parsed = parse_duration(text);
            assert_eq!(parsed, Some(Duration::from_millis(ms)), "{text}");
        }
        for text in [
            "",
            " ",
            "5",
            "s",
            "1m30",
            "30s1m",
            "1m1m",
            "1s2ms3ms",
            "1.5s",
            "-1s",
            "1M",
            "1mx",
            "1µs",
            "1m,30s",
            "99999999999999999h",
            "213503982334d24h",
        ] {
            assert_eq!(parse_duration(text), None, "{text}");
        }
    }
}
