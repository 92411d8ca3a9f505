//! Detects a file's character encoding from its first bytes.

use std::{borrow::Cow, str::from_utf8};

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{
    Encoding, ISO_2022_JP, REPLACEMENT, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1250, WINDOWS_1252,
};

use super::record::UTF8_BOM;
#[doc(hidden)]
pub use crate::compat::records_encoding::*;

/// The result of encoding detection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EncodingVerdict {
    /// The input is in this encoding.
    Is(&'static Encoding),
    /// The input is invalid UTF-8 at the given offset and is probably in this encoding.
    Looks(&'static Encoding, usize),
    /// The input has valid non-ASCII UTF-8 characters, but the byte at this offset is invalid.
    Mixed(usize),
    /// The input is a recognized but unsupported file type, described by the string.
    Other(&'static str),
    /// The input is binary data.
    Binary,
}

/// Returns whether an encoding is supported. Record splitting requires an ASCII-compatible encoding
/// or UTF-16.
pub fn is_readable(encoding: &'static Encoding) -> bool {
    encoding != REPLACEMENT && encoding != ISO_2022_JP
}

/// Offset, magic bytes and description of file types that are mistaken for text or must be
/// decompressed first.
const SIGNATURES: [(usize, &[u8], &str); 19] = [
    (0, b"\xff\xfe\0\0", "UTF-32 text"),
    (0, b"\x1f\x8b\x08", "compressed with gzip twice"),
    (0, b"\x28\xb5\x2f\xfd", "compressed with zstd twice"),
    (0, b"\x04\x22\x4d\x18", "compressed with lz4"),
    (0, b"\x1f\x9d", "compressed with compress"),
    (0, b"\xff\x06\0\0sNaPpY", "compressed with Snappy"),
    (257, b"ustar", "a tar archive"),
    (0, b"PK\x03\x04", "a zip archive"),
    (0, b"7z\xbc\xaf\x27\x1c", "a 7z archive"),
    (0, b"Rar!\x1a", "a RAR archive"),
    (0, b"%PDF-", "a PDF document"),
    (0, b"{\\rtf1", "an RTF document"),
    (0, b"PAR1\x15", "a Parquet file"),
    (
        0,
        b"Obj\x01",
        "an Avro container file inside a compressed file",
    ),
    (0, b"ORC\x0a", "an ORC file"),
    (0, b"SQLite format 3\0", "an SQLite database"),
    (0, b"\x89PNG", "an image"),
    (0, b"GIF8", "an image"),
    (0, b"\xff\xd8\xff", "an image"),
];

/// Returns the encoding of `bytes` if it is unambiguous.
pub fn detect_unambiguous(bytes: &[u8]) -> Option<&'static Encoding> {
    match detect(bytes) {
        EncodingVerdict::Is(encoding) => Some(encoding),
        _ => None,
    }
}

/// Detects the encoding of an input that starts with `bytes`.
pub fn detect(bytes: &[u8]) -> EncodingVerdict {
    for (offset, signature, name) in SIGNATURES {
        if bytes
            .get(offset..)
            .is_some_and(|bytes| bytes.starts_with(signature))
        {
            return EncodingVerdict::Other(name);
        }
    }
    if bytes.starts_with(b"\xff\xfe") {
        return EncodingVerdict::Is(UTF_16LE);
    }
    if bytes.starts_with(b"\xfe\xff") {
        return EncodingVerdict::Is(UTF_16BE);
    }
    if bytes.starts_with(UTF8_BOM) {
        return EncodingVerdict::Is(UTF_8);
    }
    match detect_utf16(bytes) {
        Some(utf16) => EncodingVerdict::Is(utf16),
        None if is_binary(bytes) => EncodingVerdict::Binary,
        None => detect_byte_encoding(bytes),
    }
}

/// Returns whether more than one byte in 30 is a control character that does not occur in text.
/// Ignores terminal color escapes, field and record separators, the DOS end-of-file marker and zero
/// padding.
fn is_binary(bytes: &[u8]) -> bool {
    let is_control = |byte: &&u8| matches!(byte, 2..=8 | 14..=25 | 127);
    30 * bytes.iter().filter(is_control).count() > bytes.len()
}

/// Detects UTF-16 without a byte order mark. In ASCII characters every second byte is zero, which
/// is rare in other characters. Text in other scripts still has ASCII delimiters and line breaks.
fn detect_utf16(bytes: &[u8]) -> Option<&'static Encoding> {
    let zeros = |start: usize| {
        bytes
            .iter()
            .skip(start)
            .step_by(2)
            .filter(|&&b| b == 0)
            .count()
    };
    let (code_units, even, odd) = (bytes.len() / 2, zeros(0), zeros(1));
    let (encoding, ascii_zeros, other_zeros) = if odd > even {
        (UTF_16LE, odd, even)
    } else {
        (UTF_16BE, even, odd)
    };
    let is_ascii = other_zeros == 0 && 2 * ascii_zeros > code_units;
    let is_utf16 = code_units >= 2
        && (is_ascii || (50 * ascii_zeros > code_units && is_non_ascii_utf16(bytes, encoding)));
    is_utf16.then_some(encoding)
}

