//! JSON string escaping.

/// Writes a JSON string. Invalid UTF-8 becomes U+FFFD, as in the server's own clients.
#[inline]
pub(crate) fn write_json_string(out: &mut Vec<u8>, text: &[u8]) {
    out.reserve(text.len() + 2);
    out.push(b'"');
    match std::str::from_utf8(text) {
        Ok(_) => escape(out, text),
        Err(_) => escape(out, String::from_utf8_lossy(text).as_bytes()),
    }
    out.push(b'"');
}

/// Writes JSON-escaped text without quotes.
#[inline]
pub(crate) fn escape(out: &mut Vec<u8>, text: &[u8]) {
    let mut rest = text;
    while let Some(index) = find_special_byte(rest) {
        out.extend_from_slice(&rest[..index]);
        escape_byte(out, rest[index]);
        rest = &rest[index + 1..];
    }
    out.extend_from_slice(rest);
}

/// Finds the first byte that JSON requires to be escaped, scanning eight bytes at a time.
///
/// Source: "Bit Twiddling Hacks", "Determine if a word has a byte less than n". The lowest flagged
/// byte is never a false positive, and it comes first.
#[inline]
fn find_special_byte(text: &[u8]) -> Option<usize> {
    const ONES: u64 = u64::from_le_bytes([1; 8]);
    const HIGHS: u64 = ONES << 7;
    let below = |word: u64, limit: u64| word.wrapping_sub(ONES * limit) & !word & HIGHS;
    let (words, rest) = text.as_chunks::<8>();
    for (index, word) in words.iter().enumerate() {
        let word = u64::from_le_bytes(*word);
        let flags = below(word, 0x20)
            | below(word ^ (ONES * u64::from(b'"')), 1)
            | below(word ^ (ONES * u64::from(b'\\')), 1);
        if flags != 0 {
            return Some(index * 8 + flags.trailing_zeros() as usize / 8);
        }
    }
    let is_special = |byte: &u8| *byte < 0x20 || matches!(byte, b'"' | b'\\');
    let index = rest.iter().position(is_special)?;
    Some(words.len() * 8 + index)
}

#[cold]
fn escape_byte(out: &mut Vec<u8>, byte: u8) {
    let short = match byte {
        b'"' | b'\\' => byte,
        b'\n' => b'n',
        b'\r' => b'r',
        b'\t' => b't',
        0x08 => b'b',
        0x0c => b'f',
        _ => {
            out.extend_from_slice(format!("\\u{byte:04x}").as_bytes());
            return;
        }
    };
    out.extend_from_slice(&[b'\\', short]);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_ascii_byte_round_trips_at_every_offset() {
        for byte in 0..=0x7f_u8 {
            for offset in 0..17 {
                let mut text = vec![b'a'; 17];
                text[offset] = byte;
                let mut out = Vec::new();
                write_json_string(&mut out, &text);
                let decoded: String = serde_json::from_slice(&out).unwrap();
                assert_eq!(decoded.as_bytes(), text);
            }
        }
        let mut out = Vec::new();
        write_json_string(&mut out, "ä\u{1f600}\u{7f}".as_bytes());
        assert_eq!(out, "\"ä\u{1f600}\u{7f}\"".as_bytes());
    }
}
