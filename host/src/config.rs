//! Node configuration. Precedence: flag > environment > `hermod.toml` > `db_config.yaml` > default.
//!
//! `key::KEYS` is the single source of truth for configuration keys. Flags, environment variable
//! names, file keys, defaults, help text and `hermod config` are all derived from it.

mod constraints;
pub mod database;
mod file;
pub mod key;
mod parse;
mod store_kind;
pub mod variable;

use std::{
    collections::BTreeMap,
    fmt,
    net::{IpAddr, SocketAddr},
    path::{Path, PathBuf},
    time::Duration,
};

use hermod_api::TrustedProxies;
use hermod_sdk::Secret;
use serde::Serialize;

use crate::error::ErrorDetail;
use key::{ConfigKey, KEYS};
pub use store_kind::{StoreKind, StoreType};
use variable::{ClassifiedVariables, UnknownVariable};

/// Configuration file that is read by default, if it exists.
pub(crate) const DEFAULT_FILE: &str = "hermod.toml";

/// Environment variable that overrides the path of the configuration file.
pub(crate) const FILE_VARIABLE: &str = "HERMOD_CONFIG";

/// The origin of a configuration value, in ascending order of precedence.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case", tag = "from", content = "at")]
pub enum SettingOrigin {
    /// The built-in default.
    Default,
    /// A line of the configuration file.
    File(String),
    /// An environment variable.
    Environment(String),
    /// A command-line flag.
    Flag(String),
}

impl fmt::Display for SettingOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Default => f.write_str("default"),
            Self::File(location) => write!(f, "file {location}"),
            Self::Environment(name) => write!(f, "environment {name}"),
            Self::Flag(flag) => write!(f, "flag {flag}"),
        }
    }
}

/// The raw value of a configuration key, with its origin.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigSetting {
    pub key: &'static ConfigKey,
    pub text: String,
    pub origin: SettingOrigin,
}

impl ConfigSetting {
    /// Returns the value for display, with secrets redacted (I10).
    pub fn redacted(&self) -> String {
        if self.key.secret && !self.text.is_empty() {
            "[redacted]".to_owned()
        } else if self.key.name == "db_conn" {
            database::masked(&self.text)
        } else {
            self.text.clone()
        }
    }
}

/// The inputs that configuration is loaded from.
pub struct ConfigSources<'a> {
    /// Command-line flags, by key name.
    pub flags: &'a BTreeMap<&'static str, String>,
    /// The file passed with `--config`.
    pub file: Option<&'a Path>,
    /// The environment variables of the process.
    pub environment: &'a BTreeMap<String, String>,
}

/// All errors found in the configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConfigErrors {
    /// The errors, each with a JSON pointer to its key.
    pub details: Vec<ErrorDetail>,
    /// The log format, if it could be parsed, so that the node can report these errors in it.
    pub log_format: LogFormat,
}

impl ConfigErrors {
    /// Adds an error that is not tied to a key.
    fn push(&mut self, message: String) {
        self.details.push(ErrorDetail::at("", message));
    }

    /// Adds an error for the key `name`.
    fn push_at(&mut self, name: &str, message: String) {
        let name = name.replace('~', "~0").replace('/', "~1");
        self.details
            .push(ErrorDetail::at(format!("/{name}"), message));
    }
}

/// The raw settings, in key order.
#[derive(Debug)]
pub struct RawSettings {
    pub all: Vec<ConfigSetting>,
    /// `HERMOD_` variables that match no key. Workflow documents may still reference them.
    pub unknown_variables: Vec<UnknownVariable>,
    /// Names of the ignored variables that Kubernetes injects for services.
    pub service_variables: Vec<String>,
}

impl RawSettings {
    /// Loads the settings from all sources.
    ///
    /// # Errors
    /// Returns all unknown keys and unreadable files at once. Values are validated later, by
    /// [`NodeConfig::new`].
    pub fn load(sources: &ConfigSources<'_>) -> Result<Self, ConfigErrors> {
        let mut errors = ConfigErrors::default();
        let variable = sources.environment.get(FILE_VARIABLE).map(PathBuf::from);
        let explicit_path = sources.file.map(Path::to_owned).or(variable);
        let mut from_file = file::read(explicit_path.as_deref(), &mut errors);
        let variables = ClassifiedVariables::classify(sources.environment);
        let sources = &ConfigSources {
            environment: &variables.config,
            ..*sources
        };
        let explicit_value = |name: &str, from_file: &_| {
            let key = KEYS.iter().find(|key| key.name == name)?;
            let setting = resolve_setting(key, sources, from_file);
            (setting.origin != SettingOrigin::Default || name == "data_dir").then_some(setting.text)
        };
        if let Some(data_dir) = explicit_value("data_dir", &from_file) {
            let kind = explicit_value("db_type", &from_file);
            database::merge_into(
                Path::new(data_dir.trim()),
                kind,
                &mut from_file,
                &mut errors,
            );
        }
        let settings = KEYS
            .iter()
            .map(|key| resolve_setting(key, sources, &from_file))
            .collect();
        let settings = Self {
            all: settings,
            unknown_variables: variables.unknown.clone(),
            service_variables: variables.service_variables.clone(),
        };
        if errors.details.is_empty() {
            return Ok(settings);
        }
        // Invalid values are only reported once the file itself is valid.
        let format = parse::log_format(settings.setting("log_format").text.trim());
        errors.log_format = format.unwrap_or_default();
        Err(errors)
    }

