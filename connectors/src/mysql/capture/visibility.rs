//! Which of the binlog's transactions a read sees, found out without any lock (I11).
//!
//! A server writes a transaction to the binlog before it commits it in the storage engine; with semi-synchronous replication
//! the two can be seconds apart. A snapshot taken in between lacks rows that the stream has already passed.
//!
//! MariaDB tells the binlog position of a snapshot. MySQL does not, but it lists the transactions that are in between: each owns
//! its GTID (`gtid_owned`), or counts as `Ongoing_anonymous_transaction_count` where GTIDs are off, from before it is logged
//! until after the engine has committed it. With `binlog_order_commits`, these are always the last ones in the binlog.
//!
//! Source: MySQL, `MYSQL_BIN_LOG::ordered_commit`; MySQL manual, "Enabling GTID Transactions Online".

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::{
    catalog::Found,
    piece::{At, begin_snapshot, end_of_log},
    scope::has_word,
};
use crate::mysql::{
    failure::Failure,
    session::{Session, quoted},
};

/// Pauses between two looks at a commit that is under way grow from the first to the second.
const PAUSE_MIN: Duration = Duration::from_millis(1);
const PAUSE_MAX: Duration = Duration::from_millis(100);
/// Most events that are listed at once.
const EVENTS_MAX: usize = 10_000;
/// The server could not list its binlog, for example because the last event is still being written.
const LISTING_FAILED: u16 = 1220;

/// Waits until every transaction that is in the binlog now is visible. Returns where the binlog ended, or nothing if the deadline
/// passes first.
pub(super) async fn wait_for_commits(
    session: &mut Session,
    deadline: Instant,
) -> Result<Option<At>, Failure> {
    let end = end_of_log(session).await?;
    let mut progress = if session.is_mariadb() {
        None
    } else {
        Some(CommitProgress::since(session, end.clone()).await?)
    };
    let mut pause = PAUSE_MIN;
    loop {
        let is_visible = if let Some(progress) = &mut progress {
            progress.has_passed_start(session).await?
        } else {
            let seen = begin_snapshot(session).await?;
            session.run("ROLLBACK").await?;
            !seen.is_before(&end)
        };
        if is_visible {
            return Ok(Some(end));
        }
        if Instant::now() >= deadline {
            return Ok(None);
        }
        sleep(pause).await;
        pause = PAUSE_MAX.min(2 * pause);
    }
}

/// Transactions of MySQL that may be in the binlog and not yet visible.
struct InFlight {
    gtids: Vec<String>,
    anonymous: u64,
}

impl InFlight {
    async fn read(session: &mut Session, settings: CommitSettings) -> Result<Self, Failure> {
        let (mut gtids, mut anonymous) = (Vec::new(), 0);
        if settings.has_gtids {
            let owned = session.row("SELECT @@GLOBAL.gtid_owned").await?;
            gtids = owned_gtids(&owned.map(|row| row.text(0)).unwrap_or_default());
        }
        if settings.has_anonymous {
            let sql = "SHOW GLOBAL STATUS LIKE 'Ongoing_anonymous_transaction_count'";
            let count = session.row(sql).await?.and_then(|row| row.number(1));
            anonymous = count.ok_or_else(|| {
                Failure::Login(
                    "the server does not report which transactions are being committed, so a snapshot could miss rows; enable \
                     `gtid_mode`, or set `snapshot` to `never`"
                        .to_owned(),
                )
            })?;
        }
        Ok(Self { gtids, anonymous })
    }

    fn count(&self) -> u64 {
        self.gtids.len() as u64 + self.anonymous
    }
}

/// Splits `uuid:5#12:6#13,uuid:…` into one entry for each transaction.
fn owned_gtids(text: &str) -> Vec<String> {
    let mut all = Vec::new();
    for server in text.split(',') {
        let mut parts = server.trim().split(':');
        let uuid = parts.next().unwrap_or_default();
        let owned = parts.filter(|part| part.contains('#'));
        all.extend(owned.map(|part| format!("{uuid}:{part}")));
    }
    all
}

/// How MySQL commits.
#[derive(Clone, Copy)]
struct CommitSettings {
    has_gtids: bool,
    has_anonymous: bool,
    /// Whether the engine commits in the order of the binlog.
    is_ordered: bool,
}

impl CommitSettings {
    async fn read(session: &mut Session) -> Result<Self, Failure> {
        let sql = "SELECT @@GLOBAL.gtid_mode, @@GLOBAL.binlog_order_commits";
        let row = session.row(sql).await?;
        let mode = row.as_ref().map(|row| row.text(0)).unwrap_or_default();
        Ok(Self {
            has_gtids: mode != "OFF",
            has_anonymous: mode != "ON",
            is_ordered: row.is_some_and(|row| row.number(1) == Some(1)),
        })
    }
}

/// Follows MySQL's commits until they have passed a binlog position. On a busy server some are always in flight.
struct CommitProgress {
    settings: CommitSettings,
    /// GTIDs that were in flight at the start.
    first_gtids: Vec<String>,
    /// How far the binlog was listed, and how many transactions were found behind the start.
    listed: At,
    later: u64,
}

impl CommitProgress {
    async fn since(session: &mut Session, start: At) -> Result<Self, Failure> {
        let settings = CommitSettings::read(session).await?;
        Ok(Self {
            settings,
            first_gtids: InFlight::read(session, settings).await?.gtids,
            listed: start,
            later: 0,
        })
    }

