//! User-specified read options. Anything left unset is detected from the start of the input.

use encoding_rs::{Encoding, UTF_16BE, UTF_16LE};
use hermod_sdk::ConfigProblems;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    csv,
    detected::{JsonLayout, LineEnd, Quote},
    encoding::is_readable,
};
#[doc(hidden)]
pub use crate::compat::records_told::*;

/// Options for reading records from text.
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is an independent boolean setting"
)]
#[derive(Clone, Debug)]
pub struct RecordOptions {
    /// The record format.
    pub format: RecordFormat,
    /// CSV: the field delimiter, and whether a space follows it.
    pub separator: Option<(char, bool)>,
    /// CSV: the quote character.
    pub quote: Option<Quote>,
    /// CSV: whether the input has a header row.
    pub has_header: bool,
    /// CSV: the 1-based line number of the header.
    pub header_line: Option<u32>,
    /// CSV: the column names to use if there is no header.
    pub columns: Vec<String>,
    /// CSV: whether an empty field is null.
    pub null_if_empty: bool,
    /// CSV: whether formula escape prefixes are stripped.
    pub guarded_formulas: bool,
    /// CSV: whether numbers use a decimal comma.
    pub decimal_comma: Option<bool>,
    /// JSON: the layout of the values.
    pub json_layout: Option<JsonLayout>,
    /// The character encoding.
    pub encoding: Option<&'static Encoding>,
    /// The line terminator.
    pub line_end: Option<LineEnd>,
    /// Whether detection is disabled and blank rows are kept as records.
    pub is_all: bool,
    /// The format names used in the caller's configuration.
    pub names: FormatNames,
}

/// Format names for error messages that suggest a different format.
#[derive(Clone, Copy, Debug)]
pub struct FormatNames {
    /// Name of the JSON format.
    pub json: &'static str,
    /// Name of the raw line format.
    pub raw: &'static str,
}

impl RecordOptions {
    /// Creates options that set only the record format, using the format names of
    /// [`FORMATS`](crate::FORMATS).
    pub fn unset(format: RecordFormat) -> Self {
        Self {
            format,
            separator: None,
            quote: None,
            has_header: true,
            header_line: None,
            columns: Vec::new(),
            null_if_empty: false,
            guarded_formulas: false,
            decimal_comma: None,
            json_layout: None,
            encoding: None,
            line_end: None,
            is_all: false,
            names: FormatNames {
                json: "json_lines",
                raw: "text",
            },
        }
    }

    /// Returns the configured encoding, if any, for an input that starts with `bytes`.
    pub fn encoding_of(&self, bytes: &[u8]) -> Option<&'static Encoding> {
        // Plain `utf-16` leaves the byte order to the byte order mark.
        let is_reversed = self.encoding == Some(UTF_16LE) && bytes.starts_with(b"\xfe\xff");
        if is_reversed {
            Some(UTF_16BE)
        } else {
            self.encoding
        }
    }
}

/// The escape sequence for a tab, for places where a literal tab cannot be typed.
const TAB_ESCAPE: &str = "\\t";

/// Parses a delimiter validated by [`check_separator`]. Also returns whether a space follows it.
pub fn separator(text: &str) -> Option<(char, bool)> {
    if text == TAB_ESCAPE {
        return Some(('\t', false));
    }
    let mut chars = text.chars();
    Some((chars.next()?, chars.next().is_some()))
}

/// Reports a problem if the `delimiter` setting is invalid.
pub fn check_separator(text: &str, problems: &mut ConfigProblems) {
    let spaced = text.strip_suffix(' ');
    let delimiter = spaced.filter(|delimiter| !delimiter.is_empty());
    if text != TAB_ESCAPE {
        csv::check_delimiter(delimiter.unwrap_or(text), problems);
    }
}

/// Reports a problem for each duplicate name in the `columns` setting.
pub fn check_columns(names: &[String], problems: &mut ConfigProblems) {
    for (index, name) in names.iter().enumerate() {
        if names[..index].contains(name) {
            problems.add(
                format!("/columns/{index}"),
                format!("duplicate column `{name}`"),
            );
        }
    }
}

/// Looks up an encoding validated by [`check_encoding`].
pub fn encoding(name: &str) -> Option<&'static Encoding> {
    Encoding::for_label(name.as_bytes())
}

/// Reports a problem if the `encoding` setting is not a supported encoding.
pub fn check_encoding(name: &str, problems: &mut ConfigProblems) {
    if !encoding(name).is_some_and(is_readable) {
        let message = format!(
            "unsupported encoding `{name}`. Use `utf-8`, `utf-16le`, `utf-16be`, `windows-1250` \
             to `windows-1258`, an ISO 8859 encoding such as `iso-8859-2`, `shift_jis`, \
             `euc-jp`, `euc-kr`, `gbk`, `gb18030` or `big5`"
        );
        problems.add("/encoding", message);
    }
}

/// The format of the records in a file. A leading byte order mark is ignored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum RecordFormat {
    /// JSON values: one per line, spanning multiple lines, or in an array. Lines that are not valid
    /// JSON are delivered unchanged, and blank lines are skipped.
    #[default]
    Ndjson,
    /// CSV records or workbook rows. The payload is a JSON object of strings. A field that is not
    /// valid UTF-8 is emitted as `NAME_base64`.
    Csv,
    /// Raw lines without their line break (LF or CRLF). Blank lines are also records.
    Raw,
}
