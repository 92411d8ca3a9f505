//! Prepared but uncommitted XA transactions of applications.
//!
//! Their rows reach the binlog at prepare time but are invisible to reads until commit. A snapshot
//! taken in between would miss changes that precede its binlog position.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::chunk::{BinlogCoordinates, binlog_end};
use crate::{
    client::{MysqlSession, MysqlTextRow},
    config::MysqlConnectOptions,
    error::MysqlSessionError,
    source::codec::value::hex,
};

/// MySQL error codes for `XA RECOVER` without the `XA_RECOVER_ADMIN` privilege.
const ACCESS_DENIED: [u16; 2] = [1227, 1401];
/// Interval for polling transactions that are being waited for.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Lists the prepared transactions, or returns `None` if some may exist and the account may not
/// list them. The privilege is not needed if no application has used XA since the server started.
pub(crate) async fn list(
    session: &mut MysqlSession,
) -> Result<Option<Vec<MysqlTextRow>>, MysqlSessionError> {
    match session.rows("XA RECOVER").await {
        Err(error)
            if error
                .code()
                .is_some_and(|code| ACCESS_DENIED.contains(&code)) =>
        {
            let sql = "SHOW GLOBAL STATUS LIKE 'Com_xa_start'";
            let started = session.row(sql).await?.and_then(|row| row.number(1));
            Ok((started == Some(0)).then(Vec::new))
        }
        rows => rows.map(Some),
    }
}

/// Whether a read needs the server's list of prepared transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum XaListing {
    /// A transaction may have been prepared before the stream covered the table.
    Required,
    /// The stream has seen every prepared transaction that changed the table, so a missing
    /// privilege must not stop the source.
    Optional,
}

impl XaListing {
    /// Returns what a snapshot needs. An automatic one is of a table that is already captured.
    pub(crate) fn for_snapshot(is_automatic: bool) -> Self {
        if is_automatic {
            Self::Optional
        } else {
            Self::Required
        }
    }
}

/// Lists the prepared transactions.
pub(crate) async fn pending(
    session: &mut MysqlSession,
    listing: XaListing,
) -> Result<Vec<MysqlTextRow>, MysqlSessionError> {
    let fallback = (listing == XaListing::Optional).then(Vec::new);
    list(session).await?.or(fallback).ok_or_else(|| {
        MysqlSessionError::Login(
            "applications use XA transactions on this server, and a snapshot must wait for \
             prepared ones to avoid missing rows. Grant this user the privilege with \
             `GRANT XA_RECOVER_ADMIN ON *.* TO <user>`"
                .to_owned(),
        )
    })
}

/// Waits for prepared transactions to commit or roll back. If the deadline passes first, returns
/// `false` and leaves the remaining ones in `waited_for`.
pub(crate) async fn wait_for_end(
    session: &mut MysqlSession,
    waited_for: &mut Vec<MysqlTextRow>,
    deadline: Instant,
) -> Result<bool, MysqlSessionError> {
    while !waited_for.is_empty() && Instant::now() < deadline {
        sleep(POLL_INTERVAL).await;
        let still_pending = pending(session, XaListing::Required).await?;
        waited_for.retain(|row| still_pending.contains(row));
    }
    Ok(waited_for.is_empty())
}

/// Returns the server's count of XA commits, or `None` while a transaction is prepared. Two equal
/// counts mean that no XA transaction went unnoticed in between.
pub(crate) async fn commit_count(
    session: &mut MysqlSession,
    listing: XaListing,
) -> Result<Option<String>, MysqlSessionError> {
    if !pending(session, listing).await?.is_empty() {
        return Ok(None);
    }
    let count = session
        .row("SHOW GLOBAL STATUS LIKE 'Com_xa_commit'")
        .await?;
    Ok(count.map(|row| row.text(1)))
}

/// Hashes an XID to keep it short, since every position lists the prepared transactions.
pub(crate) fn hash_xid(id: &str) -> u32 {
    crc32fast::hash(id.as_bytes())
}

/// Formats an XID as it appears in the binlog, in lowercase.
pub(crate) fn format_xid(format: u32, gtrid: &[u8], bqual: &[u8]) -> String {
    format!("x'{}',x'{}',{format}", hex(gtrid), hex(bqual))
}

/// Prepared transactions that the server no longer lists, and the end of its binlog at the time of
/// the check.
pub(crate) struct InDoubtTransactions {
    pub(crate) ids: Vec<u32>,
    pub(crate) until: BinlogCoordinates,
}

/// Finds which of the given transactions the server no longer lists. Either the binlog has their
/// commit or rollback, or they were lost in a crash: the server may log a transaction before it has
/// prepared it.
pub(crate) async fn find_in_doubt(
    options: &MysqlConnectOptions,
    ids: &[u32],
) -> Result<InDoubtTransactions, MysqlSessionError> {
    let mut session = MysqlSession::connect(options).await?;
    let rows = session.rows("XA RECOVER").await?;
    let listed: Vec<u32> = rows.iter().filter_map(recovered_xid_hash).collect();
    Ok(InDoubtTransactions {
        ids: ids
            .iter()
            .filter(|id| !listed.contains(id))
            .copied()
            .collect(),
        until: binlog_end(&mut session).await?,
    })
}

/// Hashes the XID in an `XA RECOVER` row, which holds the format ID, the lengths of both parts, and
/// their data.
fn recovered_xid_hash(row: &MysqlTextRow) -> Option<u32> {
    let data = row.fields().nth(3)??;
    let (gtrid, rest) = data.split_at_checked(row.number(1)? as usize)?;
    let bqual = rest.get(..row.number(2)? as usize)?;
    Some(hash_xid(&format_xid(row.number(0)? as u32, gtrid, bqual)))
}
