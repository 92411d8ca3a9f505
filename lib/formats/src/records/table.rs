//! Detects the dialect and header row of a CSV file.

use std::collections::HashSet;

use super::csv::{self, CsvDialect, without_line_break};
use super::{
    decimal_mark::{DecimalSeparatorKind, decimal_mark},
    detected::Quote,
    options::RecordOptions,
    record::{QuoteLookahead, RecordSplitter, TextRecordKind, line_end},
    sample::RecordFormatError,
};
#[doc(hidden)]
pub use crate::compat::records_table::*;

/// Delimiters that are detected automatically. The first is the default for single-column files.
const SEPARATORS: [u8; 4] = *b",;\t|";
/// Characters that are rare as delimiters but common in text, so they must be configured
/// explicitly.
const RARE_SEPARATORS: [u8; 6] = *b"~^#:!\x01";
/// Number of rows to examine.
pub(super) const SAMPLE_ROWS: usize = 200;
/// Maximum number of rows before the header.
const PREAMBLE_ROWS_MAX: usize = 20;
/// Prefixes of metadata rows: comments, `PowerShell` type lines and the first row of a DATEV
/// export, which has many fields.
const METADATA_PREFIXES: [&str; 5] = ["# ", "##", "#TYPE ", "EXTF", "DTVF"];

/// The detected layout of a CSV file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CsvLayout {
    /// The field delimiter.
    pub separator: u8,
    /// Whether a space follows each delimiter.
    pub spaced: bool,
    /// The character that encloses fields containing delimiters or line breaks.
    pub quote: Quote,
    /// Whether numbers use a decimal comma. `None` if the sample does not show it.
    pub decimal_comma: Option<bool>,
    /// Number of lines before the header, or before the first row if there is no header.
    pub above: u32,
    /// Whether the last columns are unnamed.
    pub unnamed: bool,
}

/// Rejects input that is clearly not CSV.
pub fn check(text: &[u8], options: &RecordOptions) -> Result<(), RecordFormatError> {
    if options.separator.is_some() {
        return Ok(());
    }
    let text = text.trim_ascii_start();
    let starts_with = |tag: &str| {
        let first = text.get(..tag.len());
        first.is_some_and(|first| first.eq_ignore_ascii_case(tag.as_bytes()))
    };
    // Some programs export HTML or XML with a workbook's file extension, because spreadsheets can
    // open it.
    if ["<!doctype", "<html", "<table", "<?xml", "<workbook"]
        .into_iter()
        .any(starts_with)
    {
        let message = "the input is HTML or XML, not CSV. Save it as CSV or as a workbook";
        return Err(RecordFormatError::other(None, message));
    }
    if options.has_header && (starts_with("{\"") || starts_with("[{")) {
        let message = format!(
            "the input looks like JSON. Set `format: {}`, or set `delimiter` if it is CSV",
            options.names.json
        );
        return Err(RecordFormatError::other(None, message));
    }
    let lines = text.split(|byte| b"\r\n".contains(byte));
    let lines: Vec<&[u8]> = lines
        .filter(|line| !line.is_empty())
        .take(PREAMBLE_ROWS_MAX)
        .collect();
    let is_rule = |line: &[u8]| {
        let dashes = memchr::memchr_iter(b'-', line).count();
        dashes > 4 && line.iter().all(|byte| b"-+| ".contains(byte))
    };
    let is_framed = |line: &[u8]| line.first() == Some(&b'|') && line.last() == Some(&b'|');
    if lines.iter().any(|line| is_rule(line))
        && lines.iter().any(|line| is_framed(line) && !is_rule(line))
    {
        let message = "the input is a formatted text table with border lines. Export it as CSV, or set `delimiter`";
        return Err(RecordFormatError::other(None, message));
    }
    Ok(())
}

