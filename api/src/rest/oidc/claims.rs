//! Claims from an ID token and the userinfo endpoint.

use hermod_storage::registry::{AccessRole, ExternalIdentity};
use serde_json::{Map, Value};

use super::{LoginFailure, SignInError, settings::OidcSettings};
use crate::access::is_username;

/// Tolerated clock skew, in seconds.
const MAX_SKEW_S: u64 = 120;

/// Maximum length of a username, in characters.
const MAX_NAME_CHARS: usize = 64;

/// Maximum length of a subject, in bytes. Source: OpenID Connect Core 1.0, section 2
const MAX_SUBJECT_BYTES: usize = 255;

/// Google attests an organization's domain only through the `hd` claim, since a personal account
/// can have any address.
const GOOGLE_ISSUER: &str = "https://accounts.google.com";

pub(super) struct OidcClaims {
    values: Map<String, Value>,
    /// Whether the ID token or the userinfo response marks the email address as unverified.
    is_email_unverified: bool,
}

/// The role that a user's groups map to.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct GroupRole {
    /// The highest role among the groups that the provider listed.
    pub(super) highest: Option<AccessRole>,
    /// False if the claim is absent or truncated, in which case the user may be in other groups
    /// too.
    pub(super) is_complete: bool,
}

impl OidcClaims {
    pub(super) fn new(values: Map<String, Value>) -> Self {
        Self {
            is_email_unverified: marks_email_unverified(&values),
            values,
        }
    }

    /// Merges in the userinfo claims that the ID token lacks.
    pub(super) fn merge_userinfo(
        &mut self,
        userinfo: Map<String, Value>,
    ) -> Result<(), SignInError> {
        // Source: OpenID Connect Core 1.0, section 5.3.4
        if userinfo.get("sub") != self.values.get("sub") {
            let message = "the provider's userinfo response and ID token refer to different users";
            return Err(SignInError::new(LoginFailure::InvalidToken, message));
        }
        self.is_email_unverified |= marks_email_unverified(&userinfo);
        for (name, value) in userinfo {
            self.values.entry(name).or_insert(value);
        }
        Ok(())
    }

    /// Checks that the provider issued the token to this client for this sign-in, and that it is valid now.
    pub(super) fn check(
        &self,
        issuer: &str,
        client_id: &str,
        nonce: &str,
        now_s: u64,
    ) -> Result<(), SignInError> {
        let is_audience = match self.values.get("aud") {
            Some(Value::Array(audiences)) => audiences.iter().any(|entry| entry == client_id),
            Some(entry) => entry == client_id,
            None => false,
        };
        let time = |name| {
            let seconds = self.values.get(name).and_then(Value::as_f64);
            seconds.unwrap_or_default() as u64
        };
        let subject = self.text("sub").unwrap_or_default();
        let message = if self.text("iss") != Some(issuer) {
            "the ID token was issued by a different provider"
        } else if !is_audience || self.text("azp").is_some_and(|party| party != client_id) {
            "the ID token was issued to a different client"
        } else if self.text("nonce") != Some(nonce) {
            "the ID token belongs to a different sign-in"
        } else if time("exp").saturating_add(MAX_SKEW_S) < now_s {
            "the ID token has expired. Check the clocks of the node and the provider"
        } else if time("nbf") > now_s + MAX_SKEW_S {
            "the ID token is not valid yet. Check the clocks of the node and the provider"
        } else if !(1..=MAX_SUBJECT_BYTES).contains(&subject.len()) {
            "the ID token has no valid `sub` claim"
        } else {
            return Ok(());
        };
        Err(SignInError::new(LoginFailure::InvalidToken, message))
    }

    /// Rejects email addresses that are unverified or outside the allowed domains.
    pub(super) fn check_email(&self, settings: &OidcSettings) -> Result<(), SignInError> {
        if self.unverified_email().is_some() && !settings.ignore_unverified_email {
            let message = "your email address is not verified. Verify it at the identity provider and try again";
            return Err(SignInError::new(LoginFailure::EmailUnverified, message));
        }
        let domains = &settings.allowed_domains;
        let is_allowed = |domain: &str| {
            domains
                .iter()
                .any(|entry| entry.eq_ignore_ascii_case(domain))
        };
        let address = self.email().and_then(|email| email.split_once('@'));
        let is_in_domain = address.is_some_and(|(_, domain)| {
            let needs_hosted_domain =
                self.text("iss") == Some(GOOGLE_ISSUER) && domain != "gmail.com";
            is_allowed(domain) && (!needs_hosted_domain || self.text("hd").is_some())
        });
        if domains.is_empty() || is_in_domain {
            return Ok(());
        }
        let message =
            "you do not have a verified email address in an allowed domain. Ask an administrator";
        Err(SignInError::new(LoginFailure::DomainNotAllowed, message))
    }

    pub(super) fn text(&self, name: &str) -> Option<&str> {
        let text = self.values.get(name).and_then(Value::as_str);
        text.filter(|text| !text.is_empty())
    }

    /// Returns the email address, unless the provider marks it as unverified.
    pub(super) fn email(&self) -> Option<&str> {
        self.text("email").filter(|_| !self.is_email_unverified)
    }

    fn unverified_email(&self) -> Option<&str> {
        self.text("email").filter(|_| self.is_email_unverified)
    }

    /// Returns a claim by its name or by a dotted path.
    fn find(&self, name: &str) -> Option<&Value> {
        self.values.get(name).or_else(|| {
            let mut names = name.split('.');
            let first = self.values.get(names.next()?)?;
            names.try_fold(first, |value, name| value.get(name))
        })
    }

