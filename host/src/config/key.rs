//! The list of all configuration keys.

use clap::{Arg, ArgAction, ArgMatches, Command, parser::ValueSource};
use std::collections::BTreeMap;

/// The commands that a key applies to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyScope {
    /// Only a full node, which runs a directory of workflows.
    Node,
    /// Every command that runs workflows.
    Serve,
    /// Every command that opens the data directory.
    Data,
    /// Every command.
    All,
}

/// The definition of a configuration key.
#[derive(Debug, PartialEq, Eq)]
pub struct ConfigKey {
    /// Name in `hermod.toml`. The flag uses hyphens; the environment variable is uppercase with the
    /// prefix `HERMOD_`.
    pub name: &'static str,
    /// Placeholder for the value in help output.
    pub value_name: &'static str,
    /// The default value; empty if there is none.
    pub default: &'static str,
    /// The commands that the key applies to.
    pub scope: KeyScope,
    /// Whether the value is redacted in all output.
    pub secret: bool,
    /// Description, including unit and range.
    pub summary: &'static str,
}

const fn key(
    name: &'static str,
    value_name: &'static str,
    default: &'static str,
    scope: KeyScope,
    summary: &'static str,
) -> ConfigKey {
    ConfigKey {
        name,
        value_name,
        default,
        scope,
        secret: false,
        summary,
    }
}

const fn secret(
    name: &'static str,
    value_name: &'static str,
    scope: KeyScope,
    summary: &'static str,
) -> ConfigKey {
    ConfigKey {
        secret: true,
        ..key(name, value_name, "", scope, summary)
    }
}

