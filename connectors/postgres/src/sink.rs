//! The `postgres` sink: writes each batch in one transaction, together with its committed offset.
//!
//! It has two implementations. If `table` names a single table whose columns are either configured
//! or `id` and `data`, [`single_table`] loads rows into it with COPY. If messages select their
//! tables or fill columns by name, the shared SQL sink runs on top of [`store`].
//!
//! Without `columns`, the single table has the columns `id` and `data`, and a message replaces the
//! row with its ID. A batch is copied directly into the table, or through a staging table if some
//! keys already exist. The committed offset, a row of `hermod_tokens` in the same schema, is locked
//! and updated in the same transaction, so a repeated batch has no effect and a fenced owner is
//! rejected (I5).
//!
//! Errors are classified by SQLSTATE in `error.rs`, and by the shared SQL sink if the SQLSTATE
//! does not show whether a row or the table is at fault. A bad row rejects only its own message,
//! and nothing after it is written until that message is dead-lettered. A bad table pauses the sink
//! until a user intervenes. If the response to a commit is lost, the committed offset reveals the
//! outcome.

mod check;
mod config;
mod eviction;
mod load;
mod offsets;
mod options;
mod read_back;
mod row;
mod session;
mod single_table;
mod statement;
mod store;
mod table;
mod target;
mod yugabyte;

use async_trait::async_trait;
use hermod_sdk::{
    Batch, CommittedOffset, ConnectorError, ConnectorSpec, ReadBack, Sink, SinkCapabilities,
    SinkConnector, SinkContext, SinkWriteResult,
};

pub use config::{
    PostgresColumn, PostgresDataType, PostgresOperationMode, PostgresSinkConfig, PostgresSslMode,
};
pub use options::{PostgresMissing, PostgresOptions};
pub use table::PostgresTable;
pub use yugabyte::{YugabyteOptions, YugabyteTables};

/// Writes messages to a PostgreSQL table. Equivalent to [`PostgresTable`], but configured with
/// [`PostgresSinkConfig`].
pub struct PostgresSink(PostgresTable);

#[async_trait]
impl Sink for PostgresSink {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        self.0.write(batch).await
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        self.0.flush().await
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.0.close().await
    }

    fn committed(&self) -> &[CommittedOffset] {
        self.0.committed()
    }

    async fn rewind(&mut self, last: Option<u64>) -> Result<(), ConnectorError> {
        self.0.rewind(last).await
    }
}

#[async_trait]
impl SinkConnector for PostgresSink {
    const SPEC: ConnectorSpec = PostgresTable::SPEC;
    type Config = PostgresSinkConfig;

    async fn open(config: Self::Config, cx: SinkContext) -> Result<Self, ConnectorError> {
        PostgresTable::open(config.into(), cx).await.map(Self)
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        PostgresTable::probe(&config.clone().into()).await
    }

    fn terms(config: &Self::Config) -> SinkCapabilities {
        PostgresTable::terms(&config.clone().into())
    }

    async fn read_back(config: &Self::Config) -> Result<Option<Box<dyn ReadBack>>, ConnectorError> {
        PostgresTable::read_back(&config.clone().into()).await
    }
}
