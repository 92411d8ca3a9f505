//! Configuration for the `mysql_cdc` source.

use std::path::PathBuf;

use hermod_connectors_kit::connection::{
    access::TlsSettings, identity::IdentitySettings, proxy::ProxySettings,
};
use hermod_connectors_sql::filter::{ColumnFilter, CopiedDefinition, TableFilter, TablePattern};
use hermod_sdk::{
    ConfigProblems, ConnectorConfig, ConnectorError, ErrorKind, SchemaChangePolicy, Secret,
    internal::MessageSizeLimit,
};
use schemars::{JsonSchema, Schema};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::catalog::scope::{MysqlTableFilter, patterns::requote_all};
use crate::config::{MysqlConnectOptions, MysqlTlsMode, check_server, parse_url, reader_config};

/// Where the source starts on its first run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum MysqlSnapshot {
    /// Take an initial snapshot of existing rows, and stream all changes.
    #[default]
    Initial,
    /// Stream only new changes.
    Never,
    /// Stream all changes still available in the binlog.
    Log,
    /// Like `initial`, and snapshot all tables again if the server no longer has the changes that
    /// the source needs.
    WhenNeeded,
    /// Copy all rows once and finish. This needs only the SELECT privilege, and no binlog.
    Only,
}

impl MysqlSnapshot {
    /// Returns whether the source snapshots tables without being asked to.
    pub(crate) fn is_automatic(self) -> bool {
        matches!(self, Self::Initial | Self::WhenNeeded)
    }
}

/// Configuration for the `mysql_cdc` source.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(transform = add_aliases)]
#[non_exhaustive]
#[schemars(rename = "MysqlCaptureConfig")]
pub struct MysqlCdcConfig {
    /// The connection URL, in the form `mysql://user:password@host:3306/database`. Individual
    /// options override the corresponding parts of the URL.
    #[serde(default, alias = "uri", alias = "url")]
    #[schemars(extend("x-role" = ["connection", "destination", "server_url"]))]
    pub connection_string: Option<Secret>,
    /// The host name, IP address, or Unix socket path of the server. Defaults to `localhost`.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "destination"]))]
    pub host: Option<String>,
    /// The server port. Defaults to 3306.
    #[serde(default)]
    #[schemars(range(min = 1))]
    #[schemars(extend("x-role" = ["connection", "destination"]))]
    pub port: Option<u16>,
    /// The user to connect as. Requires the SELECT, REPLICATION SLAVE and REPLICATION CLIENT
    /// privileges, or just SELECT if `snapshot` is `only`.
    #[serde(default, alias = "username")]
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
    /// The default database for unqualified table names.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection"]))]
    pub dbname: Option<String>,
    /// The TLS mode. Defaults to `prefer` unless set in the connection string. Only `verify-full`
    /// protects against server impersonation.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "destination"]))]
    pub sslmode: Option<MysqlTlsMode>,
    /// Path to a PEM file of CA certificates used to verify the server, instead of the system trust
    /// store.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "destination", "tls_file"]))]
    pub sslrootcert: Option<PathBuf>,
    /// TLS settings: a client certificate, for users that authenticate with one, and CA
    /// certificates, which can also be set with `sslrootcert`.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "destination"]))]
    pub tls: Option<TlsSettings>,
    /// The proxy to connect through. If unset, Hermod connects directly and ignores proxy
    /// environment variables.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection"]))]
    pub proxy: Option<ProxySettings>,
    /// The tables to capture, as `database.table`, or `table` if `dbname` is set. `*` matches any
    /// characters, as in `shop.*` or `shop.order_*`. If empty, all tables in `dbname` are captured,
    /// or all tables on the server if that is unset.
    #[serde(default)]
    #[schemars(example = ["shop.orders"])]
    #[schemars(extend("x-syntax" = TablePattern::SYNTAX))]
    pub tables: Vec<String>,
    /// Tables to leave out, as patterns of the form `[database.]table`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub exclude_tables: Vec<String>,
    /// The columns to capture, as patterns of the form `[database.]table.column`. Tables that no
    /// pattern matches keep all their columns. Key columns are always captured.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["column_selection"]))]
    pub columns: Vec<String>,
    /// Columns to leave out, as patterns of the form `[database.]table.column`. Key columns cannot
    /// be excluded.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["column_selection"]))]
    pub exclude_columns: Vec<String>,
    /// The parts of table definitions that SQL sinks copy in addition to columns and keys:
    /// `indexes`, `defaults` and `sequences` (auto-increment counters).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-advanced" = true))]
    pub copy: Vec<CopiedDefinition>,
    /// Where to start on the first run: `initial` takes a snapshot of existing rows, `never`
    /// streams only new changes, and `log` streams all changes still available in the binlog.
    /// `when_needed` is like `initial`, and also recovers from a gap in the binlog with a new
    /// snapshot.
    #[serde(default)]
    pub snapshot: MysqlSnapshot,
    /// What to do when a table's schema changes: `follow` tells the sinks and re-snapshots the
    /// table if necessary, `stop` stops before the change, and `ignore` marks the table as diverged
    /// if its copies can now differ.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub on_schema_change: SchemaChangePolicy,
    /// The server ID that this source uses to register as a replica. Defaults to a value derived
    /// from the workflow and source names.
    #[serde(default)]
    #[schemars(range(min = 1), extend("x-advanced" = true))]
    pub server_id: Option<u32>,
    /// The number of connections used to read the snapshot.
    #[serde(default = "default_snapshot_connections")]
    #[schemars(range(min = 1, max = 32), extend("x-advanced" = true))]
    pub snapshot_connections: u16,
    /// The timeout for connecting and for short queries, in milliseconds.
    #[serde(default = "default_connect_timeout_ms")]
    #[schemars(range(min = 100, max = 600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    #[schemars(extend("x-role" = ["shared"]))]
    pub connect_timeout_ms: u64,
    /// The size above which the workflow refuses a row. It is set when the source opens.
    #[serde(skip)]
    pub(crate) size_limit: MessageSizeLimit,
}

