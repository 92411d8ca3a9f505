//! Detects the format of an input from its first bytes.

use encoding_rs::{Encoding, UTF_8};
use serde::de::IgnoredAny;
use serde_json::error::Category;

use super::{
    RecordFormat, backslash,
    csv::CsvDialect,
    detected::{Compression, DetectedFormat, JsonLayout, LineEnd, Quote},
    encoding::{self, EncodingVerdict},
    fence, json,
    options::RecordOptions,
    record::UTF8_BOM,
    table,
    workbook::WorkbookSheet,
};
#[doc(hidden)]
pub use crate::compat::records_sample::*;

/// Number of bytes examined for format detection.
pub const SAMPLE_BYTES: u64 = 64 * 1024;

/// An error for input that is ambiguous or unreadable, with the setting that resolves it, if any.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordFormatError {
    key: Option<&'static str>,
    line: Option<u32>,
    excerpt: Option<String>,
    message: String,
}

impl RecordFormatError {
    /// Creates an error that setting `key` resolves.
    pub fn new(key: &'static str, line: u32, message: impl Into<String>) -> Self {
        Self {
            key: Some(key),
            ..Self::other(Some(line), message)
        }
    }

    /// Creates an error that no setting resolves, or whose message already names the setting.
    pub fn other(line: Option<u32>, message: impl Into<String>) -> Self {
        Self {
            key: None,
            line,
            excerpt: None,
            message: message.into(),
        }
    }

    /// Attaches an excerpt of the offending input.
    #[must_use]
    pub fn about(self, excerpt: String) -> Self {
        Self {
            excerpt: Some(excerpt),
            ..self
        }
    }

    /// Formats the error with the input's name and the excerpt.
    pub fn of(&self, name: &str) -> String {
        let line = self
            .line
            .map_or_else(String::new, |line| format!(", line {line}"));
        let excerpt = self
            .excerpt
            .as_ref()
            .map_or_else(String::new, |excerpt| format!("`{excerpt}`: "));
        format!("{name}{line}: {excerpt}{}{}", self.message, self.hint())
    }

    /// Formats the error without the input's name or any of its content.
    pub fn brief(&self) -> String {
        let line = self
            .line
            .map_or_else(String::new, |line| format!("line {line}: "));
        format!("{line}{}{}", self.message, self.hint())
    }

    fn hint(&self) -> String {
        self.key
            .map_or_else(String::new, |key| format!(". Set `{key}`"))
    }
}

/// The first bytes of an input, decompressed.
pub struct InputSample {
    /// The bytes.
    pub bytes: Vec<u8>,
    /// The input's compression or container format.
    pub compression: Compression,
    /// The sheet that the bytes came from, without its text.
    pub sheet: Option<WorkbookSheet>,
    /// Whether the input ends here or no more of it will be examined.
    pub is_all: bool,
}

/// Returns the number of the first invalid line if the input should be JSON Lines.
pub fn first_invalid_json_line(
    sample: &InputSample,
    detected: &DetectedFormat,
    options: &RecordOptions,
) -> Option<u32> {
    let is_json = options.format == RecordFormat::Ndjson && sample.sheet.is_none();
    if !is_json || detected.layout != JsonLayout::Lines {
        return None;
    }
    let text = encoding::to_utf8(&sample.bytes, detected.encoding.unwrap_or(UTF_8));
    let text = text.strip_prefix(UTF8_BOM).unwrap_or(&text);
    let (above, text) = fence::open(text).unwrap_or((0, text));
    Some(above + json::first_invalid_line(text, detected.line_end.byte())?)
}

