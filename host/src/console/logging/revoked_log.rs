//! Omits the errors of a buffer group's log after this node has lost the group's leadership.
//!
//! To the log, that is a disk that fails every operation (I7). It is an ordinary failover, which the
//! replica reports once.

use std::fmt;

use tracing::{Event, Level, Subscriber, field::Field};
use tracing_subscriber::{Layer, layer::Context};

/// The error with which the disk of an ended session fails.
const REVOKED: &str = "this node no longer leads the buffer group";

/// Drops the write-ahead log's warnings and errors that have this cause.
pub(super) struct RevokedLogFilter;

impl<S: Subscriber> Layer<S> for RevokedLogFilter {
    fn event_enabled(&self, event: &Event<'_>, _: Context<'_, S>) -> bool {
        let metadata = event.metadata();
        if *metadata.level() > Level::WARN || !metadata.target().starts_with("hermod_wal::") {
            return true;
        }
        let mut is_revoked = false;
        event.record(&mut |field: &Field, value: &dyn fmt::Debug| {
            is_revoked |= field.name() == "error" && format!("{value:?}").contains(REVOKED);
        });
        !is_revoked
    }
}
