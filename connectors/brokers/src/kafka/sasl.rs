//! SASL with short-lived credentials. The client library asks for them whenever it connects or
//! re-authenticates.

use std::{
    io,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use hermod_connectors_kit::connection::identity::{Identity, IdentitySettings};
use hermod_sdk::{ConnectorError, ErrorKind};
use krafka::{
    KrafkaError,
    auth::{AuthConfig, AwsMskIamCredentials, OAuthBearerToken, TlsConfig},
};

/// How long the library may cache a token whose expiry is unknown.
const ASSUMED_LIFETIME: Duration = Duration::from_mins(1);
/// The library refuses a token that expires within this time.
const LIBRARY_EXPIRY_MARGIN: Duration = Duration::from_secs(30);

/// Returns the SASL settings for an identity. Credentials are fetched once here, because the
/// library would obscure the cause of a failure.
pub(super) async fn with_identity(identity: Identity) -> Result<AuthConfig, ConnectorError> {
    if matches!(identity.settings(), IdentitySettings::Aws(_)) {
        msk_credentials(&identity).await?;
        let auth = AuthConfig::aws_msk_iam_provider(move || {
            let identity = identity.clone();
            async move {
                msk_credentials(&identity)
                    .await
                    .map_err(|error| library_error(&error))
            }
        });
        return Ok(auth.with_tls(TlsConfig::new().with_native_roots()));
    }
    bearer_token(&identity).await?;
    Ok(AuthConfig::sasl_oauthbearer_provider(move || {
        let identity = identity.clone();
        async move {
            bearer_token(&identity)
                .await
                .map_err(|error| library_error(&error))
        }
    }))
}

async fn msk_credentials(identity: &Identity) -> Result<AwsMskIamCredentials, ConnectorError> {
    let region = identity.aws_region()?;
    let keys = identity.aws_credentials().await?.value;
    let credentials = AwsMskIamCredentials::new(keys.access_key, keys.secret_key, region);
    Ok(match keys.session_token {
        Some(token) => credentials.with_session_token(token),
        None => credentials,
    })
}

async fn bearer_token(identity: &Identity) -> Result<OAuthBearerToken, ConnectorError> {
    let issued = identity.token().await?;
    let now = SystemTime::now();
    let remaining = issued.expires_at.map_or(ASSUMED_LIFETIME, |end| {
        end.duration_since(now).unwrap_or_default()
    });
    // A token that is closer to its expiry than the margin is used for half of its remaining time.
    let usable = remaining
        .saturating_sub(LIBRARY_EXPIRY_MARGIN)
        .max(remaining / 2)
        .max(Duration::from_secs(1));
    let expires_at = now + usable + LIBRARY_EXPIRY_MARGIN;
    let expires_at_ms = expires_at
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default()
        .as_millis();
    let mut token = OAuthBearerToken::new(issued.value).with_lifetime_ms(expires_at_ms as i64);
    if let IdentitySettings::OAuth2(oauth) = identity.settings() {
        for (name, value) in &oauth.extensions {
            token = token.with_extension(name, value);
        }
    }
    Ok(token)
}

fn library_error(error: &ConnectorError) -> KrafkaError {
    match error.kind() {
        ErrorKind::ACTION_REQUIRED => KrafkaError::auth(error.report()),
        _ => KrafkaError::network(io::Error::other(error.report())),
    }
}
