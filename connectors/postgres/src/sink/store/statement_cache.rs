//! The statements that a connection has prepared, by their text.

use std::collections::HashMap;

use tokio_postgres::{Client, Error, Statement};

use super::single_statement::SingleStatementState;
use crate::client::pipeline::pipeline;

/// I9: maximum number of texts. Each has up to two statements, which take memory on the server too.
const STATEMENTS_MAX: usize = 512;

/// Preparing costs a round trip, so a statement first has to be used this often.
const USES_BEFORE_PREPARING: u32 = 8;

#[derive(Default)]
pub(super) struct StatementCache {
    entries: HashMap<String, CacheEntry>,
}

#[derive(Default)]
struct CacheEntry {
    uses: u32,
    prepared: Option<Statement>,
    single: SingleStatementState,
}

impl StatementCache {
    pub(super) fn get(&self, sql: &str) -> Option<&Statement> {
        self.entries.get(sql)?.prepared.as_ref()
    }

    /// Returns `None` until the statement itself is prepared.
    pub(super) fn single(&self, sql: &str) -> Option<&SingleStatementState> {
        let entry = self.entries.get(sql)?;
        entry.prepared.is_some().then_some(&entry.single)
    }

    pub(super) fn set_single(&mut self, sql: &str, state: SingleStatementState) {
        self.entry(sql).single = state;
    }

    pub(super) fn remove(&mut self, sql: &str) {
        self.entries.remove(sql);
    }

    pub(super) fn clear(&mut self) {
        self.entries.clear();
    }

    pub(super) async fn prepare(&mut self, client: &Client, sql: &str) -> Result<Statement, Error> {
        if let Some(statement) = self.get(sql) {
            return Ok(statement.clone());
        }

        let statement = client.prepare(sql).await?;
        self.entry(sql).prepared = Some(statement.clone());
        Ok(statement)
    }

    /// Counts statements that have just succeeded, and prepares those that have become frequent.
    pub(super) async fn record_uses(
        &mut self,
        client: &Client,
        mut texts: Vec<&str>,
    ) -> Result<(), Error> {
        texts.retain(|sql| {
            let entry = self.entry(sql);
            entry.uses = entry.uses.saturating_add(1);
            entry.uses == USES_BEFORE_PREPARING
        });

        let requests: Vec<_> = texts.iter().map(|sql| client.prepare(sql)).collect();
        let prepared = pipeline(requests).await;
        for (sql, statement) in texts.into_iter().zip(prepared) {
            self.entry(sql).prepared = Some(statement?);
        }
        Ok(())
    }

    fn entry(&mut self, sql: &str) -> &mut CacheEntry {
        if self.entries.len() >= STATEMENTS_MAX && !self.entries.contains_key(sql) {
            self.clear();
        }
        self.entries.entry(sql.to_owned()).or_default()
    }
}