/// Detects the layout of a CSV file from `text`, its first bytes. Returns `None` if more input is
/// needed.
pub fn detect(
    text: &[u8],
    end_byte: u8,
    at_eof: bool,
    options: &RecordOptions,
) -> Result<Option<CsvLayout>, RecordFormatError> {
    let first_line_len = line_end(text, end_byte).or(at_eof.then_some(text.len()));
    let Some(first_line_len) = first_line_len else {
        return Ok(None);
    };
    let declared = declared_separator(&text[..first_line_len]);
    let (text, skipped_lines) = match declared {
        Some(_) => (&text[first_line_len..], 1),
        None => (text, 0),
    };
    let quote = options.quote.unwrap_or_else(|| detect_quote(text));
    let configured = options.separator.map(|(ch, spaced)| (ch as u8, spaced));
    let fixed = configured.or(declared.map(|separator| (separator, false)));
    let dialect = |separator, spaced| CsvDialect {
        separator,
        spaced,
        quote: quote.byte(),
        line_end: end_byte,
    };
    let read_candidate = |separator| {
        let spaced = fixed.map_or_else(|| is_spaced(text, separator, end_byte), |fixed| fixed.1);
        DelimiterCandidate::read(text, dialect(separator, spaced), at_eof, options)
    };
    let candidates: Vec<DelimiterCandidate> = match fixed {
        Some((separator, _)) => vec![read_candidate(separator)],
        None => SEPARATORS.into_iter().map(read_candidate).collect(),
    };
    let min_rows = if options.has_header { 2 } else { 1 };
    if !at_eof
        && candidates
            .iter()
            .all(|candidate| candidate.rows.len() < min_rows)
    {
        return Ok(None);
    }
    let candidate = choose(&candidates, options.has_header).map_err(|reason| {
        let line = candidates[0].first_line();
        let lines = text.split(|&byte| byte == end_byte).nth(line as usize - 1);
        let excerpt = String::from_utf8_lossy(without_line_break(lines.unwrap_or_default()));
        let excerpt: String = excerpt.chars().take(80).collect();
        RecordFormatError::new("delimiter", skipped_lines + line, reason).about(excerpt)
    })?;
    if options.line_end.is_none() {
        candidate.check_line_ends(skipped_lines)?;
    }
    let header_line = candidate.header().map_or(0, |header| header.line);
    Ok(Some(CsvLayout {
        separator: candidate.dialect.separator,
        spaced: candidate.dialect.spaced,
        quote,
        decimal_comma: options
            .decimal_comma
            .or_else(|| candidate.has_decimal_commas()),
        above: match options.header_line {
            Some(line) => line - 1,
            None if options.has_header => skipped_lines + header_line,
            None => skipped_lines,
        },
        unnamed: options.has_header && candidate.has_unnamed_tail(),
    }))
}

/// Returns the delimiter declared by an Excel-style first line such as `sep=;`.
fn declared_separator(line: &[u8]) -> Option<u8> {
    let line = without_line_break(line);
    let line = line
        .strip_prefix(b"\"")
        .and_then(|line| line.strip_suffix(b"\""))
        .unwrap_or(line);
    match line.split_at_checked(4) {
        Some((name, [separator])) if name.eq_ignore_ascii_case(b"sep=") => Some(*separator),
        _ => None,
    }
}

/// Detects single quoting if the first line starts and ends with a single quote.
fn detect_quote(text: &[u8]) -> Quote {
    let line = text
        .split(|byte| b"\r\n".contains(byte))
        .find(|line| !line.is_empty());
    match line.unwrap_or_default() {
        [b'\'', middle @ .., b'\''] if !middle.contains(&b'"') => Quote::Single,
        _ => Quote::Double,
    }
}

/// Returns whether a space follows every delimiter in the first line that has any, and the first
/// delimiter in the other lines unless that field is quoted or empty.
fn is_spaced(text: &[u8], separator: u8, end_byte: u8) -> bool {
    if separator == b'\t' {
        return false;
    }
    let lines = text.split(|&byte| byte == end_byte).take(PREAMBLE_ROWS_MAX);
    let mut lines = lines.filter(|line| line.contains(&separator));
    let Some(first) = lines.next() else {
        return false;
    };
    let mut offsets = memchr::memchr_iter(separator, first);
    offsets.all(|offset| first.get(offset + 1) == Some(&b' '))
        && lines.all(|line| {
            let offset = memchr::memchr(separator, line);
            let next = offset.and_then(|offset| without_line_break(line).get(offset + 1));
            next.is_none_or(|next| b" \"'".contains(next) || *next == separator)
        })
}

/// A row that is not blank.
struct SampleRow {
    /// Number of lines before this row.
    line: u32,
    cells: Vec<String>,
    /// Number of cells up to and including the last non-empty one.
    used: usize,
    /// Whether a blank line or row directly precedes this row.
    follows_blank: bool,
    /// Whether the row contains a bare CR outside quotes.
    has_bare_cr: bool,
}

