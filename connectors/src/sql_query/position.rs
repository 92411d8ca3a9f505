//! Source position for `sql_query`.

use std::cmp::Ordering;

use hermod_connectors_sql::query::cursor::SqlCursorValue;
use hermod_sdk::{ConnectorError, ErrorKind, TypedPosition};
use serde::{Deserialize, Serialize};

/// The position of a `sql_query` source: the sort column values of the last row read.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SqlQueryPosition {
    /// Number of completed passes, when every poll reads all rows.
    pub(super) pass: u64,
    /// Names of the sort columns.
    pub(super) by: Vec<String>,
    /// Their values in the last row read. Empty at the start.
    pub(super) after: Vec<SqlCursorValue>,
    /// Whether the database has reported its open transactions so far.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[serde(rename = "sees")]
    pub(super) has_transaction_info: bool,
}

impl SqlQueryPosition {
    /// Returns the position at the start of the next pass.
    pub(super) fn next_pass(&self) -> Self {
        Self {
            pass: self.pass + 1,
            ..Self::default()
        }
    }

    /// Returns the position after a row of this pass.
    pub(super) fn after_row(&self, sort_columns: &[String], after: Vec<SqlCursorValue>) -> Self {
        Self {
            pass: self.pass,
            by: sort_columns.to_vec(),
            after,
            has_transaction_info: self.has_transaction_info,
        }
    }

    /// Fails if a stored value is corrupt, or if the sort order has changed so that different rows
    /// would follow the position.
    pub(super) fn check(&self, sort_columns: &[String]) -> Result<(), ConnectorError> {
        if self.after.is_empty() || self.by == sort_columns {
            let mut corrupt = self.by.iter().zip(&self.after);
            let corrupt = corrupt.find(|(_, value)| !value.is_valid());
            return corrupt.map_or(Ok(()), |(name, value)| Err(value.corrupt_error(name)));
        }
        let message = format!(
            "the sort order changed from `{}` to `{}`",
            self.by.join("`, `"),
            sort_columns.join("`, `")
        );
        Err(ConnectorError::new(ErrorKind::Corrupt, message).with_remedy(
            "restore `incremental_column` and `key`, or reset the position to read all rows again",
        ))
    }
}

impl TypedPosition for SqlQueryPosition {
    const VERSION: u16 = 1;

    /// Values that only the database can compare count as not covered, so such a row may be written
    /// twice but is never skipped.
    fn covers(&self, other: &Self) -> bool {
        if self.pass != other.pass {
            return self.pass > other.pass;
        }
        if self.after.is_empty() || other.after.is_empty() {
            return other.after.is_empty();
        }
        for (value, other) in self.after.iter().zip(&other.after) {
            match value.compare(other) {
                Some(Ordering::Equal) => {}
                order => return order == Some(Ordering::Greater),
            }
        }
        self.after.len() == other.after.len()
    }
}

#[cfg(test)]
mod tests {
    use hermod_sdk::ColumnKind;

    use super::*;

    fn position_at(after: &[SqlCursorValue]) -> SqlQueryPosition {
        SqlQueryPosition::default().after_row(&[], after.to_vec())
    }

    #[test]
    fn positions_compare_like_the_database_or_not_at_all() {
        let number = |text: &str| SqlCursorValue::Number(text.to_owned());
        let ascending = [
            "-20",
            "-3.5",
            "-3.25",
            "0",
            "0.07",
            "9",
            "10",
            "9007199254740993",
            "18446744073709551615",
        ];
        for (index, value) in ascending.iter().enumerate() {
            for (other_index, other) in ascending.iter().enumerate() {
                let covers = position_at(&[number(value)]).covers(&position_at(&[number(other)]));
                assert_eq!(covers, index >= other_index, "{value} {other}");
            }
        }
        let timestamp =
            |text: &str| SqlCursorValue::from_text(ColumnKind::Instant, text.as_bytes());
        let (early, late) = (
            timestamp("2026-12-20 10:00:00+00"),
            timestamp("2026-12-20 10:00:00.5+00"),
        );
        assert!(
            position_at(&[late.clone(), number("1")])
                .covers(&position_at(&[early.clone(), number("2")]))
        );
        assert!(
            !position_at(&[early.clone(), number("1")]).covers(&position_at(&[early, number("2")]))
        );
        assert!(!position_at(&[timestamp("infinity")]).covers(&position_at(&[late])));
        let text = |text: &str| SqlCursorValue::Text(text.to_owned());
        assert!(!position_at(&[text("b")]).covers(&position_at(&[text("a")])));
        assert!(position_at(&[text("b")]).covers(&position_at(&[text("b")])));
    }

    #[test]
    fn later_pass_covers_earlier_pass_and_any_row_covers_the_start() {
        let row = position_at(&[SqlCursorValue::Number("7".to_owned())]);
        let next = row.next_pass();
        assert!(next.covers(&row) && !row.covers(&next));
        assert!(row.covers(&position_at(&[])) && !position_at(&[]).covers(&row));
    }
}
