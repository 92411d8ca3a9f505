//! I12: notices the changes that foreign keys may have passed on to captured tables. InnoDB runs
//! their actions itself, so the binlog has only the change of the parent.

use std::{borrow::Cow, collections::BTreeSet};

use super::BinlogDecoder;
use crate::source::{
    catalog::{
        TableName,
        foreign_keys::{CascadingKey, ReferentialAction},
        qualified_name,
    },
    codec::{
        binlog::{
            BinlogParseError,
            bytes::BinlogCursor,
            decompress,
            event::{RowsEvent, RowsEventKind},
        },
        table::{JsonRowImage, MysqlCapturedTable},
        table_map::TableMap,
    },
    unverified::UnverifiedTables,
};

/// The captured tables that one foreign key of a parent table reaches.
pub(super) struct CascadeWatch {
    parent: String,
    after_delete: BTreeSet<String>,
    after_update: BTreeSet<String>,
    /// Decodes only the referenced columns. If they are unknown, every update counts.
    referenced: Option<MysqlCapturedTable>,
}

impl CascadeWatch {
    /// Reports the tables that a row event of the parent may have changed.
    pub(super) fn observe(&self, rows: &RowsEvent<'_>, unverified: &UnverifiedTables) {
        if rows.skips_foreign_keys {
            return;
        }

        let (cause, tables) = match rows.change {
            RowsEventKind::Delete => ("delete", &self.after_delete),
            RowsEventKind::Update
                if !self.after_update.is_empty() && self.changes_key(rows).unwrap_or(true) =>
            {
                ("key change", &self.after_update)
            }
            _ => return,
        };
        for table in tables {
            unverified.add(table, || {
                format!(
                    "a {cause} in `{}` may have cascaded to it, which the binlog omits",
                    self.parent
                )
            });
        }
    }

    fn changes_key(&self, rows: &RowsEvent<'_>) -> Result<bool, BinlogParseError> {
        let Some(table) = self
            .referenced
            .as_ref()
            .filter(|it| it.columns.len() == rows.columns)
        else {
            return Ok(true);
        };
        let images = if rows.is_compressed {
            Cow::Owned(decompress::event(rows.images)?)
        } else {
            Cow::Borrowed(rows.images)
        };

        let mut reader = BinlogCursor::new(&images, "a row");
        let mut json = Vec::new();
        let mut before = JsonRowImage::default();
        let mut after = JsonRowImage::default();
        while !reader.rest.is_empty() {
            json.clear();
            table.write(&mut json, &mut before, &mut reader, rows.present, None)?;
            table.write(
                &mut json,
                &mut after,
                &mut reader,
                rows.present_after,
                Some(&before),
            )?;
            if json[before.range.clone()] != json[after.range.clone()] {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

impl BinlogDecoder {
    /// Sets the foreign keys. No statement may be in progress, because the table maps are discarded.
    pub(crate) fn set_cascading_keys(&mut self, keys: Vec<CascadingKey>) {
        self.are_cascading_keys_stale = false;
        if self.cascading_keys != keys {
            self.cascading_keys = keys;
            self.tables.clear();
        }
    }

    /// Notes a DDL statement, which may add a foreign key or change an existing one.
    pub(super) fn note_ddl(&mut self, statement: &[u8], is_compressed: bool) {
        let has_keyword = |keyword: &[u8]| {
            statement
                .windows(keyword.len())
                .any(|it| it.eq_ignore_ascii_case(keyword))
        };
        self.are_cascading_keys_stale |= !self.cascading_keys.is_empty()
            || is_compressed
            || has_keyword(b"REFERENCES")
            || has_keyword(b"RENAME");
    }

    /// Returns a watch for each foreign key that references the table of a table map event.
    pub(super) fn cascade_watches(&self, table: &TableName, table_map: &[u8]) -> Vec<CascadeWatch> {
        self.keys_referencing(table)
            .map(|key| CascadeWatch {
                parent: qualified_name(table),
                after_delete: self.tables_reached(key, true),
                after_update: self.tables_reached(key, false),
                referenced: self.referenced_columns(key, table_map),
            })
            .collect()
    }

    fn keys_referencing<'a>(
        &'a self,
        table: &'a TableName,
    ) -> impl Iterator<Item = &'a CascadingKey> {
        self.cascading_keys.iter().filter(|key| {
            self.scope.is_same_name(&key.parent.0, &table.0)
                && self.scope.is_same_name(&key.parent.1, &table.1)
        })
    }

    /// Follows a delete, or else a key change, through a foreign key and those below it.
    fn tables_reached(&self, first: &CascadingKey, is_delete: bool) -> BTreeSet<String> {
        let mut reached = BTreeSet::new();
        let mut visited = BTreeSet::new();
        let mut pending = vec![(first, is_delete)];
        while let Some((key, is_delete)) = pending.pop() {
            let action = if is_delete {
                key.on_delete
            } else {
                key.on_update
            };
            if action.is_none() || !visited.insert((&key.child, &key.name, is_delete)) {
                continue;
            }
            if self.scope.contains(&key.child.0, &key.child.1) {
                reached.insert(qualified_name(&key.child));
            }

            let deletes_rows = is_delete && action == Some(ReferentialAction::Cascade);
            for next in self.keys_referencing(&key.child) {
                if deletes_rows
                    || next
                        .parent_columns
                        .iter()
                        .any(|it| key.columns.contains(it))
                {
                    pending.push((next, deletes_rows));
                }
            }
        }
        reached
    }

    fn referenced_columns(
        &self,
        key: &CascadingKey,
        table_map: &[u8],
    ) -> Option<MysqlCapturedTable> {
        let mut columns = TableMap::read_columns(table_map, &self.charsets, &|_| None).ok()?;
        for column in &mut columns {
            column.is_captured = key.parent_columns.contains(&column.name.to_lowercase());
        }

        let found = columns.iter().filter(|column| column.is_captured).count();
        (found == key.parent_columns.len())
            .then(|| MysqlCapturedTable::new(&key.parent.0, &key.parent.1, columns))
    }
}
