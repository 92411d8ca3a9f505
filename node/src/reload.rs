//! SIGHUP: reloads the configuration, and tells the parts of the node that have files of their own to reload.

use std::{io, sync::Arc, thread};

use hermod_api::Tls;
use tokio::{
    runtime::Runtime,
    signal::unix::{self, SignalKind},
    sync::watch,
};
use tokio_util::sync::CancellationToken;

use crate::{
    config::{Config, Faults, Settings},
    logging,
};

/// Keys whose new values take effect without a restart.
const RELOADABLE_KEYS: [&str; 2] = ["log", "workflows"];

/// Yields the configuration in effect after each SIGHUP. A signal that comes while nobody waits is not lost.
#[derive(Clone)]
pub(crate) struct Reloads(watch::Receiver<Arc<Config>>);

impl Reloads {
    /// Waits for the next reload.
    ///
    /// # Cancel safety
    /// Cancel-safe.
    pub(crate) async fn next(&mut self) -> Arc<Config> {
        if self.0.changed().await.is_err() {
            return std::future::pending().await;
        }
        self.0.borrow_and_update().clone()
    }
}

/// Receives SIGHUP. It has a runtime of its own, so that it can be installed before the configuration is read.
pub(crate) struct HangupHandler {
    signal: unix::Signal,
    runtime: Runtime,
}

impl HangupHandler {
    /// From here on SIGHUP does not end the process.
    pub(crate) fn install() -> io::Result<Self> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_io()
            .build()?;
        let signal = {
            let _context = runtime.enter();
            unix::signal(SignalKind::hangup())?
        };
        Ok(Self { signal, runtime })
    }

    /// Starts the thread that reloads. `started_with` are the settings behind `config`, and `gather` reads them again.
    pub(crate) fn start(
        self,
        mut config: Config,
        started_with: Settings,
        gather: impl Fn() -> Result<Settings, Faults> + Send + 'static,
    ) -> io::Result<Reloads> {
        let (sender, receiver) = watch::channel(Arc::new(config.clone()));
        let Self {
            mut signal,
            runtime,
        } = self;
        let reload = move || {
            while runtime.block_on(signal.recv()).is_some() {
                match gather().and_then(|now| apply(&mut config, &started_with, &now)) {
                    Ok(()) => tracing::info!(signal = "SIGHUP", "configuration reloaded"),
                    Err(faults) => report(&faults),
                }
                // Certificates and workflows are reloaded even if `hermod.toml` has an error.
                sender.send_replace(Arc::new(config.clone()));
            }
        };
        thread::Builder::new().name("reload".into()).spawn(reload)?;
        Ok(Reloads(receiver))
    }
}

fn apply(config: &mut Config, started_with: &Settings, now: &Settings) -> Result<(), Faults> {
    let new = Config::new(now)?;
    if new.log != config.log {
        logging::set_filter(&new.log);
    }
    // `db_config.yaml` spells out the store's defaults after the first start.
    let is_same_store = new.db_type == config.db_type && new.store_conn() == config.store_conn();
    (config.log, config.workflows) = (new.log, new.workflows);
    let pairs = started_with.all.iter().zip(&now.all);

    let changed: Vec<_> = pairs
        .filter(|(before, now)| before.text != now.text)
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

fn report(faults: &Faults) {
    let errors: Vec<_> = faults.found.iter().map(ToString::to_string).collect();
    tracing::error!(
        signal = "SIGHUP",
        errors = errors.join("; "),
        "the configuration is invalid and was not reloaded; the previous settings stay in effect"
    );
}

/// Reloads the TLS files at each SIGHUP, until `stop`.
pub(crate) async fn certificates(tls: Tls, mut reloads: Reloads, stop: CancellationToken) {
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
            "the TLS files cannot be reloaded; the previous certificate stays in use"
        );
    }
}
