//! MongoDB connection strings.
//!
//! Source: "Connection Strings" in the MongoDB manual.

use std::{fmt, path::PathBuf};

use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use super::authentication::MongodbAuthMechanism;

pub(crate) const DEFAULT_PORT: u16 = 27_017;

/// The options that are passed on to the driver.
const DRIVER_OPTIONS: [&str; 9] = [
    "appname",
    "heartbeatfrequencyms",
    "loadbalanced",
    "localthresholdms",
    "maxstalenessseconds",
    "readpreference",
    "readpreferencetags",
    "srvmaxhosts",
    "srvservicename",
];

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
        let invalid = || "invalid host. Use `host` or `host:27017`".to_owned();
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
///
/// The driver's own parser is given only the hosts and the options that it acts on. It would reject
/// strings that other drivers and earlier releases accept, such as those with an unknown option.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct MongodbConnectionString {
    servers: String,
    /// Whether the host is the name of a DNS seed list.
    pub(crate) is_srv: bool,
    pub(crate) user: Option<String>,
    pub(crate) password: Option<String>,
    pub(crate) database: Option<String>,
    /// The authentication database.
    pub(crate) auth_source: Option<String>,
    pub(crate) auth_mechanism: Option<MongodbAuthMechanism>,
    /// Name of the replica set.
    pub(crate) replica_set: Option<String>,
    pub(crate) is_direct: bool,
    pub(crate) is_encrypted: bool,
    pub(crate) ca_file: Option<PathBuf>,
    /// A PEM file with both the client certificate and its key.
    pub(crate) certificate_key_file: Option<PathBuf>,
    /// The options for the driver, with lowercase names.
    pub(crate) driver_options: Vec<(String, String)>,
}

