//! The `oidc` setting.

use std::collections::BTreeMap;

use hermod_storage::registry::AccessRole;
use serde::Deserialize;
use serde_json::Value;
use url::{Host, Url};

use crate::{diagnostic::DocumentDiagnostic, rest::error::error_at};

/// The setting, with its secret decrypted.
#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct OidcSettings {
    /// Label of the login button.
    #[serde(default)]
    pub(super) name: Option<String>,
    pub(super) issuer_url: Url,
    pub(super) client_id: String,
    #[serde(default)]
    pub(super) client_secret: Option<String>,
    /// The URL of this platform's `/api/auth/callback`.
    pub(super) redirect_url: Url,
    #[serde(default)]
    pub(super) scopes: Option<Vec<String>>,
    /// The claim that provides the username for a new account.
    #[serde(default)]
    pub(super) username_claim: Option<String>,
    #[serde(default)]
    pub(super) groups_claim: Option<String>,
    /// Roles by group name.
    #[serde(default)]
    pub(super) roles: BTreeMap<String, AccessRole>,
    /// The role for users in none of those groups. If unset, they are rejected.
    #[serde(default)]
    pub(super) default_role: Option<AccessRole>,
    /// Email domains whose users may sign in; empty allows all.
    #[serde(default)]
    pub(super) allowed_domains: Vec<String>,
    /// Whether an unverified email address is ignored instead of failing the sign-in.
    #[serde(default)]
    pub(super) ignore_unverified_email: bool,
}

/// Validates the setting before it is saved; its secret may be a placeholder.
pub(crate) fn check(value: &Value) -> Vec<DocumentDiagnostic> {
    let mut with_placeholder = value.clone();
    if let Some(secret) = with_placeholder
        .get_mut("client_secret")
        .filter(|secret| secret.is_object())
    {
        *secret = "set".into();
    }
    let problem = match serde_json::from_value::<OidcSettings>(with_placeholder) {
        Err(error) => Some(("", error.to_string())),
        Ok(settings) if !is_secure(&settings.issuer_url) => Some((
            "/issuer_url",
            "must start with `https://`, except for loopback addresses".to_owned(),
        )),
        Ok(settings) if !settings.redirect_url.path().ends_with("/api/auth/callback") => {
            let message = "must be this platform's URL, ending in `/api/auth/callback`";
            Some(("/redirect_url", message.to_owned()))
        }
        Ok(settings) if !settings.allowed_domains.iter().all(|name| is_domain(name)) => {
            let message = "must list domains such as `example.org`, without `@` or wildcards";
            Some(("/allowed_domains", message.to_owned()))
        }
        Ok(_) => None,
    };
    let problem = problem.map(|(pointer, message)| error_at(format!("/value{pointer}"), message));
    problem.into_iter().collect()
}

fn is_domain(name: &str) -> bool {
    let is_allowed = |c: char| c.is_alphanumeric() || c == '-';
    name.split('.')
        .all(|label| !label.is_empty() && label.chars().all(is_allowed))
}

/// Returns whether a URL uses TLS or a loopback address.
pub(super) fn is_secure(url: &Url) -> bool {
    url.scheme() == "https" || (url.scheme() == "http" && is_loopback(url))
}

pub(super) fn is_loopback(url: &Url) -> bool {
    match url.host() {
        Some(Host::Domain(name)) => name == "localhost",
        Some(Host::Ipv4(address)) => address.is_loopback(),
        Some(Host::Ipv6(address)) => address.is_loopback(),
        None => false,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn reports_invalid_values_with_pointers() {
        let mut setting = json!({
            "issuer_url": "https://id.example.org", "client_id": "hermod", "client_secret": {"$secret": "set"},
            "redirect_url": "https://hermod.example.org/api/auth/callback", "roles": {"ops": "Editor"},
            "allowed_domains": ["Example.org"],
        });
        assert_eq!(check(&setting), []);
        for domain in ["", "@example.org", "*.example.org", ".example.org"] {
            setting["allowed_domains"] = json!([domain]);
            assert_eq!(check(&setting)[0].pointer, "/value/allowed_domains");
        }
        setting["issuer_url"] = "http://id.example.org".into();
        assert_eq!(check(&setting)[0].pointer, "/value/issuer_url");
        setting["issuer_url"] = "http://localhost:1/".into();
        setting["roles"] = json!({"ops": "Boss"});
        assert!(check(&setting)[0].message.contains("Boss"));
    }
}
