//! State of the transaction being decoded.

use super::rollback::RevocableRows;
use crate::source::{
    codec::binlog::{
        BinlogParseError,
        bytes::BinlogCursor,
        event::{BinlogEvent, kind},
    },
    snapshot::xa::format_xid,
};

pub(crate) struct BinlogTransaction {
    /// Start position as `file:offset`. Message IDs append an index to it.
    pub(crate) id_prefix: String,
    /// Index of the next message.
    pub(crate) index: u64,
    /// Number of row events read, including those of uncaptured tables.
    pub(crate) events: u64,
    /// Number of messages emitted.
    pub(crate) emitted: u64,
    /// Row event and row number of the last message emitted from a row event.
    pub(crate) progress: (u64, u64),
    /// The rows that the server may still roll back, in an XA transaction or after a savepoint.
    pub(super) revocable: Option<Vec<RevocableRows>>,
    /// Whether the transaction may contain more than one statement.
    pub(crate) is_multi_statement: bool,
    pub(crate) gtid: Option<TransactionGtid>,
    /// Original commit time, if the server logs it precisely.
    pub(crate) time_ms: Option<i64>,
}

/// A global transaction identifier.
pub(crate) enum TransactionGtid {
    Mysql(String, u64),
    MariaDb(u32, u32, u64),
}

impl BinlogTransaction {
    /// Creates a transaction without a GTID.
    pub(crate) fn new(id_prefix: String) -> Self {
        Self {
            id_prefix,
            index: 0,
            events: 0,
            emitted: 0,
            progress: (0, 0),
            revocable: None,
            is_multi_statement: true,
            gtid: None,
            time_ms: None,
        }
    }

    /// Parses the GTID event that starts a transaction.
    pub(crate) fn read(event: &BinlogEvent, id_prefix: String) -> Result<Self, BinlogParseError> {
        let mut body = BinlogCursor::new(&event.body, "a GTID event");
        let mut transaction = Self::new(id_prefix);
        if event.kind == kind::MARIADB_GTID {
            const STANDALONE: u8 = 1;
            const PREPARED_XA: u8 = 64;
            let (number, domain) = (body.u64()?, body.u32()?);
            transaction.gtid = Some(TransactionGtid::MariaDb(domain, event.server_id, number));
            // The event replaces BEGIN or XA START, unless a standalone statement follows.
            let flags = body.u8()?;
            transaction.is_multi_statement = flags & STANDALONE == 0;
            transaction.revocable = (flags & PREPARED_XA != 0).then(Vec::new);
            return Ok(transaction);
        }
        transaction.is_multi_statement = false;
        if event.kind == kind::TAGGED_GTID {
            transaction.read_tagged(body)?;
            return Ok(transaction);
        }
        body.u8()?;
        let server: [u8; 16] = body.array()?;
        let number = body.u64()?;
        if event.kind == kind::GTID {
            transaction.gtid = Some(TransactionGtid::Mysql(format_uuid(server), number));
        }
        transaction.time_ms = commit_time(&mut body);
        Ok(transaction)
    }

    /// Source: MySQL, `Gtid_event::define_fields`. Three header integers are followed by fields in
    /// the order of their IDs, each preceded by its ID. Signed integers are zigzag-encoded.
    fn read_tagged(&mut self, mut body: BinlogCursor<'_>) -> Result<(), BinlogParseError> {
        for _ in 0..3 {
            body.varint()?;
        }
        let (mut server, mut number, mut tag) = ([0_u8; 16], 0, String::new());
        while !body.rest.is_empty() {
            match body.varint()? {
                1 => {
                    for byte in &mut server {
                        *byte = body.varint()? as u8;
                    }
                }
                2 => number = body.varint()? >> 1,
                3 => {
                    let length = body.varint()? as usize;
                    tag = String::from_utf8_lossy(body.take(length)?).to_lowercase();
                }
                // The commit time, and the original one if the transaction was replicated.
                6 | 7 => self.time_ms = Some((body.varint()? / 1000) as i64),
                // Flags and logical timestamps.
                0 | 4 | 5 => {
                    body.varint()?;
                }
                _ => break,
            }
        }
        let mut name = format_uuid(server);
        if !tag.is_empty() {
            name = format!("{name}:{tag}");
        }
        self.gtid = Some(TransactionGtid::Mysql(name, number));
        Ok(())
    }
}

fn format_uuid(bytes: [u8; 16]) -> String {
    let number = u128::from_be_bytes(bytes);
    let digits = format!("{number:032x}");
    let parts = [0..8, 8..12, 12..16, 16..20, 20..32];
    parts.map(|part| &digits[part]).join("-")
}

/// Reads the commit time, preferring the original one if the transaction was replicated from
/// another server.
///
/// Source: MySQL, `Gtid_event`. The immediate commit timestamp is seven bytes of microseconds, and
/// its high bit indicates that the original timestamp follows. MySQL 5.7 has neither.
fn commit_time(body: &mut BinlogCursor<'_>) -> Option<i64> {
    const ORIGINAL_FOLLOWS: u64 = 1 << 55;
    body.take(17).ok()?;
    let mut micros = body.uint_le(7).ok()?;
    if micros & ORIGINAL_FOLLOWS != 0 {
        micros = body.uint_le(7).ok()?;
    }
    Some((micros / 1000) as i64)
}

/// Returns the XID of a prepared transaction as it appears in statements, or `None` for a one-phase
/// commit.
pub(crate) fn parse_prepared_xid(body: &[u8]) -> Result<Option<String>, BinlogParseError> {
    let mut body = BinlogCursor::new(body, "an XA prepare event");
    let is_committed = body.u8()? != 0;
    let format = body.u32()?;
    let (gtrid, bqual) = (body.u32()? as usize, body.u32()? as usize);
    let (gtrid, bqual) = (body.take(gtrid)?, body.take(bqual)?);
    let id = format_xid(format, gtrid, bqual);
    Ok((!is_committed).then_some(id))
}
