//! Removes the secrets of a request from the server's answer, because some servers echo them (I10).

use std::{
    collections::VecDeque,
    ops::Range,
    sync::{Arc, Mutex, PoisonError},
};

use percent_encoding::percent_decode_str;
use reqwest::header::HeaderMap;
use url::Url;

/// Minimum length of a credential. Redacting shorter values would also remove ordinary words.
const CREDENTIAL_BYTES_MIN: usize = 6;

/// Secrets to redact from server responses before they are shown, because some services echo the
/// request (I10).
#[derive(Clone, Default)]
pub struct SecretRedactor {
    secrets: Vec<String>,
    issued: Option<IssuedSecrets>,
}

impl SecretRedactor {
    /// Also redacts the tokens that are issued from now on.
    pub(crate) fn follow(&mut self, issued: IssuedSecrets) {
        self.issued = Some(issued);
    }

    /// Adds more secrets to redact.
    pub fn extend(&mut self, secrets: impl IntoIterator<Item = String>) {
        self.secrets.extend(secrets);
    }

    /// Adds a secret, unless it is short enough to be an ordinary word.
    pub fn add(&mut self, secret: String) {
        if secret.len() >= CREDENTIAL_BYTES_MIN {
            self.secrets.push(secret);
        }
    }

    /// Adds a value if it could be a token.
    pub fn add_possible_token(&mut self, value: &str) {
        if may_be_token(value) {
            self.secrets.push(value.to_owned());
        }
    }

    /// Adds a URL's path and query, and those of their parts that could be a token.
    pub fn add_url(&mut self, url: &Url) {
        let query = url.query().unwrap_or_default();
        self.add(url.path().to_owned());
        self.add(query.to_owned());

        for part in url.path().split('/').chain(query.split(['&', '='])) {
            self.add_possible_token(part);
            if part.contains('%') {
                self.add_possible_token(&percent_decode_str(part).decode_utf8_lossy());
            }
        }
        for (_, value) in url.query_pairs() {
            self.add_possible_token(&value);
        }
    }

    /// Adds the values of headers.
    pub fn add_headers(&mut self, headers: &HeaderMap) {
        for value in headers.values() {
            self.add_header_value(&String::from_utf8_lossy(value.as_bytes()));
        }
    }

    /// Adds a header's value. A server may quote the token of `Bearer TOKEN` or `id=TOKEN;` alone.
    pub fn add_header_value(&mut self, value: &str) {
        for word in value.split_whitespace() {
            self.add(word.to_owned());
            for part in word
                .split([';', ',', '=', ':', '"'])
                .filter(|part| *part != word)
            {
                self.add_possible_token(part);
            }
        }
    }

    /// Replaces all known secrets in `text` with `[redacted]`, also where they overlap, are escaped
    /// for a URL, JSON or HTML, or were cut off.
    pub fn redact(&self, text: String) -> String {
        let issued = self.issued.as_ref().map(IssuedSecrets::current);
        let mut ranges: Vec<_> = self
            .secrets
            .iter()
            .chain(issued.iter().flatten())
            .flat_map(|secret| occurrences(secret, &text))
            .collect();
        if ranges.is_empty() {
            return text;
        }
        ranges.sort_by_key(|range| range.start);

        let mut redacted = String::new();
        let mut end = 0;
        for range in ranges {
            if range.start >= end {
                redacted.push_str(&text[end..range.start]);
                redacted.push_str("[redacted]");
            }
            end = end.max(range.end);
        }
        redacted + &text[end..]
    }

    /// Returns a server's text for an error message: redacted first, and then shortened to one line
    /// of at most `chars_max` characters.
    pub fn quote(&self, text: &str, chars_max: usize) -> String {
        self.redact(text.to_owned())
            .chars()
            .map(|character| {
                if character.is_control() {
                    ' '
                } else {
                    character
                }
            })
            .take(chars_max)
            .collect()
    }
}

/// The most recent tokens that an identity was issued.
#[derive(Clone, Default)]
pub(crate) struct IssuedSecrets(Arc<Mutex<VecDeque<String>>>);

impl IssuedSecrets {
    /// Older tokens have expired or were rejected.
    const COUNT_MAX: usize = 4;

    pub(crate) fn add(&self, secret: &str) {
        if secret.len() >= CREDENTIAL_BYTES_MIN {
            let mut secrets = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            secrets.push_front(secret.to_owned());
            secrets.truncate(Self::COUNT_MAX);
        }
    }

