//! Reads a long event without holding what no message can carry (I9).
//!
//! The result is an ordinary event in which such values are empty or marked as skipped. The size of
//! the event does not decide that: a value may belong to a column that is not captured, and the old
//! and the new row may become two messages.

use std::{
    collections::HashMap,
    pin::pin,
    task::{Context, Poll, Waker},
};

use bytes::Bytes;
use crc32fast::Hasher;
use hermod_sdk::internal::MessageSizeLimit;

use super::{BinlogDecoder, TableMapCacheEntry};
use crate::{
    client::LongPacket,
    error::MysqlSessionError,
    long_input::{LongInput, PartSource},
    source::codec::{
        binlog::{
            BinlogParseError,
            bytes::BinlogCursor,
            decompress::{self, CompressedTransaction},
            event::{
                BinlogEvent, CHECKSUM_BYTES, HEADER_BYTES, RowsEvent, RowsEventKind, kind, kind_of,
            },
        },
        table::{JsonColumnWriter, MysqlCapturedTable, count_present},
        value::{SKIPPED_MARK, SKIPPED_VALUE_BYTES},
    },
};

/// More than the header of a rows event, and than any value with a length of one or two bytes.
const LOOKAHEAD_BYTES: usize = 128 << 10;

impl BinlogDecoder {
    /// Reads an event for [`decode`](Self::decode).
    pub(crate) async fn read_long_event(
        &mut self,
        mut packet: LongPacket<'_>,
    ) -> Result<Bytes, MysqlSessionError> {
        // The status byte precedes the event.
        packet.consume(1, |_| {}).await?;

        let mut event = AbridgedEvent::new(packet, self.settings.size_limit);
        if self.has_checksum {
            event.checksum_bytes = CHECKSUM_BYTES;
        }
        event.read(&self.tables).await
    }
}

/// Decompresses the next event of a MySQL transaction.
pub(super) fn next_compressed_event(
    transaction: &mut CompressedTransaction,
    tables: &HashMap<u64, TableMapCacheEntry>,
    size_limit: MessageSizeLimit,
) -> Result<Option<BinlogEvent>, BinlogParseError> {
    transaction
        .next_event(|input| without_waiting(AbridgedEvent::new(input, size_limit).read(tables)))
}

/// Decompresses the row images of a MariaDB event.
pub(super) fn decompress_rows(
    table: &MysqlCapturedTable,
    rows: &RowsEvent<'_>,
    size_limit: MessageSizeLimit,
) -> Result<Vec<u8>, BinlogParseError> {
    decompress::abridged_event(rows.images, |input| {
        let mut images = AbridgedEvent::new(input, size_limit);
        without_waiting(images.copy_rows(table, rows))?;
        Ok(images.kept)
    })
}

fn without_waiting<T>(reading: impl Future<Output = T>) -> T {
    match pin!(reading).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(result) => result,
        Poll::Pending => unreachable!("decompression never waits"),
    }
}

/// An event while it is received.
struct AbridgedEvent<S> {
    input: LongInput<S>,
    size_limit: MessageSizeLimit,
    checksum_bytes: usize,
    /// The checksum of what was kept or skipped.
    received: Hasher,
    kept: Vec<u8>,
}

impl<S: PartSource> AbridgedEvent<S> {
    fn new(input: LongInput<S>, size_limit: MessageSizeLimit) -> Self {
        Self {
            input,
            size_limit,
            checksum_bytes: 0,
            received: Hasher::new(),
            kept: Vec::new(),
        }
    }

    async fn read(mut self, tables: &HashMap<u64, TableMapCacheEntry>) -> Result<Bytes, S::Error> {
        let head = self.input.peek(LOOKAHEAD_BYTES).await?.to_vec();
        let event_kind = kind_of(&head).unwrap_or_default();
        let body = head.get(HEADER_BYTES..).unwrap_or_default();

        let mut is_rest_needed = !kind::IGNORED.contains(&event_kind);
        if let Ok(Some(rows)) = RowsEvent::parse(event_kind, body)
            && let Some(entry) = tables.get(&rows.table_id)
        {
            match &entry.table {
                Some(table) if !rows.is_compressed && rows.columns == table.columns.len() => {
                    self.copy(head.len() - rows.images.len()).await?;
                    self.copy_rows(table, &rows).await?;
                }
                Some(_) => {}
                None => is_rest_needed = !entry.cascades.is_empty(),
            }
        }

        if !is_rest_needed {
            self.copy(head.len()).await?;
            while let bytes @ 1.. = self.bytes_ahead().await? {
                self.skip(bytes).await?;
            }
        }
        self.finish().await
    }