    async fn has_passed_start(&mut self, session: &mut Session) -> Result<bool, Failure> {
        let now = InFlight::read(session, self.settings).await?;
        let has_first = now.gtids.iter().any(|id| self.first_gtids.contains(id));
        // If one from before the start were in flight, all the later ones would be as well.
        if now.anonymous == 0 && !has_first || now.count() <= self.later {
            return Ok(true);
        }
        if self.settings.is_ordered {
            let events = list(session, &self.listed).await?.unwrap_or_default();
            self.later += events.iter().filter(|event| event.begins()).count() as u64;
            match events.last() {
                Some(last) if last.kind == "Rotate" => self.listed = end_of_log(session).await?,
                Some(last) => self.listed.offset = self.listed.offset.max(last.end),
                None => {}
            }
        }
        Ok(false)
    }
}

/// A row of `SHOW BINLOG EVENTS`.
struct ListedEvent {
    start: u64,
    kind: String,
    end: u64,
    info: String,
}

impl ListedEvent {
    /// Whether a transaction begins with it.
    fn begins(&self) -> bool {
        matches!(&*self.kind, "Gtid" | "Anonymous_Gtid" | "Gtid_tagged")
    }

    /// Whether it may change one of the tables.
    fn concerns(&self, tables: &[Found]) -> bool {
        let info = self.info.to_lowercase();
        tables.iter().any(|table| match &*self.kind {
            "Table_map" => {
                info.ends_with(&format!("({}.{})", table.database, table.name).to_lowercase())
            }
            "Query" => has_word(&info, &table.name.to_lowercase()),
            _ => false,
        })
    }
}

/// Lists the events from a position on, as far as the server has released them for commit.
async fn list(session: &mut Session, from: &At) -> Result<Option<Vec<ListedEvent>>, Failure> {
    let (file, offset) = (quoted(&from.file), from.offset);
    let sql = format!("SHOW BINLOG EVENTS IN {file} FROM {offset} LIMIT {EVENTS_MAX}");
    let rows = match session.rows(&sql).await {
        Err(failure) if failure.code() == Some(LISTING_FAILED) => return Ok(None),
        rows => rows?,
    };
    let events = rows.iter().map(|row| ListedEvent {
        start: row.number(1).unwrap_or(0),
        kind: row.text(2),
        end: row.number(4).unwrap_or(0),
        info: row.text(5),
    });
    Ok(Some(events.collect()))
}

/// Splits events into transactions.
fn transactions(events: &[ListedEvent]) -> Vec<&[ListedEvent]> {
    let all = events.chunk_by(|_, next| !next.begins());
    all.filter(|events| events[0].begins()).collect()
}

/// Whether one of the transactions may change one of the tables.
fn concern(transactions: &[&[ListedEvent]], tables: &[Found]) -> bool {
    let mut events = transactions.iter().copied().flatten();
    events.any(|event| event.concerns(tables))
}

/// Tries to begin a snapshot of MySQL in `session`, and returns the binlog position at which `tables` are exactly as it sees
/// them. Returns nothing if one of them was being committed to at that very moment, so that nobody can tell whether the snapshot
/// has that change; the caller rolls back and tries again.
pub(super) async fn try_exact_snapshot(
    (session, other): (&mut Session, &mut Session),
    tables: &[Found],
    deadline: Instant,
) -> Result<Option<At>, Failure> {
    let settings = CommitSettings::read(other).await?;
    let Some(base) = wait_for_commits(other, deadline).await? else {
        return Ok(None);
    };
    let logged = end_of_log(other).await?;
    let in_flight = InFlight::read(other, settings).await?.count() as usize;
    session
        .run("START TRANSACTION WITH CONSISTENT SNAPSHOT")
        .await?;
    let released = list(other, &base).await?;
    // After this wait, each transaction that was seen above can be listed whole.
    let Some(settled) = wait_for_commits(other, deadline).await? else {
        return Ok(None);
    };
    let executed = end_of_log(other).await?;
    let (Some(released), Some(events)) = (released, list(other, &base).await?) else {
        return Ok(None);
    };
    if executed.file != base.file || events.len() >= EVENTS_MAX {
        return Ok(None);
    }
    let all = transactions(&events);
    let was_logged = all.partition_point(|events| events[0].start < logged.offset);
    // The snapshot has the first `visible` transactions, and none after the first `possible`.
    let visible = if settings.is_ordered || in_flight == 0 {
        was_logged.saturating_sub(in_flight)
    } else {
        0
    };
    // The server may list one event more than it has released.
    let released = transactions(&released);
    let possible = released.iter().filter(|events| events.len() > 1).count();
    let uncertain = all.get(visible..possible.min(all.len()));
    if concern(uncertain.unwrap_or_default(), tables) {
        return Ok(None);
    }
    let behind = &all[visible..];
    Ok(Some(At {
        offset: behind.first().map_or(settled.offset, |next| next[0].start),
        gtids: without(other, &executed.gtids, behind).await?,
        file: base.file,
    }))
}

/// Takes the GTIDs of transactions out of a set.
async fn without(
    session: &mut Session,
    gtids: &str,
    transactions: &[&[ListedEvent]],
) -> Result<String, Failure> {
    let mut named = Vec::new();
    for events in transactions {
        // Such an event reads `SET @@SESSION.GTID_NEXT= 'uuid:5'`.
        let gtid = events[0].info.split('\'').nth(1);
        named.extend(gtid.filter(|gtid| gtid.contains(':')));
    }
    if named.is_empty() {
        return Ok(gtids.to_owned());
    }
    let (all, some) = (quoted(gtids), quoted(&named.join(",")));
    let sql = format!("SELECT GTID_SUBTRACT({all}, {some})");
    let row = session.row(&sql).await?;
    Ok(row.map(|row| row.text(0)).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_owned_gtid_counts_once() {
        let owned = owned_gtids("a:5#12:6#13,\nb:tag:1#14");
        assert_eq!(owned, ["a:5#12", "a:6#13", "b:1#14"]);
        assert!(owned_gtids("").is_empty());
    }
}
