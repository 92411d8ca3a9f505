//! A connection of the single-table sink, with its prepared statements.

use std::time::Duration;

use hermod_sdk::{CommittedOffset, ConnectorError, SinkContext, Text};
use tokio::{task::JoinSet, time::timeout};
use tokio_postgres::{Client, Statement};

use super::{
    PostgresOperationMode, PostgresOptions,
    eviction::{EvictionScope, evict},
    offsets::{self, PgOffsetStatements},
    row::{EncodedCopyRows, MissingFields},
    target::{PgTargetTable, missing_table_error},
};
use crate::{
    client::{PgClient, connect},
    config::address::PgConnectSettings,
    error::{connector_error, timed_out},
};

/// Timeout for closing a connection gracefully.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// An open connection. Dropping it closes the connection and aborts any open transaction.
pub(crate) struct PgSinkSession {
    pub(crate) client: PgClient,
    pub(crate) workflow: Text,
    pub(crate) sink: Text,
    pub(crate) target: PgTargetTable,
    pub(crate) offset_statements: PgOffsetStatements,
    /// The COPY directly into the target table.
    pub(crate) copy: Statement,
    /// `None` if rows are only inserted and the table accepts COPY.
    pub(crate) staged: Option<StagingStatements>,
    connection: JoinSet<()>,
}

/// Statements for loading through the staging table.
pub(crate) struct StagingStatements {
    pub(crate) copy: Statement,
    pub(crate) clear: Statement,
    delete: Option<Statement>,
    /// Used if every row has all of its fields.
    merge: Statement,
    /// Used if some rows lack fields whose columns must stay unchanged.
    fold: Option<Statement>,
}

impl StagingStatements {
    /// Returns the delete and merge statements for these rows, to be run in that order.
    pub(crate) fn statements_for(
        &self,
        rows: &EncodedCopyRows,
    ) -> (Option<&Statement>, Option<&Statement>) {
        let fold = self
            .fold
            .as_ref()
            .filter(|_| rows.missing != MissingFields::Nothing);
        let delete = self.delete.as_ref().filter(|_| rows.has_delete);
        (delete, Some(fold.unwrap_or(&self.merge)))
    }
}

impl PgSinkSession {
    /// Connects, creates any missing tables, and prepares the statements.
    pub(crate) async fn open(
        settings: &PgConnectSettings,
        config: &PostgresOptions,
        cx: &SinkContext,
    ) -> Result<Self, ConnectorError> {
        let (mut client, connection) = connect(settings, config.timeout_ms).await?;
        let time_limit = Duration::from_millis(config.timeout_ms);
        let prepared = timeout(time_limit, async {
            let target = PgTargetTable::ensure(&mut client, config).await?;
            PreparedSinkSession::prepare(&client, target).await
        })
        .await
        .map_err(|_| timed_out("inspecting the target tables", time_limit))??;
        if prepared.is_fsync_off {
            tracing::warn!(
                database = %settings.display_name,
                "PostgreSQL runs with `fsync = off`, so a host crash can lose committed writes"
            );
        }
        Ok(Self {
            client,
            workflow: cx.workflow.clone(),
            sink: cx.sink.clone(),
            target: prepared.target,
            offset_statements: prepared.offset_statements,
            copy: prepared.copy,
            staged: prepared.staged,
            connection,
        })
    }

    /// Connects and inspects the table, without creating or writing anything.
    pub(crate) async fn probe(
        settings: &PgConnectSettings,
        config: &PostgresOptions,
    ) -> Result<(), ConnectorError> {
        let (client, _connection) = connect(settings, config.timeout_ms).await?;
        let time_limit = Duration::from_millis(config.timeout_ms);
        let table = timeout(time_limit, PgTargetTable::find(&client, config))
            .await
            .map_err(|_| timed_out("inspecting the target tables", time_limit))??;
        if table.is_none() && !config.create_table {
            let similar_name = PgTargetTable::find_case_variant(&client, config).await?;
            return Err(missing_table_error(config, similar_name));
        }
        Ok(())
    }

