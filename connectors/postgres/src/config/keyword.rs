//! libpq connection string keywords: the setting each one controls, or the reason it is
//! unsupported.
//!
//! Source: PostgreSQL manual, "Parameter Key Words", versions 12 to 18.

use std::{net::IpAddr, path::PathBuf, time::Duration};

use KeywordHandling::{Apply, File, OnlyValues, Text, Unsupported};
use hermod_connectors_kit::connection::tls::{DisabledTlsVersions, TlsClientIdentity};
use hermod_connectors_sql::tls_mode::PostgresTlsMode;
use tokio_postgres::config::ChannelBinding;

use super::conninfo::ConninfoPairs;

/// The settings parsed from a connection string.
#[derive(Clone, Debug, Default)]
pub(crate) struct ConninfoSettings {
    pub(crate) hosts: Vec<String>,
    pub(crate) addresses: Vec<Option<IpAddr>>,
    pub(crate) ports: Vec<Option<u16>>,
    /// Whether the servers are tried in random order.
    pub(crate) shuffle_servers: bool,
    pub(crate) user: Option<String>,
    pub(crate) password: Option<String>,
    pub(crate) dbname: Option<String>,
    pub(crate) options: Option<String>,
    pub(crate) application_name: Option<String>,
    pub(crate) fallback_application_name: Option<String>,
    /// `Duration::MAX` means no timeout.
    pub(crate) connect_timeout: Option<Duration>,
    pub(crate) channel_binding: Option<ChannelBinding>,
    pub(crate) keepalive: ConninfoKeepalive,
    pub(crate) tls: ConninfoTls,
}

/// TCP keepalive settings, for detecting a dead server.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ConninfoKeepalive {
    pub(crate) is_disabled: bool,
    pub(crate) idle: Option<Duration>,
    pub(crate) interval: Option<Duration>,
    pub(crate) count: Option<u32>,
    pub(crate) user_timeout: Option<Duration>,
}

/// The TLS settings of a connection string.
#[derive(Clone, Debug, Default)]
pub(crate) struct ConninfoTls {
    pub(crate) mode: Option<PostgresTlsMode>,
    /// A PEM file, or `system`.
    pub(crate) ca_file: Option<PathBuf>,
    pub(crate) certificate: Option<PathBuf>,
    pub(crate) key: Option<PathBuf>,
    pub(crate) is_client_cert_disabled: bool,
    pub(crate) is_sni_disabled: bool,
    pub(crate) is_direct: bool,
    pub(crate) versions: DisabledTlsVersions,
}

impl ConninfoTls {
    /// Returns the client certificate and key.
    pub(crate) fn identity(&self) -> Result<Option<TlsClientIdentity>, String> {
        match (&self.certificate, &self.key) {
            _ if self.is_client_cert_disabled => Ok(None),
            (None, None) => Ok(None),
            (Some(certificate), Some(key)) => Ok(Some(TlsClientIdentity {
                certificate: certificate.clone(),
                key: key.clone(),
            })),
            _ => Err("`sslcert` and `sslkey` must be set together".to_owned()),
        }
    }
}

/// Describes the accepted values, for error messages.
type ExpectedValue = &'static str;

