//! The connectors of a binary, as a node sees them.
//!
//! The binary installs the registry. The crates below it do not depend on any connector, so an edit of
//! one does not rebuild them.

use std::sync::OnceLock;

use async_trait::async_trait;
use hermod_sdk::{SinkEntry, SourceEntry, access::ResourceUse};
use serde_json::Value;

use crate::session::SqlSession;

static INSTALLED: OnceLock<&dyn ConnectorRegistry> = OnceLock::new();

/// Why a database cannot be opened with some options.
pub type OpenError = Box<dyn std::error::Error + Send + Sync>;

/// A database that has a [`SqlSession`].
#[derive(Clone, Copy, Debug)]
pub enum SqlSystem {
    /// PostgreSQL.
    Postgres,
    /// MySQL or MariaDB.
    Mysql,
    /// SQLite.
    Sqlite,
}

/// All sources and sinks.
#[async_trait]
pub trait ConnectorRegistry: Sync {
    /// Returns the source types that the binary was built with.
    fn sources(&self) -> &'static [SourceEntry];

    /// Returns the sink types that the binary was built with.
    fn sinks(&self) -> &'static [SinkEntry];

    /// Also returns the source types that were left out.
    fn known_sources(&self) -> &'static [SourceEntry];

    /// Also returns the sink types that were left out.
    fn known_sinks(&self) -> &'static [SinkEntry];

    /// Returns the files, variables and servers that a source's document would use.
    fn source_resources(&self, document: &Value) -> Vec<ResourceUse>;

    /// Returns those that a sink's document would use.
    fn sink_resources(&self, document: &Value) -> Vec<ResourceUse>;

    /// Returns the table that a `file` source with this configuration would read.
    async fn preview_file(&self, config: Value) -> serde_json::Result<Value>;

    /// Connects with a sink's connection options, in order to read the catalog.
    async fn open_catalog(
        &self,
        system: SqlSystem,
        options: Value,
    ) -> Result<Box<dyn SqlSession>, OpenError>;
}

/// Sets the registry of this process. Later calls have no effect.
pub fn install(registry: &'static dyn ConnectorRegistry) {
    INSTALLED.get_or_init(|| registry);
}

/// Returns the registry of this process.
///
/// # Panics
/// If none has been installed.
pub fn installed() -> &'static dyn ConnectorRegistry {
    *INSTALLED
        .get()
        .expect("the binary installs its connectors first")
}