fn default_snapshot_connections() -> u16 {
    2
}

fn default_connect_timeout_ms() -> u64 {
    10_000
}

/// Adds the option aliases used by the Go version of Hermod to the schema.
fn add_aliases(schema: &mut Schema) {
    let Some(Value::Object(fields)) = schema.get_mut("properties") else {
        return;
    };
    for (name, alias) in [
        ("connection_string", "uri"),
        ("connection_string", "url"),
        ("user", "username"),
    ] {
        if let Some(mut field) = fields.get(name).cloned() {
            field["description"] = format!("Alias for `{name}`.").into();
            field["x-advanced"] = true.into();
            fields.insert(alias.to_owned(), field);
        }
    }
}

impl MysqlCdcConfig {
    /// Creates a default configuration that captures the given tables from the local server.
    pub fn new(tables: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self {
            connection_string: None,
            host: None,
            port: None,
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
            snapshot: MysqlSnapshot::default(),
            on_schema_change: SchemaChangePolicy::default(),
            server_id: None,
            snapshot_connections: default_snapshot_connections(),
            connect_timeout_ms: default_connect_timeout_ms(),
            size_limit: MessageSizeLimit::default(),
        }
    }

    /// Resolves secrets and loads the configured certificates.
    pub(crate) fn connect_options(&self) -> Result<MysqlConnectOptions, ConnectorError> {
        Ok(MysqlConnectOptions {
            size_limit: self.size_limit,
            ..MysqlConnectOptions::from_config(&reader_config!(self))?
        })
    }

    /// Returns the tables and columns to capture. `database` is the connection's default database.
    pub(crate) fn scope(
        &self,
        database: Option<&str>,
        ignore_case: bool,
    ) -> Result<MysqlTableFilter, ConnectorError> {
        let invalid = |message: String| ConnectorError::new(ErrorKind::Internal, message);
        let scope = MysqlTableFilter::parse(&self.tables, database);
        let scope = scope.map_err(|error| invalid(error.to_string()))?;
        let settings = [&self.exclude_tables, &self.columns, &self.exclude_columns];
        let scope = scope.restricted(settings.map(Vec::as_slice), ignore_case);
        scope.map_err(invalid)
    }
}

impl ConnectorConfig for MysqlCdcConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        check_server(&reader_config!(self), problems);
        let literal = self
            .connection_string
            .as_ref()
            .map(|text| (text, text.literal()));
        // A secret reference is resolved only when the source opens, and its value may include a
        // database.
        let mut may_have_database = false;
        match literal {
            Some((_, Some(text))) => match parse_url(text) {
                Ok(url) => may_have_database = url.path().len() > 1,
                Err(message) => problems.add("/connection_string", message),
            },
            Some((_, None)) => may_have_database = true,
            None => {}
        }
        let database = self.dbname.as_deref().or(may_have_database.then_some("?"));
        for (index, table) in self.tables.iter().enumerate() {
            if let Err(error) = MysqlTableFilter::parse(std::slice::from_ref(table), database) {
                problems.add(format!("/tables/{index}"), error.to_string());
            }
        }
        TableFilter::check(&[], &requote_all(&self.exclude_tables), problems);
        let (columns, excluded) = (&self.columns, &self.exclude_columns);
        ColumnFilter::check(&requote_all(columns), &requote_all(excluded), problems);
    }

    fn example() -> Value {
        json!({
            "host": "db.example.com",
            "user": "hermod",
            "password": "${env:DB_PASSWORD}",
            "tables": ["shop.orders"],
        })
    }
}
