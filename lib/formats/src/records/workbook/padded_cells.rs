//! The numbers that a sheet shows with leading zeros, such as postal codes.
//!
//! A sheet's text has them without their zeros, and each row gets them back as it is read. Positions
//! and message IDs count the bytes of that text, so they must not depend on an option.

use std::{borrow::Cow, collections::BTreeSet, ops::Range, path::Path};

use crate::records::{csv::push_text, reading::RecordParser};

/// The cells whose number format pads with zeros, in the order of the sheet's text.
#[derive(Default)]
pub struct PaddedCells {
    cells: Vec<PaddedCell>,
    /// The columns that a warning has named.
    reported: BTreeSet<usize>,
}

struct PaddedCell {
    /// Where the sheet's text has the plain number.
    bytes: Range<usize>,
    column: usize,
    shown: Box<str>,
    /// False for a number that is long enough to need none.
    has_zeros: bool,
}

impl PaddedCells {
    /// Adds the cell whose plain number starts at this offset of the sheet's text.
    pub(super) fn push(&mut self, offset: usize, column: usize, plain: &str, shown: String) {
        self.cells.push(PaddedCell {
            bytes: offset..offset + plain.len(),
            column,
            has_zeros: has_added_zeros(&shown, plain),
            shown: shown.into(),
        });
    }

    /// Returns the row at `offset` with its numbers as they are shown, in each column whose name
    /// `keeps_zeros`. If that is undecided, the zeros are lost, and a warning names the column (I12).
    pub fn restore<'a>(
        &mut self,
        row: &'a [u8],
        offset: usize,
        parser: &RecordParser,
        keeps_zeros: impl Fn(&str) -> Option<bool>,
        file: Option<&Path>,
    ) -> Cow<'a, [u8]> {
        // Until the columns are known, the row is the header.
        let Some(columns) = &parser.columns else {
            return row.into();
        };
        let first = self.cells.partition_point(|cell| cell.bytes.start < offset);
        let cells = self.cells[first..]
            .iter()
            .take_while(|cell| cell.bytes.end <= offset + row.len());

        let mut restored = Vec::new();
        let mut copied = 0;
        for cell in cells {
            let name = columns.names().nth(cell.column).map_or_else(
                || Cow::Owned(format!("column_{}", cell.column + 1)),
                Cow::Borrowed,
            );
            match keeps_zeros(&name) {
                Some(true) => {
                    restored.extend_from_slice(&row[copied..cell.bytes.start - offset]);
                    push_text(&mut restored, cell.shown.as_bytes(), b',');
                    copied = cell.bytes.end - offset;
                }
                None if cell.has_zeros && self.reported.insert(cell.column) => tracing::warn!(
                    file = file.map(|path| tracing::field::display(path.display())),
                    "column `{name}` loses the leading zeros that the workbook shows. Set \
                     `keep_leading_zeros` to `true` to keep them, or to `false` to read numbers"
                ),
                _ => {}
            }
        }

        if copied == 0 {
            return row.into();
        }
        restored.extend_from_slice(&row[copied..]);
        restored.into()
    }
}

/// Returns whether a number is shown with more leading zeros than it has.
pub(super) fn has_added_zeros(shown: &str, plain: &str) -> bool {
    let zeros = |text: &str| {
        let digits = text.bytes().filter(u8::is_ascii_digit);
        digits.take_while(|digit| *digit == b'0').count()
    };
    let number = shown.trim_start_matches(|symbol: char| !symbol.is_ascii_digit());

    zeros(shown) > zeros(plain) && !number.starts_with("0.") && !number.starts_with("0,")
}