/// Detects a file's compression from its magic bytes.
pub fn compression(bytes: &[u8]) -> Compression {
    match bytes {
        [0x1f, 0x8b, 8, ..] => Compression::Gzip,
        // The second pattern is a skippable frame, which parallel compressors write first.
        [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => Compression::Zstd,
        [b'B', b'Z', b'h', b'1'..=b'9', ..] if is_bzip2(bytes) => Compression::Bzip2,
        [0xfd, b'7', b'z', b'X', b'Z', 0, ..] => Compression::Xz,
        [b'O', b'b', b'j', 1, ..] => Compression::Avro,
        // A zip archive or the legacy Microsoft Office container.
        [b'P', b'K', 3, 4, ..] | [0xd0, 0xcf, 0x11, 0xe0, ..] => Compression::Workbook,
        _ => Compression::None,
    }
}

/// Returns whether the magic bytes, which could also be plain text, are followed by a block header
/// or an end-of-stream marker.
fn is_bzip2(bytes: &[u8]) -> bool {
    const BLOCK: &[u8] = b"1AY&SY";
    const END: &[u8] = b"\x17\x72\x45\x38\x50\x90";
    bytes[4..].starts_with(BLOCK) || bytes[4..].starts_with(END)
}

/// Detects the format of an input. Returns `None` if more input is needed.
///
/// # Errors
/// Fails if the format is ambiguous. The error names the setting that resolves it.
pub fn detect_format(
    sample: &InputSample,
    options: &RecordOptions,
) -> Result<Option<DetectedFormat>, RecordFormatError> {
    if sample.compression.is_typed() {
        return Ok(Some(DetectedFormat {
            compression: sample.compression,
            ..DetectedFormat::default()
        }));
    }

    let is_workbook = sample.compression == Compression::Workbook;
    let encoding = if is_workbook {
        UTF_8
    } else {
        match encoding(sample, options)? {
            Some(encoding) => encoding,
            None => return Ok(None),
        }
    };
    let text = encoding::to_utf8(&sample.bytes, encoding);
    let text = text.strip_prefix(UTF8_BOM).unwrap_or(&text);
    let (fence_lines, text) = fence::open(text)
        .filter(|_| options.format != RecordFormat::Raw && options.header_line.is_none())
        .unwrap_or((0, text));
    let is_closed_array =
        || options.format == RecordFormat::Ndjson && json::is_array_of_objects(text);
    let Some(line_end) = options
        .line_end
        .or_else(|| detect_line_end(text, sample.is_all, options))
        .or_else(|| is_closed_array().then_some(LineEnd::Lf))
    else {
        return Ok(None);
    };
    let mut detected = DetectedFormat {
        compression: sample.compression,
        encoding: (encoding != UTF_8).then_some(encoding),
        line_end,
        above: fence_lines,
        ..DetectedFormat::default()
    };
    let end_byte = line_end.byte();
    match options.format {
        _ if is_workbook => {}
        RecordFormat::Csv => table::check(text, options)?,
        RecordFormat::Raw => return Ok(Some(detected)),
        RecordFormat::Ndjson => {
            let layout = match options.json_layout {
                Some(layout) => Some(layout),
                None => json::layout(text, end_byte, sample.is_all)?,
            };
            detected.layout = layout.unwrap_or_default();
            return Ok(layout.map(|_| detected));
        }
    }
    let mut table = detect_table(text, end_byte, sample, options)?;
    if let Some(layout) = table.filter(|_| !is_workbook)
        && let Some(standard) = unescape(text, layout, end_byte, sample, options)
    {
        table =
            detect_table(&standard, end_byte, sample, options)?.map(|layout| table::CsvLayout {
                quote: Quote::Backslash,
                ..layout
            });
    }
    Ok(table.map(|table| DetectedFormat {
        separator: (table.separator != b',').then_some(char::from(table.separator)),
        spaced: table.spaced,
        quote: table.quote,
        decimal_comma: table.decimal_comma,
        above: fence_lines + table.above,
        unnamed: table.unnamed,
        ..detected
    }))
}

/// Returns the sampled text without its backslash escapes, if it has them.
fn unescape(
    text: &[u8],
    layout: table::CsvLayout,
    line_end: u8,
    sample: &InputSample,
    options: &RecordOptions,
) -> Option<Vec<u8>> {
    if layout.quote.byte() != Some(b'"') || !backslash::has_escapes(text) {
        return None;
    }

    let dialect = CsvDialect {
        spaced: layout.spaced,
        line_end,
        ..layout.separator.into()
    };
    let mut evidence = backslash::EscapeEvidence::new(dialect);
    evidence.add(text);

    let is_complete = sample.is_all && (sample.bytes.len() as u64) < SAMPLE_BYTES;
    options
        .quote
        .map_or(evidence.proves_escapes(is_complete), |quote| {
            quote == Quote::Backslash
        })
        .then(|| backslash::to_standard(text, dialect))
}

/// Detects the layout of a table. A full sample may end inside a row, so its last row counts only
/// if the others are too few.
fn detect_table(
    text: &[u8],
    end_byte: u8,
    sample: &InputSample,
    options: &RecordOptions,
) -> Result<Option<table::CsvLayout>, RecordFormatError> {
    if sample.bytes.len() as u64 >= SAMPLE_BYTES
        && let Some(layout) = table::detect(text, end_byte, false, options)?
    {
        return Ok(Some(layout));
    }
    table::detect(text, end_byte, sample.is_all, options)
}

/// Detects the encoding. Returns `None` if more input is needed.
///
/// # Errors
/// Fails if the encoding is ambiguous or the input is not text.
pub fn encoding(
    sample: &InputSample,
    options: &RecordOptions,
) -> Result<Option<&'static Encoding>, RecordFormatError> {
    let bytes = &sample.bytes;
    if options.format != RecordFormat::Raw && is_encrypted(bytes) {
        return Err(RecordFormatError::other(
            None,
            "the input is encrypted; decrypt it first",
        ));
    }
    if let Some(encoding) = options.encoding_of(bytes) {
        return Ok(Some(encoding));
    }
    let ambiguous = |offset: usize, message: String| {
        let count_before = |byte| memchr::memchr_iter(byte, &bytes[..offset]).count() as u32;
        // Count CRLF as one line break.
        let line = count_before(b'\n').max(count_before(b'\r')) + 1;
        Err(RecordFormatError::new("encoding", line, message).about(word_at(bytes, offset)))
    };
    match encoding::detect(bytes) {
        // Raw lines are not necessarily text, so their bytes pass through unchanged.
        EncodingVerdict::Is(detected)
            if options.format == RecordFormat::Raw && detected.is_single_byte() =>
        {
            Ok(Some(UTF_8))
        }
        EncodingVerdict::Looks(..) | EncodingVerdict::Mixed(_) | EncodingVerdict::Binary
            if options.format == RecordFormat::Raw =>
        {
            Ok(Some(UTF_8))
        }
        EncodingVerdict::Is(detected) => Ok(Some(detected)),
        EncodingVerdict::Looks(guess, offset) => {
            let name = guess.name().to_lowercase();
            ambiguous(offset, format!("invalid UTF-8, possibly `{name}`"))
        }
        EncodingVerdict::Mixed(offset) => {
            ambiguous(offset, "invalid UTF-8 mixed with valid UTF-8".to_owned())
        }
        EncodingVerdict::Binary => {
            let message = format!(
                "the input is binary data, not text. Set `format: {}` to read it unchanged",
                options.names.raw
            );
            Err(RecordFormatError::other(None, message))
        }
        EncodingVerdict::Other(name) => {
            let message = format!("the input is {name}, which is not supported");
            Err(RecordFormatError::other(None, message))
        }
    }
}

