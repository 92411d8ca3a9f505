//! Parses JSON, recording the line of each value and rejecting duplicate keys.

use serde_json::Value;

use super::{DocumentSyntaxError, LineIndex, child_pointer};

/// Parses JSON text.
pub(super) fn parse(text: &str) -> Result<(Value, LineIndex), DocumentSyntaxError> {
    let value = hermod_sdk::parse_json(text.as_bytes())
        .map_err(|error| DocumentSyntaxError::at(error.line(), format!("invalid JSON: {error}")))?;
    let mut indexer = JsonLineIndexer {
        bytes: text.as_bytes(),
        offset: 0,
        line: 1,
        lines: LineIndex::new(),
    };
    indexer.value("")?;
    Ok((value, indexer.lines))
}

/// Walks text that is known to be valid JSON, with nesting already limited by the parser.
struct JsonLineIndexer<'a> {
    bytes: &'a [u8],
    offset: usize,
    line: usize,
    lines: LineIndex,
}

impl JsonLineIndexer<'_> {
    fn value(&mut self, pointer: &str) -> Result<(), DocumentSyntaxError> {
        self.skip_whitespace();
        self.lines.insert(pointer.to_owned(), self.line);
        match self.peek() {
            b'{' => self.object(pointer),
            b'[' => self.array(pointer),
            b'"' => {
                self.string();
                Ok(())
            }
            _ => {
                while !matches!(self.peek(), b',' | b'}' | b']' | b'\0') && !self.at_whitespace() {
                    self.offset += 1;
                }
                Ok(())
            }
        }
    }

    fn object(&mut self, pointer: &str) -> Result<(), DocumentSyntaxError> {
        self.offset += 1;
        loop {
            self.skip_whitespace();
            match self.peek() {
                b'"' => {
                    let line = self.line;
                    let name = self.string();
                    let child = child_pointer(pointer, &name);
                    if self.lines.contains_key(&child) {
                        let message = format!("duplicate key `{name}`");
                        return Err(DocumentSyntaxError::at_key(line, child, message));
                    }
                    self.skip_whitespace();
                    self.offset += 1; // the colon
                    self.value(&child)?;
                    // A member is best located by its key.
                    self.lines.insert(child, line);
                }
                b',' => self.offset += 1,
                _ => {
                    self.offset += 1;
                    return Ok(());
                }
            }
        }
    }

    fn array(&mut self, pointer: &str) -> Result<(), DocumentSyntaxError> {
        self.offset += 1;
        let mut index = 0;
        loop {
            self.skip_whitespace();
            match self.peek() {
                b',' => self.offset += 1,
                b']' | b'\0' => {
                    self.offset += 1;
                    return Ok(());
                }
                _ => {
                    self.value(&format!("{pointer}/{index}"))?;
                    index += 1;
                }
            }
        }
    }

    fn string(&mut self) -> String {
        let start = self.offset;
        self.offset = hermod_sdk::internal::json_string_end(self.bytes, start);
        let quoted = self.bytes.get(start..self.offset).unwrap_or_default();
        serde_json::from_slice(quoted).unwrap_or_default()
    }

    fn skip_whitespace(&mut self) {
        while self.at_whitespace() {
            self.line += usize::from(self.peek() == b'\n');
            self.offset += 1;
        }
    }

    fn at_whitespace(&self) -> bool {
        matches!(self.peek(), b' ' | b'\t' | b'\n' | b'\r')
    }

    /// Returns the current byte, or 0 past the end. Valid JSON has no zero bytes outside strings.
    fn peek(&self) -> u8 {
        self.bytes.get(self.offset).copied().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_line_of_each_value() {
        let text = "{\n \"a\": [1,\n  {\"b/c\": \"x\\\"\\n\"}],\n \"d\": 1E400,\n\n \"e\":{}\n}";
        let (value, lines) = parse(text).unwrap();
        assert_eq!(value["d"].to_string(), "1e+400");
        let expected = [
            ("", 1),
            ("/a", 2),
            ("/a/0", 2),
            ("/a/1", 3),
            ("/a/1/b~1c", 3),
            ("/d", 4),
            ("/e", 6),
        ];
        assert_eq!(
            lines,
            expected
                .map(|(pointer, line)| (pointer.to_owned(), line))
                .into()
        );
    }

    #[test]
    fn rejects_duplicate_key() {
        let error = parse("{\"a\": {\"x\": 1,\n\"x\": 2}}").unwrap_err();
        assert_eq!((error.line, error.pointer.as_str()), (Some(2), "/a/x"));
    }

    #[test]
    fn syntax_error_reports_line() {
        assert_eq!(parse("{\n\"a\" 1\n}").unwrap_err().line, Some(2));
        assert!(parse("").is_err());
    }
}
