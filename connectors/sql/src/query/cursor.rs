//! Values of sort columns, and their order.

use std::cmp::Ordering;

use hermod_sdk::{ColumnKind, ConnectorError, Decimal, ErrorKind};
use serde::{Deserialize, Serialize};

use crate::hex::decode_hex;

/// A value of a sort column, as the database formats it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SqlCursorValue {
    /// A number, in its text format.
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
    pub fn from_text(kind: ColumnKind, value: &[u8]) -> Self {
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
        let sorts_as_text = year.len() == 4
            && text
                .bytes()
                .all(|byte| b"0123456789-:. +TZ".contains(&byte));
        if sorts_as_text {
            Self::Plain(text)
        } else {
            Self::Text(text)
        }
    }

    /// Creates a value from binary data.
    pub fn from_bytes(value: &[u8]) -> Self {
        let digits = value.iter().map(|byte| format!("{byte:02x}"));
        Self::Bytes(digits.collect())
    }

    /// Returns whether the text is valid for this kind of value.
    pub fn is_valid(&self) -> bool {
        match self {
            Self::Number(text) => text.parse::<f64>().is_ok(),
            Self::Bytes(digits) => decode_hex(digits).is_some(),
            Self::Plain(_) | Self::Text(_) => true,
        }
    }

    /// Returns the error for a corrupt value. Using only part of it would select the wrong rows.
    pub fn corrupt_error(&self, name: &str) -> ConnectorError {
        let expected = match self {
            Self::Bytes(_) => "hex-encoded bytes",
            _ => "a number",
        };
        let message = format!(
            "the position is corrupt: the value of `{name}` is `{}`, which is not {expected}",
            self.text()
        );
        ConnectorError::new(ErrorKind::Corrupt, message)
            .with_remedy("reset the position to read all rows again")
    }

    /// Returns the value as text, hex-encoded for bytes.
    pub fn text(&self) -> &str {
        let (Self::Number(text) | Self::Plain(text) | Self::Text(text) | Self::Bytes(text)) = self;
        text
    }

    /// Compares values as the database would, or returns `None` if only the database can.
    pub fn compare(&self, other: &Self) -> Option<Ordering> {
        match (self, other) {
            _ if self == other => Some(Ordering::Equal),
            (Self::Number(value), Self::Number(other)) => {
                Some(Decimal::parse(value)?.compare(&Decimal::parse(other)?))
            }
            (Self::Plain(value), Self::Plain(other)) | (Self::Bytes(value), Self::Bytes(other)) => {
                Some(value.cmp(other))
            }
            _ => None,
        }
    }
}
