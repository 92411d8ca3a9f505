//! Tells which updates and deletes can touch the witnesses of a [claim](super::claim).
//!
//! A claim proves nothing once the copy may have changed all of its witnesses. If every change counted,
//! that would always be so for a busy table.

use std::collections::BTreeSet;

use hermod_sdk::{Column, ColumnKind, Message, internal::TableSample, scan::unquote};
use serde_json::Value;

use super::claim::value_hash;

/// The hashes of the witnesses' values, for each column that reads as it does at the source.
#[derive(Clone, Default)]
pub(crate) struct WitnessKeys(Vec<(Column, BTreeSet<u64>)>);

impl WitnessKeys {
    pub(crate) fn of(sample: &TableSample) -> Self {
        let columns = sample
            .columns
            .iter()
            .flatten()
            .enumerate()
            .filter(|(_, column)| {
                matches!(
                    column.kind,
                    ColumnKind::Integer | ColumnKind::Text | ColumnKind::Uuid
                )
            })
            .map(|(index, column)| {
                let hashes = sample
                    .rows
                    .iter()
                    .map(|row| value_hash(&unquote(&String::from_utf8_lossy(row.get(index)))));
                (column.clone(), hashes.collect())
            });
        Self(columns.collect())
    }

    /// Returns false only if the key of a change proves that it is about another row.
    pub(crate) fn may_match(&self, change: &Message) -> bool {
        let Some(row) = change.row() else {
            return true;
        };
        let images: Vec<Value> = [Some(change.payload.bytes()), change.before.clone()]
            .into_iter()
            .flatten()
            .filter_map(|image| serde_json::from_slice(&image).ok())
            .collect();

        row.shape()
            .key()
            .all(|key| self.may_have_value(key, &images))
    }

    fn may_have_value(&self, key: &Column, images: &[Value]) -> bool {
        let Some((_, hashes)) = self
            .0
            .iter()
            .find(|(column, _)| column.name == key.name && column.kind == key.kind)
        else {
            return true;
        };

        let values: Vec<&Value> = images
            .iter()
            .filter_map(|image| image.get(&*key.name))
            .collect();
        values.is_empty()
            || values.iter().any(|value| match value {
                Value::Number(number) => hashes.contains(&value_hash(&number.to_string())),
                Value::String(text) => hashes.contains(&value_hash(text)),
                _ => true,
            })
    }
}
