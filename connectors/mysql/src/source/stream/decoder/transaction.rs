//! State of the transaction being decoded.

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
            let (number, domain) = (body.u64()?, body.u32()?);
            transaction.gtid = Some(TransactionGtid::MariaDb(domain, event.server_id, number));
            // The event replaces BEGIN, unless a standalone statement follows.
            transaction.is_multi_statement = body.u8()? & STANDALONE == 0;
            return Ok(transaction);
        }
        transaction.is_multi_statement = false;
        // Tagged GTIDs use a different format and are left out of the GTID set. At worst, the
        // transaction is emitted again after a failover.
        if event.kind == kind::TAGGED_GTID {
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
