//! Converts Excel and OpenDocument workbooks to CSV.

mod cell_styles;
mod measure;
mod number_format;
pub(crate) mod padded_cells;

use std::{
    io::{self, Cursor, Read, Seek, SeekFrom},
    sync::Arc,
};

use calamine::{Data, ExcelDateTime, Ods, Range, Reader, SheetVisible, Sheets, Xls, Xlsb, Xlsx};
use zip::ZipArchive;

use self::{
    cell_styles::{ShownNumbers, shown_numbers},
    measure::MemoryLimit,
    padded_cells::PaddedCells,
};
use super::csv::push_text;
#[doc(hidden)]
pub use crate::compat::records_workbook::*;

/// Maximum size of a workbook, which is read into memory in full.
const BYTES_MAX: u64 = 128 << 20;
/// Maximum total size of a workbook's decompressed parts.
const DECOMPRESSED_BYTES_MAX: u64 = 1 << 30;

/// A sheet of a workbook.
pub struct WorkbookSheet {
    /// The rows as comma-separated text, each with all columns.
    pub text: Vec<u8>,
    /// The sheet's name.
    pub name: String,
    /// Number of sheets in the workbook.
    pub sheets: usize,
}

type WorkbookBytes = Cursor<Arc<[u8]>>;

/// Reads the named sheet of a workbook, or the first sheet with more than one row.
pub fn read(book: impl Read + Seek, name: Option<&str>) -> io::Result<WorkbookSheet> {
    Ok(read_with_padding(book, name)?.0)
}

/// Like [`read`], but also returns the numbers that the sheet shows with leading zeros.
pub(crate) fn read_with_padding(
    book: impl Read + Seek,
    name: Option<&str>,
) -> io::Result<(WorkbookSheet, PaddedCells)> {
    let bytes = read_bytes(book)?;
    let limit = MemoryLimit::for_file(bytes.get_ref());
    let mut book = open(bytes.clone(), limit)?;
    let (name, cells) = choose_sheet(&mut book, name, limit)?;
    check_formulas(&mut book, &name, &cells)?;

    let (text, padded) = write_csv(&cells, shown_numbers(&mut book, bytes, &name, &cells));
    let sheets = book.sheet_names().len();
    Ok((WorkbookSheet { text, name, sheets }, padded))
}

fn choose_sheet(
    book: &mut Sheets<WorkbookBytes>,
    name: Option<&str>,
    limit: MemoryLimit,
) -> io::Result<(String, Range<Data>)> {
    let sheet_names = book.sheet_names();
    let available = format!("`{}`", sheet_names.join("`, `"));
    if let Some(name) = name {
        if !sheet_names.iter().any(|sheet_names| sheet_names == name) {
            let message = format!("has no sheet `{name}`; available sheets: {available}");
            return Err(invalid_data(message));
        }
        limit.check_sheet(book, name)?;
        let cells = book
            .worksheet_range(name)
            .map_err(|error| sheet_error(&error))?;
        return Ok((name.to_owned(), cells));
    }
    let visible = book.sheets_metadata().iter();
    let visible = visible.filter(|sheet| sheet.visible == SheetVisible::Visible);
    let visible: Vec<String> = visible.map(|sheet| sheet.name.clone()).collect();
    let (mut cover_sheet, mut single_column_sheet) = (None, None);
    for name in visible {
        limit.check_sheet(book, &name)?;
        // Chart sheets have no cells.
        let Ok(cells) = book.worksheet_range(&name) else {
            continue;
        };
        let Some(bounds) = SheetBounds::from_cells(&cells) else {
            continue;
        };
        match (bounds.rows > 1, bounds.columns.0 < bounds.columns.1) {
            // A cover sheet.
            (false, _) => cover_sheet = cover_sheet.or(Some((name, cells))),
            (true, false) => single_column_sheet = single_column_sheet.or(Some((name, cells))),
            (true, true) => match &single_column_sheet {
                None => return Ok((name, cells)),
                Some((first, _)) => {
                    let message = format!(
                        "has data in both sheets `{first}` and `{name}`. Set `sheet` to choose one"
                    );
                    return Err(invalid_data(message));
                }
            },
        }
    }
    single_column_sheet
        .or(cover_sheet)
        .ok_or_else(|| invalid_data(format!("has no visible sheet with data: {available}")))
}

pub(crate) fn sheet_names(book: impl Read + Seek) -> io::Result<Vec<String>> {
    let bytes = read_bytes(book)?;
    let limit = MemoryLimit::for_file(bytes.get_ref());
    Ok(open(bytes, limit)?.sheet_names())
}

