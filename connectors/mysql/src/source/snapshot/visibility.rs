//! Determines which binlog transactions are visible to a read, without taking locks (I11).
//!
//! A server writes a transaction to the binlog before committing it in the storage engine. With
//! semi-synchronous replication, the two can be seconds apart. A snapshot taken in between misses
//! rows that the stream has already passed.
//!
//! MariaDB reports the binlog position of a snapshot. MySQL does not, but it exposes the in-flight
//! transactions. From before it is logged until after the engine commits it, each one owns its GTID
//! (`gtid_owned`), or counts toward `Ongoing_anonymous_transaction_count` if GTIDs are off. With
//! `binlog_order_commits`, these are always the last transactions in the binlog.
//!
//! Source: MySQL, `MYSQL_BIN_LOG::ordered_commit`; MySQL manual, "Enabling GTID Transactions
//! Online".

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::chunk::{BinlogCoordinates, begin_snapshot, binlog_end};
use crate::{
    client::{MysqlSession, quote_literal},
    error::MysqlSessionError,
    source::catalog::{MysqlCatalogTable, scope::contains_identifier},
};

/// Initial interval for polling in-flight commits. It doubles up to the maximum.
const MIN_POLL_INTERVAL: Duration = Duration::from_millis(1);
const MAX_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Maximum number of events listed per query.
const MAX_LISTED_EVENTS: usize = 10_000;
/// Error code returned when the server cannot list its binlog, for example because the last event
/// is still being written.
const LISTING_FAILED: u16 = 1220;

/// Waits until every transaction currently in the binlog is visible. Returns the end of the binlog
/// at the time of the call, or `None` if the deadline passes first.
pub(crate) async fn wait_for_commits(
    session: &mut MysqlSession,
    deadline: Instant,
) -> Result<Option<BinlogCoordinates>, MysqlSessionError> {
    let end = binlog_end(session).await?;
    let mut progress = if session.is_mariadb() {
        None
    } else {
        Some(CommitProgress::starting_at(session, end.clone()).await?)
    };
    let mut delay = MIN_POLL_INTERVAL;
    loop {
        let is_visible = if let Some(progress) = &mut progress {
            progress.has_passed_start(session).await?
        } else {
            let visible = begin_snapshot(session).await?;
            session.run("ROLLBACK").await?;
            !visible.is_before(&end)
        };
        if is_visible {
            return Ok(Some(end));
        }
        if Instant::now() >= deadline {
            return Ok(None);
        }
        sleep(delay).await;
        delay = MAX_POLL_INTERVAL.min(2 * delay);
    }
}

/// MySQL transactions that may be in the binlog but not yet visible.
struct InFlightCommits {
    gtids: Vec<String>,
    anonymous: u64,
}

