//! fjall: a log-structured merge tree with a write-ahead journal.

use std::{
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use anyhow::ensure;
use fjall::{Database, Keyspace, KeyspaceCreateOptions, PersistMode};

use super::{Peer, Purpose};
use crate::records::RECORD_BYTES;

pub(super) fn open(dir: &Path, _purpose: Purpose) -> anyhow::Result<Arc<dyn Peer>> {
    let database = Database::builder(dir).open()?;
    let records = database.keyspace("records", KeyspaceCreateOptions::default)?;
    let next = match records.last_key_value() {
        Some(last) => u64::from_be_bytes(last.key()?.as_ref().try_into()?) + 1,
        None => 0,
    };
    Ok(Arc::new(Fjall {
        database,
        records,
        first: next.into(),
        next: next.into(),
    }))
}

struct Fjall {
    database: Database,
    records: Keyspace,
    /// The first record that can be trimmed. Records that existed on open are never trimmed.
    first: AtomicU64,
    next: AtomicU64,
}

impl Peer for Fjall {
    fn append(&self, _producer: usize, records: &[&[u8]], durable: bool) -> anyhow::Result<()> {
        let next = self.next.load(Ordering::Relaxed);
        let mode = if durable {
            PersistMode::SyncAll
        } else {
            PersistMode::Buffer
        };
        let mut batch = self.database.batch().durability(Some(mode));
        for (number, record) in (next..).zip(records) {
            batch.insert(&self.records, number.to_be_bytes(), *record);
        }
        batch.commit()?;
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
        let mut count = 0;
        let range = from.to_be_bytes()..(from + most).to_be_bytes();
        for record in self.records.range(range) {
            ensure!(record.value()?.len() == RECORD_BYTES);
            count += 1;
        }
        Ok(count)
    }

    fn trim(&self, to: u64) -> anyhow::Result<()> {
        let first = self.first.swap(to, Ordering::Relaxed);
        let mut batch = self.database.batch().durability(Some(PersistMode::Buffer));
        for number in first..to {
            batch.remove(&self.records, number.to_be_bytes());
        }
        Ok(batch.commit()?)
    }
}
