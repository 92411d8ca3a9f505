//! I12: collects the tables whose copies may have missed or merged changes.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use hermod_sdk::{Column, Message, TableNotice, TableNoticeKind};
use serde_json::Value;

use super::codec::column_type::parse_labels;

/// The tables that have yet to be reported, each with its first reason. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct UnverifiedTables(Arc<Mutex<BTreeMap<String, String>>>);

impl UnverifiedTables {
    pub(crate) fn add(&self, table: &str, reason: impl FnOnce() -> String) {
        let mut tables = self.lock();
        if !tables.contains_key(table) {
            tables.insert(table.to_owned(), reason());
        }
    }

    pub(crate) fn take_notices(&self) -> Vec<TableNotice> {
        std::mem::take(&mut *self.lock())
            .into_iter()
            .map(|(table, reason)| TableNotice::new(table, TableNoticeKind::Unverified, reason))
            .collect()
    }

    /// Adds the tables of rows whose key may stand for two rows. An `ENUM` reads as the empty string
    /// both for the label `''` and for an invalid value.
    pub(crate) fn check_keys(&self, messages: &[Message]) {
        for run in messages.chunk_by(Message::has_same_table) {
            let Some(row) = run.iter().rev().find_map(Message::row) else {
                continue;
            };
            for column in row
                .shape()
                .columns()
                .iter()
                .filter(|it| it.key && has_empty_label(it))
            {
                if let Some(message) = run.iter().find(|message| is_empty_in(message, column)) {
                    self.add(&message.qualified_table(), || {
                        format!(
                            "rows may have been merged, because key column `{}` reads the same for its label `''` and for an invalid value",
                            column.name
                        )
                    });
                }
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, String>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn has_empty_label(column: &Column) -> bool {
    column
        .native
        .strip_prefix("enum(")
        .is_some_and(|labels| parse_labels(labels).iter().any(String::is_empty))
}

fn is_empty_in(message: &Message, column: &Column) -> bool {
    serde_json::from_slice::<Value>(&message.payload.bytes())
        .is_ok_and(|row| row[&*column.name].as_str().is_some_and(str::is_empty))
}
