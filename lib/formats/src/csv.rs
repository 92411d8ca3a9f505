//! The `csv` format: one message per table row.

use std::sync::Arc;

use hermod_sdk::{ConfigProblems, ConnectorConfig, Message, Payload, TransformError, get_path};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{
    Decoder, DecoderConfig, DecoderOutput, Encoder, EncoderConfig, Format,
    format::set_content_type,
    records::{
        RecordFormat,
        columns::FieldCountMismatch,
        csv::{cell, check_delimiter, push_row},
        detected::{LineEnd, Quote},
        formula,
        options::{self, RecordOptions},
        whole::BufferedRecordReader,
    },
};

pub(crate) const FORMAT: Format = Format::new(
    "csv",
    "CSV and other tables",
    "Rows of a delimited file or spreadsheet, each as a JSON object of strings.",
)
.decodes::<CsvDecoding>()
.encodes::<CsvEncoding>();

/// Configuration for decoding the `csv` format.
///
/// Options that are not set are detected from the text, as in the `file` source.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct CsvDecoding {
    /// The field delimiter: one character (`\t` for a tab), optionally followed by a space.
    /// Detected automatically if not set.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 2))]
    pub delimiter: Option<String>,
    /// The quote character for fields that contain delimiters or line breaks. Detected
    /// automatically if not set.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quote: Option<Quote>,
    /// Whether the text has a header row with column names.
    pub has_header: bool,
    /// The line number of the header row, starting at 1. Earlier lines are skipped. Detected
    /// automatically if not set, allowing for titles and blank lines above the header.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub header_line: Option<u32>,
    /// The column names to use if there is no header row. Defaults to `column_1`, `column_2`, …
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(inner(length(min = 1)))]
    pub columns: Vec<String>,
    /// Whether to decode empty fields as null. A quoted empty string remains an empty string.
    pub null_if_empty: bool,
    /// Whether to strip the leading apostrophe that keeps spreadsheets from evaluating text such as
    /// `=1+1`.
    pub guarded_formulas: bool,
    /// Whether numbers use a decimal comma (`1.234,56`). Detected automatically if not set. Field
    /// values are not changed; the setting affects how conditions compare them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub decimal_comma: Option<bool>,
    /// How to handle a row with more or fewer fields than there are columns.
    pub uneven_rows: UnevenRows,
    /// For workbooks, the name of the sheet to read. Defaults to the first non-empty sheet.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), extend("x-advanced" = true))]
    pub sheet: Option<String>,
    /// For workbooks, whether a number that is shown with leading zeros, such as a postal code, is
    /// read as shown. If not set, it loses them, with a warning.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true))]
    pub keep_leading_zeros: Option<bool>,
    /// The character encoding of the text, as a WHATWG label. Detected automatically if not set.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), example = &"windows-1252", extend("x-advanced" = true))]
    pub encoding: Option<String>,
    /// The line terminator. Detected automatically if not set.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true))]
    pub line_end: Option<LineEnd>,
}

/// How to handle a row with more or fewer fields than there are columns.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum UnevenRows {
    /// Send the row to the dead-letter queue, because its values may be in the wrong columns. Other
    /// rows are unaffected.
    #[default]
    DeadLetter,
    /// Keep the row. Missing trailing fields are omitted, and extra fields are named `column_N`.
    /// The `csv_fields_expected` and `csv_fields_found` metadata record the mismatch.
    Keep,
}

impl Default for CsvDecoding {
    fn default() -> Self {
        Self {
            delimiter: None,
            quote: None,
            has_header: true,
            header_line: None,
            columns: Vec::new(),
            null_if_empty: false,
            guarded_formulas: false,
            decimal_comma: None,
            uneven_rows: UnevenRows::default(),
            sheet: None,
            keep_leading_zeros: None,
            encoding: None,
            line_end: None,
        }
    }
}

impl ConnectorConfig for CsvDecoding {
    fn check(&self, problems: &mut ConfigProblems) {
        if let Some(delimiter) = &self.delimiter {
            options::check_separator(delimiter, problems);
        }
        if !self.columns.is_empty() && self.has_header {
            problems.add("/columns", "only applies with `has_header: false`");
        }
        options::check_columns(&self.columns, problems);
        if self.header_line.is_some() && !self.has_header {
            problems.add("/header_line", "has no effect with `has_header: false`");
        }
        if let Some(name) = &self.encoding {
            options::check_encoding(name, problems);
        }
    }

    fn example() -> Value {
        json!({"delimiter": ";", "null_if_empty": true})
    }
}

impl DecoderConfig for CsvDecoding {
    fn decoder(self) -> Arc<dyn Decoder> {
        Arc::new(self)
    }
}

impl CsvDecoding {
    fn reader_options(&self) -> RecordOptions {
        RecordOptions {
            separator: self.delimiter.as_deref().and_then(options::separator),
            quote: self.quote,
            has_header: self.has_header,
            header_line: self.header_line,
            columns: self.columns.clone(),
            null_if_empty: self.null_if_empty,
            guarded_formulas: self.guarded_formulas,
            decimal_comma: self.decimal_comma,
            encoding: self.encoding.as_deref().and_then(options::encoding),
            line_end: self.line_end,
            ..RecordOptions::unset(RecordFormat::Csv)
        }
    }
}

