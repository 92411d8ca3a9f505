//! The tables of a workflow.

use hermod_sdk::TablePhase;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{TableStatus, VerificationVerdict};

/// Selects a page of a workflow's tables.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TableQuery {
    /// Only tables whose name contains this string, ignoring case.
    pub search: String,
    /// Whether to select only diverged tables.
    pub only_diverged: bool,
    /// Number of matching tables to skip.
    pub offset: usize,
    /// Maximum number of tables.
    pub limit: usize,
}

/// A page of a workflow's tables: first the diverged ones, then those that are not captured or
/// paused, each ordered by name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct TablePage {
    /// The tables on this page.
    pub data: Vec<TableStatus>,
    /// Number of matching tables across all pages.
    pub total: usize,
    /// Number of diverged tables, whether they match or not.
    pub diverged: usize,
    /// Whether the running workflow answered. Otherwise this is what it last stored, which has no
    /// changes or lag.
    pub live: bool,
    /// The totals of all tables, whether they match or not. Absent if an older node answered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub progress: Option<CopyProgress>,
}

/// How far the copy of all of a workflow's tables has come.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct CopyProgress {
    /// Number of tables.
    pub tables: usize,
    /// Number of tables that stay wrong or incomplete until a user acts.
    pub need_attention: usize,
    /// Number of other tables whose snapshot or repair has yet to reach every sink.
    pub copying: usize,
    /// Number of remaining tables that their latest verification found equal.
    pub verified: usize,
    /// When the oldest of those verifications ended, in milliseconds since the Unix epoch.
    pub verified_ms: Option<u64>,
    /// Number of snapshot rows that every sink has written.
    pub rows_copied: u64,
    /// Estimated number of snapshot rows that have yet to be written.
    pub rows_left: u64,
    /// The highest lag of any table, in milliseconds.
    pub lag_ms: u64,
}

impl CopyProgress {
    fn add(mut self, table: &TableStatus) -> Self {
        self.tables += 1;
        self.rows_copied += table.rows_copied;
        self.lag_ms = self.lag_ms.max(table.lag_ms);

        let is_in_snapshot = matches!(
            table.phase,
            Some(TablePhase::Pending | TablePhase::Snapshotting)
        );
        if is_in_snapshot && let Some(rows) = table.rows_estimated {
            self.rows_left += rows.saturating_sub(table.rows_copied);
        }

        if is_blocked(table) || table.divergences.iter().any(|mark| !mark.repairing) {
            self.need_attention += 1;
        } else if is_in_snapshot || !table.divergences.is_empty() {
            self.copying += 1;
        } else if let Some(verification) = &table.last_verification
            && verification.outcome == VerificationVerdict::Equal
        {
            self.verified += 1;
            let oldest_ms = self.verified_ms.unwrap_or(u64::MAX);
            self.verified_ms = Some(oldest_ms.min(verification.finished_ms));
        }
        self
    }
}

fn is_blocked(table: &TableStatus) -> bool {
    table.not_captured.is_some() || table.paused.is_some()
}

/// How far a wait for a workflow's sinks has come.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct WaitProgress {
    /// Whether the wait has ended, and how.
    pub state: WaitState,
    /// Continues this wait in the next request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wait_id: Option<String>,
    /// What is being waited for, or what blocks the wait.
    pub reasons: Vec<String>,
    /// Number of the targets' sequences that are now at or ahead of the source's.
    pub sequences: u64,
}

impl WaitProgress {
    /// Creates a response without a wait ID.
    pub fn new(state: WaitState, reasons: Vec<String>) -> Self {
        Self {
            state,
            wait_id: None,
            reasons,
            sequences: 0,
        }
    }
}

/// The state of a wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
#[schemars(extend("x-fallback" = "blocked"))]
pub enum WaitState {
    /// The sinks have yet to catch up. Repeat the request.
    Waiting,
    /// The sinks have everything that the source had committed when the wait began.
    CaughtUp,
    /// The copies stay incomplete until a user acts.
    Blocked,
}

impl TablePage {
    /// Selects a page from all of a workflow's tables, which are ordered by name.
    pub fn select(mut tables: Vec<TableStatus>, query: &TableQuery, live: bool) -> Self {
        let is_diverged = |table: &TableStatus| !table.divergences.is_empty();
        let diverged = tables.iter().filter(|table| is_diverged(table)).count();
        let progress = tables
            .iter()
            .fold(CopyProgress::default(), CopyProgress::add);
        let search = query.search.to_lowercase();
        tables.retain(|table| {
            (is_diverged(table) || !query.only_diverged)
                && table.name.to_lowercase().contains(&search)
        });
        tables.sort_by_key(|table| (!is_diverged(table), !is_blocked(table)));
        let total = tables.len();
        let page = tables.into_iter().skip(query.offset).take(query.limit);
        Self {
            data: page.collect(),
            total,
            diverged,
            live,
            progress: Some(progress),
        }
    }
}

/// A request to re-snapshot tables.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SnapshotRequest {
    /// The tables, as `schema.table`. If empty, all of the source's tables are included.
    #[serde(default)]
    pub tables: Vec<String>,
}

/// A request to clear the divergence of tables that were repaired by other means.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MarkRepairedRequest {
    /// The tables, as `schema.table`.
    #[schemars(length(min = 1, max = 1000))]
    pub tables: Vec<String>,
}

/// A request to wait until the sinks have caught up with the source.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WaitRequest {
    /// The `wait_id` of the previous response. Without it, a new wait begins.
    #[serde(default)]
    #[schemars(length(max = 100))]
    pub wait_id: Option<String>,
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn i12_progress_counts_tables_beyond_the_page_and_never_a_paused_one_as_verified() {
        let mut tables = vec![TableStatus::default(); 3];
        for table in &mut tables {
            table.last_verification = Some(crate::operations::TableVerification::new(
                "copy",
                VerificationVerdict::Equal,
                1,
                2,
            ));
        }
        tables[0].paused = Some("permission denied".to_owned());
        tables[1].phase = Some(TablePhase::Snapshotting);

        let page = TablePage::select(tables, &TableQuery::default(), true);
        let progress = page.progress.unwrap();
        assert!(page.data.is_empty());
        assert_eq!(
            [progress.need_attention, progress.copying, progress.verified],
            [1, 1, 1]
        );
    }

    #[test]
    fn i12_diverged_table_leads_the_first_page_of_thousands() {
        let table = |number: usize| {
            let divergence = json!({"cause": "source", "reason": "", "since_ms": 1, "latest_ms": 1, "repairing": false});
            let divergences = Vec::from_iter((number == 4_321).then_some(divergence));
            let table = json!({"name": format!("public.T{number:04}"), "rows_copied": 0, "changes": 0, "lag_ms": 0, "dead_letters": 0, "divergences": divergences});
            serde_json::from_value::<TableStatus>(table).unwrap()
        };
        let select = |search: &str, offset| {
            let query = TableQuery {
                search: search.to_owned(),
                only_diverged: false,
                offset,
                limit: 2,
            };
            let page = TablePage::select((0..5_000).map(table).collect(), &query, true);
            let names: Vec<_> = page.data.into_iter().map(|table| table.name).collect();
            (names.join(" "), page.total, page.diverged)
        };
        assert_eq!(
            select("", 0),
            ("public.T4321 public.T0000".into(), 5_000, 1)
        );
        assert_eq!(select("t499", 9), ("public.T4999".into(), 10, 1));
    }
}