/// All keys, in the order used by help output and the reference.
pub(crate) static KEYS: &[ConfigKey] = &[
    key(
        "mode",
        "MODE",
        "api",
        KeyScope::Node,
        "Role of this process: `api` manages workflows but does not run them, `worker` runs \
         them, `standalone` does both",
    ),
    key(
        "workflows",
        "DIR",
        "",
        KeyScope::Node,
        "Directory of workflow documents (*.json, *.yaml, *.yml) to load into the store and \
         run; defaults to `workflows` if it exists",
    ),
    key(
        "node_name",
        "NAME",
        "",
        KeyScope::Node,
        "Name of this node in its cluster; defaults to the hostname",
    ),
    key(
        "cluster_listen",
        "ADDRESS",
        "",
        KeyScope::Node,
        "Address and port to listen on for cluster traffic, over mutual TLS; if unset, the node runs alone",
    ),
    key(
        "cluster_address",
        "ADDRESS",
        "",
        KeyScope::Node,
        "Address and port to advertise to other nodes, if different from `cluster_listen`",
    ),
    key(
        "cluster_secret_file",
        "FILE",
        "",
        KeyScope::Node,
        "File containing the secret shared by all cluster nodes, at least 16 bytes",
    ),
    key(
        "peers",
        "LIST",
        "",
        KeyScope::Node,
        "Initial members of a new cluster, including this node, as a comma-separated list of name=host:port",
    ),
    key(
        "join",
        "ADDRESS",
        "",
        KeyScope::Node,
        "Address and port of a member of the existing cluster to join",
    ),
    key(
        "db_type",
        "TYPE",
        "raft",
        KeyScope::Node,
        "Metadata store: `raft` is built in, `sqlite` is a local file, `postgres`, `mysql` and \
         `mongodb` are databases shared between nodes",
    ),
    key(
        "db_conn",
        "CONN",
        "",
        KeyScope::Node,
        "Database connection string, such as postgres://user:password@host:5432/database or \
         user:password@tcp(host:3306)/database. For `sqlite`, a path, absolute or relative to \
         the data directory (default hermod.db)",
    ),
    key(
        "sqlite_busy_timeout_ms",
        "MS",
        "15000",
        KeyScope::Node,
        "How long a write waits while another process has the SQLite file locked, in milliseconds",
    ),
    secret(
        "store_key",
        "KEY",
        KeyScope::Node,
        "Key that encrypts secrets in the store: 32 bytes, in hexadecimal or base64; if unset, \
         one is generated and saved in the data directory",
    ),
    key(
        "platform_url",
        "URLS",
        "",
        KeyScope::Node,
        "For a remote worker without database access: the URL at which users reach the \
         server, or a comma-separated list of its nodes' URLs",
    ),
    key(
        "worker_guid",
        "ID",
        "",
        KeyScope::Node,
        "ID of this worker, which workflows can reference as `worker_id`; defaults to the node name",
    ),
    key(
        "worker_id",
        "N",
        "",
        KeyScope::Node,
        "Zero-based index of this worker, for static sharding of workflows",
    ),
    key(
        "total_workers",
        "N",
        "",
        KeyScope::Node,
        "Total number of workers, for static sharding of workflows; if unset, workflows are \
         distributed across the live workers",
    ),
    key(
        "worker_host",
        "HOST",
        "",
        KeyScope::Node,
        "Host that this worker runs on, for display only",
    ),
    key(
        "worker_description",
        "TEXT",
        "",
        KeyScope::Node,
        "Description of this worker, for display only",
    ),
    key(
        "worker_port",
        "PORT",
        "8081",
        KeyScope::Node,
        "Port for push ingress, probes and metrics in `worker` mode; 0 picks a free port",
    ),
    key(
        "lease_ttl",
        "TIME",
        "10s",
        KeyScope::Node,
        "How long an unresponsive node keeps its workflow leases before they fail over, at least 8s",
    ),
    key(
        "ready_leases_required",
        "BOOL",
        "false",
        KeyScope::Node,
        "Whether `/readyz` fails while leases cannot be renewed",
    ),
    key(
        "cors_allow_origins",
        "LIST",
        "",
        KeyScope::Node,
        "Comma-separated list of origins allowed to call the API from a browser (CORS)",
    ),
    key(
        "hsts_enable",
        "BOOL",
        "false",
        KeyScope::Node,
        "Send the HSTS header so that browsers use only HTTPS; for a node behind a TLS-terminating proxy",
    ),
    key(
        "hsts_include_subdomains",
        "BOOL",
        "false",
        KeyScope::Node,
        "Apply the HSTS policy to all subdomains as well",
    ),
    secret(
        "worker_reg_token",
        "TOKEN",
        KeyScope::Node,
        "Token that workers present to register, at least 16 bytes; must match on the server \
         and its workers. If unset, the server generates one and saves it as `worker.token` in \
         its data directory",
    ),
    key(
        "env",
        "NAME",
        "",
        KeyScope::Node,
        "Deployment environment; with `production`, workers can register only if \
         `worker_reg_token` is set explicitly",
    ),
    key(
        "listen",
        "ADDRESS",
        "127.0.0.1",
        KeyScope::Serve,
        "IP address to listen on, without a port; 0.0.0.0 or :: for all interfaces",
    ),
    key(
        "port",
        "PORT",
        "8080",
        KeyScope::Serve,
        "Port for push ingress, probes, metrics and (except with `hermod run`) the API and web UI; 0 picks a free port",
    ),
    key(
        "listen_socket",
        "PATH",
        "",
        KeyScope::Serve,
        "Unix socket that serves the same endpoints as `listen` and `port`, without TLS; \
         accessible to the node's user and group",
    ),
    key(
        "ingress_listen",
        "ADDRESS",
        "",
        KeyScope::Serve,
        "Dedicated address and port for HTTP push ingress and the streams of `sse` sinks",
    ),
    key(
        "metrics_listen",
        "ADDRESS",
        "",
        KeyScope::Serve,
        "Dedicated address and port for probes and metrics",
    ),
    key(
        "tls_cert",
        "FILE",
        "",
        KeyScope::Serve,
        "PEM file with the server certificate and its intermediate certificates; enables TLS for HTTP and gRPC",
    ),
    key(
        "tls_key",
        "FILE",
        "",
        KeyScope::Serve,
        "PEM file with the private key for `tls_cert`",
    ),
    key(
        "tls_client_ca",
        "FILE",
        "",
        KeyScope::Serve,
        "PEM file with CA certificates; clients must present a certificate issued by one of them (mutual TLS)",
    ),
    key(
        "trusted_proxies",
        "LIST",
        "",
        KeyScope::Serve,
        "Comma-separated IP addresses and CIDR ranges of proxies that are trusted to report the client address",
    ),
    key(
        "grpc_port",
        "PORT",
        "",
        KeyScope::Serve,
        "Port for gRPC push ingress; defaults to 50051 if it is free. `off` disables it, and 0 \
         picks a free port",
    ),
    key(
        "connections_max",
        "N",
        "4096",
        KeyScope::Serve,
        "Maximum number of concurrent HTTP connections; further connections receive a 503",
    ),
    key(
        "idle_timeout",
        "TIME",
        "620s",
        KeyScope::Serve,
        "How long a connection may stay idle between requests. Set it higher than the idle \
         timeout of your load balancer",
    ),
    key(
        "data_dir",
        "DIR",
        "data",
        KeyScope::Data,
        "Directory for the write-ahead log, which holds buffers, source positions and dead letters",
    ),
    key(
        "data_quota",
        "SIZE",
        "0",
        KeyScope::Serve,
        "Maximum disk space for the write-ahead log, such as 20GiB; 0 for no limit",
    ),
    key(
        "sync",
        "WHEN",
        "always",
        KeyScope::Serve,
        "When to sync the write-ahead log to disk. `always` syncs before every acknowledgment. \
         With `os` or an interval such as 100ms, a machine failure loses unsynced data",
    ),
    key(
        "log_compression",
        "KIND",
        "off",
        KeyScope::Serve,
        "Compression of messages in the write-ahead log: `off` or `lz4`",
    ),
    key(
        "erase_after",
        "TIME",
        "1d",
        KeyScope::Serve,
        "Time within which delivered, expired and discarded messages are erased from the data \
         directory",
    ),
    key(
        "memory_budget",
        "SIZE",
        "80%",
        KeyScope::Serve,
        "Soft memory limit: a size such as 512MiB, or a percentage of the process's lowest \
         kernel limit",
    ),
    key(
        "shutdown_delay",
        "TIME",
        "0s",
        KeyScope::Serve,
        "How long to keep serving after a shutdown signal. Meanwhile the node reports not ready, \
         so load balancers can remove it",
    ),
    key(
        "drain_timeout",
        "TIME",
        "30s",
        KeyScope::Serve,
        "Maximum time to deliver in-flight messages after a shutdown signal",
    ),
    key(
        "drop_removed_sinks",
        "IDS",
        "",
        KeyScope::Serve,
        "Comma-separated IDs of sinks that were removed from their workflow and whose backlog \
         should be discarded",
    ),
    key(
        "idempotency_namespace",
        "TEXT",
        "hermod:idemp",
        KeyScope::Serve,
        "Prefix of the keys that the `redis` sink uses to deduplicate messages",
    ),
    key(
        "idempotency_ttl",
        "TIME",
        "24h",
        KeyScope::Serve,
        "How long the `redis` sink keeps the deduplication key of a written message",
    ),
    key(
        "idempotency_required",
        "BOOL",
        "false",
        KeyScope::Serve,
        "Warn about messages that have no idempotency key",
    ),
    key(
        "otlp_endpoint",
        "URL",
        "",
        KeyScope::Serve,
        "URL of an OpenTelemetry collector that receives traces and metrics over HTTP, such as \
         http://localhost:4318",
    ),
    secret(
        "otlp_headers",
        "LIST",
        KeyScope::Serve,
        "Headers to send to the collector, as a comma-separated list of name=value",
    ),
    key(
        "otlp_service_name",
        "NAME",
        "",
        KeyScope::Serve,
        "Service name reported to the collector; defaults to `hermod`",
    ),
    key(
        "trace_share",
        "SHARE",
        "0.01",
        KeyScope::Serve,
        "Fraction of messages to trace, from 0 to 1, when the sender made no sampling decision",
    ),
    key(
        "log",
        "FILTER",
        "info",
        KeyScope::All,
        "Log level, or a filter such as `info,hermod_engine=debug`",
    ),
    key(
        "log_format",
        "FORMAT",
        "auto",
        KeyScope::All,
        "Format of the logs written to standard error: `text`, `json`, or `auto` (text on a \
         terminal, otherwise JSON)",
    ),
];