/// Returns whether the bytes are plausible non-ASCII text in UTF-16 but not in UTF-8.
fn is_non_ascii_utf16(bytes: &[u8], encoding: &'static Encoding) -> bool {
    if from_utf8(bytes).is_ok_and(|text| !text.is_ascii()) {
        return false;
    }
    // Most pairs of ASCII characters decode as Chinese characters in UTF-16.
    let is_printable = |byte: u8| byte.is_ascii_graphic() || byte == b' ';
    let pairs = bytes.as_chunks::<2>().0.iter();
    let ascii = pairs.filter(|pair| pair.iter().all(|&byte| is_printable(byte)));
    if 4 * ascii.count() > bytes.len() {
        return false;
    }
    // The last character may be truncated.
    let even_len = bytes.len() / 2 * 2;
    let text = [even_len, even_len.saturating_sub(2)]
        .into_iter()
        .find_map(|length| {
            encoding.decode_without_bom_handling_and_without_replacement(&bytes[..length])
        });
    let is_text = |ch: char| {
        let is_private = ('\u{e000}'..='\u{f8ff}').contains(&ch);
        !is_private && (!ch.is_control() || ch.is_whitespace())
    };
    text.is_some_and(|text| text.chars().all(is_text) && !is_byte_oriented(bytes, &text))
}

/// Returns whether the bytes are ordinary text with stray zeros. Such text has few bytes outside
/// printable ASCII, and loses its line breaks when it is decoded as UTF-16.
fn is_byte_oriented(bytes: &[u8], as_utf16: &str) -> bool {
    let unprintable = bytes
        .iter()
        .filter(|byte| !matches!(byte, 0 | b'\t' | b'\n' | b'\r' | b' '..=b'~'))
        .count();
    let breaks = memchr::memchr2_iter(b'\n', b'\r', bytes).count();
    let breaks_kept = as_utf16.matches(['\n', '\r']).count();

    6 * unprintable <= bytes.len() && 2 * breaks_kept <= breaks
}

/// Detects a byte-oriented encoding by counting valid and invalid UTF-8 sequences. A single
/// sequence is not conclusive.
fn detect_byte_encoding(bytes: &[u8]) -> EncodingVerdict {
    let (mut valid, mut invalid, mut first_invalid) = (0, 0, None);
    let mut offset = 0;
    loop {
        let (valid_len, error) = match from_utf8(&bytes[offset..]) {
            Ok(valid_len) => (valid_len.len(), None),
            Err(error) => (error.valid_up_to(), Some(error)),
        };
        let lead_bytes = bytes[offset..offset + valid_len]
            .iter()
            .filter(|&&byte| byte >= 0xc0);
        valid += lead_bytes.count();
        offset += valid_len;
        // No error length means that the input ends in the middle of a character.
        let Some(length) = error.and_then(|error| error.error_len()) else {
            break;
        };
        first_invalid.get_or_insert(offset);
        invalid += 1;
        offset += length;
    }
    match first_invalid {
        None => EncodingVerdict::Is(UTF_8),
        // A few corrupt bytes do not indicate a different encoding.
        Some(_) if valid > 4 * invalid => EncodingVerdict::Is(UTF_8),
        Some(offset) if valid > 0 => EncodingVerdict::Mixed(offset),
        Some(offset) => match guess(bytes) {
            guess if guess == WINDOWS_1252 => EncodingVerdict::Is(guess),
            guess => EncodingVerdict::Looks(guess, offset),
        },
    }
}

/// Returns the Western European characters that can each mislead the detector on short input, as in
/// `Tromsø` or `naïve`.
fn misleading_bytes(guess: &'static Encoding) -> &'static [u8] {
    if guess == WINDOWS_1250 {
        // `Œ`, `œ`, `ê` and `ñ`; the others are common in Czech.
        b"\x8c\x9c\xea\xf1"
    } else {
        b"\xd8\xe2\xea\xec\xee\xef\xf1\xf8"
    }
}

/// Guesses the encoding of text that is not UTF-8.
fn guess(bytes: &[u8]) -> &'static Encoding {
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(bytes, true);
    let guess = detector.guess(None, Utf8Detection::Deny);
    if guess.is_single_byte() && is_western(bytes, guess) {
        WINDOWS_1252
    } else {
        guess
    }
}

/// Returns whether the text decodes the same in Windows-1252 as in the guessed encoding, or differs
/// only in one misleading character.
fn is_western(bytes: &[u8], guess: &'static Encoding) -> bool {
    let differs = |ch: u8| to_utf8(&[ch], guess) != to_utf8(&[ch], WINDOWS_1252);
    let mut chars = (0x80..=0xff).filter(|ch| bytes.contains(ch) && differs(*ch));
    match (chars.next(), chars.next()) {
        (None, _) => true,
        (Some(0xa3), None) => is_pound_sign(bytes),
        (Some(only), None) => misleading_bytes(guess).contains(&only) && has_western_words(bytes),
        _ => false,
    }
}

