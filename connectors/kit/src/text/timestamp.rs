//! Human-readable timestamps.

use std::time::{SystemTime, UNIX_EPOCH};

use hermod_sdk::civil_from_days;

/// Length of the text that [`utc_basic`] returns.
pub(crate) const LENGTH: usize = "20260102T030405.678Z".len();

/// Formats a time as `20260102T030405.678Z`: UTC in ISO 8601 basic format, which sorts
/// chronologically.
pub fn utc_basic(time: SystemTime) -> String {
    let since_epoch = time.duration_since(UNIX_EPOCH).unwrap_or_default();
    let (seconds, milliseconds) = (since_epoch.as_secs(), since_epoch.subsec_millis());
    let (year, month, day) = civil_from_days((seconds / 86_400) as i64);
    let (hour, minute, second) = (seconds / 3600 % 24, seconds / 60 % 60, seconds % 60);
    format!("{year:04}{month:02}{day:02}T{hour:02}{minute:02}{second:02}.{milliseconds:03}Z")
}

/// Returns whether `text` has the form of [`utc_basic`].
pub fn is_utc_basic(text: &str) -> bool {
    text.len() == LENGTH
        && text.bytes().enumerate().all(|(index, byte)| match index {
            8 => byte == b'T',
            15 => byte == b'.',
            19 => byte == b'Z',
            _ => byte.is_ascii_digit(),
        })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn formats_known_timestamps() {
        for (seconds, text) in [
            (0, "19700101T000000.000Z"),
            (951_782_400, "20000229T000000.000Z"),
            (1_767_323_045, "20260102T030405.000Z"),
            (4_107_542_399, "21000228T235959.000Z"),
            (4_107_542_400, "21000301T000000.000Z"),
        ] {
            let formatted = utc_basic(UNIX_EPOCH + Duration::from_secs(seconds));
            assert_eq!(formatted, text);
            assert!(is_utc_basic(&formatted));
        }
        assert!(!is_utc_basic("20260102T030405.678"));
        assert!(!is_utc_basic("torn-20260102T03040Z"));
    }
}
