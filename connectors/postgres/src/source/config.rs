//! Configuration of the `postgres_cdc` source.

use std::path::PathBuf;

use hermod_connectors_kit::connection::{
    access::TlsSettings, identity::IdentitySettings, proxy::ProxySettings,
};
use hermod_connectors_sql::{
    filter::{ColumnFilter, CopiedDefinition, TableFilter, TablePattern},
    tls_mode::PostgresTlsMode,
};
use hermod_sdk::{ConfigProblems, ConnectorConfig, SchemaChangePolicy, Secret};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{
    config::{
        PgConnectionFields, default_application_name, default_connect_timeout_ms, default_port,
        default_timeout_ms,
    },
    quote::PgTableName,
};

/// When to take a snapshot of the existing rows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum PostgresSnapshot {
    /// Take an initial snapshot of all rows, then stream changes.
    #[default]
    Initial,
    /// Stream changes only, without a snapshot.
    Never,
    /// Take an initial snapshot, and take a new one instead of stopping whenever changes are
    /// missing. The target tables are truncated and reloaded.
    #[serde(rename = "when_needed")]
    WhenNeeded,
    /// Copy all rows once and finish. This needs only the SELECT privilege, and creates no slot or
    /// publication.
    Only,
}

/// Configuration of the `postgres_cdc` source.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
#[schemars(rename = "PostgresCaptureConfig")]
pub struct PostgresCdcConfig {
    /// Connection string, as a URL (`postgres://user:password@host:5432/db`) or as libpq
    /// keyword/value pairs (`host=… user=…`). Use either this or `host` and its related fields. It
    /// must point to the server itself, not to a connection pooler, unless `snapshot` is `only`.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "destination", "server_url"]))]
    pub connection_string: Option<Secret>,
    /// Host name, IP address, or Unix socket directory. Defaults to `localhost`. Separate multiple
    /// hosts with commas; the first one that is not a standby is used.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "destination"]))]
    pub host: Option<String>,
    /// Server port.
    #[serde(default = "default_port")]
    #[schemars(range(min = 1))]
    #[schemars(extend("x-role" = ["connection", "destination"]))]
    pub port: u16,
    /// User to connect as. Defaults to the operating system user that runs Hermod. The user needs
    /// the REPLICATION attribute, unless `snapshot` is `only`.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection"]))]
    pub user: Option<String>,
    /// The user's password.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection"]))]
    pub password: Option<Secret>,
    /// Logs in with short-lived tokens instead of a password: IAM authentication of Amazon RDS or
    /// Cloud SQL, or Microsoft Entra ID. TLS is then required unless `sslmode` is `disable`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection"]))]
    pub identity: Option<IdentitySettings>,
    /// Database name. Defaults to the user name.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection"]))]
    pub dbname: Option<String>,
    /// TLS mode. Defaults to `prefer` unless the connection string sets it. Only `verify-full`
    /// protects against server impersonation.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "destination"]))]
    pub sslmode: Option<PostgresTlsMode>,
    /// PEM file with the CA certificates used to verify the server, instead of the system trust
    /// store.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "destination", "tls_file"]))]
    pub sslrootcert: Option<PathBuf>,
    /// TLS settings: the client certificate, for certificate authentication, and the CA file, which
    /// can also be set with `sslrootcert`.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "destination"]))]
    pub tls: Option<TlsSettings>,
    /// Proxy to connect through. If unset, Hermod connects directly and ignores proxy environment
    /// variables.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection"]))]
    pub proxy: Option<ProxySettings>,
    /// Tables to capture, as `table` or `schema.table`. `*` matches any characters, and includes
    /// tables that are created later. An entry without a schema refers to `public`, and `*.*`
    /// selects all schemas. If empty, all tables in the publication `publication_name` are captured.
    #[schemars(example = ["public.orders"])]
    #[schemars(extend("x-syntax" = TablePattern::SYNTAX))]
    pub tables: Vec<String>,
    /// Tables to leave out, written like `tables`. An entry without a schema applies to every
    /// schema.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(example = ["*_backup"], extend("x-advanced" = true))]
    pub exclude_tables: Vec<String>,
    /// Columns to capture, as `table.column` or `schema.table.column`, with `*` for any characters.
    /// Tables that no entry matches keep all their columns. Key columns are always captured.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(example = ["public.users.name"], extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["column_selection"]))]
    pub columns: Vec<String>,
    /// Columns to leave out, written like `columns`. A key column cannot be excluded.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(example = ["*.password_hash"], extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["column_selection"]))]
    pub exclude_columns: Vec<String>,
    /// Parts of the tables' definitions that SQL sinks create in addition to columns and keys.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-advanced" = true))]
    pub copy: Vec<CopiedDefinition>,
    /// What to do when a table's columns, key or partitions change.
    #[serde(default, skip_serializing_if = "is_follow")]
    #[schemars(extend("x-advanced" = true, "default" = "follow"))]
    pub on_schema_change: SchemaChangePolicy,
    /// When to take a snapshot of the existing rows.
    #[serde(default)]
    pub snapshot: PostgresSnapshot,
    /// Name of the replication slot that retains changes until Hermod has stored them. Defaults to
    /// a slot dedicated to the workflow.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub slot_name: Option<String>,
    /// Name of the publication that contains the captured tables. Defaults to a publication
    /// dedicated to the workflow.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub publication_name: Option<String>,
    /// Whether to synchronize the slot to standbys, so that CDC continues after a failover.
    /// Requires PostgreSQL 17 or later.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub failover: bool,
    /// Number of connections used for the initial snapshot.
    #[serde(default = "default_snapshot_connections")]
    #[schemars(range(min = 1, max = 32), extend("x-advanced" = true))]
    pub snapshot_connections: u16,
    /// Interval between heartbeats written to the server's WAL, in milliseconds. Heartbeats advance
    /// the slot while the captured tables are idle. Set to 0 to disable them.
    #[serde(default = "default_heartbeat_ms")]
    #[schemars(range(max = 3_600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    pub heartbeat_ms: u64,
    /// Maximum amount of WAL that the server may retain for the slot, in bytes. Above this limit,
    /// the slot is dropped to keep the server's disk from filling up, and CDC stops until a new
    /// snapshot is taken. Set to 0 for no limit.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true, "x-unit" = "bytes"))]
    pub retained_bytes_max: u64,
    /// Application name shown for the connections in `pg_stat_activity`.
    #[serde(default = "default_application_name")]
    #[schemars(length(min = 1, max = 63), extend("x-advanced" = true))]
    pub application_name: String,
    /// Timeout for connecting to one server, in milliseconds.
    #[serde(default = "default_connect_timeout_ms")]
    #[schemars(range(min = 100, max = 600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    #[schemars(extend("x-role" = ["shared"]))]
    pub connect_timeout_ms: u64,
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "serde passes a reference"
)]
fn is_follow(policy: &SchemaChangePolicy) -> bool {
    *policy == SchemaChangePolicy::Follow
}