/// Returns whether `£` is never followed by a letter. Its byte is a letter in other encodings.
fn is_pound_sign(bytes: &[u8]) -> bool {
    bytes
        .windows(2)
        .all(|pair| pair[0] != 0xa3 || (pair[1].is_ascii() && !pair[1].is_ascii_alphabetic()))
}

/// Returns whether every non-ASCII byte in the middle of a word is a letter in Windows-1252.
fn has_western_words(bytes: &[u8]) -> bool {
    let is_letter = |byte: u8| {
        byte.is_ascii_alphabetic()
            || matches!(byte, 0xc0..=0xd6 | 0xd8..=0xf6 | 0xf8..)
            || b"\x8a\x8c\x8e\x92\x9a\x9c\x9e\x9f".contains(&byte)
    };
    bytes.windows(3).all(|window| {
        window[1].is_ascii()
            || is_letter(window[1])
            || !is_letter(window[0])
            || !is_letter(window[2])
    })
}

/// Converts text to UTF-8. Does not copy ASCII text.
pub fn to_utf8<'a>(text: &'a [u8], encoding: &'static Encoding) -> Cow<'a, [u8]> {
    match encoding.decode_without_bom_handling(text).0 {
        Cow::Borrowed(text) => Cow::Borrowed(text.as_bytes()),
        Cow::Owned(text) => Cow::Owned(text.into_bytes()),
    }
}

#[cfg(test)]
mod tests {
    use encoding_rs::{SHIFT_JIS, WINDOWS_1251, WINDOWS_1254, WINDOWS_1257};

    use super::*;

    fn detect_encoded(text: &str, encoding: &'static Encoding) -> EncodingVerdict {
        detect(&encoding.encode(text).0)
    }

    #[test]
    fn detects_windows_1252_from_single_character() {
        for word in [
            "Müller", "Größe", "Café", "naïve", "Señor", "Ærø", "façade", "5 €", "Œuvre", "São",
            "Tromsø", "£5", "Škoda",
        ] {
            let text = format!("id,name\n1,{word}\n");
            let verdict = detect_encoded(&text, WINDOWS_1252);
            assert_eq!(verdict, EncodingVerdict::Is(WINDOWS_1252), "{word}");
        }
    }

    #[test]
    fn detects_utf_16_without_bom_in_any_script() {
        for text in [
            "id;name\r\n1;a\r\n",
            "Имя;Город\r\nИван;Москва\r\n",
            "名前,都市\r\n山田太郎,東京\r\n鈴木一郎,大阪\r\n",
            "שם;עיר\r\nדוד;חיפה\r\n",
        ] {
            let units = || text.encode_utf16();
            let little: Vec<u8> = units().flat_map(u16::to_le_bytes).collect();
            let big: Vec<u8> = units().flat_map(u16::to_be_bytes).collect();
            assert_eq!(detect(&little), EncodingVerdict::Is(UTF_16LE), "{text}");
            assert_eq!(detect(&big), EncodingVerdict::Is(UTF_16BE), "{text}");
            let zeros = format!("{text}x\0\0\0\0");
            assert_eq!(
                detect(zeros.as_bytes()),
                EncodingVerdict::Is(UTF_8),
                "{text}"
            );
        }
        assert_eq!(
            detect(b"id,name\n1,a\0\n2,b\0\n"),
            EncodingVerdict::Is(UTF_8)
        );
    }

    #[test]
    fn distinguishes_binary_from_text() {
        let bytes: Vec<u8> = (0..=255).cycle().take(4096).collect();
        assert_eq!(detect(&bytes), EncodingVerdict::Binary);
        assert_eq!(
            detect(b"\x1b[32mgreen\x1b[0m\n"),
            EncodingVerdict::Is(UTF_8)
        );
    }

    #[test]
    fn does_not_mistake_other_encodings_for_windows_1252() {
        for (text, encoding) in [
            ("имя,город\nИван,Москва\n", WINDOWS_1251),
            ("名前,都市\n山田太郎,東京\n", SHIFT_JIS),
            (
                "imię,miasto\nŁukasz Wójcik,Łódź\nMałgorzata,Kraków\n",
                WINDOWS_1250,
            ),
            ("id,jméno\n1,Dvořák\n", WINDOWS_1250),
            ("nume,oraş\nIonuţ,Braşov\nŞtefan,Bucureşti\n", WINDOWS_1250),
            (
                "ad,şehir\nAyşe Yıldız,İstanbul\nÖzgür,Muğla\n",
                WINDOWS_1254,
            ),
            (
                "vardas,miestas\nJonas Žukauskas,Šiauliai\nRūta,Panevėžys\n",
                WINDOWS_1257,
            ),
        ] {
            let verdict = detect_encoded(text, encoding);
            assert!(
                matches!(verdict, EncodingVerdict::Looks(..)),
                "{text}: {verdict:?}"
            );
        }
    }
}
