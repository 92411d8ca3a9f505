//! The table `hermod_tokens`, in which sinks keep their state. See `docs/formats/clickhouse.md`.

use bytes::Bytes;
use hermod_connectors_kit::offset::OFFSET_TABLE;
use hermod_connectors_sql::sink::origins::COPY_SINK_ID;

use super::{
    client::ClickHouseClient,
    config::ClickHouseSinkConfig,
    definition::{DURABILITY_SETTINGS, prepare_database},
    error::RequestError,
    syntax::TableName,
    value::{put_length, put_string},
};

/// A row. Its first five fields are the key, and the highest revision of a key is current.
#[derive(Default)]
pub(super) struct TokenRow<'a> {
    pub(super) kind: &'a str,
    pub(super) workflow: &'a str,
    pub(super) sink: &'a str,
    pub(super) name: &'a str,
    pub(super) origin: &'a str,
    pub(super) state: &'a str,
    pub(super) epoch: u64,
    pub(super) version_epoch: u64,
    pub(super) revision: u128,
    /// Stored concatenated.
    pub(super) journal: &'a [Bytes],
}

#[derive(Clone)]
pub(super) struct TokenTable {
    pub(super) client: ClickHouseClient,
    pub(super) name: TableName,
    /// The sink's workflow if it belongs to `hermod copy`, which takes tables over from earlier copies.
    pub(super) copy_workflow: Option<String>,
}

impl TokenTable {
    pub(super) fn new(client: &ClickHouseClient, config: &ClickHouseSinkConfig) -> Self {
        Self {
            client: client.clone(),
            name: TableName::new(config.database_name(), OFFSET_TABLE),
            copy_workflow: None,
        }
    }

    /// Says which sink uses the table.
    pub(super) fn for_sink(mut self, workflow: &str, sink: &str) -> Self {
        self.copy_workflow = (sink == COPY_SINK_ID).then(|| workflow.to_owned());
        self
    }

    pub(super) async fn exists(&self) -> Result<bool, RequestError> {
        let [exists] = self
            .client
            .row(&format!("EXISTS TABLE {}", self.name.quoted()))
            .await?;
        Ok(exists == "1")
    }

    pub(super) async fn create_if_missing(&self) -> Result<(), RequestError> {
        // `IF NOT EXISTS` alone would need the privilege even if the table exists.
        if self.exists().await? {
            return Ok(());
        }

        // Journals are large and short-lived. Compact parts need the fewest syncs, and merged
        // parts are synced so that those they replace can be removed early.
        let prefix = prepare_database(&self.client, &self.name.database).await?;
        let sql = format!(
            "CREATE TABLE IF NOT EXISTS {} (kind String, workflow String, sink String, name String, \
             origin String, state String, epoch UInt64, version_epoch UInt64, revision UInt128, \
             journal String) ENGINE = {prefix}ReplacingMergeTree(revision) \
             ORDER BY (kind, name, workflow, sink, origin) SETTINGS {DURABILITY_SETTINGS}, \
             min_bytes_for_wide_part = 1073741824, min_rows_to_fsync_after_merge = 1, \
             old_parts_lifetime = 10",
            self.name.quoted()
        );
        self.client.execute(&sql).await
    }

    pub(super) async fn put(&self, row: TokenRow<'_>) -> Result<(), RequestError> {
        let mut data = Vec::new();
        for text in [
            row.kind,
            row.workflow,
            row.sink,
            row.name,
            row.origin,
            row.state,
        ] {
            put_string(&mut data, text.as_bytes());
        }
        data.extend(row.epoch.to_le_bytes());
        data.extend(row.version_epoch.to_le_bytes());
        data.extend(row.revision.to_le_bytes());
        put_length(&mut data, row.journal.iter().map(Bytes::len).sum());
        let mut chunks = vec![Bytes::from(data)];
        chunks.extend_from_slice(row.journal);

        let sql = format!(
            "INSERT INTO {} (kind, workflow, sink, name, origin, state, epoch, version_epoch, \
             revision, journal) FORMAT RowBinary",
            self.name.quoted()
        );
        self.client
            .insert(&sql, &[], chunks)
            .await
            .map_err(|error| error.during(&format!("cannot write to table `{}`", self.name)))
    }
}