/// The sampled rows, split with one candidate delimiter.
struct DelimiterCandidate {
    dialect: CsvDialect,
    rows: Vec<SampleRow>,
    /// Index of the header row.
    header_index: usize,
}

impl DelimiterCandidate {
    fn read(text: &[u8], dialect: CsvDialect, at_eof: bool, options: &RecordOptions) -> Self {
        let rows = sample_rows(text, dialect, at_eof);
        let header = match options.header_line {
            _ if !options.has_header => 0,
            Some(line) => rows
                .iter()
                .position(|row| row.line + 1 >= line)
                .unwrap_or(0),
            None => find_header(&rows, dialect.spaced),
        };
        Self {
            dialect,
            rows,
            header_index: header,
        }
    }

    fn header(&self) -> Option<&SampleRow> {
        self.rows.get(self.header_index)
    }

    fn first_line(&self) -> u32 {
        self.header().map_or(1, |header| header.line + 1)
    }

    fn width(&self) -> usize {
        self.header().map_or(0, |header| header.cells.len())
    }

    /// Returns the number of rows whose field count differs from the header's.
    fn ragged_rows(&self) -> usize {
        let rows = self.rows.iter().skip(self.header_index);
        rows.filter(|row| row.cells.len() != self.width()).count()
    }

    /// Returns whether the header ends in empty names, or every row ends in a delimiter that the
    /// header lacks.
    fn has_unnamed_tail(&self) -> bool {
        let Some([header, rows @ ..]) = self.rows.get(self.header_index..) else {
            return false;
        };
        let width = header.cells.len();
        let rows_end_in_delimiter = rows.len() > 1
            && rows
                .iter()
                .all(|row| row.cells.len() == width + 1 && row.used <= width);

        header.used < width || rows_end_in_delimiter
    }

    /// Returns whether the first row has one field and all other rows have the same, larger number.
    fn is_uniform_below_title(&self) -> bool {
        match &self.rows[..] {
            [first, second, rest @ ..] => {
                let width = second.cells.len();
                first.cells.len() == 1
                    && width > 1
                    && rest.iter().all(|row| row.cells.len() == width)
            }
            _ => false,
        }
    }

    /// Returns a rare delimiter that occurs equally often in every row of a single-column table,
    /// including the header, and the field count it would yield.
    fn rare_separator(&self) -> Option<(u8, usize)> {
        let rows = self
            .rows
            .get(self.header_index..)
            .filter(|rows| rows.len() > 1)?;
        let count = |row: &SampleRow, separator| {
            memchr::memchr_iter(separator, row.cells[0].as_bytes()).count()
        };
        let separators = RARE_SEPARATORS
            .into_iter()
            .map(|separator| (separator, count(&rows[0], separator)));
        let mut separators = separators.filter(|&(separator, fields)| {
            fields > 0 && rows.iter().all(|row| count(row, separator) == fields)
        });
        separators
            .next()
            .map(|(separator, fields)| (separator, fields + 1))
    }

    /// Checks that mixed line endings, as in concatenated files, do not merge several rows into
    /// one.
    fn check_line_ends(&self, skipped_lines: u32) -> Result<(), RecordFormatError> {
        let width = self.width();
        let mut rows = self.rows.iter().skip(self.header_index).enumerate();
        let merges_rows = |(index, row): &(usize, &SampleRow)| {
            row.has_bare_cr && (*index == 0 || row.cells.len() != width)
        };
        match rows.find(merges_rows) {
            None => Ok(()),
            Some((_, row)) => {
                let message =
                    "mixed CR and LF line endings. Save the file with consistent line endings"
                        .to_owned();
                Err(RecordFormatError::new(
                    "line_end",
                    skipped_lines + row.line + 1,
                    message,
                ))
            }
        }
    }

    /// Infers a decimal comma if no number has a decimal point. A comma before three digits may
    /// also be a thousands separator, in which case the delimiter decides. Returns `None` if no
    /// number has a comma.
    fn has_decimal_commas(&self) -> Option<bool> {
        let values = self
            .rows
            .iter()
            .skip(self.header_index + 1)
            .flat_map(|row| &row.cells);
        let (mut commas, mut points, mut ambiguous) = (0, 0, 0);
        for value in values {
            match decimal_mark(value) {
                Some(DecimalSeparatorKind::Comma) => commas += 1,
                Some(DecimalSeparatorKind::Point) => points += 1,
                Some(DecimalSeparatorKind::CommaOrThousands) => ambiguous += 1,
                Some(DecimalSeparatorKind::PointOrThousands) | None => {}
            }
        }
        let is_clear = commas > 0 || self.dialect.separator == b';';
        match (commas + ambiguous, points) {
            (0, _) => None,
            (_, 0) => is_clear.then_some(true),
            _ => (commas == 0).then_some(false),
        }
    }
}

