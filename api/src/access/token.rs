//! Random authentication tokens. Only their hashes are stored.

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use rand::{TryRng, rngs::SysRng};
use sha2::{Digest, Sha256};

/// Prefix of every API token, so that secret scanners can detect leaked tokens.
pub(crate) const API_TOKEN_PREFIX: &str = "hmd_";

/// Number of random bytes in a token (256 bits).
const TOKEN_BYTES: usize = 32;

/// Length of an encoded token, in characters.
const TOKEN_LEN: usize = 43;

/// Generates a token. Fails if the system random number generator is unavailable; there is no
/// fallback.
pub(crate) fn generate_token() -> Result<String, rand::rngs::SysError> {
    let mut bytes = [0; TOKEN_BYTES];
    SysRng.try_fill_bytes(&mut bytes)?;
    Ok(URL_SAFE_NO_PAD.encode(bytes))
}

/// Returns whether `text` is a well-formed token. Malformed tokens are not looked up.
pub(crate) fn is_token(text: &str) -> bool {
    text.len() == TOKEN_LEN
        && text
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_')
}

/// Returns the hash that is stored for a token. With 256 bits of entropy, it needs neither a salt
/// nor a slow hash.
pub(crate) fn hash_token(token: &str) -> String {
    hex_encode(&Sha256::digest(token.as_bytes()))
}

/// Derives the CSRF token that a browser must send along with the session cookie. It is bound to
/// the session but does not reveal the session token.
pub(crate) fn derive_csrf_token(token: &str) -> String {
    let mut hasher = Sha256::new();
    hasher.update(b"hermod csrf\0");
    hasher.update(token.as_bytes());
    hex_encode(&hasher.finalize())
}

/// Compares two strings in constant time.
pub(crate) fn constant_time_eq(left: &str, right: &str) -> bool {
    // Compare fixed-length digests, so that timing reveals nothing about where the inputs differ.
    let difference = Sha256::digest(left.as_bytes())
        .iter()
        .zip(Sha256::digest(right.as_bytes()).iter())
        .fold(0, |bits, (a, b)| bits | (a ^ b));
    difference == 0
}

pub(crate) fn hex_encode(bytes: &[u8]) -> String {
    let digit = |nibble: u8| char::from_digit(u32::from(nibble), 16).unwrap_or('0');
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    digits.map(digit).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_are_random_and_recognized() {
        let (first, second) = (generate_token().unwrap(), generate_token().unwrap());
        assert_ne!(first, second);
        assert!(is_token(&first) && is_token(&second));
        assert!(!is_token(&first[1..]) && !is_token(&"*".repeat(TOKEN_LEN)));
        assert!(constant_time_eq(&first, &first.clone()) && !constant_time_eq(&first, &second));
        assert_ne!(hash_token(&first), derive_csrf_token(&first));
        assert_eq!(hash_token("").len(), 64);
    }
}
