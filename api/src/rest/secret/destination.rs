//! Where a connector sends its credentials: the address, the proxy and the TLS verification (I10).

use hermod_sdk::{OptionRole, OptionRoles, internal::OptionSchema};
use serde_json::{Map, Value};

/// The destination of a configuration, normalized for comparison.
#[derive(Debug, PartialEq)]
pub(crate) struct SecretDestination(Map<String, Value>);

impl SecretDestination {
    /// Extracts the destination from a configuration whose secrets are decrypted.
    pub(crate) fn from_config(config: &Value, schema: Option<&Value>) -> Self {
        let mut config = config.clone();
        let schema = schema.unwrap_or(&Value::Null);
        hermod_sdk::coerce(&mut config, schema);
        let mut keys = Map::new();
        for pointer in OptionRoles::of(schema).pointers(OptionRole::Destination) {
            let key = pointer.trim_start_matches('/');
            // Forms send defaults and nulls that a stored document omits.
            let default = OptionSchema::from(schema).property(key).default_value();
            let mut value = config.pointer(pointer).unwrap_or(default).clone();
            if let Value::Object(fields) = &mut value {
                fields.retain(|_, field| !field.is_null());
            }
            keys.insert(key.to_owned(), value);
        }
        if config["path_style"] != false {
            // Only a virtual-hosted bucket is part of the host name.
            keys.remove("bucket");
        }
        for (name, value) in config["headers"].as_object().into_iter().flatten() {
            if is_routing_header(name) && !value.is_null() {
                keys.insert(format!("headers/{name}"), value.clone());
            }
        }
        Self(keys)
    }

    /// Returns the first key that differs from an earlier destination and affects the secret at
    /// `pointer`.
    pub(crate) fn changed_key(&self, earlier: &Self, pointer: &str) -> Option<String> {
        let is_for_proxy = pointer.starts_with("/proxy/");
        let mut keys = self.0.keys().chain(earlier.0.keys());
        let changed = keys.find(|key| {
            (!is_for_proxy || *key == "proxy/url") && self.0.get(*key) != earlier.0.get(*key)
        });
        changed.map(|key| key.replace('/', "."))
    }
}

/// Returns whether a proxy or a framework may choose the host or the path by this header.
fn is_routing_header(name: &str) -> bool {
    let name = name.to_ascii_lowercase().replace('_', "-");
    name.split('-')
        .any(|word| matches!(word, "host" | "forwarded"))
        || matches!(
            &*name,
            "x-original-url" | "x-original-uri" | "x-rewrite-url"
        )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn i10_routing_headers_are_part_of_the_destination() {
        let saved = SecretDestination::from_config(&json!({"headers": {"Host": "a"}}), None);
        for (name, is_routing) in [
            ("host", true),
            ("X-Forwarded-Host", true),
            ("Forwarded", true),
            ("x_original_url", true),
            ("X-Ghost", false),
        ] {
            let config = json!({"headers": {"Host": "a", name: "b"}});
            let changed =
                SecretDestination::from_config(&config, None).changed_key(&saved, "/auth");
            assert_eq!(changed.is_some(), is_routing, "{name}");
        }
    }

    #[test]
    fn only_real_destination_changes_count() {
        let schema = json!({"properties": {"port": {"type": "integer", "default": 5432}}});
        let destination = |config: Value| SecretDestination::from_config(&config, Some(&schema));
        let saved = destination(json!({"host": "a", "tls": {"ca_file": "ca"}, "table": "x"}));
        let equivalent =
            json!({"host": "a", "port": "5432", "tls": {"ca_file": "ca", "key_file": null}});
        assert_eq!(
            destination(equivalent).changed_key(&saved, "/password"),
            None
        );
        let without_tls = destination(json!({"host": "a"}));
        assert_eq!(without_tls.changed_key(&saved, "/password").unwrap(), "tls");
        assert_eq!(without_tls.changed_key(&saved, "/proxy/password"), None);
    }
}
