//! Broker connection settings shared by the source and the sink.

use std::time::Duration;

use hermod_connectors_kit::connection::{
    access::{TlsSettings, check_transport},
    proxy::ProxySettings,
};
use hermod_sdk::{ConfigProblems, ConnectorError, ErrorKind, Secret};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use url::Url;

use super::packet::MqttVersion;

/// The broker and credentials.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct MqttAccess {
    /// The broker URL: `mqtt://host:1883`, or `mqtts://host:8883` for TLS.
    #[schemars(example = "mqtts://mqtt.example.com")]
    #[schemars(extend("x-role" = ["connection", "destination", "server_url"]))]
    pub url: String,
    /// The protocol version. All brokers support `v3.1.1`. `v5` adds headers and lets the broker
    /// report rejected messages; with `v3.1.1` it acknowledges and discards them.
    #[serde(default)]
    #[schemars(extend("x-role" = ["shared"]))]
    pub version: MqttVersion,
    /// The username, if the broker requires one.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub username: Option<String>,
    /// The user's password.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub password: Option<Secret>,
    /// The client ID of this source or sink. Defaults to a unique ID. Two clients that share an ID
    /// disconnect each other.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub client_id: Option<String>,
    /// TLS settings, for a custom CA or a client certificate.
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
    /// The keep-alive interval in seconds. Each side considers the connection dead after this long
    /// without traffic.
    #[serde(default = "default_keepalive")]
    #[schemars(range(min = 5, max = 65_535), extend("x-advanced" = true, "x-unit" = "s"))]
    pub keepalive: u16,
    /// Timeout for connecting and for each broker response, in milliseconds.
    #[serde(default = "default_timeout_ms")]
    #[schemars(range(min = 100, max = 600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    #[schemars(extend("x-role" = ["operational"]))]
    pub timeout_ms: u64,
}

fn default_keepalive() -> u16 {
    30
}

fn default_timeout_ms() -> u64 {
    30_000
}

/// A parsed broker URL.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MqttBrokerAddress {
    pub(crate) host: String,
    pub(crate) port: u16,
    pub(crate) is_encrypted: bool,
}

impl MqttAccess {
    /// Creates settings for `url` with default values for all other options.
    pub fn new(url: impl Into<String>) -> Self {
        Self {
            url: url.into(),
            version: MqttVersion::default(),
            username: None,
            password: None,
            client_id: None,
            tls: None,
            proxy: None,
            keepalive: default_keepalive(),
            timeout_ms: default_timeout_ms(),
        }
    }

    pub(crate) fn check(&self, problems: &mut ConfigProblems) {
        if let Err(message) = self.parse_url() {
            problems.add("/url", message);
        }
        if self.password.is_some() && self.username.is_none() && self.version == MqttVersion::V3 {
            problems.add("/password", "requires `username`");
        }
        if self.client_id.as_deref() == Some("") {
            let message = "must not be empty. Omit it to use a generated ID";
            problems.add("/client_id", message);
        }
        check_transport((self.tls.as_ref(), self.proxy.as_ref()), None, problems);
    }

    pub(crate) fn address(&self) -> Result<MqttBrokerAddress, ConnectorError> {
        let invalid = |message| ConnectorError::new(ErrorKind::Internal, message);
        self.parse_url().map_err(invalid)
    }

    pub(crate) fn timeout(&self) -> Duration {
        Duration::from_millis(self.timeout_ms)
    }

    fn parse_url(&self) -> Result<MqttBrokerAddress, String> {
        let Some((scheme, rest)) = self.url.split_once("://") else {
            return Err(
                "is not a valid URL. Use `mqtt://host:1883` or `mqtts://host:8883`".to_owned(),
            );
        };
        let (is_encrypted, port) = match scheme {
            "mqtt" | "tcp" if self.tls.is_some() => {
                return Err("must use `mqtts://` because `tls` is set".to_owned());
            }
            "mqtt" | "tcp" => (false, 1883),
            "mqtts" | "ssl" | "tls" => (true, 8883),
            "ws" | "wss" => {
                return Err(
                    "MQTT over WebSockets is not supported. Use `mqtt://` or `mqtts://`".to_owned(),
                );
            }
            _ => return Err(format!("scheme `{scheme}` is not `mqtt` or `mqtts`")),
        };
        // I10: the URL appears in errors and logs, so it must not contain credentials.
        if rest.contains('@') {
            let message = "must not contain credentials. Set `username` and `password` instead";
            return Err(message.to_owned());
        }
        let invalid = || "is not a valid URL. Use `mqtt://host:1883`".to_owned();
        let url = Url::parse(&format!("mqtt://{rest}")).map_err(|_| invalid())?;
        let host = url.host_str().filter(|host| !host.is_empty());
        let host = host
            .ok_or_else(invalid)?
            .trim_matches(['[', ']'])
            .to_owned();
        if !matches!(url.path(), "" | "/") || url.query().is_some() || url.fragment().is_some() {
            return Err("must not have a path, query or fragment after the port".to_owned());
        }
        Ok(MqttBrokerAddress {
            host,
            port: url.port().unwrap_or(port),
            is_encrypted,
        })
    }
}

/// Maximum length of a generated client ID. Version 3.1.1 guarantees only 23 bytes, but brokers
/// accept far more.
pub(crate) const MAX_CLIENT_ID_BYTES: usize = 64;

pub(crate) fn default_qos() -> u8 {
    1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_url_variants() {
        for (url, host, port, is_encrypted) in [
            ("mqtt://localhost", "localhost", 1883, false),
            ("tcp://10.0.0.1:2000/", "10.0.0.1", 2000, false),
            ("mqtts://mqtt.example.com", "mqtt.example.com", 8883, true),
            ("ssl://[::1]:7000", "::1", 7000, true),
        ] {
            let expected = MqttBrokerAddress {
                host: host.to_owned(),
                port,
                is_encrypted,
            };
            assert_eq!(MqttAccess::new(url).parse_url(), Ok(expected), "{url}");
        }
    }

    #[test]
    fn rejects_invalid_url_without_leaking_password() {
        for (url, expected) in [
            ("mqtt://ann:swordfish@host", "Set `username`"),
            ("http://host", "scheme `http`"),
            ("wss://host/mqtt", "WebSockets"),
            ("host:1883", "Use `mqtt://host:1883`"),
            ("mqtt://host/path", "after the port"),
            ("mqtt://", "Use `mqtt://host:1883`"),
        ] {
            let message = MqttAccess::new(url).parse_url().unwrap_err();
            assert!(message.contains(expected), "{url}: {message}");
            assert!(!message.contains("swordfish"), "{message}");
        }
    }
}
