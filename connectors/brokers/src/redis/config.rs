//! Connection settings shared by the source and the sink.

use std::time::Duration;

use hermod_connectors_kit::connection::{
    access::{TlsSettings, check_transport},
    proxy::ProxySettings,
};
use hermod_sdk::{ConfigProblems, ConnectorError, Secret};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

const DEFAULT_PORT: u16 = 6379;
const DEFAULT_SENTINEL_PORT: u16 = 26_379;

/// Server address and credentials.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct RedisServer {
    /// The server address: `host:port`, `redis://host:port/0`, or `rediss://host:port/0` for TLS.
    /// For Redis Cluster or Sentinel, list several nodes or sentinels, separated by commas.
    #[schemars(example = "redis.example.com:6379")]
    #[schemars(extend("x-role" = ["connection", "destination"]))]
    pub addr: String,
    /// The name under which the sentinels in `addr` monitor the primary.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), example = &"mymaster")]
    #[schemars(extend("x-role" = ["connection", "destination"]))]
    pub sentinel_master: Option<String>,
    /// The ACL username for the sentinels. Defaults to `default`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection"]))]
    pub sentinel_username: Option<String>,
    /// The password for the sentinels, if they require one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection"]))]
    pub sentinel_password: Option<Secret>,
    /// The ACL username. Defaults to `default`.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub username: Option<String>,
    /// The user's password.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub password: Option<Secret>,
    /// The database number. Defaults to the one in the address, or 0.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection"]))]
    pub db: Option<u32>,
    /// TLS settings, for a custom CA or a client certificate. With a `host:port`
    /// address, setting this enables TLS.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "destination", "operational"]))]
    pub tls: Option<TlsSettings>,
    /// The proxy to connect through. If unset, Hermod connects directly and ignores proxy
    /// environment variables.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub proxy: Option<ProxySettings>,
    /// The timeout for connecting and for each command, in milliseconds.
    #[serde(default = "default_timeout_ms")]
    #[schemars(range(min = 100, max = 600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    #[schemars(extend("x-role" = ["operational"]))]
    pub timeout_ms: u64,
}

fn default_timeout_ms() -> u64 {
    30_000
}

/// A parsed server address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RedisAddress {
    pub(crate) host: String,
    pub(crate) port: u16,
    pub(crate) db: u32,
    pub(crate) is_encrypted: bool,
}

impl RedisAddress {
    /// Returns the address of another node of the same deployment. An empty host is this one's.
    pub(crate) fn sibling(&self, host: &str, port: u16) -> Self {
        let host = if host.is_empty() { &self.host } else { host };
        Self {
            host: host.trim_matches(['[', ']']).to_owned(),
            port,
            ..self.clone()
        }
    }
}

impl std::fmt::Display for RedisAddress {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}:{}", self.host, self.port)
    }
}

impl RedisServer {
    /// Creates settings for the given address, with defaults for everything else.
    pub fn new(addr: impl Into<String>) -> Self {
        Self {
            addr: addr.into(),
            sentinel_master: None,
            sentinel_username: None,
            sentinel_password: None,
            username: None,
            password: None,
            db: None,
            tls: None,
            proxy: None,
            timeout_ms: default_timeout_ms(),
        }
    }

    pub(crate) fn check(&self, problems: &mut ConfigProblems) {
        if let Err(message) = self.parse_addresses() {
            problems.add("/addr", message);
        }
        if self.sentinel_password.is_some() && self.sentinel_master.is_none() {
            problems.add("/sentinel_password", "requires `sentinel_master`");
        }
        if self.sentinel_username.is_some() && self.sentinel_password.is_none() {
            problems.add("/sentinel_username", "requires `sentinel_password`");
        }
        if self.username.is_some() && self.password.is_none() {
            problems.add("/username", "requires `password`");
        }
        check_transport((self.tls.as_ref(), self.proxy.as_ref()), None, problems);
    }

    pub(crate) fn addresses(&self) -> Result<Vec<RedisAddress>, ConnectorError> {
        let invalid = |message| ConnectorError::new(hermod_sdk::ErrorKind::Internal, message);
        self.parse_addresses().map_err(invalid)
    }

    pub(crate) fn timeout(&self) -> Duration {
        Duration::from_millis(self.timeout_ms)
    }

