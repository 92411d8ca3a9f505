//! Source position for `sql_query`.

use std::cmp::Ordering;

use hermod_sdk::{ColumnKind, ConnectorError, ErrorKind, TypedPosition};
use serde::{Deserialize, Serialize};

use crate::sql::offset_table::decode_hex;

/// The position of a `sql_query` source: the sort column values of the last row read.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SqlQueryPosition {
    /// Number of completed passes, when every poll reads all rows.
    pub(super) pass: u64,
    /// Names of the sort columns.
    pub(super) by: Vec<String>,
    /// Their values in the last row read. Empty at the start.
    pub(super) after: Vec<SqlCursorValue>,
    /// Whether the database has reported its open transactions so far.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) sees: bool,
}

impl SqlQueryPosition {
    /// Returns the position at the start of the next pass.
    pub(super) fn next_pass(&self) -> Self {
        Self {
            pass: self.pass + 1,
            ..Self::default()
        }
    }

    /// Returns the position after a row of this pass.
    pub(super) fn after_row(&self, by: &[String], after: Vec<SqlCursorValue>) -> Self {
        Self {
            pass: self.pass,
            by: by.to_vec(),
            after,
            sees: self.sees,
        }
    }

    /// Fails if a stored value is corrupt, or if the sort order has changed so that different rows
    /// would follow the position.
    pub(super) fn check(&self, by: &[String]) -> Result<(), ConnectorError> {
        if self.after.is_empty() || self.by == by {
            let mut damaged = self.by.iter().zip(&self.after);
            let damaged = damaged.find(|(_, value)| !value.is_valid());
            return damaged.map_or(Ok(()), |(name, value)| Err(value.corrupt_error(name)));
        }
        let message = format!(
            "the sort order changed from `{}` to `{}`",
            self.by.join("`, `"),
            by.join("`, `")
        );
        Err(ConnectorError::new(ErrorKind::Corrupt, message).with_mend(
            "restore `incremental_column` and `key`, or reset the position to read all rows again",
        ))
    }
}

/// A value of a sort column, as the database formats it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum SqlCursorValue {
    Number(String),
    /// Text that sorts by character in every database, such as a timestamp or a UUID.
    Plain(String),
    /// Text whose order depends on the database's collation.
    Text(String),
    /// Bytes, hex-encoded.
    Bytes(String),
}

impl SqlCursorValue {
    /// Creates a value from the database's text format.
    pub(crate) fn from_text(kind: ColumnKind, value: &[u8]) -> Self {
        let text = || String::from_utf8_lossy(value).into_owned();
        match kind {
            ColumnKind::Integer | ColumnKind::Unsigned | ColumnKind::Decimal => {
                Self::Number(text())
            }
            ColumnKind::Date | ColumnKind::DateTime | ColumnKind::Instant => {
                Self::from_timestamp(text())
            }
            _ => Self::Text(text()),
        }
    }

    /// Creates a value from a timestamp. `infinity` and years without exactly four digits do not
    /// sort by character.
    pub(crate) fn from_timestamp(text: String) -> Self {
        let year = text.split('-').next().unwrap_or_default();
        let is_usual = year.len() == 4
            && text
                .bytes()
                .all(|sign| b"0123456789-:. +TZ".contains(&sign));
        if is_usual {
            Self::Plain(text)
        } else {
            Self::Text(text)
        }
    }

    pub(crate) fn from_bytes(value: &[u8]) -> Self {
        let digits = value.iter().map(|byte| format!("{byte:02x}"));
        Self::Bytes(digits.collect())
    }

    /// Returns whether the text is valid for this kind of value.
    fn is_valid(&self) -> bool {
        match self {
            Self::Number(text) => text.parse::<f64>().is_ok(),
            Self::Bytes(digits) => decode_hex(digits).is_some(),
            Self::Plain(_) | Self::Text(_) => true,
        }
    }

    /// Returns the error for a corrupt value. Using only part of it would select the wrong rows.
    pub(crate) fn corrupt_error(&self, name: &str) -> ConnectorError {
        let expected = match self {
            Self::Bytes(_) => "hex-encoded bytes",
            _ => "a number",
        };
        let message = format!(
            "the position is corrupt: the value of `{name}` is `{}`, which is not {expected}",
            self.text()
        );
        ConnectorError::new(ErrorKind::Corrupt, message)
            .with_mend("reset the position to read all rows again")
    }