impl ConfigKey {
    /// Returns the flag name, without the leading hyphens.
    pub fn flag(&self) -> String {
        self.name.replace('_', "-")
    }

    /// Returns the name of the environment variable.
    pub fn variable(&self) -> String {
        format!("HERMOD_{}", self.name.to_uppercase())
    }

    fn id(&self) -> String {
        format!("key.{}", self.name)
    }

    fn argument(&self) -> Arg {
        let default = match self.default {
            "" => String::new(),
            default => format!(" [default: {default}]"),
        };
        let argument = Arg::new(self.id())
            .long(self.flag())
            .value_name(self.value_name)
            .action(ArgAction::Set)
            .help_heading("Configuration (also settable as HERMOD_<OPTION> or in hermod.toml)")
            .help(format!("{}{default}", self.summary));
        if self.value_name == "BOOL" {
            argument
                .num_args(0..=1)
                .require_equals(true)
                .default_missing_value("true")
        } else {
            argument
        }
    }
}

/// Adds a flag to `command` for each key in `scopes`.
pub fn add_flags(command: Command, scopes: &[KeyScope]) -> Command {
    let keys = KEYS.iter().filter(|key| scopes.contains(&key.scope));
    command.args(keys.map(ConfigKey::argument))
}

/// Returns the flags passed on the command line. Flags after a subcommand override those before it.
pub fn flag_values(matches: &ArgMatches) -> BTreeMap<&'static str, String> {
    let mut flags = match matches.subcommand() {
        Some((_, subcommand)) => flag_values(subcommand),
        None => BTreeMap::new(),
    };
    for key in KEYS {
        let id = key.id();
        let is_defined = matches.try_contains_id(&id).unwrap_or(false);
        if is_defined
            && matches.value_source(&id) == Some(ValueSource::CommandLine)
            && let Some(text) = matches.get_one::<String>(&id)
        {
            flags.entry(key.name).or_insert_with(|| text.clone());
        }
    }
    flags
}
