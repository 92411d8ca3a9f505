//! The `identity` configuration key.

use std::{collections::BTreeMap, path::PathBuf};

use hermod_sdk::{ConfigProblems, Secret};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use url::Url;

use super::IdentityTarget;

/// A source of short-lived credentials, which Hermod renews before they expire.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "type", rename_all = "lowercase")]
#[non_exhaustive]
pub enum IdentitySettings {
    /// The OAuth 2.0 client credentials grant.
    OAuth2(OAuth2Identity),
    /// AWS IAM.
    Aws(AwsIdentity),
    /// A Google Cloud service account.
    Google(GoogleIdentity),
    /// Microsoft Entra ID.
    Azure(AzureIdentity),
}

/// How an OAuth 2.0 client authenticates at the token endpoint.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum OAuth2ClientAuth {
    /// Basic authentication, or the request body if the issuer rejects that.
    #[default]
    Auto,
    /// Basic authentication (`client_secret_basic`).
    Basic,
    /// The request body (`client_secret_post`).
    Post,
}

/// An OAuth 2.0 client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct OAuth2Identity {
    /// The URL of the token endpoint.
    #[schemars(example = &"https://login.example.com/oauth2/token")]
    #[schemars(extend("x-role" = ["destination"]))]
    pub token_url: String,
    /// The client ID.
    #[schemars(extend("x-role" = ["destination"]))]
    pub client_id: String,
    /// The client secret.
    pub client_secret: Secret,
    /// The scopes to request, separated by spaces.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-role" = ["destination"]))]
    pub scope: Option<String>,
    /// The audience to request, for issuers that require one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-role" = ["destination"]))]
    pub audience: Option<String>,
    /// How the client secret is sent: `basic`, `post`, or `auto` to try them in that order.
    #[serde(default)]
    pub client_auth: OAuth2ClientAuth,
    /// SASL extensions for Kafka. Confluent Cloud requires `logicalCluster` and `identityPoolId`,
    /// also for its schema registry.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub extensions: BTreeMap<String, String>,
    /// Path to a PEM file with the CA certificates used to verify the token endpoint, instead of
    /// the system trust store.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-role" = ["destination"]))]
    pub ca_file: Option<PathBuf>,
}

/// An AWS IAM user or role.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct AwsIdentity {
    /// Whether to use the node's own credentials, found as the AWS SDKs find them: environment
    /// variables, web identity (IRSA), container or pod identity, profiles, or the instance role.
    #[serde(default)]
    pub instance_credentials: bool,
    /// The profile to use with `instance_credentials`. Defaults to `AWS_PROFILE`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-role" = ["destination"]))]
    pub profile: Option<String>,
    /// The access key ID, instead of `instance_credentials`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub access_key: Option<String>,
    /// The secret access key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_key: Option<Secret>,
    /// The session token, for temporary credentials.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub session_token: Option<Secret>,
    /// A role to assume with those credentials.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-role" = ["destination"]))]
    pub role_arn: Option<String>,
    /// The external ID that the role's trust policy requires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub external_id: Option<String>,
    /// The region of the service. Defaults to the one in its host name, or to `AWS_REGION`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-role" = ["destination"]))]
    pub region: Option<String>,
    /// The service name for signing HTTP requests, such as `execute-api`. Defaults to the one in
    /// the host name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-role" = ["destination"]))]
    pub service: Option<String>,
    /// Whether `instance_credentials` ignores environment variables with keys, and profiles.
    #[serde(skip)]
    pub(super) is_role_only: bool,
}

impl AwsIdentity {
    /// Returns the role assigned to the instance, container or pod.
    #[doc(hidden)]
    pub fn machine_role() -> Self {
        Self {
            instance_credentials: true,
            is_role_only: true,
            ..Self::default()
        }
    }
}

/// A Google Cloud service account.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct GoogleIdentity {
    /// Whether to use the node's application default credentials: the file in
    /// `GOOGLE_APPLICATION_CREDENTIALS`, the `gcloud` login, or the metadata service.
    #[serde(default)]
    pub instance_credentials: bool,
    /// A service account key, as the JSON document issued by Google, instead of
    /// `instance_credentials`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credentials_json: Option<Secret>,
    /// The scopes to request, separated by spaces. Defaults to what the service needs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-role" = ["destination"]))]
    pub scope: Option<String>,
}

/// A service principal or managed identity in Microsoft Entra ID.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct AzureIdentity {
    /// Whether to use the node's own identity: AKS workload identity, a service principal in its
    /// environment variables, or its managed identity.
    #[serde(default)]
    pub instance_credentials: bool,
    /// The tenant ID. With `instance_credentials`, defaults to `AZURE_TENANT_ID`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-role" = ["destination"]))]
    pub tenant_id: Option<String>,
    /// The client ID of the application or user-assigned identity. With `instance_credentials`,
    /// defaults to `AZURE_CLIENT_ID`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-role" = ["destination"]))]
    pub client_id: Option<String>,
    /// The client secret of a service principal, instead of `instance_credentials`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_secret: Option<Secret>,
    /// The scope to request, such as `api://APP/.default`. Required for HTTP services; otherwise
    /// defaults to what the service needs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-role" = ["destination"]))]
    pub scope: Option<String>,
}

