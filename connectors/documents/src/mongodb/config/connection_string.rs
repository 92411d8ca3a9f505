//! MongoDB connection strings.
//!
//! Source: "Connection Strings" in the MongoDB manual.

use std::{fmt, path::PathBuf};

use percent_encoding::percent_decode_str;

const DEFAULT_PORT: u16 = 27_017;

/// A server's host name and port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MongodbHost {
    pub(crate) name: String,
    pub(crate) port: u16,
}

/// Formats the host as `host:port`.
impl fmt::Display for MongodbHost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.name.contains(':') {
            return write!(f, "[{}]:{}", self.name, self.port);
        }
        write!(f, "{}:{}", self.name, self.port)
    }
}

impl MongodbHost {
    /// Parses `host`, `host:port` or `[::1]:port`.
    pub(crate) fn parse(text: &str, default_port: Option<u16>) -> Result<Self, String> {
        // I10: the value may contain a password, so the error does not quote it.
        let invalid = || "invalid host; use `host` or `host:27017`".to_owned();
        let (name, explicit_port) =
            match text.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
                Some((name, "")) => (name, None),
                Some((name, rest)) => (name, Some(rest.strip_prefix(':').ok_or_else(invalid)?)),
                None => match text.split_once(':') {
                    Some((name, explicit_port)) => (name, Some(explicit_port)),
                    None => (text, None),
                },
            };
        let is_illegal = |c: char| c.is_whitespace() || matches!(c, '/' | '@' | '?' | '#' | ',');
        if name.is_empty() || name.contains(is_illegal) {
            return Err(invalid());
        }
        let explicit_port = explicit_port
            .map(str::parse)
            .transpose()
            .map_err(|_| invalid())?;
        Ok(Self {
            name: name.to_owned(),
            port: explicit_port.or(default_port).unwrap_or(DEFAULT_PORT),
        })
    }

    /// Parses a comma-separated list of hosts.
    pub(crate) fn parse_all(text: &str, default_port: Option<u16>) -> Result<Vec<Self>, String> {
        let parts = text.split(',').map(str::trim);
        parts.map(|part| Self::parse(part, default_port)).collect()
    }
}

/// A parsed connection string.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct MongodbConnectionString {
    servers: String,
    pub(crate) user: Option<String>,
    pub(crate) password: Option<String>,
    pub(crate) database: Option<String>,
    /// The authentication database.
    pub(crate) auth_source: Option<String>,
    /// Name of the replica set.
    pub(crate) replica_set: Option<String>,
    pub(crate) is_direct: bool,
    pub(crate) is_encrypted: bool,
    pub(crate) ca_file: Option<PathBuf>,
}