fn check_formulas(
    book: &mut Sheets<WorkbookBytes>,
    name: &str,
    cells: &Range<Data>,
) -> io::Result<()> {
    // Libraries that generate workbooks often leave formulas for the spreadsheet application to
    // calculate.
    if let Ok(formulas) = book.worksheet_formula(name) {
        let is_empty_cell = |(row, column): (u32, u32)| {
            matches!(cells.get_value((row, column)), None | Some(Data::Empty))
        };
        let origin = formulas.start().unwrap_or_default();
        let mut positions = formulas
            .used_cells()
            .map(|(row, column, _)| (origin.0 + row as u32, origin.1 + column as u32));
        if let Some((row, column)) = positions.find(|cell| is_empty_cell(*cell)) {
            let cell = format!("{}{}", column_name(column), row + 1);
            return Err(invalid_data(format!(
                "has an uncalculated formula in cell `{cell}` of sheet `{name}`. Open and save \
                 it in a spreadsheet application"
            )));
        }
    }
    Ok(())
}

/// Returns the spreadsheet name of a column, such as `AB`.
fn column_name(column: u32) -> String {
    let last = char::from(b'A' + (column % 26) as u8);
    match column / 26 {
        0 => last.to_string(),
        quotient => format!("{}{last}", column_name(quotient - 1)),
    }
}

fn sheet_error(error: &dyn std::fmt::Display) -> io::Error {
    invalid_data(format!("has a sheet that cannot be read: {error}"))
}

fn read_bytes(mut book: impl Read + Seek) -> io::Result<WorkbookBytes> {
    let length = book.seek(SeekFrom::End(0))?;
    if length > BYTES_MAX {
        let max = BYTES_MAX >> 20;
        return Err(invalid_data(format!(
            "is a workbook larger than {max} MiB. Save it as CSV"
        )));
    }
    let mut bytes = Vec::with_capacity(length as usize);
    book.rewind()?;
    book.take(BYTES_MAX).read_to_end(&mut bytes)?;
    Ok(Cursor::new(bytes.into()))
}

fn open(bytes: WorkbookBytes, limit: MemoryLimit) -> io::Result<Sheets<WorkbookBytes>> {
    const ENCRYPTED: &str = "is encrypted. Save it without its password";

    let corrupt = |error: &dyn std::fmt::Display| {
        invalid_data(format!("is a workbook that cannot be read: {error}"))
    };
    if !bytes.get_ref().starts_with(b"PK") {
        limit.check_xls(bytes.get_ref())?;
        return match Xls::new(bytes.clone()) {
            Ok(book) => Ok(Sheets::Xls(book)),
            Err(calamine::XlsError::Password) => Err(invalid_data(ENCRYPTED)),
            // Password-protected modern workbooks use the legacy container format.
            Err(error) => match Xlsx::new(bytes) {
                Err(calamine::XlsxError::Password) => Err(invalid_data(ENCRYPTED)),
                _ => Err(corrupt(&error)),
            },
        };
    }
    let mut archive = ZipArchive::new(bytes.clone()).map_err(|error| corrupt(&error))?;
    let (mut decompressed_bytes, max) = (0, DECOMPRESSED_BYTES_MAX.min(limit.bytes()));
    for index in 0..archive.len() {
        if archive
            .by_index_raw(index)
            .is_ok_and(|part| part.encrypted())
        {
            return Err(invalid_data(ENCRYPTED));
        }
        let part = archive.by_index(index).map_err(|error| corrupt(&error))?;
        // The size that a part declares cannot be trusted.
        decompressed_bytes += io::copy(&mut part.take(max), &mut io::sink())?;
        if decompressed_bytes >= max {
            return Err(invalid_data(
                "is a workbook that is too large when decompressed. Save it as CSV",
            ));
        }
    }
    if let Ok(content) = archive.by_name("content.xml") {
        limit.check_ods(content)?;
    }
    let has = |name: &str| archive.index_for_name(name).is_some();
    if has("xl/workbook.bin") {
        Xlsb::new(bytes)
            .map(Sheets::Xlsb)
            .map_err(|error| corrupt(&error))
    } else if has("content.xml") {
        Ods::new(bytes)
            .map(Sheets::Ods)
            .map_err(|error| corrupt(&error))
    } else if has("[Content_Types].xml") {
        Xlsx::new(bytes)
            .map(Sheets::Xlsx)
            .map_err(|error| corrupt(&error))
    } else {
        Err(invalid_data(
            "is a zip archive, not a workbook. Extract it first",
        ))
    }
}

fn invalid_data(message: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, message.into())
}

/// The non-empty region of a sheet.
struct SheetBounds {
    /// The first and last non-empty column.
    columns: (usize, usize),
    /// Number of non-empty rows.
    rows: usize,
}

