//! The tables of a workflow.

use hermod_engine::TableStatus;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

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

/// A page of a workflow's tables: the diverged ones first, and otherwise ordered by name.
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
    /// phases, counts or lag.
    pub live: bool,
}

impl TablePage {
    /// Selects a page from all of a workflow's tables, which are ordered by name.
    pub fn select(mut tables: Vec<TableStatus>, query: &TableQuery, live: bool) -> Self {
        let is_diverged = |table: &TableStatus| !table.divergences.is_empty();
        let diverged = tables.iter().filter(|table| is_diverged(table)).count();
        let search = query.search.to_lowercase();
        tables.retain(|table| {
            (is_diverged(table) || !query.only_diverged)
                && table.name.to_lowercase().contains(&search)
        });
        tables.sort_by_key(|table| !is_diverged(table));
        let total = tables.len();
        let page = tables.into_iter().skip(query.offset).take(query.limit);
        Self {
            data: page.collect(),
            total,
            diverged,
            live,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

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
