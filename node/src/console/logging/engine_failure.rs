//! Omits the engine's report of a failed workflow when the command reports the failure itself.

use std::{
    fmt,
    sync::atomic::{AtomicBool, Ordering},
};

use tracing::{Event, Level, Subscriber, field::Field};
use tracing_subscriber::{Layer, layer::Context};

static IS_OMITTED: AtomicBool = AtomicBool::new(false);

/// Stops logging the engine's `workflow failed` line. The caller must report every failure.
pub(crate) fn omit_engine_failure() {
    IS_OMITTED.store(true, Ordering::Relaxed);
}

/// Drops the line once [`omit_engine_failure`] has been called.
pub(super) struct EngineFailureFilter;

impl<S: Subscriber> Layer<S> for EngineFailureFilter {
    fn event_enabled(&self, event: &Event<'_>, _: Context<'_, S>) -> bool {
        let metadata = event.metadata();
        if *metadata.level() != Level::ERROR
            || !metadata.target().starts_with("hermod_engine::")
            || !IS_OMITTED.load(Ordering::Relaxed)
        {
            return true;
        }
        let mut is_failure = false;
        event.record(&mut |field: &Field, value: &dyn fmt::Debug| {
            is_failure |= field.name() == "message" && format!("{value:?}") == "workflow failed";
        });
        !is_failure
    }
}
