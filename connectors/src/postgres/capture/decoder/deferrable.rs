//! Tables with a deferrable primary key, in which two rows can have the same key until their transaction commits.
//!
//! `UPDATE t SET id = id + 1` gives a row the key of its neighbour before that one moves on. A delete by key would then remove
//! the row that has just arrived, so the server is asked which row, if any, has kept the key.

use std::{
    collections::HashSet,
    hash::{DefaultHasher, Hash as _, Hasher as _},
};

use hermod_sdk::Operation;

use super::{Decoder, End, out_of_order};
use crate::postgres::capture::{
    change::{LookedUp, key_of},
    line::Line,
    pgoutput::{Old, Tuple},
    relation::Table,
};

/// I9: keys that are remembered of one transaction. Beyond it, every key counts as taken.
const KEYS_MAX: usize = 1 << 20;

/// Hashes of the keys that rows have taken in one transaction.
#[derive(Default)]
pub(super) struct TakenKeys(HashSet<u64>);

impl TakenKeys {
    #[inline]
    pub(super) fn note(&mut self, table: &Table, row: Tuple<'_>) {
        if table.has_deferrable_key && self.0.len() < KEYS_MAX {
            self.0.insert(hash(table, row));
        }
    }

    #[inline]
    pub(super) fn may_be_shared(&self, table: &Table, old: Old<'_>) -> bool {
        let (Old::Key(row) | Old::Row(row)) = old;
        table.has_deferrable_key && (self.0.len() >= KEYS_MAX || self.0.contains(&hash(table, row)))
    }
}

fn hash(table: &Table, row: Tuple<'_>) -> u64 {
    let mut hasher = DefaultHasher::new();
    (table.id, key_of(table, row)).hash(&mut hasher);
    hasher.finish()
}

impl Decoder {
    /// Handles a row that gives up its key. It is one message either way, so that a transaction that is read again counts alike.
    pub(super) async fn vacate(&mut self, relation: u32, old: Old<'_>) -> Result<(), End> {
        let table = self.table(relation)?;
        let transaction = self.transaction.as_ref().ok_or_else(out_of_order)?;
        if transaction.number >= transaction.skips && transaction.taken.may_be_shared(&table, old) {
            let (Old::Key(row) | Old::Row(row)) = old;
            let (key, id) = (key_of(&table, row), transaction.id);
            let columns: Vec<usize> = (0..table.columns.len()).collect();
            // It may be newer than this transaction; the stream then goes on to tell how it came about.
            let holder = self.catalog.row(&table, &key, &columns, id).await?;
            if !holder.is_empty() {
                let (row, none) = (Line::of_values(columns.len(), &holder), LookedUp::new());
                return Ok(self.add(relation, Operation::Update, row.tuple(), None, &none)?);
            }
        }
        Ok(self.remove(relation, old)?)
    }
}