    /// Returns misspelled variables that would make the node start empty, in an unintended
    /// location.
    fn misspelled_location_variables(&self) -> impl Iterator<Item = &UnknownVariable> {
        let is_default = |key: &ConfigKey| self.setting(key.name).origin == SettingOrigin::Default;
        let unknown_variables = self
            .unknown_variables
            .iter()
            .filter(|variable| variable.resembles_location_key());
        unknown_variables.filter(move |variable| variable.suggestion.is_some_and(is_default))
    }

    fn setting(&self, name: &str) -> &ConfigSetting {
        self.all
            .iter()
            .find(|setting| setting.key.name == name)
            .expect("only names listed in KEYS are looked up; a test covers all of them")
    }
}

fn resolve_setting(
    key: &'static ConfigKey,
    sources: &ConfigSources<'_>,
    from_file: &BTreeMap<&'static str, (String, String)>,
) -> ConfigSetting {
    let (text, origin) = if let Some(text) = sources.flags.get(key.name) {
        (
            text.clone(),
            SettingOrigin::Flag(format!("--{}", key.flag())),
        )
    } else if let Some(text) = sources.environment.get(&key.variable()) {
        (text.clone(), SettingOrigin::Environment(key.variable()))
    } else if let Some((text, location)) = from_file.get(key.name) {
        (text.clone(), SettingOrigin::File(location.clone()))
    } else {
        (key.default.to_owned(), SettingOrigin::Default)
    };
    ConfigSetting { key, text, origin }
}

/// The log output format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LogFormat {
    /// Text if standard error is a terminal, otherwise JSON.
    #[default]
    Auto,
    /// Human-readable text.
    Text,
    /// One JSON object per line.
    Json,
}

/// The port setting for gRPC push ingress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GrpcPort {
    /// Disabled.
    Off,
    /// Port 50051, unless it is already in use: most nodes have no gRPC source.
    Default,
    /// This exact port. The node fails to start if it cannot bind it.
    Fixed(u16),
}

/// When the log is synced, and whether acknowledgments wait for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SyncMode {
    /// Acknowledgments wait for the group commit (I1).
    Always,
    /// The log is synced at this interval; acknowledgments do not wait.
    Interval(Duration),
    /// Syncing is left to the operating system; acknowledgments do not wait.
    Os,
}

/// Compression of messages in the write-ahead log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogCompression {
    Off,
    Lz4,
}

/// An amount of memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemorySize {
    Bytes(u64),
    /// Of the lowest limit that the kernel applies to the process.
    Percent(u64),
}

/// OpenTelemetry export settings for traces and metrics.
#[derive(Clone, Debug)]
pub struct OtlpConfig {
    pub endpoint: Option<String>,
    pub headers: Option<Secret>,
    pub service_name: Option<String>,
    /// Fraction of messages to trace when the sender made no sampling decision.
    pub trace_share: f64,
}

