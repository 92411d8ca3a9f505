//! Converts Go durations and Go time layouts.

use hermod_sdk::parse_duration;

/// Duration units and their length in nanoseconds. A unit precedes any unit that is a prefix of it.
const UNITS: [(&str, f64); 8] = [
    ("ns", 1.0),
    ("us", 1e3),
    ("µs", 1e3),
    ("μs", 1e3),
    ("ms", 1e6),
    ("s", 1e9),
    ("m", 60e9),
    ("h", 3_600e9),
];

/// Converts a Go duration to Hermod's syntax, such as `90m` or `1500ms`. Returns `None` if it is
/// invalid.
pub(super) fn duration(text: &str) -> Option<String> {
    let text = text.trim();
    if parse_duration(text).is_some() {
        return Some(text.to_owned());
    }
    let (mut rest, mut total_ns) = (text, 0.0);
    while !rest.is_empty() {
        let digits = rest.find(|c: char| !c.is_ascii_digit() && c != '.')?;
        let number: f64 = rest[..digits].parse().ok()?;
        rest = &rest[digits..];
        let (unit, unit_ns) = UNITS.iter().find(|(unit, _)| rest.starts_with(unit))?;
        total_ns += number * unit_ns;
        rest = &rest[unit.len()..];
    }
    let milliseconds = (total_ns / 1e6).ceil();
    (!text.is_empty() && milliseconds < 1e15).then(|| format!("{}ms", milliseconds as u64))
}

/// Elements of Go's reference time and their `strftime` equivalents. An element precedes any
/// element that is a prefix of it.
const LAYOUT_ELEMENTS: [(&str, &str); 34] = [
    ("January", "%B"),
    ("Jan", "%b"),
    ("Monday", "%A"),
    ("Mon", "%a"),
    ("MST", "%Z"),
    ("2006", "%Y"),
    ("-07:00:00", "%::z"),
    ("-07:00", "%:z"),
    ("-0700", "%z"),
    ("Z07:00", "%:z"),
    ("Z0700", "%z"),
    (".000000000", "%.9f"),
    (".000000", "%.6f"),
    (".000", "%.3f"),
    (".999999999", "%.f"),
    (".999999", "%.f"),
    (".999", "%.f"),
    ("002", "%j"),
    ("01", "%m"),
    ("02", "%d"),
    ("03", "%I"),
    ("04", "%M"),
    ("05", "%S"),
    ("06", "%y"),
    ("15", "%H"),
    ("PM", "%p"),
    ("pm", "%P"),
    ("_2", "%e"),
    ("1", "%-m"),
    ("2", "%-d"),
    ("3", "%-I"),
    ("4", "%-M"),
    ("5", "%-S"),
    ("%", "%%"),
];

/// Converts a Go layout to a `strftime` format: `02.01.2006` becomes `%d.%m.%Y`.
pub(super) fn layout(layout: &str) -> String {
    let (mut rest, mut format) = (layout, String::new());
    while let Some(first) = rest.chars().next() {
        if let Some((element, converted)) = LAYOUT_ELEMENTS
            .iter()
            .find(|(element, _)| rest.starts_with(element))
        {
            format.push_str(converted);
            rest = &rest[element.len()..];
        } else {
            format.push(first);
            rest = &rest[first.len_utf8()..];
        }
    }
    format
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn converts_go_durations_and_layouts() {
        for (legacy, converted) in [
            ("250ms", Some("250ms")),
            ("1h30m", Some("1h30m")),
            ("1.5h", Some("5400000ms")),
            ("300us", Some("1ms")),
            ("soon", None),
            ("5", None),
            ("", None),
        ] {
            assert_eq!(duration(legacy).as_deref(), converted, "{legacy}");
        }
        for (legacy, converted) in [
            ("2006-01-02", "%Y-%m-%d"),
            ("02.01.2006 15:04", "%d.%m.%Y %H:%M"),
            ("2006-01-02T15:04:05Z07:00", "%Y-%m-%dT%H:%M:%S%:z"),
            ("Jan _2, 2006 at 3pm", "%b %e, %Y at %-I%P"),
            ("100%", "%-m00%%"),
        ] {
            assert_eq!(layout(legacy), converted, "{legacy}");
        }
    }
}