impl Decoder for CsvDecoding {
    fn decode(&self, message: &Message, out: &mut DecoderOutput) -> Result<(), TransformError> {
        let bytes = message.payload.bytes();
        let rows = BufferedRecordReader::open(&bytes, self.reader_options(), self.sheet.as_deref());
        let mut rows = rows.map_err(|error| TransformError::new(error.brief()))?;
        rows.keep_leading_zeros(self.keep_leading_zeros);
        let mut is_empty = true;
        while let Some(row) = rows.next() {
            is_empty = false;
            let mut decoded = Message {
                payload: row.made.payload.into(),
                ..message.clone()
            };
            set_content_type(&mut decoded, "application/json");
            rows.parser().annotate(&mut decoded.metadata);
            let line = row.line;
            if row.is_open {
                let reason = format!("line {line}: unclosed quote");
                out.push_malformed(decoded, reason)?;
            } else if row.made.is_damaged {
                let reason = format!(
                    "line {line}: a field is not valid UTF-8. Set `encoding` if the text uses another encoding"
                );
                out.push_malformed(decoded, reason)?;
            } else if let Some(FieldCountMismatch { expected, found }) = row.made.mismatch {
                let metadata = &mut decoded.metadata;
                metadata.set("csv_fields_expected", expected.to_string());
                metadata.set("csv_fields_found", found.to_string());
                match self.uneven_rows {
                    UnevenRows::Keep => out.push(decoded)?,
                    UnevenRows::DeadLetter => {
                        let reason = format!(
                            "line {line}: the row has {found} fields, but there are {expected} columns"
                        );
                        out.push_malformed(decoded, reason)?;
                    }
                }
            } else {
                out.push(decoded)?;
            }
        }
        if is_empty && self.has_header && looks_like_single_data_row(&bytes) {
            return Err(TransformError::new(
                "the only line was treated as a header but contains numbers. Set \
                 `has_header: false` if it is a data row",
            ));
        }
        Ok(())
    }
}

/// Returns whether the text is a single line with a numeric field, which is unlikely to be a
/// header.
fn looks_like_single_data_row(text: &[u8]) -> bool {
    let text = String::from_utf8_lossy(text);
    let mut lines = text.lines().filter(|line| !line.trim().is_empty());
    let (Some(line), None) = (lines.next(), lines.next()) else {
        return false;
    };
    let mut fields = line.split([',', ';', '\t', '|']);
    fields.any(|field| {
        field
            .trim_matches(['"', '\'', ' '])
            .parse::<f64>()
            .is_ok_and(f64::is_finite)
    })
}

/// Configuration for encoding the `csv` format. Each message becomes one row, without a line
/// terminator.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct CsvEncoding {
    /// The dotted paths of the fields to write, in column order. A missing field is written as an
    /// empty value.
    #[schemars(length(min = 1), inner(length(min = 1)))]
    pub columns: Vec<String>,
    /// The field delimiter, a single character.
    #[serde(default = "default_delimiter")]
    #[schemars(length(min = 1, max = 1))]
    pub delimiter: String,
    /// Whether to write a header line with the column names before each row.
    #[serde(default)]
    pub header: bool,
    /// Whether to prefix an apostrophe to text that a spreadsheet would evaluate as a formula, such
    /// as `=1+1`.
    #[serde(default = "default_true")]
    pub guard_formulas: bool,
}

fn default_delimiter() -> String {
    ",".to_owned()
}

fn default_true() -> bool {
    true
}

impl ConnectorConfig for CsvEncoding {
    fn check(&self, problems: &mut ConfigProblems) {
        check_delimiter(&self.delimiter, problems);
        options::check_columns(&self.columns, problems);
    }

    fn example() -> Value {
        json!({"columns": ["id", "customer.name", "total"]})
    }
}

impl EncoderConfig for CsvEncoding {
    fn encoder(self) -> Arc<dyn Encoder> {
        Arc::new(self)
    }
}

impl Encoder for CsvEncoding {
    fn encode(&self, mut message: Message) -> Result<Message, TransformError> {
        let value = message.payload.value();
        let value = value.map_err(|error| TransformError::new(error.to_string()))?;
        if !value.is_object() {
            let reason = "payload is not a JSON object, so it cannot be a CSV record";
            return Err(TransformError::new(reason));
        }
        let delimiter = self.delimiter.as_bytes().first().copied().unwrap_or(b',');
        let mut text = Vec::new();
        if self.header {
            let names = self.columns.iter().map(|name| {
                Some(if self.guard_formulas {
                    formula::guard(name)
                } else {
                    name.into()
                })
            });
            push_row(&mut text, names, delimiter);
            text.push(b'\n');
        }
        let paths = self.columns.iter();
        let cells = paths.map(|path| cell(get_path(value, path), self.guard_formulas));
        push_row(&mut text, cells, delimiter);
        message.payload = Payload::from(text);
        set_content_type(&mut message, "text/csv");
        Ok(message)
    }
}