fn sample_rows(text: &[u8], dialect: CsvDialect, at_eof: bool) -> Vec<SampleRow> {
    let mut splitter = RecordSplitter::new(TextRecordKind::Row(dialect), dialect.line_end, false);
    let (mut rows, mut rest, mut line, mut follows_blank) = (Vec::new(), text, 0, false);
    while !rest.is_empty() && rows.len() < SAMPLE_ROWS {
        let lookahead = if at_eof {
            QuoteLookahead::All
        } else {
            QuoteLookahead::Some
        };
        let complete = splitter.next(rest, None);
        // The lines of a quoted field that continues beyond the sample are not rows.
        if complete.is_none() && !at_eof && rows.len() > 1 {
            break;
        }
        let span = match complete.or_else(|| splitter.row_with_open_quote(rest, None, lookahead)) {
            Some(span) => span,
            None if at_eof => splitter.rest(rest).0,
            None => break,
        };
        let record = &rest[span.record.clone()];
        let fields = csv::fields_with_open_quote(record, dialect, span.open_quote);
        let cells: Vec<String> = fields
            .iter()
            .map(|field| String::from_utf8_lossy(&field.text).trim().to_owned())
            .collect();
        let used = cells
            .iter()
            .rposition(|cell| !cell.is_empty())
            .map_or(0, |last| last + 1);
        if used > 0 {
            rows.push(SampleRow {
                line,
                cells,
                used,
                follows_blank,
                has_bare_cr: fields
                    .iter()
                    .any(|field| !field.quoted && field.text.contains(&b'\r')),
            });
        }
        follows_blank = used == 0;
        line += memchr::memchr_iter(dialect.line_end, &rest[..span.length]).count() as u32;
        rest = &rest[span.length..];
        splitter.reset();
    }
    rows
}

/// Finds the header row.
///
/// Rows before it, such as a title, have at most half as many fields. They are either followed by a
/// blank line, or contain no delimiters while all rows after the header match its width.
fn find_header(rows: &[SampleRow], spaced: bool) -> usize {
    let is_metadata = |row: &SampleRow| {
        METADATA_PREFIXES
            .iter()
            .any(|prefix| row.cells[0].starts_with(prefix))
    };
    let widest = rows.iter().map(|row| row.used).max().unwrap_or(0);
    let mut leading_rows = rows.iter().take(PREAMBLE_ROWS_MAX);
    let Some(header_index) =
        leading_rows.position(|row| 2 * row.used > widest && !is_metadata(row))
    else {
        return 0;
    };
    let (above, row, below) = (
        &rows[..header_index],
        &rows[header_index],
        &rows[header_index + 1..],
    );
    let is_below_title = row.follows_blank && !starts_with_number(&row.cells[0]);
    let is_below_text = row.used > 2
        && !spaced
        && is_header_like(row)
        && above.iter().all(|row| row.used == 1 || is_metadata(row))
        && below
            .iter()
            .all(|other| other.cells.len() == row.cells.len());
    let is_below_metadata = above.iter().all(is_metadata);
    let is_below_preamble = (is_below_title || is_below_text) && !is_table(above, row, below);
    if !is_below_metadata && !is_below_preamble {
        return 0;
    }
    // A row of column group names has gaps and precedes the actual header.
    let is_group_header = row.cells[1..row.used.max(1)].iter().any(String::is_empty);
    match below {
        [names, data @ ..]
            if is_group_header
                && names.used == widest
                && is_header_like(names)
                && !data.is_empty()
                && data.iter().all(has_number) =>
        {
            header_index + 1
        }
        _ => header_index,
    }
}

/// Returns whether the rows above a wide row are the table itself, which would be lost if the wide
/// row were taken for the header.
fn is_table(above: &[SampleRow], wide: &SampleRow, below: &[SampleRow]) -> bool {
    let [header, rows @ ..] = above else {
        return false;
    };
    let is_uniform = rows.iter().all(|row| row.cells.len() == header.cells.len());
    let has_data = rows.iter().all(|row| starts_with_number(&row.cells[0]))
        || (below.is_empty() && !(wide.follows_blank && is_header_like(wide)));

    rows.len() > below.len() && is_header_like(header) && is_uniform && has_data
}

