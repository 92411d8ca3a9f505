//! Lets followers extend their leader's lease while nodes are starved of CPU (I14).
//!
//! A follower grants an extension by refusing to vote for that much longer. It must keep that
//! promise across a restart (I5). So the node records on disk that it grants extensions before it
//! grants the first, and one that finds this record at startup assumes the longest.

use std::{
    convert::Infallible,
    io,
    panic::AssertUnwindSafe,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::FutureExt as _;
use hermod_storage::internal::Strain;
use hermod_wal::{Batch, Log};
use tokio::time::{Instant, sleep};

use crate::{shared_wal::SharedWal, sync::blocking, timing::HEARTBEAT_INTERVAL};

/// The register that is 1 while an extension may be in force.
const REGISTER: &str = "extensions";

/// How long there must be no strain before the record is removed.
const CALM_TIME: Duration = Duration::from_secs(2);

/// Keeps a repeated panic from flooding the log.
const RESTART_DELAY: Duration = Duration::from_secs(10);

/// The extensions that all replicas of a node grant.
pub(crate) struct LeaseExtensions {
    strain: Arc<Strain>,
    is_recorded: AtomicBool,
}

impl LeaseExtensions {
    pub(crate) fn new(strain: Arc<Strain>) -> Self {
        Self {
            strain,
            is_recorded: AtomicBool::new(false),
        }
    }

    /// Returns the extension to grant with a confirmation.
    pub(crate) fn offer(&self) -> Duration {
        if self.is_recorded.load(Ordering::Acquire) {
            self.strain.allowance()
        } else {
            Duration::ZERO
        }
    }

    /// Returns the extension that a replica may have granted before it stopped.
    pub(crate) fn outstanding(log: &Log) -> Duration {
        if log.register(REGISTER).is_some_and(|value| *value == [1]) {
            Strain::ALLOWANCE_MAX
        } else {
            Duration::ZERO
        }
    }

    /// Measures the strain, and keeps the record in line with it.
    pub(crate) async fn run(&self, wal: &Arc<SharedWal>) -> Infallible {
        loop {
            let work = async {
                tokio::select! {
                    never = self.strain.measure() => never,
                    never = self.keep_record(wal) => never,
                }
            };
            let Err(_panic) = AssertUnwindSafe(work).catch_unwind().await;
            tracing::error!("the task that extends leases panicked; restarting it");
            sleep(RESTART_DELAY).await;
        }
    }

    async fn keep_record(&self, wal: &Arc<SharedWal>) -> Infallible {
        // An earlier process may have left the record behind.
        let mut strained_at = Some(Instant::now());
        let mut has_failed = false;
        loop {
            sleep(HEARTBEAT_INTERVAL / 2).await;
            let calm = strained_at.map(|time| time.elapsed());

            if !self.strain.allowance().is_zero() {
                if !self.is_recorded.load(Ordering::Acquire) {
                    let recorded = record(wal, true).await;
                    if !has_failed && let Err(error) = &recorded {
                        tracing::warn!(%error, "cannot write to the replicas' log, so leases are not extended for a node that is short of CPU; retrying");
                    }
                    has_failed = recorded.is_err();
                    self.is_recorded.store(recorded.is_ok(), Ordering::Release);
                }
                strained_at = Some(Instant::now());
            } else if calm >= Some(CALM_TIME) && self.is_recorded.swap(false, Ordering::AcqRel) {
                // The record outlasts the last extension.
                strained_at = Some(Instant::now());
            } else if calm >= Some(Strain::ALLOWANCE_MAX) {
                // If this fails, the next start only waits longer than it needs to.
                drop(record(wal, false).await);
                strained_at = None;
            }
        }
    }
}

async fn record(wal: &Arc<SharedWal>, grants_extensions: bool) -> io::Result<()> {
    let wal = Arc::clone(wal);
    blocking(move || {
        let log = wal.get()?;
        if !grants_extensions && LeaseExtensions::outstanding(&log).is_zero() {
            return Ok(());
        }

        let mut batch = Batch::new();
        batch.reserved();
        batch.set(REGISTER, &[grants_extensions.into()]);
        log.append(batch)
            .and_then(hermod_wal::AppendTicket::wait)
            .map(drop)
            .map_err(io::Error::other)
    })
    .await
}
