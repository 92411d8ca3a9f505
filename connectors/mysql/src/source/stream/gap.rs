//! Where the source goes on after a gap.

use crate::source::{
    catalog::MysqlCatalogTable,
    position::{MysqlCdcPosition, MysqlSnapshotRequest, timestamp_after},
};

impl MysqlCdcPosition {
    /// Moves to the `latest` position, and queues snapshots that replace some tables.
    pub(crate) fn after_gap(self, latest: Self, replaced: &[MysqlCatalogTable]) -> Self {
        let names = replaced.iter().map(MysqlCatalogTable::table_name);
        Self {
            tables: self.tables,
            patterns: self.patterns,
            dropped: self.dropped,
            // Tables may have been dropped during the gap.
            dropped_more: true,
            diverged: self.diverged,
            // No earlier position covers this one, even if the binlog's file names were reset.
            copies: timestamp_after(self.copies),
            again: names.map(MysqlSnapshotRequest::replacing_stale).collect(),
            ..latest
        }
    }
}
