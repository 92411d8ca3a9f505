//! Environment variables that start with `HERMOD_` but are not configuration keys: typos, variables
//! that Kubernetes injects for a service named `hermod`, and those of the Go version of Hermod.

use std::{collections::BTreeMap, fmt};

use super::{
    FILE_VARIABLE,
    key::{ConfigKey, KEYS},
};

/// Prefix of all Hermod environment variables.
const PREFIX: &str = "HERMOD_";

/// Recognized variables that are not configuration keys.
const NON_KEY_VARIABLES: [&str; 5] = [
    FILE_VARIABLE,
    SERVER_VARIABLE,
    TOKEN_VARIABLE,
    CERTIFICATE_VARIABLE,
    KEY_VARIABLE,
];

/// Prefix of secrets in the Go version. Workflow documents now reference them with `${env:…}`.
const SECRET_PREFIX: &str = "HERMOD_SECRET_";

/// Keys that locate the node's state. A typo in one would make the node start empty, in the wrong
/// location.
const LOCATION_KEYS: [&str; 5] = ["data_dir", "db_type", "db_conn", "peers", "join"];

/// Variables and flags of the Go version, without the prefix, and their replacements.
const LEGACY_SETTINGS: &[(&str, &str)] = &[
    (
        "ADMISSION_CPU_THRESHOLD",
        "none (a full log applies backpressure to senders)",
    ),
    (
        "ADMISSION_MEM_THRESHOLD",
        "none (memory use does not grow with the backlog)",
    ),
    ("ALLOWED_ORIGINS", "HERMOD_CORS_ALLOW_ORIGINS"),
    ("BUFFER_COMPRESSION", "HERMOD_LOG_COMPRESSION"),
    ("BUFFER_DIR", "HERMOD_DATA_DIR"),
    ("BUFFER_RING_CAP", "the `buffer` setting of each workflow"),
    ("BUFFER_TYPE", "the `buffer` setting of each workflow"),
    ("CONFIG_DIR", "HERMOD_CONFIG (the path of a file)"),
    ("DB_LOG_SAMPLE_RATE", "HERMOD_LOG"),
    ("DISABLE_AUTOSCALER", "none (there is no autoscaler)"),
    ("DEV", "none (there is no development mode)"),
    (
        "COOKIE_SAMESITE",
        "none (the session cookie is always SameSite=Strict)",
    ),
    ("CSP", "none (the web UI sets its own policy)"),
    ("FILEBUFFER_SIZE", "HERMOD_DATA_QUOTA"),
    ("INIT_WORKER", "--mode=worker"),
    (
        "JWT_SECRET",
        "none (sessions are stored in the metadata store)",
    ),
    (
        "LAG_WARN_BYTES",
        "the metric `hermod_engine_buffered_messages`",
    ),
    ("LEASE_HYSTERESIS", "HERMOD_LEASE_TTL"),
    ("LOG_DB_CONN", "none (logs go to standard error)"),
    ("LOG_DB_TYPE", "none (logs go to standard error)"),
    ("LOG_LEVEL", "HERMOD_LOG"),
    ("LOG_SAMPLE_N", "HERMOD_LOG"),
    ("MASTER_KEY", "HERMOD_STORE_KEY"),
    ("MEMORY_LIMIT_MB", "none (every buffer is bounded)"),
    (
        "PEBBLE_CACHE_MB",
        "none (the write-ahead log needs no cache)",
    ),
    (
        "READY_DEBOUNCE",
        "none (`/readyz` reports the current state)",
    ),
    ("SCAVENGE_DISABLE", "none (memory is released immediately)"),
    ("SCAVENGE_INTERVAL", "none (memory is released immediately)"),
    ("SERVICE", "a systemd unit or a container"),
    (
        "STALL_THRESHOLD",
        "the workflow status, which reports why a workflow is stalled",
    ),
    ("STORAGE_INIT_TIMEOUT_MS", "HERMOD_SQLITE_BUSY_TIMEOUT_MS"),
    (
        "STREAM_SILENCE_INTERVAL",
        "the workflow status, which reports why a workflow is stalled",
    ),
    ("WORKER_IDENTITY", "HERMOD_WORKER_GUID"),
    ("WORKER_TOKEN", "HERMOD_WORKER_REG_TOKEN"),
];

