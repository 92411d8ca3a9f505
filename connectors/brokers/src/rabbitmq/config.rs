//! Connection settings shared by all RabbitMQ connectors.

use std::time::Duration;

use hermod_connectors_kit::connection::{
    access::{TlsSettings, check_transport},
    proxy::ProxySettings,
};
use hermod_sdk::{ConfigProblems, ConnectorError, ErrorKind, Secret};
use percent_encoding::percent_decode_str;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use url::Url;

/// The server address and credentials.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct RabbitmqAccess {
    /// Server URL: `amqp://host:5672`, or `amqps://host:5671` for TLS. It may include a virtual
    /// host, as in `amqp://host:5672/shop`.
    #[schemars(example = "amqp://rabbitmq.example.com:5672")]
    #[schemars(extend("x-role" = ["connection", "destination", "server_url"]))]
    pub url: String,
    /// User name. Defaults to `guest`, which RabbitMQ accepts only from localhost.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub username: Option<String>,
    /// The user's password.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub password: Option<Secret>,
    /// Virtual host. Defaults to the one in the URL, or `/`.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection"]))]
    pub vhost: Option<String>,
    /// TLS settings, for a custom CA or a client certificate.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "destination", "operational"]))]
    pub tls: Option<TlsSettings>,
    /// Proxy to connect through. If unset, Hermod connects directly and ignores proxy environment
    /// variables.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub proxy: Option<ProxySettings>,
    /// Timeout for connecting and for each response, in milliseconds.
    #[serde(default = "default_timeout_ms")]
    #[schemars(range(min = 100, max = 600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    #[schemars(extend("x-role" = ["operational"]))]
    pub timeout_ms: u64,
}

fn default_timeout_ms() -> u64 {
    30_000
}

/// A parsed server URL.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct AmqpEndpoint {
    pub(crate) host: String,
    pub(crate) port: u16,
    pub(crate) vhost: String,
    pub(crate) is_encrypted: bool,
}

impl RabbitmqAccess {
    /// Returns the default settings for a URL.
    pub fn new(url: impl Into<String>) -> Self {
        Self {
            url: url.into(),
            username: None,
            password: None,
            vhost: None,
            tls: None,
            proxy: None,
            timeout_ms: default_timeout_ms(),
        }
    }

    pub(crate) fn check(&self, problems: &mut ConfigProblems) {
        if let Err(message) = self.parse_url() {
            problems.add("/url", message);
        }
        if self.username.is_some() != self.password.is_some() {
            let (present, missing) = match self.username {
                Some(_) => ("username", "password"),
                None => ("password", "username"),
            };
            let message = format!("must be set together with `{missing}`");
            problems.add(format!("/{present}"), message);
        }
        check_transport((self.tls.as_ref(), self.proxy.as_ref()), None, problems);
    }

    pub(crate) fn address(&self) -> Result<AmqpEndpoint, ConnectorError> {
        let invalid = |message| ConnectorError::new(ErrorKind::Internal, message);
        self.parse_url().map_err(invalid)
    }

    pub(crate) fn timeout(&self) -> Duration {
        Duration::from_millis(self.timeout_ms)
    }

    fn parse_url(&self) -> Result<AmqpEndpoint, String> {
        let invalid =
            || "is not a valid URL. Use `amqp://host:port` or `amqps://host:port`".to_owned();
        let url = Url::parse(&self.url).map_err(|_| invalid())?;
        let is_encrypted = match url.scheme() {
            "amqp" if self.tls.is_some() => {
                return Err("must use `amqps://`, because `tls` is set".to_owned());
            }
            "amqp" => false,
            "amqps" => true,
            scheme => return Err(format!("scheme `{scheme}` is not `amqp` or `amqps`")),
        };
        // I10: the URL appears in errors and logs, so it must not contain credentials.
        if !url.username().is_empty() || url.password().is_some() {
            let message =
                "must not contain a user name or password. Put them in `username` and `password`";
            return Err(message.to_owned());
        }
        if url.query().is_some() || url.fragment().is_some() {
            return Err("must not contain a query string or fragment".to_owned());
        }
        let host = url.host_str().filter(|host| !host.is_empty());
        let host = host
            .ok_or_else(invalid)?
            .trim_matches(['[', ']'])
            .to_owned();
        let path = url.path().strip_prefix('/').unwrap_or_default();
        let url_vhost = percent_decode_str(path)
            .decode_utf8()
            .map_err(|_| invalid())?;
        let url_vhost = Some(url_vhost.into_owned()).filter(|url_vhost| !url_vhost.is_empty());
        if let (Some(url_vhost), Some(vhost)) = (&url_vhost, &self.vhost)
            && url_vhost != vhost
        {
            return Err(format!(
                "specifies the virtual host `{url_vhost}`, but `vhost` is `{vhost}`"
            ));
        }
        let default_port = if is_encrypted { 5671 } else { 5672 };
        Ok(AmqpEndpoint {
            host,
            port: url.port().unwrap_or(default_port),
            vhost: self
                .vhost
                .clone()
                .or(url_vhost)
                .unwrap_or_else(|| "/".to_owned()),
            is_encrypted,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_url_variants() {
        for (url, expected) in [
            ("amqp://localhost", ("localhost", 5672, "/", false)),
            ("amqp://localhost/", ("localhost", 5672, "/", false)),
            ("amqp://10.0.0.1:7000/%2f", ("10.0.0.1", 7000, "/", false)),
            ("amqp://[::1]:7000/shop", ("::1", 7000, "shop", false)),
            (
                "amqps://mq.example.com/a%2Fb",
                ("mq.example.com", 5671, "a/b", true),
            ),
        ] {
            let parsed = RabbitmqAccess::new(url).parse_url().unwrap();
            let parsed = (
                &*parsed.host,
                parsed.port,
                &*parsed.vhost,
                parsed.is_encrypted,
            );
            assert_eq!(parsed, expected, "{url}");
        }
    }

    #[test]
    fn rejects_invalid_url_without_leaking_password() {
        for (url, expected) in [
            ("amqp://joe:swordfish@mq:5672", "Put them in `username`"),
            ("http://mq:5672", "scheme `http`"),
            ("mq:5672", "scheme `mq`"),
            ("", "Use `amqp://host:port`"),
            ("amqp://mq/?heartbeat=5", "query string or fragment"),
        ] {
            let message = RabbitmqAccess::new(url).parse_url().unwrap_err();
            assert!(message.contains(expected), "{url}: {message}");
            assert!(!message.contains("swordfish"), "{message}");
        }
    }
}
