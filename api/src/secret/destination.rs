//! Where a connector sends its credentials: the address, the proxy and the TLS verification (I10).

use serde_json::{Map, Value};

/// The configuration keys that decide it. They mean the same in every connector.
const KEYS: [&str; 23] = [
    "url",
    "uri",
    "connection_string",
    "addr",
    "brokers",
    "host",
    "port",
    "driver",
    "endpoint",
    "account",
    "region",
    "bucket",
    "path_style",
    "proxy/url",
    "tls",
    "tls_ca_file",
    "sslmode",
    "sslrootcert",
    "auth/mechanism",
    "instance_credentials",
    "local_path",
    "pattern",
    "filename",
];

/// The destination of one configuration, in a form that can be compared.
#[derive(Debug, PartialEq)]
pub(crate) struct Destination(Map<String, Value>);

impl Destination {
    /// Extracts it from a configuration whose secrets are decrypted.
    pub(crate) fn of(config: &Value, schema: Option<&Value>) -> Self {
        let mut config = config.clone();
        let schema = schema.unwrap_or(&Value::Null);
        hermod_sdk::coerce(&mut config, schema);
        let mut keys = Map::new();
        for key in KEYS {
            // Forms send defaults and nulls that a stored document leaves out.
            let default = &schema["properties"][key]["default"];
            let mut value = config
                .pointer(&format!("/{key}"))
                .unwrap_or(default)
                .clone();
            if let Value::Object(members) = &mut value {
                members.retain(|_, member| !member.is_null());
            }
            keys.insert(key.to_owned(), value);
        }
        if config["path_style"] != false {
            // Only a virtual-hosted bucket is part of the host name.
            keys.remove("bucket");
        }
        // Load balancers route by this header.
        let mut headers = config["headers"].as_object().into_iter().flatten();
        let host = headers.find(|(name, _)| name.eq_ignore_ascii_case("host"));
        let host = host.map_or(Value::Null, |(_, value)| value.clone());
        keys.insert("headers/Host".to_owned(), host);
        Self(keys)
    }

    /// Returns the first key that differs from an earlier destination and matters to the secret at `pointer`.
    pub(crate) fn changed_key(&self, earlier: &Self, pointer: &str) -> Option<String> {
        let is_for_proxy = pointer.starts_with("/proxy/");
        let mut keys = self.0.keys().chain(earlier.0.keys());
        let changed = keys.find(|key| {
            (!is_for_proxy || *key == "proxy/url") && self.0.get(*key) != earlier.0.get(*key)
        });
        changed.map(|key| key.replace('/', "."))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_real_change_of_the_destination_counts() {
        let schema = json!({"properties": {"port": {"type": "integer", "default": 5432}}});
        let of = |config: Value| Destination::of(&config, Some(&schema));
        let saved = of(json!({"host": "a", "tls": {"ca_file": "ca"}, "table": "x"}));
        let same = json!({"host": "a", "port": "5432", "tls": {"ca_file": "ca", "key_file": null}});
        assert_eq!(of(same).changed_key(&saved, "/password"), None);
        let plain = of(json!({"host": "a"}));
        assert_eq!(plain.changed_key(&saved, "/password").unwrap(), "tls");
        assert_eq!(plain.changed_key(&saved, "/proxy/password"), None);
    }
}
