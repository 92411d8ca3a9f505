//! Estimates the memory that a workbook's sheets need before they are read (I9).
//!
//! The reader allocates the whole rectangle between the outermost cells, copies a shared string
//! into every cell that uses it and expands repeated rows, so a few kilobytes can require
//! gigabytes. Parse errors are left for the reader to report.
//!
//! Sources: [MS-XLS] 2.4 for `.xls`, OpenDocument 1.2 part 1, 9.1 for `.ods`.

use std::io::{self, BufReader, Cursor, Read};

use calamine::{Cell, DataRef, Sheets};
use quick_xml::events::{BytesStart, Event};

use super::{WorkbookBytes, invalid_data};

/// Memory of one cell of the rectangle: its value, a copy of it, and its formula.
const CELL_BYTES: u64 = 64;

/// Record types of `.xls`.
pub(super) const BEGIN: u16 = 0x0809;
pub(super) const END: u16 = 0x000A;
pub(super) const SHEET: u16 = 0x0085;
const SHARED_STRINGS: u16 = 0x00FC;
const CONTINUE: u16 = 0x003C;
const SHARED_STRING_CELL: u16 = 0x00FD;
pub(super) const NUMBER_CELLS: u16 = 0x00BD;
const OTHER_CELLS: [u16; 6] = [0x0006, 0x00D6, 0x0203, 0x0204, 0x0205, 0x027E];

/// The memory limit for a workbook's sheets.
#[derive(Clone, Copy)]
pub(super) struct MemoryLimit(u64);

/// The cells of a sheet seen so far.
#[derive(Default)]
struct SheetExtent {
    /// First and last row, first and last column.
    bounds: Option<[u64; 4]>,
    cells: u64,
    text_bytes: u64,
}

impl SheetExtent {
    /// Adds a block of cells with the same text.
    fn add(&mut self, (row, column): (u64, u64), (rows, columns): (u64, u64), text_bytes: u64) {
        let last_row = row.saturating_add(rows.saturating_sub(1));
        let last_column = column.saturating_add(columns.saturating_sub(1));
        let [top, bottom, left, right] = self.bounds.unwrap_or([row, row, column, column]);
        self.bounds = Some([
            top.min(row),
            bottom.max(last_row),
            left.min(column),
            right.max(last_column),
        ]);
        let cells = rows.saturating_mul(columns);
        self.cells = self.cells.saturating_add(cells);
        self.text_bytes = self
            .text_bytes
            .saturating_add(cells.saturating_mul(text_bytes));
    }

    fn add_cell(&mut self, (row, column): (u32, u32), text_bytes: usize) {
        self.add((row.into(), column.into()), (1, 1), text_bytes as u64);
    }

    fn memory(&self) -> u64 {
        let Some([top, bottom, left, right]) = self.bounds else {
            return 0;
        };
        let area = (bottom - top)
            .saturating_add(1)
            .saturating_mul((right - left).saturating_add(1));
        // Text is stored in the cells and again in the CSV, which also has a line for each leading
        // empty row.
        let text = self.text_bytes.saturating_mul(2).saturating_add(top);
        area.max(self.cells)
            .saturating_mul(CELL_BYTES)
            .saturating_add(text)
    }
}

impl MemoryLimit {
    /// Returns the limit for a file: 256 MiB plus 64 times its size. Ordinary workbooks stay far
    /// below it.
    pub(super) fn for_file(file: &[u8]) -> Self {
        Self((256 << 20) + 64 * file.len() as u64)
    }

    pub(super) const fn bytes(self) -> u64 {
        self.0
    }

    fn check(self, memory: u64) -> io::Result<()> {
        if memory <= self.0 {
            return Ok(());
        }
        let mib = self.0 >> 20;
        Err(invalid_data(format!(
            "is a workbook that is too large: its cells would take more than {mib} MiB of memory. Delete stray cells far from the \
             table, or save it as CSV"
        )))
    }

    /// Checks a sheet of the formats that are read sheet by sheet.
    pub(super) fn check_sheet(
        self,
        book: &mut Sheets<WorkbookBytes>,
        name: &str,
    ) -> io::Result<()> {
        match book {
            Sheets::Xlsx(book) => {
                if let Ok(mut reader) = book.worksheet_cells_reader(name) {
                    self.check_values(|| reader.next_cell().ok()?)?;
                }
                if let Ok(mut reader) = book.worksheet_cells_reader(name) {
                    self.check_formulas(|| reader.next_formula().ok()?)?;
                }
            }
            Sheets::Xlsb(book) => {
                if let Ok(mut reader) = book.worksheet_cells_reader(name) {
                    self.check_values(|| reader.next_cell().ok()?)?;
                }
                if let Ok(mut reader) = book.worksheet_cells_reader(name) {
                    self.check_formulas(|| reader.next_formula().ok()?)?;
                }
            }
            Sheets::Xls(_) | Sheets::Ods(_) => {}
        }
        Ok(())
    }