impl IdentitySettings {
    /// Validates the settings. `alternatives` names the connector's other credentials, each with
    /// whether it is set.
    #[doc(hidden)]
    pub fn check(
        &self,
        target: IdentityTarget,
        alternatives: &[(&str, bool)],
        problems: &mut ConfigProblems,
    ) {
        for (name, _) in alternatives.iter().filter(|(_, is_set)| *is_set) {
            let message = format!("conflicts with `{name}`. Set only one of them");
            problems.add("/identity", message);
        }
        match self {
            Self::OAuth2(oauth) => check_token_url(&oauth.token_url, problems),
            Self::Aws(aws) => aws.check(problems),
            Self::Google(google) => {
                let key = ("credentials_json", google.credentials_json.is_some());
                check_origin(google.instance_credentials, &[key], &[], problems);
                if target == IdentityTarget::Kafka {
                    problems.add("/identity/type", "must be `oauth2`, `aws` or `azure`");
                }
            }
            Self::Azure(azure) => {
                let secret = ("client_secret", azure.client_secret.is_some());
                let ids = [
                    ("tenant_id", azure.tenant_id.is_some()),
                    ("client_id", azure.client_id.is_some()),
                ];
                check_origin(azure.instance_credentials, &[secret], &ids, problems);
                let is_web = matches!(target, IdentityTarget::Web | IdentityTarget::Search);
                if is_web && azure.scope.is_none() {
                    problems.add(
                        "/identity/scope",
                        "is required, for example `api://APP/.default`",
                    );
                }
                check_host_label("tenant_id", azure.tenant_id.as_deref(), ".", problems);
            }
        }
    }

    /// Returns the secrets, each with its key.
    #[doc(hidden)]
    pub fn secrets(&self) -> Vec<(&'static str, &Secret)> {
        let secrets = match self {
            Self::OAuth2(oauth) => vec![("client_secret", Some(&oauth.client_secret))],
            Self::Aws(aws) => vec![
                ("secret_key", aws.secret_key.as_ref()),
                ("session_token", aws.session_token.as_ref()),
            ],
            Self::Google(google) => vec![("credentials_json", google.credentials_json.as_ref())],
            Self::Azure(azure) => vec![("client_secret", azure.client_secret.as_ref())],
        };
        let present = secrets.into_iter();
        present
            .filter_map(|(key, secret)| Some((key, secret?)))
            .collect()
    }
}

impl AwsIdentity {
    fn check(&self, problems: &mut ConfigProblems) {
        let keys = [
            ("access_key", self.access_key.is_some()),
            ("secret_key", self.secret_key.is_some()),
        ];
        check_origin(self.instance_credentials, &keys, &[], problems);
        if self.profile.is_some() && !self.instance_credentials {
            problems.add("/identity/profile", "requires `instance_credentials: true`");
        }
        if self.external_id.is_some() && self.role_arn.is_none() {
            problems.add("/identity/external_id", "requires `role_arn`");
        }
        check_host_label("region", self.region.as_deref(), "", problems);
    }
}

/// Requires either `instance_credentials` or all of `own` and `required_with_own`.
fn check_origin(
    uses_instance: bool,
    own: &[(&str, bool)],
    required_with_own: &[(&str, bool)],
    problems: &mut ConfigProblems,
) {
    if uses_instance {
        for (name, _) in own.iter().filter(|(_, is_set)| *is_set) {
            let message = "conflicts with `instance_credentials`. Set only one of them";
            problems.add(format!("/identity/{name}"), message);
        }
        return;
    }
    for (name, _) in own
        .iter()
        .chain(required_with_own)
        .filter(|(_, is_set)| !is_set)
    {
        let message = "is required unless `instance_credentials` is `true`";
        problems.add(format!("/identity/{name}"), message);
    }
}

/// I10: the value becomes part of the issuer's URL, so it must not be able to redirect the request.
fn check_host_label(name: &str, value: Option<&str>, extra: &str, problems: &mut ConfigProblems) {
    let is_valid = |c: char| c.is_ascii_alphanumeric() || c == '-' || extra.contains(c);
    if value.is_some_and(|value| value.is_empty() || !value.chars().all(is_valid)) {
        problems.add(format!("/identity/{name}"), "contains invalid characters");
    }
}

fn check_token_url(text: &str, problems: &mut ConfigProblems) {
    let message = match Url::parse(text) {
        Ok(url) if !url.username().is_empty() || url.password().is_some() => {
            "must not contain credentials. Use `client_id` and `client_secret`"
        }
        Ok(url) if matches!(url.scheme(), "http" | "https") => return,
        _ => "is not an HTTP or HTTPS URL",
    };
    problems.add("/identity/token_url", message);
}
