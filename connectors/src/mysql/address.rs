//! Where a server is, who we are there, and how the connection is encrypted.

use std::{
    fmt,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use hermod_sdk::{ConnectorError, ErrorKind};
use percent_encoding::percent_decode_str;
use rustls::ClientConfig;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use url::Url;

use crate::connection::{
    access::TlsSettings,
    proxy::Proxy,
    tls::{Identity, Trust, Versions, client_config_as},
};

/// Whether and how the connection is encrypted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum MysqlTlsMode {
    /// Never.
    Disable,
    /// If the server offers it; its certificate is not looked at.
    #[default]
    Prefer,
    /// Always; the server's certificate is not looked at unless `sslrootcert` is given.
    Require,
    /// Always, and the certificate must be signed by an authority of `sslrootcert`.
    VerifyCa,
    /// Always, and the certificate must be the named host's.
    VerifyFull,
}

/// Everything that connecting needs.
#[derive(Clone)]
pub(super) struct Address {
    /// Host name, IP address, or the path of a Unix socket.
    pub(super) host: String,
    pub(super) port: u16,
    pub(super) user: String,
    pub(super) password: Option<String>,
    pub(super) database: Option<String>,
    pub(super) mode: MysqlTlsMode,
    /// Present unless the mode is `disable`.
    pub(super) tls: Option<Arc<ClientConfig>>,
    pub(super) proxy: Option<Proxy>,
    /// Longest time for connecting, and for the answer to a small question.
    pub(super) limit: Duration,
}

/// What an address is made of; secrets are resolved.
#[derive(Default)]
pub(super) struct Parts {
    pub(super) url: Option<String>,
    pub(super) host: Option<String>,
    pub(super) port: Option<u16>,
    pub(super) user: Option<String>,
    pub(super) password: Option<String>,
    pub(super) database: Option<String>,
    pub(super) mode: Option<MysqlTlsMode>,
    pub(super) authorities: Option<PathBuf>,
    pub(super) tls: TlsSettings,
    pub(super) proxy: Option<Proxy>,
}

const PORT: u16 = 3306;

impl Address {
    /// Reads the certificates that are named.
    pub(super) fn of(parts: Parts, limit: Duration) -> Result<Self, ConnectorError> {
        let wrong = |message: String| ConnectorError::new(ErrorKind::Auth, message);
        let url = parts.url.as_deref().map(read_url).transpose();
        let parts = match url.map_err(wrong)? {
            Some(url) => parts.with_url(&url),
            None => parts,
        };
        let mode = parts.mode.unwrap_or_default();
        let authorities = parts.authorities.or(parts.tls.ca_file.clone());
        let tls = encryption(mode, authorities.as_deref(), parts.tls.identity().as_ref())?;
        Ok(Self {
            host: parts.host.unwrap_or_else(|| "localhost".to_owned()),
            port: parts.port.unwrap_or(PORT),
            user: parts.user.unwrap_or_else(|| "root".to_owned()),
            password: parts.password,
            database: parts.database,
            mode,
            tls: tls.map(Arc::new),
            proxy: parts.proxy,
            limit,
        })
    }

    pub(super) fn is_local(&self) -> bool {
        self.host.starts_with('/')
    }
}

/// `host:port`, or the socket's path: for messages.
impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &*self.host {
            socket if self.is_local() => f.write_str(socket),
            ip if ip.contains(':') => write!(f, "[{ip}]:{}", self.port),
            name => write!(f, "{name}:{}", self.port),
        }
    }
}

/// Reads `mysql://user:password@host:port/database`; `mariadb://` means the same.
pub(super) fn read_url(text: &str) -> Result<Url, String> {
    // What the parser says may repeat a part of the text, which may be the password.
    let url = Url::parse(text.trim()).map_err(|_| {
        "the connection string is no address: write `mysql://user:password@host:3306/database`, \
         with `%40` for an `@` in the password"
            .to_owned()
    })?;
    if !matches!(url.scheme(), "mysql" | "mariadb") {
        return Err("the connection string must begin with `mysql://` or `mariadb://`".to_owned());
    }
    Ok(url)
}

/// Returns the server and TLS file of a connection string; `None` if it is malformed. `port` overrides its port.
pub(crate) fn connection_targets(
    text: &str,
    port: Option<u16>,
) -> Option<crate::connection::ConnectionTargets> {
    let parts = Parts::default().with_url(&read_url(text).ok()?);
    let port = port.or(parts.port).unwrap_or(PORT);
    let server = (parts.host.unwrap_or_default(), port);
    Some((vec![server], parts.authorities.into_iter().collect()))
}