/// The validated node configuration.
#[expect(
    clippy::struct_excessive_bools,
    reason = "each mirrors an independent boolean key"
)]
#[derive(Clone, Debug)]
pub struct NodeConfig {
    pub mode: String,
    pub workflows: Option<PathBuf>,
    pub node_name: String,
    pub cluster_listen: Option<String>,
    pub cluster_address: Option<String>,
    pub cluster_secret_file: Option<PathBuf>,
    pub peers: Vec<(String, String)>,
    pub join: Option<String>,
    pub db_type: StoreType,
    pub db_conn: String,
    /// The `db_type` and `db_conn` settings that override `db_config.yaml`, if any.
    pub db_overrides: Vec<ConfigSetting>,
    pub sqlite_busy_timeout: Duration,
    pub store_key: Option<Secret>,
    pub platform_url: Vec<String>,
    pub worker_guid: Option<String>,
    pub worker_id: Option<u64>,
    pub total_workers: Option<u64>,
    pub worker_host: Option<String>,
    pub worker_description: Option<String>,
    pub worker_port: u16,
    pub lease_ttl: Duration,
    pub ready_leases_required: bool,
    pub cors_allow_origins: Vec<String>,
    pub hsts_enable: bool,
    pub hsts_include_subdomains: bool,
    pub worker_reg_token: Option<Secret>,
    pub is_production: bool,
    pub listen: IpAddr,
    pub port: u16,
    pub listen_socket: Option<PathBuf>,
    pub ingress_listen: Option<SocketAddr>,
    pub metrics_listen: Option<SocketAddr>,
    pub tls_cert: Option<PathBuf>,
    pub tls_key: Option<PathBuf>,
    pub tls_client_ca: Option<PathBuf>,
    pub trusted_proxies: TrustedProxies,
    pub grpc_port: GrpcPort,
    pub connections_max: usize,
    pub idle_timeout: Duration,
    pub data_dir: PathBuf,
    pub data_quota: Option<u64>,
    pub sync: SyncMode,
    pub log_compression: LogCompression,
    pub erase_after: Duration,
    pub memory_budget: MemorySize,
    pub shutdown_delay: Duration,
    pub drain_timeout: Duration,
    pub drop_removed_sinks: Vec<String>,
    pub idempotency_namespace: String,
    pub idempotency_ttl: Duration,
    pub idempotency_required: bool,
    pub otlp: OtlpConfig,
    pub log: String,
    pub log_format: LogFormat,
}

impl NodeConfig {
    /// Parses and validates all settings.
    ///
    /// # Errors
    /// Returns every invalid value, with its origin.
    #[expect(clippy::too_many_lines, reason = "one line for each key")]
    pub fn new(settings: &RawSettings) -> Result<Self, ConfigErrors> {
        let mut errors = ConfigErrors::default();
        let mut parser = SettingsParser {
            settings,
            errors: &mut errors,
        };
        let config = Self {
            mode: parser.value("mode", parse::text),
            workflows: parser.value("workflows", parse::directory),
            node_name: parser.value("node_name", parse::node_name),
            cluster_listen: parser.value("cluster_listen", parse::optional_endpoint),
            cluster_address: parser.value("cluster_address", parse::optional_endpoint),
            cluster_secret_file: parser.value("cluster_secret_file", parse::optional_path),
            peers: parser.value("peers", parse::peers),
            join: parser.value("join", parse::optional_endpoint),
            db_type: StoreType::new(parser.value("db_type", parse::text)),
            db_conn: parser.value("db_conn", parse::text),
            db_overrides: database::overrides(settings),
            sqlite_busy_timeout: parser.value("sqlite_busy_timeout_ms", parse::milliseconds),
            store_key: parser.value("store_key", parse::optional_secret),
            platform_url: parser.value("platform_url", parse::list),
            worker_guid: parser.value("worker_guid", parse::optional_text),
            worker_id: parser.value("worker_id", parse::optional_number),
            total_workers: parser.value("total_workers", parse::optional_number),
            worker_host: parser.value("worker_host", parse::optional_text),
            worker_description: parser.value("worker_description", parse::optional_text),
            worker_port: parser.value("worker_port", parse::number),
            lease_ttl: parser.value("lease_ttl", parse::lease_ttl),
            ready_leases_required: parser.value("ready_leases_required", parse::boolean),
            cors_allow_origins: parser.value("cors_allow_origins", parse::list),
            hsts_enable: parser.value("hsts_enable", parse::boolean),
            hsts_include_subdomains: parser.value("hsts_include_subdomains", parse::boolean),
            worker_reg_token: parser.value("worker_reg_token", parse::optional_secret),
            is_production: parser.value("env", parse::production),
            listen: parser.value("listen", parse::address),
            port: parser.value("port", parse::number),
            listen_socket: parser.value("listen_socket", parse::optional_path),
            ingress_listen: parser.value("ingress_listen", parse::optional_address),
            metrics_listen: parser.value("metrics_listen", parse::optional_address),
            tls_cert: parser.value("tls_cert", parse::optional_path),
            tls_key: parser.value("tls_key", parse::optional_path),
            tls_client_ca: parser.value("tls_client_ca", parse::optional_path),
            trusted_proxies: parser.value("trusted_proxies", parse::proxies),
            grpc_port: parser.value("grpc_port", parse::grpc_port),
            connections_max: parser.value("connections_max", parse::count),
            idle_timeout: parser.value("idle_timeout", parse::duration),
            data_dir: parser.value("data_dir", parse::path),
            data_quota: parser.value("data_quota", parse::quota),
            sync: parser.value("sync", parse::sync),
            log_compression: parser.value("log_compression", parse::compression),
            erase_after: parser.value("erase_after", parse::erase_after),
            memory_budget: parser.value("memory_budget", parse::memory_size),
            shutdown_delay: parser.value("shutdown_delay", parse::duration),
            drain_timeout: parser.value("drain_timeout", parse::duration),
            drop_removed_sinks: parser.value("drop_removed_sinks", parse::list),
            idempotency_namespace: parser.value("idempotency_namespace", parse::text),
            idempotency_ttl: parser.value("idempotency_ttl", parse::idempotency_ttl),
            idempotency_required: parser.value("idempotency_required", parse::boolean),
            otlp: parser.otlp(),
            log: parser.value("log", parse::filter),
            log_format: parser.value("log_format", parse::log_format),
        };
        for variable in settings.misspelled_location_variables() {
            let message = format!(
                "{variable} Set that variable; you can keep this one if another program needs it"
            );
            errors.push(message);
        }
        constraints::check(&config, &mut errors);
        if errors.details.is_empty() {
            return Ok(config.with_worker_data_dir(settings));
        }
        errors.log_format = config.log_format;
        Err(errors)
    }
}

