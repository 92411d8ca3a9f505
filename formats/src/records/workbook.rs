//! Workbooks of Excel and OpenDocument, as the text of a CSV file.

mod measure;

use std::{
    io::{self, Cursor, Read, Seek, SeekFrom},
    sync::Arc,
};

use calamine::{Data, ExcelDateTime, Ods, Range, Reader, SheetVisible, Sheets, Xls, Xlsb, Xlsx};
use zip::ZipArchive;

use self::measure::MemoryLimit;
use super::csv::push_text;

/// Largest workbook that is read: all of it is in memory.
const BYTES_MAX: u64 = 128 << 20;
/// Most bytes that its parts may have unpacked.
const UNPACKED_BYTES_MAX: u64 = 1 << 30;

/// A sheet of a workbook.
pub struct Sheet {
    /// Its rows, with commas, each of them with all columns.
    pub text: Vec<u8>,
    /// Its name.
    pub name: String,
    /// How many sheets the workbook has.
    pub sheets: usize,
}

type Bytes = Cursor<Arc<[u8]>>;

/// Reads one sheet of a workbook: that of a name, or the first one that has rows below its first.
pub fn read(book: impl Read + Seek, name: Option<&str>) -> io::Result<Sheet> {
    let bytes = bytes(book)?;
    let limit = MemoryLimit::of(bytes.get_ref());
    let mut book = open(bytes, limit)?;
    let known = book.sheet_names();
    let quoted = format!("`{}`", known.join("`, `"));
    let sheets = known.len();
    if let Some(name) = name {
        if !known.iter().any(|known| known == name) {
            let message = format!("has no sheet `{name}`; there are {quoted}");
            return Err(bad(message));
        }
        limit.check_sheet(&mut book, name)?;
        let cells = book
            .worksheet_range(name)
            .map_err(|error| unreadable(&error))?;
        return sheet(&mut book, name.to_owned(), &cells, sheets);
    }
    let shown = book.sheets_metadata().iter();
    let shown = shown.filter(|sheet| sheet.visible == SheetVisible::Visible);
    let shown: Vec<String> = shown.map(|sheet| sheet.name.clone()).collect();
    let (mut title, mut list) = (None, None);
    for name in shown {
        limit.check_sheet(&mut book, &name)?;
        // A sheet of charts has no cells.
        let Ok(cells) = book.worksheet_range(&name) else {
            continue;
        };
        let Some(edges) = Edges::of(&cells) else {
            continue;
        };
        match (edges.rows > 1, edges.columns.0 < edges.columns.1) {
            // A cover.
            (false, _) => title = title.or(Some((name, cells))),
            (true, false) => list = list.or(Some((name, cells))),
            (true, true) => match &list {
                None => return sheet(&mut book, name, &cells, sheets),
                Some((first, _)) => {
                    let message = format!(
                        "has the sheets `{first}` and `{name}`, and either may be meant; set `sheet`"
                    );
                    return Err(bad(message));
                }
            },
        }
    }
    match list.or(title) {
        Some((name, cells)) => sheet(&mut book, name, &cells, sheets),
        None => Err(bad(format!("has no visible sheet with text: {quoted}"))),
    }
}

fn sheet(
    book: &mut Sheets<Bytes>,
    name: String,
    cells: &Range<Data>,
    sheets: usize,
) -> io::Result<Sheet> {
    // Programs that make workbooks leave it to a spreadsheet to calculate them.
    if let Ok(formulas) = book.worksheet_formula(&name) {
        let is_open = |(row, column): (u32, u32)| {
            matches!(cells.get_value((row, column)), None | Some(Data::Empty))
        };
        let begin = formulas.start().unwrap_or_default();
        let mut places = formulas
            .used_cells()
            .map(|(row, column, _)| (begin.0 + row as u32, begin.1 + column as u32));
        if let Some((row, column)) = places.find(|place| is_open(*place)) {
            let place = format!("{}{}", letters(column), row + 1);
            return Err(bad(format!(
                "has a formula in `{place}` of the sheet `{name}` that was never calculated; open it in a spreadsheet and \
                 save it there"
            )));
        }
    }
    Ok(Sheet {
        text: rows(cells),
        name,
        sheets,
    })
}

/// Returns the name that spreadsheets give to a column.
fn letters(column: u32) -> String {
    let last = char::from(b'A' + (column % 26) as u8);
    match column / 26 {
        0 => last.to_string(),
        before => format!("{}{last}", letters(before - 1)),
    }
}

fn unreadable(error: &dyn std::fmt::Display) -> io::Error {
    bad(format!("has a sheet that cannot be read: {error}"))
}

fn bytes(mut book: impl Read + Seek) -> io::Result<Bytes> {
    let length = book.seek(SeekFrom::End(0))?;
    if length > BYTES_MAX {
        let most = BYTES_MAX >> 20;
        return Err(bad(format!(
            "is a workbook of more than {most} MiB; save it as CSV"
        )));
    }
    let mut bytes = Vec::with_capacity(length as usize);
    book.rewind()?;
    book.take(BYTES_MAX).read_to_end(&mut bytes)?;
    Ok(Cursor::new(bytes.into()))
}