fn default_snapshot_connections() -> u16 {
    2
}

fn default_heartbeat_ms() -> u64 {
    10_000
}

impl PostgresCdcConfig {
    /// Returns the default configuration for the given tables on the local server.
    pub fn new(tables: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self {
            connection_string: None,
            host: None,
            port: default_port(),
            user: None,
            password: None,
            identity: None,
            dbname: None,
            sslmode: None,
            sslrootcert: None,
            tls: None,
            proxy: None,
            tables: tables.into_iter().map(Into::into).collect(),
            exclude_tables: Vec::new(),
            columns: Vec::new(),
            exclude_columns: Vec::new(),
            copy: Vec::new(),
            on_schema_change: SchemaChangePolicy::default(),
            snapshot: PostgresSnapshot::default(),
            slot_name: None,
            publication_name: None,
            failover: false,
            snapshot_connections: default_snapshot_connections(),
            heartbeat_ms: default_heartbeat_ms(),
            retained_bytes_max: 0,
            application_name: default_application_name(),
            connect_timeout_ms: default_connect_timeout_ms(),
        }
    }

    pub(crate) fn connection_fields(&self) -> PgConnectionFields<'_> {
        PgConnectionFields {
            connection_string: self.connection_string.as_ref(),
            host: self.host.as_deref(),
            port: self.port,
            user: self.user.as_deref(),
            password: self.password.as_ref(),
            identity: self.identity.as_ref(),
            dbname: self.dbname.as_deref(),
            sslmode: self.sslmode,
            sslrootcert: self.sslrootcert.as_deref(),
            tls: self.tls.as_ref(),
            proxy: self.proxy.as_ref(),
            application_name: &self.application_name,
            timeout_ms: default_timeout_ms(),
            connect_timeout_ms: self.connect_timeout_ms,
        }
    }
}

/// Returns whether `name` is a valid slot name.
///
/// Source: PostgreSQL manual, "Replication Slots".
fn is_slot_name(name: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_';
    (1..=63).contains(&name.len()) && name.chars().all(is_allowed)
}

impl ConnectorConfig for PostgresCdcConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        if self.connection_string.is_some() && self.host.is_some() {
            problems.add(
                "/host",
                "cannot be combined with `connection_string`. Set only one of them",
            );
        }
        // The full check would reject redundant settings that this source has always accepted.
        self.connection_fields().check_connectable(problems);
        if let Some(name) = self.slot_name.as_deref()
            && !is_slot_name(name)
        {
            let message = "must consist of 1 to 63 lowercase letters, digits and underscores";
            problems.add("/slot_name", message);
        }
        if self.tables.is_empty() && self.snapshot == PostgresSnapshot::Only {
            problems.add(
                "/tables",
                "list the tables to copy; `*.*` selects all of them",
            );
        } else if self.tables.is_empty() && self.publication_name.is_none() {
            let message =
                "list the tables to capture, or set `publication_name` to an existing publication";
            problems.add("/tables", message);
        }
        for (index, table) in self.tables.iter().enumerate() {
            if let Err(error) = table.parse::<PgTableName>() {
                problems.add(format!("/tables/{index}"), error.to_string());
            }
        }
        TableFilter::check(&[], &self.exclude_tables, problems);
        ColumnFilter::check(&self.columns, &self.exclude_columns, problems);
    }

    fn example() -> Value {
        json!({
            "connection_string": "${env:ORDERS_DATABASE}",
            "tables": ["public.orders"],
        })
    }
}
