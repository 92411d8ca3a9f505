//! The files, variables and addresses that a document names.

use std::path::PathBuf;

use serde_json::Value;

use super::FileAccess;
use crate::secret::Reference;

/// Something outside of Hermod that a document uses.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Resource {
    /// A data file, a directory or a Unix socket.
    Path(PathBuf, FileAccess),
    /// A TLS certificate or key.
    TlsFile(PathBuf),
    /// The file behind `${file:PATH}`.
    SecretFile(PathBuf),
    /// The environment variable behind `${env:NAME}`.
    Variable(String),
    /// A server.
    Address {
        /// Host name or IP address, as it is written.
        host: String,
        /// The port, if it is known.
        port: Option<u16>,
    },
    /// The cloud identity of the machine.
    InstanceCredentials,
}

/// A resource, and where a document names it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ResourceUse {
    /// JSON pointer to the value.
    pub pointer: String,
    /// What the value names.
    pub resource: Resource,
}

impl ResourceUse {
    /// Pairs a resource with its pointer.
    pub fn new(pointer: impl Into<String>, resource: Resource) -> Self {
        Self {
            pointer: pointer.into(),
            resource,
        }
    }
}

/// Finds the resources that any part of a document can name: secret references and schema registries.
///
/// `pointer` is the location of `value` in its document.
pub fn embedded_resources(value: &Value, pointer: &str) -> Vec<ResourceUse> {
    let mut found = Vec::new();
    collect(value, pointer, &mut found);
    found
}

fn collect(value: &Value, pointer: &str, found: &mut Vec<ResourceUse>) {
    match value {
        Value::String(text) => {
            let resource = Reference::parse(text).map(|reference| match reference {
                Reference::Variable(name) => Resource::Variable(name.to_owned()),
                Reference::File(path) => Resource::SecretFile(path.into()),
            });
            found.extend(resource.map(|resource| ResourceUse::new(pointer, resource)));
        }
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                collect(item, &format!("{pointer}/{index}"), found);
            }
        }
        Value::Object(members) => {
            for (name, member) in members {
                let escaped = name.replace('~', "~0").replace('/', "~1");
                let pointer = format!("{pointer}/{escaped}");
                if matches!(name.as_str(), "decode" | "encode")
                    && let Some(address) = registry_address(member)
                {
                    found.push(ResourceUse::new(format!("{pointer}/url"), address));
                }
                collect(member, &pointer, found);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

fn registry_address(format: &Value) -> Option<Resource> {
    let url = url::Url::parse(format.get("url")?.as_str()?).ok()?;
    Some(Resource::Address {
        host: url.host_str()?.to_owned(),
        port: url.port_or_known_default(),
    })
}
