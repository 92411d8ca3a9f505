//! Process-wide concerns: shutdown signals, configuration reloads, protected files and variables,
//! the allocator, and telemetry export.

pub(crate) mod allocator;
pub(crate) mod protection;
pub(crate) mod reload;
pub(crate) mod signals;
pub(crate) mod telemetry;