    async fn copy_rows(
        &mut self,
        table: &MysqlCapturedTable,
        rows: &RowsEvent<'_>,
    ) -> Result<(), S::Error> {
        while self.bytes_ahead().await? > 0 {
            self.copy_image(table, rows.present).await?;
            if rows.change == RowsEventKind::Update {
                self.copy_image(table, rows.present_after).await?;
            }
        }
        Ok(())
    }

    async fn copy_image(
        &mut self,
        table: &MysqlCapturedTable,
        present: &[u8],
    ) -> Result<(), S::Error> {
        let start = self.kept.len();
        let nulls_bytes = count_present(present, table.columns.len()).div_ceil(8);
        self.copy(nulls_bytes.max(1)).await?;
        let nulls = self.kept[start..].to_vec();

        let is_set = |bitmap: &[u8], index: usize| bitmap[index / 8] >> (index % 8) & 1 == 1;
        let columns: Vec<_> = (0..table.columns.len())
            .filter(|index| is_set(present, *index))
            .enumerate()
            .filter(|(ordinal, _)| !is_set(&nulls, *ordinal))
            .map(|(_, index)| &table.columns[index])
            .collect();

        let mut json_bytes = 0;
        for column in columns {
            json_bytes += self.copy_value(column, json_bytes).await?;
        }
        Ok(())
    }

    /// Copies a value, unless it is unused or takes a row of `json_bytes` beyond the limit. Returns
    /// how much it adds to the row at least.
    async fn copy_value(
        &mut self,
        column: &JsonColumnWriter,
        json_bytes: usize,
    ) -> Result<usize, S::Error> {
        let ahead = self.input.peek(LOOKAHEAD_BYTES).await?;
        let mut cursor = BinlogCursor::new(ahead, "a row");

        // A value that cannot be decoded is left for the decoder to report.
        let Some(prefix) = column.encoding.long_length_bytes() else {
            let decoded = column
                .encoding
                .write_binlog_value(&mut Vec::new(), &mut cursor);
            let bytes = decoded.map_or(ahead.len(), |_| ahead.len() - cursor.rest.len());
            self.copy(bytes).await?;
            return Ok(0);
        };
        let length = cursor.uint_le(prefix).unwrap_or_default() as usize;
        let added = column.encoding.json_bytes_min(length);

        if !column.is_captured {
            self.kept.resize(self.kept.len() + prefix, 0);
        } else if !column.is_key && self.size_limit.is_exceeded_by(json_bytes + added) {
            self.kept
                .extend(&SKIPPED_VALUE_BYTES.to_le_bytes()[..prefix]);
            self.kept.extend(*SKIPPED_MARK);
            self.kept.extend((length as u32).to_le_bytes());
        } else {
            self.copy(prefix + length).await?;
            return Ok(added);
        }
        self.skip(prefix + length).await?;
        Ok(0)
    }

    /// Copies the rest, and returns the event.
    async fn finish(mut self) -> Result<Bytes, S::Error> {
        while let bytes @ 1.. = self.bytes_ahead().await? {
            self.copy(bytes).await?;
        }

        if let Some(sent) = self.input.peek(CHECKSUM_BYTES).await?.first_chunk() {
            // I6: the new checksum is valid only if the one that was sent is.
            let damage = u32::from_le_bytes(*sent) ^ self.received.finalize();
            let checksum = crc32fast::hash(&self.kept) ^ damage;
            self.kept.extend(checksum.to_le_bytes());
        }
        Ok(self.kept.into())
    }

    /// Returns a number of bytes that follow before the checksum, which is 0 only if none do.
    async fn bytes_ahead(&mut self) -> Result<usize, S::Error> {
        let ahead = self.input.peek(LOOKAHEAD_BYTES).await?;
        Ok(ahead.len().saturating_sub(self.checksum_bytes))
    }

    async fn copy(&mut self, bytes: usize) -> Result<(), S::Error> {
        let keep = |part: &[u8]| {
            self.received.update(part);
            self.kept.extend_from_slice(part);
        };
        self.input.consume(bytes, keep).await
    }

    async fn skip(&mut self, bytes: usize) -> Result<(), S::Error> {
        self.input
            .consume(bytes, |part| self.received.update(part))
            .await
    }
}