    fn current(&self) -> VecDeque<String> {
        self.0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }
}

/// Returns whether a text could be a token, and not an ordinary word.
fn may_be_token(part: &str) -> bool {
    let is_word = part
        .bytes()
        .all(|byte| byte.is_ascii_lowercase() || byte == b'_');
    part.len() >= if is_word { 16 } else { 8 }
}

/// Finds a secret in a text, and any start of it that is long enough to be recognized.
fn occurrences(secret: &str, text: &str) -> Vec<Range<usize>> {
    let mut ranges: Vec<Range<usize>> = Vec::new();
    for (start, _) in text.char_indices() {
        let rest = &text[start..];
        if ranges.last().is_some_and(|last| start < last.end) {
            continue;
        }

        let (matched, length) = if rest.starts_with(secret) {
            (secret, secret.len())
        } else {
            common_start(secret, rest)
        };
        if length > 0 && (matched == secret || may_be_token(matched)) {
            ranges.push(start..start + length);
        }
    }
    ranges
}

/// Returns the start of a secret that a text begins with, and its length in that text.
fn common_start<'a>(secret: &'a str, text: &str) -> (&'a str, usize) {
    let mut length = 0;
    for (index, character) in secret.char_indices() {
        let rest = &text[length..];
        let literal = rest.starts_with(character).then(|| character.len_utf8());
        match escaped_length(character, rest).or(literal) {
            Some(bytes) => length += bytes,
            None => return (&secret[..index], length),
        }
    }
    (secret, length)
}

/// Returns the length of the escape sequence for a character, if a text begins with one.
fn escaped_length(character: char, text: &str) -> Option<usize> {
    let code = u32::from(character);
    let spellings = match text.bytes().next()? {
        b'+' => return (character == ' ').then_some(1),
        b'%' => {
            let literal = character.to_string();
            vec![
                literal
                    .bytes()
                    .map(percent_encoding::percent_encode_byte)
                    .collect(),
            ]
        }
        b'\\' if character.is_ascii_alphanumeric() => return None,
        b'\\' => vec![format!("\\u{code:04x}"), format!("\\{character}")],
        b'&' => {
            let mut spellings = vec![format!("&#{code};"), format!("&#x{code:x};")];
            let names = [
                ('&', "&amp;"),
                ('<', "&lt;"),
                ('>', "&gt;"),
                ('"', "&quot;"),
            ];
            let name = names.into_iter().find(|(named, _)| *named == character);
            spellings.extend(name.map(|(_, name)| name.to_owned()));
            spellings
        }
        _ => return None,
    };

    spellings
        .iter()
        .find(|spelling| {
            text.get(..spelling.len())
                .is_some_and(|start| start.eq_ignore_ascii_case(spelling))
        })
        .map(String::len)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn redactor(secrets: &[&str]) -> SecretRedactor {
        let mut redactor = SecretRedactor::default();
        redactor.extend(secrets.iter().map(ToString::to_string));
        redactor
    }

    #[test]
    fn i10_secret_is_redacted_in_every_spelling() {
        let redactor = redactor(&["k/9 \"é&x=77Zq", ""]);
        for echo in [
            "k/9 \"é&x=77Zq",
            "k%2F9+%22%C3%A9%26x%3d77Zq",
            r#"k\/9 \"\u00e9\u0026x=77Zq"#,
            "k&#x2F;9 &quot;&#233;&amp;x=77Zq",
            "k/9 \"é&x=",
        ] {
            assert_eq!(redactor.redact(format!("bad {echo}!")), "bad [redacted]!");
        }
    }

    #[test]
    fn i10_one_secret_does_not_hide_another() {
        let redactor = redactor(&["tenant", "5f1c-tenant-9a7e"]);
        assert_eq!(redactor.quote("5f1c-tenant-9a7e?", 99), "[redacted]?");
    }

    #[test]
    fn i10_shortening_exposes_no_part_of_a_secret() {
        let mut redactor = SecretRedactor::default();
        redactor.add_header_value("session=QQQQ1234QQQQ; application/json");
        for limit in 0..30 {
            assert!(!redactor.quote("bad QQQQ1234QQQQ", limit).contains('Q'));
        }
        assert_eq!(
            redactor.quote("application\nerror", 99),
            "application error"
        );
    }
}
