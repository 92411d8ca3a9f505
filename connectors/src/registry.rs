//! Offers these connectors to a node.

use async_trait::async_trait;
use hermod_connectors_files::file::TablePreview;
use hermod_connectors_kit::{
    registry::{self, ConnectorRegistry, OpenError, SqlSystem},
    session::SqlSession,
};
use hermod_sdk::{SinkEntry, SourceEntry, access::ResourceUse};
use serde_json::{Value, from_value};

use crate::internal::{mysql_session, postgres_session, sqlite_session};

/// Makes these connectors those of the process.
pub fn install() {
    registry::install(&BuiltIn);
}

struct BuiltIn;

#[async_trait]
impl ConnectorRegistry for BuiltIn {
    fn sources(&self) -> &'static [SourceEntry] {
        crate::SOURCES
    }

    fn sinks(&self) -> &'static [SinkEntry] {
        crate::SINKS
    }

    fn known_sources(&self) -> &'static [SourceEntry] {
        crate::known_sources()
    }

    fn known_sinks(&self) -> &'static [SinkEntry] {
        crate::known_sinks()
    }

    fn source_resources(&self, document: &Value) -> Vec<ResourceUse> {
        crate::source_resources(document)
    }

    fn sink_resources(&self, document: &Value) -> Vec<ResourceUse> {
        crate::sink_resources(document)
    }

    async fn preview_file(&self, config: Value) -> serde_json::Result<Value> {
        serde_json::to_value(TablePreview::read(from_value(config)?).await)
    }

    async fn open_catalog(
        &self,
        system: SqlSystem,
        options: Value,
    ) -> Result<Box<dyn SqlSession>, OpenError> {
        Ok(match system {
            SqlSystem::Postgres => postgres_session::open(&from_value(options)?, true).await?,
            SqlSystem::Mysql => mysql_session::open(&from_value(options)?).await?,
            SqlSystem::Sqlite => {
                let path = options["path"].as_str().ok_or("it has no `path`")?;
                sqlite_session::open(path.as_ref()).await?
            }
        })
    }
}