impl MongodbConnectionString {
    /// Parses `mongodb://user:password@host:27017/database?options`.
    ///
    /// Errors never quote anything that could be a password (I10). The sink sets its own write
    /// concern, so write concern options are ignored.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let text = text.trim();
        if text.starts_with("mongodb+srv://") {
            return Err(
                "`mongodb+srv://` (DNS seed lists) is not supported; list the servers instead: \
                 Atlas shows such a connection string under \"Connect\" for drivers older than \
                 3.6"
                .to_owned(),
            );
        }
        let rest = text.strip_prefix("mongodb://").ok_or_else(|| {
            "is not a valid connection string; use \
             `mongodb://user:password@host:27017/database`, with `%40` for an `@` in the \
             password"
                .to_owned()
        })?;
        let (rest, options) = rest.split_once('?').unwrap_or((rest, ""));
        // The password may contain an unencoded slash.
        let (userinfo, rest) = match rest.rsplit_once('@') {
            Some((userinfo, rest)) => (Some(userinfo), rest),
            None => (None, rest),
        };
        let (servers, database) = rest.split_once('/').unwrap_or((rest, ""));
        let decode = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
        let non_empty = |text: &str| (!text.is_empty()).then(|| decode(text));
        let (user, password) = match userinfo {
            Some(userinfo) => {
                let (user, password) = userinfo.split_once(':').unwrap_or((userinfo, ""));
                (non_empty(user), non_empty(password))
            }
            None => (None, None),
        };
        let mut parsed = Self {
            servers: servers.to_owned(),
            user,
            password,
            database: non_empty(database),
            ..Self::default()
        };
        MongodbHost::parse_all(servers, None)
            .map_err(|_| "has no valid host after `mongodb://`".to_owned())?;
        for pair in options.split(['&', ';']).filter(|pair| !pair.is_empty()) {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            parsed.set_option(&name.to_ascii_lowercase(), decode(value))?;
        }
        Ok(parsed)
    }

    fn set_option(&mut self, name: &str, value: String) -> Result<(), String> {
        match name {
            "authsource" => self.auth_source = Some(value),
            "replicaset" => self.replica_set = Some(value),
            "directconnection" => self.is_direct = value == "true",
            "tls" | "ssl" => self.is_encrypted = value == "true",
            "tlscafile" => self.ca_file = Some(value.into()),
            "authmechanism" if value != "SCRAM-SHA-256" => {
                return Err(format!(
                    "`authMechanism={value}` is not supported; only SCRAM-SHA-256 is"
                ));
            }
            "tlsallowinvalidcertificates" | "tlsallowinvalidhostnames" | "tlsinsecure"
                if value == "true" =>
            {
                return Err(format!(
                    "`{name}` is not supported because it allows eavesdropping; set \
                     `tls.ca_file` to the certificate's CA instead"
                ));
            }
            "tlscertificatekeyfile" => {
                return Err(
                    "`tlsCertificateKeyFile` is not supported; set `tls.certificate_file` and \
                     `tls.key_file` instead"
                        .to_owned(),
                );
            }
            _ => {}
        }
        Ok(())
    }

    /// Returns the hosts, using `port` for those that do not specify one.
    pub(crate) fn hosts(&self, port: Option<u16>) -> Vec<MongodbHost> {
        // Already validated by `parse`.
        let hosts = MongodbHost::parse_all(&self.servers, port).unwrap_or_default();
        if hosts.is_empty() {
            return vec![MongodbHost {
                name: "localhost".to_owned(),
                port: port.unwrap_or(DEFAULT_PORT),
            }];
        }
        hosts
    }
}

/// Returns the servers and TLS file of a connection string; `None` if it is malformed. `port` is the default port.
pub fn connection_targets(
    text: &str,
    port: Option<u16>,
) -> Option<hermod_connectors_kit::connection::ConnectionTargets> {
    let parsed = MongodbConnectionString::parse(text).ok()?;
    let hosts = parsed.hosts(port).into_iter();
    let hosts = hosts.map(|host| (host.name, host.port)).collect();
    Some((hosts, parsed.ca_file.into_iter().collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_connection_string_variants() {
        let parsed = MongodbConnectionString::parse(
            "mongodb://her%40mod:p%2Fw:1@a.example.com,[::1]:7000/shop?replicaSet=rs0&authSource=users&tls=true&w=0",
        );
        let parsed = parsed.unwrap();
        let hosts: Vec<String> = parsed
            .hosts(None)
            .iter()
            .map(MongodbHost::to_string)
            .collect();
        assert_eq!(hosts, ["a.example.com:27017", "[::1]:7000"]);
        let parts = [
            parsed.user,
            parsed.password,
            parsed.database,
            parsed.replica_set,
            parsed.auth_source,
        ];
        let parts = parts.map(Option::unwrap_or_default);
        assert_eq!(parts, ["her@mod", "p/w:1", "shop", "rs0", "users"]);
        assert!(parsed.is_encrypted && !parsed.is_direct);
        let minimal = MongodbConnectionString::parse("mongodb://db").unwrap();
        assert_eq!(minimal.hosts(Some(7))[0].port, 7);
        assert_eq!((minimal.user, minimal.database), (None, None));
    }

    #[test]
    fn rejects_invalid_connection_string_without_leaking_password() {
        for (text, expected) in [
            ("http://swordfish@db", "use `mongodb://"),
            ("mongodb://u:swordfish@", "has no valid host"),
            ("mongodb://u:swordfish@db:port", "has no valid host"),
            (
                "mongodb+srv://u:swordfish@c.example.com/",
                "list the servers",
            ),
            (
                "mongodb://u:swordfish@db/?authMechanism=GSSAPI",
                "SCRAM-SHA-256",
            ),
            ("mongodb://db/?tlsInsecure=true", "tls.ca_file"),
        ] {
            let message = MongodbConnectionString::parse(text)
                .err()
                .unwrap_or_default();
            assert!(message.contains(expected), "{text}: {message}");
            assert!(!message.contains("swordfish"), "{message}");
        }
    }
}
