//! Reads a buffer stream outside of delivery, as if every row of a block were a record of its own.

use std::{cell::RefCell, sync::Arc};

use bytes::Bytes;
use hermod_formats::internal::block::expand;
use hermod_sdk::{Message, Operation, RowSchema};
use hermod_wal::{Log, LogReadLimit, LogStreamRecord, ReadVisibility, Seq, StreamId};

use super::{
    block,
    envelope::{self, CachedRowSchema, RowSchemaEncoding},
    row_schemas::BufferRowSchemas,
    wire::WireError,
};

/// Decodes the message in a buffer stream record, for tools that inspect the log. The last record
/// of a block has the block's data as its payload, and the others say how far away that is.
///
/// # Errors
/// Fails if the record is not a valid envelope.
pub fn decode_buffered_message(record: &Bytes) -> Result<Message, WireError> {
    // Row schemas are stored elsewhere in the log. A placeholder is enough here: only the column
    // names are missing.
    let placeholder = CachedRowSchema::new(Arc::new(RowSchema::default()));
    let resolve_schema = |_| Some(placeholder.clone());
    match block::distance(record) {
        None => Ok(envelope::decode(record, &resolve_schema)?.message),
        Some(0) => {
            let mut message = block::decode(record, &resolve_schema)?;
            if let Some(data) = message.block().map(|block| block.data.clone()) {
                message.payload = data.into();
            }
            Ok(message)
        }
        Some(distance) => {
            let note = format!("a row of the block stored {distance} records later");
            Ok(Message::new("", note).with_operation(Operation::Snapshot))
        }
    }
}

/// Replaces the records of blocks with the envelopes of their rows.
pub(crate) struct RowRecords<'a> {
    log: &'a Log,
    stream: StreamId,
    /// The last sequence number and the rows of the block read last. No rows if it is unreadable.
    cached: RefCell<Option<(u64, Vec<Message>)>>,
}

impl<'a> RowRecords<'a> {
    pub(crate) fn new(log: &'a Log, stream: StreamId) -> Self {
        Self {
            log,
            stream,
            cached: RefCell::default(),
        }
    }

    /// Returns ordinary envelopes only. Leaves out the rows of damaged blocks, which delivery
    /// reports. Blocks on disk I/O.
    pub(crate) fn resolve(
        &self,
        records: Vec<LogStreamRecord>,
        row_schemas: &BufferRowSchemas,
    ) -> impl Iterator<Item = LogStreamRecord> {
        records.into_iter().filter_map(move |mut record| {
            if let Some(distance) = block::distance(&record.payload) {
                record.payload = self.encode_row(record.seq.0, distance, row_schemas)?;
            }
            Some(record)
        })
    }

    fn encode_row(&self, seq: u64, distance: u64, row_schemas: &BufferRowSchemas) -> Option<Bytes> {
        let last = seq + distance;
        let mut cached = self.cached.borrow_mut();
        cached.take_if(|(cached_last, _)| *cached_last != last);
        let (_, rows) = cached
            .get_or_insert_with(|| (last, self.read_block(last, row_schemas).unwrap_or_default()));

        let row = rows.iter().nth_back(distance as usize)?;
        let schema_encoding = match row_schemas.find(row.row()?.shape().id()) {
            Some(_) => RowSchemaEncoding::ById,
            None => RowSchemaEncoding::Inline,
        };
        let mut encoded = Vec::new();
        envelope::encode(row, None, schema_encoding, &mut encoded);
        Some(encoded.into())
    }

    fn read_block(&self, last: u64, row_schemas: &BufferRowSchemas) -> Option<Vec<Message>> {
        let limit = LogReadLimit {
            records: 1,
            bytes: 1,
        };
        let record = self
            .log
            .read(self.stream, Seq(last), limit, ReadVisibility::Durable)
            .ok()?
            .pop()?;
        let message = block::decode(&record.payload, &|id| row_schemas.find(id)).ok()?;
        expand(&message).ok()
    }
}
