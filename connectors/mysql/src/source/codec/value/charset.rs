//! Character set conversion. The binlog holds text in the column's own character set.
//!
//! Mappings other than Unicode's are queried from the server, so that values decode
//! exactly as they do there. A few differ from the standard of the same name: MySQL's `latin1` is
//! cp1252.

use std::{collections::HashMap, sync::Arc};

use encoding_rs::{Encoding, GB18030, UTF_16BE, UTF_16LE};

use super::{escape, hex, multi_byte::MultiByteMap, write_json_string};
use crate::{
    client::{MysqlSession, MysqlTextRow, quote_literal as quoted_sql},
    error::MysqlSessionError,
};

/// The text encoding of a column.
#[derive(Clone, Debug)]
pub(crate) enum MysqlCharset {
    Utf8,
    /// Binary data, not text.
    Binary,
    /// One byte per character.
    SingleByte(Arc<SingleByteMap>),
    MultiByte(Arc<MultiByteMap>),
    Other(&'static Encoding),
    Utf32,
}

impl MysqlCharset {
    /// Writes text as a JSON string.
    #[inline]
    pub(crate) fn write(&self, out: &mut Vec<u8>, text: &[u8]) {
        match self {
            Self::Utf8 | Self::Binary => write_json_string(out, text),
            Self::SingleByte(chars) if chars.is_ascii_compatible && text.is_ascii() => {
                write_json_string(out, text);
            }
            Self::SingleByte(chars) => chars.write(out, text),
            Self::MultiByte(chars) => write_json_string(out, chars.decode(text).as_bytes()),
            Self::Other(encoding) => {
                let (text, _) = encoding.decode_without_bom_handling(text);
                write_json_string(out, text.as_bytes());
            }
            Self::Utf32 => {
                let (chars, _) = text.as_chunks::<4>();
                let chars = chars
                    .iter()
                    .map(|ch| char::from_u32(u32::from_be_bytes(*ch)));
                let text: String = chars.map(|ch| ch.unwrap_or('\u{fffd}')).collect();
                write_json_string(out, text.as_bytes());
            }
        }
    }
}

/// Byte-to-character mapping of a single-byte character set.
#[derive(Debug)]
pub(crate) struct SingleByteMap {
    /// UTF-8 encoding of each byte's character, padded with zeros.
    chars: [[u8; 4]; 256],
    /// Whether the lower half is ASCII. A few character sets map it differently.
    is_ascii_compatible: bool,
}

impl SingleByteMap {
    fn new(chars: &[[u8; 4]; 256]) -> Self {
        let mut ascii = (0..=0x7f_u8).zip(chars);
        Self {
            is_ascii_compatible: ascii.all(|(byte, ch)| *ch == [byte, 0, 0, 0]),
            chars: *chars,
        }
    }

    fn write(&self, out: &mut Vec<u8>, text: &[u8]) {
        out.push(b'"');
        for byte in text {
            let ch = &self.chars[usize::from(*byte)];
            let last = ch.iter().rposition(|byte| *byte != 0);
            escape(out, &ch[..=last.unwrap_or(0)]);
        }
        out.push(b'"');
    }
}

/// The character set of a collation.
#[derive(Clone, Debug)]
pub(crate) struct MysqlCharsetInfo {
    pub(crate) name: Arc<str>,
    /// Maximum number of bytes per character.
    pub(crate) max_char_bytes: u32,
    pub(crate) charset: MysqlCharset,
    /// Whether the collation distinguishes upper from lower case.
    pub(crate) is_case_sensitive: bool,
}

/// Returns whether a collation of text, given by name, distinguishes upper from lower case.
pub(crate) fn is_case_sensitive(collation: &str) -> bool {
    !matches!(collation, "" | "binary") && !collation.ends_with("_ci")
}

/// Character sets by collation ID.
#[derive(Clone, Debug, Default)]
pub(crate) struct MysqlCharsets {
    by_collation: Arc<HashMap<u64, MysqlCharsetInfo>>,
    /// Whether the binlog lists a character set for geometry columns, as MariaDB does.
    pub(crate) geometry_has_charset: bool,
}

impl MysqlCharsets {
    pub(crate) fn get(&self, collation: u64) -> Option<&MysqlCharsetInfo> {
        self.by_collation.get(&collation)
    }

    /// Looks up a character set by name.
    pub(crate) fn by_name(&self, name: &str) -> Option<&MysqlCharsetInfo> {
        self.by_collation.values().find(|info| &*info.name == name)
    }

    #[cfg(test)]
    pub(crate) fn from_collations(
        collations: impl IntoIterator<Item = (u64, MysqlCharsetInfo)>,
    ) -> Self {
        Self {
            by_collation: Arc::new(collations.into_iter().collect()),
            geometry_has_charset: false,
        }
    }

