//! Copies tables that no key parts into pieces: all of them at once, as they stand at one moment.

use std::{pin::pin, time::Duration};

use hermod_sdk::{ConnectorError, ErrorKind};
use tokio::time::{Instant, sleep};

use super::{
    catalog::Found,
    change::Changes,
    config::MysqlCaptureConfig,
    copier::{SILENCE, connect},
    outlet::{Outlet, Unread},
    piece::{At, begin_snapshot, is_held_up},
    position::MysqlPlace,
    prepared,
    table::Table,
    visibility,
};
use crate::mysql::session::Session;

/// How many rows are written into one block of memory.
const ROWS: u64 = 256;
/// How long [`look`] tries to find an exact position on MySQL, and its pause between two attempts.
const ATTEMPTS_FOR: Duration = Duration::from_secs(2);
const ATTEMPT_PAUSE: Duration = Duration::from_millis(5);
/// How often a copy checks whether DDL waits for it.
const PROBE_EVERY: Duration = Duration::from_millis(200);
/// A table of at most this size is read at once, however slow the sinks are.
const SMALL_BYTES: u64 = 256 << 10;

/// Why copying ends.
pub(super) enum Stop {
    /// Nobody reads any longer.
    Unread,
    Failed(ConnectorError),
}

impl From<Unread> for Stop {
    fn from(_: Unread) -> Self {
        Self::Unread
    }
}

impl<T: Into<ConnectorError>> From<T> for Stop {
    fn from(error: T) -> Self {
        Self::Failed(error.into())
    }
}

/// I11: refuses a table whose engine would keep writers out for as long as the copy takes.
pub(super) fn check_engine(table: &Found) -> Result<(), ConnectorError> {
    if !table.locks_writers_out() || table.bytes <= SMALL_BYTES {
        return Ok(());
    }
    let message = format!(
        "{} has no usable primary key and uses the {} engine, so its snapshot would block writers until it ends",
        table.sql(),
        table.engine
    );
    let fix = format!("ALTER TABLE {} ENGINE = InnoDB", table.sql());
    Err(ConnectorError::new(ErrorKind::Auth, message).with_mend(fix))
}

/// Begins to look at tables as they stand at one moment, and returns the place in the log at which that is; nothing where rows
/// are hidden that the log has told of, or where the place cannot be told for now. I11: it locks nothing.
pub(super) async fn look(
    config: &MysqlCaptureConfig,
    tables: &[Found],
) -> Result<Option<(Session, At)>, ConnectorError> {
    let (mut session, mut other) = (connect(config).await?, connect(config).await?);
    let deadline = Instant::now() + ATTEMPTS_FOR;
    while Instant::now() < deadline {
        let before = prepared::committed(&mut other).await?;
        if before.is_none() {
            break;
        }
        let at = if session.is_mariadb() {
            Some(begin_snapshot(&mut session).await?)
        } else {
            visibility::try_exact_snapshot((&mut session, &mut other), tables, deadline).await?
        };
        if let Some(at) = at
            && prepared::committed(&mut other).await? == before
        {
            return Ok(Some((session, at)));
        }
        session.run("ROLLBACK").await?;
        sleep(ATTEMPT_PAUSE).await;
    }
    Ok(None)
}

/// Gives out all rows. Behind each the source stands at `base`, with one more row of its copy done.
///
/// Returns how many of the tables are whole. I11: the copy gives up when DDL waits for it, since every other statement on the
/// table queues behind that DDL, and a slow sink could keep them there for any time.
pub(super) async fn copy(
    (config, mut session): (&MysqlCaptureConfig, Session),
    tables: &[Found],
    outlet: &mut Outlet,
    base: &mut MysqlPlace,
) -> Result<usize, Stop> {
    let began = base.copy.as_ref().map(|copy| copy.began.clone());
    session.run("SAVEPOINT unlocked").await?;
    for (done, found) in tables.iter().enumerate() {
        let table = Table::new(&found.database, &found.name, found.columns.clone());
        let began = began.as_deref().unwrap_or_default();
        let name = format!("{began}:{}.{}", found.database, found.name);
        let sql = format!("SELECT {} FROM {}", found.select(), found.sql());
        let (mut changes, mut index) = (Changes::default(), 0);
        let mut is_in_the_way = pin!(until_ddl_waits(config, found));
        let has_rows = session.ask_within(&sql, SILENCE).await?;
        while has_rows && let Some(row) = session.next_row_within(SILENCE).await? {
            let taken = changes.take_text(&table, row.fields(), (&name, &mut index));
            taken.map_err(|damage| {
                ConnectorError::new(ErrorKind::Corrupt, format!("`{name}`: {damage}"))
            })?;
            if index % ROWS == 0 {
                give(&mut changes, &table, outlet, base);
            }
            if !outlet.is_full() || found.bytes <= SMALL_BYTES && found.locks_writers_out() {
                continue;
            }
            let mut sent = pin!(outlet.send(false));
            tokio::select! {
                biased;
                () = &mut is_in_the_way => {
                    drop(session);
                    tracing::info!(table = found.sql(), "the snapshot yields to DDL and starts over later");
                    sent.await?;
                    return Ok(done);
                }
                sent = &mut sent => sent?,
            }
        }
        give(&mut changes, &table, outlet, base);
        // Releases the table's metadata lock and keeps the snapshot, as `mysqldump --single-transaction` does.
        session.run("ROLLBACK TO SAVEPOINT unlocked").await?;
    }
    drop(session);
    outlet.send(false).await?;
    Ok(tables.len())
}

fn give(changes: &mut Changes, table: &Table, outlet: &mut Outlet, base: &mut MysqlPlace) {
    let mut messages = changes.finish(table, None).peekable();
    while let Some(message) = messages.next() {
        if let Some(copy) = &mut base.copy {
            copy.rows += 1;
        }
        outlet.push_at(message, base.clone(), messages.peek().is_none());
    }
}

/// Returns once DDL waits for a table.
async fn until_ddl_waits(config: &MysqlCaptureConfig, table: &Found) {
    let mut has_warned = false;
    loop {
        sleep(PROBE_EVERY).await;
        match probe(config, table).await {
            Ok(()) => return,
            Err(_) if has_warned => {}
            Err(error) => {
                has_warned = true;
                let (table, error) = (table.sql(), error.report());
                tracing::warn!(
                    table,
                    error,
                    "cannot check for lock waits, so the snapshot may block DDL"
                );
            }
        }
    }
}

/// Reads no rows of a table until that would have to wait. Seeing other sessions takes privileges, but a new reader queues behind
/// waiting DDL like everybody else.
async fn probe(config: &MysqlCaptureConfig, table: &Found) -> Result<(), ConnectorError> {
    let mut session = connect(config).await?;
    // MySQL rounds it up to one second.
    session.run("SET lock_wait_timeout = 0").await?;
    let sql = format!("SELECT 1 FROM {} LIMIT 0", table.sql());
    loop {
        match session.run(&sql).await {
            Err(failure) if is_held_up(&failure) => return Ok(()),
            answer => answer?,
        }
        sleep(PROBE_EVERY).await;
    }
}