enum KeywordHandling {
    Apply(fn(&mut ConninfoSettings, &str) -> Result<(), ExpectedValue>),
    /// Stored in this field as it is.
    Text(fn(&mut ConninfoSettings) -> &mut Option<String>),
    /// Stored in this field as a path.
    File(fn(&mut ConninfoSettings) -> &mut Option<PathBuf>),
    /// Rejected, with an explanation or alternative.
    Unsupported(&'static str),
    /// Rejected unless the value is one of these, which have no effect.
    OnlyValues(&'static [&'static str], &'static str),
}

const NO_KERBEROS: &str = "Kerberos is not supported. Use a password or a client certificate";
const NO_OAUTH: &str = "OAuth is not supported. Use a password or a client certificate";
const NO_SERVICE: &str =
    "service files are not supported. Put their settings in the connection string";
const NO_REVOCATION: &str = "certificate revocation lists are not supported";

/// All keywords, sorted by name.
static KEYWORDS: &[(&str, KeywordHandling)] = &[
    ("application_name", Text(|s| &mut s.application_name)),
    ("channel_binding", Apply(channel_binding)),
    (
        "client_encoding",
        OnlyValues(
            &["utf8", "utf-8", "unicode", "auto"],
            "only `UTF8` is supported",
        ),
    ),
    ("connect_timeout", Apply(connect_timeout)),
    ("dbname", Text(|s| &mut s.dbname)),
    (
        "fallback_application_name",
        Text(|s| &mut s.fallback_application_name),
    ),
    ("gssdelegation", OnlyValues(&["0"], NO_KERBEROS)),
    (
        "gssencmode",
        OnlyValues(&["disable", "prefer"], NO_KERBEROS),
    ),
    ("gsslib", Unsupported(NO_KERBEROS)),
    (
        "host",
        Apply(|s, v| {
            s.hosts = split_list(v);
            Ok(())
        }),
    ),
    ("hostaddr", Apply(addresses)),
    (
        "keepalives",
        Apply(|s, v| parse_flag(v).map(|is_on| s.keepalive.is_disabled = !is_on)),
    ),
    ("keepalives_count", Apply(keepalives_count)),
    (
        "keepalives_idle",
        Apply(|s, v| set_seconds(&mut s.keepalive.idle, v)),
    ),
    (
        "keepalives_interval",
        Apply(|s, v| set_seconds(&mut s.keepalive.interval, v)),
    ),
    // The driver's name for `keepalives_count`.
    ("keepalives_retries", Apply(keepalives_count)),
    ("krbsrvname", Unsupported(NO_KERBEROS)),
    ("load_balance_hosts", Apply(load_balance_hosts)),
    (
        "max_protocol_version",
        OnlyValues(
            &["3.0", "3.2", "latest"],
            "only protocol version 3.0 is supported",
        ),
    ),
    (
        "min_protocol_version",
        OnlyValues(&["3.0"], "only protocol version 3.0 is supported"),
    ),
    ("oauth_client_id", Unsupported(NO_OAUTH)),
    ("oauth_client_secret", Unsupported(NO_OAUTH)),
    ("oauth_issuer", Unsupported(NO_OAUTH)),
    ("oauth_scope", Unsupported(NO_OAUTH)),
    ("options", Text(|s| &mut s.options)),
    (
        "passfile",
        Unsupported(
            "password files are not supported. Set `password`, or reference a file that \
             contains only the password: `${file:/path}`",
        ),
    ),
    ("password", Text(|s| &mut s.password)),
    ("port", Apply(ports)),
    (
        "replication",
        OnlyValues(
            &["false", "off", "no", "0"],
            "replication connections cannot be requested here. Remove it",
        ),
    ),
    (
        "require_auth",
        Unsupported("the server chooses the authentication method. Remove it"),
    ),
    (
        "requirepeer",
        Unsupported("the server's operating system user is not checked. Remove it"),
    ),
    (
        "requiressl",
        Apply(|s, v| {
            parse_flag(v).map(|is_on| {
                s.tls.mode = Some(if is_on {
                    PostgresTlsMode::Require
                } else {
                    PostgresTlsMode::Prefer
                });
            })
        }),
    ),
    ("scram_client_key", Unsupported("use `password` instead")),
    ("scram_server_key", Unsupported("use `password` instead")),
    ("service", Unsupported(NO_SERVICE)),
    ("servicefile", Unsupported(NO_SERVICE)),
    // An alias used by drivers in other languages.
    (
        "ssl",
        Apply(|s, v| match v {
            "true" => {
                s.tls.mode = Some(PostgresTlsMode::Require);
                Ok(())
            }
            _ => Err("`true`; for other modes use `sslmode`"),
        }),
    ),
    (
        "ssl_max_protocol_version",
        Apply(|s, v| match v {
            "TLSv1.2" => {
                s.tls.versions.tls13_disabled = true;
                Ok(())
            }
            "TLSv1.3" | "" => Ok(()),
            _ => Err("`TLSv1.2` or `TLSv1.3`"),
        }),
    ),
    (
        "ssl_min_protocol_version",
        Apply(|s, v| match v {
            "TLSv1.3" => {
                s.tls.versions.tls12_disabled = true;
                Ok(())
            }
            // Versions below TLS 1.2 are never used.
            "TLSv1" | "TLSv1.1" | "TLSv1.2" | "" => Ok(()),
            _ => Err("`TLSv1.2` or `TLSv1.3`"),
        }),
    ),
    ("sslcert", File(|s| &mut s.tls.certificate)),
    (
        "sslcertmode",
        Apply(|s, v| match v {
            "disable" => {
                s.tls.is_client_cert_disabled = true;
                Ok(())
            }
            "allow" => Ok(()),
            _ => Err("`disable` or `allow`"),
        }),
    ),
    (
        "sslcompression",
        OnlyValues(&["0"], "TLS compression is not supported"),
    ),
    ("sslcrl", Unsupported(NO_REVOCATION)),
    ("sslcrldir", Unsupported(NO_REVOCATION)),
    ("sslkey", File(|s| &mut s.tls.key)),
    (
        "sslkeylogfile",
        Unsupported("TLS key logging is not supported"),
    ),
    (
        "sslmode",
        Apply(|s, v| {
            s.tls.mode = Some(PostgresTlsMode::parse(v).ok_or(PostgresTlsMode::NAMES)?);
            Ok(())
        }),
    ),
    (
        "sslnegotiation",
        Apply(|s, v| match v {
            "postgres" => Ok(()),
            "direct" => {
                s.tls.is_direct = true;
                Ok(())
            }
            _ => Err("`postgres` or `direct`"),
        }),
    ),
    (
        "sslpassword",
        Unsupported(
            "encrypted client keys are not supported. Remove the passphrase and make the key \
             readable only by Hermod",
        ),
    ),
    ("sslrootcert", File(|s| &mut s.tls.ca_file)),
    (
        "sslsni",
        Apply(|s, v| parse_flag(v).map(|is_on| s.tls.is_sni_disabled = !is_on)),
    ),
    // The sink always looks for a writable server.
    (
        "target_session_attrs",
        OnlyValues(
            &["any", "read-write", "primary"],
            "a writable server is required. Use `read-write`, `primary` or `any`",
        ),
    ),
    (
        "tcp_user_timeout",
        Apply(|s, v| {
            s.keepalive.user_timeout = parse_positive(v)?.map(Duration::from_millis);
            Ok(())
        }),
    ),
    ("user", Text(|s| &mut s.user)),
];

impl ConninfoSettings {
    /// Applies all keywords, or returns an error for the first invalid one.
    ///
    /// I10: errors never quote a value. They do not quote an unknown keyword either, because it may
    /// be the tail of a password.
    pub(crate) fn from_pairs(pairs: &ConninfoPairs) -> Result<Self, String> {
        let mut settings = Self::default();
        for (index, (keyword, value)) in pairs.iter().enumerate() {
            let Ok(keyword_index) =
                KEYWORDS.binary_search_by_key(&keyword.as_str(), |(name, _)| name)
            else {
                let supported: Vec<_> = KEYWORDS.iter().map(|(name, _)| *name).collect();
                return Err(format!(
                    "parameter {} of the connection string has an unknown keyword; expected one of `{}`",
                    index + 1,
                    supported.join("`, `")
                ));
            };
            match &KEYWORDS[keyword_index].1 {
                Apply(set) => set(&mut settings, value).map_err(|expected| {
                    format!("`{keyword}` in the connection string must be {expected}")
                })?,
                Text(field) => *field(&mut settings) = non_empty(value),
                File(field) => *field(&mut settings) = non_empty(value).map(PathBuf::from),
                OnlyValues(allowed, _) if allowed.contains(&value.to_lowercase().as_str()) => {}
                OnlyValues(_, reason) | Unsupported(reason) => {
                    return Err(format!("`{keyword}` in the connection string: {reason}"));
                }
            }
        }
        Ok(settings)
    }
}

/// Treats an empty value as unset.
fn non_empty(value: &str) -> Option<String> {
    (!value.is_empty()).then(|| value.to_owned())
}

fn split_list(value: &str) -> Vec<String> {
    value.split(',').map(str::to_owned).collect()
}

fn parse_flag(value: &str) -> Result<bool, ExpectedValue> {
    match value {
        "0" => Ok(false),
        "1" => Ok(true),
        _ => Err("`0` or `1`"),
    }
}

/// Parses an integer. Zero or a negative value selects the default.
fn parse_positive(value: &str) -> Result<Option<u64>, ExpectedValue> {
    let number: i64 = value.trim().parse().map_err(|_| "an integer")?;
    Ok(u64::try_from(number).ok().filter(|number| *number > 0))
}

fn set_seconds(target: &mut Option<Duration>, value: &str) -> Result<(), ExpectedValue> {
    *target = parse_positive(value)?.map(Duration::from_secs);
    Ok(())
}

fn keepalives_count(settings: &mut ConninfoSettings, value: &str) -> Result<(), ExpectedValue> {
    settings.keepalive.count = parse_positive(value)?.and_then(|count| u32::try_from(count).ok());
    Ok(())
}

fn connect_timeout(settings: &mut ConninfoSettings, value: &str) -> Result<(), ExpectedValue> {
    settings.connect_timeout =
        Some(parse_positive(value)?.map_or(Duration::MAX, Duration::from_secs));
    Ok(())
}

fn channel_binding(settings: &mut ConninfoSettings, value: &str) -> Result<(), ExpectedValue> {
    settings.channel_binding = Some(match value {
        "disable" => ChannelBinding::Disable,
        "prefer" => ChannelBinding::Prefer,
        "require" => ChannelBinding::Require,
        _ => return Err("`disable`, `prefer` or `require`"),
    });
    Ok(())
}

fn load_balance_hosts(settings: &mut ConninfoSettings, value: &str) -> Result<(), ExpectedValue> {
    settings.shuffle_servers = match value {
        "disable" => false,
        "random" => true,
        _ => return Err("`disable` or `random`"),
    };
    Ok(())
}

fn addresses(settings: &mut ConninfoSettings, value: &str) -> Result<(), ExpectedValue> {
    let parsed = split_list(value)
        .into_iter()
        .map(|entry| match entry.as_str() {
            "" => Ok(None),
            entry => entry.parse().map(Some).map_err(|_| "IP addresses"),
        });
    settings.addresses = parsed.collect::<Result<_, _>>()?;
    Ok(())
}

fn ports(settings: &mut ConninfoSettings, value: &str) -> Result<(), ExpectedValue> {
    let parsed = split_list(value)
        .into_iter()
        .map(|entry| match entry.trim() {
            "" => Ok(None),
            entry => match entry.parse() {
                Ok(port) if port > 0 => Ok(Some(port)),
                _ => Err("numbers from 1 to 65535"),
            },
        });
    settings.ports = parsed.collect::<Result<_, _>>()?;
    Ok(())
}
