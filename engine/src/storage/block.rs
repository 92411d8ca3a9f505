//! The on-disk format of a [`RowBlock`]: envelope format 6.
//!
//! The log numbers records, so a block of N rows is N - 1 placeholders followed by one record with
//! the data. The data comes last, so that trimming the stream never removes a row that a sink
//! still needs. The format is specified in `docs/formats/envelope.md`.

use bytes::Bytes;
use hermod_sdk::{BlockColumn, BlockEncoding, Message, RowBlock};
use hermod_wal::{Batch, StreamId};

use super::{
    envelope::{self, RowSchemaEncoding, RowSchemaResolver},
    wire::{WireError, WireFieldReader, put_bytes},
};

/// The format, operation and flags, which are followed by the ingest time as in any envelope.
const PREFIX: [u8; 3] = [6, 4, 0];
const DISTANCE_OFFSET: usize = 11;
const HEADER_BYTES: usize = 15;

const _: () = assert!(envelope::FORMAT != PREFIX[0], "this format number is taken");

/// Appends one record for each row of a message's block.
pub(crate) fn append(
    message: &Message,
    block: &RowBlock,
    schema_encoding: RowSchemaEncoding,
    stream: StreamId,
    batch: &mut Batch,
) {
    for distance in (1..block.rows).rev() {
        batch.append(stream, &header(message, distance));
    }
    batch.append_with(stream, |out| encode(message, block, schema_encoding, out));
}

/// Returns how many records after this one the data of its block is, or `None` if the record is an
/// ordinary message.
pub(crate) fn distance(record: &[u8]) -> Option<u64> {
    if !record.starts_with(&PREFIX) {
        return None;
    }
    let bytes = record.get(DISTANCE_OFFSET..)?.first_chunk()?;
    Some(u32::from_le_bytes(*bytes).into())
}

/// Decodes the last record of a block.
pub(crate) fn decode(
    record: &Bytes,
    resolve_schema: RowSchemaResolver<'_>,
) -> Result<Message, WireError> {
    if distance(record) != Some(0) {
        return Err(WireError::Unknown {
            what: "format of a block's last record",
            value: record.first().copied().unwrap_or_default().into(),
            at: 0,
        });
    }

    let body = record.slice(HEADER_BYTES..);
    let mut fields = WireFieldReader::new(&body);
    let encoding = match fields.u8()? {
        1 => BlockEncoding::PostgresText,
        2 => BlockEncoding::PostgresBinary,
        other => {
            return Err(WireError::Unknown {
                what: "block encoding",
                value: other.into(),
                at: HEADER_BYTES,
            });
        }
    };
    let rows = fields.u32()?;
    let mut columns = Vec::new();
    for _ in 0..fields.u16()? {
        columns.push(BlockColumn::new(fields.u32()?, fields.u32()? as i32));
    }
    let mut block = RowBlock::new(encoding, rows, columns, fields.bytes()?);
    block.layout = fields.bytes()?;

    let message = envelope::decode(&fields.rest(), resolve_schema)?.message;
    Ok(message.with_block(block))
}

fn header(message: &Message, distance: u32) -> [u8; HEADER_BYTES] {
    let mut header = [0; HEADER_BYTES];
    header[..PREFIX.len()].copy_from_slice(&PREFIX);
    header[PREFIX.len()..DISTANCE_OFFSET].copy_from_slice(&message.ingest_time_ms.to_le_bytes());
    header[DISTANCE_OFFSET..].copy_from_slice(&distance.to_le_bytes());
    header
}

fn encode(
    message: &Message,
    block: &RowBlock,
    schema_encoding: RowSchemaEncoding,
    out: &mut Vec<u8>,
) {
    out.extend_from_slice(&header(message, 0));
    out.push(block.encoding as u8);
    out.extend_from_slice(&block.rows.to_le_bytes());
    out.extend_from_slice(&(block.columns.len() as u16).to_le_bytes());
    for column in &block.columns {
        out.extend_from_slice(&column.type_id.to_le_bytes());
        out.extend_from_slice(&column.modifier.to_le_bytes());
    }
    put_bytes(out, &block.data);
    put_bytes(out, &block.layout);
    envelope::encode(message, None, schema_encoding, out);
}

#[cfg(test)]
mod tests {
    use hermod_formats::internal::block::expand;

    use super::*;

    const GOLDEN: &[u8] = include_bytes!("../../testdata/envelope/format-6.bin");

    #[test]
    fn golden_block_keeps_its_bytes_and_rows() {
        let golden = Bytes::from_static(GOLDEN);
        let message = decode(&golden, &|_| None).unwrap();
        let mut encoded = Vec::new();
        encode(
            &message,
            message.block().unwrap(),
            RowSchemaEncoding::Inline,
            &mut encoded,
        );
        assert_eq!(encoded, GOLDEN);

        let rows = expand(&message).unwrap();
        assert_eq!(rows.len(), 2);
        assert_eq!(&*rows[1].id, "0/1/9.3:2");
        assert_eq!(rows[1].payload.bytes(), r#"{"id":-8}"#);
        assert_eq!(rows[1].key.as_deref(), Some(&b"-8"[..]));
        assert_eq!(envelope::read_ingest_time(&golden).unwrap().ms, 1000);
    }

    #[test]
    fn i6_block_is_never_read_as_a_message_or_in_part() {
        let golden = Bytes::from_static(GOLDEN);
        assert!(envelope::decode(&golden, &|_| None).is_err());
        for length in 0..golden.len() {
            assert!(decode(&golden.slice(..length), &|_| None).is_err());
        }

        let message = decode(&golden, &|_| None).unwrap();
        let mut block = message.block().unwrap().clone();
        while !block.data.is_empty() {
            block.data.truncate(block.data.len() - 1);
            assert!(expand(&message.clone().with_block(block.clone())).is_err());
        }
    }
}