    fn parse_addresses(&self) -> Result<Vec<RedisAddress>, String> {
        let parsed = self
            .addr
            .split(',')
            .map(|text| self.parse_address(text.trim()));
        let mut addresses = parsed.collect::<Result<Vec<_>, _>>()?;
        // In `rediss://a,b/2`, the scheme and the database apply to both.
        let is_encrypted = addresses.iter().any(|address| address.is_encrypted);
        let db = addresses
            .iter()
            .map(|address| address.db)
            .max()
            .unwrap_or(0);
        for address in &mut addresses {
            (address.is_encrypted, address.db) = (is_encrypted, db);
        }
        Ok(addresses)
    }

    fn parse_address(&self, addr: &str) -> Result<RedisAddress, String> {
        let default_port = if self.sentinel_master.is_some() {
            DEFAULT_SENTINEL_PORT
        } else {
            DEFAULT_PORT
        };
        let (text, is_encrypted) = match addr.split_once("://") {
            Some(("redis", _)) if self.tls.is_some() => {
                return Err("must use `rediss://` when `tls` is set".to_owned());
            }
            Some(("redis", rest)) => (rest, false),
            Some(("rediss", rest)) => (rest, true),
            Some((scheme, _)) => {
                return Err(format!("scheme `{scheme}` is not `redis` or `rediss`"));
            }
            None => (addr, self.tls.is_some()),
        };
        // I10: the address appears in errors and logs, so it must not contain credentials.
        if text.contains('@') {
            let message =
                "must not contain a username or password. Put them into `username` and `password`";
            return Err(message.to_owned());
        }
        let invalid =
            || "is not a valid address. Use `host:port` or `redis://host:port`".to_owned();
        // Any scheme without a default port will do; only host and port parsing is needed.
        let url = url::Url::parse(&format!("redis://{text}")).map_err(|_| invalid())?;
        let host = url.host_str().filter(|host| !host.is_empty());
        let host = host
            .ok_or_else(invalid)?
            .trim_matches(['[', ']'])
            .to_owned();
        let path = url.path().trim_matches('/');
        let url_db = match path {
            "" => None,
            path => Some(
                path.parse()
                    .map_err(|_| format!("`{path}` is not a valid database number"))?,
            ),
        };
        if url.query().is_some() || url.fragment().is_some() {
            return Err("must not contain a query or fragment".to_owned());
        }
        if let (Some(url_db), Some(db)) = (url_db, self.db)
            && url_db != db
        {
            return Err(format!("specifies database {url_db}, but `db` is {db}"));
        }
        Ok(RedisAddress {
            host,
            port: url.port().unwrap_or(default_port),
            db: self.db.or(url_db).unwrap_or(0),
            is_encrypted,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parts(addr: &str) -> Result<(String, u16, u32, bool), String> {
        let address = RedisServer::new(addr)
            .parse_addresses()
            .map(|mut all| all.remove(0))?;
        Ok((address.host, address.port, address.db, address.is_encrypted))
    }

    #[test]
    fn parses_all_address_forms() {
        for (addr, expected) in [
            ("localhost", ("localhost", 6379, 0, false)),
            ("db.example.com:7000", ("db.example.com", 7000, 0, false)),
            ("[::1]:7000", ("::1", 7000, 0, false)),
            ("redis://10.0.0.1:7000/3", ("10.0.0.1", 7000, 3, false)),
            (
                "rediss://db.example.com/",
                ("db.example.com", 6379, 0, true),
            ),
        ] {
            let (host, port, db, is_encrypted) = expected;
            let expected = (host.to_owned(), port, db, is_encrypted);
            assert_eq!(parts(addr).unwrap(), expected, "{addr}");
        }
    }

    #[test]
    fn rejects_invalid_address_without_revealing_password() {
        for (addr, expected) in [
            ("redis://:swordfish@db:6379", "Put them into `username`"),
            ("http://db:6379", "scheme `http`"),
            (
                "redis://db/orders",
                "`orders` is not a valid database number",
            ),
            ("", "Use `host:port`"),
            ("db:port", "Use `host:port`"),
        ] {
            let message = parts(addr).unwrap_err();
            assert!(message.contains(expected), "{addr}: {message}");
            assert!(!message.contains("swordfish"), "{message}");
        }
    }
}
