//! Groups dead letters by cause.

use hermod_api::platform::{DeadLetterOriginView, extended::ExtendedDeadLetterGroup};
use hermod_engine::DeadLetterOrigin;
use serde::{Deserialize, Serialize};

/// Maximum number of characters of a reason used to distinguish causes. Reasons also appear in
/// URLs.
const CHARS_MAX: usize = 200;

/// Phrases that precede a status or error code, which is preserved rather than masked as a number.
const CODE_PREFIXES: [&str; 6] = [
    "returned ",
    "unexpected status ",
    "result for this message is ",
    "SQLSTATE ",
    // Wording in dead letters stored by earlier releases.
    "answered with ",
    "result is ",
];

/// Maximum number of groups in a response. Beyond it, the response is marked incomplete (I9).
const GROUPS_MAX: usize = 200;

/// One node's open dead letters, grouped by cause.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeCauseGroups {
    /// The groups, largest first.
    pub groups: Vec<ExtendedDeadLetterGroup>,
    /// Total number of open dead letters.
    pub total: u64,
    /// Whether the groups cover every open dead letter.
    pub complete: bool,
}

/// Merges another group with the same cause into a group.
pub(super) fn merge_group(group: &mut ExtendedDeadLetterGroup, other: ExtendedDeadLetterGroup) {
    group.count += other.count;
    group.more.again += other.more.again;
    group.first_ms = group.first_ms.min(other.first_ms);
    let other = other.released;
    if other.last_ms >= group.last_ms {
        group.last_ms = other.last_ms;
        group.example = other.example;
    }
    group.sinks.extend(other.sinks);
    group.sinks.sort();
    group.sinks.dedup();
}

/// Sorts the groups by size and keeps the largest. Returns whether all were kept.
pub(super) fn keep_largest(groups: &mut Vec<ExtendedDeadLetterGroup>) -> bool {
    groups.sort_by(|a, b| {
        let order = b.count.cmp(&a.count);
        order.then_with(|| {
            (&a.workflow, &a.origin, &a.kind, &a.reason).cmp(&(
                &b.workflow,
                &b.origin,
                &b.kind,
                &b.reason,
            ))
        })
    });
    let is_complete = groups.len() <= GROUPS_MAX;
    groups.truncate(GROUPS_MAX);
    is_complete
}

/// Converts the origin of a failure to its API representation.
pub(super) fn api_origin(origin: &DeadLetterOrigin, failure_kind: &str) -> DeadLetterOriginView {
    let (kind, id) = match origin {
        // The engine runs a stateful step as a sink.
        DeadLetterOrigin::Sink(id) if failure_kind == "transform" => ("node", id),
        DeadLetterOrigin::Sink(id) => ("sink", id),
        DeadLetterOrigin::Node(id) => ("node", id),
        DeadLetterOrigin::Log(location) => ("log", location),
    };
    DeadLetterOriginView {
        at: kind.to_owned(),
        id: id.to_string(),
    }
}

/// Normalizes a reason so that equal causes compare equal: numbers become `#`, and text quoted by
/// the server becomes `…`. Names in backticks and codes distinguish causes, so they are preserved.
pub(super) fn normalize_reason(reason: &str) -> String {
    let mut out = String::with_capacity(reason.len());
    let mut rest = reason;
    while let Some(ch) = rest.chars().next() {
        let is_mid_word = out.chars().next_back().is_some_and(char::is_alphanumeric);
        let length = match ch {
            '"' | '\'' if !is_mid_word => match rest[1..].find(ch) {
                Some(end) => {
                    out.extend([ch, '…', ch]);
                    end + 2
                }
                None => copy_char(&mut out, ch),
            },
            _ if ch.is_ascii_alphanumeric() => {
                match if is_mid_word {
                    number_len(rest)
                } else {
                    number_or_id_len(rest)
                } {
                    _ if CODE_PREFIXES.iter().any(|prefix| out.ends_with(prefix)) => {
                        let end = rest.find(|c: char| !c.is_ascii_alphanumeric());
                        let code = &rest[..end.unwrap_or(rest.len())];
                        out.push_str(code);
                        code.len()
                    }
                    // A number may start inside a word, but not at a letter.
                    0 => {
                        let letters = rest.bytes().take_while(u8::is_ascii_alphabetic).count();
                        out.push_str(&rest[..letters]);
                        letters
                    }
                    length => {
                        out.push('#');
                        length
                    }
                }
            }
            _ => copy_char(&mut out, ch),
        };
        rest = &rest[length..];
    }
    truncate_reason(out)
}

