//! Support for deferrable primary keys, where two rows can share a key until their transaction
//! commits.
//!
//! `UPDATE t SET id = id + 1` gives a row its neighbor's key before the neighbor is updated. A
//! delete by key would then remove the row that has just taken the key, so the decoder queries
//! which row, if any, still has it.

use std::{
    collections::HashSet,
    hash::{DefaultHasher, Hash as _, Hasher as _},
};

use hermod_sdk::Operation;

use super::{PgoutputDecoder, out_of_order};
use crate::source::{
    codec::{
        copy_row::PgCopyRow,
        encoder::{FetchedValues, key_values},
        pgoutput::{OldTuple, TupleData},
        relation::PgTableSchema,
    },
    output::CdcStopReason,
};

/// I9: maximum number of keys tracked per transaction. Beyond it, every key is treated as assigned.
const KEYS_MAX: usize = 1 << 20;

/// Hashes of the keys assigned to rows in one transaction.
#[derive(Default)]
pub(crate) struct AssignedKeys(HashSet<u64>);

impl AssignedKeys {
    #[inline]
    pub(crate) fn record(&mut self, table: &PgTableSchema, row: TupleData<'_>) {
        if table.has_deferrable_key && self.0.len() < KEYS_MAX {
            self.0.insert(hash(table, row));
        }
    }

    #[inline]
    pub(crate) fn may_be_shared(&self, table: &PgTableSchema, old: OldTuple<'_>) -> bool {
        let (OldTuple::Key(row) | OldTuple::Row(row)) = old;
        table.has_deferrable_key && (self.0.len() >= KEYS_MAX || self.0.contains(&hash(table, row)))
    }
}

fn hash(table: &PgTableSchema, row: TupleData<'_>) -> u64 {
    let mut hasher = DefaultHasher::new();
    (table.id, key_values(table, row, None)).hash(&mut hasher);
    hasher.finish()
}

impl PgoutputDecoder {
    /// Handles a row that releases its key. It always yields exactly one message, so that a
    /// replayed transaction is numbered identically.
    pub(crate) async fn release_key(
        &mut self,
        relation: u32,
        old: OldTuple<'_>,
    ) -> Result<(), CdcStopReason> {
        let table = self.table(relation)?;
        let transaction = self.transaction.as_ref().ok_or_else(out_of_order)?;
        if transaction.message_count >= transaction.skip_count
            && transaction.assigned_keys.may_be_shared(&table, old)
        {
            let (OldTuple::Key(row) | OldTuple::Row(row)) = old;
            let (key, id) = (key_values(&table, row, None), transaction.id);
            let is_captured = |index: &usize| table.columns[*index].field.is_some();
            let columns: Vec<usize> = (0..table.columns.len()).filter(is_captured).collect();
            // The row may be newer than this transaction; the changes in between follow in the
            // stream.
            let current_row = self.catalog.fetch_row(&table, &key, &columns, id).await?;
            if !current_row.is_empty() {
                let (row, no_fetched) = (
                    PgCopyRow::from_values(table.columns.len(), &current_row),
                    FetchedValues::new(),
                );
                return Ok(self.emit_row(
                    relation,
                    Operation::Update,
                    row.tuple(),
                    None,
                    &no_fetched,
                )?);
            }
        }
        Ok(self.emit_delete(relation, old)?)
    }
}
