//! Cluster connection settings: brokers, TLS and authentication.

use std::{sync::Arc, time::Duration};

use futures_util::future::BoxFuture;
use hermod_connectors_kit::connection::{
    access::{TlsSettings, check_transport},
    identity::{IdentitySettings, IdentityTarget},
};
use hermod_sdk::{ConfigProblems, ConnectorError, ErrorKind, Secret, internal::Opaque};
use krafka::{
    Kafka,
    auth::{AuthConfig, TlsConfig},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{error::connector_error, sasl};

/// Timeout for establishing a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout for a single broker request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// The SASL mechanism.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub enum KafkaMechanism {
    /// SCRAM-SHA-512: the password itself is never sent.
    #[default]
    #[serde(rename = "scram_sha_512")]
    ScramSha512,
    /// SCRAM-SHA-256: the password itself is never sent.
    #[serde(rename = "scram_sha_256")]
    ScramSha256,
    /// PLAIN: the password is sent in cleartext, so use it only with `tls`.
    #[serde(rename = "plain")]
    Plain,
}

/// SASL authentication with the cluster.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct KafkaAuth {
    /// The SASL mechanism. `plain` sends the password in cleartext, so use it only with `tls`.
    #[serde(default)]
    #[schemars(extend("x-role" = ["destination"]))]
    pub mechanism: KafkaMechanism,
    /// The SASL username.
    pub username: String,
    /// The SASL password.
    pub password: Secret,
}

impl KafkaAuth {
    /// Creates credentials for the default mechanism, which never sends the password.
    pub fn new(username: impl Into<String>, password: Secret) -> Self {
        Self {
            mechanism: KafkaMechanism::default(),
            username: username.into(),
            password,
        }
    }
}

/// The connection settings shared by the source and the sink.
#[derive(Clone, Copy)]
pub(crate) struct KafkaConnectionConfig<'a> {
    pub(crate) brokers: &'a [String],
    pub(crate) tls: Option<&'a TlsSettings>,
    pub(crate) auth: Option<&'a KafkaAuth>,
    pub(crate) identity: Option<&'a IdentitySettings>,
}

impl KafkaConnectionConfig<'_> {
    pub(crate) fn check(&self, problems: &mut ConfigProblems) {
        if self.brokers.is_empty() {
            problems.add("/brokers", "list at least one broker as `host:port`");
        }
        for (index, broker) in self.brokers.iter().enumerate() {
            let port = broker.rsplit_once(':').map(|(_, port)| port.parse::<u16>());
            // I10: brokers appear in errors and logs, so they must not contain credentials.
            if broker.contains('@') || !matches!(port, Some(Ok(1..))) {
                let message = "is not in the form `host:port`";
                problems.add(format!("/brokers/{index}"), message);
            }
        }
        if let Some(identity) = self.identity {
            identity.check(
                IdentityTarget::Kafka,
                &[("auth", self.auth.is_some())],
                problems,
            );
        }
        check_transport((self.tls, None), None, problems);
    }

    /// Connects and fetches the cluster's broker list.
    pub(crate) async fn connect(&self) -> Result<Arc<Opaque<Kafka>>, ConnectorError> {
        let builder = Kafka::builder(self.brokers.join(","))
            .client_id("hermod")
            .connect_timeout(CONNECT_TIMEOUT)
            .request_timeout(REQUEST_TIMEOUT)
            // Brokers close idle connections anyway, and the library's idle reaper task would
            // outlive us by a minute.
            .connections_max_idle(None)
            .security(self.security().await?);
        let connecting: BoxFuture<'_, _> = Box::pin(builder.connect());
        let kafka = connecting.await.map_err(|error| {
            let error = connector_error(&error);
            let brokers = self.brokers.join("`, `");
            // The library lists the brokers again before it gives the cause.
            let text = error.to_string();
            let cause = text.split_once("; last error: ").map_or(text.as_str(), |(_, last_error)| last_error);
            let cause = cause.trim_start_matches("network error: ");
            let message = format!("cannot connect to Kafka at `{brokers}`: {cause}");
            let hint = match (self.tls, error.kind()) {
                (_, ErrorKind::ACTION_REQUIRED) if self.identity.is_some() => {
                    "check `identity` and `tls`, and that the listener at this port accepts these credentials"
                }
                (_, ErrorKind::ACTION_REQUIRED) => {
                    "check `auth` and `tls`: the username, the password, and the CA of the broker's certificate"
                }
                (None, _) => "check that a broker is listening at that address. If it uses TLS, set `tls: {}`",
                (Some(_), _) => "check that a broker is listening at that address and uses TLS. If it does not, remove `tls`",
            };
            error.reworded(message).with_remedy(hint)
        })?;
        Ok(Arc::new(Opaque::new(kafka)))
    }

    async fn security(&self) -> Result<AuthConfig, ConnectorError> {
        if let Some(tls) = self.tls {
            // The client library opens these files itself.
            let files = [&tls.ca_file, &tls.certificate_file, &tls.key_file];
            for path in files.into_iter().flatten() {
                hermod_connectors_kit::disk::check_access(
                    path,
                    hermod_sdk::access::FileAccess::Read,
                )?;
            }
        }
        let tls = self.tls.map(|settings| {
            let tls = match &settings.ca_file {
                Some(path) => TlsConfig::new().with_ca_cert(path.to_string_lossy()),
                None => TlsConfig::new().with_native_roots(),
            };
            match settings.identity() {
                Some(identity) => tls.with_client_cert(
                    identity.certificate.to_string_lossy(),
                    identity.key.to_string_lossy(),
                ),
                None => tls,
            }
        });
        let auth = if let Some(identity) = self.identity {
            let broker = self
                .brokers
                .first()
                .and_then(|broker| broker.rsplit_once(':'));
            let host = broker.map_or("", |(host, _)| host);
            sasl::with_identity(identity.open(IdentityTarget::Kafka, host, None)).await?
        } else if let Some(auth) = self.auth {
            let (user, password) = (&*auth.username, auth.password.resolve()?);
            match auth.mechanism {
                KafkaMechanism::Plain => AuthConfig::sasl_plain(user, password),
                KafkaMechanism::ScramSha256 => AuthConfig::sasl_scram_sha256(user, password),
                KafkaMechanism::ScramSha512 => AuthConfig::sasl_scram_sha512(user, password),
            }
        } else {
            return Ok(tls.map_or_else(AuthConfig::plaintext, AuthConfig::ssl));
        };
        Ok(match tls {
            Some(tls) => auth.with_tls(tls),
            None => auth,
        })
    }
}
