//! Converts server addresses to the form that the connectors expect.

use serde_json::{Map, Value};

use crate::{import::settings::LegacyConfig, plan::rename_key};

/// Keys that hold a database's address and credentials.
pub(super) const DATABASE_KEYS: &[&str] = &[
    "connection_string",
    "host",
    "port",
    "user",
    "password",
    "dbname",
    "sslmode",
    "path",
];

/// Keys that duplicate components of the connection string.
const CONNECTION_STRING_PARTS: [&str; 5] = ["host", "port", "user", "password", "dbname"];

/// Normalizes a database address. As in Go Hermod, a connection string takes precedence over
/// individual keys.
pub(super) fn database(config: &mut Map<String, Value>, driver: &str) {
    for key in ["uri", "url", "conn_string"] {
        rename_key(config, key, "connection_string");
    }
    rename_key(config, "username", "user");
    let Some(address) = config.get("connection_string").and_then(Value::as_str) else {
        return;
    };
    if driver == "mysql"
        && let Some(normalized) = mysql_dsn_to_url(address)
    {
        config.insert("connection_string".to_owned(), normalized.into());
    }
    config.retain(|key, _| !CONNECTION_STRING_PARTS.contains(&key.as_str()));
}

/// Converts a DSN of the form `user:password@tcp(host:3306)/db?options` to a URL.
fn mysql_dsn_to_url(address: &str) -> Option<String> {
    let (user, rest) = address.rsplit_once("@tcp(")?;
    let (host, database) = rest.split_once(')')?;
    let database = database.split('?').next().unwrap_or_default();
    let (user, password) = user.split_once(':').unwrap_or((user, ""));
    Some(format!(
        "mysql://{}:{}@{host}{database}",
        percent_encode(user),
        percent_encode(password)
    ))
}

/// Percent-encodes `text` for use in a URL.
fn percent_encode(text: &str) -> String {
    let mut escaped = String::new();
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.' | b'~') {
            escaped.push(char::from(byte));
        } else {
            escaped.push_str(&format!("%{byte:02X}"));
        }
    }
    escaped
}

/// Builds a RabbitMQ URL from its components.
pub(super) fn rabbitmq(config: &mut Map<String, Value>) {
    let settings = LegacyConfig(config);
    let is_secure = settings.flag("use_ssl");
    let scheme = if is_secure { "amqps" } else { "amqp" };
    if !settings.text("url").is_empty() {
        return;
    }
    let host = settings.text("host");
    // Go Hermod uses a separate port for streams; here they are read over the same protocol as
    // queues.
    let port = settings.text("port");
    let port = if matches!(port.as_str(), "" | "5552" | "5551") {
        String::new()
    } else {
        format!(":{port}")
    };
    if !host.is_empty() {
        config.insert("url".to_owned(), format!("{scheme}://{host}{port}").into());
    }
    for key in ["host", "port", "use_ssl"] {
        config.shift_remove(key);
    }
    for (legacy, current) in [("user", "username"), ("dbname", "vhost")] {
        rename_key(config, legacy, current);
    }
}

/// Converts an MQTT broker address to the current key and URL scheme.
pub(super) fn mqtt(config: &mut Map<String, Value>) {
    rename_key(config, "broker_url", "url");
    let schemes = [
        ("tcp://", "mqtt://"),
        ("ssl://", "mqtts://"),
        ("tls://", "mqtts://"),
    ];
    if let Some(Value::String(address)) = config.get_mut("url") {
        for (legacy, current) in schemes {
            if let Some(rest) = address.strip_prefix(legacy) {
                *address = format!("{current}{rest}");
                return;
            }
        }
    }
}
