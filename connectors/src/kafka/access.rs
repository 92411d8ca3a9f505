//! How a cluster is reached: its servers, TLS, and who Hermod is there.

use std::time::Duration;

use hermod_sdk::{ConnectorError, ErrorKind, Problems, Secret};
use krafka::{
    Kafka,
    auth::{AuthConfig, TlsConfig},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::failure::connector_error;
use crate::connection::access::{TlsSettings, check_way};

/// How long a connection may take to be made.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a server may take for one answer.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// How a password is shown to the cluster.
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
    /// PLAIN: the password is sent as it is, so use it with `tls` only.
    #[serde(rename = "plain")]
    Plain,
}

/// How Hermod proves to the cluster who it is, by SASL.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct KafkaAuth {
    /// How the password is shown. `plain` sends it as it is, so use that with `tls` only.
    #[serde(default)]
    pub mechanism: KafkaMechanism,
    /// Name of the user.
    pub username: String,
    /// Password of that user.
    pub password: Secret,
}

impl KafkaAuth {
    /// Names a user, whose password is never sent.
    pub fn new(username: impl Into<String>, password: Secret) -> Self {
        Self {
            mechanism: KafkaMechanism::default(),
            username: username.into(),
            password,
        }
    }
}

/// What source and sink have alike.
#[derive(Clone, Copy)]
pub(super) struct Access<'a> {
    pub(super) brokers: &'a [String],
    pub(super) tls: Option<&'a TlsSettings>,
    pub(super) auth: Option<&'a KafkaAuth>,
}

impl Access<'_> {
    pub(super) fn check(&self, problems: &mut Problems) {
        if self.brokers.is_empty() {
            problems.add("/brokers", "name at least one server as `host:port`");
        }
        for (index, broker) in self.brokers.iter().enumerate() {
            let port = broker.rsplit_once(':').map(|(_, port)| port.parse::<u16>());
            if !matches!(port, Some(Ok(1..))) {
                let message = format!("`{broker}` is not `host:port`");
                problems.add(format!("/brokers/{index}"), message);
            }
        }
        check_way((self.tls, None), None, problems);
    }

    /// Connects and asks for the cluster's servers.
    pub(super) async fn connect(&self) -> Result<Kafka, ConnectorError> {
        let builder = Kafka::builder(self.brokers.join(","))
            .client_id("hermod")
            .connect_timeout(CONNECT_TIMEOUT)
            .request_timeout(REQUEST_TIMEOUT)
            // The cluster closes those that are quiet; the library's own task for it would outlive us by a minute.
            .connections_max_idle(None)
            .security(self.security()?);
        builder.connect().await.map_err(|error| {
            let error = connector_error(&error);
            let place = self.brokers.join("`, `");
            let message = format!("cannot use the cluster at `{place}`: {error}");
            let mend = match (self.tls, error.kind()) {
                (_, ErrorKind::Auth) => {
                    "check `auth` and `tls`: the user, its password, and the authority of the server's certificate"
                }
                (None, _) => "check that a server listens there; one that speaks TLS needs `tls: {}`",
                (Some(_), _) => "check that a server listens there and speaks TLS; for one that does not, leave `tls` out",
            };
            ConnectorError::new(error.kind(), message).with_mend(mend)
        })
    }

    fn security(&self) -> Result<AuthConfig, ConnectorError> {
        if let Some(tls) = self.tls {
            // The client library opens these itself.
            let files = [&tls.ca_file, &tls.certificate_file, &tls.key_file];
            for path in files.into_iter().flatten() {
                crate::file::disk::check_access(path, hermod_sdk::access::FileAccess::Read)?;
            }
        }
        let tls = self.tls.map(|settings| {
            let tls = match &settings.ca_file {
                Some(path) => TlsConfig::new().with_ca_cert(path.to_string_lossy()),
                None => TlsConfig::new().with_native_roots(),
            };
            match settings.identity() {
                Some(own) => tls
                    .with_client_cert(own.certificate.to_string_lossy(), own.key.to_string_lossy()),
                None => tls,
            }
        });
        let Some(auth) = self.auth else {
            return Ok(tls.map_or_else(AuthConfig::plaintext, AuthConfig::ssl));
        };
        let (user, password) = (&*auth.username, auth.password.resolve()?);
        let auth = match auth.mechanism {
            KafkaMechanism::Plain => AuthConfig::sasl_plain(user, password),
            KafkaMechanism::ScramSha256 => AuthConfig::sasl_scram_sha256(user, password),
            KafkaMechanism::ScramSha512 => AuthConfig::sasl_scram_sha512(user, password),
        };
        Ok(match tls {
            Some(tls) => auth.with_tls(tls),
            None => auth,
        })
    }
}
