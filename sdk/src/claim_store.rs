//! What `hermod copy` needs from a target to tell its own tables from those of others.

use async_trait::async_trait;

use crate::{Column, ConnectorError, Message, scan::ScannedRow};

/// A few rows of a target table, with the values that a scan of it returns.
#[derive(Default)]
pub struct TableSample {
    /// The table's name, for display.
    pub name: String,
    /// The columns of the rows. `None` if the table does not exist.
    pub columns: Option<Vec<Column>>,
    /// The rows with the lowest and the highest keys, which may overlap, or else the first ones in
    /// storage order. Empty only if the table is.
    pub rows: Vec<ScannedRow>,
    /// Whether the rows were chosen by key, so that an unchanged table yields them again.
    pub is_ordered: bool,
    /// Whether a change to its rows may cascade to tables that reference it.
    pub cascades: bool,
    /// Whether it references a table.
    pub has_parents: bool,
}

/// A connection to the target of one sink. In each method, `source` is any message of a source
/// table. After an error or a canceled call, the store must be opened again.
#[async_trait]
pub trait ClaimStore: Send {
    /// Reads at most `rows` rows of a source table's target.
    async fn sample(
        &mut self,
        source: &Message,
        rows: usize,
    ) -> Result<TableSample, ConnectorError>;

    /// Samples several tables, in as few round trips as the target allows.
    async fn sample_all(
        &mut self,
        sources: &[&Message],
        rows: usize,
    ) -> Result<Vec<TableSample>, ConnectorError> {
        let mut samples = Vec::with_capacity(sources.len());
        for source in sources {
            samples.push(self.sample(source, rows).await?);
        }
        Ok(samples)
    }

    /// Adds the indexes and defaults that the sink has accepted but not yet applied.
    async fn finish_tables(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }

    /// Fails if the sink would refuse one of these source tables, given that it copies them all.
    async fn admit(&mut self, _sources: &[Message]) -> Result<(), ConnectorError> {
        Ok(())
    }

    /// Deletes all rows of the targets of these source tables, and of no other table.
    async fn truncate(&mut self, _sources: &[Message]) -> Result<(), ConnectorError> {
        let message = "its tables cannot be emptied";
        Err(ConnectorError::new(crate::ErrorKind::Invalid, message))
    }

    /// Returns whether the sink has recorded in the target that it writes a source table.
    async fn has_origin(&mut self, source: &Message) -> Result<bool, ConnectorError>;

    /// Reads a source table's claim. Empty if there is none.
    async fn load(&mut self, source: &Message) -> Result<String, ConnectorError>;

    /// Replaces a source table's claim.
    async fn save(&mut self, source: &Message, claim: &str) -> Result<(), ConnectorError>;

    /// Replaces the claims of several distinct tables.
    async fn save_all(&mut self, claims: &[(&Message, String)]) -> Result<(), ConnectorError> {
        for (source, claim) in claims {
            self.save(source, claim).await?;
        }
        Ok(())
    }
}
