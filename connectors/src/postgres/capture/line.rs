//! Rows of a COPY as the stream would bring them, so that one writer makes messages of both.

use super::pgoutput::{Datum, Tuple};

/// Room that is kept for the next row.
const KEPT_BYTES: usize = 1 << 20;

/// Values of a row, put together from a line of COPY.
#[derive(Debug, Default)]
pub(super) struct Line {
    bytes: Vec<u8>,
    count: u16,
}

impl Line {
    /// Reads a line, without its line end.
    ///
    /// Source: PostgreSQL manual, COPY, "Text Format".
    pub(super) fn read(&mut self, line: &[u8]) {
        self.bytes.clear();
        // One large row takes its room with it.
        self.bytes.shrink_to(KEPT_BYTES);
        self.count = 0;
        let mut rest = line.strip_suffix(b"\n").unwrap_or(line);
        loop {
            let end = memchr::memchr(b'\t', rest).unwrap_or(rest.len());
            let (field, after) = rest.split_at(end);
            self.push(field);
            match after.split_first() {
                Some((_, next)) => rest = next,
                None => return,
            }
        }
    }

    /// Makes a row of `count` columns from values that were looked up. Those that are missing count as unchanged.
    pub(super) fn of_values(count: usize, values: &[(usize, Option<String>)]) -> Self {
        let mut line = Self::default();
        for column in 0..count {
            line.count += 1;
            match values.iter().find(|(at, _)| *at == column) {
                Some((_, Some(text))) => {
                    line.bytes.push(b't');
                    line.bytes.extend((text.len() as u32).to_be_bytes());
                    line.bytes.extend(text.as_bytes());
                }
                Some((_, None)) => line.bytes.push(b'n'),
                None => line.bytes.push(b'u'),
            }
        }
        line
    }

    fn push(&mut self, field: &[u8]) {
        self.count += 1;
        if field == b"\\N" {
            self.bytes.push(b'n');
            return;
        }
        self.bytes.push(b't');
        let head = self.bytes.len();
        self.bytes.extend_from_slice(&[0; 4]);
        let mut rest = field;
        while let Some(at) = memchr::memchr(b'\\', rest) {
            self.bytes.extend_from_slice(&rest[..at]);
            // The server writes no other escapes.
            self.bytes.push(match rest.get(at + 1) {
                Some(b'b') => 8,
                Some(b'f') => 12,
                Some(b'n') => b'\n',
                Some(b'r') => b'\r',
                Some(b't') => b'\t',
                Some(b'v') => 11,
                Some(other) => *other,
                None => b'\\',
            });
            rest = rest.get(at + 2..).unwrap_or_default();
        }
        self.bytes.extend_from_slice(rest);
        // A value of the server has less than 1 GiB.
        let length = (self.bytes.len() - head - 4) as u32;
        self.bytes[head..head + 4].copy_from_slice(&length.to_be_bytes());
    }

    /// Leaves columns out, as the stream does it with large values that stayed as they were.
    pub(super) fn without(&self, is_out: impl Fn(usize) -> bool) -> Self {
        let mut bytes = Vec::with_capacity(self.bytes.len());
        for (at, datum) in self.tuple().data().enumerate() {
            match datum {
                _ if is_out(at) => bytes.push(b'u'),
                Datum::Text(text) => {
                    bytes.push(b't');
                    bytes.extend_from_slice(&(text.len() as u32).to_be_bytes());
                    bytes.extend_from_slice(text);
                }
                Datum::Null => bytes.push(b'n'),
                Datum::Unchanged => bytes.push(b'u'),
            }
        }
        Self {
            bytes,
            count: self.count,
        }
    }

    pub(super) fn tuple(&self) -> Tuple<'_> {
        Tuple::of(self.count, &self.bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_nulls_and_empty_text_are_told_apart() {
        let mut line = Line::default();
        line.read(b"1\t\\N\t\ta\\tb\\\\N\\n\n");
        let data: Vec<_> = line.tuple().data().collect();
        assert_eq!(
            data,
            [
                Datum::Text(b"1"),
                Datum::Null,
                Datum::Text(b""),
                Datum::Text(b"a\tb\\N\n")
            ]
        );
    }
}
