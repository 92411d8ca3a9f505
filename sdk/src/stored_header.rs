//! How a source stores a request's headers in a message's metadata, and what can be read back from there.

use bytes::Bytes;

/// Stands between the values of a repeated header.
pub const SEPARATOR: &str = ", ";

/// The key of a message whose key header reveals the source's secret. Such a header is not stored (I10).
pub const MASKED_KEY: &str = "***";

/// Parts of the names of headers that carry credentials.
const CREDENTIAL_WORDS: &[&str] = &[
    "auth",
    "cookie",
    "token",
    "secret",
    "signature",
    "hmac",
    "password",
    "credential",
    "session",
    "jwt",
    "assertion",
    "apikey",
    "-oidc-",
    "-sas-",
];

/// Names that look like those of credentials, but are not.
const HARMLESS_KEYS: [&str; 4] = [
    "x-event-key",
    "idempotency-key",
    "x-partition-key",
    "x-routing-key",
];

/// Returns whether a header may carry a credential (I10). `name` is in lowercase.
pub fn is_credential(name: &str) -> bool {
    let is_key = name.ends_with("-key") || name.ends_with("_key") || name.ends_with("-sig");
    is_key && !HARMLESS_KEYS.contains(&name)
        || CREDENTIAL_WORDS.iter().any(|word| name.contains(word))
}

/// Returns whether a request that has a header always leaves its [entry](entry_of), if the source stores it.
/// `name` is in lowercase. The attributes of a CloudEvent go elsewhere.
pub fn has_entry(name: &str) -> bool {
    !is_credential(name) && !name.starts_with("ce-")
}

/// Returns the name of a header's entry in the metadata. `name` is in lowercase.
pub fn entry_of(name: &str) -> String {
    format!("header_{}", name.replace('-', "_"))
}

/// Header values that are not UTF-8 are Latin-1.
pub fn decode_text(bytes: Vec<u8>) -> String {
    String::from_utf8(bytes)
        .unwrap_or_else(|error| error.as_bytes().iter().copied().map(char::from).collect())
}

/// Returns all that a header's first value may have been, given the text of its entry.
pub fn first_values(text: &str) -> impl Iterator<Item = Bytes> {
    let ends = text.match_indices(SEPARATOR).map(|(end, _)| end);
    ends.chain([text.len()]).flat_map(|end| {
        let value = &text[..end];
        let latin1: Option<Bytes> = value.chars().map(|it| u8::try_from(it).ok()).collect();
        let utf8 = Bytes::copy_from_slice(value.as_bytes());
        [utf8]
            .into_iter()
            .chain(latin1.filter(|_| !value.is_ascii()))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_value_is_among_those_that_the_stored_text_stands_for() {
        let values: [&[u8]; 7] = [
            b"",
            b"a",
            b"a,b",
            b"a, b",
            b"M\xfcller",
            "Müller".as_bytes(),
            "東京".as_bytes(),
        ];
        for first in values {
            let repeated = values.map(|second| [first, second].join(SEPARATOR.as_bytes()));
            for bytes in repeated.into_iter().chain([first.to_vec()]) {
                let text = decode_text(bytes);
                assert!(first_values(&text).any(|value| value == first), "{text}");
            }
        }
        assert_eq!(first_values("a,b").collect::<Vec<_>>(), ["a,b"]);
    }
}
