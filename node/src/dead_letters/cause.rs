//! What makes dead letters be of one cause.

use hermod_api::platform::{LetterOrigin, extended::LetterGroup};
use hermod_engine::Origin;
use serde::{Deserialize, Serialize};

/// Most characters of a reason that tell causes apart. They stand in addresses too.
const CHARS_MAX: usize = 200;

/// What stands in front of a code, which is no mere number.
const BEFORE_CODES: [&str; 3] = ["answered with ", "result is ", "SQLSTATE "];

/// Groups of one answer; what is more is said to be missing (I9).
const GROUPS_MAX: usize = 200;

/// The open dead letters of one node by their cause, as it answers them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Causes {
    /// The greatest first.
    pub(crate) groups: Vec<LetterGroup>,
    /// All that are open.
    pub(crate) total: u64,
    /// Whether each of them is in a group.
    pub(crate) complete: bool,
}

/// Adds what else has the cause of a group.
pub(super) fn add(known: &mut LetterGroup, other: LetterGroup) {
    known.count += other.count;
    known.more.again += other.more.again;
    known.first_ms = known.first_ms.min(other.first_ms);
    let other = other.released;
    if other.last_ms >= known.last_ms {
        known.last_ms = other.last_ms;
        known.example = other.example;
    }
    known.sinks.extend(other.sinks);
    known.sinks.sort();
    known.sinks.dedup();
}

/// Leaves the greatest groups, in order; returns whether that is all.
pub(super) fn cut(groups: &mut Vec<LetterGroup>) -> bool {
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
    let is_all = groups.len() <= GROUPS_MAX;
    groups.truncate(GROUPS_MAX);
    is_all
}

/// Returns where a message failed, in the API's words.
pub(super) fn origin_of(origin: &Origin) -> LetterOrigin {
    let (at, id) = match origin {
        Origin::Sink(id) => ("sink", id),
        Origin::Node(id) => ("node", id),
        Origin::Log(place) => ("log", place),
    };
    LetterOrigin {
        at: at.to_owned(),
        id: id.to_string(),
    }
}

/// Makes reasons of one cause alike: `#` stands for numbers and `…` for what the other side has quoted. Names in
/// backticks and codes tell causes apart, and stay.
pub(super) fn alike(reason: &str) -> String {
    let mut out = String::with_capacity(reason.len());
    let mut rest = reason;
    while let Some(next) = rest.chars().next() {
        let inside = out.chars().next_back().is_some_and(char::is_alphanumeric);
        let length = match next {
            '"' | '\'' if !inside => match rest[1..].find(next) {
                Some(end) => {
                    out.extend([next, '…', next]);
                    end + 2
                }
                None => keep(&mut out, next),
            },
            _ if next.is_ascii_alphanumeric() => {
                match if inside { number(rest) } else { word(rest) } {
                    _ if BEFORE_CODES.iter().any(|words| out.ends_with(words)) => {
                        let end = rest.find(|c: char| !c.is_ascii_alphanumeric());
                        let code = &rest[..end.unwrap_or(rest.len())];
                        out.push_str(code);
                        code.len()
                    }
                    // A number may begin within a word, but not at a letter.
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
            _ => keep(&mut out, next),
        };
        rest = &rest[length..];
    }
    shortened(out)
}

fn keep(out: &mut String, next: char) -> usize {
    out.push(next);
    next.len_utf8()
}

/// Returns the length of the number that a text begins with: digits, also of times, versions and addresses.
fn number(text: &str) -> usize {
    let at = |at: usize| text.as_bytes().get(at).copied().unwrap_or_default();
    let mut end = 0;
    while at(end).is_ascii_digit()
        || end > 0 && b".,:-".contains(&at(end)) && at(end + 1).is_ascii_digit()
    {
        end += 1;
    }
    end
}

/// Returns the length of the number or random id that a text begins with, which stands at the beginning of a word.
fn word(text: &str) -> usize {
    let is_part = |c: char| c.is_ascii_alphanumeric() || c == '-';
    let end = text.find(|c| !is_part(c)).unwrap_or(text.len());
    let id = &text[..end];
    let is_random = id.len() >= 8
        && id.bytes().any(|byte| byte.is_ascii_digit())
        && id
            .bytes()
            .all(|byte| byte.is_ascii_hexdigit() || byte == b'-');
    if is_random { end } else { number(text) }
}

fn shortened(text: String) -> String {
    if text.chars().count() <= CHARS_MAX {
        return text;
    }
    let mut short: String = text.chars().take(CHARS_MAX - 1).collect();
    short.push('…');
    short
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reasons_of_one_cause_are_alike_and_stay_so() {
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
            assert_eq!(alike(reason), expected);
            assert_eq!(alike(expected), expected, "alike twice");
        }
    }

    #[test]
    fn codes_tell_causes_apart() {
        for reason in [
            "POST was answered with 422 Unprocessable Entity",
            "the message's own result is 409 Conflict",
            "a value is not valid (column `total`, SQLSTATE 22P02)",
        ] {
            assert_eq!(alike(reason), reason);
        }
    }

    #[test]
    fn i9_more_groups_than_an_answer_holds_are_said_to_be_missing() {
        let group = |count| {
            let mut group = LetterGroup::default();
            group.count = count;
            group
        };
        let mut groups: Vec<_> = (0..=GROUPS_MAX as u64).map(group).collect();
        assert!(!cut(&mut groups));
        assert_eq!(groups.len(), GROUPS_MAX);
        assert_eq!(groups[0].count, GROUPS_MAX as u64, "the greatest stay");
        assert!(cut(&mut groups));
    }

    #[test]
    fn i9_a_long_reason_is_cut_and_still_matches() {
        let long = "too long ".repeat(100);
        let cut = alike(&long);
        assert_eq!(cut.chars().count(), CHARS_MAX);
        assert_eq!(alike(&cut), cut);
    }
}
