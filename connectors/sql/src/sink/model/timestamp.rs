//! Converts timestamps to UTC for databases that do not accept offsets.

use hermod_sdk::civil_from_days;

/// Formats a timestamp in UTC with a fixed width, so that the strings sort chronologically.
pub(crate) fn format_millis(ms: i64) -> String {
    let (year, month, day) = civil_from_days(ms.div_euclid(86_400_000));
    let ms = ms.rem_euclid(86_400_000);
    let (hour, minute, second) = (ms / 3_600_000, ms / 60_000 % 60, ms / 1000 % 60);
    let ms = ms % 1000;
    format!("{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}.{ms:03}Z")
}

/// Converts a JSON timestamp such as `2026-12-20T10:00:00.25+02:00` to UTC in SQL format:
/// `2026-12-20 08:00:00.25`. Any other text is returned unchanged for the database to validate.
pub fn normalize_to_utc(text: &str) -> String {
    try_convert_to_utc(text).unwrap_or_else(|| text.to_owned())
}

fn try_convert_to_utc(text: &str) -> Option<String> {
    let (date, time) = text.split_once(['T', 't', ' '])?;
    let is_date_byte = |sign: u8| sign.is_ascii_digit() || sign == b'-';
    if date.len() < "1-1-1".len() || !date.bytes().all(is_date_byte) {
        return None;
    }
    let (time, offset) = match time.find(['Z', 'z', '+', '-']) {
        Some(offset_start) => time.split_at(offset_start),
        None => (time, ""),
    };
    let time = time.trim_end();
    if matches!(offset, "" | "Z" | "z" | "+00:00" | "+00" | "+0000") {
        return Some(format!("{date} {time}"));
    }
    let number = |text: Option<&str>| text?.parse::<i64>().ok();
    let mut parts = date.splitn(3, '-');
    let (year, month, day) = (
        number(parts.next())?,
        number(parts.next())?,
        number(parts.next())?,
    );
    let (clock, fraction) = time.split_once('.').unwrap_or((time, ""));
    let mut parts = clock.splitn(3, ':');
    let (hour, minute) = (number(parts.next())?, number(parts.next())?);
    let second = parts.next().map_or(Some(0), |part| part.parse().ok())?;
    let digits: String = offset[1..].chars().filter(|sign| *sign != ':').collect();
    let (hours, minutes) = digits.split_at_checked(2)?;
    let minutes = if minutes.is_empty() { "0" } else { minutes };
    let offset_minutes = 60 * number(Some(hours))? + number(Some(minutes))?;
    let sign = if offset.starts_with('-') { -1 } else { 1 };
    let minutes =
        (days_from_civil(year, month, day) * 24 + hour) * 60 + minute - sign * offset_minutes;
    let (year, month, day) = civil_from_days(minutes.div_euclid(1440));
    let (hour, minute) = (minutes.rem_euclid(1440) / 60, minutes.rem_euclid(60));
    let fraction = if fraction.is_empty() {
        String::new()
    } else {
        format!(".{fraction}")
    };
    Some(format!(
        "{year:04}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02}{fraction}"
    ))
}

/// Converts a date to days since 1970-01-01.
///
/// Source: Howard Hinnant, "chrono-compatible low-level date algorithms", `days_from_civil`.
fn days_from_civil(year: i64, month: i64, day: i64) -> i64 {
    let year = if month <= 2 { year - 1 } else { year };
    let (era, year_of_era) = (year.div_euclid(400), year.rem_euclid(400));
    let shifted_month = if month > 2 { month - 3 } else { month + 9 };
    let day_of_year = (153 * shifted_month + 2) / 5 + day - 1;
    era * 146_097 + year_of_era * 365 + year_of_era / 4 - year_of_era / 100 + day_of_year - 719_468
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn converts_offsets_to_utc_and_keeps_other_text() {
        for (text, expected) in [
            ("2026-12-20T10:00:00.25Z", "2026-12-20 10:00:00.25"),
            ("2026-12-20T10:00:00", "2026-12-20 10:00:00"),
            (
                "2024-03-01T01:30:00.123456+05:30",
                "2024-02-29 20:00:00.123456",
            ),
            ("2023-12-31 23:59:59-0200", "2024-01-01 01:59:59"),
            ("2024-01-01T00:15+01", "2023-12-31 23:15:00"),
            ("0000-00-00", "0000-00-00"),
            ("0000-00-00T00:00:00", "0000-00-00 00:00:00"),
            ("tomorrow", "tomorrow"),
        ] {
            assert_eq!(normalize_to_utc(text), expected);
        }
    }

    #[test]
    fn day_count_round_trips_through_date() {
        for days in [-719_528, -1, 0, 11_016, 19_782, 47_541] {
            let (year, month, day) = civil_from_days(days);
            assert_eq!(
                days_from_civil(year, i64::from(month), i64::from(day)),
                days
            );
        }
    }
}