impl NodeConfig {
    /// The default worker port.
    pub const DEFAULT_WORKER_PORT: u16 = 8081;

    /// Gives a remote worker its own default data directory, because the platform or other workers
    /// may run on the same host.
    fn with_worker_data_dir(mut self, settings: &RawSettings) -> Self {
        let is_default = settings.setting("data_dir").origin == SettingOrigin::Default;
        if is_default && !self.platform_url.is_empty() {
            self.data_dir =
                PathBuf::from(format!("data-{}", sanitize_node_name(&self.worker_guid())));
        }
        self
    }

    /// Returns the connection string of the metadata database, or an empty string if the store
    /// needs none.
    pub fn store_conn(&self) -> &str {
        match self.db_type.kind() {
            Some(StoreKind::Sqlite) if self.db_conn.is_empty() => "hermod.db",
            Some(StoreKind::Raft) => "",
            _ => &self.db_conn,
        }
    }

    /// Returns the ID of this node's worker.
    pub fn worker_guid(&self) -> String {
        let configured = self.worker_guid.clone();
        configured.unwrap_or_else(|| self.node_name())
    }

    /// Returns the configured node name, or the hostname. Remote workers may share a host with the
    /// platform and with each other, so they are named after their ID or number.
    pub fn node_name(&self) -> String {
        if !self.node_name.is_empty() {
            return self.node_name.clone();
        }
        let host = host_name();
        if self.platform_url.is_empty() {
            return host;
        }
        match (&self.worker_guid, self.worker_id) {
            (Some(guid), _) => sanitize_node_name(guid),
            (None, Some(number)) => format!("{host}-worker-{number}"),
            (None, None) => format!("{host}-worker"),
        }
    }
}

/// Converts `text` to a valid node name by dropping invalid characters and truncating it.
fn sanitize_node_name(text: &str) -> String {
    let is_allowed = |c: &char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    let name: String = text.chars().filter(is_allowed).take(63).collect();
    if name.is_empty() {
        "node".to_owned()
    } else {
        name
    }
}

fn host_name() -> String {
    sanitize_node_name(&rustix::system::uname().nodename().to_string_lossy())
}

struct SettingsParser<'a> {
    settings: &'a RawSettings,
    errors: &'a mut ConfigErrors,
}

impl SettingsParser<'_> {
    fn otlp(&mut self) -> OtlpConfig {
        OtlpConfig {
            endpoint: self.value("otlp_endpoint", parse::optional_text),
            headers: self.value("otlp_headers", parse::optional_secret),
            service_name: self.value("otlp_service_name", parse::optional_text),
            trace_share: self.value("trace_share", parse::fraction),
        }
    }

    /// Parses one value. An invalid value is recorded and replaced by the default, so that all
    /// errors are collected.
    fn value<T>(&mut self, name: &str, parse: fn(&str) -> Result<T, String>) -> T {
        let setting = self.settings.setting(name);
        match parse(setting.text.trim()) {
            Ok(value) => value,
            Err(message) => {
                let redacted = setting.redacted();
                let message = format!("`{name}` = `{redacted}` ({}): {message}", setting.origin);
                self.errors.push_at(name, message);
                parse(setting.key.default).expect("defaults are valid; a test parses all of them")
            }
        }
    }
}

#[cfg(test)]
mod tests;
