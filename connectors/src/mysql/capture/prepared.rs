//! Transactions of applications that are prepared and not yet committed (XA).
//!
//! The log tells of their rows when they are prepared, and no snapshot sees them until they are committed: a copy of that
//! moment would lack what stands in the log before it.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::{
    piece::{At, end_of_log},
    value::hex,
};
use crate::mysql::{
    address::Address,
    failure::Failure,
    session::{Session, TextRow},
};

/// MySQL's errors for `XA RECOVER` without the privilege `XA_RECOVER_ADMIN`.
const DENIED: [u16; 2] = [1227, 1401];
/// Between two looks at transactions that are waited for.
const PAUSE: Duration = Duration::from_millis(20);

/// Lists the prepared transactions; nothing if there may be some and the account may not list them. The privilege is not needed
/// on a server whose applications have not used XA since it started.
pub(super) async fn list(session: &mut Session) -> Result<Option<Vec<TextRow>>, Failure> {
    match session.rows("XA RECOVER").await {
        Err(failure) if failure.code().is_some_and(|code| DENIED.contains(&code)) => {
            let sql = "SHOW GLOBAL STATUS LIKE 'Com_xa_start'";
            let started = session.row(sql).await?.and_then(|row| row.number(1));
            Ok((started == Some(0)).then(Vec::new))
        }
        rows => rows.map(Some),
    }
}

/// Lists the prepared transactions.
pub(super) async fn pending(session: &mut Session) -> Result<Vec<TextRow>, Failure> {
    list(session).await?.ok_or_else(|| {
        Failure::Login(
            "applications use XA transactions on this server, and a snapshot must wait for the prepared ones or it misses their \
             rows; run `GRANT XA_RECOVER_ADMIN ON *.* TO` this user"
                .to_owned(),
        )
    })
}

/// Waits until prepared transactions have ended. Returns false, and leaves those that remain, if the deadline passes first.
pub(super) async fn wait_for_end(
    session: &mut Session,
    waited_for: &mut Vec<TextRow>,
    deadline: Instant,
) -> Result<bool, Failure> {
    while !waited_for.is_empty() && Instant::now() < deadline {
        sleep(PAUSE).await;
        let now = pending(session).await?;
        waited_for.retain(|row| now.contains(row));
    }
    Ok(waited_for.is_empty())
}

/// Returns how many such transactions the server has committed so far; nothing while one is prepared. None came between two
/// equal answers that stayed unseen.
pub(super) async fn committed(session: &mut Session) -> Result<Option<String>, Failure> {
    if !pending(session).await?.is_empty() {
        return Ok(None);
    }
    let count = session
        .row("SHOW GLOBAL STATUS LIKE 'Com_xa_commit'")
        .await?;
    Ok(count.map(|row| row.text(1)))
}

/// Shortens the id of a transaction, as every place has those that are prepared.
pub(super) fn hashed(id: &str) -> u32 {
    crc32fast::hash(id.as_bytes())
}

/// Spells an id as the log does, in lower case.
pub(super) fn spelled(format: u32, (first, second): (&[u8], &[u8])) -> String {
    format!("x'{}',x'{}',{format}", hex(first), hex(second))
}

/// Transactions that the server does not know any more, and where its log ended then.
pub(super) struct Doubtful {
    pub(super) ids: Vec<u32>,
    pub(super) until: At,
}

/// Looks which of some transactions are gone. Their end stands in the log, or a crash of the server took them: it may have
/// written into the log what it had not prepared yet.
pub(super) async fn doubtful(address: &Address, ids: &[u32]) -> Result<Doubtful, Failure> {
    let mut session = Session::connect(address).await?;
    let rows = session.rows("XA RECOVER").await?;
    let known: Vec<u32> = rows.iter().filter_map(id).collect();
    Ok(Doubtful {
        ids: ids
            .iter()
            .filter(|id| !known.contains(id))
            .copied()
            .collect(),
        until: end_of_log(&mut session).await?,
    })
}

/// Reads a row of `XA RECOVER`: format, length of both parts, and the parts.
fn id(row: &TextRow) -> Option<u32> {
    let data = row.fields().nth(3)??;
    let (first, rest) = data.split_at_checked(row.number(1)? as usize)?;
    let second = rest.get(..row.number(2)? as usize)?;
    Some(hashed(&spelled(row.number(0)? as u32, (first, second))))
}
