//! Handles SIGHUP: reloads the configuration, and notifies the components that reload their own
//! files.

use std::{io, sync::Arc, thread};

use hermod_api::Tls;
use tokio::{
    runtime::Runtime,
    signal::unix::{self, SignalKind},
    sync::watch,
};
use tokio_util::sync::CancellationToken;

use crate::{
    config::{ConfigErrors, NodeConfig, RawSettings},
    console::logging,
};

/// Keys whose new values take effect without a restart.
const RELOADABLE_KEYS: [&str; 2] = ["log", "workflows"];

/// Yields the effective configuration after each SIGHUP. A signal that arrives while nothing is
/// waiting is not lost.
#[derive(Clone)]
pub struct ReloadReceiver(watch::Receiver<Arc<NodeConfig>>);

impl ReloadReceiver {
    /// Waits for the next reload.
    ///
    /// # Cancel safety
    /// Cancel-safe.
    pub async fn next(&mut self) -> Arc<NodeConfig> {
        if self.0.changed().await.is_err() {
            return std::future::pending().await;
        }
        self.0.borrow_and_update().clone()
    }
}

/// Receives SIGHUP. It has its own runtime, so that it can be installed before the configuration is
/// read.
pub struct HangupHandler {
    signal: unix::Signal,
    runtime: Runtime,
}

impl HangupHandler {
    /// Installs the handler. From then on, SIGHUP no longer terminates the process.
    pub fn install() -> io::Result<Self> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_io()
            .build()?;
        let signal = {
            let _context = runtime.enter();
            unix::signal(SignalKind::hangup())?
        };
        Ok(Self { signal, runtime })
    }

    /// Starts the reload thread. `started_with` holds the settings that `config` was built from,
    /// and `load_settings` reads them again.
    pub fn start(
        self,
        mut config: NodeConfig,
        started_with: RawSettings,
        load_settings: impl Fn() -> Result<RawSettings, ConfigErrors> + Send + 'static,
    ) -> io::Result<ReloadReceiver> {
        let (sender, receiver) = watch::channel(Arc::new(config.clone()));
        let Self {
            mut signal,
            runtime,
        } = self;
        let reload = move || {
            while runtime.block_on(signal.recv()).is_some() {
                match load_settings()
                    .and_then(|current| apply(&mut config, &started_with, &current))
                {
                    Ok(()) => tracing::info!(signal = "SIGHUP", "configuration reloaded"),
                    Err(errors) => report(&errors),
                }
                // Certificates and workflows are reloaded even if `hermod.toml` has an error.
                sender.send_replace(Arc::new(config.clone()));
            }
        };
        thread::Builder::new().name("reload".into()).spawn(reload)?;
        Ok(ReloadReceiver(receiver))
    }
}

fn apply(
    config: &mut NodeConfig,
    started_with: &RawSettings,
    current: &RawSettings,
) -> Result<(), ConfigErrors> {
    let reloaded = NodeConfig::new(current)?;
    if reloaded.log != config.log {
        logging::set_filter(&reloaded.log);
    }
    // After the first start, `db_config.yaml` lists the store's defaults explicitly.
    let is_same_store =
        reloaded.db_type == config.db_type && reloaded.store_conn() == config.store_conn();
    (config.log, config.workflows) = (reloaded.log, reloaded.workflows);
    let pairs = started_with.all.iter().zip(&current.all);

    let changed: Vec<_> = pairs
        .filter(|(original, current)| original.text != current.text)
        .map(|(setting, _)| setting.key.name)
        .filter(|name| !RELOADABLE_KEYS.contains(name))
        .filter(|name| !(is_same_store && name.starts_with("db_")))
        .collect();
    if !changed.is_empty() {
        tracing::warn!(
            keys = changed.join(", "),
            "changed settings take effect only after a restart"
        );
    }
    Ok(())
}

fn report(invalid: &ConfigErrors) {
    let errors: Vec<_> = invalid.details.iter().map(ToString::to_string).collect();
    tracing::error!(
        signal = "SIGHUP",
        errors = errors.join("; "),
        "the configuration is invalid and was not reloaded; the previous settings stay in effect"
    );
}

/// Reloads the TLS files on every SIGHUP, until `stop` is cancelled.
pub async fn reload_certificates(tls: Tls, mut reloads: ReloadReceiver, stop: CancellationToken) {
    while stop.run_until_cancelled(reloads.next()).await.is_some() {
        let tls = tls.clone();
        let error = match tokio::task::spawn_blocking(move || tls.reload()).await {
            Ok(Ok(())) => {
                tracing::info!("TLS certificate reloaded");
                continue;
            }
            Ok(Err(error)) => error.to_string(),
            Err(error) => error.to_string(),
        };
        tracing::error!(
            error,
            "cannot reload the TLS files; the previous certificate remains in use"
        );
    }
}
