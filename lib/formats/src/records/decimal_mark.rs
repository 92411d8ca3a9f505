//! Recognizes the decimal separator of a table, also where its first rows do not show it.

use super::{
    csv::{CsvDialect, CsvFields},
    sample::SAMPLE_BYTES,
    table::SAMPLE_ROWS,
};

/// What the rows of a table have shown so far.
#[derive(Clone, Copy, Default)]
pub(crate) struct DecimalMarkEvidence {
    rows: usize,
    bytes: u64,
    has_comma: bool,
    /// Whether a number has a decimal point, which rules out a decimal comma.
    pub(crate) has_point: bool,
    /// Whether a number such as `1.000` has been seen.
    pub(crate) has_ambiguous: bool,
}

impl DecimalMarkEvidence {
    pub(super) fn observe(&mut self, row: &[u8], dialect: CsvDialect) {
        self.rows += 1;
        self.bytes += row.len() as u64;
        if self.has_point || !may_have_decimals(row, dialect) {
            return;
        }

        for field in CsvFields::of(row, dialect) {
            match decimal_mark(str::from_utf8(&field.text).unwrap_or_default().trim()) {
                Some(DecimalSeparatorKind::Comma) => self.has_comma = true,
                Some(DecimalSeparatorKind::Point) => self.has_point = true,
                Some(DecimalSeparatorKind::CommaOrThousands) => {
                    self.has_comma |= dialect.separator == b';';
                    self.has_ambiguous = true;
                }
                Some(DecimalSeparatorKind::PointOrThousands) => self.has_ambiguous = true,
                None => {}
            }
        }
    }

    /// Returns whether the table has decimal commas. This waits until the sampled rows have passed,
    /// because detection may have found both separators in them.
    pub(super) fn shows_comma(&self) -> bool {
        let is_past_sample = self.rows >= SAMPLE_ROWS || self.bytes >= SAMPLE_BYTES;
        is_past_sample && self.has_comma && !self.has_point
    }
}

/// Rules out most rows without splitting them into fields.
fn may_have_decimals(row: &[u8], dialect: CsvDialect) -> bool {
    let fields_may_have_commas =
        dialect.separator != b',' || dialect.quote.is_some_and(|quote| row.contains(&quote));
    let other_mark = if fields_may_have_commas { b',' } else { b'.' };
    memchr::memchr2_iter(b'.', other_mark, row)
        .any(|offset| row.get(offset + 1).is_some_and(u8::is_ascii_digit))
}

/// The decimal separator of a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DecimalSeparatorKind {
    Comma,
    Point,
    CommaOrThousands,
    PointOrThousands,
}

pub(super) fn decimal_mark(cell: &str) -> Option<DecimalSeparatorKind> {
    let number = cell.strip_prefix(['-', '+']).unwrap_or(cell);
    let offset = number.rfind([',', '.'])?;
    let (integer, fraction) = (&number[..offset], &number[offset + 1..]);
    let is_comma = number[offset..].starts_with(',');
    let group_separator = if is_comma { '.' } else { ',' };
    let is_integer_char = |ch: char| {
        ch.is_ascii_digit()
            || ch == group_separator
            || matches!(ch, ' ' | '\'' | '\u{a0}' | '\u{202f}')
    };
    let is_number = integer.starts_with(|ch: char| ch.is_ascii_digit())
        && integer.chars().all(is_integer_char)
        && !fraction.is_empty()
        && fraction.bytes().all(|byte| byte.is_ascii_digit());
    let is_ambiguous = fraction.len() == 3 && integer.len() < 4 && integer != "0";
    match (is_number, is_comma, is_ambiguous) {
        (false, _, _) => None,
        (true, false, true) => Some(DecimalSeparatorKind::PointOrThousands),
        (true, true, true) => Some(DecimalSeparatorKind::CommaOrThousands),
        (true, true, false) => Some(DecimalSeparatorKind::Comma),
        (true, false, false) => Some(DecimalSeparatorKind::Point),
    }
}