fn has_number(row: &SampleRow) -> bool {
    row.cells.iter().any(|cell| starts_with_number(cell))
}

/// Returns whether a row can be a header: its cells are non-empty, unique, and neither numbers nor
/// dates.
fn is_header_like(row: &SampleRow) -> bool {
    let cells = &row.cells[..row.used];
    let mut seen = HashSet::new();
    cells
        .iter()
        .all(|cell| !cell.is_empty() && !starts_with_number(cell) && seen.insert(cell))
}

fn starts_with_number(cell: &str) -> bool {
    cell.trim_start_matches(['-', '+', '.', ','])
        .starts_with(|ch: char| ch.is_ascii_digit())
}

/// Chooses the best delimiter, or explains why the choice is ambiguous.
fn choose(
    candidates: &[DelimiterCandidate],
    has_header: bool,
) -> Result<&DelimiterCandidate, String> {
    let [first, ..] = candidates else {
        return Err("no delimiter found".to_owned());
    };
    let mut multi_column: Vec<&DelimiterCandidate> = candidates
        .iter()
        .filter(|candidate| candidate.width() > 1)
        .collect();
    if multi_column.is_empty() {
        // Single column: prefer a delimiter that occurs in no row.
        let contender = candidates
            .iter()
            .find(|candidate| candidate.ragged_rows() == 0);
        let contender = contender.unwrap_or(first);
        return match contender
            .rare_separator()
            .filter(|_| has_header && candidates.len() > 1)
        {
            Some((separator, width)) => Err(format!(
                "ambiguous delimiter: {width} fields with `{}`",
                separator.escape_ascii()
            )),
            None => Ok(contender),
        };
    }
    let min_ragged = multi_column
        .iter()
        .map(|candidate| candidate.ragged_rows())
        .min()
        .unwrap_or(0);
    multi_column.retain(|candidate| candidate.ragged_rows() == min_ragged);
    let best = multi_column.iter().find(|contender| {
        let others = multi_column
            .iter()
            .filter(|other| !std::ptr::eq(**contender, **other));
        others
            .into_iter()
            .all(|other| is_clearer(contender, other, has_header))
    });
    // A title that contains a comma splits like rows with decimal commas, but the header between
    // them does not.
    if let Some(best) = best
        && best.ragged_rows() > 0
        && let Some(other) = candidates
            .iter()
            .find(|candidate| candidate.is_uniform_below_title())
    {
        let [first, second] =
            [best, other].map(|candidate| candidate.dialect.separator.escape_ascii());
        let width = best.width();
        return Err(format!(
            "ambiguous delimiter: {width} fields with `{first}`, but all following lines are \
             separated by `{second}`"
        ));
    }
    best.copied().ok_or_else(|| {
        let describe = |candidate: &&DelimiterCandidate| {
            let separator = candidate.dialect.separator.escape_ascii();
            format!("{} fields with `{separator}`", candidate.width())
        };
        let reason: Vec<String> = multi_column.iter().map(describe).collect();
        format!("ambiguous delimiter: {}", reason.join(" and "))
    })
}

/// Breaks a tie between two delimiters that split the table equally consistently. Returns whether
/// `this` wins.
fn is_clearer(this: &DelimiterCandidate, other: &DelimiterCandidate, has_header: bool) -> bool {
    // A character that also splits the first line is unlikely to be punctuation inside a field.
    if (this.header_index == 0) != (other.header_index == 0) {
        return this.header_index == 0;
    }
    if this.width() > 3 * (other.width() - 1) {
        return true;
    }
    if other.width() > 3 * (this.width() - 1) {
        return false;
    }
    // Tabs rarely occur in text, and in prose a comma is followed by a space.
    if this.dialect.separator == b'\t' || other.dialect.separator == b'\t' {
        return this.dialect.separator == b'\t';
    }
    if this.dialect.spaced != other.dialect.spaced {
        return other.dialect.spaced;
    }
    let commas_are_decimal = |candidate: &DelimiterCandidate| {
        let mut cells = candidate.rows.iter().flat_map(|row| &row.cells);
        cells.all(|cell| !cell.contains(',') || decimal_mark(cell).is_some())
    };
    !has_header && other.dialect.separator == b',' && commas_are_decimal(this)
}
