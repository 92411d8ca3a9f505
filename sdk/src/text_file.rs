//! Reads small, user-edited text files: keys, passwords, documents and configuration.

use std::{fs, io, path::Path};

/// Reads a file as text; see [`decode_text`].
///
/// # Errors
/// Fails if the file cannot be read or is not text.
pub fn read_text(path: &Path) -> io::Result<String> {
    decode_text(fs::read(path)?)
}

/// Decodes bytes as UTF-8, with or without a byte order mark, or as UTF-16, which some Windows
/// editors write.
///
/// # Errors
/// [`io::ErrorKind::InvalidData`], with the number of the invalid line and a suggested fix. The
/// line itself is not quoted, because it may be a secret (I10).
pub fn decode_text(bytes: Vec<u8>) -> io::Result<String> {
    let units = match bytes.as_slice() {
        [0xef, 0xbb, 0xbf, text @ ..] => return utf8(text.to_vec()),
        [0xff, 0xfe, text @ ..] => utf16(text, u16::from_le_bytes),
        [0xfe, 0xff, text @ ..] => utf16(text, u16::from_be_bytes),
        // Text never contains zero bytes, so these are the high bytes of ASCII characters in
        // UTF-16.
        [1..=0xff, 0, ..] => utf16(&bytes, u16::from_le_bytes),
        [0, 1..=0xff, ..] => utf16(&bytes, u16::from_be_bytes),
        _ => return utf8(bytes),
    };
    let text = units.and_then(|units| String::from_utf16(&units).ok());
    text.ok_or_else(|| encoding_error("the file looks like UTF-16 but is not valid UTF-16"))
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Option<Vec<u16>> {
    let (pairs, rest) = bytes.as_chunks::<2>();
    rest.is_empty()
        .then(|| pairs.iter().map(|pair| unit(*pair)).collect())
}

fn utf8(bytes: Vec<u8>) -> io::Result<String> {
    String::from_utf8(bytes).map_err(|error| {
        let valid = &error.as_bytes()[..error.utf8_error().valid_up_to()];
        let line = valid.split(|byte| *byte == b'\n').count();
        encoding_error(&format!("line {line} is not UTF-8"))
    })
}

fn encoding_error(problem: &str) -> io::Error {
    let message = format!("{problem}. Save the file as UTF-8");
    io::Error::new(io::ErrorKind::InvalidData, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decodes_every_supported_encoding() {
        let text = "key = \"ä€𝄞\"\r\nb = 1\n";
        let encode_utf16 =
            |unit: fn(u16) -> [u8; 2]| -> Vec<u8> { text.encode_utf16().flat_map(unit).collect() };
        let (little, big) = (
            encode_utf16(u16::to_le_bytes),
            encode_utf16(u16::to_be_bytes),
        );
        for bytes in [
            text.as_bytes().to_vec(),
            [b"\xef\xbb\xbf", text.as_bytes()].concat(),
            [b"\xff\xfe".to_vec(), little.clone()].concat(),
            [b"\xfe\xff".to_vec(), big.clone()].concat(),
            little,
            big,
        ] {
            assert_eq!(decode_text(bytes).unwrap(), text);
        }
        assert_eq!(decode_text(Vec::new()).unwrap(), "");
    }

    #[test]
    fn i10_encoding_error_names_the_line_without_quoting_it() {
        let error = decode_text(b"a\nhunter2 \xe4\n".to_vec()).unwrap_err();
        assert_eq!(
            error.to_string(),
            "line 2 is not UTF-8. Save the file as UTF-8"
        );
        assert!(decode_text(b"\xff\xfea".to_vec()).is_err());
        assert!(decode_text(b"\xff\xfe\x00\xd8".to_vec()).is_err());
    }
}
