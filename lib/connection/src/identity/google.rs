//! Access tokens for Google Cloud service accounts.

use hermod_sdk::{ConnectorError, ErrorKind};
use reqsign_core::{Context, ProvideCredential as _};
use reqsign_google::{
    Credential, EnvCredentialProvider, ServiceAccount, ServiceAccountTokenCredentialProvider,
    VmMetadataCredentialProvider, WellKnownCredentialProvider,
};
use serde_json::Value;

use super::{Expiring, GoogleIdentity, IdentityTarget, host::library_error};

const KEY_FILE_VARIABLE: &str = "GOOGLE_APPLICATION_CREDENTIALS";

pub(super) async fn fetch(
    context: &Context,
    settings: &GoogleIdentity,
    target: IdentityTarget,
) -> Result<Expiring<String>, ConnectorError> {
    let scope = settings.scope.as_deref().unwrap_or(match target {
        IdentityTarget::Database => "https://www.googleapis.com/auth/sqlservice.login",
        _ => "https://www.googleapis.com/auth/cloud-platform",
    });
    let credential = match &settings.credentials_json {
        Some(key) => {
            // I10: other types of credential files name files to read and commands to run.
            let key: Value = serde_json::from_str(&key.resolve()?).unwrap_or_default();
            let account = serde_json::from_value(key.clone()).map_err(|_| {
                let message = "`credentials_json` is not a service account key";
                ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_remedy(format!(
                    "for other credential files, set `{KEY_FILE_VARIABLE}` on the node and use `instance_credentials`"
                ))
            })?;
            exchange_key(context, account, &key, scope).await
        }
        None if settings.instance_credentials => default_credentials(context, scope).await,
        None => Ok(None),
    };
    let credential =
        credential.map_err(|error| library_error("get a Google access token", &error))?;
    let token = credential
        .as_ref()
        .and_then(Credential::token)
        .ok_or_else(|| {
            ConnectorError::new(
                ErrorKind::ACTION_REQUIRED,
                "the node has no Google credentials",
            )
            .with_remedy(format!(
                "attach a service account, or set `{KEY_FILE_VARIABLE}`"
            ))
        })?;
    Ok(Expiring {
        value: token.access_token().to_owned(),
        expires_at: token
            .expires_at()
            .map(reqsign_core::time::Timestamp::as_system_time),
    })
}

/// Finds the application default credentials. Unlike the library's chain, a broken key file is an
/// error instead of a reason to act as the machine's account.
async fn default_credentials(
    context: &Context,
    scope: &str,
) -> reqsign_core::Result<Option<Credential>> {
    let mut found = EnvCredentialProvider::new()
        .with_scope(scope)
        .provide_credential(context)
        .await?;
    if found.is_none() {
        let login = WellKnownCredentialProvider::new().with_scope(scope);
        found = login.provide_credential(context).await?;
    }
    let Some(credential) = found else {
        let metadata = VmMetadataCredentialProvider::new().with_scope(scope.replace(' ', ","));
        return metadata.provide_credential(context).await;
    };
    let Some(account) = credential.service_account().cloned() else {
        return Ok(Some(credential));
    };
    let key = match context
        .env_var(KEY_FILE_VARIABLE)
        .filter(|path| !path.is_empty())
    {
        Some(path) => serde_json::from_slice(&context.file_read(&path).await?).unwrap_or_default(),
        None => Value::Null,
    };
    exchange_key(context, account, &key, scope).await
}

/// Exchanges a signed assertion for an access token, at the endpoint that the key file names.
async fn exchange_key(
    context: &Context,
    account: ServiceAccount,
    key: &Value,
    scope: &str,
) -> reqsign_core::Result<Option<Credential>> {
    let mut provider = ServiceAccountTokenCredentialProvider::new(account).with_scope(scope);
    if let Some(uri) = key["token_uri"].as_str() {
        provider = provider.with_token_uri(uri)?;
    }
    provider.provide_credential(context).await
}