fn open(bytes: Bytes, limit: MemoryLimit) -> io::Result<Sheets<Bytes>> {
    let damaged =
        |error: &dyn std::fmt::Display| bad(format!("is a workbook that cannot be read: {error}"));
    if !bytes.get_ref().starts_with(b"PK") {
        limit.check_xls(bytes.get_ref())?;
        return match Xls::new(bytes.clone()) {
            Ok(book) => Ok(Sheets::Xls(book)),
            // What newer workbooks with a password are wrapped in looks like an old one.
            Err(error) => match Xlsx::new(bytes) {
                Err(calamine::XlsxError::Password) => Err(damaged(&calamine::XlsxError::Password)),
                _ => Err(damaged(&error)),
            },
        };
    }
    let mut archive = ZipArchive::new(bytes.clone()).map_err(|error| damaged(&error))?;
    let (mut unpacked, most) = (0, UNPACKED_BYTES_MAX.min(limit.bytes()));
    for index in 0..archive.len() {
        let part = archive.by_index(index).map_err(|error| damaged(&error))?;
        // What a part says of its length need not be so.
        unpacked += io::copy(&mut part.take(most), &mut io::sink())?;
        if unpacked >= most {
            return Err(bad(
                "is a workbook that is too large unpacked; save it as CSV",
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
            .map_err(|error| damaged(&error))
    } else if has("content.xml") {
        Ods::new(bytes)
            .map(Sheets::Ods)
            .map_err(|error| damaged(&error))
    } else if has("[Content_Types].xml") {
        Xlsx::new(bytes)
            .map(Sheets::Xlsx)
            .map_err(|error| damaged(&error))
    } else {
        Err(bad("is a zip archive, and no workbook; unpack it"))
    }
}

fn bad(message: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, message.into())
}

/// The part of a sheet that has text.
struct Edges {
    /// The first and the last column of it.
    columns: (usize, usize),
    /// How many rows have text.
    rows: usize,
}

impl Edges {
    fn of(cells: &Range<Data>) -> Option<Self> {
        let mut edges: Option<Self> = None;
        let mut last = None;
        let used = cells.used_cells().filter(|(_, _, value)| has_text(value));
        for (row, column, _) in used {
            let known = edges.get_or_insert(Self {
                columns: (column, column),
                rows: 0,
            });
            let (first, end) = known.columns;
            known.columns = (first.min(column), end.max(column));
            known.rows += usize::from(last.replace(row) != Some(row));
        }
        edges
    }
}

fn has_text(value: &Data) -> bool {
    !matches!(value, Data::Empty) && *value != Data::String(String::new())
}

/// Writes the rows, each in the line of its number, without the columns at the edges that are empty.
fn rows(range: &Range<Data>) -> Vec<u8> {
    let (Some(edges), Some((above, _))) = (Edges::of(range), range.start()) else {
        return Vec::new();
    };
    let (first, last) = edges.columns;
    let mut all = vec![b'\n'; above as usize];
    for row in range.rows() {
        let row = &row[first..=last];
        let cells = if row.iter().any(has_text) { row } else { &[] };
        for (index, cell) in cells.iter().map(text).enumerate() {
            if index > 0 {
                all.push(b',');
            }
            if !cell.is_empty() {
                push_text(&mut all, cell.as_bytes(), b',');
            }
        }
        all.push(b'\n');
    }
    all
}

/// Returns a cell as a CSV file would have it: whole numbers without a point, dates by ISO 8601.
fn text(value: &Data) -> String {
    match value {
        Data::Empty => String::new(),
        Data::Int(number) => number.to_string(),
        Data::Float(number) => number.to_string(),
        Data::String(text) => text.clone(),
        Data::DateTimeIso(text) => text.strip_suffix("T00:00:00").unwrap_or(text).to_owned(),
        Data::DurationIso(text) => clock(text).unwrap_or_else(|| text.clone()),
        Data::Bool(value) => value.to_string(),
        Data::Error(error) => error.to_string(),
        Data::DateTime(time) => instant(time),
    }
}

/// Returns an ISO 8601 duration of OpenDocument, `PT10H11M12S`, as a time: `10:11:12`.
fn clock(duration: &str) -> Option<String> {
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

/// Excel counts days; those below 1 are times of a day.
fn instant(time: &ExcelDateTime) -> String {
    let milliseconds = (time.as_f64() * 86_400_000.0).round() as i64;
    let (year, month, day, hour, minute, second, thousandth) = time.to_ymd_hms_milli();
    let fraction = if thousandth == 0 {
        String::new()
    } else {
        format!(".{thousandth:03}")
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
    let of_day = format!("{hour:02}:{minute:02}:{second:02}{fraction}");
    if (0..86_400_000).contains(&milliseconds) {
        return of_day;
    }
    let date = format!("{year:04}-{month:02}-{day:02}");
    if milliseconds % 86_400_000 == 0 {
        date
    } else {
        format!("{date}T{of_day}")
    }
}