/// A `HERMOD_` variable that matches no configuration key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnknownVariable {
    pub name: String,
    /// The key that was probably intended.
    pub suggestion: Option<&'static ConfigKey>,
}

impl UnknownVariable {
    fn new(name: &str) -> Self {
        let is_legacy = legacy_hint(without_prefix(name)).is_some();
        Self {
            name: name.to_owned(),
            suggestion: nearest(without_prefix(name)).filter(|_| !is_legacy),
        }
    }

    /// Returns whether the intended key locates the node's state, so that its default would make
    /// the node start empty in the wrong location.
    pub(super) fn resembles_location_key(&self) -> bool {
        self.suggestion
            .is_some_and(|key| LOCATION_KEYS.contains(&key.name))
    }

    /// Returns whether there is a suggestion or a replacement to offer.
    pub fn has_hint(&self) -> bool {
        self.suggestion.is_some() || legacy_hint(without_prefix(&self.name)).is_some()
    }
}

impl fmt::Display for UnknownVariable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}` is not a configuration key", self.name)?;
        if let Some(key) = self.suggestion {
            write!(f, ". Did you mean `{}`?", key.variable())?;
        } else if let Some(hint) = legacy_hint(without_prefix(&self.name)) {
            write!(f, "; {hint}")?;
        }
        Ok(())
    }
}

fn without_prefix(name: &str) -> &str {
    name.strip_prefix(PREFIX).unwrap_or(name)
}

/// The `HERMOD_` environment variables, classified.
#[derive(Debug, Default)]
pub(super) struct ClassifiedVariables {
    /// Variables that set a configuration key.
    pub(super) config: BTreeMap<String, String>,
    /// Names of the variables that Kubernetes injected.
    pub(super) service_variables: Vec<String>,
    pub(super) unknown: Vec<UnknownVariable>,
}

impl ClassifiedVariables {
    pub(super) fn classify(environment: &BTreeMap<String, String>) -> Self {
        let mut classified = Self::default();
        for (name, value) in environment {
            let is_key = || KEYS.iter().any(|key| key.variable() == *name);
            if !name.starts_with(PREFIX) {
                continue;
            }
            if is_service_variable(name, value) {
                classified.service_variables.push(name.clone());
            } else if is_key() {
                classified.config.insert(name.clone(), value.clone());
            } else if !NON_KEY_VARIABLES.contains(&name.as_str())
                && !name.starts_with(SECRET_PREFIX)
            {
                classified.unknown.push(UnknownVariable::new(name));
            }
        }
        classified
    }
}

/// Describes the replacement for a variable or flag of the Go version, which uses the same names
/// for both.
pub fn legacy_hint(name: &str) -> Option<String> {
    let normalized = name.to_uppercase().replace('-', "_");
    let (_, replacement) = LEGACY_SETTINGS
        .iter()
        .find(|(legacy_name, _)| *legacy_name == normalized)?;
    Some(format!(
        "it belongs to the Go version of Hermod; replacement: {replacement}"
    ))
}

/// Returns the key whose spelling is closest to `name`.
pub(super) fn nearest(name: &str) -> Option<&'static ConfigKey> {
    let normalized = name.to_lowercase().replace('-', "_");
    let without_underscores = |name: &str| name.replace('_', "");
    let exact = KEYS
        .iter()
        .find(|key| without_underscores(key.name) == without_underscores(&normalized));
    exact.or_else(|| {
        let nearest_name = hermod_engine::nearest(&normalized, KEYS.iter().map(|key| key.name))?;
        KEYS.iter().find(|key| key.name == nearest_name)
    })
}

/// Returns whether Kubernetes injects such a variable for a service whose name starts with
/// `hermod`.
///
/// Source: <https://kubernetes.io/docs/concepts/services-networking/service/#environment-variables>
fn is_service_variable(name: &str, value: &str) -> bool {
    const PROTOCOLS: [&str; 3] = ["TCP", "UDP", "SCTP"];
    let is_address = |value: &str| {
        let url_parts = value.split_once("://");
        url_parts.is_some_and(|(protocol, _)| PROTOCOLS.contains(&protocol.to_uppercase().as_str()))
    };
    if name.ends_with("_PORT") && is_address(value) {
        return true;
    }
    if name.ends_with("_SERVICE_HOST") || name.contains("_SERVICE_PORT") {
        return true;
    }
    // HERMOD_PORT_8080_TCP, and the same with _PROTO, _PORT and _ADDR.
    let Some((_, port)) = name.split_once("_PORT_") else {
        return false;
    };
    let mut parts = port.split('_');
    let is_number = parts.next().is_some_and(|part| part.parse::<u16>().is_ok());
    is_number && parts.next().is_some_and(|part| PROTOCOLS.contains(&part))
}

/// Returns a one-line notice that lists the ignored service variables.
pub fn ignored_notice(names: &[String]) -> String {
    format!(
        "ignoring Kubernetes service variables: `{}`",
        names.join("`, `")
    )
}

/// Environment variable that holds the server URL.
pub const SERVER_VARIABLE: &str = "HERMOD_SERVER";

/// Environment variable that holds an API token.
pub const TOKEN_VARIABLE: &str = "HERMOD_TOKEN";

/// Environment variable with the path of a PEM client certificate for mutual TLS. The next one
/// names its key.
pub(crate) const CERTIFICATE_VARIABLE: &str = "HERMOD_CLIENT_CERT";

pub(crate) const KEY_VARIABLE: &str = "HERMOD_CLIENT_KEY";

#[cfg(test)]
mod tests {
    use super::*;

    fn classify(names: &[(&str, &str)]) -> ClassifiedVariables {
        let environment = names
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        ClassifiedVariables::classify(&environment.collect())
    }

    #[test]
    fn ignores_kubernetes_service_variables() {
        let injected = [
            ("HERMOD_PORT", "tcp://10.0.0.1:8080"),
            ("HERMOD_PORT_8080_TCP", "tcp://10.0.0.1:8080"),
            ("HERMOD_PORT_8080_TCP_ADDR", "10.0.0.1"),
            ("HERMOD_PORT_8080_TCP_PORT", "8080"),
            ("HERMOD_PORT_8080_TCP_PROTO", "tcp"),
            ("HERMOD_SERVICE_HOST", "10.0.0.1"),
            ("HERMOD_SERVICE_PORT", "8080"),
            ("HERMOD_SERVICE_PORT_HTTP", "8080"),
            ("HERMOD_WORKER_PORT", "udp://10.0.0.1:1"),
            ("HERMOD_WORKER_SERVICE_HOST", "10.0.0.1"),
        ];
        let classified = classify(&injected);
        assert_eq!(
            classified.service_variables.len(),
            injected.len(),
            "{classified:?}"
        );
        assert!(classified.config.is_empty() && classified.unknown.is_empty());
        assert_eq!(
            classify(&[("HERMOD_PORT", "9000")]).config["HERMOD_PORT"],
            "9000"
        );
    }

    #[test]
    fn suggests_key_for_misspelled_variable() {
        let unknown = classify(&[("HERMOD_DATADIR", "x"), ("HERMOD_PROT", "1")]).unknown;
        assert_eq!(
            unknown[0].to_string(),
            "`HERMOD_DATADIR` is not a configuration key. Did you mean `HERMOD_DATA_DIR`?"
        );
        assert!(unknown[0].resembles_location_key() && !unknown[1].resembles_location_key());
        let unknown = classify(&[
            ("HERMOD_DASHBOARD_THEME", "dark"),
            ("HERMOD_SECRET_DB", "x"),
            ("HERMOD_SERVER", "x"),
        ]);
        assert_eq!(unknown.unknown.len(), 1, "{unknown:?}");
        assert!(!unknown.unknown[0].has_hint());
    }

    #[test]
    fn names_replacement_for_legacy_variable() {
        let unknown = classify(&[("HERMOD_MASTER_KEY", "x")]).unknown;
        assert!(
            unknown[0].to_string().contains("HERMOD_STORE_KEY"),
            "{unknown:?}"
        );
        assert!(legacy_hint("worker-identity").is_some());
        for (name, _) in LEGACY_SETTINGS {
            assert!(
                KEYS.iter()
                    .all(|key| key.variable() != format!("{PREFIX}{name}")),
                "{name}"
            );
        }
    }
}
