//! Keeps numbers and dates in a file's own notation out of replayed dead letters.
//!
//! A replay does not pass through the source that knows the notation, and a sink would read
//! `01.02.2026` or `1.500` by its own conventions (I12).

use hermod_sdk::{ColumnKind, Message, MessageMetadata, RowSchema, parse_json};
use serde_json::Value;

/// Metadata key for the names of a rejected record's number and date columns, as a JSON array.
const TYPED_FIELDS: &str = "_hermod_typed_fields";

/// Records which fields of a rejected record [`check_replay`] examines.
pub fn mark_typed_fields(message: &mut Message, schema: &RowSchema) {
    let names: Value = schema
        .columns()
        .iter()
        .filter(|column| !matches!(column.kind, ColumnKind::Text | ColumnKind::Json))
        .map(|column| &*column.name)
        .collect();
    message.metadata.set(TYPED_FIELDS, names.to_string());
}

/// Makes a replay a dead letter again if one of its marked fields can be read in two ways.
pub fn check_replay(message: &mut Message) {
    let Some(name) = ambiguous_field(message) else {
        message.metadata.remove(TYPED_FIELDS);
        return;
    };

    let reason = format!(
        "the value of `{name}` is ambiguous outside its file. Write a number without quotes or \
         grouping, as in 1234.5, and a date as in \"2026-02-01\""
    );
    message.metadata.set(MessageMetadata::UNREADABLE, reason);
}

fn ambiguous_field(message: &Message) -> Option<String> {
    let names: Vec<String> = serde_json::from_str(message.metadata.get(TYPED_FIELDS)?).ok()?;
    let record = parse_json(&message.payload.bytes()).ok()?;
    names
        .into_iter()
        .find(|name| record[name].as_str().is_some_and(is_ambiguous))
}

/// Returns whether a text starts with groups of digits, the first of which is too short for a year.
fn is_ambiguous(text: &str) -> bool {
    let word = text
        .trim_start()
        .split(|c: char| c.is_whitespace() || c == 'T')
        .next()
        .unwrap_or_default();
    let groups: Vec<&str> = word
        .trim_matches(['+', '-', ','])
        .split(['.', ',', '/', '-'])
        .collect();
    let has_two_readings = match groups[..] {
        [first, second] => first.len() < 4 && second.len() == 3,
        [first, _, _, ..] => first.len() < 4,
        _ => false,
    };
    has_two_readings && groups.concat().bytes().all(|byte| byte.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_grouped_numbers_and_local_dates_are_ambiguous() {
        for text in [
            "1.500",
            " -1,500",
            "1.234,56",
            "01.02.2026",
            "1/2/26, 10:00",
            "01.02.2026T10:00",
        ] {
            assert!(is_ambiguous(text), "{text}");
        }
        for text in [
            "",
            "2",
            "1.5",
            "1500.250",
            "2026-02-01",
            "2026-02-01T10:00:00.123",
            "10:00:00.123",
            "n/a",
        ] {
            assert!(!is_ambiguous(text), "{text}");
        }
    }
}
