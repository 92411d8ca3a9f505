//! Opens the sink's connections, and creates its offset table.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use hermod_connectors_sql::{
    name::SqlTableName,
    sink::{config::SqlWriteSettings, configured::ConfiguredTable, store::SqlSinkDatabase},
};
use hermod_sdk::{ConnectorError, ErrorCause, ErrorKind};
use tokio::{task::JoinSet, time::timeout};
use tokio_postgres::{Client, types::Type};

use super::{
    PgStoreConnection, configured, ddl::run_ddl, definitions::DefinitionQueries,
    foreign_keys::CheckedForeignKeys, replica, statement_cache::StatementCache,
    wal_writer::WalWriterWaker,
};
use crate::{
    client::{PgClient, connect},
    config::address::PgConnectSettings,
    error::{connector_error, timed_out},
    name::quoted,
    sink::{
        PostgresOptions,
        offsets::{self, PgOffsetStatements},
    },
};

/// Queries where the offset table belongs, given the configured schema, and whether it is there.
const OFFSET_TABLE_LOCATION: &str = "\
    SELECT schema, quote_ident(current_user) AS user, to_regnamespace(quote_ident(schema)) IS NOT NULL AS has_schema, \
    to_regclass(quote_ident(schema) || '.hermod_tokens') IS NOT NULL AS has_table, \
    current_setting('plan_cache_mode', true) IS NOT NULL AS has_plan_cache_mode \
    FROM (SELECT COALESCE($1, current_schema(), 'public') AS schema) s";

const DEFAULT_JOBS: u32 = 5;

/// Connection settings and the location of the offset table.
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(crate) struct PgSinkBackend {
    pub(crate) settings: PgConnectSettings,
    pub(crate) timeout: Duration,
    /// Schema of the offset table. Defaults to the first schema in the search path.
    pub(crate) schema: Option<String>,
    pub(crate) creates_tables: bool,
    /// The sink's options, if it has one table with configured columns. The offset table is then in
    /// that table's schema, wherever in the search path it is.
    pub(crate) configured: Option<PostgresOptions>,
    is_replica: bool,
    jobs: u32,
    wal_writer: Arc<WalWriterWaker>,
    warns_of_triggers: bool,
    /// Whether the server is YugabyteDB. If so, COPY never replaces an upsert, and locks are
    /// neither taken nor inspected.
    pub(crate) is_yugabyte: bool,
    /// Whether no rows are written, so that a table need not survive a crash.
    accepts_unlogged: bool,
}

impl PgSinkBackend {
    pub(crate) fn from_options(
        options: &PostgresOptions,
        write_settings: &SqlWriteSettings,
    ) -> Result<Self, ConnectorError> {
        let settings = PgConnectSettings::resolve(&options.connection_fields())?;
        let timeout = options.timeout();
        Ok(Self {
            wal_writer: Arc::new(WalWriterWaker::new(settings.clone(), timeout)),
            settings,
            timeout,
            schema: write_settings.route.schema().map(str::to_owned),
            creates_tables: options.create_table,
            is_replica: write_settings.is_replica(),
            warns_of_triggers: options.warns_of_triggers(),
            jobs: options.jobs.unwrap_or(DEFAULT_JOBS),
            configured: None,
            is_yugabyte: false,
            accepts_unlogged: false,
        })
    }

    /// Returns a backend that only looks at tables.
    pub(crate) fn for_inspection(mut self) -> Self {
        self.accepts_unlogged = true;
        self
    }

    async fn open_configured(
        &self,
        client: &Client,
    ) -> Result<Option<Arc<ConfiguredTable>>, ConnectorError> {
        let Some(options) = &self.configured else {
            return Ok(None);
        };

        let fsync = client
            .query_one("SELECT current_setting('fsync') = 'off'", &[])
            .await
            .map_err(connector_error)?;
        if fsync.get(0) {
            tracing::warn!(
                database = %self.settings.display_name,
                "PostgreSQL runs with `fsync = off`, so a host crash can lose committed writes"
            );
        }
        Ok(Some(Arc::new(configured::ensure(client, options).await?)))
    }
}

