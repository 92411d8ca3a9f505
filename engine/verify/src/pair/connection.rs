//! A table whose connection can be closed while its comparison waits.

use std::ops::{Deref, DerefMut};

use hermod_sdk::scan::{TableDescription, TableScan};

/// Dereferences to the table's scan, and panics if it is disconnected.
pub(super) struct TableConnection {
    description: TableDescription,
    scan: Option<Box<dyn TableScan>>,
}

impl TableConnection {
    pub(super) fn new(scan: Box<dyn TableScan>) -> Self {
        Self {
            description: scan.description().clone(),
            scan: Some(scan),
        }
    }

    /// Describes the table, even if it is disconnected.
    pub(super) fn description(&self) -> &TableDescription {
        &self.description
    }

    pub(super) fn is_connected(&self) -> bool {
        self.scan.is_some()
    }

    pub(super) fn disconnect(&mut self) {
        self.scan = None;
    }
}

impl Deref for TableConnection {
    type Target = dyn TableScan;

    fn deref(&self) -> &Self::Target {
        self.scan.as_deref().expect("readers connect first")
    }
}

impl DerefMut for TableConnection {
    fn deref_mut(&mut self) -> &mut Self::Target {
        self.scan.as_deref_mut().expect("readers connect first")
    }
}