    fn check_values<'a>(
        self,
        mut next: impl FnMut() -> Option<Cell<DataRef<'a>>>,
    ) -> io::Result<()> {
        let mut extent = SheetExtent::default();
        while let Some(cell) = next() {
            let text_bytes = match cell.get_value() {
                DataRef::Empty => continue,
                DataRef::SharedString(text) => text.len(),
                DataRef::String(text) => text.len(),
                _ => 0,
            };
            extent.add_cell(cell.get_position(), text_bytes);
            self.check(extent.memory())?;
        }
        Ok(())
    }

    fn check_formulas(self, mut next: impl FnMut() -> Option<Cell<String>>) -> io::Result<()> {
        let mut extent = SheetExtent::default();
        while let Some(cell) = next() {
            if !cell.get_value().is_empty() {
                extent.add_cell(cell.get_position(), cell.get_value().len());
                self.check(extent.memory())?;
            }
        }
        Ok(())
    }

    /// Checks all sheets of an OpenDocument workbook, given its `content.xml`.
    pub(super) fn check_ods(self, content: impl Read) -> io::Result<()> {
        let mut reader = quick_xml::Reader::from_reader(BufReader::new(content));
        // As lenient as the reader, so that nothing is hidden behind a syntax error.
        let config = reader.config_mut();
        config.check_end_names = false;
        config.allow_unmatched_ends = true;
        config.expand_empty_elements = true;
        let (mut buffer, mut sheets) = (Vec::new(), OdsSheets::default());
        loop {
            buffer.clear();
            match reader.read_event_into(&mut buffer) {
                Ok(Event::Start(element)) => sheets.start(&element),
                Ok(Event::End(element)) => sheets.end(element.name().as_ref()),
                Ok(Event::Text(text)) => sheets.text(text.len() as u64),
                Ok(Event::CData(text)) => sheets.text(text.len() as u64),
                Ok(Event::GeneralRef(_)) => sheets.text(4),
                Ok(Event::Eof) | Err(_) => return Ok(()),
                Ok(_) => {}
            }
            self.check(sheets.memory())?;
        }
    }

    /// Checks all sheets of an `.xls` workbook.
    pub(super) fn check_xls(self, file: &[u8]) -> io::Result<()> {
        let Some(stream) = xls_stream(file) else {
            return Ok(());
        };
        let globals = || records(&stream).take_while(|(kind, _)| *kind != END);
        let strings = globals()
            .skip_while(|(kind, _)| *kind != SHARED_STRINGS)
            .enumerate();
        let strings = strings.take_while(|(index, (kind, _))| *index == 0 || *kind == CONTINUE);
        let strings = shared_string_lengths(strings.map(|(_, (_, data))| data));
        let mut memory = 0_u64;
        for (_, sheet) in globals().filter(|(kind, _)| *kind == SHEET) {
            let offset = sheet
                .first_chunk()
                .map(|offset| u32::from_le_bytes(*offset));
            let sheet = offset.and_then(|offset| stream.get(offset as usize..));
            let (extent, length) = xls_extent(sheet.unwrap_or_default(), &strings);
            memory = memory
                .saturating_add(extent.memory())
                .saturating_add(length);
            self.check(memory)?;
        }
        Ok(())
    }
}

/// The current position in an OpenDocument workbook and the memory counted so far.
#[derive(Default)]
struct OdsSheets {
    /// Memory of the completed sheets.
    finished: u64,
    extent: SheetExtent,
    /// Current row and column. The next field holds their repeat counts.
    position: (u64, u64),
    repeats: (u64, u64),
    /// Bytes of text in the current cell, and whether it has a value. `None` between cells.
    cell: Option<(u64, bool)>,
}

impl OdsSheets {
    fn start(&mut self, element: &BytesStart<'_>) {
        let count = |name: &str| {
            let attribute = element.try_get_attribute(name).ok().flatten();
            attribute
                .and_then(|attribute| attribute.value.trim().parse().ok())
                .unwrap_or(1)
        };
        match element.name().as_ref() {
            "table:table-row" => self.repeats.0 = count("table:number-rows-repeated"),
            "table:table-cell" | "table:covered-table-cell" => {
                self.repeats.1 = count("table:number-columns-repeated");
                let mut attributes = element.attributes();
                let values = attributes.with_checks(false).flatten().filter(|attribute| {
                    let name: &str = attribute.key.as_ref();
                    name.starts_with("office:") || name == "table:formula"
                });
                let bytes: u64 = values.map(|attribute| attribute.value.len() as u64).sum();
                self.cell = Some((bytes, bytes > 0));
            }
            "text:s" => self.text(count("text:c")),
            _ => self.text(1),
        }
    }