impl Parts {
    /// What stands in a key of its own counts more.
    fn with_url(self, url: &Url) -> Self {
        let decoded = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
        let present = |text: &str| (!text.is_empty()).then(|| decoded(text));
        let pair = |names: &[&str]| {
            let mut pairs = url.query_pairs();
            pairs.find_map(|(name, value)| names.contains(&&*name).then(|| value.into_owned()))
        };
        let host = url.host_str().map(|host| host.trim_matches(['[', ']']));
        let socket = pair(&["socket", "unix_socket"]);
        Self {
            host: self.host.or(socket).or_else(|| present(host?)),
            port: self.port.or(url.port()),
            user: self.user.or_else(|| present(url.username())),
            password: self.password.or_else(|| url.password().map(decoded)),
            database: self
                .database
                .or_else(|| present(url.path().trim_start_matches('/'))),
            mode: self.mode.or_else(|| {
                mode_named(&pair(&["sslmode", "ssl-mode", "ssl_mode"])?.to_ascii_lowercase())
            }),
            authorities: self
                .authorities
                .or_else(|| pair(&["sslrootcert", "ssl-ca", "ssl_ca"]).map(PathBuf::from)),
            url: None,
            tls: self.tls,
            proxy: self.proxy,
        }
    }
}

/// Reads the words of our configuration, and those of the server's own clients.
fn mode_named(name: &str) -> Option<MysqlTlsMode> {
    Some(match name {
        "disable" | "disabled" => MysqlTlsMode::Disable,
        "prefer" | "preferred" => MysqlTlsMode::Prefer,
        "require" | "required" => MysqlTlsMode::Require,
        "verify-ca" | "verify_ca" => MysqlTlsMode::VerifyCa,
        "verify-full" | "verify_identity" => MysqlTlsMode::VerifyFull,
        _ => return None,
    })
}

fn encryption(
    mode: MysqlTlsMode,
    authorities: Option<&Path>,
    identity: Option<&Identity>,
) -> Result<Option<ClientConfig>, ConnectorError> {
    let trust = match (mode, authorities) {
        (MysqlTlsMode::Disable, _) => return Ok(None),
        (MysqlTlsMode::VerifyFull, None) => Trust::Platform,
        (MysqlTlsMode::VerifyFull, Some(file)) => Trust::Authority(file.to_owned()),
        (MysqlTlsMode::VerifyCa, None) => {
            let message = "`sslmode: verify-ca` needs `sslrootcert`; or write `verify-full`";
            return Err(ConnectorError::new(ErrorKind::Auth, message));
        }
        (MysqlTlsMode::VerifyCa | MysqlTlsMode::Require, Some(file)) => {
            Trust::AnyNameOf(file.to_owned())
        }
        (MysqlTlsMode::Prefer | MysqlTlsMode::Require, _) => Trust::Anyone,
    };
    client_config_as(&trust, identity, Versions::default()).map(Some)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(parts: Parts) -> Address {
        Address::of(parts, Duration::from_secs(1)).unwrap()
    }

    #[test]
    fn a_connection_string_is_read_and_keys_of_their_own_count_more() {
        let url = "mysql://us%40er:p%3Ass@db.example.com:3307/shop?ssl-mode=REQUIRED";
        let whole = address(Parts {
            url: Some(url.to_owned()),
            ..Parts::default()
        });
        assert_eq!(whole.to_string(), "db.example.com:3307");
        assert_eq!(whole.user, "us@er");
        assert_eq!(whole.password.as_deref(), Some("p:ss"));
        assert_eq!(whole.database.as_deref(), Some("shop"));
        assert_eq!(whole.mode, MysqlTlsMode::Require);
        let beside = address(Parts {
            url: Some(url.to_owned()),
            host: Some("::1".to_owned()),
            mode: Some(MysqlTlsMode::Disable),
            ..Parts::default()
        });
        assert_eq!(beside.to_string(), "[::1]:3307");
        assert!(beside.tls.is_none());
    }

    #[test]
    fn a_socket_stands_for_the_host() {
        let url = "mysql://root@localhost/?socket=/run/mysqld/mysqld.sock".to_owned();
        let address = address(Parts {
            url: Some(url),
            ..Parts::default()
        });
        assert!(address.is_local());
        assert_eq!(address.database, None);
    }

    #[test]
    fn what_is_said_of_a_wrong_address_repeats_no_password() {
        for text in ["mysql://u:secret@host:port/", "postgres://u:secret@host/"] {
            let error = read_url(text).unwrap_err();
            assert!(!error.contains("secret"), "{error}");
        }
    }
}
