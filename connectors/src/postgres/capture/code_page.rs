//! Text of databases in a Windows code page, converted here and not by the server.
//!
//! Such a database stores any byte, but the server converts only those that the code page assigns: one other byte in one row
//! would end the snapshot or the stream at the same place for ever (I13). Here they become the control characters of the same
//! number, as in Windows and MySQL, so the conversion can be reversed.

use std::borrow::Cow;

use encoding_rs::{Encoding, WINDOWS_1250, WINDOWS_1251, WINDOWS_1252, WINDOWS_1254, WINDOWS_1258};

/// A code page in which every byte stands for a character of its own.
#[derive(Clone, Copy, Debug)]
pub(super) struct CodePage(&'static Encoding);

impl CodePage {
    /// Returns the code page of a server encoding, if its text is converted here.
    pub(super) fn of(encoding: &str) -> Option<Self> {
        Some(Self(match encoding {
            "WIN1250" => WINDOWS_1250,
            "WIN1251" => WINDOWS_1251,
            "WIN1252" => WINDOWS_1252,
            "WIN1254" => WINDOWS_1254,
            "WIN1258" => WINDOWS_1258,
            _ => return None,
        }))
    }

    pub(super) fn decode(self, text: &[u8]) -> Cow<'_, str> {
        self.0.decode_without_bom_handling(text).0
    }

    pub(super) fn encode(self, text: &str) -> Cow<'_, [u8]> {
        self.0.encode(text).0
    }

    /// Returns a `pgoutput` message with its names and values in UTF-8; nothing if it is cut off.
    ///
    /// Source: PostgreSQL manual, "Logical Replication Message Formats".
    pub(super) fn decode_change(self, change: &[u8]) -> Option<Vec<u8>> {
        let mut copy = Transcoder {
            page: self,
            from: change,
            out: Vec::with_capacity(change.len()),
        };
        match copy.bytes()? {
            [b'I' | b'U' | b'D'] => {
                copy.bytes::<4>()?;
                while !copy.from.is_empty() {
                    copy.tuple()?;
                }
            }
            [b'R'] => {
                copy.bytes::<4>()?;
                copy.name()?;
                copy.name()?;
                let [_, high, low] = copy.bytes()?;
                for _ in 0..u16::from_be_bytes([high, low]) {
                    copy.bytes::<1>()?;
                    copy.name()?;
                    copy.bytes::<8>()?;
                }
            }
            [b'M'] => {
                copy.bytes::<9>()?;
                copy.name()?;
            }
            _ => {}
        }
        copy.out.extend_from_slice(copy.from);
        Some(copy.out)
    }
}

/// Copies a message field by field.
struct Transcoder<'a> {
    page: CodePage,
    from: &'a [u8],
    out: Vec<u8>,
}

impl Transcoder<'_> {
    fn bytes<const N: usize>(&mut self) -> Option<[u8; N]> {
        let (bytes, rest) = self.from.split_first_chunk::<N>()?;
        self.out.extend_from_slice(bytes);
        self.from = rest;
        Some(*bytes)
    }

    /// Text that ends with a zero.
    fn name(&mut self) -> Option<()> {
        let (name, rest) = self.from.split_at(memchr::memchr(0, self.from)? + 1);
        self.out
            .extend_from_slice(self.page.decode(name).as_bytes());
        self.from = rest;
        Some(())
    }

    fn tuple(&mut self) -> Option<()> {
        let [_, high, low] = self.bytes()?;
        for _ in 0..u16::from_be_bytes([high, low]) {
            if self.bytes()? != [b't'] {
                continue;
            }
            let (length, rest) = self.from.split_first_chunk::<4>()?;
            let (text, rest) = rest.split_at_checked(u32::from_be_bytes(*length) as usize)?;
            let text = self.page.decode(text);
            self.out
                .extend(u32::try_from(text.len()).ok()?.to_be_bytes());
            self.out.extend_from_slice(text.as_bytes());
            self.from = rest;
        }
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_byte_of_each_code_page_survives_the_round_trip() {
        let all: Vec<u8> = (0..=255).collect();
        for encoding in ["WIN1250", "WIN1251", "WIN1252", "WIN1254", "WIN1258"] {
            let page = CodePage::of(encoding).unwrap();
            assert_eq!(page.encode(&page.decode(&all)), all, "{encoding}");
        }
    }
}
