//! One value in its column's type, and how JSON and COPY text spell it.

use hermod_formats::internal::block::NULL_FIELD;
use hermod_sdk::{Column, ColumnKind};

use super::{
    number::{DecimalMark, ParsedNumber},
    timestamp::{DateOrder, ParsedTimestamp},
};

/// How the values of one column are written in the file.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Notation {
    /// Whether values are untyped cells. In JSON, a string is never a number or a boolean.
    pub(super) is_cell: bool,
    /// Whether the user has set the column's type.
    pub(super) is_assigned: bool,
    /// Whether a blank cell is read as an empty string.
    pub(super) is_never_blank: bool,
    pub(super) mark: Option<DecimalMark>,
    pub(super) order: Option<DateOrder>,
}

/// A value of any type but text. The constructors fail if it does not have its column's type.
pub(super) enum TypedCell<'a> {
    Null,
    Boolean(bool),
    Number(ParsedNumber<'a>),
    Timestamp(ParsedTimestamp<'a>),
}

impl<'a> TypedCell<'a> {
    pub(super) fn parse(text: &'a str, column: &Column, notation: Notation) -> Option<Self> {
        match column.kind {
            _ if text.is_empty() => Some(Self::Null),
            ColumnKind::Boolean if notation.is_assigned => {
                parse_assigned_boolean(text).map(Self::Boolean)
            }
            ColumnKind::Boolean => parse_boolean(text).map(Self::Boolean),
            ColumnKind::Integer | ColumnKind::Decimal | ColumnKind::Float => {
                // If the column has shown no decimal mark, a later `1,000` is ambiguous.
                if notation.mark.is_none() && text.contains(['.', ',']) {
                    return None;
                }
                let mark = notation.mark.unwrap_or(DecimalMark::Point);
                Self::number(ParsedNumber::from_cell(text, mark)?, column)
            }
            _ => Self::timestamp(text, column, notation),
        }
    }

    pub(super) fn number(number: ParsedNumber<'a>, column: &Column) -> Option<Self> {
        let range = number.range;
        let fits = match column.kind {
            ColumnKind::Integer => !range.exceeds_integer,
            ColumnKind::Float => !range.exceeds_float,
            ColumnKind::Decimal => {
                let scale = column.scale? as u32;
                range.scale <= scale && range.integer_digits + scale <= column.size?
            }
            _ => false,
        };
        fits.then_some(Self::Number(number))
    }

    pub(super) fn timestamp(text: &'a str, column: &Column, notation: Notation) -> Option<Self> {
        ParsedTimestamp::parse(text, notation.order)?
            .into_kind(column.kind)
            .map(Self::Timestamp)
    }

    pub(super) fn push_json(&self, out: &mut String) {
        match self {
            Self::Null => out.push_str("null"),
            Self::Boolean(is_true) => out.push_str(if *is_true { "true" } else { "false" }),
            Self::Number(number) => number.push_json(out),
            Self::Timestamp(timestamp) => {
                out.push('"');
                timestamp.push_iso(out);
                out.push('"');
            }
        }
    }

    pub(super) fn push_copy_text(&self, out: &mut String) {
        match self {
            Self::Null => out.push_str(NULL_FIELD),
            Self::Boolean(is_true) => out.push(if *is_true { 't' } else { 'f' }),
            Self::Number(number) => number.push_json(out),
            Self::Timestamp(timestamp) => timestamp.push_iso(out),
        }
    }
}

pub(super) fn parse_boolean(text: &str) -> Option<bool> {
    let is_true = text.eq_ignore_ascii_case("true");
    (is_true || text.eq_ignore_ascii_case("false")).then_some(is_true)
}

/// Also accepts the spellings that do not by themselves show that a column is boolean.
fn parse_assigned_boolean(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "t" | "yes" | "y" | "1" => Some(true),
        "false" | "f" | "no" | "n" | "0" => Some(false),
        _ => None,
    }
}
