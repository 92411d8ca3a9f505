//! What the sink remembers about a target table. The format is specified in
//! `docs/formats/sql-table-state.md`.

use std::sync::Arc;

use hermod_sdk::{
    Column, ColumnKind, ConnectorError, ErrorKind, Message, RowOrigin, SinkContext, fingerprint,
};
use serde::{Deserialize, Serialize};

use crate::{name::SqlTableName, sink::model::table::SqlTargetTable};

/// Format version, the first byte of the encoding.
const FORMAT_VERSION: u8 = 1;

/// I9: maximum number of applied events that are remembered for a table.
const APPLIED_EVENTS_MAX: usize = 64;

/// An existing target table.
#[derive(Clone, Debug)]
pub(crate) struct KnownTable {
    /// The name under which it was looked up.
    pub(crate) name: SqlTableName,
    pub(crate) table: Arc<SqlTargetTable>,
    pub(crate) state: TableState,
    /// The columns that could not be added or altered, each with the reason.
    pub(crate) failures: Vec<(String, String)>,
}

/// The state of one target table. Column names are those of the target, unless stated otherwise.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct TableState {
    /// The source's columns as of the last schema change. They distinguish a change at the source
    /// from a difference that the table's owner chose.
    pub(crate) columns: Vec<Column>,
    /// Whether the source has announced a schema change, and no row has arrived since.
    pub(crate) expects_change: bool,
    /// The columns of the last event, under the source's names, until a row has arrived.
    pub(crate) announced: Vec<Column>,
    /// Whether the key has been changed to follow a schema change.
    pub(crate) has_changed_key: bool,
    /// Columns whose type is replaced by the source's once the table is empty.
    pub(crate) outdated: Vec<String>,
    /// Columns that the source has dropped.
    pub(crate) dropped: Vec<Column>,
    /// Columns whose type was inferred from a value.
    pub(crate) inferred: Vec<String>,
    /// Columns that were created for times which may be finer than microseconds.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) rounded: Vec<String>,
    /// Whether the table was created from messages without a row schema, which may thus alter it.
    pub(crate) follows_messages: bool,
    /// Columns whose sequence was copied from the source.
    pub(crate) sequences: Vec<String>,
    /// Unique indexes that were copied from the source.
    pub(crate) indexes: Vec<String>,
    /// The IDs of the workflow's sources that have written to it. One is empty while it is the only
    /// source that captures tables.
    pub(crate) sources: Vec<String>,
    /// The other sinks that wrote to an earlier table of this name, by [`OtherWriter::id`].
    ///
    /// [`OtherWriter::id`]: crate::sink::origins::OtherWriter::id
    pub(crate) former_writers: Vec<u64>,
    /// The last schema change event.
    pub(crate) event: Option<SchemaEventRecord>,
    /// The IDs of the latest events whose column changes were applied completely, oldest first.
    pub(crate) applied: Vec<u64>,
}

/// Written before a schema change is applied, so that it is applied only once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SchemaEventRecord {
    /// A hash of the event and its message ID.
    pub(crate) id: u64,
    pub(crate) stream: String,
    pub(crate) seq: u64,
    /// A hash of the table's column names, in order, before the renames.
    pub(crate) layout: u64,
    /// The old and new names of the columns that are renamed, all at once.
    pub(crate) renames: Vec<(String, String)>,
}

impl TableState {
    /// Returns the value of the offset table's `sink` column under which a table's state is stored.
    pub(crate) fn key(cx: &SinkContext, name: &SqlTableName) -> String {
        let schema = name.schema.as_deref().unwrap_or_default();
        let parts = [&*cx.sink, schema, &*name.table].join("\0");
        format!("table:{:016x}", fingerprint(parts.as_bytes()))
    }

    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        // The state consists of strings, numbers and enum names, so serialization cannot fail.
        let json = serde_json::to_vec(self).unwrap_or_default();
        [&[FORMAT_VERSION][..], &json].concat()
    }

    /// Decodes the state that is stored under `key`. A table without one has the default state.
    pub(crate) fn from_bytes(bytes: &[u8], key: &str) -> Result<Self, ConnectorError> {
        let state = match bytes {
            [] => Some(Self::default()),
            [FORMAT_VERSION, json @ ..] => serde_json::from_slice(json).ok(),
            _ => None,
        };
        state.ok_or_else(|| {
            let message = "the offset table contains a table state that is damaged or was written \
                           by a newer version";
            ConnectorError::new(ErrorKind::Corrupt, message)
                .with_remedy(format!("DELETE FROM hermod_tokens WHERE sink = '{key}'"))
        })
    }

    /// Records which new columns must round the times of a file. Nobody has chosen their type, and
    /// PostgreSQL and MySQL have no finer one.
    pub(crate) fn record_rounded(&mut self, columns: &[Column], source: &Message) {
        if source.origin() != Some(RowOrigin::RECORD) {
            return;
        }

        for column in columns {
            let has_clock = matches!(
                column.kind,
                ColumnKind::Time | ColumnKind::DateTime | ColumnKind::Instant
            );
            if has_clock
                && !column.key
                && !column.dynamic
                && column.size.is_none_or(|digits| digits > 6)
            {
                insert_name(&mut self.rounded, &column.name);
            }
        }
    }

    pub(crate) fn record_applied(&mut self, event: u64) {
        if self.applied.len() >= APPLIED_EVENTS_MAX {
            self.applied.remove(0);
        }
        self.applied.push(event);
    }

    /// Follows a simultaneous renaming of columns.
    pub(crate) fn rename(&mut self, renames: &[(String, String)]) {
        let new_name = |name: &str| {
            let rename = renames.iter().find(|(from, _)| from == name);
            rename.map_or(name, |(_, to)| to.as_str()).to_owned()
        };
        for column in self.columns.iter_mut().chain(&mut self.dropped) {
            column.name = new_name(&column.name).into();
        }
        let lists = [
            &mut self.outdated,
            &mut self.inferred,
            &mut self.rounded,
            &mut self.sequences,
        ];
        for name in lists.into_iter().flatten() {
            *name = new_name(name);
        }
    }
}

/// Adds a name to a list unless it is there already.
pub(crate) fn insert_name(names: &mut Vec<String>, name: &str) {
    if !has_name(names, name) {
        names.push(name.to_owned());
    }
}

pub(crate) fn has_name(names: &[String], name: &str) -> bool {
    names.iter().any(|other| other == name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_version_1_and_rejects_others() {
        let stored =
            br#"{"columns":[{"name":"a","kind":"text"}],"expects_change":true,"inferred":["b"],
            "event":{"id":1,"stream":"n1/1","seq":7,"layout":2,"renames":[["a","b"],["b","a"]]}}"#;
        let mut state = TableState::from_bytes(&[&[1][..], &stored[..]].concat(), "k").unwrap();
        assert_eq!(
            TableState::from_bytes(&state.to_bytes(), "k").unwrap(),
            state
        );
        let event = state.event.clone().unwrap();
        assert!(state.expects_change && event.seq == 7);
        state.rename(&event.renames);
        assert_eq!((&*state.columns[0].name, &*state.inferred[0]), ("b", "a"));
        assert!(TableState::from_bytes(b"\x02{}", "k").is_err());
        assert_eq!(
            TableState::from_bytes(&[], "k").unwrap(),
            TableState::default()
        );
    }
}