    pub(super) fn identity(&self) -> ExternalIdentity {
        ExternalIdentity {
            issuer: self.text("iss").unwrap_or_default().to_owned(),
            subject: self.text("sub").unwrap_or_default().to_owned(),
        }
    }

    pub(super) fn group_role(&self, settings: &OidcSettings) -> GroupRole {
        let claim = settings.groups_claim.as_deref().unwrap_or("groups");
        let groups: Option<Vec<&str>> = match self.find(claim) {
            Some(Value::Array(items)) => Some(items.iter().filter_map(Value::as_str).collect()),
            // A single group. Splitting it would turn `not admins` into `admins`.
            Some(Value::String(name)) => Some(vec![name]),
            _ => None,
        };
        // Entra ID replaces a list that is too long with one of these markers.
        let distributed = self.values.get("_claim_names");
        let is_truncated = distributed.is_some_and(|names| names.get(claim).is_some())
            || (claim == "groups" && flag(&self.values, "hasgroups") == Some(true));
        let roles = groups.iter().flatten().filter_map(|group| {
            // Keycloak writes groups as paths.
            let unprefixed = group.strip_prefix('/').unwrap_or(group);
            let role = settings.roles.get(*group);
            role.or_else(|| settings.roles.get(unprefixed))
        });
        GroupRole {
            highest: roles.max().copied(),
            is_complete: groups.is_some() && !is_truncated,
        }
    }

    /// Returns the name for a new account.
    pub(super) fn username(&self, claim: Option<&str>) -> Option<String> {
        let from_claim = |claim: &str| {
            let text = self.find(claim)?.as_str()?;
            let unverified = self.unverified_email();
            if unverified.is_some_and(|email| email.eq_ignore_ascii_case(text)) {
                return None;
            }
            let lowercase = text.to_lowercase();
            let chars = lowercase.chars().take(MAX_NAME_CHARS).map(|c| match c {
                'a'..='z' | '0'..='9' | '.' | '_' | '-' | '@' => c,
                _ => '-',
            });
            Some(chars.collect::<String>()).filter(|name| is_username(name))
        };
        match claim {
            Some(claim) => from_claim(claim),
            None => ["preferred_username", "email", "sub"]
                .into_iter()
                .find_map(from_claim),
        }
    }
}

/// `xms_edov` is Entra ID's optional claim for an address whose domain owner is verified.
fn marks_email_unverified(claims: &Map<String, Value>) -> bool {
    let mut markers = ["email_verified", "xms_edov"].into_iter();
    markers.any(|name| flag(claims, name) == Some(false))
}

/// Reads a boolean claim, which some providers send as a string or a number.
fn flag(claims: &Map<String, Value>, name: &str) -> Option<bool> {
    match claims.get(name)? {
        Value::Null => None,
        Value::Bool(value) => Some(*value),
        Value::String(text) => Some(text.eq_ignore_ascii_case("true") || text == "1"),
        other => Some(other.as_u64() == Some(1)),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn claims(value: Value) -> OidcClaims {
        OidcClaims::new(serde_json::from_value(value).unwrap())
    }

    fn settings() -> OidcSettings {
        serde_json::from_value(json!({
            "issuer_url": "https://i", "client_id": "us", "redirect_url": "https://h/api/auth/callback",
            "groups_claim": "realm_access.roles", "roles": {"ops": "Editor", "chiefs": "Administrator"},
            "allowed_domains": ["example.org"],
        }))
        .unwrap()
    }

    #[test]
    fn accepts_only_current_token_for_this_sign_in() {
        let valid = json!({"iss": "i", "aud": ["x", "us"], "nonce": "n", "exp": 1_000, "sub": "s"});
        let check = |name: &str, value: Value| {
            let mut changed = valid.clone();
            changed[name] = value;
            claims(changed).check("i", "us", "n", 1_050).is_ok()
        };
        assert!(check("nbf", json!(1_100)));
        for (name, value) in [
            ("iss", json!("other")),
            ("aud", json!("other")),
            ("azp", json!("other")),
            ("nonce", json!("other")),
            ("exp", json!(900)),
            ("exp", json!(null)),
            ("nbf", json!(2_000)),
            ("sub", json!("")),
            ("sub", json!(null)),
        ] {
            assert!(!check(name, value), "{name}");
        }
    }

    #[test]
    fn parses_provider_specific_names_and_groups() {
        let keycloak = claims(json!({
            "preferred_username": "Ann Lee", "realm_access": {"roles": ["/ops", "else", "chiefs"]},
        }));
        let role = keycloak.group_role(&settings());
        assert_eq!(role.highest, Some(AccessRole::Administrator));
        assert_eq!(keycloak.username(None).as_deref(), Some("ann-lee"));
        let without_groups =
            claims(json!({"preferred_username": "王伟", "email": "Bob@Example.org"}));
        assert!(!without_groups.group_role(&settings()).is_complete);
        assert_eq!(
            without_groups.username(None).as_deref(),
            Some("bob@example.org")
        );
    }

    #[test]
    fn personal_google_account_is_not_in_company_domain() {
        let mut google =
            json!({"iss": GOOGLE_ISSUER, "email": "ann@example.org", "email_verified": true});
        assert!(claims(google.clone()).check_email(&settings()).is_err());
        google["hd"] = "example.org".into();
        assert!(claims(google).check_email(&settings()).is_ok());
    }
}
