//! Short-lived credentials, shared by all connectors: OAuth 2.0 client credentials and the
//! identities of AWS, Google Cloud and Azure.
//!
//! A connector's `identity` key is an [`IdentitySettings`]. Opening it yields an [`Identity`], which
//! fetches credentials when they are first needed and renews them before they expire.
//!
//! I10: the node's own cloud identity is used only with `instance_credentials: true`, which the
//! access policy reserves for administrators. Nothing here falls back to it.

mod aws;
mod azure;
mod cache;
mod google;
mod host;
mod oauth;
mod request;
mod settings;
mod sigv4;
#[cfg(test)]
mod tests;

use std::{sync::Arc, time::SystemTime};

use hermod_sdk::{ConnectorError, ErrorKind, internal::Opaque};
use reqsign_core::{Context, OsEnv};

use crate::{proxy::ProxySettings, web::IssuedSecrets};
use cache::CredentialCache;

pub use aws::AwsCredentials;
pub use request::RequestAuthenticator;
pub use settings::{
    AwsIdentity, AzureIdentity, GoogleIdentity, IdentitySettings, OAuth2ClientAuth, OAuth2Identity,
};

/// The kind of service that credentials are for. It determines the default scope and which types of
/// identity apply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IdentityTarget {
    /// Any HTTP service.
    Web,
    /// Elasticsearch or OpenSearch.
    Search,
    /// A Kafka cluster.
    Kafka,
    /// PostgreSQL or MySQL.
    Database,
    /// An object storage service.
    Storage,
}

/// A credential and the end of its validity.
#[derive(Clone)]
pub struct Expiring<T> {
    /// The credential.
    pub value: T,
    /// When it expires; `None` if the issuer did not say.
    pub expires_at: Option<SystemTime>,
}

/// An opened identity. Clones share their credentials.
#[derive(Clone)]
pub struct Identity(Arc<Opaque<IdentityState>>);

struct IdentityState {
    settings: IdentitySettings,
    target: IdentityTarget,
    /// The host name of the service, from which the AWS region and Azure scope can be derived.
    host: String,
    context: Context,
    token: CredentialCache<String>,
    aws: CredentialCache<AwsCredentials>,
    issued: IssuedSecrets,
}

/// A trait object for the reason given at [`Opaque`].
type CredentialFetch<'a, T> =
    std::pin::Pin<Box<dyn Future<Output = Result<Expiring<T>, ConnectorError>> + Send + 'a>>;

/// Omits credentials (I10).
impl std::fmt::Debug for Identity {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Identity")
    }
}

impl IdentitySettings {
    /// Opens the identity for the service at `host`, without contacting anything.
    #[doc(hidden)]
    pub fn open(
        &self,
        target: IdentityTarget,
        host: &str,
        proxy: Option<&ProxySettings>,
    ) -> Identity {
        self.open_with(target, host, self.context(proxy).with_env(OsEnv))
    }

    /// Returns access to the network and to files, but no environment variables.
    fn context(&self, proxy: Option<&ProxySettings>) -> Context {
        let transport = match self {
            Self::OAuth2(oauth) => host::IssuerClient::configured(oauth.ca_file.clone(), proxy),
            _ => host::IssuerClient::cloud(proxy),
        };
        host::context(transport)
    }

    fn open_with(&self, target: IdentityTarget, host: &str, context: Context) -> Identity {
        Identity(Arc::new(Opaque::new(IdentityState {
            settings: self.clone(),
            target,
            host: host.to_ascii_lowercase(),
            context,
            token: CredentialCache::default(),
            aws: CredentialCache::default(),
            issued: IssuedSecrets::default(),
        })))
    }
}

impl Identity {
    /// Returns the settings that the identity was opened with.
    pub fn settings(&self) -> &IdentitySettings {
        &self.0.settings
    }

    /// Returns a valid access token.
    ///
    /// # Errors
    /// Fails if the issuer is unreachable or denies the request, or if this is an AWS identity.
    pub async fn token(&self) -> Result<Expiring<String>, ConnectorError> {
        let state = &*self.0;
        let fetch = async {
            let (context, target) = (&state.context, state.target);
            let token = match &state.settings {
                IdentitySettings::OAuth2(settings) => oauth::fetch(context, settings).await?,
                IdentitySettings::Google(settings) => {
                    google::fetch(context, settings, target).await?
                }
                IdentitySettings::Azure(settings) => {
                    azure::fetch(context, settings, target, &state.host).await?
                }
                IdentitySettings::Aws(_) => return Err(wrong_type("an access token")),
            };
            state.issued.add(&token.value);
            Ok(token)
        };
        let fetch: CredentialFetch<'_, _> = Box::pin(fetch);
        state.token.get(fetch).await
    }

    /// Returns valid AWS credentials.
    ///
    /// # Errors
    /// Fails if none can be obtained, or if this is not an AWS identity.
    pub async fn aws_credentials(&self) -> Result<Expiring<AwsCredentials>, ConnectorError> {
        let state = &*self.0;
        let fetch = async {
            let (settings, region) = (self.aws_settings()?, self.aws_region().ok());
            let credentials = aws::fetch(&state.context, settings, region.as_deref()).await?;
            if let Some(token) = &credentials.value.session_token {
                state.issued.add(token);
            }
            Ok(credentials)
        };
        let fetch: CredentialFetch<'_, _> = Box::pin(fetch);
        state.aws.get(fetch).await
    }

    /// Returns the AWS region: the configured one, the one in the host name, or the node's.
    pub fn aws_region(&self) -> Result<String, ConnectorError> {
        aws::region(&self.0.context, self.aws_settings()?, &self.0.host)
    }

    /// Returns the password with which `user` logs in to a database server: an RDS authentication
    /// token for an AWS identity, and the access token otherwise.
    pub async fn database_password(
        &self,
        (host, port): (&str, u16),
        user: &str,
    ) -> Result<String, ConnectorError> {
        let IdentitySettings::Aws(settings) = self.settings() else {
            return Ok(self.token().await?.value);
        };
        let region = aws::region(&self.0.context, settings, host)?;
        let credentials = self.aws_credentials().await?.value;
        let now = reqsign_core::time::Timestamp::now();
        Ok(sigv4::rds_token(
            &credentials,
            &region,
            (host, port),
            user,
            now,
        ))
    }

    /// Discards the cached credentials after a service has rejected them. Returns `false` if they
    /// were issued just now, so that new ones would not help.
    pub async fn discard_rejected(&self) -> bool {
        self.0.token.discard().await | self.0.aws.discard().await
    }

    fn aws_settings(&self) -> Result<&AwsIdentity, ConnectorError> {
        match self.settings() {
            IdentitySettings::Aws(settings) => Ok(settings),
            _ => Err(wrong_type("AWS credentials")),
        }
    }
}

fn wrong_type(needed: &str) -> ConnectorError {
    let message = format!("this type of `identity` cannot provide {needed}");
    ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
}
