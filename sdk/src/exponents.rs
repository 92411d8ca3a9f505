//! Keeps the notation of exponents in a payload that is serialized again.
//!
//! `serde_json` keeps a number's digits but normalizes its exponent: `1E400` becomes `1e+400`.

use std::collections::HashMap;

use serde_json::Number;

use crate::lossless::exponent_ranges;

/// The original notations of a document's numbers, in order of appearance, keyed by their
/// normalized form.
#[derive(Debug)]
pub(crate) struct ExponentNotations(HashMap<String, Vec<String>>);

impl ExponentNotations {
    /// Collects the notations in valid JSON. Returns `None` if normalization would change nothing.
    pub(crate) fn from_json(json: &[u8]) -> Option<Self> {
        let is_exponent = |pair: &[u8]| pair[0].is_ascii_digit() && matches!(pair[1], b'e' | b'E');
        if !json.windows(2).any(is_exponent) {
            return None;
        }
        let mut notations = HashMap::<String, Vec<String>>::new();
        let mut differs = false;
        for range in exponent_ranges(json) {
            let original = std::str::from_utf8(&json[range]).ok()?;
            let normalized = original.parse::<Number>().ok()?.to_string();
            differs |= normalized != original;
            let originals = notations.entry(normalized).or_default();
            originals.push(original.to_owned());
        }
        differs.then_some(Self(notations))
    }

    /// Rewrites the numbers of serialized JSON in their original notation. Their values do not change.
    pub(crate) fn restore(&self, json: &[u8]) -> Vec<u8> {
        let mut restored = Vec::with_capacity(json.len());
        let mut occurrences = HashMap::<&str, usize>::new();
        let mut copied_to = 0;
        for range in exponent_ranges(json) {
            let normalized = std::str::from_utf8(&json[range.clone()]).unwrap_or_default();
            let Some(originals) = self.0.get(normalized) else {
                continue;
            };
            let count = occurrences.entry(normalized).or_default();
            let original = &originals[(*count).min(originals.len() - 1)];
            *count += 1;
            restored.extend_from_slice(&json[copied_to..range.start]);
            restored.extend_from_slice(original.as_bytes());
            copied_to = range.end;
        }
        restored.extend_from_slice(&json[copied_to..]);
        restored
    }
}

#[cfg(test)]
mod tests {
    use crate::Payload;

    #[test]
    fn exponents_keep_their_notation_when_another_field_changes() {
        let fields = r#""a":1e400,"b":[1E5,1e5,-0.10e-07,2e+3,-0,"1e+5"],"9e1":{"c":1.0E+0}"#;
        let mut payload = Payload::from(format!("{{{fields}}}"));
        payload.value_mut().unwrap()["d"] = 7.into();
        payload.value_mut().unwrap()["d"] = 8.into();
        let expected = format!(r#"{{{fields},"d":8}}"#);
        assert_eq!(payload.bytes(), expected);
        assert_eq!(payload.head(12), expected[..12]);
    }
}