fn copy_char(out: &mut String, ch: char) -> usize {
    out.push(ch);
    ch.len_utf8()
}

/// Returns the length of the leading number in `text`, including times, versions and IP addresses.
fn number_len(text: &str) -> usize {
    let at = |at: usize| text.as_bytes().get(at).copied().unwrap_or_default();
    let mut end = 0;
    while at(end).is_ascii_digit()
        || end > 0 && b".,:-".contains(&at(end)) && at(end + 1).is_ascii_digit()
    {
        end += 1;
    }
    end
}

/// Returns the length of the leading number or random ID in `text`, which starts at a word
/// boundary.
fn number_or_id_len(text: &str) -> usize {
    let is_id_char = |c: char| c.is_ascii_alphanumeric() || c == '-';
    let end = text.find(|c| !is_id_char(c)).unwrap_or(text.len());
    let id = &text[..end];
    let is_random = id.len() >= 8
        && id.bytes().any(|byte| byte.is_ascii_digit())
        && id
            .bytes()
            .all(|byte| byte.is_ascii_hexdigit() || byte == b'-');
    if is_random { end } else { number_len(text) }
}

fn truncate_reason(text: String) -> String {
    if text.chars().count() <= CHARS_MAX {
        return text;
    }
    let mut truncated: String = text.chars().take(CHARS_MAX - 1).collect();
    truncated.push('…');
    truncated
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn normalizes_reasons_idempotently() {
        let cases = [
            ("row 17 of 2,000 took 1.5 s", "row # of # took # s"),
            ("at 2026-11-05T12:00:07Z from 10.0.0.7:80", "at #T#Z from #"),
            (
                "order 550e8400-e29b-41d4-a716-446655440000 is gone",
                "order # is gone",
            ),
            ("order a50e8400-e29b is gone", "order # is gone"),
            (
                "key-17 can't be 'a b' or \"7\"",
                "key-# can't be '…' or \"…\"",
            ),
            (
                "a quote \" that is not closed",
                "a quote \" that is not closed",
            ),
            ("field `total` is no number", "field `total` is no number"),
            ("größer als 5 µs", "größer als # µs"),
            ("", ""),
        ];
        for (reason, expected) in cases {
            assert_eq!(normalize_reason(reason), expected);
            assert_eq!(normalize_reason(expected), expected, "must be idempotent");
        }
    }

    #[test]
    fn preserves_status_and_error_codes() {
        for reason in [
            "POST returned 422 Unprocessable Entity",
            "GET returned unexpected status 304 Not Modified",
            "the result for this message is 409 Conflict",
            "POST was answered with 422 Unprocessable Entity",
            "the message's own result is 409 Conflict",
            "a value is invalid (column `total`, SQLSTATE 22P02)",
        ] {
            assert_eq!(normalize_reason(reason), reason);
        }
    }

    #[test]
    fn i9_reports_groups_beyond_the_limit_as_incomplete() {
        let group = |count| {
            let mut group = ExtendedDeadLetterGroup::default();
            group.count = count;
            group
        };
        let mut groups: Vec<_> = (0..=GROUPS_MAX as u64).map(group).collect();
        assert!(!keep_largest(&mut groups));
        assert_eq!(groups.len(), GROUPS_MAX);
        assert_eq!(
            groups[0].count, GROUPS_MAX as u64,
            "the largest groups are kept"
        );
        assert!(keep_largest(&mut groups));
    }

    #[test]
    fn i9_truncated_reason_still_matches() {
        let long = "too long ".repeat(100);
        let truncated = normalize_reason(&long);
        assert_eq!(truncated.chars().count(), CHARS_MAX);
        assert_eq!(normalize_reason(&truncated), truncated);
    }
}
