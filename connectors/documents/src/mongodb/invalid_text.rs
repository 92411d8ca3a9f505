//! Repairs BSON documents whose strings or field names are not valid UTF-8, which MongoDB stores
//! without validation.
//!
//! Source: the BSON specification, version 1.1.

use bson::{RawDocument, RawDocumentBuf};
use hermod_connectors_kit::unreadable::escaped;

/// MongoDB allows at most 200 levels of nesting, including in change events.
const DEPTH_MAX: usize = 210;

/// A copy of a document in which invalid bytes are escaped as `\xNN`.
pub(crate) struct RepairedDocument {
    pub(crate) document: RawDocumentBuf,
    /// The first defect found, with the path of its field.
    pub(crate) defect: String,
}

/// Repairs a document. Returns `None` if its defect is anything other than invalid UTF-8.
pub(crate) fn repair(document: &RawDocument) -> Option<RepairedDocument> {
    let mut copier = BsonCopier::default();
    copier.copy_document(&mut document.as_bytes())?;
    Some(RepairedDocument {
        defect: copier.defect?,
        document: RawDocumentBuf::from_bytes(copier.out).ok()?,
    })
}

#[derive(Default)]
struct BsonCopier {
    out: Vec<u8>,
    path: Vec<String>,
    defect: Option<String>,
}

impl BsonCopier {
    fn copy_document(&mut self, input: &mut &[u8]) -> Option<()> {
        if self.path.len() > DEPTH_MAX {
            return None;
        }
        let size = read_length(input)?.checked_sub(4)?;
        let mut elements = input.split_off(..size)?;
        let start = self.begin_length();
        loop {
            let kind = *elements.split_off_first()?;
            self.out.push(kind);
            if kind == 0 {
                return self.end_length(start, 0);
            }
            let name = read_c_string(&mut elements)?;
            self.path.push(escaped(name));
            self.write_text(name, "name");
            self.copy_value(kind, &mut elements)?;
            self.path.pop();
        }
    }

    fn copy_value(&mut self, kind: u8, input: &mut &[u8]) -> Option<()> {
        let verbatim = match kind {
            // Undefined, null, min key, max key.
            0x06 | 0x0a | 0x7f | 0xff => 0,
            0x08 => 1,
            0x10 => 4,
            // Double, date, timestamp, 64-bit integer.
            0x01 | 0x09 | 0x11 | 0x12 => 8,
            0x07 => 12,
            0x13 => 16,
            // Binary: length, subtype, bytes.
            0x05 => read_length(&mut &**input)? + 5,
            // String, code, symbol.
            0x02 | 0x0d | 0x0e => return self.copy_string(input),
            0x03 | 0x04 => return self.copy_document(input),
            // Regular expression: pattern and options.
            0x0b => {
                self.write_text(read_c_string(input)?, "value");
                self.write_text(read_c_string(input)?, "value");
                0
            }
            // DBPointer: namespace and ObjectId.
            0x0c => {
                self.copy_string(input)?;
                12
            }
            // Code with scope.
            0x0f => {
                read_length(input)?;
                let start = self.begin_length();
                self.copy_string(input)?;
                self.copy_document(input)?;
                return self.end_length(start, 0);
            }
            _ => return None,
        };
        self.out.extend_from_slice(input.split_off(..verbatim)?);
        Some(())
    }

    fn copy_string(&mut self, input: &mut &[u8]) -> Option<()> {
        let size = read_length(input)?;
        let (_, text) = input.split_off(..size)?.split_last()?;
        let start = self.begin_length();
        self.write_text(text, "value");
        self.end_length(start, 4)
    }

    /// Writes a string and its NUL terminator.
    fn write_text(&mut self, bytes: &[u8], part: &str) {
        if self.defect.is_none() && str::from_utf8(bytes).is_err() {
            let path = self.path.join(".");
            self.defect = Some(format!(
                "the {part} of the field `{path}` is not valid UTF-8"
            ));
        }
        self.out.extend_from_slice(escaped(bytes).as_bytes());
        self.out.push(0);
    }

    fn begin_length(&mut self) -> usize {
        self.out.extend_from_slice(&[0; 4]);
        self.out.len() - 4
    }

    /// Fills in the length prefix at `start`. A string's length excludes the four bytes of the
    /// prefix.
    fn end_length(&mut self, start: usize, uncounted: usize) -> Option<()> {
        let size = i32::try_from(self.out.len() - start - uncounted).ok()?;
        self.out[start..start + 4].copy_from_slice(&size.to_le_bytes());
        Some(())
    }
}

fn read_length(input: &mut &[u8]) -> Option<usize> {
    let bytes = input.split_off(..4)?.try_into().ok()?;
    usize::try_from(i32::from_le_bytes(bytes)).ok()
}

fn read_c_string<'a>(input: &mut &'a [u8]) -> Option<&'a [u8]> {
    let end = memchr::memchr(0, input)?;
    input.split_off(..=end)?.get(..end)
}

#[cfg(test)]
mod tests {
    use bson::{Binary, Bson, JavaScriptCodeWithScope, doc, oid::ObjectId, spec::BinarySubtype};

    use super::*;

    #[test]
    fn repair_preserves_values_of_every_type() {
        let document_with = |text: &str| {
            let document = doc! {
                "id": ObjectId::from_bytes([1; 12]), "n": 1, "l": 2_i64, "f": 0.5, "b": true, "null": Bson::Null, "min": Bson::MinKey,
                "bytes": Binary { subtype: BinarySubtype::Generic, bytes: vec![0xff, 0] },
                "decimal": "1.50".parse::<bson::Decimal128>().unwrap(),
                "list": [1, {"deep": text}],
                "code": JavaScriptCodeWithScope { code: text.into(), scope: doc! {text: 1} },
                "regex": bson::Regex { pattern: text.try_into().unwrap(), options: "i".try_into().unwrap() },
            };
            RawDocumentBuf::try_from(document).unwrap()
        };
        assert!(repair(&document_with("Ren~")).is_none());
        let bytes = document_with("Ren~").into_bytes().into_iter();
        let bytes: Vec<u8> = bytes
            .map(|byte| if byte == b'~' { 0xe9 } else { byte })
            .collect();
        let repaired = repair(RawDocument::from_bytes(&bytes).unwrap()).unwrap();
        assert_eq!(repaired.document, document_with(r"Ren\xe9"));
        assert_eq!(
            repaired.defect,
            "the value of the field `list.1.deep` is not valid UTF-8"
        );
    }
}
