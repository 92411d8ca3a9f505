//! Passes reads of the catalog to the decoder, in stream order.
//!
//! After each read that found a change, a marker is written to the WAL. When the decoder reaches it,
//! it has seen every row that was written before the change.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;

use super::baseline;
use crate::source::{
    catalog::{definition::PgDefinitions, layout::PublicationLayout},
    position::lsn::Lsn,
};

/// The content of a logical message that asks every source to read the catalog and to emit a
/// position right away.
pub(crate) const BARRIER: &str = "barrier";

/// The result of one read of the catalog.
#[derive(Debug)]
pub(crate) struct CatalogObservation {
    pub(crate) layout: PublicationLayout,
    pub(crate) definitions: PgDefinitions,
    /// The end of the WAL before the read.
    pub(crate) lsn: Option<Lsn>,
    /// Whether the source must be reopened to add tables to the publication. It follows the other
    /// changes first: found at startup, most of them would need a new snapshot.
    pub(crate) has_new_tables: bool,
}

impl CatalogObservation {
    /// Returns whether it has anything to add to an earlier observation.
    fn supersedes(&self, earlier: &Self) -> bool {
        // A baseline whose horizon has not passed the latest DDL would suspect its tables again.
        let settles = self.layout.invisible.horizon() != earlier.layout.invisible.horizon()
            && baseline::has_recent_ddl(&earlier.layout);
        settles
            || self.has_new_tables
            || self.layout.tables != earlier.layout.tables
            || self.layout.version != earlier.layout.version
            || self.definitions != earlier.definitions
    }
}

/// I9: holds one observation at a time.
#[derive(Debug)]
pub(crate) struct LayoutChannel {
    /// Distinguishes this run's markers from all others.
    run_id: String,
    state: Mutex<ChannelState>,
    requested: Notify,
}

#[derive(Debug, Default)]
struct ChannelState {
    /// `None` until the slot exists, since it would not receive an earlier marker.
    latest: Option<Arc<CatalogObservation>>,
    /// The marker of the latest observation, until the decoder has reached it.
    marker: Option<String>,
    count: u64,
    is_requested: bool,
}

impl LayoutChannel {
    pub(crate) fn new(run_id: String) -> Self {
        Self {
            run_id,
            state: Mutex::default(),
            requested: Notify::new(),
        }
    }

    fn state(&self) -> MutexGuard<'_, ChannelState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts accepting the observations that differ from the first one.
    pub(crate) fn open(&self, first: CatalogObservation) {
        self.state().latest = Some(Arc::new(first));
    }

    /// Asks for an observation soon, even if the catalog has not changed.
    pub(crate) fn request(&self) {
        self.state().is_requested = true;
        self.requested.notify_one();
    }

    /// Waits for a request.
    pub(crate) async fn requested(&self) {
        self.requested.notified().await;
    }

    /// Returns the marker to write if the decoder needs this observation.
    pub(crate) fn offer(&self, observation: CatalogObservation) -> Option<String> {
        let mut state = self.state();
        let latest = state.latest.as_ref()?;
        if state.marker.is_some() || !(state.is_requested || observation.supersedes(latest)) {
            return None;
        }
        state.count += 1;
        state.is_requested = false;
        state.latest = Some(Arc::new(observation));
        state.marker = Some(format!("schema {} {}", state.count, self.run_id));
        state.marker.clone()
    }

    /// Withdraws an observation whose marker could not be written.
    pub(crate) fn withdraw(&self) {
        let mut state = self.state();
        state.marker = None;
        state.is_requested = true;
    }

    /// Returns the observation that a logical message marks, if any.
    pub(crate) fn take(&self, content: &[u8]) -> Option<Arc<CatalogObservation>> {
        let mut state = self.state();
        state
            .marker
            .take_if(|marker| marker.as_bytes() == content)?;
        state.latest.clone()
    }
}