/// Recognizes the output of common encryption tools, and Parquet's modular encryption, in which a
/// page header starts with its length.
fn is_encrypted(bytes: &[u8]) -> bool {
    const SIGNATURES: [&[u8]; 4] = [
        b"-----BEGIN PGP MESSAGE-----",
        b"-----BEGIN AGE ENCRYPTED FILE-----",
        b"age-encryption.org/",
        b"Salted__",
    ];

    matches!(bytes, [b'P', b'A', b'R', b'E' | b'1', length, _, 0, 0, ..] if *length != 0x15)
        || SIGNATURES.iter().any(|start| bytes.starts_with(start))
}

/// Returns the word around offset `offset` for an error message, with non-ASCII bytes escaped.
fn word_at(bytes: &[u8], offset: usize) -> String {
    let is_word_byte = |byte: &&u8| byte.is_ascii_alphanumeric() || !byte.is_ascii();
    let before = bytes[..offset]
        .iter()
        .rev()
        .take(20)
        .take_while(is_word_byte)
        .count();
    let after = bytes[offset..]
        .iter()
        .take(20)
        .take_while(is_word_byte)
        .count();
    bytes[offset - before..offset + after]
        .escape_ascii()
        .to_string()
}

/// Detects the line terminator: CR if there is no LF and at least one CR before the last byte.
fn detect_line_end(text: &[u8], is_all: bool, options: &RecordOptions) -> Option<LineEnd> {
    if text.contains(&b'\n') {
        return Some(LineEnd::Lf);
    }
    let first_cr = text.iter().position(|&byte| byte == b'\r');
    let has_more = first_cr.is_some_and(|offset| offset + 1 < text.len());
    // Progress bars overwrite a line with CR many times before ending it.
    let trusts_cr = is_all || options.format != RecordFormat::Raw;
    if has_more && trusts_cr {
        return Some(LineEnd::Cr);
    }
    (is_all).then_some(LineEnd::Lf)
}

