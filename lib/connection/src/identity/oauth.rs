//! The OAuth 2.0 client credentials grant.
//!
//! Source: RFC 6749, sections 2.3.1, 4.4 and 5.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use base64::{
    Engine as _,
    prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD},
};
use bytes::Bytes;
use hermod_sdk::{ConnectorError, ErrorKind};
use http::{
    Request,
    header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE},
    request::Builder,
};
use reqsign_core::Context;
use serde_json::Value;
use url::form_urlencoded::{Serializer, byte_serialize};

use super::{Expiring, OAuth2ClientAuth, OAuth2Identity, host::library_error};
use crate::web::SecretRedactor;

/// Upper bound for a token's lifetime, which keeps absurd values from overflowing.
const LIFETIME_MAX: Duration = Duration::from_hours(24 * 365);

pub(super) async fn fetch(
    context: &Context,
    settings: &OAuth2Identity,
) -> Result<Expiring<String>, ConnectorError> {
    let secret = settings.client_secret.resolve()?;
    let (id, secret) = (settings.client_id.as_str(), secret.trim());
    let mut form = vec![("grant_type", "client_credentials")];
    form.extend(settings.scope.as_deref().map(|scope| ("scope", scope)));
    form.extend(
        settings
            .audience
            .as_deref()
            .map(|audience| ("audience", audience)),
    );
    let mut first_error = None;
    // Never both at once: Okta, for one, rejects that.
    if settings.client_auth != OAuth2ClientAuth::Post {
        let encode = |text: &str| byte_serialize(text.as_bytes()).collect::<String>();
        let pair = BASE64_STANDARD.encode(format!("{}:{}", encode(id), encode(secret)));
        let request =
            Request::post(&settings.token_url).header(AUTHORIZATION, format!("Basic {pair}"));
        match request_token(context, request, &form, &[secret, &pair]).await {
            Err(error) if error.is_denied() && settings.client_auth == OAuth2ClientAuth::Auto => {
                first_error = Some(error);
            }
            result => return result,
        }
    }
    form.extend([("client_id", id), ("client_secret", secret)]);
    let result = request_token(
        context,
        Request::post(&settings.token_url),
        &form,
        &[secret],
    )
    .await;
    // Report the error that is not merely about the way the client authenticated.
    result.map_err(|error| match first_error {
        Some(first) if error.to_string().contains("invalid_client") => first,
        _ => error,
    })
}

/// Sends a token request, with `form` as its body unless that is empty. `secrets` are redacted from
/// errors.
pub(super) async fn request_token(
    context: &Context,
    request: Builder,
    form: &[(&str, &str)],
    secrets: &[&str],
) -> Result<Expiring<String>, ConnectorError> {
    let mut request = request.header(ACCEPT, "application/json");
    if !form.is_empty() {
        request = request.header(CONTENT_TYPE, "application/x-www-form-urlencoded");
    }
    let body = Serializer::new(String::new()).extend_pairs(form).finish();
    let request = request.body(Bytes::from(body)).map_err(|_| {
        ConnectorError::new(
            ErrorKind::ACTION_REQUIRED,
            "the URL of the token endpoint is invalid",
        )
    })?;
    let uri = request.uri();
    let endpoint = format!(
        "{}{}",
        uri.authority().map_or("", |host| host.as_str()),
        uri.path()
    );
    let sent_at = SystemTime::now();
    let response = context.http_send(request).await;
    let response = response.map_err(|error| library_error("get an access token", &error))?;
    let document: Value = serde_json::from_slice(response.body()).unwrap_or_default();
    let status = response.status();
    if let Some(token) = document["access_token"].as_str()
        && status.is_success()
        && !token.is_empty()
    {
        return Ok(Expiring {
            value: token.to_owned(),
            expires_at: expiry(&document, sent_at).or_else(|| jwt_expiry(token, sent_at)),
        });
    }
    let mut message = format!("the token endpoint `{endpoint}` returned {status}");
    if status.is_success() {
        message.push_str(" without an `access_token`");
    }
    let mut redactor = SecretRedactor::default();
    for secret in secrets {
        redactor.add((*secret).to_owned());
    }
    for detail in ["error", "error_description"]
        .iter()
        .filter_map(|key| document[key].as_str())
    {
        message.push_str(": ");
        message.push_str(&redactor.quote(detail, 300));
    }
    Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
        .denied_if(matches!(status.as_u16(), 400 | 401 | 403))
        .with_remedy("check the settings under `identity`"))
}

/// Reads the expiry. Some issuers quote the number, and Azure App Service sends only `expires_on`.
fn expiry(document: &Value, sent_at: SystemTime) -> Option<SystemTime> {
    let seconds = |key: &str| {
        let value = &document[key];
        let number = value.as_f64().or_else(|| value.as_str()?.parse().ok())?;
        Duration::try_from_secs_f64(number)
            .ok()
            .filter(|time| !time.is_zero())
    };
    let relative = seconds("expires_in").map(|lifetime| sent_at + lifetime.min(LIFETIME_MAX));
    relative.or_else(|| {
        Some(
            UNIX_EPOCH
                .checked_add(seconds("expires_on")?)?
                .min(sent_at + LIFETIME_MAX),
        )
    })
}

/// Reads the `exp` claim, if the token is a JWT.
fn jwt_expiry(token: &str, sent_at: SystemTime) -> Option<SystemTime> {
    let claims = BASE64_URL_SAFE_NO_PAD
        .decode(token.split('.').nth(1)?)
        .ok()?;
    let claims: Value = serde_json::from_slice(&claims).ok()?;
    let end = UNIX_EPOCH.checked_add(Duration::from_secs(claims["exp"].as_u64()?))?;
    (end > sent_at).then(|| end.min(sent_at + LIFETIME_MAX))
}