#[async_trait]
impl SqlSinkDatabase for PgSinkBackend {
    type Store = PgStoreConnection;

    fn location(&self) -> String {
        self.settings.display_name.clone()
    }

    fn job_connections(&self) -> usize {
        self.jobs.saturating_sub(1) as usize
    }

    async fn connect(&self) -> Result<PgStoreConnection, ConnectorError> {
        let timeout_ms = self.timeout.as_millis() as u64;
        let (client, driver) = connect(&self.settings, timeout_ms).await?;
        timeout(self.timeout, Box::pin(self.prepare(client, driver)))
            .await
            .map_err(|_| timed_out("inspecting the target tables", self.timeout))?
    }
}

impl PgSinkBackend {
    async fn prepare(
        &self,
        mut client: PgClient,
        driver: JoinSet<()>,
    ) -> Result<PgStoreConnection, ConnectorError> {
        let keeps_plans = !client.is_pooled() && !self.is_yugabyte;
        let plan_cache_mode = if keeps_plans {
            "auto"
        } else {
            "force_custom_plan"
        };
        // Compiling a plan pays off only for long analytical queries.
        client
            .configure(&[("plan_cache_mode", plan_cache_mode), ("jit", "off")])
            .await
            .map_err(connector_error)?;

        let configured = self.open_configured(&client).await?;
        let schema = configured
            .as_ref()
            .map_or(&self.schema, |configured| &configured.table.name.schema);
        let row = client
            .query_typed_one(OFFSET_TABLE_LOCATION, &[(schema, Type::TEXT)])
            .await
            .map_err(connector_error)?;
        let schema: &str = row.get("schema");
        let offset_table = format!("{}.hermod_tokens", quoted(schema));
        if !row.get::<_, bool>("has_table") {
            create_offset_table(&client, schema, row.get("has_schema"), &offset_table, self)
                .await?;
        }

        let (offset_statements, definitions) = tokio::join!(
            PgOffsetStatements::prepare(&client, &offset_table),
            DefinitionQueries::prepare(&client),
        );
        let sets_role = self.is_replica
            && replica::may_set_role(&client)
                .await
                .map_err(connector_error)?;
        Ok(PgStoreConnection {
            sets_role,
            can_reuse_plans: keeps_plans && row.get::<_, bool>("has_plan_cache_mode"),
            reuses_plans: false,
            may_have_kept_role: false,
            checked_keys: CheckedForeignKeys::default(),
            warns_of_triggers: self.warns_of_triggers,
            offset_statements: offset_statements.map_err(connector_error)?,
            definitions: definitions?,
            client,
            settings: self.settings.clone(),
            user: row.get("user"),
            timeout: self.timeout,
            offset_table,
            statements: StatementCache::default(),
            new_column_types: Vec::new(),
            open_copy: None,
            dropped_key: None,
            wal_writer: (self.jobs > 1).then(|| self.wal_writer.clone()),
            configured,
            configured_options: self.configured.clone(),
            driver,
            is_yugabyte: self.is_yugabyte,
            accepts_unlogged: self.accepts_unlogged,
        })
    }
}

async fn create_offset_table(
    client: &Client,
    schema: &str,
    has_schema: bool,
    offset_table: &str,
    backend: &PgSinkBackend,
) -> Result<(), ConnectorError> {
    let mut statements = vec![offsets::create_sql(offset_table)];
    if !has_schema {
        let schema = format!("CREATE SCHEMA IF NOT EXISTS {}", quoted(schema));
        statements.insert(0, schema);
    }
    if !backend.creates_tables {
        let message = format!("the table {offset_table} does not exist");
        let hint = format!("set `create_table`, or run: {}", statements.join("; "));
        return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
            .with_cause(ErrorCause::MissingObject)
            .with_remedy(hint));
    }
    let name = SqlTableName {
        schema: Some(schema.to_owned()),
        table: "hermod_tokens".to_owned(),
    };
    run_ddl(
        client,
        &name,
        &statements,
        backend.is_yugabyte,
        backend.timeout,
    )
    .await
}