    /// Claims the sink's offset rows under the lease's epoch.
    pub(crate) async fn claim_offsets(
        &mut self,
        cx: &SinkContext,
        time_limit: Duration,
    ) -> Result<Vec<CommittedOffset>, ConnectorError> {
        let acquired = timeout(time_limit, async {
            evict(
                &self.client,
                &self.target.offset_table,
                cx,
                EvictionScope::for_ownership(cx.tenure),
                time_limit,
            )
            .await?;
            offsets::claim(&mut self.client, &self.target.offset_table, cx).await
        });
        acquired
            .await
            .map_err(|_| timed_out("claiming the sink's committed offset", time_limit))?
    }

    /// Terminates an earlier connection of this sink that still locks the stream's offset row,
    /// because the server has not noticed the disconnect.
    pub(crate) async fn evict_stale_session(
        &self,
        cx: &SinkContext,
        time_limit: Duration,
    ) -> Result<(), ConnectorError> {
        let eviction = evict(
            &self.client,
            &self.target.offset_table,
            cx,
            EvictionScope::OwnStream,
            time_limit,
        );
        timeout(time_limit, eviction).await.map_err(|_| {
            timed_out(
                "releasing the lock on the sink's committed offset",
                time_limit,
            )
        })?
    }

    /// Rewinds the stream's committed offset to an earlier sequence number.
    pub(crate) async fn rewind(
        &self,
        cx: &SinkContext,
        last: Option<u64>,
        time_limit: Duration,
    ) -> Result<(), ConnectorError> {
        let rewound = offsets::rewind(&self.client, &self.target.offset_table, cx, last);
        timeout(time_limit, rewound)
            .await
            .map_err(|_| timed_out("rewinding the sink's committed offset", time_limit))?
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.client.is_closed()
    }

    /// Closes the connection gracefully.
    pub(crate) async fn close(self) {
        let Self {
            client,
            mut connection,
            ..
        } = self;
        drop(client);
        if timeout(CLOSE_TIMEOUT, connection.join_next())
            .await
            .is_err()
        {
            tracing::debug!("the connection to PostgreSQL did not close in time; aborting it");
        }
    }
}

struct PreparedSinkSession {
    target: PgTargetTable,
    offset_statements: PgOffsetStatements,
    copy: Statement,
    staged: Option<StagingStatements>,
    /// Whether the server acknowledges commits without syncing them to disk.
    is_fsync_off: bool,
}

impl PreparedSinkSession {
    async fn prepare(client: &Client, target: PgTargetTable) -> Result<Self, ConnectorError> {
        let to_error = connector_error;
        let offset_statements = PgOffsetStatements::prepare(client, &target.offset_table)
            .await
            .map_err(to_error)?;
        let copy = client.prepare(&target.copy_sql()).await.map_err(to_error)?;
        let staged = if target.needs_staging() {
            Some(
                StagingStatements::prepare(client, &target)
                    .await
                    .map_err(to_error)?,
            )
        } else {
            None
        };
        let fsync = client
            .query_one("SELECT current_setting('fsync') = 'off'", &[])
            .await
            .map_err(to_error)?;
        Ok(Self {
            target,
            offset_statements,
            copy,
            staged,
            is_fsync_off: fsync.try_get(0).map_err(to_error)?,
        })
    }
}

impl StagingStatements {
    async fn prepare(
        client: &Client,
        target: &PgTargetTable,
    ) -> Result<Self, tokio_postgres::Error> {
        client.batch_execute(&target.create_staging_sql()).await?;
        let merge = target.merge_sql();
        // Planning the statement verifies up front that the key has a unique index. Without one,
        // retries would insert duplicates.
        client.simple_query(&format!("EXPLAIN {merge}")).await?;
        let delete = match target.mode {
            PostgresOperationMode::Auto => Some(client.prepare(&target.delete_sql()).await?),
            PostgresOperationMode::Insert | PostgresOperationMode::Upsert => None,
        };
        let needs_fold = target.keeps_missing && target.mode != PostgresOperationMode::Insert;
        Ok(Self {
            copy: client.prepare(&target.copy_staging_sql()).await?,
            clear: client.prepare("DELETE FROM pg_temp.hermod_staging").await?,
            delete,
            merge: client.prepare(&merge).await?,
            fold: if needs_fold {
                Some(client.prepare(&target.fold_sql()).await?)
            } else {
                None
            },
        })
    }
}