impl DetectedFormat {
    /// Returns the line of a table's header, starting at 1.
    pub fn header_line(&self, options: &RecordOptions, sample: &InputSample) -> Option<u64> {
        let is_table = options.format == RecordFormat::Csv || sample.sheet.is_some();
        (is_table && options.has_header).then(|| u64::from(self.above) + 1)
    }

    /// Describes each detected property, with the setting that overrides it.
    pub fn findings(&self, options: &RecordOptions, sample: &InputSample) -> Vec<String> {
        let mut findings = Vec::new();
        let mut describe =
            |description: &str, key: &str| findings.push(format!("{description} (`{key}`)"));
        match (self.compression, &sample.sheet) {
            (Compression::None, _) => {}
            (Compression::Avro, _) => return vec!["an Avro container file".to_owned()],
            (Compression::Parquet, _) => return vec!["a Parquet file".to_owned()],
            (Compression::Gzip, _) => describe("gzip", "compression"),
            (Compression::Zstd, _) => describe("zstd", "compression"),
            (Compression::Bzip2, _) => describe("bzip2", "compression"),
            (Compression::Xz, _) => describe("xz", "compression"),
            (Compression::Workbook, Some(WorkbookSheet { name, sheets, .. })) => {
                describe(&format!("workbook, sheet `{name}` of {sheets}"), "sheet");
            }
            (Compression::Workbook, None) => describe("workbook", "compression"),
        }
        if sample.sheet.is_none() {
            describe(self.encoding.unwrap_or(UTF_8).name(), "encoding");
        }
        if self.line_end == LineEnd::Cr {
            describe("CR line endings", "line_end");
        }
        if options.format == RecordFormat::Csv || sample.sheet.is_some() {
            self.describe_table(options, sample.sheet.is_some(), describe);
        } else if options.format == RecordFormat::Ndjson {
            match self.layout {
                JsonLayout::Lines if !self.starts_as_json(sample) => {
                    describe(
                        "not JSON, so each line is passed through as a message",
                        "format",
                    );
                }
                JsonLayout::Lines => describe("one value per line", "json_layout"),
                JsonLayout::Values => describe("multiline values", "json_layout"),
                JsonLayout::Array => describe("an array of values", "json_layout"),
            }
        }
        findings
    }

    fn describe_table(
        &self,
        options: &RecordOptions,
        is_workbook: bool,
        mut describe: impl FnMut(&str, &str),
    ) {
        if !is_workbook {
            let separator = match self.separator {
                None => "commas",
                Some(';') => "semicolons",
                Some('\t') => "tabs",
                Some('|') => "`|`",
                Some(_) => "a custom delimiter",
            };
            let spaces = if self.spaced { " and spaces" } else { "" };
            describe(
                &format!("fields separated by {separator}{spaces}"),
                "delimiter",
            );
        }
        if self.quote == Quote::Backslash {
            describe("backslashes before quotes", "quote");
        }
        if self.decimal_comma == Some(true) {
            describe("numbers with a decimal comma", "decimal_comma");
        }
        if options.has_header {
            let line = self.above + 1;
            describe(&format!("header on line {line}"), "header_line");
        }
    }

    /// Returns whether the first non-blank line is valid JSON, ignoring truncation.
    pub fn starts_as_json(&self, sample: &InputSample) -> bool {
        let text = encoding::to_utf8(&sample.bytes, self.encoding.unwrap_or(UTF_8));
        let text = text
            .strip_prefix(UTF8_BOM)
            .unwrap_or(&text)
            .trim_ascii_start();
        let first = fence::strip(text)
            .split(|&byte| byte == self.line_end.byte())
            .next();
        let parsed = serde_json::from_slice::<IgnoredAny>(first.unwrap_or_default());
        parsed.map_or_else(|error| error.classify() == Category::Eof, |_| true)
    }
}