    /// Queries the server for its character sets and collations.
    pub(crate) async fn load(session: &mut MysqlSession) -> Result<Self, MysqlSessionError> {
        let charsets = session
            .rows("SELECT CHARACTER_SET_NAME, MAXLEN FROM information_schema.CHARACTER_SETS")
            .await?;
        let charsets: Vec<(String, u64)> = charsets
            .iter()
            .map(|row| (row.text(0), row.number(1).unwrap_or(1)))
            .collect();
        let single_byte = charsets
            .iter()
            .filter(|(name, width)| *width == 1 && name != "binary");
        let single_byte: Vec<&String> = single_byte.map(|(name, _)| name).collect();
        let all_bytes = hex(&(0..=255).collect::<Vec<u8>>());
        let chars = single_byte
            .iter()
            .map(|name| format!("HEX(CONVERT(CONVERT(x'{all_bytes}' USING {name}) USING utf32))"));
        let chars = session
            .row(&format!("SELECT {}", chars.collect::<Vec<_>>().join(", ")))
            .await?;
        let mut by_name = HashMap::new();
        for (name, width) in &charsets {
            let charset = match single_byte
                .iter()
                .position(|single_byte| *single_byte == name)
            {
                Some(index) => chars
                    .as_ref()
                    .and_then(|chars| parse_single_byte_map(&chars.text(index))),
                None => match MultiByteMap::load(session, name).await? {
                    Some(chars) => Some(MysqlCharset::MultiByte(Arc::new(chars))),
                    None => unicode_charset(name),
                },
            };
            if let Some(charset) = charset {
                let (name, width) = (Arc::from(&**name), *width as u32);
                let info = MysqlCharsetInfo {
                    name,
                    max_char_bytes: width,
                    charset,
                    is_case_sensitive: false,
                };
                by_name.insert(info.name.to_string(), info);
            }
        }
        let mut collations = HashMap::new();
        for row in Self::collations(session).await? {
            if let (Some(collation_id), Some(info)) = (row.number(0), by_name.get(&row.text(1))) {
                let collation = MysqlCharsetInfo {
                    is_case_sensitive: is_case_sensitive(&row.text(2)),
                    ..info.clone()
                };
                collations.insert(collation_id, collation);
            }
        }
        Ok(Self {
            by_collation: Arc::new(collations),
            geometry_has_charset: session.is_mariadb(),
        })
    }

    /// Returns the ID, character set and name of each collation.
    async fn collations(
        session: &mut MysqlSession,
    ) -> Result<Vec<MysqlTextRow>, MysqlSessionError> {
        // In MariaDB 10.10 and later, a collation can apply to several character sets and has a
        // separate ID for each.
        let has_shared_collations = session.is_mariadb()
            && !session
                .rows(&format!(
                    "SELECT 1 FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = 'information_schema' \
                     AND TABLE_NAME = {} AND COLUMN_NAME = 'ID'",
                    quoted_sql("COLLATION_CHARACTER_SET_APPLICABILITY")
                ))
                .await?
                .is_empty();
        let table = if has_shared_collations {
            "COLLATION_CHARACTER_SET_APPLICABILITY"
        } else {
            "COLLATIONS"
        };
        let sql = format!(
            "SELECT ID, CHARACTER_SET_NAME, COLLATION_NAME FROM information_schema.{table}"
        );
        session.rows(&sql).await
    }
}

/// Parses the mapping of all 256 bytes, given as eight hex digits per code point.
fn parse_single_byte_map(digits: &str) -> Option<MysqlCharset> {
    let mut chars = [[0; 4]; 256];
    let (points, rest) = digits.as_bytes().as_chunks::<8>();
    if points.len() != chars.len() || !rest.is_empty() {
        return None;
    }
    for (ch, point) in chars.iter_mut().zip(points) {
        let point = u32::from_str_radix(std::str::from_utf8(point).ok()?, 16).ok()?;
        char::from_u32(point)?.encode_utf8(ch);
    }
    Some(MysqlCharset::SingleByte(Arc::new(SingleByteMap::new(
        &chars,
    ))))
}

/// Returns the decoder for binary data or an encoding of all of Unicode.
fn unicode_charset(name: &str) -> Option<MysqlCharset> {
    Some(match name {
        "utf8" | "utf8mb3" | "utf8mb4" => MysqlCharset::Utf8,
        "binary" => MysqlCharset::Binary,
        "gb18030" => MysqlCharset::Other(GB18030),
        "utf16" | "ucs2" => MysqlCharset::Other(UTF_16BE),
        "utf16le" => MysqlCharset::Other(UTF_16LE),
        "utf32" => MysqlCharset::Utf32,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ascii_is_unchanged_unless_charset_remaps_it() {
        let decode = |remapped: Option<(u8, char)>, text: &[u8]| {
            let mut digits = String::new();
            for byte in 0..=0xff_u8 {
                let ch = remapped.filter(|(remapped_byte, _)| *remapped_byte == byte);
                let ch = ch.map_or(char::from(byte), |(_, ch)| ch);
                digits.push_str(&format!("{:08X}", u32::from(ch)));
            }
            let mut out = Vec::new();
            parse_single_byte_map(&digits)
                .unwrap()
                .write(&mut out, text);
            String::from_utf8(out).unwrap()
        };
        assert_eq!(decode(None, b"a[\"\0"), r#""a[\"\u0000""#);
        assert_eq!(decode(None, b"a\xe4["), r#""aä[""#);
        // `swe7` remaps this byte.
        assert_eq!(decode(Some((b'[', 'Ä')), b"a["), r#""aÄ""#);
    }
}
