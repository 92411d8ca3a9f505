//! Configuration of the source `mysql_cdc`.

use std::{path::PathBuf, time::Duration};

use hermod_sdk::{ConnectorConfig, ConnectorError, Problems, Secret};
use schemars::{JsonSchema, Schema};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::scope::Scope;
use crate::connection::{
    access::{TlsSettings, check_way},
    proxy::ProxySettings,
};
use crate::mysql::address::{Address, MysqlTlsMode, Parts, read_url};

/// What a capture begins with.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum MysqlSnapshot {
    /// All rows that are there already, and every change.
    #[default]
    Initial,
    /// Changes from now on.
    Never,
    /// Every change that the server's log still has.
    Log,
}

/// Configuration of the source `mysql_cdc`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(transform = with_other_names)]
#[non_exhaustive]
pub struct MysqlCaptureConfig {
    /// Address of the server, as `mysql://user:password@host:3306/database`. What stands in a key of its own counts more.
    #[serde(default, alias = "uri", alias = "url")]
    pub connection_string: Option<Secret>,
    /// Host name, IP address, or the path of a Unix socket; by default `localhost`.
    #[serde(default)]
    pub host: Option<String>,
    /// Port of the server; by default 3306.
    #[serde(default)]
    #[schemars(range(min = 1))]
    pub port: Option<u16>,
    /// User. It needs the rights SELECT, REPLICATION SLAVE and REPLICATION CLIENT.
    #[serde(default, alias = "username")]
    pub user: Option<String>,
    /// Password of that user.
    #[serde(default)]
    pub password: Option<Secret>,
    /// Database in which tables without a name of a database stand.
    #[serde(default)]
    pub dbname: Option<String>,
    /// Whether the connection is encrypted; `prefer` unless the connection string says otherwise. Only
    /// `verify-full` keeps out impostors.
    #[serde(default)]
    pub sslmode: Option<MysqlTlsMode>,
    /// PEM file of the authorities that may vouch for the server, in place of the machine's own store.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub sslrootcert: Option<PathBuf>,
    /// Certificates of the connection: Hermod's own, for users who log in with one, and the authorities, which may stand in
    /// `sslrootcert` as well.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub tls: Option<TlsSettings>,
    /// Proxy on the way to the server. Without it Hermod connects directly, whatever the environment says.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub proxy: Option<ProxySettings>,
    /// Tables that are captured: `database.table`, `database.*`, or `table` beside `dbname`. Without any, all of `dbname`, or of
    /// the whole server.
    #[serde(default)]
    #[schemars(example = ["shop.orders"])]
    pub tables: Vec<String>,
    /// What the capture begins with: `initial` is all rows that are there already, `never` only what changes from now on, `log`
    /// every change that the server's log still has.
    #[serde(default)]
    pub snapshot: MysqlSnapshot,
    /// Number by which the server knows its replicas, this source among them; by default one that is made from the names of
    /// workflow and source.
    #[serde(default)]
    #[schemars(range(min = 1), extend("x-advanced" = true))]
    pub server_id: Option<u32>,
    /// How many connections read the rows that are there already.
    #[serde(default = "default_snapshot_connections")]
    #[schemars(range(min = 1, max = 32), extend("x-advanced" = true))]
    pub snapshot_connections: u16,
    /// Longest time for connecting, and for the answer to a small question, in milliseconds.
    #[serde(default = "default_connect_timeout_ms")]
    #[schemars(range(min = 100, max = 600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    pub connect_timeout_ms: u64,
}

fn default_snapshot_connections() -> u16 {
    2
}

fn default_connect_timeout_ms() -> u64 {
    10_000
}

/// Names that Hermod written in Go has for the same.
fn with_other_names(schema: &mut Schema) {
    let Some(Value::Object(fields)) = schema.get_mut("properties") else {
        return;
    };
    for (name, other) in [
        ("connection_string", "uri"),
        ("connection_string", "url"),
        ("user", "username"),
    ] {
        if let Some(mut field) = fields.get(name).cloned() {
            field["description"] = format!("Another name of `{name}`.").into();
            field["x-advanced"] = true.into();
            fields.insert(other.to_owned(), field);
        }
    }
}

impl MysqlCaptureConfig {
    /// Returns the defaults for some tables of this machine's server.
    pub fn new(tables: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self {
            connection_string: None,
            host: None,
            port: None,
            user: None,
            password: None,
            dbname: None,
            sslmode: None,
            sslrootcert: None,
            tls: None,
            proxy: None,
            tables: tables.into_iter().map(Into::into).collect(),
            snapshot: MysqlSnapshot::default(),
            server_id: None,
            snapshot_connections: default_snapshot_connections(),
            connect_timeout_ms: default_connect_timeout_ms(),
        }
    }

    /// Resolves secrets and reads the certificates that are named.
    pub(super) fn address(&self) -> Result<Address, ConnectorError> {
        let resolved = |secret: &Option<Secret>| secret.as_ref().map(Secret::resolve).transpose();
        let parts = Parts {
            url: resolved(&self.connection_string)?,
            host: self.host.clone(),
            port: self.port,
            user: self.user.clone(),
            password: resolved(&self.password)?,
            database: self.dbname.clone(),
            mode: self.sslmode,
            authorities: self.sslrootcert.clone(),
            tls: self.tls.clone().unwrap_or_default(),
            proxy: self.proxy.as_ref().map(ProxySettings::open).transpose()?,
        };
        Address::of(parts, Duration::from_millis(self.connect_timeout_ms))
    }

    /// Returns the tables that are meant; `database` is that of the address.
    pub(super) fn scope(&self, database: Option<&str>) -> Result<Scope, ConnectorError> {
        Scope::of(&self.tables, database).map_err(|error| {
            ConnectorError::new(hermod_sdk::ErrorKind::Internal, error.to_string())
        })
    }
}

impl ConnectorConfig for MysqlCaptureConfig {
    fn check(&self, problems: &mut Problems) {
        let ca = self.sslrootcert.as_ref().map(|_| "sslrootcert");
        check_way((self.tls.as_ref(), self.proxy.as_ref()), ca, problems);
        let literal = self
            .connection_string
            .as_ref()
            .map(|text| (text, text.literal()));
        // What it refers to is read when the source is opened, and may name a database.
        let mut may_name = false;
        match literal {
            Some((_, Some(text))) => match read_url(text) {
                Ok(url) => may_name = url.path().len() > 1,
                Err(message) => problems.add("/connection_string", message),
            },
            Some((_, None)) => may_name = true,
            None => {}
        }
        let database = self.dbname.as_deref().or(may_name.then_some("?"));
        for (at, table) in self.tables.iter().enumerate() {
            if let Err(error) = Scope::of(std::slice::from_ref(table), database) {
                problems.add(format!("/tables/{at}"), error.to_string());
            }
        }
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