impl SheetBounds {
    fn from_cells(cells: &Range<Data>) -> Option<Self> {
        let mut bounds: Option<Self> = None;
        let mut last_row = None;
        let used = cells.used_cells().filter(|(_, _, value)| has_text(value));
        for (row, column, _) in used {
            let existing = bounds.get_or_insert(Self {
                columns: (column, column),
                rows: 0,
            });
            let (first, end) = existing.columns;
            existing.columns = (first.min(column), end.max(column));
            existing.rows += usize::from(last_row.replace(row) != Some(row));
        }
        bounds
    }
}

fn has_text(value: &Data) -> bool {
    !matches!(value, Data::Empty) && *value != Data::String(String::new())
}

/// Writes the rows as CSV so that line numbers match row numbers. Omits empty leading and trailing
/// columns.
fn write_csv(range: &Range<Data>, mut shown: ShownNumbers) -> (Vec<u8>, PaddedCells) {
    let mut padded = PaddedCells::default();
    let (Some(bounds), Some((first_row, first_column))) =
        (SheetBounds::from_cells(range), range.start())
    else {
        return (Vec::new(), padded);
    };
    let (first, last) = bounds.columns;
    let mut output = vec![b'\n'; first_row as usize];
    for (row, row_number) in range.rows().zip(first_row..) {
        let row = &row[first..=last];
        let cells = if row.iter().any(has_text) { row } else { &[] };
        for (index, cell) in cells.iter().map(format_cell).enumerate() {
            if index > 0 {
                output.push(b',');
            }
            let position = (row_number, first_column + (first + index) as u32);
            if let Some(shown) = shown.remove(&position).filter(|shown| *shown != cell) {
                padded.push(output.len(), index, &cell, shown);
            }
            if !cell.is_empty() {
                push_text(&mut output, cell.as_bytes(), b',');
            }
        }
        output.push(b'\n');
    }
    (output, padded)
}

/// Formats a cell for CSV: whole numbers without a decimal point, dates in ISO 8601.
fn format_cell(value: &Data) -> String {
    match value {
        Data::Empty => String::new(),
        Data::Int(number) => number.to_string(),
        Data::Float(number) => number.to_string(),
        Data::String(text) => text.clone(),
        Data::DateTimeIso(text) => text.strip_suffix("T00:00:00").unwrap_or(text).to_owned(),
        Data::DurationIso(text) => format_duration(text).unwrap_or_else(|| text.clone()),
        Data::Bool(value) => value.to_string(),
        Data::Error(error) => error.to_string(),
        Data::DateTime(time) => format_datetime(time),
    }
}

/// Formats an OpenDocument ISO 8601 duration such as `PT10H11M12S` as `10:11:12`.
fn format_duration(duration: &str) -> Option<String> {
    let (sign, duration) = match duration.strip_prefix('-') {
        Some(duration) => ("-", duration),
        None => ("", duration),
    };
    let (hours, rest) = duration.strip_prefix("PT")?.split_once('H')?;
    let (minutes, rest) = rest.split_once('M')?;
    let seconds = rest.strip_suffix('S')?;
    let (seconds, fraction) = seconds.split_once(['.', ',']).unwrap_or((seconds, ""));
    let fraction = match fraction.trim_end_matches('0') {
        "" => String::new(),
        digits => format!(".{digits:0<3}"),
    };
    Some(format!(
        "{sign}{hours:0>2}:{minutes:0>2}:{seconds:0>2}{fraction}"
    ))
}

/// Formats an Excel date, which counts days. Values below 1 are times of day.
fn format_datetime(time: &ExcelDateTime) -> String {
    let milliseconds = (time.as_f64() * 86_400_000.0).round() as i64;
    let (year, month, day, hour, minute, second, millisecond) = time.to_ymd_hms_milli();
    let fraction = if millisecond == 0 {
        String::new()
    } else {
        format!(".{millisecond:03}")
    };
    if time.is_duration() {
        let sign = if milliseconds < 0 { "-" } else { "" };
        let seconds = milliseconds.unsigned_abs() / 1000;
        let (hours, minutes) = (seconds / 3600, seconds / 60 % 60);
        return format!(
            "{sign}{hours:02}:{minutes:02}:{:02}{fraction}",
            seconds % 60
        );
    }
    let time_of_day = format!("{hour:02}:{minute:02}:{second:02}{fraction}");
    if (0..86_400_000).contains(&milliseconds) {
        return time_of_day;
    }
    let date = format!("{year:04}-{month:02}-{day:02}");
    if milliseconds % 86_400_000 == 0 {
        date
    } else {
        format!("{date}T{time_of_day}")
    }
}
