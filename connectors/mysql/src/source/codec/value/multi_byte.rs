//! The server's own mappings of East Asian character sets. They differ from the standards of the same
//! names in some symbols, and a row must read the same in the binlog as in a snapshot (I12).
#![expect(
    clippy::single_range_in_vec_init,
    reason = "a set of bytes is a list of ranges"
)]

use std::ops::RangeInclusive;

use super::hex;
use crate::{client::MysqlSession, error::MysqlSessionError};

/// Starts a three-byte character in EUC-JP.
const EUC_JP_SHIFT: u8 = 0x8f;

type Bytes = &'static [RangeInclusive<u8>];

const EUC: Bytes = &[0xa1..=0xfe];
const KATAKANA: Bytes = &[0xa1..=0xdf];

/// Returns the well-formed characters beyond ASCII, as the possible values of each of their bytes.
///
/// Source: `strings/ctype-*.cc` in MySQL's source.
fn forms(charset: &str) -> Option<&'static [&'static [Bytes]]> {
    Some(match charset {
        "sjis" | "cp932" => &[
            &[KATAKANA],
            &[&[0x81..=0x9f, 0xe0..=0xfc], &[0x40..=0x7e, 0x80..=0xfc]],
        ],
        "ujis" | "eucjpms" => &[
            &[EUC, EUC],
            &[&[0x8e..=0x8e], KATAKANA],
            &[&[EUC_JP_SHIFT..=EUC_JP_SHIFT], EUC, EUC],
        ],
        "gb2312" => &[&[&[0xa1..=0xf7], EUC]],
        "gbk" => &[&[&[0x81..=0xfe], &[0x40..=0x7e, 0x80..=0xfe]]],
        "big5" => &[&[&[0xa1..=0xf9], &[0x40..=0x7e, 0xa1..=0xfe]]],
        "euckr" => &[&[&[0x81..=0xfe], &[0x41..=0x5a, 0x61..=0x7a, 0x81..=0xfe]]],
        _ => return None,
    })
}

/// Appends every character that starts with `prefix` and continues as `form` says.
fn push_characters(prefix: &mut Vec<u8>, form: &[Bytes], out: &mut Vec<u8>) {
    let Some((next, rest)) = form.split_first() else {
        return out.extend_from_slice(prefix);
    };
    for byte in next.iter().cloned().flatten() {
        prefix.push(byte);
        push_characters(prefix, rest, out);
        prefix.pop();
    }
}

/// The mapping of a character set whose characters have up to three bytes.
#[derive(Debug)]
pub(crate) struct MultiByteMap {
    /// The length of the character that each byte starts.
    lengths: [u8; 256],
    /// UCS-2 code points, by [`index`].
    points: Vec<u16>,
}

/// Returns a character's place in the mapping. Three-byte characters take the places that no
/// two-byte character can have.
fn index(character: &[u8]) -> usize {
    match *character {
        [only] => only.into(),
        [first, second] => u16::from_be_bytes([first, second]).into(),
        [_, second, third] => u16::from_be_bytes([second & 0x7f, third]).into(),
        _ => b'?'.into(),
    }
}

impl MultiByteMap {
    /// Has the server convert every character. Returns `None` for another kind of character set.
    pub(super) async fn load(
        session: &mut MysqlSession,
        charset: &str,
    ) -> Result<Option<Self>, MysqlSessionError> {
        let Some(forms) = forms(charset) else {
            return Ok(None);
        };
        let mut map = Self {
            lengths: [1; 256],
            points: vec![b'?'.into(); 1 << 16],
        };
        let mut all: Vec<u8> = (0..0x80).collect();
        for form in forms {
            push_characters(&mut Vec::new(), form, &mut all);
            for first in form[0].iter().cloned().flatten() {
                map.lengths[usize::from(first)] = form.len() as u8;
            }
        }
        let text = format!("CONVERT(x'{}' USING {charset})", hex(&all));
        let sql = format!("SELECT HEX(CONVERT({text} USING ucs2))");
        let digits = session.row(&sql).await?.map(|row| row.text(0));
        Ok(map.fill(&all, &digits.unwrap_or_default()).map(|()| map))
    }

    /// Records the code point of each of the characters, given as four hex digits.
    fn fill(&mut self, mut characters: &[u8], mut digits: &str) -> Option<()> {
        while let Some(character) = self.next_character(&mut characters) {
            let (point, rest) = digits.split_at_checked(4)?;
            self.points[index(character)] = u16::from_str_radix(point, 16).ok()?;
            digits = rest;
        }
        digits.is_empty().then_some(())
    }

    fn next_character<'a>(&self, text: &mut &'a [u8]) -> Option<&'a [u8]> {
        let length = usize::from(self.lengths[usize::from(*text.first()?)]);
        text.split_off(..length.min(text.len()))
    }

    pub(super) fn decode(&self, mut text: &[u8]) -> String {
        let characters = std::iter::from_fn(|| self.next_character(&mut text));
        let points = characters.map(|character| self.points[index(character)]);
        let chars = points.map(|point| char::from_u32(point.into()).unwrap_or('?'));
        chars.collect()
    }
}
