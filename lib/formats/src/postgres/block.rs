//! Converts a [`RowBlock`] to the messages that it stands for.
//!
//! A block's layout has two bytes for each column (its JSON encoding, and its array delimiter or
//! 0), followed by the [`RowLocation`] or [`RecordLocation`] of each row. Otherwise the block's ID ends with
//! `:NUMBER`, from which the IDs of its rows count up. See `docs/formats/envelope.md`.

use std::fmt::{self, Write as _};

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use hermod_sdk::{ConnectorError, ErrorKind, Message, RowBlock, Text};

pub use super::copy_fields::{NULL_FIELD, unescape};
pub(crate) use super::copy_fields::{escape, needs_escape};
use super::{
    binary::{PgBinaryType, put_digits},
    copy_fields::{CopyFields, CopyValue},
    value_json::{self, PgJsonEncoding, PgValueFormat},
};

/// Size of the allocations that rows share. A retained row keeps its whole allocation alive.
const BUFFER_BYTES: usize = 64 << 10;

/// A block's data does not match its description.
#[derive(Debug, thiserror::Error)]
#[error("block `{id}` of table `{table}` is malformed")]
pub struct MalformedBlock {
    id: Text,
    table: Text,
}

impl From<MalformedBlock> for ConnectorError {
    fn from(error: MalformedBlock) -> Self {
        Self::new(ErrorKind::Internal, error.to_string())
    }
}

/// A row's `ctid`. The ID of its message is that of the block, followed by `.PAGE:ITEM`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RowLocation {
    /// The page number.
    pub page: u32,
    /// The item number within the page.
    pub item: u16,
}

impl RowLocation {
    /// Parses a `tid` in PostgreSQL's binary format.
    #[inline]
    pub fn from_bytes([page @ .., high, low]: [u8; 6]) -> Self {
        Self {
            page: u32::from_be_bytes(page),
            item: u16::from_be_bytes([high, low]),
        }
    }
}

/// Where a record is in its file. The ID of its message is that of the block, followed by this.
#[derive(Clone, Copy, Debug)]
pub struct RecordLocation {
    /// The offset of its first byte.
    pub offset: u64,
    /// The CRC-32 of its text.
    pub checksum: u32,
}

impl RecordLocation {
    const BYTES: usize = 12;

    /// Appends the location to a block's layout.
    #[inline]
    pub fn push_to(self, layout: &mut Vec<u8>) {
        layout.extend_from_slice(&self.offset.to_be_bytes());
        layout.extend_from_slice(&self.checksum.to_be_bytes());
    }
}

impl fmt::Display for RecordLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "-{}-{:08x}", self.offset, self.checksum)
    }
}

/// Returns whether a binary block may have a column of this type.
pub fn decodes_binary(type_id: u32) -> bool {
    PgBinaryType::from_oid(type_id).is_some()
}

/// Returns whether a block should stay one, rather than be expanded by its source.
///
/// A few small rows are cheaper as messages, which share a write with other tables. A block over
/// 1 MiB has a row that may be too large for the log, which must not affect the others (I13).
pub fn is_worthwhile(block: &RowBlock) -> bool {
    (block.rows >= 256 || block.data.len() >= 256 << 10)
        && block.data.len() <= 1 << 20
        && !block.columns.is_empty()
}

/// Returns the text of each value in the row that starts at byte `offset` of a block's data, or
/// `None` if it is malformed. NULL is empty.
pub fn row_values(block: &RowBlock, offset: usize) -> Option<Vec<String>> {
    let mut fields = CopyFields::new(block.encoding, block.data.get(offset..)?);
    fields.begin_row(block.columns.len())?;
    let mut values = Vec::new();
    for column in &block.columns {
        values.push(match fields.read(PgBinaryType::from_oid(column.type_id))? {
            CopyValue::Null => String::new(),
            CopyValue::Text(text) => String::from_utf8_lossy(text).into_owned(),
        });
    }
    Some(values)
}

/// Encodes the layout of a block.
pub fn layout(formats: impl IntoIterator<Item = PgValueFormat>, rows: &[RowLocation]) -> Bytes {
    let mut layout: Vec<u8> = formats
        .into_iter()
        .flat_map(|format| [format.encoding as u8, format.delimiter.unwrap_or(0)])
        .collect();
    layout.reserve(6 * rows.len());
    for row in rows {
        layout.extend_from_slice(&row.page.to_be_bytes());
        layout.extend_from_slice(&row.item.to_be_bytes());
    }
    layout.into()
}

/// Returns the part of a block's layout that locates its rows.
pub fn row_layout(block: &RowBlock) -> &[u8] {
    block
        .layout
        .get(2 * block.columns.len()..)
        .unwrap_or_default()
}

/// Returns the locations of the rows of a table's block.
pub fn locations(block: &RowBlock) -> impl Iterator<Item = RowLocation> {
    row_layout(block)
        .as_chunks::<6>()
        .0
        .iter()
        .copied()
        .map(RowLocation::from_bytes)
}

/// Returns the rows of a message's block, the last of them with its position. A message without a
/// block stands for itself.
///
/// # Errors
/// [`MalformedBlock`] unless the data holds exactly the declared rows.
pub fn expand(message: &Message) -> Result<Vec<Message>, MalformedBlock> {
    let Some(block) = message.block() else {
        return Ok(vec![message.clone()]);
    };
    decode(message, block).ok_or_else(|| MalformedBlock {
        id: message.id.clone(),
        table: message.table.clone(),
    })
}

