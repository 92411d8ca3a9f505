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

/// Finds the resources that can appear anywhere in a document: secret references and schema
/// registries.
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
                if matches!(name.as_str(), "decode" | "encode")
                    && let Some(address) = registry_address(member)
                {
                    resources.push(ResourceUse::new(format!("{pointer}/url"), address));
                }
                collect(member, &pointer, resources);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

fn registry_address(format: &Value) -> Option<ExternalResource> {
    let url = url::Url::parse(format.get("url")?.as_str()?).ok()?;
    Some(ExternalResource::Address {
        host: url.host_str()?.to_owned(),
        port: url.port_or_known_default(),
    })
}
