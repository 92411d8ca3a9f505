//! Omits the engine's report of a failed workflow when the command reports the failure itself.

use std::sync::atomic::{AtomicBool, Ordering};

use tracing::{Event, Subscriber};
use tracing_subscriber::{Layer, layer::Context};

static IS_OMITTED: AtomicBool = AtomicBool::new(false);

/// Stops logging the engine's `workflow failed` line. The caller must report every failure.
pub fn omit_engine_failure() {
    IS_OMITTED.store(true, Ordering::Relaxed);
}

/// Drops the line once [`omit_engine_failure`] has been called.
pub(super) struct EngineFailureFilter;

impl<S: Subscriber> Layer<S> for EngineFailureFilter {
    fn event_enabled(&self, event: &Event<'_>, _: Context<'_, S>) -> bool {
        event.metadata().name() != "workflow failed" || !IS_OMITTED.load(Ordering::Relaxed)
    }
}
