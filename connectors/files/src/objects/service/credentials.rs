//! Supplies `object_store` with the credentials of an identity.

use std::sync::Arc;

use async_trait::async_trait;
use hermod_connectors_kit::connection::identity::{Identity, IdentitySettings, IdentityTarget};
use hermod_sdk::{ConfigProblems, ConnectorError};
use object_store::{
    CredentialProvider, aws::AwsCredential, azure::AzureCredential, gcp::GcpCredential,
};

use super::ObjectTransportConfig;

/// Rejects static credentials that are set together with `instance_credentials`, and validates
/// `identity`, whose type must be `expected`.
pub(super) fn check(
    identity: Option<&IdentitySettings>,
    expected: &str,
    (uses_instance_credentials, keys): (bool, &[(&str, bool)]),
    problems: &mut ConfigProblems,
) {
    for (name, is_set) in keys {
        if uses_instance_credentials && *is_set {
            let message = "conflicts with `instance_credentials`. Set only one of them";
            problems.add(format!("/{name}"), message);
        }
    }

    let Some(identity) = identity else { return };
    let alternatives = [keys, &[("instance_credentials", uses_instance_credentials)]].concat();
    identity.check(IdentityTarget::Storage, &alternatives, problems);
    let actual = match identity {
        IdentitySettings::Aws(_) => "aws",
        IdentitySettings::Google(_) => "google",
        IdentitySettings::Azure(_) => "azure",
        _ => "oauth2",
    };
    if actual != expected {
        problems.add("/identity/type", format!("must be `{expected}`"));
    }
}

#[derive(Debug)]
pub(super) struct IdentityProvider<C>(Identity, std::marker::PhantomData<C>);

impl<C> IdentityProvider<C> {
    pub(super) fn open(
        settings: &IdentitySettings,
        transport: &ObjectTransportConfig,
    ) -> Arc<Self> {
        let identity = settings.open(IdentityTarget::Storage, "", transport.proxy.as_ref());
        Arc::new(Self(identity, std::marker::PhantomData))
    }
}

/// `bucket_error` finds the cause again.
fn library_error(error: ConnectorError) -> object_store::Error {
    object_store::Error::Generic {
        store: "identity",
        source: Box::new(error),
    }
}

#[async_trait]
impl CredentialProvider for IdentityProvider<AwsCredential> {
    type Credential = AwsCredential;

    async fn get_credential(&self) -> object_store::Result<Arc<AwsCredential>> {
        let keys = self.0.aws_credentials().await.map_err(library_error)?.value;
        Ok(Arc::new(AwsCredential {
            key_id: keys.access_key,
            secret_key: keys.secret_key,
            token: keys.session_token,
        }))
    }
}

#[async_trait]
impl CredentialProvider for IdentityProvider<GcpCredential> {
    type Credential = GcpCredential;

    async fn get_credential(&self) -> object_store::Result<Arc<GcpCredential>> {
        let bearer = self.0.token().await.map_err(library_error)?.value;
        Ok(Arc::new(GcpCredential { bearer }))
    }
}

#[async_trait]
impl CredentialProvider for IdentityProvider<AzureCredential> {
    type Credential = AzureCredential;

    async fn get_credential(&self) -> object_store::Result<Arc<AzureCredential>> {
        let token = self.0.token().await.map_err(library_error)?.value;
        Ok(Arc::new(AzureCredential::BearerToken(token)))
    }
}