fn decode(message: &Message, block: &RowBlock) -> Option<Vec<Message>> {
    let mut decoder = BlockDecoder::new(message, block)?;
    let mut rows = Vec::with_capacity(message.row_count().min(block.data.len()));
    let row_layout = row_layout(block);
    if row_layout.len() == RecordLocation::BYTES * message.row_count() {
        for mut bytes in row_layout.chunks(RecordLocation::BYTES) {
            let location = RecordLocation {
                offset: bytes.get_u64(),
                checksum: bytes.get_u32(),
            };
            write!(decoder.out, "{}{location}", message.id).ok()?;
            let id = Text::try_from(decoder.out.split().freeze()).ok()?;
            rows.push(decoder.read_row(id)?);
        }
    } else {
        for location in locations(block) {
            let numbers = [(b'.', location.page.into()), (b':', location.item.into())];
            let id = decoder.id(&message.id, &numbers)?;
            rows.push(decoder.read_row(id)?);
        }
    }
    if rows.is_empty() {
        let (prefix, first) = message.id.rsplit_once(':')?;
        for number in (first.parse::<u64>().ok()?..).take(message.row_count()) {
            let id = decoder.id(prefix, &[(b':', number)])?;
            rows.push(decoder.read_row(id)?);
        }
    }

    rows.last_mut()?.position.clone_from(&message.position);
    (rows.len() == message.row_count() && decoder.fields.is_at_end()).then_some(rows)
}

struct ColumnDecoder {
    /// What precedes the value in the payload: a comma if needed, the name and a colon.
    prefix: BytesMut,
    format: PgValueFormat,
    binary_type: Option<PgBinaryType>,
    is_key: bool,
}

struct BlockDecoder<'a> {
    /// What all rows have in common.
    template: Message,
    columns: Vec<ColumnDecoder>,
    has_composite_key: bool,
    fields: CopyFields<'a>,
    out: BytesMut,
    key: BytesMut,
    id_suffix: Vec<u8>,
}

impl<'a> BlockDecoder<'a> {
    fn new(message: &Message, block: &'a RowBlock) -> Option<Self> {
        let row_schema = message.row()?.shape();
        let (formats, _) = block.layout.as_chunks::<2>();
        let mut columns = Vec::new();
        for (index, column) in row_schema.columns().iter().enumerate() {
            let mut prefix = BytesMut::from(if index == 0 { "" } else { "," });
            value_json::write_text(&mut prefix, column.name.as_bytes());
            prefix.put_u8(b':');

            let [encoding, delimiter] = *formats.get(index)?;
            columns.push(ColumnDecoder {
                prefix,
                format: PgValueFormat {
                    encoding: PgJsonEncoding::from_number(encoding)?,
                    delimiter: (delimiter != 0).then_some(delimiter),
                },
                binary_type: PgBinaryType::from_oid(block.columns.get(index)?.type_id),
                is_key: column.key,
            });
        }

        let mut template = message.clone();
        template.set_block(None);
        template.position = None;
        Some(Self {
            template,
            columns,
            has_composite_key: row_schema.key().count() > 1,
            fields: CopyFields::new(block.encoding, &block.data),
            out: BytesMut::with_capacity(BUFFER_BYTES.min(4 * block.data.len())),
            key: BytesMut::new(),
            id_suffix: Vec::new(),
        })
    }

    fn read_row(&mut self, id: Text) -> Option<Message> {
        let mut json_nulls = Vec::new();
        let mut has_key = self.has_composite_key;
        self.key.clear();

        self.fields.begin_row(self.columns.len())?;
        self.out.put_u8(b'{');
        for (index, column) in self.columns.iter().enumerate() {
            self.out.put_slice(&column.prefix);
            let start = self.out.len();
            match self.fields.read(column.binary_type)? {
                CopyValue::Null => self.out.put_slice(b"null"),
                CopyValue::Text(text) => {
                    if value_json::write(&mut self.out, column.format, text) {
                        json_nulls.push(index as u16);
                    }
                    if column.is_key && !self.has_composite_key {
                        self.key.put_slice(text);
                        has_key = true;
                    }
                }
            }
            if column.is_key && self.has_composite_key {
                self.key
                    .put_u8(if self.key.is_empty() { b'[' } else { b',' });
                self.key.put_slice(&self.out[start..]);
            }
        }
        self.out.put_u8(b'}');
        if self.has_composite_key {
            self.key.put_u8(b']');
        }

        let mut message = self.template.clone();
        message.payload = self.out.split().freeze().into();
        self.out.put_slice(&self.key);
        message.key = has_key.then(|| self.out.split().freeze());
        message.id = id;
        if !json_nulls.is_empty() {
            message.set_row(Some(
                self.template.row()?.clone().with_json_nulls(json_nulls),
            ));
        }
        Some(message)
    }

    fn id(&mut self, prefix: &str, numbers: &[(u8, u64)]) -> Option<Text> {
        self.id_suffix.clear();
        for &(separator, number) in numbers {
            self.id_suffix.push(separator);
            put_digits(&mut self.id_suffix, number, 1);
        }

        self.out.put_slice(prefix.as_bytes());
        self.out.put_slice(&self.id_suffix);
        Text::try_from(self.out.split().freeze()).ok()
    }
}