    fn text(&mut self, length: u64) {
        if let Some((bytes, _)) = &mut self.cell {
            *bytes = bytes.saturating_add(length);
        }
    }

    fn end(&mut self, name: &str) {
        match name {
            "table:table-cell" | "table:covered-table-cell" => {
                if let Some((bytes, true)) = self.cell.take() {
                    self.extent.add(self.position, self.repeats, bytes);
                    // The reader fills each row from its first column.
                    self.extent.add((self.position.0, 0), (0, 0), 0);
                }
                self.position.1 = self.position.1.saturating_add(self.repeats.1);
            }
            "table:table-row" => {
                self.position = (self.position.0.saturating_add(self.repeats.0), 0);
            }
            "table:table" if self.cell.is_none() => {
                *self = Self {
                    finished: self.memory(),
                    ..Self::default()
                };
            }
            _ => {}
        }
    }

    fn memory(&self) -> u64 {
        self.finished.saturating_add(self.extent.memory())
    }
}

pub(super) fn xls_stream(file: &[u8]) -> Option<Vec<u8>> {
    let mut container = cfb::CompoundFile::open(Cursor::new(file)).ok()?;
    let name = ["Workbook", "Book"]
        .into_iter()
        .find(|name| container.is_stream(name))?;
    let mut stream = Vec::new();
    container
        .open_stream(name)
        .ok()?
        .read_to_end(&mut stream)
        .ok()?;
    Some(stream)
}

/// Splits a stream into records, each with its type.
pub(super) fn records(mut stream: &[u8]) -> impl Iterator<Item = (u16, &[u8])> {
    std::iter::from_fn(move || {
        let (kind, length) = (take_u16(&mut stream)?, take_u16(&mut stream)?);
        Some((kind, stream.split_off(..usize::from(length))?))
    })
}

pub(super) fn take_u16(data: &mut &[u8]) -> Option<u16> {
    let bytes = data.split_off(..2)?;
    Some(u16::from_le_bytes([bytes[0], bytes[1]]))
}

/// Returns the extent and byte length of the sheet at the start of `stream`.
fn xls_extent(stream: &[u8], strings: &[u32]) -> (SheetExtent, u64) {
    let (mut extent, mut length, mut depth) = (SheetExtent::default(), 0, 0_usize);
    for (kind, mut data) in records(stream) {
        length += data.len() as u64 + 4;
        let size = data.len() as u64;
        let position = take_u16(&mut data).zip(take_u16(&mut data));
        let position = position.map(|(row, column)| (u64::from(row), u64::from(column)));
        match (kind, position) {
            // Embedded charts have their own begin and end records.
            (BEGIN, _) => depth += 1,
            (END, _) if depth <= 1 => break,
            (END, _) => depth -= 1,
            (NUMBER_CELLS, Some(position)) => {
                extent.add(position, (1, size.saturating_sub(6) / 6), 0);
            }
            (SHARED_STRING_CELL, Some(position)) => {
                let index = data.get(2..).and_then(<[u8]>::first_chunk);
                let text = index.and_then(|index| strings.get(u32::from_le_bytes(*index) as usize));
                extent.add(position, (1, 1), text.copied().unwrap_or(0).into());
            }
            (_, Some(position)) if OTHER_CELLS.contains(&kind) => extent.add(position, (1, 1), 0),
            _ => {}
        }
    }
    (extent, length)
}

/// Returns the length in bytes of each shared string, given the records that hold them.
fn shared_string_lengths<'a>(mut records: impl Iterator<Item = &'a [u8]>) -> Vec<u32> {
    // The table begins with two counts.
    let mut data = records
        .next()
        .and_then(|first| first.get(8..))
        .unwrap_or_default();
    let next_length = || {
        while data.is_empty() {
            data = records.next()?;
        }
        let (characters, flags) = (take_u16(&mut data)?, *data.split_off_first()?);
        let mut trailer = 0;
        if flags & 8 != 0 {
            trailer += 4 * usize::from(take_u16(&mut data)?);
        }
        if flags & 4 != 0 {
            trailer +=
                usize::from(take_u16(&mut data)?) + (usize::from(take_u16(&mut data)?) << 16);
        }
        // A string that continues in the next record repeats its character width flag there.
        let (mut remaining, mut width) = (usize::from(characters), 1 + usize::from(flags & 1));
        while remaining * width > data.len() {
            remaining -= data.len() / width;
            data = records.next()?;
            width = 1 + usize::from(data.split_off_first()? & 1);
        }
        data = &data[remaining * width..];
        while trailer > data.len() {
            trailer -= data.len();
            data = records.next()?;
        }
        data = &data[trailer..];
        Some(2 * u32::from(characters))
    };
    std::iter::from_fn(next_length).collect()
}