impl MongodbConnectionString {
    /// Parses `mongodb://user:password@host:27017/database?options`.
    ///
    /// Errors never quote anything that could be a password (I10). The sink sets its own write
    /// concern, so write concern options are ignored.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let (is_srv, rest) = match text.trim().split_once("://") {
            Some(("mongodb", rest)) => (false, rest),
            Some(("mongodb+srv", rest)) => (true, rest),
            _ => {
                return Err("is not a valid connection string. Use \
                     `mongodb://user:password@host:27017/database`, with `%40` for an `@` in the \
                     password"
                    .to_owned());
            }
        };
        let (rest, options) = rest.split_once('?').unwrap_or((rest, ""));
        // The password may contain an unencoded slash.
        let (userinfo, rest) = rest.rsplit_once('@').unwrap_or(("", rest));
        let (user, password) = userinfo.split_once(':').unwrap_or((userinfo, ""));
        let (servers, database) = rest.split_once('/').unwrap_or((rest, ""));
        let decode = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
        let non_empty = |text: &str| (!text.is_empty()).then(|| decode(text));
        let mut parsed = Self {
            servers: servers.to_owned(),
            is_srv,
            user: non_empty(user),
            password: non_empty(password),
            database: non_empty(database),
            is_encrypted: is_srv,
            ..Self::default()
        };
        MongodbHost::parse_all(servers, None)
            .map_err(|_| "has no valid host after `://`".to_owned())?;
        if is_srv && servers.contains([',', ':']) {
            return Err("`mongodb+srv://` takes one host name and no port".to_owned());
        }
        for pair in options.split(['&', ';']).filter(|pair| !pair.is_empty()) {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            parsed.set_option(&name.to_ascii_lowercase(), decode(value))?;
        }
        Ok(parsed)
    }

    fn set_option(&mut self, name: &str, value: String) -> Result<(), String> {
        let is_true = value.eq_ignore_ascii_case("true");
        match name {
            "authsource" => self.auth_source = Some(value).filter(|name| !name.is_empty()),
            "authmechanism" => self.auth_mechanism = MongodbAuthMechanism::from_uri(&value)?,
            "replicaset" => self.replica_set = Some(value),
            "directconnection" => self.is_direct = is_true,
            "tls" | "ssl" => self.is_encrypted = is_true,
            "tlscafile" => self.ca_file = Some(value.into()),
            "tlscertificatekeyfile" => self.certificate_key_file = Some(value.into()),
            "tlsallowinvalidcertificates" | "tlsallowinvalidhostnames" | "tlsinsecure"
                if is_true =>
            {
                return Err(format!(
                    "`{name}` is not supported because it allows eavesdropping. Set \
                     `tls.ca_file` to the certificate's CA instead"
                ));
            }
            _ if DRIVER_OPTIONS.contains(&name) => {
                self.driver_options.push((name.to_owned(), value));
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

/// Where a deployment is, and how its members are selected.
#[derive(Clone, Debug)]
pub(crate) struct MongodbAddress {
    pub(crate) hosts: Vec<MongodbHost>,
    is_srv: bool,
    is_direct: bool,
    database: Option<String>,
    /// The required name of the replica set.
    pub(crate) replica_set: Option<String>,
    options: Vec<(String, String)>,
}

impl MongodbAddress {
    /// `hosts` replace those of the connection string.
    pub(crate) fn new(
        uri: &MongodbConnectionString,
        hosts: Option<Vec<MongodbHost>>,
        port: Option<u16>,
    ) -> Self {
        Self {
            is_srv: uri.is_srv && hosts.is_none(),
            hosts: hosts.unwrap_or_else(|| uri.hosts(port)),
            is_direct: uri.is_direct,
            database: uri.database.clone(),
            replica_set: uri.replica_set.clone(),
            options: uri.driver_options.clone(),
        }
    }

    /// Returns the configured hosts.
    pub(crate) fn seeds(&self) -> &[MongodbHost] {
        &self.hosts
    }

    /// Replaces the read preference mode of the connection string.
    pub(crate) fn set_read_preference(&mut self, mode: &str) {
        self.options.retain(|(name, _)| match &**name {
            "readpreference" => false,
            "readpreferencetags" | "maxstalenessseconds" => mode != "primary",
            _ => true,
        });
        self.options
            .push(("readpreference".to_owned(), mode.to_owned()));
    }

    /// Returns a connection string without credentials, for the deployment or only for `direct`.
    pub(crate) fn driver_uri(&self, direct: Option<&MongodbHost>) -> String {
        let encode = |text: &str| utf8_percent_encode(text, NON_ALPHANUMERIC).to_string();
        let is_srv = self.is_srv && direct.is_none();
        let hosts = direct.map_or(&self.hosts[..], std::slice::from_ref).iter();
        let hosts = hosts.map(|host| match host {
            host if is_srv => host.name.clone(),
            host => host.to_string(),
        });
        let hosts: Vec<String> = hosts.collect();
        let options = self.options.iter();
        let options = options.filter(|(name, _)| is_srv || !name.starts_with("srv"));
        let mut options: Vec<String> = options
            .map(|(name, value)| format!("{name}={}", encode(value)))
            .collect();
        if direct.is_some() || (self.is_direct && hosts.len() == 1 && !is_srv) {
            options.push("directConnection=true".to_owned());
        } else if let Some(name) = &self.replica_set {
            options.push(format!("replicaSet={}", encode(name)));
        }
        format!(
            "mongodb{}://{}/{}?{}",
            if is_srv { "+srv" } else { "" },
            hosts.join(","),
            encode(self.database.as_deref().unwrap_or_default()),
            options.join("&")
        )
    }
}

/// Returns the servers and TLS files of a connection string; `None` if it is malformed. `port` is
/// the default port.
pub fn connection_targets(
    text: &str,
    port: Option<u16>,
) -> Option<hermod_connectors_kit::connection::ConnectionTargets> {
    let parsed = MongodbConnectionString::parse(text).ok()?;
    let hosts = parsed.hosts(port).into_iter();
    let hosts = hosts.map(|host| (host.name, host.port)).collect();
    let files = [parsed.ca_file, parsed.certificate_key_file];
    Some((hosts, files.into_iter().flatten().collect()))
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
    fn driver_gets_no_credentials_and_only_options_that_it_knows() {
        let driver_uri = |text: &str| {
            let parsed = MongodbConnectionString::parse(text).unwrap();
            let uri = MongodbAddress::new(&parsed, None, None).driver_uri(None);
            mongodb::options::ConnectionString::parse(&uri).unwrap();
            (uri, parsed.is_encrypted)
        };
        let atlas = "mongodb+srv://u:p/w@c0.example.net/?retryWrites=true&w=majority&appName=C0";
        let expected = "mongodb+srv://c0.example.net/?appname=C0";
        assert_eq!(driver_uri(atlas), (expected.to_owned(), true));
        let compass = "mongodb://db?socketTimeoutMS=0&3t.uriVersion=3&authMechanism=DEFAULT";
        assert_eq!(driver_uri(compass).0, "mongodb://db:27017/?");
    }

    #[test]
    fn rejects_invalid_connection_string_without_leaking_password() {
        for (text, expected) in [
            ("http://swordfish@db", "Use `mongodb://"),
            ("mongodb://u:swordfish@", "has no valid host"),
            ("mongodb://u:swordfish@db:port", "has no valid host"),
            ("mongodb+srv://u:swordfish@c.example.com:27017/", "no port"),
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