impl InFlightCommits {
    async fn read(
        session: &mut MysqlSession,
        settings: CommitSettings,
    ) -> Result<Self, MysqlSessionError> {
        let (mut gtids, mut anonymous) = (Vec::new(), 0);
        if settings.has_gtids {
            let owned = session.text("SELECT @@GLOBAL.gtid_owned").await?;
            gtids = owned_gtids(&owned);
        }
        if settings.has_anonymous {
            let sql = "SHOW GLOBAL STATUS LIKE 'Ongoing_anonymous_transaction_count'";
            let count = session.row(sql).await?.and_then(|row| row.number(1));
            anonymous = count.ok_or_else(|| {
                MysqlSessionError::Login(
                    "the server does not report which transactions are being committed, so a snapshot could miss rows. Enable \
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

/// Splits `uuid:5#12:6#13,uuid:…` into one entry per transaction.
fn owned_gtids(text: &str) -> Vec<String> {
    let mut gtids = Vec::new();
    for server in text.split(',') {
        let mut parts = server.trim().split(':');
        let uuid = parts.next().unwrap_or_default();
        let owned = parts.filter(|part| part.contains('#'));
        gtids.extend(owned.map(|part| format!("{uuid}:{part}")));
    }
    gtids
}

/// MySQL settings that affect how commits are tracked.
#[derive(Clone, Copy)]
struct CommitSettings {
    has_gtids: bool,
    has_anonymous: bool,
    /// Whether the engine commits in binlog order.
    is_ordered: bool,
}

impl CommitSettings {
    async fn read(session: &mut MysqlSession) -> Result<Self, MysqlSessionError> {
        let sql = "SELECT @@GLOBAL.gtid_mode, @@GLOBAL.binlog_order_commits";
        let row = session.row(sql).await?;
        let mode = row.as_ref().map_or_default(|row| row.text(0));
        Ok(Self {
            has_gtids: mode != "OFF",
            has_anonymous: mode != "ON",
            is_ordered: row.is_some_and(|row| row.number(1) == Some(1)),
        })
    }
}

/// Tracks MySQL's commits until they have passed a binlog position. On a busy server, some are
/// always in flight.
struct CommitProgress {
    settings: CommitSettings,
    /// GTIDs that were in flight at the start.
    first_gtids: Vec<String>,
    /// How far the binlog has been listed.
    listed_to: BinlogCoordinates,
    transactions_since_start: u64,
}

impl CommitProgress {
    async fn starting_at(
        session: &mut MysqlSession,
        start: BinlogCoordinates,
    ) -> Result<Self, MysqlSessionError> {
        let settings = CommitSettings::read(session).await?;
        Ok(Self {
            settings,
            first_gtids: InFlightCommits::read(session, settings).await?.gtids,
            listed_to: start,
            transactions_since_start: 0,
        })
    }

    async fn has_passed_start(
        &mut self,
        session: &mut MysqlSession,
    ) -> Result<bool, MysqlSessionError> {
        let in_flight = InFlightCommits::read(session, self.settings).await?;
        let has_first = in_flight
            .gtids
            .iter()
            .any(|id| self.first_gtids.contains(id));
        // If a transaction from before the start were still in flight, all later ones would be too.
        if in_flight.anonymous == 0 && !has_first
            || in_flight.count() <= self.transactions_since_start
        {
            return Ok(true);
        }
        if self.settings.is_ordered {
            let events = list_events(session, &self.listed_to)
                .await?
                .unwrap_or_default();
            self.transactions_since_start += events
                .iter()
                .filter(|event| event.starts_transaction())
                .count() as u64;
            match events.last() {
                Some(last) if last.kind == "Rotate" => self.listed_to = binlog_end(session).await?,
                Some(last) => self.listed_to.offset = self.listed_to.offset.max(last.end),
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
    /// Returns whether the event starts a transaction.
    fn starts_transaction(&self) -> bool {
        // MySQL 8.4 lists a tagged GTID as `Gtid_tagged_log_event`.
        matches!(&*self.kind, "Gtid" | "Anonymous_Gtid") || self.kind.starts_with("Gtid_tagged")
    }

    /// Returns whether the event may change one of the tables.
    fn may_affect(&self, tables: &[MysqlCatalogTable]) -> bool {
        let info = self.info.to_lowercase();
        tables.iter().any(|table| match &*self.kind {
            "Table_map" => {
                info.ends_with(&format!("({}.{})", table.database, table.name).to_lowercase())
            }
            "Query" => contains_identifier(&info, &table.name.to_lowercase()),
            _ => false,
        })
    }
}

/// Lists the events from a position, as far as the server has released them for commit.
async fn list_events(
    session: &mut MysqlSession,
    from: &BinlogCoordinates,
) -> Result<Option<Vec<ListedEvent>>, MysqlSessionError> {
    let (file, offset) = (quote_literal(&from.file), from.offset);
    let sql = format!("SHOW BINLOG EVENTS IN {file} FROM {offset} LIMIT {MAX_LISTED_EVENTS}");
    let rows = match session.rows(&sql).await {
        Err(error) if error.code() == Some(LISTING_FAILED) => return Ok(None),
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
    let groups = events.chunk_by(|_, next| !next.starts_transaction());
    groups
        .filter(|events| events[0].starts_transaction())
        .collect()
}

/// Returns whether any of the transactions may change one of the tables.
fn any_may_affect(transactions: &[&[ListedEvent]], tables: &[MysqlCatalogTable]) -> bool {
    let mut events = transactions.iter().copied().flatten();
    events.any(|event| event.may_affect(tables))
}

/// Tries to start a MySQL snapshot in `session`, and returns the binlog position that exactly
/// matches its view of `tables`. Returns `None` if a commit to one of them was in flight, so that
/// it is unknown whether the snapshot includes it. The caller then rolls back and retries.
pub(crate) async fn try_exact_snapshot(
    session: &mut MysqlSession,
    monitor: &mut MysqlSession,
    tables: &[MysqlCatalogTable],
    deadline: Instant,
) -> Result<Option<BinlogCoordinates>, MysqlSessionError> {
    let settings = CommitSettings::read(monitor).await?;
    let Some(base) = wait_for_commits(monitor, deadline).await? else {
        return Ok(None);
    };
    let logged = binlog_end(monitor).await?;
    let in_flight = InFlightCommits::read(monitor, settings).await?.count() as usize;
    session
        .run("START TRANSACTION WITH CONSISTENT SNAPSHOT")
        .await?;
    let released = list_events(monitor, &base).await?;
    // After this wait, every transaction seen above can be listed in full.
    let Some(settled) = wait_for_commits(monitor, deadline).await? else {
        return Ok(None);
    };
    let executed = binlog_end(monitor).await?;
    let (Some(released), Some(events)) = (released, list_events(monitor, &base).await?) else {
        return Ok(None);
    };
    if executed.file != base.file || events.len() >= MAX_LISTED_EVENTS {
        return Ok(None);
    }
    let logged_transactions = transactions(&events);
    let logged_count =
        logged_transactions.partition_point(|events| events[0].start < logged.offset);
    // The snapshot includes the first `visible` transactions, and none after the first `possible`.
    let visible = if settings.is_ordered || in_flight == 0 {
        logged_count.saturating_sub(in_flight)
    } else {
        0
    };
    // The server may list one event more than it has released.
    let released = transactions(&released);
    let possible = released.iter().filter(|events| events.len() > 1).count();
    let uncertain = logged_transactions.get(visible..possible.min(logged_transactions.len()));
    if any_may_affect(uncertain.unwrap_or_default(), tables) {
        return Ok(None);
    }
    let invisible = &logged_transactions[visible..];
    Ok(Some(BinlogCoordinates {
        offset: invisible
            .first()
            .map_or(settled.offset, |next| next[0].start),
        gtids: subtract_gtids(monitor, &executed.gtids, invisible).await?,
        file: base.file,
    }))
}

/// Removes the GTIDs of the given transactions from a GTID set.
async fn subtract_gtids(
    session: &mut MysqlSession,
    gtids: &str,
    transactions: &[&[ListedEvent]],
) -> Result<String, MysqlSessionError> {
    let mut excluded = Vec::new();
    for events in transactions {
        // The event's info column reads `SET @@SESSION.GTID_NEXT= 'uuid:5'`.
        let gtid = events[0].info.split('\'').nth(1);
        excluded.extend(gtid.filter(|gtid| gtid.contains(':')));
    }
    if excluded.is_empty() {
        return Ok(gtids.to_owned());
    }
    let (set, subset) = (quote_literal(gtids), quote_literal(&excluded.join(",")));
    let sql = format!("SELECT GTID_SUBTRACT({set}, {subset})");
    session.text(&sql).await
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
