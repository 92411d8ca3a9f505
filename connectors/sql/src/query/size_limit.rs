//! Keeps a row that no message can carry out of memory (I9).

use hermod_sdk::{Column, ColumnKind, internal::MessageSizeLimit};

/// The size above which a row's large values are not read. By default, there is none.
#[derive(Clone, Debug, Default)]
pub struct RowSizeLimit {
    /// The limit.
    pub limit: MessageSizeLimit,
    /// The indexes of the columns that are always read, because they identify or order the rows.
    pub exempt: Vec<usize>,
}

impl RowSizeLimit {
    /// Returns whether a column's values can be large, and may be skipped.
    pub fn applies_to(&self, index: usize, column: &Column) -> bool {
        let has_any_size = column.list
            || matches!(
                column.kind,
                ColumnKind::Text | ColumnKind::Bytes | ColumnKind::Json | ColumnKind::Other
            );
        has_any_size && !self.exempt.contains(&index)
    }
}
