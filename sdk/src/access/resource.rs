//! The files, environment variables and addresses that a document refers to.

use std::path::PathBuf;

use serde_json::Value;

use super::FileAccess;
use crate::secret::SecretReference;

/// An external resource that a document uses.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ExternalResource {
    /// A data file, a directory or a Unix socket.
    Path(PathBuf, FileAccess),
    /// A TLS certificate or key.
    TlsFile(PathBuf),
    /// The file referenced by `${file:PATH}`.
    SecretFile(PathBuf),
    /// The environment variable referenced by `${env:NAME}`.
    Variable(String),
    /// A server.
    Address {
        /// Host name or IP address, as written.
        host: String,
        /// The port, if known.
        port: Option<u16>,
    },
    /// The host's cloud instance credentials.
    InstanceCredentials,
}

/// A resource and the location in a document that refers to it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ResourceUse {
    /// JSON pointer to the value.
    pub pointer: String,
    /// The resource that the value refers to.
    pub resource: ExternalResource,
}

impl ResourceUse {
    /// Pairs a resource with its pointer.
    pub fn new(pointer: impl Into<String>, resource: ExternalResource) -> Self {
        Self {
            pointer: pointer.into(),
            resource,
        }
    }
}

/// Finds the resources that can appear anywhere in a document: secret references, schema
/// registries and identities.
///
/// `pointer` is the location of `value` in its document.
pub fn embedded_resources(value: &Value, pointer: &str) -> Vec<ResourceUse> {
    let mut resources = Vec::new();
    collect(value, pointer, &mut resources);
    resources
}

fn collect(value: &Value, pointer: &str, resources: &mut Vec<ResourceUse>) {
    match value {
        Value::String(text) => {
            let resource = SecretReference::parse(text).map(|reference| match reference {
                SecretReference::Variable(name) => ExternalResource::Variable(name.to_owned()),
                SecretReference::File(path) => ExternalResource::SecretFile(path.into()),
            });
            resources.extend(resource.map(|resource| ResourceUse::new(pointer, resource)));
        }
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                collect(item, &format!("{pointer}/{index}"), resources);
            }
        }
        Value::Object(members) => {
            for (name, member) in members {
                let escaped = name.replace('~', "~0").replace('/', "~1");
                let pointer = format!("{pointer}/{escaped}");
                match name.as_str() {
                    "decode" | "encode" => collect_registry(member, &pointer, resources),
                    "identity" => collect_identity(member, &pointer, resources),
                    _ => {}
                }
                collect(member, &pointer, resources);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

fn collect_registry(format: &Value, pointer: &str, resources: &mut Vec<ResourceUse>) {
    let files = ["ca_file", "certificate_file", "key_file"]
        .map(|key| (format!("tls/{key}"), tls_file(&format["tls"][key])));
    let uses = [("url".to_owned(), address(&format["url"]))]
        .into_iter()
        .chain(files);
    resources.extend(uses.filter_map(|(key, resource)| {
        Some(ResourceUse::new(format!("{pointer}/{key}"), resource?))
    }));
}

fn collect_identity(identity: &Value, pointer: &str, resources: &mut Vec<ResourceUse>) {
    // The value may be in any notation that is later coerced to `true`.
    let uses_instance = !matches!(
        identity["instance_credentials"],
        Value::Null | Value::Bool(false)
    );
    // A Google service account key names its token endpoint.
    let key = identity["credentials_json"].as_str().unwrap_or_default();
    let key: Value = serde_json::from_str(key).unwrap_or_default();
    let uses = [
        (
            "instance_credentials",
            uses_instance.then_some(ExternalResource::InstanceCredentials),
        ),
        ("token_url", address(&identity["token_url"])),
        ("credentials_json", address(&key["token_uri"])),
        ("ca_file", tls_file(&identity["ca_file"])),
    ];
    let uses = uses.into_iter();
    resources.extend(uses.filter_map(|(key, resource)| {
        Some(ResourceUse::new(format!("{pointer}/{key}"), resource?))
    }));
}

fn tls_file(path: &Value) -> Option<ExternalResource> {
    Some(ExternalResource::TlsFile(path.as_str()?.into()))
}

fn address(url: &Value) -> Option<ExternalResource> {
    let url = url::Url::parse(url.as_str()?).ok()?;
    Some(ExternalResource::Address {
        host: url.host_str()?.to_owned(),
        port: url.port_or_known_default(),
    })
}