    /// Returns the value as text, hex-encoded for bytes.
    pub(crate) fn text(&self) -> &str {
        let (Self::Number(text) | Self::Plain(text) | Self::Text(text) | Self::Bytes(text)) = self;
        text
    }

    /// Compares values as the database would, or returns `None` if only the database can.
    pub(super) fn compare(&self, other: &Self) -> Option<Ordering> {
        match (self, other) {
            _ if self == other => Some(Ordering::Equal),
            (Self::Number(one), Self::Number(other)) => compare_numbers(one, other),
            (Self::Plain(one), Self::Plain(other)) | (Self::Bytes(one), Self::Bytes(other)) => {
                Some(one.cmp(other))
            }
            _ => None,
        }
    }
}

/// Compares two numbers of any length digit by digit.
fn compare_numbers(one: &str, other: &str) -> Option<Ordering> {
    let parts = |text: &'_ str| -> Option<(bool, String, String)> {
        let (is_negative, text) = match text.strip_prefix('-') {
            Some(rest) => (true, rest),
            None => (false, text),
        };
        let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
        let is_number = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
        let whole = whole.trim_start_matches('0').to_owned();
        let fraction = fraction.trim_end_matches('0').to_owned();
        (is_number(&whole) && is_number(&fraction)).then(|| {
            let is_zero = whole.is_empty() && fraction.is_empty();
            (is_negative && !is_zero, whole, fraction)
        })
    };
    let ((minus, whole, fraction), (other_minus, other_whole, other_fraction)) =
        (parts(one)?, parts(other)?);
    let magnitude = (whole.len().cmp(&other_whole.len()))
        .then_with(|| whole.cmp(&other_whole))
        .then_with(|| fraction.cmp(&other_fraction));
    Some(match (minus, other_minus) {
        (false, false) => magnitude,
        (true, true) => magnitude.reverse(),
        (true, false) => Ordering::Less,
        (false, true) => Ordering::Greater,
    })
}

impl TypedPosition for SqlQueryPosition {
    const VERSION: u16 = 1;

    /// Values that only the database can compare count as not covered, so such a row may be written
    /// twice but is never skipped.
    fn covers(&self, other: &Self) -> bool {
        if self.pass != other.pass {
            return self.pass > other.pass;
        }
        if self.after.is_empty() || other.after.is_empty() {
            return other.after.is_empty();
        }
        for (own, other) in self.after.iter().zip(&other.after) {
            match own.compare(other) {
                Some(Ordering::Equal) => {}
                order => return order == Some(Ordering::Greater),
            }
        }
        self.after.len() == other.after.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(after: &[SqlCursorValue]) -> SqlQueryPosition {
        SqlQueryPosition::default().after_row(&[], after.to_vec())
    }

    #[test]
    fn positions_compare_like_the_database_or_not_at_all() {
        let number = |text: &str| SqlCursorValue::Number(text.to_owned());
        let ascending = [
            "-20",
            "-3.5",
            "-3.25",
            "0",
            "0.07",
            "9",
            "10",
            "9007199254740993",
            "18446744073709551615",
        ];
        for (index, one) in ascending.iter().enumerate() {
            for (other_index, other) in ascending.iter().enumerate() {
                let covers = at(&[number(one)]).covers(&at(&[number(other)]));
                assert_eq!(covers, index >= other_index, "{one} {other}");
            }
        }
        let moment = |text: &str| SqlCursorValue::from_text(ColumnKind::Instant, text.as_bytes());
        let (early, late) = (
            moment("2026-12-20 10:00:00+00"),
            moment("2026-12-20 10:00:00.5+00"),
        );
        assert!(at(&[late.clone(), number("1")]).covers(&at(&[early.clone(), number("2")])));
        assert!(!at(&[early.clone(), number("1")]).covers(&at(&[early, number("2")])));
        assert!(!at(&[moment("infinity")]).covers(&at(&[late])));
        let text = |text: &str| SqlCursorValue::Text(text.to_owned());
        assert!(!at(&[text("b")]).covers(&at(&[text("a")])));
        assert!(at(&[text("b")]).covers(&at(&[text("b")])));
    }

    #[test]
    fn later_pass_covers_earlier_pass_and_any_row_covers_the_start() {
        let row = at(&[SqlCursorValue::Number("7".to_owned())]);
        let next = row.next_pass();
        assert!(next.covers(&row) && !row.covers(&next));
        assert!(row.covers(&at(&[])) && !at(&[]).covers(&row));
    }
}
