//! SQLite in WAL mode, using the build bundled with rusqlite.

use std::{
    path::Path,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
};

use anyhow::ensure;
use rusqlite::Connection;

use super::{Peer, Purpose};
use crate::records::RECORD_BYTES;

pub(super) fn open(dir: &Path, _purpose: Purpose) -> anyhow::Result<Arc<dyn Peer>> {
    let connection = Connection::open(dir.join("sqlite"))?;
    connection.pragma_update(None, "journal_mode", "wal")?;
    connection.execute_batch(
        "create table if not exists records (id integer primary key, record blob not null)",
    )?;
    let next: u64 =
        connection.query_row("select coalesce(max(id) + 1, 0) from records", [], |row| {
            row.get(0)
        })?;
    Ok(Arc::new(Sqlite {
        connection: Mutex::new(connection),
        next: next.into(),
    }))
}

struct Sqlite {
    connection: Mutex<Connection>,
    next: AtomicU64,
}

impl Sqlite {
    fn connection(&self) -> MutexGuard<'_, Connection> {
        self.connection
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

/// Sets whether a commit syncs the write-ahead log, and with it all earlier commits.
fn sync(connection: &Connection, durable: bool) -> rusqlite::Result<()> {
    let mode = if durable {
        "pragma synchronous = full"
    } else {
        "pragma synchronous = normal"
    };
    connection.prepare_cached(mode)?.execute([]).map(drop)
}

impl Peer for Sqlite {
    fn append(&self, _producer: usize, records: &[&[u8]], durable: bool) -> anyhow::Result<()> {
        let mut connection = self.connection();
        let next = self.next.load(Ordering::Relaxed);
        sync(&connection, durable)?;
        let transaction = connection.transaction()?;
        let mut insert = transaction.prepare_cached("insert into records values (?1, ?2)")?;
        for (number, record) in (next..).zip(records) {
            insert.execute((number, *record))?;
        }
        drop(insert);
        transaction.commit()?;
        self.next
            .store(next + records.len() as u64, Ordering::Release);
        Ok(())
    }

    fn consume(&self) -> anyhow::Result<()> {
        self.trim(self.next())
    }

    fn next(&self) -> u64 {
        self.next.load(Ordering::Acquire)
    }

    fn read(&self, from: u64, most: u64) -> anyhow::Result<u64> {
        let connection = self.connection();
        let mut select = connection
            .prepare_cached("select record from records where id >= ?1 and id < ?2 order by id")?;
        let mut rows = select.query((from, from + most))?;
        let mut count = 0;
        while let Some(row) = rows.next()? {
            ensure!(row.get_ref(0)?.as_blob()?.len() == RECORD_BYTES);
            count += 1;
        }
        Ok(count)
    }

    fn trim(&self, to: u64) -> anyhow::Result<()> {
        let connection = self.connection();
        sync(&connection, false)?;
        connection
            .prepare_cached("delete from records where id < ?1")?
            .execute([to])?;
        Ok(())
    }
}
