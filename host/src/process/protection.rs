//! Lists the node's own files and environment variables, which no workflow may access (I10).

use std::path::{Path, PathBuf};

use hermod_sdk::access::ProtectedResources;
use hermod_storage::SqliteStoreOptions;

use crate::config::StoreKind;
use crate::{
    bundle,
    config::{
        DEFAULT_FILE, FILE_VARIABLE, NodeConfig, database,
        key::KEYS,
        variable::{KEY_VARIABLE, TOKEN_VARIABLE},
    },
    data_dir::write_line,
};

/// Subdirectories of the data directory. Workflows may keep files such as `log.ndjson` next to
/// them.
const DATA_DIRECTORIES: [&str; 4] = ["cluster-buffer", "journals", "log", "store"];

/// The other entries of the data directory, each with its sidecars and temporary files.
const DATA_FILES: [&str; 23] = [
    "FORMAT",
    "LOCK",
    "NODE",
    "RESERVE",
    "STORE",
    "administrator.pending",
    "cluster-buffer.before",
    "cluster-buffer.partial",
    "control.sock",
    database::FILE,
    "db_config.previous.yaml",
    "hermod.db",
    "history.damaged",
    "history.db",
    "journal.kept",
    "log.damaged",
    "store.before",
    "store.damaged",
    "store.export",
    "store.key",
    SQLITE_STORES,
    "store.new-key",
    "worker.token",
];

/// Lists every SQLite file that is, was or is about to be the metadata store, one absolute path per line.
const SQLITE_STORES: &str = "store.locations";

/// Variables that hold credentials but are not configuration keys: those of the CLI, OpenTelemetry
/// and the Go version of Hermod.
const OTHER_VARIABLES: [&str; 9] = [
    TOKEN_VARIABLE,
    KEY_VARIABLE,
    "OTEL_EXPORTER_OTLP_HEADERS",
    "OTEL_EXPORTER_OTLP_TRACES_HEADERS",
    "OTEL_EXPORTER_OTLP_METRICS_HEADERS",
    "HERMOD_JWT_SECRET",
    "HERMOD_LOG_DB_CONN",
    "HERMOD_MASTER_KEY",
    "HERMOD_WORKER_TOKEN",
];

/// Where the Debian package and the systemd unit keep the node's environment.
const ENVIRONMENT_FILE: &str = "/etc/hermod/hermod.env";

/// Protects these resources for the lifetime of the process. `config_file` is the value of
/// `--config`.
pub fn install(config: &NodeConfig, config_file: Option<&Path>) {
    let mut protected = ProtectedResources::default();
    add_state(&mut protected, config);
    add_configuration(&mut protected, config, config_file);
    for key in KEYS {
        protected.add_variable(key.variable());
    }
    for name in OTHER_VARIABLES {
        protected.add_variable(name);
    }
    let secrets = [
        &config.store_key,
        &config.worker_reg_token,
        &config.otlp.headers,
    ];
    for secret in secrets.into_iter().flatten() {
        protected.add_secret(secret);
    }
    protected.install();
}

/// Protects a SQLite metadata store from now on, even after the node moves to another database,
/// because the file remains.
pub fn remember_sqlite_store(data_dir: &Path, store: &Path) {
    let store = std::path::absolute(store).unwrap_or_else(|_| store.to_owned());
    let mut stores = sqlite_stores(data_dir);
    if stores.contains(&store) {
        return;
    }
    ProtectedResources::extend_installed(|protected| protected.add_path_with_sidecars(&store));
    stores.push(store);
    let lines: Vec<_> = stores.iter().map(|path| path.to_string_lossy()).collect();
    if let Err(error) = write_line(data_dir, SQLITE_STORES, &lines.join("\n")) {
        tracing::warn!(%error, "cannot record the location of the SQLite store; it is protected only while it is in use");
    }
}

fn sqlite_stores(data_dir: &Path) -> Vec<PathBuf> {
    let text = std::fs::read_to_string(data_dir.join(SQLITE_STORES)).unwrap_or_default();
    text.lines().map(PathBuf::from).collect()
}

fn is_data_directory(directory: &Path) -> bool {
    let has = |name| directory.join(name).exists();
    has("FORMAT") && (has("NODE") || has("LOCK"))
}

fn add_state(protected: &mut ProtectedResources, config: &NodeConfig) {
    for name in DATA_DIRECTORIES {
        protected.add_path(config.data_dir.join(name));
    }
    for name in DATA_FILES {
        protected.add_path_with_sidecars(config.data_dir.join(name));
    }
    protected.add_read_only_path(config.data_dir.join(hermod_api::internal::UPLOAD_DIRECTORY));
    protected.add_data_layout(is_data_directory, &DATA_DIRECTORIES, &DATA_FILES);
    for store in sqlite_stores(&config.data_dir) {
        protected.add_path_with_sidecars(store);
    }
    if config.db_type == StoreKind::Sqlite
        && let Ok(options) = SqliteStoreOptions::parse(&config.db_conn)
    {
        // A relative path may also be resolved against the working directory.
        protected.add_path_with_sidecars(config.data_dir.join(&options.path));
        protected.add_path_with_sidecars(options.path);
    }
}

/// Adds the files that the next start would read, whether or not they exist yet.
fn add_configuration(
    protected: &mut ProtectedResources,
    config: &NodeConfig,
    explicit_path: Option<&Path>,
) {
    let from_environment = |name: &str| std::env::var_os(name).map(PathBuf::from);
    let client_config = from_environment("XDG_CONFIG_HOME")
        .or_else(|| Some(from_environment("HOME")?.join(".config")))
        .map(|directory| directory.join("hermod/client.toml"));
    let secret_paths = [
        explicit_path.map(Path::to_owned),
        from_environment(FILE_VARIABLE),
        Some(DEFAULT_FILE.into()),
        Some(database::FILE.into()),
        Some(ENVIRONMENT_FILE.into()),
        client_config,
        config.cluster_secret_file.clone(),
        config.tls_key.clone(),
        config.listen_socket.clone(),
    ];
    for path in secret_paths.into_iter().flatten() {
        protected.add_path(path);
    }
    let read_only_paths = [
        config.tls_cert.clone(),
        config.tls_client_ca.clone(),
        std::env::current_exe().ok(),
    ];
    for path in read_only_paths.into_iter().flatten() {
        protected.add_read_only_path(path);
    }
    // Documents in this directory run with an administrator's privileges.
    let workflows = config.workflows.as_deref();
    protected.add_files_in(
        workflows.unwrap_or("workflows".as_ref()),
        &bundle::EXTENSIONS,
    );
}
