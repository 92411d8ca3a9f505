//! Lists the server's open write transactions.
//!
//! `INNODB_TRX` is served from a cache, which the server refreshes only if nobody has read it for
//! 100 ms. Clients that take turns reading it can thus keep it out of date indefinitely.
//!
//! Source: MySQL manual, "Persistence and Consistency of InnoDB Transaction and Locking
//! Information".

use std::{
    hash::{BuildHasher as _, RandomState},
    time::Duration,
};

use crate::{client::MysqlSession, error::MysqlSessionError};

/// Long enough for the cache to expire after this session's previous read.
const CACHE_DELAY_MS: u64 = 150;
/// With the backoff, the attempts take about 20 seconds.
const ATTEMPTS_MAX: u32 = 8;
/// `ER_SPECIFIC_ACCESS_DENIED_ERROR`: the account lacks the PROCESS privilege.
const ACCESS_DENIED: u16 = 1227;

/// Returns the IDs of the open write transactions, or `None` if no current list is available.
pub(super) async fn list_open(
    session: &mut MysqlSession,
) -> Result<Option<Vec<String>>, MysqlSessionError> {
    for attempt in 0..ATTEMPTS_MAX {
        // The random backoff lets competing sources leave a gap for the refresh.
        let nonce = RandomState::new().hash_one(attempt);
        let backoff_ms = nonce % (CACHE_DELAY_MS << attempt);
        tokio::time::sleep(Duration::from_millis(backoff_ms.max(CACHE_DELAY_MS))).await;

        match list_if_current(session, nonce).await {
            Ok(None) => {}
            Err(error) if error.code() == Some(ACCESS_DENIED) => break,
            result => return result,
        }
    }

    Ok(None)
}

/// The list is current if it shows this very query, which runs in a transaction for that purpose.
async fn list_if_current(
    session: &mut MysqlSession,
    nonce: u64,
) -> Result<Option<Vec<String>>, MysqlSessionError> {
    let query = format!(
        "SELECT trx_query LIKE '%{nonce}%', trx_rows_modified > 0, trx_id \
         FROM information_schema.INNODB_TRX"
    );
    session
        .run("START TRANSACTION WITH CONSISTENT SNAPSHOT")
        .await?;
    let result = session.rows(&query).await;
    let committed = session.run("COMMIT").await;
    let rows = result?;
    committed?;

    let is_current = rows.iter().any(|row| row.text(0) == "1");
    let writers = rows.iter().filter(|row| row.text(1) == "1");
    Ok(is_current.then(|| writers.map(|row| row.text(2)).collect()))
}
