//! Remembers the tables that are no longer captured, whose rows the sinks still have.

use super::{catalog::TableName, position::MysqlCdcPosition};

/// Maximum number of names in a position.
const MAX_DROPPED: usize = 100;

fn hash_name(database: &str, table: &str) -> u32 {
    crc32fast::hash(format!("{database}\0{table}").as_bytes())
}

impl MysqlCdcPosition {
    /// Records that a table was dropped or deselected. `table` is empty for a whole database.
    pub(crate) fn remember_dropped(&mut self, database: &str, table: &str) {
        let hash = hash_name(database, table);
        self.dropped.retain(|other| *other != hash);
        if self.dropped.len() >= MAX_DROPPED {
            self.dropped.remove(0);
            self.dropped_more = true;
        }
        self.dropped.push(hash);
    }

    /// Records that a table is captured. Returns whether it was remembered as dropped.
    pub(crate) fn forget_dropped(&mut self, (database, table): &TableName) -> bool {
        let (hash, count) = (hash_name(database, table), self.dropped.len());
        self.dropped.retain(|other| *other != hash);
        self.dropped.len() < count
    }

    /// Returns whether tables of a database may have been dropped without being remembered by name.
    pub(crate) fn may_have_dropped(&self, database: &str) -> bool {
        self.dropped_more || self.dropped.contains(&hash_name(database, ""))
    }
}
